package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/changenote"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// endpoints remembers which endpoint worked last, and when.
type endpoints struct {
	urls    []*url.URL
	current atomic.Uint32
	goodAt  []atomic.Int64 // Unix nanoseconds, per endpoint
}

func newEndpoints(urls []*url.URL) *endpoints {
	return &endpoints{urls: urls, goodAt: make([]atomic.Int64, len(urls))}
}

func (e *endpoints) good(i uint32) { e.goodAt[int(i)%len(e.urls)].Store(time.Now().UnixNano()) }

// fresh reports an endpoint that answered a moment ago.
func (e *endpoints) fresh(i uint32) bool {
	return time.Since(time.Unix(0, e.goodAt[int(i)%len(e.urls)].Load())) < probeAfter
}

func (e *endpoints) get() (uint32, *url.URL) {
	i := e.current.Load()
	return i, e.at(i)
}

func (e *endpoints) at(i uint32) *url.URL { return e.urls[int(i)%len(e.urls)] }

// next moves on from the endpoint at position i, unless another call already did.
func (e *endpoints) next(i uint32) { e.current.CompareAndSwap(i, i+1) }

func (e *endpoints) names() []string {
	return xslices.Map(e.urls, (*url.URL).String)
}

type endpointKey struct{}

type tokenKey struct{}

// WithToken returns a context whose calls show this token in place of the client's own token or password.
func WithToken(ctx context.Context, token string) context.Context {
	return context.WithValue(ctx, tokenKey{}, token)
}

func withEndpoint(ctx context.Context, u *url.URL) context.Context {
	return context.WithValue(ctx, endpointKey{}, u)
}

// endpointTransport sends each request to the endpoint in its context, with the login.
type endpointTransport struct {
	next     cleartextGuard
	login    func() string
	onBehalf bool
}

func (t endpointTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	u, ok := request.Context().Value(endpointKey{}).(*url.URL)
	if !ok {
		return nil, errors.New("admin client: request without an endpoint")
	}
	out := request.Clone(request.Context())
	out.URL.Scheme, out.URL.Host, out.Host = u.Scheme, u.Host, u.Host
	if t.onBehalf {
		out.Header.Set(OnBehalfHeader, "true")
	}
	if token, ok := request.Context().Value(tokenKey{}).(string); ok {
		out.Header.Set("Authorization", "Bearer "+token)
	} else if login := t.login(); login != "" {
		out.Header.Set("Authorization", login)
	}
	if c, _ := request.Context().Value(changeKey{}).(*change); c.hasID() {
		return c.roundTrip(out, t.next)
	}
	return t.next.RoundTrip(out)
}

func (t endpointTransport) CloseIdleConnections() { t.next.CloseIdleConnections() }

const (
	// probeAfter is how long an endpoint counts as answering.
	probeAfter = 2 * time.Second
	// probeTimeout bounds the question whether an endpoint answers.
	probeTimeout = time.Second
)

// The waits between attempts: the first, doubled each time up to the last.
const (
	backoffFirst = 50 * time.Millisecond
	backoffLast  = time.Second
)

type retrier struct {
	options   Options
	endpoints *endpoints
	plain     *http.Client
}

// outcome is what one attempt came to.
type outcome int

const (
	answered    outcome = iota // done, or refused for good
	notExecuted                // refused without doing it; another attempt is safe
	unready                    // refused by a node that is no member; another may do it
	unreachable                // never sent
	unknown                    // sent, and the answer was lost
)

func (r *retrier) wrap(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, request connect.AnyRequest) (connect.AnyResponse, error) {
		request.Header().Set(ActorHeader, r.options.Actor)
		plan, _ := request.Any().(interface{ GetDryRun() bool })
		isDryRun := plan != nil && plan.GetDryRun()
		if request.Spec().IdempotencyLevel != connect.IdempotencyNoSideEffects && !isDryRun {
			changenote.Announce(ctx)
		}
		started := time.Now()
		var refused failure // the latest attempt that was refused, and may be repeated
		var best failure
		change := r.newChange(request.Spec())
		for attempt := 1; ; attempt++ {
			index, endpoint := r.endpoints.get()
			if err := r.probe(ctx, index, endpoint); err != nil && attempt < len(r.endpoints.urls) {
				best = best.or(failure{unreachable, err, endpoint}, request.Spec())
				r.endpoints.next(index)
				continue // nothing was sent
			}
			response, err := r.attempt(ctx, endpoint, request, next, change)
			isLate := err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded)
			result, err := judge(ctx, endpoint, request.Spec(), err)
			if isLate && refused.err != nil {
				return nil, refused.thenLate(err)
			}
			if change.needsRepeating(ctx, result, err) {
				doubt := failure{result, err, endpoint}
				if response, isRepeatable, err := change.repeat(ctx, request, next, index, doubt, refused); isRepeatable {
					return response, err
				}
				result = unknown
			} else if change.hasID() && change.wasTold(receiptUnavailable) {
				change.id = "" // The method works without a controller, though not exactly once.
				continue
			}
			if result == answered {
				r.endpoints.good(index)
				return response, err
			}
			if result == notExecuted || result == unready {
				refused = failure{result, err, endpoint}
			}
			r.endpoints.next(index)
			if result == unknown && request.Spec().IdempotencyLevel == connect.IdempotencyUnknown {
				return nil, refused.before(outcomeUnknown(request.Spec().Procedure, endpoint, err))
			}
			best = best.or(failure{result, err, endpoint}, request.Spec())
			spent := time.Since(started)
			isOver := !r.again(result, attempt, spent) && !r.again(best.result, attempt, spent)
			if isOver && !change.waitsForController(ctx, best) {
				return nil, refused.before(r.final(best.result, best.err, request.Spec(), best.endpoint))
			}
			if attempt < len(r.endpoints.urls) {
				continue // the others first, without waiting
			}
			backoff := sleep.Backoff(attempt-len(r.endpoints.urls), backoffFirst, backoffLast)
			if waitErr := pause(ctx, backoff); waitErr != nil {
				return nil, refused.before(r.final(best.result, best.err, request.Spec(), best.endpoint))
			}
		}
	}
}

// probe asks an endpoint that has not answered lately whether it is alive, so that
// a hung one does not get a call that cannot be repeated while another could take
// it.
func (r *retrier) probe(ctx context.Context, index uint32, endpoint *url.URL) error {
	if len(r.endpoints.urls) == 1 || r.endpoints.fresh(index) {
		return nil
	}
	_, err := r.health(ctx, endpoint, probeTimeout)
	return err
}

// health returns the headers with which an endpoint says that it is alive.
func (r *retrier) health(ctx context.Context, endpoint *url.URL, limit time.Duration) (http.Header, error) {
	ctx = context.WithValue(withEndpoint(ctx, endpoint), changeKey{}, nil) // It is no attempt of a change.
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://ister/healthz", nil)
	if err != nil {
		return nil, err
	}
	response, err := r.plain.Do(request)
	if outer := (*url.Error)(nil); errors.As(err, &outer) {
		return nil, outer.Err // without the URL, whose host is a placeholder
	}
	if err != nil {
		return nil, err
	}
	return response.Header, response.Body.Close()
}

// attempt sends a call once. change is nil for a read.
func (r *retrier) attempt(
	ctx context.Context, endpoint *url.URL, request connect.AnyRequest, next connect.UnaryFunc, change *change,
) (connect.AnyResponse, error) {
	if change != nil {
		change.receipt.Store(nil)
		ctx = context.WithValue(ctx, changeKey{}, change)
	}
	limit := r.options.ChangeTimeout
	if request.Spec().IdempotencyLevel == connect.IdempotencyNoSideEffects {
		limit = r.options.ReadTimeout
	}
	attemptCtx, cancel := context.WithTimeout(withEndpoint(ctx, endpoint), limit)
	defer cancel()
	return next(attemptCtx, request)
}

// again decides whether there is another attempt. Every endpoint is tried once in
// any case.
func (r *retrier) again(result outcome, attempts int, spent time.Duration) bool {
	if attempts < len(r.endpoints.urls) {
		return true
	}
	if result == unreachable || result == unready {
		return spent < r.options.UnreachableFor
	}
	return spent < r.options.RetryFor
}

// final is the error after the last attempt.
func (r *retrier) final(result outcome, err error, spec connect.Spec, endpoint *url.URL) error {
	if result != unreachable && AsRefusal(err) != nil {
		return err
	}
	if result == unknown && spec.IdempotencyLevel != connect.IdempotencyNoSideEffects {
		return outcomeUnknown(spec.Procedure, endpoint, err)
	}
	if held := heldBack(err); held != nil {
		return held
	}
	return &Unreachable{Endpoints: r.endpoints.names(), Err: err}
}

// judge says what an attempt came to, with the error in the words of this package.
func judge(ctx context.Context, endpoint *url.URL, spec connect.Spec, err error) (outcome, error) {
	if err == nil {
		return answered, nil
	}
	if ended := ctx.Err(); ended != nil { // the caller's own limit, not the attempt's
		switch {
		case spec.IdempotencyLevel == connect.IdempotencyNoSideEffects || neverSent(err):
			return answered, fmt.Errorf("no answer from %s: %w", endpoint, ended)
		case errors.Is(ended, context.DeadlineExceeded):
			return answered, outcomeUnknown(spec.Procedure, endpoint, ended)
		}
		return answered, errInterrupted(spec.Procedure, endpoint, ended)
	}
	var answer *connect.Error
	if !errors.As(err, &answer) {
		return answered, err
	}
	if refusal := refusalOf(answer); refusal != nil {
		switch {
		case refusal.Kind == adminv1.Refusal_REDIRECT, refusal.Reason == reasonNoController:
			return notExecuted, refusal
		case refusal.Reason == reasonNodeNotReady:
			return unready, refusal
		case refusal.Reason == ReasonOutcomeUnknown:
			return unknown, refusal
		}
		return answered, refusal
	}
	return judgePlain(endpoint, answer)
}

// judgePlain judges an error without a refusal in it: of the transport, of the
// RPC layer, or of something that is no admin API.
func judgePlain(endpoint *url.URL, answer *connect.Error) (outcome, error) {
	switch answer.Code() {
	case connect.CodeInvalidArgument, connect.CodeOutOfRange:
		return answered, &Refusal{Kind: adminv1.Refusal_INVALID, Reason: reasonInvalid, Message: answer.Message(), Advice: "compare the request with the API's .proto files"}
	case connect.CodeUnimplemented, connect.CodePermissionDenied, connect.CodeUnauthenticated:
		return answered, &NotAdmin{Endpoint: endpoint.String(), Err: answer}
	case connect.CodeUnavailable, connect.CodeDeadlineExceeded, connect.CodeCanceled, connect.CodeUnknown, connect.CodeResourceExhausted:
		if neverSent(answer) {
			return unreachable, answer.Unwrap()
		}
		if text := answer.Message(); strings.Contains(text, "malformed HTTP") || strings.Contains(text, "invalid content-type") {
			return answered, &NotAdmin{Endpoint: endpoint.String(), Err: answer}
		}
		return unknown, answer.Unwrap()
	}
	if endpoint.Scheme == "http" && answer.Message() == "400 Bad Request" {
		return unreachable, errWantsTLS
	}
	return answered, &Refusal{Kind: adminv1.Refusal_INTERNAL, Reason: reasonInternal, Message: answer.Message(), Advice: "see the broker's log"}
}

func outcomeUnknown(procedure string, endpoint *url.URL, err error) error {
	if r := AsRefusal(err); r != nil {
		return r
	}
	method := methodName(procedure)
	return &Refusal{
		Kind: adminv1.Refusal_UNAVAILABLE, Reason: ReasonOutcomeUnknown, Subject: method,
		Message: fmt.Sprintf("%s was sent to %s and the answer was lost (%s), so it may or may not have been done", method, endpoint, plainCause(err)),
		Advice:  "look at the present state before repeating it",
	}
}

func errInterrupted(procedure string, endpoint *url.URL, cause error) error {
	return fmt.Errorf("%s was sent to %s and may or may not have been done: %w", methodName(procedure), endpoint, cause)
}

func methodName(procedure string) string { return procedure[strings.LastIndex(procedure, "/")+1:] }

// pause waits, up to half longer at random so that callers spread.
func pause(ctx context.Context, d time.Duration) error {
	return sleep.For(ctx, d+rand.N(d/2))
}
