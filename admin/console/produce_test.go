package console

import (
	"net/http"
	"net/http/httptest"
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
