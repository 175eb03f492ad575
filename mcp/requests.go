package mcp

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	protocol "github.com/mark3labs/mcp-go/mcp"
)

// refusal answers a message that the library would refuse without saying what to do, or as an internal error: a batch,
// a call of a tool that is not offered, a resource that is not there, and a wrong argument of a prompt. nil: it is none
// of them.
func (s *Server) refusal(ctx context.Context, from string, raw []byte) []byte {
	if bytes.HasPrefix(bytes.TrimSpace(raw), []byte("[")) {
		return refusedRequest(nil, -32600, "batches are not part of this protocol: send one request at a time", nil)
	}
	var call struct {
		ID     json.RawMessage `json:"id"` // with all its digits
		Method string          `json:"method"`
		Params struct {
			Name      string          `json:"name"`
			URI       string          `json:"uri"`
			Arguments json.RawMessage `json:"arguments"`
			Meta      map[string]any  `json:"_meta"`
		} `json:"params"`
	}
	if json.Unmarshal(raw, &call) != nil || len(call.ID) == 0 || string(call.ID) == "null" {
		return nil
	}
	switch p := call.Params; {
	case call.Method == "tools/call" && !s.offers(p.Name):
		f := s.unknownTool(p.Name)
		s.audit.write(entry{At: s.config.Now().UTC(), Actor: from, Tool: abridge(p.Name), Args: map[string]any{}, Outcome: "error", Code: f.Code})
		return refusedRequest(call.ID, protocol.INVALID_PARAMS, f.Message, f)
	case call.Method == "resources/read" && !s.config.ClusterTokens:
		_, err := s.readResource(ctx, protocol.ReadResourceRequest{Params: protocol.ReadResourceParams{URI: p.URI}})
		if !errors.Is(err, errNoResource) {
			return nil
		}
		code := protocol.RESOURCE_NOT_FOUND
		if revision, _ := p.Meta[protocol.MetaKeyProtocolVersion].(string); protocol.IsModernProtocol(revision) {
			code = protocol.INVALID_PARAMS
		}
		return refusedRequest(call.ID, code, err.Error(), map[string]any{"uri": abridgeTo(p.URI, textMax)})
	case call.Method == "prompts/get":
		if err := s.checkPrompt(ctx, p.Name, p.Arguments); err != nil {
			return refusedRequest(call.ID, protocol.INVALID_PARAMS, err.Error(), nil)
		}
	}
	return nil
}

func (s *Server) unknownTool(name string) *failure {
	f := &failure{Code: codeToolUnknown, Message: fmt.Sprintf("no tool is called %q", abridge(name)), Got: abridge(name), Expected: "a tool of tools/list"}
	if call, ok := s.offered(step{name, nil, "then list the tools again"}); ok { // it is known, and off
		f.Message = fmt.Sprintf("the tool %s is off: call toolsets_enable with toolset %v", name, call.Args["toolset"])
		f.Fix = fixOf(call)
		return f
	}
	offered := []string{}
	s.mu.RLock()
	for known := range s.tools {
		offered = append(offered, known)
	}
	s.mu.RUnlock()
	f.Message += didYouMean(name, offered)
	return f
}

// refusedRequest is an error of the protocol, as one line.
func refusedRequest(id json.RawMessage, code int, message string, data any) []byte {
	if id == nil {
		id = json.RawMessage("null")
	}
	err := map[string]any{"code": code, "message": message}
	if data != nil {
		err["data"] = data
	}
	return append(mustJSON(map[string]any{"jsonrpc": "2.0", "id": id, "error": err}), '\n')
}
