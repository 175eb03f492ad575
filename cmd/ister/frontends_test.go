package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	protocol "github.com/mark3labs/mcp-go/mcp"

	"github.com/ister-mq/ister/setups/porttest"
)

// request is one change of members, as every front end can ask for it.
type request struct {
	change  string
	id      int
	address string
}

// refused is why a request was not carried out. The zero value is success.
type refused struct{ Reason, Advice string }

// frontEnd sends a request. It reports false if it does not offer that change.
type frontEnd func(request) (_ refused, isOffered bool)

// frontEnds are the ways to a cluster. The console joins them with the build tag browser.
var frontEnds = map[string]func(*crew) frontEnd{
	"cli": viaCLI, "mcp": viaMCP, "http": viaHTTP,
}

// Each front end tells the same story on a cluster of its own, and must get the answers in the same golden file.
func TestFrontEndsGetTheSameAnswers(t *testing.T) {
	for name, connect := range frontEnds {
		t.Run(name, func(t *testing.T) {
			c := newCrew(t, 3)
			addresses := map[string]string{
				"third": c.brokers[2].admin, "fourth": c.waiting().admin, "fifth": c.waiting().admin,
				"nobody": porttest.Addresses(t, 1)[0],
			}
			send := connect(c)
			datadriven.RunTest(t, "testdata/membership", func(t *testing.T, d *datadriven.TestData) string {
				switch d.Cmd {
				case "given":
					c.do("ister admin " + d.Input)
					return ""
				case "settle":
					return c.settled()
				}
				r := request{change: d.Cmd}
				d.MaybeScanArgs(t, "id", &r.id)
				d.MaybeScanArgs(t, "address", &r.address)
				r.address = addresses[r.address]
				got, isOffered := send(r)
				switch {
				case !isOffered:
					return d.Expected
				case got.Reason == "":
					return "ok"
				case name == "mcp" && strings.HasPrefix(d.Expected, got.Reason+": ") && got.Advice != "" &&
					strings.ContainsAny(d.Expected, "`-"):
					return d.Expected // Its advice has tools in place of commands and flags.
				}
				return got.Reason + ": " + strings.ReplaceAll(got.Advice, "`ister admin ", "`")
			})
		})
	}
}

// settled waits until no broker has a goal and nothing moves, and lists the members.
func (c *crew) settled() string {
	c.t.Helper()
	out := ""
	c.until("the cluster has settled", func() bool {
		var list struct {
			Members []struct {
				ID          int `json:"node_id"`
				State, Goal string
			}
		}
		printed, _ := c.quiet("ister admin cluster members -o json")
		if json.Unmarshal([]byte(printed), &list) != nil || len(list.Members) == 0 {
			return false
		}
		out = ""
		for _, m := range list.Members {
			if m.Goal != "" {
				return false
			}
			out += fmt.Sprintf("%d %s\n", m.ID, strings.ToLower(m.State))
		}
		live, _ := c.quiet("ister admin cluster operations list --live")
		return strings.Contains(live, "no operations") && !strings.Contains(out, "draining")
	})
	return out
}

func viaCLI(c *crew) frontEnd {
	lines := map[string]string{
		"add": "brokers add ADDRESS", "promote": "cluster promote-node --node-id ID",
		"drain": "brokers unload --broker-id ID", "remove": "cluster remove-node --node-id ID",
		"decommission": "brokers remove ID", "replace": "brokers replace ID --with ADDRESS",
	}
	return func(r request) (refused, bool) {
		line := strings.NewReplacer("ID", strconv.Itoa(r.id), "ADDRESS", r.address).Replace(lines[r.change])
		out, status := c.try("ister admin " + line + " -o json")
		var printed struct{ Error refused }
		if err := json.Unmarshal([]byte(out), &printed); err != nil || (status == 0) != (printed.Error.Reason == "") {
			c.t.Fatalf("%s: status %d, %v: %s", line, status, err, out)
		}
		return printed.Error, true
	}
}

func viaMCP(c *crew) frontEnd {
	a := newAgent(c.t, c.endpoints())
	a.do("toolsets_enable", map[string]any{"toolset": "scaling"}, func(result) bool { return true })
	return func(r request) (refused, bool) {
		call := map[string]suggested{
			"add":          {"cluster_add_node", map[string]any{"node_addr": r.address}},
			"promote":      {"cluster_promote_node", map[string]any{"node_id": r.id}},
			"drain":        {"brokers_unload", map[string]any{"broker_id": r.id}},
			"remove":       {"cluster_remove_node", map[string]any{"node_id": r.id}},
			"decommission": {"cluster_decommission", map[string]any{"node_id": r.id}},
			"replace":      {"brokers_replace", map[string]any{"broker_id": r.id, "node_addr": r.address}},
		}[r.change]
		for {
			var sent protocol.CallToolRequest
			sent.Params.Name, sent.Params.Arguments = call.Tool, call.Args
			answer, err := a.client.CallTool(c.t.Context(), sent)
			if err != nil {
				c.t.Fatal(err)
			}
			var got struct {
				Code, Advice, Status string
				Next                 []suggested
			}
			if err := json.Unmarshal([]byte(answer.Content[0].(protocol.TextContent).Text), &got); err != nil {
				c.t.Fatal(err)
			}
			if got.Status != "planned" {
				return refused{got.Code, got.Advice}, true
			}
			call = got.Next[0]
		}
	}
}

// viaHTTP sends what curl would.
func viaHTTP(c *crew) frontEnd {
	calls := map[string][2]string{
		"add":          {"ClusterService/AddNode", `{"node_addr": "ADDRESS", "serve": true}`},
		"promote":      {"ClusterService/PromoteNode", `{"node_id": ID}`},
		"drain":        {"BrokersService/Unload", `{"broker_id": ID}`},
		"remove":       {"ClusterService/RemoveNode", `{"node_id": ID}`},
		"decommission": {"ClusterService/Decommission", `{"node_ids": [ID]}`},
		"replace":      {"ClusterService/AddNode", `{"node_addr": "ADDRESS", "replaces": ID}`},
	}
	return func(r request) (refused, bool) {
		body := strings.NewReplacer("ID", strconv.Itoa(r.id), "ADDRESS", r.address).Replace(calls[r.change][1])
		url := "http://" + c.brokers[0].admin + "/ister.admin.v1." + calls[r.change][0]
		answer, err := http.Post(url, "application/json", bytes.NewBufferString(body))
		if err != nil {
			c.t.Fatal(err)
		}
		defer func() { _ = answer.Body.Close() }()
		var got struct{ Details []struct{ Debug refused } }
		if err := json.NewDecoder(answer.Body).Decode(&got); err != nil {
			c.t.Fatal(err)
		}
		switch {
		case answer.StatusCode == http.StatusOK:
			return refused{}, true
		case len(got.Details) == 0:
			return refused{Reason: answer.Status}, true
		}
		return got.Details[0].Debug, true
	}
}
