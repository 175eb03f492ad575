package rest

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/gateway"
	"github.com/ister-mq/ister/broker/internal/registry"
	"github.com/ister-mq/ister/broker/internal/registry/coordinator"
	"github.com/ister-mq/ister/internal/schema"
)

// route is a method and a path, in which * stands for an argument.
type route struct {
	method, path string
	answer       func(*request) (any, error)
}

var routes = []route{
	{http.MethodGet, "", constant(struct{}{})},
	{http.MethodPost, "", constant(struct{}{})},
	{http.MethodGet, "contexts", listContexts},
	{http.MethodGet, "v1/metadata/id", getClusterID},

	{http.MethodGet, "schemas", listSchemas},
	{http.MethodGet, "schemas/types", constant(schema.Types)},
	{http.MethodGet, "schemas/ids/*", getByID},
	{http.MethodGet, "schemas/ids/*/schema", getTextByID},
	{http.MethodGet, "schemas/ids/*/subjects", listSubjectsOfID},
	{http.MethodGet, "schemas/ids/*/versions", listVersionsOfID},
	{http.MethodGet, "schemas/guids/*", getByGUID},
	{http.MethodGet, "schemas/guids/*/ids", listIDsOfGUID},

	{http.MethodGet, "subjects", listSubjects},
	{http.MethodPost, "subjects/*", lookUp},
	{http.MethodDelete, "subjects/*", deleteSubject},
	{http.MethodGet, "subjects/*/versions", listVersions},
	{http.MethodPost, "subjects/*/versions", register},
	{http.MethodGet, "subjects/*/versions/*", getVersion},
	{http.MethodDelete, "subjects/*/versions/*", deleteVersion},
	{http.MethodGet, "subjects/*/versions/*/schema", getTextOfVersion},
	{http.MethodGet, "subjects/*/versions/*/referencedby", listReferrers},
	{http.MethodGet, "subjects/*/versions/*/referencedBy", listReferrers}, // Redpanda has this spelling too.
	{http.MethodPost, "compatibility/subjects/*/versions", checkCompatibility},
	{http.MethodPost, "compatibility/subjects/*/versions/*", checkCompatibility},

	{http.MethodGet, "config", getConfig}, {http.MethodGet, "config/*", getConfig},
	{http.MethodPut, "config", setConfig}, {http.MethodPut, "config/*", setConfig},
	{http.MethodDelete, "config", deleteConfig}, {http.MethodDelete, "config/*", deleteConfig},
	{http.MethodGet, "mode", getMode}, {http.MethodGet, "mode/*", getMode},
	{http.MethodPut, "mode", setMode}, {http.MethodPut, "mode/*", setMode},
	{http.MethodDelete, "mode", deleteMode}, {http.MethodDelete, "mode/*", deleteMode},

	{http.MethodGet, "ister/export", exportAll},
	{http.MethodPost, "ister/import", importPart},
}

// defaultContext is the only context that there is.
const defaultContext = "."

func constant(answer any) func(*request) (any, error) {
	return func(*request) (any, error) { return answer, nil }
}

func listContexts(r *request) (any, error) { return paged(r, []string{defaultContext}, itself) }

func getClusterID(r *request) (any, error) {
	clusters := map[string]any{"kafka-cluster": r.Gateway.Image().Cluster, "schema-registry-cluster": "schema-registry"}
	return map[string]any{"scope": map[string]any{"path": []string{}, "clusters": clusters}}, nil
}

// Handler answers the REST API.
type Handler struct {
	Registry *coordinator.Coordinator
	Gateway  *gateway.Gateway
	Logger   *slog.Logger
}

// ServeHTTP implements http.Handler.
func (h Handler) ServeHTTP(w http.ResponseWriter, from *http.Request) {
	mediaType, isAcceptable := negotiate(from.Header.Get("Accept"))
	x, err := h.Gateway.Begin(w, from)
	defer x.End()
	if err == nil && !isAcceptable {
		err = errHTTP(http.StatusNotAcceptable)
	}
	r := &request{Handler: h, x: x, http: from, query: from.URL.Query()}
	var answer any
	if err == nil {
		answer, err = r.dispatch(w.Header())
	}
	if err == nil {
		err = r.respond(w, mediaType, answer)
	}
	if err != nil {
		h.refuse(from.Context(), w, mediaType, err)
	}
}

func (r *request) dispatch(header http.Header) (any, error) {
	segments := strings.Split(strings.Trim(r.http.URL.EscapedPath(), "/"), "/")
	if len(segments) > 2 && segments[0] == "contexts" && segments[1] == defaultContext {
		segments = segments[2:]
	}
	var allowed []string
	for _, one := range routes {
		var matches bool
		if r.args, matches = match(one.path, segments); !matches {
			continue
		}
		if one.method == r.http.Method || one.method == http.MethodGet && r.http.Method == http.MethodHead {
			return one.answer(r)
		}
		allowed = append(allowed, one.method)
	}
	if len(allowed) == 0 {
		return nil, errHTTP(http.StatusNotFound)
	}
	header.Set("Allow", strings.Join(slices.Compact(allowed), ", "))
	return nil, errHTTP(http.StatusMethodNotAllowed)
}

// match returns the arguments of a path. http.ServeMux would redirect or refuse in a form that clients cannot read.
func match(path string, segments []string) (args []string, matches bool) {
	if strings.Count(path, "/")+1 != len(segments) {
		return nil, false
	}
	for _, segment := range segments {
		var want string
		if want, path, _ = strings.Cut(path, "/"); want == segment && want != "*" {
			continue
		}
		arg, err := url.PathUnescape(segment)
		if want != "*" || err != nil || arg == "" {
			return nil, false
		}
		args = append(args, arg)
	}
	return args, true
}

// change carries a command out, and logs who asked for it. Every start of a producer registers its schemas again, and
// those repeats are logged only at the debug level.
func (r *request) change(command registry.Command) (registry.Result, error) {
	result, err := r.Registry.Change(r.context(), command)
	if err != nil {
		return result, err
	}
	level := slog.LevelInfo
	if command.Register != nil && result.Added == 0 || command.Import != nil && command.Import.IsDryRun {
		level = slog.LevelDebug
	}
	r.Logger.Log(r.context(), level, "schema registry request was done", "method", r.http.Method,
		"request", r.http.URL.RequestURI(), "principal", r.x.Caller.Principal.String(), "host", r.x.Caller.Host)
	return result, nil
}

func (r *request) context() context.Context { return r.http.Context() }
