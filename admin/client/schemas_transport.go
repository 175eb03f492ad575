package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/ister-mq/ister/admin/adminv1"
)

const (
	// SchemaRegistryPath is where every admin port serves the REST API of the schema registry.
	SchemaRegistryPath = "/schema-registry"
	// schemasAnswerMax bounds an answer. An export has every schema in it.
	schemasAnswerMax = 1 << 30
	// otherRegistryTimeout bounds one call to a registry that is not this cluster's.
	otherRegistryTimeout = 30 * time.Second
)

// Schemas calls a schema registry by Confluent's REST API. Errors are those of a Client.
type Schemas struct {
	http  *http.Client
	base  string
	retry *retrier // nil for a registry that is not this cluster's
}

// Schemas is the cluster's registry, reached with the endpoints, login and retries of c.
func (c *Client) Schemas() Schemas {
	retry := &retrier{options: *c.options, endpoints: c.endpoints, plain: c.plain}
	return Schemas{http: c.plain, base: base + SchemaRegistryPath, retry: retry}
}

// SchemasAt is any registry, by a URL that may have a user and a password. secure may be nil.
func SchemasAt(address string, secure *tls.Config) (Schemas, error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.RawQuery != "" || u.Scheme != "http" && u.Scheme != "https" {
		return Schemas{}, errors.New("expected the URL of a schema registry, such as http://registry:8081")
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: secure, IdleConnTimeout: time.Second}
	plain := &http.Client{Transport: transport, Timeout: otherRegistryTimeout}
	return Schemas{http: plain, base: strings.TrimRight(address, "/")}, nil
}

// restCall lets the retrier treat a REST call as one of the admin API.
type restCall struct {
	*connect.Request[struct{}]
	spec connect.Spec
}

func (c restCall) Spec() connect.Spec { return c.spec }

func (s Schemas) do(ctx context.Context, method, path string, body, answer any) error {
	var encoded bytes.Buffer
	if body != nil {
		encoder := json.NewEncoder(&encoded)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(body); err != nil {
			return fmt.Errorf("encode a request to the schema registry: %w", err)
		}
	}
	if s.retry == nil {
		return s.send(ctx, method, path, encoded.Bytes(), answer)
	}
	spec := connect.Spec{Procedure: "a request to the schema registry", IdempotencyLevel: connect.IdempotencyIdempotent}
	switch method {
	case http.MethodGet:
		spec.IdempotencyLevel = connect.IdempotencyNoSideEffects
	case http.MethodDelete:
		spec.IdempotencyLevel = connect.IdempotencyUnknown
	}
	_, err := s.retry.wrap(func(ctx context.Context, _ connect.AnyRequest) (connect.AnyResponse, error) {
		return nil, forRetrier(s.send(ctx, method, path, encoded.Bytes(), answer))
	})(ctx, restCall{connect.NewRequest(&struct{}{}), spec})
	return err
}

// forRetrier gives the errors that another attempt may mend the form in which the retrier knows them.
func forRetrier(err error) error {
	if lost, ok := errors.AsType[*Unreachable](err); ok {
		return connect.NewError(connect.CodeUnavailable, lost.Err)
	}
	r := AsRefusal(err)
	if r == nil || r.Kind != adminv1.Refusal_UNAVAILABLE {
		return err
	}
	detail, failed := connect.NewErrorDetail(&adminv1.Refusal{
		Kind: r.Kind, Reason: r.Reason, Message: r.Message, Advice: r.Advice,
	})
	if failed != nil {
		return err
	}
	wrapped := connect.NewError(connect.CodeUnavailable, err)
	wrapped.AddDetail(detail)
	return wrapped
}

func (s Schemas) send(ctx context.Context, method, path string, body []byte, answer any) error {
	request, err := http.NewRequestWithContext(ctx, method, s.base+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	request.Header.Set("Confluent-Accept-Unknown-Properties", "true") // Answers then have GUIDs.
	endpoint := request.URL
	if own, ok := ctx.Value(endpointKey{}).(*url.URL); ok && s.retry != nil {
		endpoint = own
		request.Header.Set(ActorHeader, s.retry.options.Actor)
	}
	where := endpoint.Scheme + "://" + endpoint.Host // without a password
	response, err := s.http.Do(request)
	if outer, ok := errors.AsType[*url.Error](err); ok {
		err = outer.Err
	}
	if err == nil {
		body, err = io.ReadAll(io.LimitReader(response.Body, schemasAnswerMax))
		err = errors.Join(err, response.Body.Close())
	}
	switch {
	case err != nil:
		return &Unreachable{Endpoints: []string{where}, Err: err}
	case response.StatusCode == http.StatusOK && json.Unmarshal(body, answer) == nil:
		return nil
	case response.StatusCode == http.StatusBadRequest && endpoint.Scheme == "http" &&
		bytes.Contains(body, []byte("HTTPS")):
		return &Unreachable{Endpoints: []string{where}, Err: errWantsTLS}
	}
	return schemaRefusal(where, response.StatusCode, body)
}

// The reasons of a schema registry that callers tell apart.
const (
	// ReasonNoSchemaRegistry: what answered has no registry, such as a broker of an older release.
	ReasonNoSchemaRegistry = "NO_SCHEMA_REGISTRY"
	// ReasonSchemaConflict: an id or a version that is to be imported stands for another schema.
	ReasonSchemaConflict = "SCHEMA_CONFLICT"
	reasonReferenced     = "SCHEMA_REFERENCED"
)

const (
	seeSubjects = "see `ister admin schemas list --deleted --all-versions`"
	checkSchema = "change the schema, or the subject's level with `ister admin schemas config`"
)

// schemaErrors are the refusals by Confluent's error code, or else by the status of HTTP.
var schemaErrors = map[int]Refusal{
	400:   {Kind: adminv1.Refusal_INVALID, Reason: reasonInvalid},
	401:   {Kind: adminv1.Refusal_UNAUTHENTICATED, Reason: "LOGIN_REQUIRED"},
	403:   {Kind: adminv1.Refusal_DENIED, Reason: "NOT_AUTHORIZED"},
	404:   {Kind: adminv1.Refusal_NOT_FOUND, Reason: "SCHEMA_NOT_FOUND", Advice: seeSubjects},
	40401: {Kind: adminv1.Refusal_NOT_FOUND, Reason: "SUBJECT_NOT_FOUND", Advice: seeSubjects},
	40402: {Kind: adminv1.Refusal_NOT_FOUND, Reason: "VERSION_NOT_FOUND", Advice: seeSubjects},
	40405: {Kind: adminv1.Refusal_PRECONDITION, Reason: "NOT_SOFT_DELETED", Advice: "soft-delete it first"},
	40407: {Kind: adminv1.Refusal_PRECONDITION, Reason: "NOT_SOFT_DELETED", Advice: "soft-delete it first"},
	409:   {Kind: adminv1.Refusal_PRECONDITION, Reason: "INCOMPATIBLE_SCHEMA", Advice: checkSchema},
	413:   {Kind: adminv1.Refusal_INVALID, Reason: "SCHEMA_TOO_LARGE"},
	422:   {Kind: adminv1.Refusal_INVALID, Reason: reasonInvalid},
	42201: {Kind: adminv1.Refusal_INVALID, Reason: "INVALID_SCHEMA"},
	42205: {Kind: adminv1.Refusal_PRECONDITION, Reason: "OPERATION_NOT_PERMITTED"},
	42206: {Kind: adminv1.Refusal_PRECONDITION, Reason: reasonReferenced, Advice: "first delete what refers to it"},
	42207: {Kind: adminv1.Refusal_PRECONDITION, Reason: ReasonSchemaConflict},
	429:   {Kind: adminv1.Refusal_EXHAUSTED, Reason: "OVERLOADED"},
	50002: {Kind: adminv1.Refusal_UNAVAILABLE, Reason: ReasonOutcomeUnknown},
	503:   {Kind: adminv1.Refusal_UNAVAILABLE, Reason: reasonNodeNotReady},
}

func schemaRefusal(endpoint string, status int, body []byte) *Refusal {
	var answer struct {
		Code    int    `json:"error_code"`
		Message string `json:"message"`
	}
	_ = json.Unmarshal(body, &answer) // A proxy or an older broker answers in another form.
	r, isKnown := schemaErrors[answer.Code]
	if !isKnown {
		r, isKnown = schemaErrors[status]
	}
	switch {
	case answer.Code == 0 && (status == http.StatusNotFound || status == http.StatusOK):
		return &Refusal{
			Kind: adminv1.Refusal_PRECONDITION, Reason: ReasonNoSchemaRegistry,
			Message: endpoint + " has no schema registry", Advice: "check the address, and that the broker is up to date",
		}
	case !isKnown:
		r = Refusal{Kind: adminv1.Refusal_INTERNAL, Reason: reasonInternal}
	}
	if r.Message = strings.TrimSuffix(answer.Message, "."); r.Message == "" {
		r.Message = fmt.Sprintf("%s answered with HTTP status %d", endpoint, status)
	}
	if r.Reason == "INCOMPATIBLE_SCHEMA" {
		r.Message = explainIncompatible(r.Message)
	}
	return &r
}
