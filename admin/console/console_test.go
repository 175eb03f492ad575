package console

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/health"
)

func get(t *testing.T, h http.Handler, target string) *http.Response {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, target, nil))
	return w.Result()
}

// Every file that the page names is served, and no page elsewhere may frame it.
func TestThePageIsWhole(t *testing.T) {
	h := Handler(Options{Admin: "127.0.0.1:1", Kafka: "127.0.0.1:1"})
	if r := get(t, h, "/ui/"); r.StatusCode != http.StatusOK || !strings.Contains(r.Header.Get("Content-Security-Policy"), "frame-ancestors 'none'") {
		t.Errorf("/ui/: %d %v", r.StatusCode, r.Header)
	}
	entries, err := files.ReadDir("page")
	if err != nil {
		t.Fatal(err)
	}
	named := regexp.MustCompile(`(?:from "\./|src="|href=")([a-z]+\.(?:js|css))"`)
	for _, entry := range entries {
		text, err := files.ReadFile(path.Join("page", entry.Name()))
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range named.FindAllStringSubmatch(string(text), -1) {
			if r := get(t, h, "/ui/"+match[1]); r.StatusCode != http.StatusOK {
				t.Errorf("%s names %s: status %d", entry.Name(), match[1], r.StatusCode)
			}
		}
	}
	for _, target := range []string{"/ui/none.js", "/ui/..%2fdoc.go", "/ui/page"} {
		if r := get(t, h, target); r.StatusCode != http.StatusNotFound {
			t.Errorf("%s: status %d, expected 404", target, r.StatusCode)
		}
	}
}

// What could not be read is null, so that the page cannot show it as zero.
func TestUnknownIsNull(t *testing.T) {
	f := health.Facts{At: time.Unix(1_800_000_000, 0), Unread: map[string]string{}, Nodes: []health.Node{
		{ID: 1, Address: "a:1", Status: &adminv1.GetStatusResponse{SelfNodeId: 1, ClusterId: "c"}, Metrics: map[string]float64{
			"ister_disk_free_bytes": 5, `ister_produce_latency_seconds_bucket{le="0.01"}`: 3, `ister_produce_latency_seconds_bucket{le="+Inf"}`: 4}},
		{ID: 2, Address: "b:1"},
	}}
	raw, err := json.Marshal(stateOf(f, "a:1"))
	if err != nil {
		t.Fatal(err)
	}
	var s map[string]any
	if err := json.Unmarshal(raw, &s); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"brokers", "members", "balance", "wanted", "operations"} {
		if value, ok := s[key]; !ok || value != nil {
			t.Errorf("%s is %v, expected null", key, value)
		}
	}
	first, second := s["nodes"].([]any)[0].(map[string]any), s["nodes"].([]any)[1].(map[string]any)
	if s["self"] != 1.0 || first["disk_free"] != 5.0 || first["disk_size"] != nil || second["traffic"] != nil || second["answers"] != false {
		t.Errorf("self %v, nodes %v and %v", s["self"], first, second)
	}
	if latency := first["traffic"].(map[string]any)["latency"].(map[string]any); len(latency) != 1 || latency["0.01"] != 3.0 {
		t.Errorf("latency %v", latency)
	}
	f.Brokers = []*adminv1.Broker{{BrokerId: 1, Bytes: wrapperspb.Int64(7)}}
	if got := string(stateOf(f, "").Brokers[0]); !strings.Contains(got, `"broker_id":`) {
		t.Errorf("broker is %s, expected the field names of the admin API", got)
	}
}

func TestQueriesForRecords(t *testing.T) {
	for text, want := range map[string]string{
		"topic=a&partition=0":            "",
		"topic=a&partition=2&limit=100":  "",
		"topic=a&partition=all&next=1:5": "",
		"topic=a&partition=all&next=x":   "next",
		"partition=0":                    "topic",
		"topic=a":                        "partition",
		"topic=a&partition=-1":           "partition",
		"topic=a&partition=99999999999":  "partition",
		"topic=a&partition=0&limit=0":    "limit",
		"topic=a&partition=0&limit=101":  "limit",
	} {
		values, err := url.ParseQuery(text)
		if err != nil {
			t.Fatal(err)
		}
		_, err = parseQuery(values)
		if want == "" && err != nil || want != "" && (err == nil || !strings.HasPrefix(err.Error(), want+": got ")) {
			t.Errorf("%s: %v, expected a complaint about %q", text, err, want)
		}
	}
}

func TestContentCanBeRead(t *testing.T) {
	long := strings.Repeat("ü", shownMax)
	for _, c := range []struct {
		name string
		in   []byte
		want *content
	}{
		{"none", nil, nil},
		{"empty", []byte{}, &content{}},
		{"text", []byte("a b\n"), &content{Text: "a b\n", Bytes: 4}},
		{"a non-joiner", []byte("می\u200cروم"), &content{Text: "می\u200cروم", Bytes: 13}},
		{"a character that this build does not know", []byte("\U0001faff"), &content{Text: "\U0001faff", Bytes: 4}},
		{"the replacement character", []byte("\ufffd"), &content{Text: "\ufffd", Bytes: 3}},
		{"a control character", []byte("a\x1b"), &content{Text: "611b", IsHex: true, Bytes: 2}},
		{"bytes", []byte{0, 255}, &content{Text: "00ff", IsHex: true, Bytes: 2}},
		{"long text is cut between characters", []byte("a" + long), &content{Text: "a" + long[:shownMax-2], Bytes: 1 + len(long)}},
	} {
		got := contentOf(c.in, shownMax)
		if (got == nil) != (c.want == nil) || got != nil && *got != *c.want {
			t.Errorf("%s: got %.60v, expected %.60v", c.name, got, c.want)
		}
	}
}

// TestEveryButtonHasItsMethod, so that nobody is shown what he may not do.
func TestEveryButtonHasItsMethod(t *testing.T) {
	table, err := files.ReadFile("page/access.js")
	if err != nil {
		t.Fatal(err)
	}
	methods := map[string]string{}
	for _, m := range regexp.MustCompile(`(\w+): "(\w+)/(\w+)"`).FindAllStringSubmatch(string(table), -1) {
		methods[m[1]] = m[2] + "/" + m[3]
		name := protoreflect.FullName("ister.admin.v1." + m[2] + "Service." + m[3])
		if _, err := protoregistry.GlobalFiles.FindDescriptorByName(name); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	entries, err := files.ReadDir("page")
	if err != nil {
		t.Fatal(err)
	}
	seen := 0
	for _, entry := range entries {
		text, err := files.ReadFile(path.Join("page", entry.Name()))
		if err != nil {
			t.Fatal(err)
		}
		for _, b := range regexp.MustCompile(`button\("[^"]*", "(\w+)"`).FindAllStringSubmatch(string(text), -1) {
			if seen++; methods[b[1]] == "" {
				t.Errorf("%s has a button for %s, and access.js does not say which method that calls", entry.Name(), b[1])
			}
		}
	}
	if seen < 10 {
		t.Errorf("only %d buttons were found", seen)
	}
}
