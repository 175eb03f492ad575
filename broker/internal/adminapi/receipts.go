package adminapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/broker/internal/claim"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// The controller may die between the effect of a request and its answer. So the handler of a change leaves a receipt
// no later than its effect, in one of three ways. Without a request id none of them does anything.
//
//	withAnswer, withAnswerOf  The effect is one command, and its batch holds the answer. The handler never runs again.
//	withPlan                  The batch holds a plan, since the answer takes a look afterwards. See resumed.
//	begin                     The effect is outside the metadata, or has several steps. The plan is written first.
//	                          See resumption.go for when a later attempt may carry it out.
//
// What the handler returns in the end takes the place of that receipt.

// withAnswer returns the context for the one call that makes the change. The answer is read at once.
func withAnswer(ctx context.Context, answer proto.Message) context.Context {
	a := attemptOf(ctx)
	if a == nil {
		return ctx
	}
	return claim.With(ctx, a.claim(true, a.answerContent(answer)))
}

// propose proposes a command whose answer is known beforehand.
func (s *service) propose(ctx context.Context, command metadata.Command, answer proto.Message) error {
	_, err := s.backend.Propose(withAnswer(ctx, answer), command)
	return err
}

// withAnswerOf is withAnswer for an answer that depends on the decision. Claim.Seal says what the function may do.
// The call must be made on the controller.
func withAnswerOf[Answer proto.Message](ctx context.Context, answer func(metadata.Decided) Answer) context.Context {
	a := attemptOf(ctx)
	if a == nil {
		return ctx
	}
	c := a.emptyClaim(true)
	c.Seal = func(d metadata.Decided) []byte { return a.box.seal(a.answerContent(answer(d))) }
	return claim.With(ctx, c)
}

// proposeAnswering proposes a command whose answer follows from its decision, and returns that answer.
func proposeAnswering[Answer proto.Message](
	ctx context.Context, s *service, command metadata.Command, answer func(metadata.Decided) Answer,
) (none Answer, err error) {
	result, err := s.backend.Propose(withAnswerOf(ctx, answer), command)
	if err != nil {
		return none, err
	}
	return answer(metadata.Decided{Command: command, Result: result, After: s.backend.Image()}), nil
}

// withPlan returns the context for the one call that makes the change. The plan is a value that JSON can hold.
func withPlan(ctx context.Context, plan any) context.Context {
	a := attemptOf(ctx)
	if a == nil {
		return ctx
	}
	return claim.With(ctx, a.claim(false, a.planContent(plan, a.basis)))
}

// begin writes a plan before its effect. After an error the handler must not go on.
func begin(ctx context.Context, plan any) error {
	a := attemptOf(ctx)
	if a == nil {
		return nil
	}
	if err := ctx.Err(); err != nil { // The dry run that gave the plan may have been cut short.
		return err
	}
	// An attempt that resumes writes the plan again, and so takes the receipt over from the earlier one.
	return a.keep(ctx, a.claim(false, a.planContent(plan, a.basis)))
}

// beginAnywhere is begin for a method that needs no controller. If there is none, it tells the caller so soon.
func (s *service) beginAnywhere(ctx context.Context, plan any) error {
	waiting, cancel := context.WithTimeout(ctx, s.wait)
	defer cancel()
	err := begin(waiting, plan)
	if end, _ := waiting.Deadline(); err == nil && time.Now().After(end) {
		// This process may have stood still while a repetition carried the plan out.
		return unfinished(ctx, errors.New("its plan was written too late"))
	}
	if r := refusal.As(err); r == nil || r == metadata.ErrRivalAttempt || !isPassing(r) {
		return err
	}
	no := refusal.New(refusal.NoController, "",
		fmt.Sprintf("no controller took the request id within %s, so this attempt did nothing", s.wait),
		"try again, or send the request without "+requestIDHeader)
	return receiptError{no, receiptUnavailable}
}

// resumed reads the plan of an earlier attempt into plan, and reports whether there is one.
func resumed(ctx context.Context, plan any) bool {
	a := attemptOf(ctx)
	return a != nil && a.found != nil && json.Unmarshal(a.found.body, plan) == nil
}

// hasReceipt reports a request that gets a receipt, for a handler whose plan costs a dry run.
func hasReceipt(ctx context.Context) bool { return attemptOf(ctx) != nil }

// unfinished turns the failure of a plan that has begun into an unknown outcome, unless it is a definite refusal. The
// caller then repeats the request, and the next attempt goes on with the plan.
func unfinished(ctx context.Context, err error) error {
	r := refusal.As(err)
	if err == nil || !hasReceipt(ctx) || r != nil && !isPassing(r) || errors.Is(err, ctx.Err()) {
		return err
	}
	return refusal.New(refusal.OutcomeUnknown, "", "the request was begun, and may or may not be done: "+err.Error(),
		"repeat it with the same request id, or look at the present state")
}

func (a *attempt) answerContent(answer proto.Message) receiptContent {
	wire := proto.Clone(answer)
	text.EncodeMessage(wire) // Protobuf takes only UTF-8.
	body, err := proto.MarshalOptions{Deterministic: true}.Marshal(wire)
	if err != nil {
		return receiptContent{binding: a.binding, Refusal: errAnswerNotKept(err.Error())}
	}
	return receiptContent{binding: a.binding, body: body}
}

func (a *attempt) planContent(plan any, on basis) receiptContent {
	body, err := json.Marshal(plan)
	if err != nil {
		panic(fmt.Sprintf("adminapi: the plan %T cannot be written as JSON: %v", plan, err))
	}
	return receiptContent{binding: a.binding, Basis: on, body: body, isPlan: true}
}
