package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// Every change carries a request id. A cluster keeps the result under that id, so a change whose outcome is unknown can
// be repeated (decision 98). The setup kafka serves this API too, but ignores the id and would do the change again. So
// the client asks which kind it has before it repeats, and never on the way of a call that gets its answer.

// The headers of that protocol; docs/operate/admin-api.md describes them.
const (
	requestIDHeader  = "Ister-Request-Id"
	requestAgeHeader = "Ister-Request-Age"
	receiptsHeader   = "Ister-Receipts"
	receiptHeader    = "Ister-Receipt"

	receiptsOn      = "on"
	receiptsUnknown = "unknown"

	receiptKept        = "kept"
	receiptLost        = "lost"
	receiptUnavailable = "unavailable"
)

const (
	// repeatMax is half of the time for which a cluster keeps a result.
	repeatMax = 5 * time.Minute
	// overdueAfter is how long an attempt goes without an answer before a repetition is sent beside it. It is more than
	// a node waits for a controller.
	overdueAfter = 4 * time.Second
)

// change is one call with side effects, through all its attempts.
type change struct {
	retrier *retrier
	began   time.Time
	// id is empty once the call goes on without one. It is written only between attempts.
	id string
	// isInDoubt says that an attempt may have been carried out, so that every later one is a repetition.
	isInDoubt atomic.Bool
	// receipt is the receiptHeader of the latest answer.
	receipt atomic.Pointer[string]
}

type changeKey struct{}

// newChange returns nil for a read.
func (r *retrier) newChange(spec connect.Spec) *change {
	if spec.IdempotencyLevel == connect.IdempotencyNoSideEffects {
		return nil
	}
	return &change{retrier: r, began: time.Now(), id: rand.Text()}
}

func (c *change) hasID() bool { return c != nil && c.id != "" }

// wasTold reports the receiptHeader of the latest answer.
func (c *change) wasTold(receipt string) bool {
	told := c.receipt.Load()
	return told != nil && *told == receipt
}

// hasTime reports whether the change may be repeated once more.
func (c *change) hasTime(since time.Time) bool {
	return time.Since(since) < c.retrier.options.RepeatFor && time.Since(c.began) < repeatMax
}

// receiptsAt asks a node whether its cluster keeps results: receiptsOn, receiptsUnknown, or anything else for no.
func (r *retrier) receiptsAt(ctx context.Context, endpoint *url.URL) string {
	limit := probeTimeout
	if len(r.endpoints.urls) == 1 { // There is no other node to turn to.
		limit = r.options.ReadTimeout
	}
	header, err := r.health(ctx, endpoint, limit)
	switch {
	case err == nil:
		return header.Get(receiptsHeader)
	case isUntrusted(err), speaksOther(err), refusesCertificate(err), heldBack(err) != nil: // Waiting mends none of these.
		return ""
	}
	return receiptsUnknown
}

// needsRepeating reports that an attempt, or a repetition that was sent beside it, has left the change in doubt.
func (c *change) needsRepeating(ctx context.Context, result outcome, err error) bool {
	if !c.hasID() || ctx.Err() != nil || c.isSettled(result, err) {
		return false
	}
	return result == unknown || c.isInDoubt.Load()
}

// isSettled reports an answer that no repetition would change. A refusal that says to try again tells nothing of
// earlier attempts.
func (c *change) isSettled(result outcome, err error) bool {
	r := AsRefusal(err)
	isDefinite := r != nil && r.Kind != adminv1.Refusal_UNAVAILABLE && r.Kind != adminv1.Refusal_EXHAUSTED
	return err == nil || c.wasTold(receiptLost) || c.wasTold(receiptKept) || result == answered && isDefinite
}

// repeat sends a change that is in doubt until it has a result or the time is over. doubt is the failure at the
// endpoint index that left it so, and refused the latest refusal before that. isRepeatable is false, and nothing is
// sent, if the cluster keeps no results.
func (c *change) repeat(
	ctx context.Context, request connect.AnyRequest, next connect.UnaryFunc, index uint32, doubt, refused failure,
) (_ connect.AnyResponse, isRepeatable bool, _ error) {
	r, spec := c.retrier, request.Spec()
	c.isInDoubt.Store(true)
	for round, since := 1, time.Now(); ctx.Err() == nil; round++ {
		index++
		endpoint := r.endpoints.at(index)
		switch state := r.receiptsAt(ctx, endpoint); {
		case state == receiptsOn:
			isRepeatable = true
			response, err := r.attempt(ctx, endpoint, request, next, c)
			result, err := judge(ctx, endpoint, spec, err)
			if c.isSettled(result, err) {
				r.endpoints.current.Store(index)
				r.endpoints.good(index)
				return response, true, err
			}
			if AsRefusal(err) != nil && !IsReason(err, ReasonOutcomeUnknown) {
				refused = failure{result, err, endpoint}
			}
		case state != receiptsUnknown && !isRepeatable:
			c.isInDoubt.Store(false)
			return nil, false, nil
		}
		waits := round - len(r.endpoints.urls)
		if waits < 0 {
			continue // the others first, without waiting
		}
		if !c.hasTime(since) || pause(ctx, sleep.Backoff(waits, backoffFirst, backoffLast)) != nil {
			break
		}
	}
	if ctx.Err() == context.Canceled {
		return nil, true, errInterrupted(spec.Procedure, doubt.endpoint, ctx.Err())
	}
	cause := doubt.err
	if doubt.result != unknown { // The doubt is that of a repetition beside this attempt, which got no answer.
		cause = context.DeadlineExceeded
	}
	return nil, true, refused.before(outcomeUnknown(spec.Procedure, doubt.endpoint, cause))
}

// waitsForController reports whether a change that was refused for want of a controller is tried again, although
// RetryFor is over. An attempt that the deadline would cut short is not begun, since it would leave a doubt.
func (c *change) waitsForController(ctx context.Context, last failure) bool {
	if deadline, isSet := ctx.Deadline(); isSet && time.Until(deadline) < overdueAfter+2*backoffLast {
		return false
	}
	return c.hasID() && last.result == notExecuted && c.hasTime(c.began) &&
		c.retrier.receiptsAt(ctx, last.endpoint) == receiptsOn
}

// stamp gives a request the headers of the change.
func (c *change) stamp(request *http.Request) {
	request.Header.Set(requestIDHeader, c.id)
	if c.isInDoubt.Load() {
		request.Header.Set(requestAgeHeader, fmt.Sprint(time.Since(c.began).Milliseconds()))
	}
}

// sent is what came of one HTTP request.
type sent struct {
	response *http.Response
	err      error
}

// roundTrip sends one attempt. A node may hang, or an answer be lost without a sign, so repetitions are sent beside an
// attempt that is overdue. The attempt is not cancelled for them: it may only be slow, and then they wait for it.
func (c *change) roundTrip(request *http.Request, transport http.RoundTripper) (*http.Response, error) {
	request, err := withOwnBody(request)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(request.Context())
	first := make(chan sent)
	var senders sync.WaitGroup
	offer := func(s sent) {
		select {
		case first <- s:
		case <-ctx.Done():
			if s.err == nil {
				_ = s.response.Body.Close()
			}
		}
	}
	senders.Go(func() {
		own := request.Clone(ctx)
		c.stamp(own)
		response, err := transport.RoundTrip(own)
		offer(sent{response, err})
	})
	senders.Go(func() {
		index, _ := c.retrier.endpoints.get()
		for wait := overdueAfter; sleep.For(ctx, wait) == nil; wait += overdueAfter / 2 {
			index++
			endpoint := c.retrier.endpoints.at(index)
			senders.Go(func() {
				if response := c.sendBeside(ctx, request, endpoint, transport); response != nil {
					offer(sent{response: response})
				}
			})
		}
	})
	end := func() {
		cancel()
		senders.Wait()
	}
	var s sent
	select {
	case s = <-first:
	case <-ctx.Done():
		s.err = ctx.Err()
	}
	if s.err != nil {
		end()
		return nil, s.err
	}
	c.receipt.Store(new(s.response.Header.Get(receiptHeader)))
	s.response.Body = endingBody{s.response.Body, end}
	return s.response, nil
}

// withOwnBody copies a request so that it can be sent several times at once. Connect's GetBody rewinds one reader.
func withOwnBody(request *http.Request) (*http.Request, error) {
	var body []byte
	if request.Body != nil {
		defer func() { _ = request.Body.Close() }()
		var err error
		if body, err = io.ReadAll(request.Body); err != nil {
			return nil, fmt.Errorf("read the request: %w", err)
		}
	}
	out := request.Clone(request.Context())
	out.GetBody = func() (io.ReadCloser, error) {
		if len(body) == 0 {
			return http.NoBody, nil
		}
		return io.NopCloser(bytes.NewReader(body)), nil
	}
	out.Body, _ = out.GetBody()
	return out, nil
}

// sendBeside repeats an overdue request. It returns nil unless the answer is the result of the change.
func (c *change) sendBeside(
	ctx context.Context, request *http.Request, endpoint *url.URL, transport http.RoundTripper,
) *http.Response {
	if time.Since(c.began) > repeatMax || c.retrier.receiptsAt(ctx, endpoint) != receiptsOn {
		return nil
	}
	c.isInDoubt.Store(true)
	again := request.Clone(ctx)
	again.URL.Scheme, again.URL.Host, again.Host = endpoint.Scheme, endpoint.Host, endpoint.Host
	again.Body, _ = request.GetBody() // never fails
	c.stamp(again)
	response, err := transport.RoundTrip(again)
	if err != nil {
		return nil
	}
	if response.StatusCode != http.StatusOK && response.Header.Get(receiptHeader) != receiptKept {
		_ = response.Body.Close()
		return nil
	}
	return response
}

// endingBody ends the other requests of an attempt when its answer has been read.
type endingBody struct {
	io.ReadCloser
	end func()
}

func (b endingBody) Close() error {
	defer b.end()
	return b.ReadCloser.Close()
}
