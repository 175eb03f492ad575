package kafkaops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/runfile"
)

// provenOperation is one operation whose calls all have a proof. Records are lost at one moment, or never.
type provenOperation struct {
	*trial
	runs      string
	lossAfter time.Duration // from the first baseline; 0 is no loss
	proofs    sync.WaitGroup

	// The model's lock guards these.
	began     time.Time
	lastLooks map[string]time.Time // by the directory of a proof
}

func (o *provenOperation) isLostIn(from, to time.Time) bool {
	at := o.began.Add(o.lossAfter)
	return o.lossAfter > 0 && at.After(from) && !at.After(to)
}

// modelProof is `ister prove` as the CLI starts it. It outlives its call, finds a loss only between its baseline and
// its comparison, and leaves its verdict in its directory.
type modelProof struct {
	*provenOperation
	caller    *process
	directory string
	ended     chan struct{}
	isDead    atomic.Bool
	// comparedAt is set before ended is closed.
	comparedAt time.Time
}

func (p *modelProof) save(record runfile.Run) {
	record.SchemaVersion, record.Directory = 1, p.directory
	if err := errors.Join(os.MkdirAll(p.directory, 0o700), record.Save(p.directory)); err != nil {
		p.t.Error(err)
	}
}

func (p *modelProof) isCallerDead() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.caller.isDead
}

func (p *modelProof) Start(ctx context.Context, since string) (string, error) {
	if err := sleep.For(ctx, 2*time.Second); err != nil || p.isCallerDead() {
		return "", cmp.Or(err, error(errKilled))
	}
	p.mu.Lock()
	baseline, isContinued := p.lastLooks[since]
	if !isContinued {
		baseline = time.Now()
	}
	if p.began.IsZero() {
		p.began = baseline
	}
	p.mu.Unlock()
	self := runfile.Process{PID: os.Getpid(), Started: platform.StartTime(os.Getpid())}
	p.save(runfile.Run{Verdict: runfile.Running, Runner: self})
	p.ended = make(chan struct{})
	p.proofs.Go(func() {
		defer close(p.ended)
		p.watch(baseline)
	})
	return p.directory, nil
}

func (p *modelProof) watch(baseline time.Time) {
	cluster, _ := p.connect()
	status, err := cluster.AwaitMoves(p.t.Context())
	time.Sleep(5 * time.Second)
	if p.isDead.Load() {
		p.save(runfile.Run{Verdict: runfile.Running})
		return
	}
	kept := runfile.Check{ID: "kept", Title: "partitions that lost records", Status: runfile.CheckPass}
	command := runfile.Check{ID: "command", Title: "the command ended with", Guard: true, Status: runfile.CheckPass}
	verdict := runfile.Pass
	if err != nil || status.State != Idle {
		command.Status, verdict = runfile.CheckFail, runfile.Inconclusive
	}
	p.mu.Lock()
	p.comparedAt = time.Now()
	p.lastLooks[p.directory] = p.comparedAt
	if p.isLostIn(baseline, p.comparedAt) {
		kept.Status, verdict = runfile.CheckFail, runfile.Fail
	}
	p.mu.Unlock()
	time.Sleep(3 * time.Second)
	p.save(runfile.Run{Verdict: verdict, Criteria: []runfile.Check{kept}, Guards: []runfile.Check{command}})
}

func (p *modelProof) End(ctx context.Context) Proof {
	if p.ended == nil || p.isCallerDead() {
		return Proof{Verdict: runfile.Inconclusive}
	}
	select {
	case <-p.ended:
	case <-ctx.Done():
	}
	return ProofOf(must(runfile.LoadRun(p.directory)))
}

// freezable is a process that can be stopped for a time, as by Ctrl-Z.
type freezable struct {
	*process
	until atomic.Pointer[time.Time]
}

func (f *freezable) thaw() {
	if until := f.until.Load(); until != nil {
		time.Sleep(time.Until(*until))
	}
}

func (f *freezable) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	f.thaw()
	return f.process.Request(ctx, request)
}

func (f *freezable) produceJournal(ctx context.Context, record []byte) (int64, error) {
	f.thaw()
	return f.process.produceJournal(ctx, record)
}

// call stops its process in some way after some time. It returns the time up to which a pass has to hold.
func (o *provenOperation) call(number int, ending string, after time.Duration) (*Result, time.Time, error) {
	ctx, interrupt := context.WithCancel(o.t.Context())
	defer interrupt()
	_, own := o.connect()
	caller := &freezable{process: own}
	proof := &modelProof{provenOperation: o, caller: own, directory: filepath.Join(o.runs, fmt.Sprint(number))}
	stopping := time.AfterFunc(after, func() {
		switch ending {
		case "interrupted":
			interrupt()
		case "frozen":
			caller.until.Store(new(time.Now().Add(2 * awaitPatience)))
		case "killed", "killed with its proof":
			proof.isDead.Store(ending != "killed")
			o.mu.Lock()
			defer o.mu.Unlock()
			own.isDead = true
		}
	})
	defer stopping.Stop()
	result, err := (&Cluster{kafka: &wire{caller}}).Run(ctx, o.goal, Options{Batch: 1, Prover: proof})
	o.mu.Lock()
	defer o.mu.Unlock()
	if own.isDead {
		return nil, time.Time{}, errKilled
	}
	return result, proof.comparedAt, err
}

// The rule: a loss at any moment from the first baseline to the last comparison never passes, however the calls are
// stopped, paused and repeated. Without a loss nothing fails, and the operation passes unless evidence is gone.
func TestAProofCoversItsOperation(t *testing.T) {
	t.Parallel()
	endings := []string{"interrupted", "interrupted", "killed", "killed", "frozen", "killed with its proof"}
	for seed := range uint64(90) {
		random, runs := rand.New(rand.NewPCG(seed, 102)), t.TempDir()
		within := func(d time.Duration) time.Duration { return 1 + time.Duration(random.Int64N(int64(d))) }
		try(t, []Goal{rebalance, decommission}[seed%2], func(tr *trial) {
			o := &provenOperation{trial: tr, runs: runs, lastLooks: map[string]time.Time{}}
			defer o.proofs.Wait()
			tr.copyLooks = 12
			if seed%3 > 0 {
				o.lossAfter = within([]time.Duration{15 * time.Second, 90 * time.Second}[random.IntN(2)])
			}
			story := []string{fmt.Sprint("seed ", seed, ", a loss after ", o.lossAfter)}
			isEvidenceGone, stops := false, 1+random.IntN(3)
			for number := 0; ; number++ {
				ending, after := "", within(14*time.Second)
				if number < stops {
					ending = endings[random.IntN(len(endings))]
				}
				result, until, err := o.call(number, ending, after)
				story = append(story, fmt.Sprintf("%s: %q after %s: %v", time.Now().Format("04:05"), ending, after, err))
				isEvidenceGone = isEvidenceGone || ending == "killed with its proof"
				if wrong := o.judge(result, until, err, ending == "" && !isEvidenceGone); wrong != "" {
					tr.t.Fatalf("%s:\n%s", wrong, strings.Join(story, "\n"))
				}
				if err == nil || ending == "" || isConcluded(result) {
					return
				}
				time.Sleep(lag + within([]time.Duration{time.Second, time.Minute}[random.IntN(2)]))
				if random.IntN(8) == 0 { // The next call is on another machine.
					o.proofs.Wait()
					isEvidenceGone = true
					story = append(story, fmt.Sprint("the directories are gone: ", os.RemoveAll(runs)))
				}
			}
		})
	}
}

// isConcluded reports a call whose proof has passed the whole operation, though an interrupt has come after that.
func isConcluded(result *Result) bool {
	return result != nil && result.Proofs.Verdict() == runfile.Pass
}

// judge says what is wrong with the end of a call, or "".
func (o *provenOperation) judge(result *Result, until time.Time, err error, mustEnd bool) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	if until.IsZero() {
		until = time.Now()
	}
	isLost := o.isLostIn(o.began, until)
	isSafe := result != nil && result.Removal != nil && result.SafeToRemove
	switch {
	case isLost && (err == nil || isSafe || isConcluded(result)):
		return "it passes over a loss"
	case !isLost && client.IsReason(err, "PROOF_FAILED"):
		return "it fails without a loss"
	case mustEnd && isLost && !client.IsReason(err, "PROOF_FAILED"):
		return "the loss is not found"
	case mustEnd && !isLost && (err != nil || o.view().hasJournal() && !o.onlyRemembers(3)):
		return "it does not pass, or leaves its journal"
	}
	return ""
}

func TestCancelEndsAProofThatWouldBeContinued(t *testing.T) {
	t.Parallel()
	runs := t.TempDir()
	try(t, rebalance, func(tr *trial) {
		o := &provenOperation{trial: tr, runs: runs, lastLooks: map[string]time.Time{}}
		tr.copyLooks = 1 << 20
		result, _, err := o.call(0, "interrupted", 10*time.Second)
		status := must(tr.cluster.Status(tr.t.Context()))
		isToBeContinued := status.Passed != nil && len(status.Unproven) == 0
		if err == nil || result.Proofs.Verdict() != runfile.Inconclusive || !isToBeContinued {
			tr.t.Fatalf("got %v, %v and %+v", err, result.Proofs, status)
		}
		tr.cancel()
		tr.expectClean()
	})
}

func TestProofOfARun(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		ofRun   runfile.Verdict
		unmet   string
		verdict runfile.Verdict
		holds   bool
	}{
		{runfile.Pass, "", runfile.Pass, true},
		{runfile.Inconclusive, "changes", runfile.Inconclusive, true},
		{runfile.Inconclusive, "comparable", runfile.Inconclusive, false},
		{runfile.Inconclusive, "kept", runfile.Inconclusive, false},
		{runfile.Inconclusive, "", runfile.Inconclusive, false},
		{runfile.Interrupted, "changes", runfile.Inconclusive, false},
		{runfile.Fail, "kept", runfile.Fail, false},
		{runfile.Fail, "changes", runfile.Fail, false},
	} {
		check := func(id string, isGuard bool) runfile.Check {
			if id == c.unmet {
				return runfile.Check{ID: id, Title: id, Guard: isGuard, Status: runfile.CheckFail}
			}
			return runfile.Check{ID: id, Title: id, Guard: isGuard, Status: runfile.CheckPass}
		}
		p := ProofOf(&runfile.Run{
			Verdict: c.ofRun, Leftovers: []string{"its topics"}, Criteria: []runfile.Check{check("kept", false)},
			Guards: []runfile.Check{check("changes", true), check("comparable", true)},
		})
		if p.Verdict != c.verdict || p.HoldsAsPart() != c.holds {
			t.Errorf("%+v: got %+v", c, p)
		}
	}
}

// The first call is killed, and the cluster refuses to delete the topic of its proof.
func TestTopicsThatAProofCannotDeleteBlockNothing(t *testing.T) {
	t.Parallel()
	try(t, rebalance, func(tr *trial) {
		tr.keepsTopics = true
		prefix := NewProofPrefix()
		kept := partitionID{Topic: prefix + "1"}
		_, _ = tr.cluster.Run(tr.t.Context(), rebalance, Options{
			ProofPrefix: prefix,
			Begin: func(context.Context, *Plan, bool) error {
				tr.addPartition(kept, []int32{0, 1}, 0)
				return tr.kill()
			},
		})
		for range 2 {
			time.Sleep(lag)
			cluster, _ := tr.connect()
			if _, err := cluster.Run(tr.t.Context(), rebalance, Options{}); err != nil {
				tr.t.Fatal(err)
			}
		}
		if on := find(tr.Partitions, kept).Replicas; fmt.Sprint(on) != "[0 1]" {
			tr.t.Errorf("the topic of a proof that has ended was moved to %v", on)
		}
	})
}

// The rule: advice for partitions without a leader begins with what loses nothing, and never takes others with them.
func TestAdviceForOfflinePartitionsLosesLeast(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"orders", "__consumer_offsets", "__transaction_state"} {
		try(t, decommission, func(tr *trial) {
			tr.addPartition(partitionID{Topic: topic}, []int32{3}, 1)
			tr.addPartition(partitionID{Topic: topic, Index: 1}, []int32{1}, 1)
			tr.setDown(3, true)
			time.Sleep(lag)
			result, told := must(tr.cluster.Plan(tr.t.Context(), decommission, Options{})), 0
			for _, f := range append(result.Plan.Findings, result.Blockers...) {
				if f.Object != "broker 3" || !strings.Contains(f.Message, topic+"-0") {
					continue
				}
				told++
				first, _, _ := strings.Cut(f.Remedy, ";")
				if !strings.Contains(first, "loses nothing") || strings.Contains(f.Remedy, "delete") ||
					!strings.Contains(f.Remedy, "of no others") || !strings.Contains(f.Remedy, stateOf[topic]) {
					tr.t.Errorf("%s: %s", f.Message, f.Remedy)
				}
			}
			if told != 2 {
				tr.t.Errorf("%d findings tell of %s, expected those of the plan and of the removal", told, topic)
			}
		})
	}
	v := &View{Cluster: planner.Cluster{Brokers: []planner.Broker{{ID: 1}}}}
	if ways := v.waysBack([]planner.Partition{{Replicas: []int32{3, 1}}}); strings.Contains(ways, "empty") {
		t.Errorf("with a replica that is alive: %s", ways)
	}
}
