package mcp

import (
	"cmp"
	"context"
	"encoding/base64"
	"slices"

	protocol "github.com/mark3labs/mcp-go/mcp"
	"github.com/mark3labs/mcp-go/server"
)

// Revision 2026-07-28 forbids a list of tools that changes by another request, so its clients get a fixed one. Clients
// with a handshake get the toolsets that are on. Where --toolsets has chosen, nothing changes and both get that choice.

// dailyTools are the fixed list, in its order. tools_find and tools_call reach all others.
var dailyTools = []string{
	findName, callName, "diagnose_health", lagName, "brokers_list", addNodeName, "cluster_decommission",
	"brokers_rebalance", "topics_list", "topics_describe", "topics_create", "records_read",
	"records_write", "scenario_list", startName, "scenario_wait", "scenario_step", "scenario_report",
	"scenario_stop", verbsName, writeName, programName,
}

// onApacheKafka are the tools that take the place of daily ones in a server for Apache Kafka; "" is none.
var onApacheKafka = map[string]string{
	"brokers_rebalance": "kafka_rebalance", "cluster_decommission": "kafka_decommission",
	"brokers_list": kafkaStatusName, addNodeName: "", "topics_create": "",
}

// toolsPage is how many entries one page of a list has.
const toolsPage = 100

// listedFirst let a client that takes only the first 40 tools run any scenario, and reach every other tool.
var listedFirst = slices.Concat([]string{"scenario_list"}, toolsOfARun, []string{findName, callName, enableName})

// listedLast are the default tools that a client with a handshake misses if it takes only the first 40.
var listedLast = []string{
	"brokers_certificate", "brokers_cordon", "brokers_uncordon", "cluster_departures", "cluster_moves",
	"cluster_promote_node", "cluster_transfer_leadership", "diagnose_machine", "topics_delete",
}

// fixedList are the daily tools that this server has.
func (s *Server) fixedList() []*tool {
	var list []*tool
	for _, name := range dailyTools {
		if other, isReplaced := onApacheKafka[name]; isReplaced && s.config.hasKafka() {
			name = other
		}
		if t := s.find(name); t != nil {
			list = append(list, t)
		}
	}
	return list
}

// find is the tool of this name that the filter permits, listed or not, or nil.
func (s *Server) find(name string) *tool { return s.byName[name] }

// reachesAll reports whether a client may call tools that are not listed.
func (s *Server) reachesAll() bool { return s.find(callName) != nil }

// forClient is this server as the client of a request sees it.
func (s *Server) forClient(ctx context.Context) *Server {
	view := *s
	view.hasFixedList = s.reachesAll() && server.IsModernRequest(ctx)
	return &view
}

// hooks adapt the library's answers to the revision of each request.
func (s *Server) hooks() *server.Hooks {
	hooks := &server.Hooks{}
	hooks.AddAfterListTools(s.afterListTools)
	hooks.AddBeforeCallTool(s.routeUnknown)
	hooks.AddBeforeCallTool(s.routeUnlisted)
	hooks.AddBeforeCallTool(boundTask)
	hooks.AddAfterCallTool(s.tasks.afterCall)
	hooks.AddAfterGetTask(s.tasks.afterGet)
	hooks.AddAfterDiscover(func(_ context.Context, _ any, _ *protocol.DiscoverRequest, r *protocol.DiscoverResult) {
		r.Capabilities.Tasks = nil // See boundTask.
	})
	return hooks
}

func (s *Server) afterListTools(ctx context.Context, _ any, q *protocol.ListToolsRequest, r *protocol.ListToolsResult) {
	switch {
	case s.forClient(ctx).hasFixedList:
		r.Tools, r.NextCursor = nil, ""
		for _, t := range s.fixedList() {
			r.Tools = append(r.Tools, t.definition())
		}
	default:
		r.Tools, r.NextCursor = s.toolsAfter(q.Params.Cursor)
	}
	if server.IsModernRequest(ctx) {
		for i := range r.Tools {
			r.Tools[i].Execution = nil // See boundTask.
		}
	}
}

// toolsAfter is a page of the tools that are on. It replaces the library's, which goes by name alone, so that the steps
// of a scenario would come before the tool that starts it. As there, a cursor is the last name of a page in base64.
func (s *Server) toolsAfter(cursor protocol.Cursor) (page []protocol.Tool, next protocol.Cursor) {
	page = []protocol.Tool{}
	last, _ := base64.StdEncoding.DecodeString(string(cursor)) // The library has refused any other.
	ranks := s.ranks()
	compare := func(a, b string) int { return cmp.Or(cmp.Compare(ranks[a], ranks[b]), cmp.Compare(a, b)) }
	for name, entry := range s.mcp.ListTools() {
		if name != unknownName && (cursor == "" || compare(name, string(last)) > 0) {
			page = append(page, entry.Tool)
		}
	}
	slices.SortFunc(page, func(a, b protocol.Tool) int { return compare(a.Name, b.Name) })
	if len(page) <= toolsPage {
		return page, ""
	}
	return page[:toolsPage], protocol.Cursor(base64.StdEncoding.EncodeToString([]byte(page[toolsPage-1].Name)))
}

// ranks order a list: listedFirst, the tools without a rank, listedLast, and then the steps as they are done.
func (s *Server) ranks() map[string]int {
	ranks := map[string]int{}
	for i, name := range listedFirst {
		ranks[name] = i - len(listedFirst)
	}
	for i, name := range listedLast {
		ranks[name] = 1 + i
	}
	for i := range s.known {
		if t := &s.known[i]; t.isStep() {
			ranks[t.name] = 1 + len(listedLast) + i
		}
	}
	return ranks
}

// routeUnlisted lets a client call any tool by its own name. The library knows only those that are on.
func (s *Server) routeUnlisted(_ context.Context, _ any, r *protocol.CallToolRequest) {
	if !s.reachesAll() || s.mcp.GetTool(r.Params.Name) != nil {
		return
	}
	r.Params.RawArguments = mustJSON(map[string]any{"tool": r.Params.Name, "args": rawArguments(*r)})
	r.Params.Name = callName
}

// lists reports whether a tool is in this client's list.
func (s *Server) lists(name string) bool {
	if s.hasFixedList {
		return slices.Contains(s.fixedList(), s.find(name))
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.tools[name] != nil
}

// offers reports whether this client can be sent to a tool without a call of toolsets_enable.
func (s *Server) offers(name string) bool {
	return s.lists(name) || s.usesCatalog && s.find(name) != nil
}

// offered is a suggested call as this client can make it: the call itself, the call by way of tools_call, or the one
// that switches its toolset on. It is nil if the server has no such tool.
func (s *Server) offered(call step) *fix {
	t, out := s.find(call.Tool), fixOf(call)
	switch {
	case s.lists(call.Tool):
	case t == nil || !s.reachesAll():
		return nil
	case s.usesCatalog:
		out.Via = callName
	default:
		return fixOf(step{enableName, map[string]any{"toolset": t.toolset}, "switches " + t.name + " on: " + call.Why})
	}
	return out
}
