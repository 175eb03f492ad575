package adminapi

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// A change with a request id happens once (decision 98). Each run of its handler is an attempt. This file finds the
// receipt of an earlier attempt before the handler runs, and keeps the result afterwards. The handler makes sure that
// its effect is never without a receipt: see receipts.go.

// The headers of the protocol, which admin/client and the console speak.
const (
	requestIDHeader = "Ister-Request-Id"
	// requestAgeHeader marks a repetition, with the milliseconds since the request was first sent.
	requestAgeHeader = "Ister-Request-Age"
	// receiptsHeader, in the answer of /healthz, tells clients that a repetition is safe. It is always "on".
	receiptsHeader = "Ister-Receipts"
	// receiptHeader qualifies a refusal with one of the three values below.
	receiptHeader = "Ister-Receipt"

	// receiptKept: the refusal is the result of the request, and every repetition gets it.
	receiptKept = "kept"
	// receiptLost: the cluster cannot tell what became of the request, and repeating it will not help.
	receiptLost = "lost"
	// receiptUnavailable: no controller takes a receipt, and the method would work without a request id.
	receiptUnavailable = "unavailable"
)

// A request id is the key to its receipt, so it has to be too long to guess.
var validRequestID = regexp.MustCompile(`^[0-9A-Za-z_-]{22,128}$`)

// withoutReceipt lists the changes that get no receipt, because they have to be quick where there is no controller.
// The value says whether a repetition may simply run again.
var withoutReceipt = map[string]bool{
	// A spare hold expires by itself, and a hold that has ended stays so.
	adminv1connect.TopicsServiceHoldCompactionProcedure:       true,
	adminv1connect.TopicsServiceReleaseCompactionProcedure:    true,
	adminv1connect.TransactionsServiceHoldCommitsProcedure:    true,
	adminv1connect.TransactionsServiceReleaseCommitsProcedure: true,
	// The level is in the memory of the node that is asked.
	adminv1connect.ClusterServiceSetLogLevelProcedure:    true,
	adminv1connect.ClusterServiceRecoverClusterProcedure: false,
}

// receiptError is a refusal with a value for receiptHeader.
type receiptError struct {
	error
	header string
}

func (e receiptError) Unwrap() error { return e.error }

// errReceiptLost ends the repetitions of a request whose result nobody can tell.
func errReceiptLost(why string) error {
	no := refusal.New(refusal.OutcomeUnknown, "request id", "the request may or may not have been done: "+why,
		"look at the present state before repeating it")
	return receiptError{no, receiptLost}
}

// firstSent reads requestAgeHeader as a time of this node's clock. It is zero for a first attempt. An age that cannot
// be read counts as too old.
func firstSent(header http.Header, now time.Time) time.Time {
	given := header.Get(requestAgeHeader)
	if given == "" {
		return time.Time{}
	}
	milliseconds, err := strconv.ParseUint(given, 10, 32)
	if err != nil {
		return time.Unix(0, 0)
	}
	return now.Add(-time.Duration(milliseconds) * time.Millisecond)
}

// attempt is one run of the handler of a request that has an id.
type attempt struct {
	service *service
	box     receiptBox
	name    string
	began   time.Time
	// binding says whose request this is, and which.
	binding binding
	// firstSent is zero unless the caller says that it repeats the request.
	firstSent time.Time
	// earlier is the receipt of an earlier attempt, and found its content; nil: there is none.
	earlier *metadata.Receipt
	found   *receiptContent
	// basis is written with the plan; see setBasis.
	basis basis
}

type attemptKey struct{}

// attemptOf is nil for a request that gets no receipt.
func attemptOf(ctx context.Context) *attempt {
	a, _ := ctx.Value(attemptKey{}).(*attempt)
	return a
}

// newAttempt returns nil for a request that gets no receipt. Call it before the request is changed in any way.
func (s *service) newAttempt(ctx context.Context, request connect.AnyRequest) (*attempt, error) {
	id, procedure := request.Header().Get(requestIDHeader), request.Spec().Procedure
	if id == "" || !isChange(request) {
		return nil, nil
	}
	if !validRequestID.MatchString(id) {
		return nil, invalid(requestIDHeader, fmt.Sprintf("%d bytes", len(id)),
			"22 to 128 random letters, digits, hyphens or underscores, such as a UUID")
	}
	from := originOf(ctx)
	mayRunAgain, isExempt := withoutReceipt[procedure]
	if isExempt {
		mayRunAgain = mayRunAgain || request.Spec().IdempotencyLevel == connect.IdempotencyIdempotent
		if !from.firstSent.IsZero() && !mayRunAgain {
			return nil, errReceiptLost("the cluster keeps no results of this method")
		}
		return nil, nil
	}
	body, err := proto.MarshalOptions{Deterministic: true}.Marshal(request.Any().(proto.Message))
	if err != nil {
		return nil, fmt.Errorf("encode the request: %w", err)
	}
	a := &attempt{service: s, box: newReceiptBox(id), name: rand.Text()[:12], firstSent: from.firstSent}
	a.binding.Request = a.box.digest("request", procedure, string(body))
	a.binding.Login = a.box.digest("login", from.certified.String(), from.login)
	return a, nil
}

// run answers with the result of an earlier attempt, or else runs the handler and keeps its result. loginErr says why
// the caller is not authenticated, and denied why it may not call the method.
func (a *attempt) run(
	ctx context.Context, request connect.AnyRequest, loginErr, denied error, handler connect.UnaryFunc,
) (connect.AnyResponse, error) {
	release, err := a.service.running.acquire(ctx, a.box.key)
	if err != nil {
		return nil, err
	}
	defer release()
	if loginErr == nil {
		a.binding.Principal = callerOf(ctx).principal.String()
	}
	receipts := a.service.backend.Image().Receipts
	if a.earlier = receipts.Find(a.box.key); a.earlier != nil {
		if a.found, err = a.box.open(a.earlier.Sealed); err != nil {
			return nil, err
		}
	}
	isOwn := a.found != nil && a.found.covers(a.binding)
	// Receipts begin with a raised level, which nobody can undo. Other idempotent methods would overwrite later changes.
	mayRunAgain := request.Spec().Procedure == adminv1connect.ClusterServiceFinalizeUpgradeProcedure
	mayBeDropped := !a.firstSent.IsZero() && a.firstSent.Before(receipts.CompleteSince)
	switch {
	// The result comes before the permission, since the request itself may have ended the caller's login or rights.
	case isOwn && a.earlier.IsFinal:
		return a.replay(ctx, request)
	case isOwn && denied != nil:
		return nil, errReceiptLost("it was begun, and its caller may not finish it: " + denied.Error())
	case denied != nil:
		return nil, denied
	case a.found != nil && !isOwn:
		return nil, invalid(requestIDHeader, "the id of another request or caller", "a new id for each request")
	case a.found == nil && mayBeDropped && !mayRunAgain:
		return nil, errReceiptLost("the cluster does not have the results of requests of that time")
	}
	response, err := handler(context.WithValue(ctx, attemptKey{}, a), request)
	return a.finish(ctx, response, err)
}

// replay gives the result that an earlier attempt has kept.
func (a *attempt) replay(ctx context.Context, request connect.AnyRequest) (connect.AnyResponse, error) {
	if a.earlier.IsEverywhere {
		if err := a.service.awaitAllNodes(ctx); err != nil {
			return nil, err
		}
	}
	if a.found.Refusal != nil {
		return nil, receiptError{a.found.Refusal, receiptKept}
	}
	return a.found.response(request.Spec())
}

// awaitAllNodes waits until every node has the change of an earlier attempt, whose own wait may have been cut short.
func (s *service) awaitAllNodes(ctx context.Context) error {
	if _, err := s.backend.Propose(ctx, &metadata.AwaitAllNodes{}); err != nil {
		return refusal.New(refusal.OutcomeUnknown, "", "the change is committed, but a broker may not have it yet",
			"repeat the request with the same request id")
	}
	return nil
}

// finish keeps the result of the handler before the caller hears it.
func (a *attempt) finish(ctx context.Context, response connect.AnyResponse, err error) (connect.AnyResponse, error) {
	content := receiptContent{binding: a.binding, Refusal: refusal.As(err)}
	switch {
	case errAtDeadline(ctx, a.began) != nil: // This result may only tell of calls that were cut short.
		return response, err
	case err == nil:
		content = a.answerContent(response.Any().(proto.Message))
	case content.Refusal == nil || isPassing(content.Refusal):
		return nil, err
	}
	if a.hasKept(content) {
		return response, err
	}
	// An effect has happened, and a refusal is true, also without a receipt. Only the refusal of a repetition needs
	// one: an earlier attempt may still be on its way, and the receipt keeps it from having an effect afterwards.
	isNeeded := err != nil && !a.firstSent.IsZero()
	if !isNeeded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, a.service.wait)
		defer cancel()
	}
	switch failure := a.keep(ctx, a.claim(true, content)); {
	case failure == nil && err != nil:
		return nil, receiptError{err, receiptKept}
	case failure == metadata.ErrRivalAttempt, failure != nil && isNeeded:
		return nil, failure
	}
	return response, err
}

// isPassing reports a refusal that says to try again, and so is no result.
func isPassing(r *refusal.Refusal) bool {
	switch r.Kind {
	case refusal.Redirect, refusal.Exhausted, refusal.Unavailable, refusal.Internal:
		return true
	}
	return false
}

// hasKept reports that this attempt has written this very answer together with its effect.
func (a *attempt) hasKept(content receiptContent) bool {
	r := a.service.backend.Image().Receipts.Find(a.box.key)
	if r == nil || r.Attempt != a.name || !r.IsFinal || content.Refusal != nil {
		return false
	}
	kept, err := a.box.open(r.Sealed)
	return err == nil && kept.Refusal == nil && string(kept.body) == string(content.body)
}

// claim is a receipt of this attempt with a content.
func (a *attempt) claim(isFinal bool, content receiptContent) *metadata.Claim {
	c := a.emptyClaim(isFinal)
	c.Receipt.Sealed = a.box.seal(content)
	return c
}

func (a *attempt) emptyClaim(isFinal bool) *metadata.Claim {
	c := &metadata.Claim{Receipt: metadata.Receipt{Key: a.box.key, Attempt: a.name, IsFinal: isFinal}}
	if a.earlier != nil {
		c.Resumes = a.earlier.Attempt
	}
	return c
}

// keep writes a receipt by itself.
func (a *attempt) keep(ctx context.Context, c *metadata.Claim) error {
	result, err := a.service.backend.Propose(ctx, &metadata.KeepReceipt{Claim: *c})
	if err == nil && result.(*metadata.ReceiptResult).HasRival {
		return metadata.ErrRivalAttempt
	}
	return err
}

// runningRequests lets the attempts of a request run one after the other on this node. The zero value is ready.
type runningRequests struct {
	mu    sync.Mutex // guards ended
	ended map[string]chan struct{}
}

// acquire waits until no attempt with a key runs here.
func (r *runningRequests) acquire(ctx context.Context, key string) (release func(), err error) {
	for {
		ended, isFree := r.tryAcquire(key)
		if isFree {
			return func() {
				r.mu.Lock()
				defer r.mu.Unlock()
				delete(r.ended, key)
				close(ended)
			}, nil
		}
		select {
		case <-ended:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// tryAcquire returns the channel that the running attempt closes. That is the caller's if the key was free.
func (r *runningRequests) tryAcquire(key string) (ended chan struct{}, isFree bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ended, isRunning := r.ended[key]; isRunning {
		return ended, false
	}
	if r.ended == nil {
		r.ended = map[string]chan struct{}{}
	}
	r.ended[key] = make(chan struct{})
	return r.ended[key], true
}
