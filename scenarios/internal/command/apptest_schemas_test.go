//go:build linux

package command

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
)

// The registry fails the first lookups of the outputs' schema, which must cost no output its id.
func TestInputsAreEncodedAndOutputsDecoded(t *testing.T) {
	t.Parallel()
	const order = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}`
	var lookups atomic.Int32
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/schemas/ids/7" && lookups.Add(1) < 3 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"id": 7, "schema": order})
	}))
	defer registry.Close()
	r := newProgramRig(t)
	flags := "--copies 1 --faults none --settle 10ms --input-schema latest --schema-registry " + registry.URL
	code, out := r.test("copy", flags+` --template {"id":{{id}}}`)
	r.expect(code, out, runfile.ExitPass, "PASS")
}
