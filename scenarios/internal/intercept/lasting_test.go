package intercept

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// Each policy tries in virtual time, with these pauses between its tries. All but the last give up.
func TestARefusalOutlastsBoundedRetries(t *testing.T) {
	repeat := func(pause time.Duration, n int) []time.Duration { return slices.Repeat([]time.Duration{pause}, n) }
	for name, pauses := range map[string][]time.Duration{
		"ten at once":      repeat(0, 9),
		"ten in 18 s":      repeat(2*time.Second, 9),
		"five that double": {time.Second, 2 * time.Second, 4 * time.Second, 8 * time.Second},
		"many within 5 s":  repeat(10*time.Millisecond, 500),
		"for ever":         repeat(100*time.Millisecond, 1000),
	} {
		synctest.Test(t, func(t *testing.T) {
			var tries atomic.Int64
			ctx, lift := context.WithCancel(t.Context())
			hasGivenUp := make(chan bool)
			go func() {
				tries.Add(1)
				for _, pause := range pauses {
					if sleep.For(ctx, pause) != nil {
						hasGivenUp <- false
						return
					}
					tries.Add(1)
				}
				hasGivenUp <- true
			}()
			end := Fault{}.Outlast(ctx, ctx, &tries)
			lift()
			isBounded := name != "for ever"
			if <-hasGivenUp != isBounded || !isBounded && end.Lasted > LastingCost {
				t.Errorf("%s: %s", name, end.Told())
			}
		})
	}
}

func TestANameMayEndWithADuration(t *testing.T) {
	for name, want := range map[Kind]time.Duration{
		"outage-for-90s": 90 * time.Second, "outage-for-1m30s": 90 * time.Second,
		"outage": 0, "outage-for-0s": 0, "outage-for-9": 0, "outage-for-1.5s": 0, "offset-for-leader-epoch-hold-after": 0,
	} {
		if bare, got := SplitDuration(name); got != want || (bare == "outage") != (want > 0 || name == "outage") {
			t.Errorf("%s is %s for %v", name, bare, got)
		}
	}
}

func TestACorrectProgramSurvivesFaultsThatLast(t *testing.T) {
	r := newRig(t)
	stop := r.feed()
	r.start(atLeastOnce)
	for _, row := range lasting {
		o, err := r.proxy.Inject(r.ctx, Fault{Kind: row.Kind, Within: patience, For: 300 * time.Millisecond})
		if err != nil || !o.Hit || o.Lasted == 0 || o.GaveUp {
			t.Fatalf("%s: %+v, %v", row.Kind, o, err)
		}
		r.awaitRecovery()
	}
	if lost, _ := r.tally(stop); lost != 0 {
		t.Errorf("%d lost", lost)
	}
}

func TestAProgramThatSkipsAfterItsRetriesLosesAnInput(t *testing.T) {
	r := newRig(t)
	stop := r.feed()
	var hasSkipped atomic.Bool
	r.start(func(ctx context.Context, c *kgo.Client, inputs []*kgo.Record) error {
		for range 3 {
			if err := atLeastOnce(ctx, c, inputs); !errors.Is(err, kerr.TopicAuthorizationFailed) {
				return err
			}
		}
		defer hasSkipped.Store(true)
		return c.CommitRecords(ctx, inputs...)
	})
	givenUp := func(context.Context) bool { return hasSkipped.Load() }
	o, err := r.proxy.Inject(r.ctx, Fault{Kind: RejectProduceLasting, Within: patience, For: patience, GivenUp: givenUp})
	r.must(err)
	r.awaitRecovery()
	if lost, _ := r.tally(stop); lost == 0 || !o.GaveUp {
		t.Errorf("%d lost after %+v", lost, o)
	}
}

func TestOnlyTheNewCoordinatorTakesCommits(t *testing.T) {
	r := newRig(t)
	stop := r.feed()
	r.start(atLeastOnce)
	c := r.client(r.open("observer", nil).Addr())
	coordinator := func() int32 {
		found, err := (&kmsg.FindCoordinatorRequest{CoordinatorKey: "other"}).RequestWith(r.ctx, c)
		r.must(err)
		return found.NodeID
	}
	for range 2 { // there and back
		old := coordinator()
		if o, err := r.proxy.Inject(r.ctx, Fault{Kind: MoveCoordinator, Within: patience}); err != nil || !o.Hit {
			t.Fatalf("%+v, %v", o, err)
		}
		r.awaitRecovery()
		response, err := c.Broker(int(old)).Request(r.ctx, &kmsg.HeartbeatRequest{Group: "other"})
		r.must(err)
		if code := errorCode(response); coordinator() == old || code != kerr.NotCoordinator.Code {
			t.Errorf("the coordinator was %d and is %d, and the old one answers %d", old, coordinator(), code)
		}
	}
	if lost, _ := r.tally(stop); lost != 0 {
		t.Errorf("%d lost", lost)
	}
}

func TestWithoutACoordinatorOnlyTheGroupIsOutOfReach(t *testing.T) {
	r := newRig(t)
	c := r.client(r.open("a", nil).Addr(), kgo.RequestRetries(0))
	r.must(c.Ping(r.ctx))
	broker := c.Broker(0)
	codeOf := func(request kmsg.Request) int16 {
		response, err := broker.Request(r.ctx, request)
		r.must(err)
		if found, isLookup := response.(*kmsg.FindCoordinatorResponse); isLookup {
			return found.Coordinators[0].ErrorCode
		}
		return errorCode(response)
	}
	lookup := &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{"g"}}
	lasting, end := context.WithCancel(r.ctx)
	defer end()
	ended := make(chan Outcome, 1)
	go func() {
		o, _ := r.proxy.Inject(lasting, Fault{Kind: CoordinatorOutage, For: patience}) // Its error is that of end.
		ended <- o
	}()
	r.until("the fault is armed", func() bool { return len(r.proxy.traps) == 2 })
	for range 3 {
		for _, request := range []kmsg.Request{&kmsg.HeartbeatRequest{Group: "g"}, &kmsg.JoinGroupRequest{Group: "g"}} {
			if code := codeOf(request); code != kerr.NotCoordinator.Code {
				t.Errorf("%T got %d", request, code)
			}
		}
		if code := codeOf(lookup); code != kerr.CoordinatorNotAvailable.Code {
			t.Errorf("FindCoordinator got %d", code)
		}
		r.must(c.ProduceSync(r.ctx, &kgo.Record{}).FirstErr())
	}
	end()
	if o, code := <-ended, codeOf(lookup); !o.Hit || code != 0 {
		t.Errorf("FindCoordinator got %d after %+v", code, o)
	}
}

func TestAConsumerWithoutOffsetsLosesRecordsOnlyIfItBeginsAtTheEnd(t *testing.T) {
	t.Parallel()
	listsBoth := func(ctx context.Context, c *kgo.Client, inputs []*kgo.Record) error {
		_, _ = kadm.NewClient(c).ListStartOffsets(ctx, "in") // The work does not depend on it.
		return listsOffsets(ctx, c, inputs)
	}
	for name, c := range map[string]struct{ isLatest, listsBoth bool }{
		"earliest": {false, true}, "latest": {true, true}, "latest, and lists only the end": {true, false},
	} {
		start, work := kgo.NewOffset().AtStart(), listsOffsets
		if c.isLatest {
			start = kgo.NewOffset().AtEnd()
		}
		if c.listsBoth {
			work = listsBoth
		}
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			var offsets kadm.Offsets // With them, the start skips nothing.
			for index := range int32(4) {
				offsets.Add(kadm.Offset{Topic: "in", Partition: index, LeaderEpoch: -1})
			}
			r.must(kadm.NewClient(r.direct()).CommitAllOffsets(r.ctx, "g", offsets))
			stop := r.feed()
			r.start(work, always(kgo.ConsumeStartOffset(start)))
			if !slices.ContainsFunc(r.proxy.Cases(), func(c Case) bool { return c.Kind == ForgetOffsets }) {
				t.Errorf("%s is no case", ForgetOffsets)
			}
			o := r.hit(ForgetOffsets)
			r.feedPast(o.Skipped)
			r.awaitRecovery()
			lost, _ := r.tally(stop)
			if !o.HasFired() || (lost > 0) != c.isLatest || r.proxy.Traits().StartsAtLatest() != c.isLatest {
				t.Errorf("%d lost, and the traits are %q, after %+v", lost, r.proxy.Traits(), o)
			}
		})
	}
}

func TestRetentionCostsOnlyTheDeletedRecordsWhereverAConsumerResets(t *testing.T) {
	t.Parallel()
	start := kgo.NewOffset().AtStart()
	for name, reset := range map[string]kgo.Offset{"earliest": start, "latest": kgo.NewOffset().AtEnd()} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			stop := r.feed()
			r.start(atLeastOnce, always(kgo.ConsumeResetOffset(reset)), always(kgo.ConsumeStartOffset(start)))
			o := r.hit(TrimInput)
			r.feedPast(o.Spans)
			if lost, _ := r.tally(stop); lost == 0 || int64(lost) > records(o.Spans) {
				t.Errorf("%d lost after %+v", lost, o)
			}
		})
	}
}

func TestTheFirstBatchOfATransactionCanBeTooLarge(t *testing.T) {
	r := newRig(t)
	c := r.client(r.open("a", nil).Addr(), kgo.TransactionalID("a"))
	outcome := r.arm(Fault{Kind: "produce-message-too-large"})
	var err error
	for err == nil {
		r.must(c.BeginTransaction())
		err = c.ProduceSync(r.ctx, &kgo.Record{}).FirstErr()
		if err == nil {
			r.must(c.EndTransaction(r.ctx, kgo.TryCommit))
		}
	}
	if o := outcome(); !o.Hit || !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("got %v after %+v", err, o)
	}
}

func TestEveryHarmHasACaseBeforeAnyHasTwo(t *testing.T) {
	var cases []Case
	for _, row := range slices.Concat(clusterChanges, generic) {
		cases = append(cases, row.caseFor(Traits{}))
	}
	spread(cases)
	slices.SortStableFunc(cases, func(a, b Case) int { return a.Rank - b.Rank })
	first := map[harm]bool{}
	for _, c := range cases[:brokenTransaction] {
		first[c.harm] = true
	}
	if len(first) != int(brokenTransaction) || first[unspread] {
		t.Errorf("the first cases are %+v", cases[:brokenTransaction])
	}
}

func TestAResponseThatCannotBeEncodedIsAnError(t *testing.T) {
	r := newRig(t)
	response := &kmsg.MetadataResponse{Version: 1, Brokers: []kmsg.MetadataResponseBroker{
		{Host: "broker", Rack: new(strings.Repeat("r", math.MaxInt16+1))},
	}}
	if frame, err := r.open("a", nil).rewrite(&exchange{response: response}, nil); err == nil {
		t.Errorf("got %d bytes", len(frame))
	}
}
