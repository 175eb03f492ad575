package mcp

import (
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
)

// A suggested call costs an agent a turn, so it is tried before it is suggested: its arguments are checked, and a change
// is planned or run dry. One that would be refused gives way to the call that looks into the refusal.

const (
	// foresightMax bounds the trials for one result. What is not refused in time is suggested.
	foresightMax = 5 * time.Second
	// foreseenMax bounds the calls that are tried for one result.
	foreseenMax = 8
)

// foreseen are the suggested calls without those that would be refused.
func (s *Server) foreseen(ctx context.Context, calls []step) []step {
	ctx, cancel := context.WithTimeout(ctx, foresightMax)
	defer cancel()
	var out []step
	for i, call := range calls {
		var f *failure
		if i < foreseenMax {
			f = s.refusalOf(ctx, call)
		}
		switch {
		case f == nil:
			out = append(out, call)
		case f.Fix == nil || slices.ContainsFunc(out, func(c step) bool { return c.Tool == f.Fix.Tool }):
		default:
			instead := step{f.Fix.Tool, f.Fix.Args, f.Fix.Why + "; " + call.Tool + " would be refused with " + f.Code}
			if instead.Tool != call.Tool && s.refusalOf(ctx, instead) == nil {
				out = append(out, instead)
			}
		}
	}
	return out
}

// foreseenFix is the fix of a failure, or nil where that would be refused.
func (s *Server) foreseenFix(ctx context.Context, f *failure, in input) *fix {
	if f.Fix == nil || f.Retry {
		return f.Fix
	}
	if f.Kind != "" && f.Fix.Tool == in.tool.name && hash(f.Fix.Args) == hash(in.given()) {
		return nil // The cluster has just refused this very call; the advice says what has to change.
	}
	calls := s.foreseen(ctx, []step{{f.Fix.Tool, f.Fix.Args, f.Fix.Why}})
	if len(calls) == 0 {
		return nil
	}
	return fixOf(calls[0])
}

// refusalOf tries a call without changing anything. It is nil unless the call would be refused for good.
func (s *Server) refusalOf(ctx context.Context, call step) *failure {
	t := s.find(call.Tool)
	if t == nil || call.Args["plan_id"] != nil { // The first is left out later, and the second has just been planned.
		return nil
	}
	in, err := validate(t, mustJSON(call.Args))
	switch {
	case err != nil:
	case t.name == startName:
		err = s.mayStart(ctx, in)
	case t.isAdmin():
		err = s.tryOnCluster(ctx, in)
	}
	if err == nil || ctx.Err() != nil {
		return nil
	}
	f := failureOf(err, in)
	if f.Retry || f.Code == codeInternal || f.Code == codeTimeout || f.Code == codePlanRequired {
		return nil
	}
	if f.Fix != nil {
		f.Fix.Args = s.aimed(f.Fix.Tool, f.Fix.Args, &target{RunID: in.text(targetArgument.name)})
	}
	return f
}

func (s *Server) mayStart(ctx context.Context, in input) error {
	found, err := s.scenario(in.text("scenario"))
	if err == nil {
		_, err = s.runWords(found, in)
	}
	if err == nil {
		_, err = s.startHolds(ctx, found, in)
	}
	return err
}

func (s *Server) tryOnCluster(ctx context.Context, in input) error {
	t := in.tool
	runsDry := t.runsDry()
	if !t.planned() && !runsDry && t.name != "records_read" {
		return nil
	}
	on, _, done, err := s.clusterOf(ctx, in)
	if err != nil {
		return err
	}
	defer done()
	switch {
	case t.planned():
		e, err := t.plan(ctx, on, in)
		if err == nil && e.blocked != nil {
			return e.blocked
		}
		return err
	case runsDry:
		in.values[dryRunArgument.name] = true
		_, err = t.run(ctx, on, in)
		return err
	}
	return on.mayRead(ctx, in.text("name"))
}

// mayRead refuses a topic that the login may read neither from every address nor from this machine.
func (s *Server) mayRead(ctx context.Context, topic string) error {
	who, err := s.admin.Access.GetAccess(ctx, &adminv1.GetAccessRequest{})
	if err != nil || !who.GetEnabled() {
		return nil
	}
	question := ops.AboutTopic(who, "read", topic)
	for _, question.From = range []string{"", "127.0.0.1"} {
		if may, err := ops.Explain.Call(ctx, s.admin, question); err != nil || may.GetAllowed() {
			return nil
		}
	}
	return &client.Refusal{Kind: adminv1.Refusal_DENIED, Reason: "NOT_AUTHORIZED", Subject: topic}
}
