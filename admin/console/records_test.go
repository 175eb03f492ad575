package console

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/records"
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

// Releases read from the log's start for any offset before it. The page asks for -N as `ister consume --from` reads it.
func TestANegativeOffsetCountsFromTheEndOnRequest(t *testing.T) {
	for relative, want := range map[string]string{"": "earliest", "true": "-2"} {
		q, err := parseQuery(url.Values{"topic": {"orders"}, "partition": {"0"}, "from": {"-2"}, "relative": {relative}})
		if err != nil || q.From != want {
			t.Errorf("relative=%s: got %+v, %v", relative, q, err)
		}
	}
}

func TestResetTargets(t *testing.T) {
	h := Handler(Options{})
	for query, want := range map[string]string{
		"to=EARLIEST": `"to_earliest":true`, "to=1,234": `"to_offset":"1234"`, "to=-5": `"shift_by":"-5"`,
		"to=9007199254740993":                     `"to_offset":"9007199254740993"`,
		"to=2026-01-31T12:00:00%2B01:00":          `"to_time":"2026-01-31T11:00:00Z"`,
		"to=2026-01-31":                           `"to_time":"2026-01-31T00:00:00Z"`,
		"to=2026-01-31&zone=Mars&utc_offset=3600": "2026-01-31T00:00:00+01:00 for local time",
		"to=1.5": "reset to: got", "to=soon": "expected earliest", "": "expected earliest",
	} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/ui/reset-target?"+query, nil))
		if isTarget := strings.HasPrefix(want, `"`); isTarget != (w.Code == http.StatusOK) || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: %d %s, expected %s", query, w.Code, w.Body, want)
		}
	}
}

func TestABadChangeOfSchemasIsRefusedBeforeAnyConnection(t *testing.T) {
	h := Handler(Options{})
	for body, want := range map[string]string{
		`{"action":"purge","subject":"a"}`:               "action: got",
		`{"action":"delete"}`:                            "subject: got nothing",
		`{"action":"delete","subject":"a","verison":1}`:  "verison",
		`{"action":"delete","subject":"a","version":-1}`: "version: got -1",
	} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/ui/schemas", strings.NewReader(body)))
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: %d %s, expected %q", body, w.Code, w.Body, want)
		}
	}
}

func TestAnUnknownEndIsNotZero(t *testing.T) {
	t.Parallel()
	cluster := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	defer cluster.Close()
	cluster.Fault(kfake.Fault{
		Keys: []kmsg.Key{kmsg.ListOffsets}, Partitions: []int32{0}, Err: kerr.OffsetNotAvailable, Count: -1,
		When: func(r kmsg.Request) bool {
			const earliest = -2
			return r.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp != earliest
		},
	})
	as := []kgo.Opt{kgo.SeedBrokers(cluster.ListenAddrs()...)}
	got, err := read(t.Context(), as, records.Query{Topic: "t", From: records.Latest, Limit: 1}, shownMax)
	if err != nil || got.End != nil || got.Unknown == "" || got.IsWhole {
		t.Errorf("got %+v, %v", got, err)
	}
}
