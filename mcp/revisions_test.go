package mcp

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	protocol "github.com/mark3labs/mcp-go/mcp"
)

// exchanged posts a body to a handler, with the headers that are not empty.
func exchanged(t *testing.T, s *Server, body string, headers map[string]string) (status int, response string) {
	t.Helper()
	handler, err := s.Handler(HTTPOptions{Token: testToken})
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequest(http.MethodPost, "http://localhost"+Path, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+testToken)
	r.Header.Set("Content-Type", mimeJSON)
	for name, value := range headers {
		if value != "" {
			r.Header.Set(name, value)
		}
	}
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

// A call is made twice with every combination of headers and body: of a tool that exists, and of one that does not.
// What refuses the first has to refuse the second in the same way.
func TestAnUnknownToolSkipsNoCheckOfAnyRevision(t *testing.T) {
	t.Parallel()
	s := newTestServer(t, nil)
	all := append([]string{"", "2031-01-01", "2020-01-01", "soon"}, protocol.ValidProtocolVersions...)
	slips := []map[string]string{{}, {"Mcp-Name": "other"}, {"Mcp-Method": ""}, {"Content-Type": "text/plain"}}
	call := func(tool, version, inHeader, inBody string, slip map[string]string) (int, string) {
		meta := ""
		if inBody != "" {
			meta = "," + strings.Replace(stateless, protocol.ProtocolVersion20260728, inBody, 1)
		}
		body := request(1, "tools/call", fmt.Sprintf(`{"name":%q,"arguments":{"no":1}%s}`, tool, meta))
		headers := map[string]string{protocol.HeaderProtocolVersion: inHeader, "Mcp-Method": "tools/call", "Mcp-Name": tool}
		for name, value := range slip {
			headers[name] = value
		}
		status, response := exchanged(t, s, strings.Replace(body, "2.0", version, 1), headers)
		return status, strings.ReplaceAll(response, "'"+tool+"'", "TOOL")
	}
	codeOf := func(response string) int {
		var answer struct{ Error struct{ Code int } }
		_ = json.Unmarshal([]byte(response), &answer) // A refusal of HTTP is plain text.
		return answer.Error.Code
	}
	for _, inHeader := range all {
		for _, inBody := range all {
			for i, slip := range append(slips, nil) {
				version := "2.0"
				if i == len(slips) {
					version = "1.0"
				}
				knownStatus, known := call("topics_list", version, inHeader, inBody, slip)
				status, unknown := call("topics_lisst", version, inHeader, inBody, slip)
				isRight := status == knownStatus && codeOf(unknown) == codeOf(known)
				if strings.Contains(known, `"result"`) {
					isRight = codeOf(unknown) == protocol.INVALID_PARAMS && strings.Contains(unknown, "did you mean")
				}
				if !isRight {
					t.Errorf("header %q, body %q, %v:\n%d %.200s\n%d %.200s", inHeader, inBody, slip,
						knownStatus, known, status, unknown)
				}
			}
		}
	}
	if _, response := call(unknownName, "2.0", "", "", nil); !strings.Contains(response, `no tool is called \"unknown\"`) {
		t.Errorf("the tool for unknown names has answered %s", response)
	}
	unsupported := map[string]string{protocol.HeaderProtocolVersion: "2020-01-01"}
	if status, _ := exchanged(t, s, cancellation(1), unsupported); status != http.StatusBadRequest {
		t.Errorf("a cancellation of an unknown revision got status %d", status)
	}
}

func TestBatchesAreServedInTheRevisionThatHasThem(t *testing.T) {
	t.Parallel()
	s := newTestServer(t, func(c *Config) { c.Endpoints = []string{newStub(t).url} })
	const notification = `{"jsonrpc":"2.0","method":"notifications/initialized"}`
	ping, list := request(1, "ping", "{}"), request(2, "tools/call", `{"name":"topics_list"}`)
	for batch, expected := range map[string]string{
		ping + "," + notification + "," + list:         "[1:0 2:0]",
		notification:                                   "",
		"7," + ping:                                    "[<nil>:-32600 1:0]",
		cancellation(2) + "," + list:                   "",
		request(3, "initialize", handshake):            "[3:-32600]",
		request(4, "ping", "{"+stateless+"}"):          "[4:-32600]",
		request(5, "tools/call", `{"name":"nothing"}`): "[5:-32602]",
		"": "refused",
		strings.Repeat(ping+",", batchMax) + ping: "refused",
	} {
		for _, revision := range protocol.LegacyProtocolVersions() {
			expected := expected
			if revision != protocol.ProtocolVersion20250326 {
				expected = "refused"
			}
			var out bytes.Buffer
			greeting := request(9, "initialize", strings.Replace(handshake, "2025-11-25", revision, 1))
			if err := s.ServeStdio(t.Context(), strings.NewReader(greeting+"\n["+batch+"]"), &out, io.Discard); err != nil {
				t.Fatal(err)
			}
			onStdio := ""
			for line := range strings.Lines(out.String()) {
				if !strings.Contains(line, `"serverInfo"`) {
					onStdio += line
				}
			}
			status, onHTTP := exchanged(t, s, "["+batch+"]", map[string]string{protocol.HeaderProtocolVersion: revision})
			if outcomes(onStdio) != expected || outcomes(onHTTP) != expected {
				t.Errorf("%s %.80s: got %.200s and %.200s, expected %s", revision, batch, onStdio, onHTTP, expected)
			}
			statuses := map[string]int{"": http.StatusAccepted, "refused": http.StatusBadRequest}
			if status != max(statuses[expected], http.StatusOK) {
				t.Errorf("%s %.80s: got status %d", revision, batch, status)
			}
		}
	}
}

// outcomes has the id and the error code of each response to a batch.
func outcomes(text string) string {
	var responses []struct {
		ID    any
		Error struct{ Code int }
	}
	if text == "" {
		return ""
	}
	if json.Unmarshal([]byte(text), &responses) != nil && strings.Contains(text, "-32600") {
		return "refused"
	}
	var all []string
	for _, r := range responses {
		all = append(all, fmt.Sprint(r.ID, ":", r.Error.Code))
	}
	return fmt.Sprint(all)
}
