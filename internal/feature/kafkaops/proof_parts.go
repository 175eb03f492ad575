package kafkaops

import (
	"context"
	"slices"

	"github.com/ister-mq/ister/internal/feature/runfile"
	"github.com/ister-mq/ister/internal/leaf/obligation"
	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// An operation may take several calls, and each has a proof of its own. They are the parts of the operation's proof:
//
//   - A part is in the journal before its first move, and leaves it only by a verdict. So a kill hides nothing.
//   - A part outlives its call. The next call reads its verdict from its directory.
//   - The next part compares the user's partitions and groups with what the last one saw at its end. So the time
//     between two calls is covered too.
//
// A part that cannot be read or continued leaves the operation unproven.

// activityGuards are the guards of a proof's scenario that ask whether enough has happened for it to stand alone. A
// part that was stopped early may miss them, and has still read everything back.
var activityGuards = []string{"in_flight", "flowed", "command", "changes"}

// ProofOf sums up the record of a proof's run. The verdict is runfile.Running if the run has not ended.
func ProofOf(record *runfile.Run) Proof {
	if record.Verdict == runfile.Running {
		return Proof{Verdict: runfile.Running, Directory: record.Directory}
	}
	whole, part := slices.Clone(record.Obligations), slices.Clone(record.Obligations)
	// A part that is stopped leaves its moves to the next one.
	part = slices.DeleteFunc(part, func(o obligation.Obligation) bool { return o.Kind == obligation.Change })
	for _, check := range slices.Concat(record.Criteria, record.Guards) {
		noteCheck(&whole, check, record.Verdict)
		if !check.Guard || !slices.Contains(activityGuards, check.ID) {
			noteCheck(&part, check, record.Verdict)
		}
	}
	if string(whole.Verdict()) != string(record.Verdict) { // Neither its obligations nor its checks explain it.
		why := "it has ended as " + string(record.Verdict)
		for _, l := range []*obligation.Ledger{&whole, &part} {
			if record.Verdict == runfile.Fail {
				l.Fail(obligation.Step, "its run", why)
			} else {
				l.Incur(obligation.Step, "its run", why)
			}
		}
	}
	return Proof{
		Verdict: runfile.Verdict(whole.Verdict()), Directory: record.Directory, Why: whole.Reason(),
		hasReadBack: part.Verdict() == obligation.Pass,
	}
}

func noteCheck(l *obligation.Ledger, check runfile.Check, ofRun runfile.Verdict) {
	switch {
	case check.Status == runfile.CheckPass:
		l.Discharge(obligation.Check, check.Title)
	case check.Status == runfile.CheckFail && !check.Guard && ofRun == runfile.Fail:
		l.Fail(obligation.Check, check.Title, check.Observed)
	case check.Status == runfile.CheckFail:
		l.Incur(obligation.Check, check.Title, check.Observed)
	default:
		l.Incur(obligation.Check, check.Title, string(check.Status))
	}
}

// HoldsAsPart reports a proof that has found nothing wrong in the time that it watched, and has no doubt about it.
func (p Proof) HoldsAsPart() bool { return p.Verdict == runfile.Pass || p.hasReadBack }

// isOpen reports a part whose verdict a later call may still read.
func (p Proof) isOpen() bool { return p.Verdict == runfile.Running }

// readPart reads an open part anew. It stays open if this machine lacks its directory, or if its process is alive.
func readPart(open Proof) (p Proof, isAlive bool) {
	if open.Directory == "" {
		return open, false
	}
	record, err := runfile.LoadRun(open.Directory)
	if err != nil {
		return open, false
	}
	if record.Verdict == runfile.Running {
		if platform.MayRun(record.Runner.PID, record.Runner.Started) {
			return open, true
		}
		// It may have ended between the two looks.
		if record, err = runfile.LoadRun(open.Directory); err != nil {
			return open, false
		}
	}
	p = ProofOf(record)
	p.Directory, p.Goal, p.Caller = open.Directory, open.Goal, open.Caller
	return p, false
}

// collectParts waits for the proofs of earlier calls that still run on this machine, and takes in their verdicts. It
// returns the error of ctx if one still runs when that ends.
func (r *run) collectParts(ctx context.Context) (hasCollected bool, _ error) {
	for _, open := range r.state.Unproven {
		if !open.isOpen() || open.Caller == r.journal.writer {
			continue
		}
		p, isAlive := readPart(open)
		for ; isAlive; p, isAlive = readPart(open) {
			r.tell("waiting for the proof of the earlier call to end")
			if err := sleep.For(ctx, pollLast); err != nil {
				return hasCollected, err
			}
		}
		if !p.isOpen() {
			r.state.replacePart(p)
			hasCollected = true
		}
	}
	return hasCollected, nil
}

// replacePart puts what is known of a part in the place of its entry.
func (s *state) replacePart(p Proof) {
	s.dropPart(p.Caller)
	switch {
	case p.isOpen():
		s.Unproven = append(s.Unproven, p)
	case p.HoldsAsPart():
		p.Verdict, p.Why = runfile.Pass, ""
		s.Passed = &p
	default:
		// After an override, the next proof must not find the same loss again.
		s.Unproven, s.Passed = append(s.Unproven, p), nil
	}
}

func (s *state) dropPart(caller string) {
	s.Unproven = slices.DeleteFunc(slices.Clone(s.Unproven), func(p Proof) bool { return p.Caller == caller })
}

// continueParts returns the directory of the part from which this call's proof goes on, or "". A part that it cannot go
// on from has no verdict for good, since the moves that follow are not compared with what it saw.
func (r *run) continueParts() (since string) {
	giveUp := func(p Proof, why string) {
		p.Verdict, p.Why = runfile.Inconclusive, why
		r.state.replacePart(p)
		r.tell(p.String() + "; the moves go on, but no broker will be safe to remove")
	}
	for _, p := range r.state.Unproven {
		if p.isOpen() {
			giveUp(p, "its call was stopped, and the next one found no verdict on its machine")
		}
	}
	passed := r.state.Passed
	if passed == nil {
		return ""
	}
	if r.options.Prover == nil {
		r.state.Passed = nil
		r.found.add(SeverityWarning, reasonUnknown, "proof",
			"the earlier proof has found no loss while it ran, and nothing has compared the records since",
			"repeat a stopped command with --prove, to have one verdict on all of it")
		return ""
	}
	if _, err := runfile.LoadRun(passed.Directory); err != nil {
		giveUp(*passed, "it found no loss, but the next call lacked its directory, and so could not go on from it")
		return ""
	}
	return passed.Directory
}

// obligations has one for each proof that bears on this call's goal.
func (r *run) obligations() (l obligation.Ledger) {
	for _, p := range r.state.Unproven {
		if r.isBoundBy(p) {
			p.note(&l)
		}
	}
	if r.proof != nil && !r.isReached && r.proof.HoldsAsPart() {
		l.Incur(obligation.Step, "the rest of the operation", "no loss was found so far; repeat the command")
	} else if r.proof != nil {
		r.proof.note(&l)
	}
	return l
}

func (p Proof) note(l *obligation.Ledger) {
	switch subject := "the proof of " + p.Caller; p.Verdict {
	case runfile.Pass:
		l.Discharge(obligation.Records, subject)
	case runfile.Fail:
		l.Fail(obligation.Records, subject, p.Why)
	default:
		l.Incur(obligation.Records, subject, p.Why)
	}
}
