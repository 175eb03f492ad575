package mcp

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// These tests speak JSON-RPC themselves: an SDK hides a response that should not be there.

const (
	handshake = `{"protocolVersion":"2025-11-25","capabilities":{},"clientInfo":{"name":"raw","version":"1"}}`
	// stateless is the _meta of a request in revision 2026-07-28.
	stateless = `"_meta":{"io.modelcontextprotocol/protocolVersion":"2026-07-28",` +
		`"io.modelcontextprotocol/clientCapabilities":{},` +
		`"io.modelcontextprotocol/clientInfo":{"name":"raw","version":"1"}}`
)

func request(id int, method, params string) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":%q,"params":%s}`, id, method, params)
}

func cancellation(id int) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","method":"notifications/cancelled","params":{"requestId":%d}}`, id)
}

// longCall waits until the run "one" ends.
func longCall(id int, token string) string {
	return request(id, "tools/call", `{"name":"scenario_wait","arguments":{"run_id":"one","until":"end"},`+
		`"_meta":{"progressToken":"`+token+`"}}`)
}

func serverWithARun(t *testing.T) *Server {
	t.Helper()
	s := newTestServer(t, nil)
	c, end := overPipes(t, s, revisions[1])
	c.ok(startName, map[string]any{"scenario": "kill-and-recover", "run_id": "one"})
	end()
	return s
}

type rawMessage struct {
	ID     int
	Method string
	Params struct {
		ProgressToken string
		Progress      float64
		Message       string
		Meta          map[string]any `json:"_meta"`
	}
	Result json.RawMessage
	Error  struct{ Code int }
}

// rawStream is what a server writes: lines of JSON, or an event stream.
type rawStream struct {
	t     *testing.T
	lines *bufio.Scanner
}

// next is the next message, or nil at the end of the stream.
func (s rawStream) next() *rawMessage {
	s.t.Helper()
	for s.lines.Scan() {
		if line := strings.TrimPrefix(s.lines.Text(), "data: "); strings.HasPrefix(line, "{") {
			var m rawMessage
			if err := json.Unmarshal([]byte(line), &m); err != nil {
				s.t.Fatalf("%v: %s", err, line)
			}
			return &m
		}
	}
	return nil
}

// afterProgress is the next message that is no progress notification.
func (s rawStream) afterProgress() *rawMessage {
	s.t.Helper()
	for {
		if m := s.next(); m == nil || m.Method != "notifications/progress" {
			return m
		}
	}
}

func (s rawStream) expectProgress(token string, seconds float64) {
	s.t.Helper()
	m := s.next()
	if m == nil || m.Params.ProgressToken != token || m.Params.Progress != seconds || m.Params.Message == "" {
		s.t.Fatalf("expected progress %v for %s, got %+v", seconds, token, m)
	}
}

// rawStdio connects to a server. With nothing to send, send ends the input.
func rawStdio(t *testing.T, s *Server) (send func(...string), _ rawStream) {
	fromClient, toServer := io.Pipe()
	fromServer, toClient := io.Pipe()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(func() { cancel(); _ = fromServer.Close(); _ = toServer.Close() })
	go func() { _ = toClient.CloseWithError(s.ServeStdio(ctx, fromClient, toClient, io.Discard)) }()
	return func(lines ...string) {
		if len(lines) == 0 {
			_ = toServer.Close()
		} else if _, err := io.WriteString(toServer, strings.Join(lines, "\n")+"\n"); err != nil {
			t.Fatal(err)
		}
	}, rawStream{t, bufio.NewScanner(fromServer)}
}

func TestACancelledCallIsNotAnsweredOnStdio(t *testing.T) {
	t.Parallel()
	send, got := rawStdio(t, serverWithARun(t))
	send(longCall(1, "p"))
	got.expectProgress("p", 1)
	got.expectProgress("p", 2)
	send(cancellation(1), longCall(2, "q"), cancellation(2), request(3, "ping", "{}"))
	send()
	if m := got.afterProgress(); m == nil || m.ID != 3 {
		t.Fatalf("expected the response to the ping, got %+v", m)
	}
	if m := got.next(); m != nil {
		t.Errorf("expected nothing more, got %+v", m)
	}
}

func TestNotificationsNameTheirSubscriptionOnStdio(t *testing.T) {
	t.Parallel()
	send, got := rawStdio(t, newTestServer(t, nil))
	for id := 1; id <= 3; id++ {
		send(request(id, "subscriptions/listen", `{"notifications":{"toolsListChanged":true},`+stateless+`}`))
		if m := got.next(); m == nil || m.Method != "notifications/subscriptions/acknowledged" {
			t.Fatalf("expected an acknowledgement, got %+v", m)
		}
	}
	send(cancellation(2),
		request(4, "tools/call", `{"name":"toolsets_enable","arguments":{"toolset":"scaling"},`+stateless+`}`))
	send()
	heard := map[any]int{}
	for m := got.next(); m != nil; m = got.next() {
		if m.Method == "notifications/tools/list_changed" {
			heard[m.Params.Meta["io.modelcontextprotocol/subscriptionId"]]++
		}
	}
	if len(heard) != 2 || heard[1.0] != 1 || heard[3.0] != 1 {
		t.Errorf("expected one list change for each of the subscriptions 1 and 3, got %v", heard)
	}
}

// rawHTTP does the handshake, and returns how to send more in its session. Without a body, that is a GET.
func rawHTTP(t *testing.T, url string) func(body string) rawStream {
	session := ""
	send := func(body string) rawStream {
		t.Helper()
		method := http.MethodPost
		if body == "" {
			method = http.MethodGet
		}
		r, err := http.NewRequestWithContext(t.Context(), method, url+Path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", mimeJSON)
		r.Header.Set("Accept", "application/json, text/event-stream")
		r.Header.Set("Mcp-Session-Id", session)
		response, err := (&http.Client{Transport: bearer(testToken), Timeout: time.Minute}).Do(r)
		if err != nil || response.StatusCode > http.StatusAccepted {
			t.Fatal(response, err)
		}
		t.Cleanup(func() { _ = response.Body.Close() })
		if session == "" {
			session = response.Header.Get("Mcp-Session-Id")
		}
		return rawStream{t, bufio.NewScanner(response.Body)}
	}
	send(request(0, "initialize", handshake))
	return send
}

func TestClientsOverHTTPGetOnlyWhatIsTheirs(t *testing.T) {
	t.Parallel()
	s := serverWithARun(t)
	handler, err := s.Handler(HTTPOptions{Token: testToken})
	if err != nil {
		t.Fatal(err)
	}
	h := httptest.NewServer(handler)
	t.Cleanup(h.Close)
	a, b := rawHTTP(t, h.URL), rawHTTP(t, h.URL)
	listening := []rawStream{a(""), b("")}
	ofA, ofB := a(longCall(1, "a")), b(longCall(1, "b"))
	ofA.expectProgress("a", 1)
	ofB.expectProgress("b", 1)

	a(cancellation(1))
	if m := ofA.afterProgress(); m != nil {
		t.Errorf("the cancelled call was answered: %s", m.Result)
	}
	release(t, s.config.RunsDir)
	if m := ofB.afterProgress(); m == nil || !strings.Contains(string(m.Result), `"run_id":"one"`) {
		t.Errorf("the call of the other client, with the same id, ended with %+v", m)
	}

	a(request(2, "tools/call", `{"name":"toolsets_enable","arguments":{"toolset":"scaling"}}`))
	for i, stream := range listening {
		if m := stream.next(); m == nil || m.Method != "notifications/tools/list_changed" {
			t.Errorf("client %d: expected a list change, got %+v", i, m)
		}
	}
}

func TestAMistakeOfTheClientIsNoInternalError(t *testing.T) {
	t.Parallel()
	send, got := rawStdio(t, serverWithARun(t))
	expect := func(method, params string, code int) {
		t.Helper()
		send(request(1, method, params))
		if m := got.next(); m == nil || m.Error.Code != code {
			t.Errorf("%s %s: expected the code %d, got %+v", method, params, code, m)
		}
	}
	for _, uri := range []string{
		"scenario://none", "scenario://soak/x", "run://none/summary.md", "run://one/summary.md",
		"skill://none/SKILL.md",
		"skill://mcp/none.md", "skill://mcp/references/none.md", "other://x",
	} {
		expect("resources/read", `{"uri":"`+uri+`"}`, -32002)
		expect("resources/read", `{"uri":"`+uri+`",`+stateless+`}`, -32602)
	}
	expect("prompts/get", `{"name":"run-soak","arguments":{"aspect":"none"}}`, -32602)
	expect("prompts/get", `{"name":"run-soak","arguments":{"aspect":1}}`, -32602)
	expect("prompts/get", `{"name":"run-none"}`, -32602)
	expect("prompts/get", `{"name":"run-soak"}`, 0)
}
