package console

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func TestABadRecordIsRefusedBeforeAnyConnection(t *testing.T) {
	h := Handler(Options{})
	for body, want := range map[string]string{
		`topic=a`:                      "expected at most 1 MiB of JSON",
		`{"value":"v"}`:                "topic: got nothing",
		`{"topic":"a","valeu":"v"}`:    "valeu",
		`{"topic":"a","partition":-2}`: "partition: got -2",
		`{"topic":"a","value":"` + strings.Repeat("v", produceMax) + `"}`: "too large",
	} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/ui/records", strings.NewReader(body)))
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%.40s: %d %s, expected %q", body, w.Code, w.Body, want)
		}
	}
}

// Release a61aa02 read from the log's start for any offset before it.
func TestNegativeOffsetReadsFromTheStart(t *testing.T) {
	q, err := parseQuery(url.Values{"topic": {"orders"}, "partition": {"0"}, "from": {"-2"}})
	if err != nil || q.From != "earliest" {
		t.Errorf("got %+v, %v", q, err)
	}
}
