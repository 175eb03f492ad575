package mcp

import (
	"io"
	"net/http"
	"strings"

	"github.com/ister-mq/ister/admin/client"
)

// serveSchemas answers as a registry with one schema would.
func (s *stub) serveSchemas(mux *http.ServeMux) {
	const one = `{"subject":"s","version":1,"id":1,"schema":"\"int\""}`
	for route, answer := range map[string]string{
		"GET /schemas": "[" + one + "]", "GET /schemas/ids/1": one, "GET /subjects/s/versions": "[1]",
		"GET /config": `{"compatibilityLevel":"BACKWARD"}`, "GET /mode": `{"mode":"READWRITE"}`,
		"POST /compatibility/subjects/s/versions": `{"is_compatible":false,"messages":["why"]}`,
		"POST /subjects/s/versions":               one, "DELETE /subjects/s": "[1]", "PUT /config": "{}",
	} {
		method, path, _ := strings.Cut(route, " ")
		mux.HandleFunc(method+" "+client.SchemaRegistryPath+path, func(w http.ResponseWriter, _ *http.Request) {
			if method != http.MethodGet && !strings.HasPrefix(path, "/compatibility") {
				s.changed(route)
			}
			_, _ = io.WriteString(w, answer) // The test's client says if nothing arrives.
		})
	}
}
