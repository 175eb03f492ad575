package console

import (
	"bytes"
	"crypto/tls"
	"embed"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"time"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/text"
)

//go:embed page
var files embed.FS

// policy lets the page load and call nothing but its own origin, and nobody frame it: a page
// that lays this one under its own buttons would have people click what they do not see.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// Options of the console.
type Options struct {
	Admin string // where the admin API of this broker answers, host:port
	Kafka string // where clients reach this broker, host:port
	// TLS gives the settings for both. Nil, or a nil result: they speak plain TCP.
	TLS func() *tls.Config
}

// Handler serves everything below /ui/. It may be called before the broker is ready: the
// page then says what the broker waits for.
func Handler(options Options) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /ui/{$}", func(w http.ResponseWriter, r *http.Request) { serveFile(w, r, "index.html") })
	mux.HandleFunc("GET /ui/{file}", func(w http.ResponseWriter, r *http.Request) { serveFile(w, r, r.PathValue("file")) })
	mux.Handle("GET /ui/state", newWatcher(options))
	records := &browser{options: options, turns: make(chan struct{}, browsersMax)}
	mux.Handle("GET /ui/records", records)
	mux.HandleFunc("POST /ui/records", records.produce)
	mux.HandleFunc("GET /ui/schemas", options.schemas)
	mux.HandleFunc("POST /ui/schemas", options.changeSchemas)
	mux.HandleFunc("GET /ui/reset-target", resetTarget)
	mux.HandleFunc("GET /ui/rights", options.rights)
	mux.HandleFunc("GET /ui/share", options.share)
	mux.HandleFunc("POST /ui/password", options.changePassword)
	mux.HandleFunc("POST /ui/login", options.login)
	mux.HandleFunc("POST /ui/logout", options.logout)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Security-Policy", policy)
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Referrer-Policy", "no-referrer")
		// The files belong to this build: after an upgrade a page of the last one must not stay.
		// Nor may one user's records stay in the browser for the next.
		header.Set("Cache-Control", "no-store")
		mux.ServeHTTP(w, r)
	})
}

func serveFile(w http.ResponseWriter, r *http.Request, name string) {
	data, err := files.ReadFile(path.Join("page", name))
	if err != nil {
		writeError(w, http.StatusNotFound, fmt.Errorf("%.100q is no file of the console; open /ui/", name))
		return
	}
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(data))
}

func writeJSON(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", "application/json")
	raw, _ := json.Marshal(value)                // of constant shapes
	_, _ = w.Write(append(text.JSON(raw), '\n')) // the caller is gone if this fails
}

func writeError(w http.ResponseWriter, status int, err error) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(problemOf(err))
}

// problemOf says why not. A refusal of the cluster keeps its reason and its advice.
func problemOf(err error) map[string]any {
	r := client.AsRefusal(err)
	if r == nil {
		return map[string]any{"message": err.Error()}
	}
	out := map[string]any{"message": r.Message, "reason": r.Reason, "advice": r.Advice}
	if steps := advice.Read(r.Advice, r.Steps); !steps.IsPlain() {
		out["steps"] = steps
	}
	return out
}
