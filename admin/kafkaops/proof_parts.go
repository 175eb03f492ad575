package kafkaops

import (
	"context"
	"slices"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/runfile"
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
	var whole, part runfile.Findings
	for _, o := range record.Obligations {
		whole.Add(o.Severity(), o.About, o.Why)
		if o.Kind != runfile.KindChange { // A part that is stopped leaves its moves to the next one.
			part.Add(o.Severity(), o.About, o.Why)
		}
	}
	for _, check := range slices.Concat(record.Criteria, record.Guards) {
		severity, why := check.Severity(), check.Observed
		if check.Status != runfile.CheckFail {
			why = string(check.Status)
		}
		severity = min(severity, severityOf(record.Verdict))
		whole.Add(severity, runfile.About{Subject: check.Title}, why)
		if !check.Guard || !slices.Contains(activityGuards, check.ID) {
			part.Add(severity, runfile.About{Subject: check.Title}, why)
		}
	}
	if whole.Verdict() != record.Verdict { // What the record has of its findings does not explain it.
		for _, findings := range []*runfile.Findings{&whole, &part} {
			why := "it has ended as " + string(record.Verdict)
			findings.Add(severityOf(record.Verdict), runfile.About{Subject: "its run"}, why)
		}
	}
	return Proof{
		Verdict: whole.Verdict(), Directory: record.Directory, Why: whole.Reason(),
		hasReadBack: part.Verdict() == runfile.Pass,
	}
}

// severityOf weighs a verdict that may not count as a pass. Only a FAIL shows a violation.
func severityOf(verdict runfile.Verdict) runfile.Severity {
	if verdict == runfile.Fail {
		return runfile.Violated
	}
	return runfile.Unproven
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

// proofFindings has one for each proof that bears on this call's goal.
func (r *run) proofFindings() (l runfile.Findings) {
	for _, p := range r.state.Unproven {
		if r.isBoundBy(p) {
			p.note(&l)
		}
	}
	if r.proof != nil && !r.isReached && r.proof.HoldsAsPart() {
		l.Add(runfile.Unproven, runfile.About{Subject: "the rest of the operation"},
			"no loss was found so far; repeat the command")
	} else if r.proof != nil {
		r.proof.note(&l)
	}
	return l
}

func (p Proof) note(l *runfile.Findings) {
	severity := severityOf(p.Verdict)
	if p.Verdict == runfile.Pass {
		severity = runfile.Held
	}
	l.Add(severity, runfile.About{Subject: "the proof of " + p.Caller}, p.Why)
}
