package rest

import (
	"bytes"
	"encoding/json"
	"errors"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/gateway"
	"github.com/ister-mq/ister/broker/internal/registry"
)

const (
	// bodyBytesMax leaves room for the quoting of a schema of schema.TextMaxBytes.
	bodyBytesMax = 2 << 20
	// decodedFactor is how many times its size a body takes once it is decoded and on its way to the leader.
	decodedFactor = 2
	// elementBytes is the most memory that one decoded element of a body takes, however short its JSON is.
	elementBytes = 160
)

// request is an authenticated request.
type request struct {
	Handler
	x     *gateway.Exchange
	http  *http.Request
	query url.Values
	args  []string // of the path
}

func (r *request) flag(name string) bool { return strings.EqualFold(r.query.Get(name), "true") }

// prefix is the parameter subjectPrefix without the schema context qualifier that clients prepend by default.
func (r *request) prefix() string {
	prefix := r.query.Get("subjectPrefix")
	if rest, ok := strings.CutPrefix(prefix, ":*:"); ok {
		return rest
	}
	return unqualified(prefix)
}

func unqualified(subject string) string { return strings.TrimPrefix(subject, ":"+defaultContext+":") }

// globalContext has the settings that all contexts inherit. This registry has only one context, so these are the
// registry-wide settings.
const globalContext = ":.__GLOBAL:"

// subject returns the subject of the path if the caller may perform the action on it. It is "" for the settings of the
// registry, which everybody may read.
func (r *request) subject(action access.Action) (string, error) {
	subject := ""
	if len(r.args) > 0 && r.args[0] != globalContext {
		subject = unqualified(r.args[0])
	}
	switch {
	case subject != "":
		return subject, r.authorize(action, subject)
	case action == access.Describe:
		return "", nil
	}
	return "", r.authorizeCluster()
}

func (r *request) authorize(action access.Action, subject string) error {
	return r.Gateway.Authorize(r.x.Caller, action, resourceOf(subject))
}

func (r *request) authorizeCluster() error {
	return r.Gateway.Authorize(r.x.Caller, access.AlterConfigs, access.ClusterResource)
}

func (r *request) sees(subject string) bool {
	return r.Gateway.Allows(r.x.Caller, access.Describe, resourceOf(subject))
}

func resourceOf(subject string) access.Resource {
	topic, isValue := strings.CutSuffix(subject, "-value")
	if !isValue {
		topic = strings.TrimSuffix(subject, "-key")
	}
	return access.Resource{Type: access.Topic, Name: topic}
}

// version returns the version of the path, which may be registry.Latest, or 0 if it has none.
func (r *request) version() (int32, error) {
	if len(r.args) < 2 {
		return 0, nil
	}
	if strings.EqualFold(r.args[1], "latest") {
		return registry.Latest, nil
	}
	n, err := strconv.ParseInt(r.args[1], 10, 32)
	if err != nil || n < 1 && n != registry.Latest {
		return 0, registry.Errorf(registry.InvalidVersion, "The specified version '%.50s' is not a valid version id. "+
			`Allowed values are between [1, 2^31-1] and the string "latest"`, r.args[1])
	}
	return int32(n), nil
}

// bodyTypes are the media types that a request body may have, in addition to mediaTypes. The last is curl's default.
var bodyTypes = []string{"", "application/octet-stream", "application/x-www-form-urlencoded"}

// decode reads the body. Fields that it does not know are ignored, as newer clients expect.
func (r *request) decode(into any) error {
	given := r.http.Header.Get("Content-Type")
	mediaType, parameters, _ := mime.ParseMediaType(given) // Some clients repeat the type, leaving mediaType empty.
	if charset := parameters["charset"]; charset != "" && !strings.EqualFold(charset, "utf-8") ||
		!slices.Contains(mediaTypes, mediaType) && !slices.Contains(bodyTypes, mediaType) {
		return errHTTP(http.StatusUnsupportedMediaType)
	}
	body, err := r.x.Body(bodyBytesMax)
	if err != nil {
		return err
	}
	if body = bytes.TrimPrefix(body, []byte("\ufeff")); !utf8.Valid(body) {
		return registry.Errorf(http.StatusBadRequest, "The body is not UTF-8")
	}
	if len(bytes.TrimSpace(body)) == 0 {
		return registry.Errorf(http.StatusUnprocessableEntity, "The body is empty, expected a JSON object")
	}
	if err := r.x.Reserve(decodedFactor*len(body) + elementBytes*countElements(body)); err != nil {
		return err
	}
	err = json.Unmarshal(body, into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return errWrongType(wrong)
	}
	if err != nil {
		return registry.Errorf(http.StatusBadRequest, "The body is not JSON: %v", err)
	}
	return nil
}

// countElements counts the commas outside of strings: the elements that arrays and objects will decode to.
func countElements(body []byte) (n int) {
	inString := false
	for i := 0; i < len(body); i++ {
		switch c := body[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case c == ',' && !inString:
			n++
		}
	}
	return n
}

func errWrongType(wrong *json.UnmarshalTypeError) error {
	field := wrong.Field[strings.LastIndex(wrong.Field, ".")+1:]
	switch field {
	case "":
		return registry.Errorf(http.StatusUnprocessableEntity, "The body is a JSON %.50s, expected an object", wrong.Value)
	case "schema":
		return registry.Errorf(registry.InvalidSchema,
			`The field "schema" is a JSON %.50s, expected a string: quote the schema, as in {"schema": "\"string\""}`,
			wrong.Value)
	}
	return registry.Errorf(http.StatusUnprocessableEntity, "The field %q cannot be a JSON %.50s", field, wrong.Value)
}

// schemaBody is the body of the calls that take a schema.
type schemaBody struct {
	registry.Definition
	ID       int32          `json:"id"`
	Version  int32          `json:"version"`
	Metadata map[string]any `json:"metadata"`
	RuleSet  map[string]any `json:"ruleSet"`
	// Confluent's registry would change the tags in the schema's text by these.
	TagsToAdd    []any `json:"schemaTagsToAdd"`
	TagsToRemove []any `json:"schemaTagsToRemove"`
}

// schema reads a schema. The caller must be allowed to describe the subjects that the schema references, since a
// response may show their text.
func (r *request) schema() (body schemaBody, _ error) {
	if err := r.decode(&body); err != nil {
		return body, err
	}
	if !isEmpty(body.Metadata) || !isEmpty(body.RuleSet) || len(body.TagsToAdd)+len(body.TagsToRemove) > 0 {
		return body, registry.Errorf(registry.InvalidRuleSet,
			"This registry has no data contracts: leave metadata, ruleSet, schemaTagsToAdd and schemaTagsToRemove out")
	}
	for i := range body.References {
		body.References[i].Subject = unqualified(body.References[i].Subject)
	}
	if err := body.Check(); err != nil {
		return body, err
	}
	for _, reference := range body.References {
		if err := r.authorize(access.Describe, reference.Subject); err != nil {
			return body, err
		}
	}
	return body, nil
}

// isEmpty reports whether decoded JSON has no content. Clients send such values for unset fields.
func isEmpty(value any) bool {
	switch value := value.(type) {
	case map[string]any:
		for _, field := range value {
			if !isEmpty(field) {
				return false
			}
		}
		return true
	case []any:
		return len(value) == 0
	}
	return value == nil || value == "" || value == false
}
