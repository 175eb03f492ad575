package kubernetes

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/moby/spdystream"
)

// fake is an API server that keeps objects by their paths. Every port of the pod "echo" echoes.
type fake struct {
	setup Setup

	mu      sync.Mutex
	objects map[string]object
	denied  string // The resource or subresource that the user has no rights for.
	state   string // The state of the container of each new pod, as JSON.
}

func newFake(t *testing.T) *fake {
	f := &fake{objects: map[string]object{}, state: `{"terminated": {"exitCode": 0}}`}
	server := httptest.NewUnstartedServer(f)
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	f.setup = Setup{Image: "example/ister:1", Kubeconfig: filepath.Join(t.TempDir(), "config")}
	must(t, os.WriteFile(f.setup.Kubeconfig, fmt.Appendf(nil, `current-context: test
contexts: [{name: test, context: {cluster: c}}]
clusters: [{name: c, cluster: {server: %q, insecure-skip-tls-verify: true}}]`, server.URL), 0o600))
	return f
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (f *fake) paths() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Sorted(maps.Keys(f.objects))
}

func (f *fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.HasSuffix(r.URL.Path, "/echo/portforward") {
		echo(w)
		return
	}
	o := object{}
	_ = json.NewDecoder(r.Body).Decode(&o) // Most requests have no body.
	f.mu.Lock()
	defer f.mu.Unlock()
	switch where := r.URL.Path; {
	case path.Base(where) == "selfsubjectaccessreviews":
		asked := at(o, "spec", "resourceAttributes")
		at(o, "status")["allowed"] = f.denied == "" || asked["resource"] != f.denied && asked["subresource"] != f.denied
	case r.Method == http.MethodPost:
		status := object{"name": brokerContainer, "imageID": "x@sha256:abc", "state": json.RawMessage(f.state)}
		at(o, "status")["containerStatuses"] = []object{status}
		f.objects[fmt.Sprint(where, "/", at(o, "metadata")["name"])] = o
	case r.Method == http.MethodDelete:
		where = strings.TrimPrefix(where, "/api/v1") // A namespace takes the objects of all API groups with it.
		maps.DeleteFunc(f.objects, func(name string, _ object) bool { return strings.Contains(name+"/", where+"/") })
	default:
		var items []object
		label, value, selects := strings.Cut(r.FormValue("labelSelector"), "=")
		for name, one := range f.objects {
			if path.Dir(name) == where && (!selects || at(one, "metadata", "labels")[label] == value) {
				items = append(items, one)
			}
		}
		o["items"] = items
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(o)
}

func echo(w http.ResponseWriter) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n")
	session, err := spdystream.NewConnection(conn, true)
	if err != nil {
		return
	}
	session.Serve(func(s *spdystream.Stream) {
		_ = s.SendReply(http.Header{}, false)
		go func() { _, _ = io.Copy(s, s); s.Reset() }()
	})
}
