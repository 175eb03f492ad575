package intercept

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the page of faults")

// strike injects a row with its times cut short, and expects it to hit in full.
func (r *rig) strike(row Row) Outcome {
	r.t.Helper()
	const briefly = 50 * time.Millisecond
	row.delay, row.span = min(row.delay, briefly), min(row.span, briefly)
	if row.at == atLongFetch {
		row.at = row.at.after(r.untilBacklog(*row.at.provoke))
	}
	o, err := r.proxy.inject(r.ctx, Fault{Kind: row.Kind, Within: patience}, row)
	if err != nil || !o.Hit || o.Partial || o.Copy == "" || o.Class != row.Class {
		r.t.Fatalf("%s: %+v, %v\n%+v", row.Kind, o, err, r.proxy.Statuses())
	}
	r.t.Logf("%s (%v)", o.Detail, o.Until.Sub(o.At))
	return o
}

// untilBacklog has a provocation go on holding its fetch until each partition has two more batches, which a feeder that
// is held up does not write within backlogFor.
func (r *rig) untilBacklog(slow provocation) *provocation {
	const batches = 2*4 + 1 // One may have been appended before the fetch was held.
	delay := slow.run
	slow.run = func(in *injection, ctx context.Context) error {
		if err := delay(in, ctx); err != nil || !in.outcome.Hit {
			return err
		}
		if held := time.Since(in.outcome.At); held < backlogFor {
			return fmt.Errorf("the fetch was held for only %v", held)
		}
		enough := r.fed.Load() + batches
		return sleep.Poll(ctx, time.Millisecond, func() (bool, error) { return r.fed.Load() >= enough, nil })
	}
	return &slow
}

func (r *rig) strikeKind(kind Kind) Outcome {
	r.t.Helper()
	row, _ := Lookup(kind)
	return r.strike(row)
}

// listsOffsets is at-least-once, and looks at the end of its input as a monitor of lag would.
func listsOffsets(ctx context.Context, c *kgo.Client, inputs []*kgo.Record) error {
	_, _ = kadm.NewClient(c).ListEndOffsets(ctx, "in") // The work does not depend on it.
	return atLeastOnce(ctx, c, inputs)
}

// addsOffsets is exactlyOnce for the transactions before KIP-890, with two produce requests in each.
func addsOffsets(ctx context.Context, c *kgo.Client, inputs []*kgo.Record) error {
	if err := c.BeginTransaction(); err != nil {
		return err
	}
	producer, epoch, err := c.ProducerID(ctx)
	if err != nil {
		return err
	}
	add := &kmsg.AddOffsetsToTxnRequest{
		TransactionalID: c.OptValue(kgo.TransactionalID).(string), Group: "g",
		ProducerID: producer, ProducerEpoch: epoch,
	}
	response, err := add.RequestWith(ctx, c)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return err
	}
	if err := c.ProduceSync(ctx, &kgo.Record{Topic: "audit"}).FirstErr(); err != nil {
		return err
	}
	return finishTransaction(ctx, c, inputs)
}

// Each generic row runs against a correct program that crosses its boundary. The rows of a program share its rig.
func TestACorrectProgramSurvivesEveryRow(t *testing.T) {
	t.Parallel()
	byName, before890 := kversion.Stable(), kversion.V3_5_0()
	byName.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), 5)
	transactional := func(versions *kversion.Versions) []func(string) kgo.Opt {
		return []func(string) kgo.Opt{
			func(name string) kgo.Opt { return kgo.TransactionalID(name) },
			always(kgo.TransactionTimeout(time.Minute)), always(kgo.MaxVersions(versions)),
		}
	}
	eager := []func(string) kgo.Opt{always(kgo.Balancers(kgo.RangeBalancer()))}
	tests := map[string]struct {
		run     program
		options []func(string) kgo.Opt
		at      []*boundary
	}{
		"produce": {atLeastOnce, nil, []*boundary{
			atProduce, atAcknowledgedProduce, atReplicatedProduce, atInitProducer, atOutputMetadata,
		}},
		"fetch": {listsOffsets, nil, []*boundary{
			atFetch, atLongFetch, atEpochFetch, atSessionFetch, atAny, atMetadata, atValidation, atListOffsets,
		}},
		"classic": {atLeastOnce, eager, []*boundary{
			atFindCoordinator, atOffsetFetch, atStableOffsetFetch, atOffsetCommit, atClassicCommit, atJoinGroup,
			atSyncGroup, atHeartbeat,
		}},
		"kip-848": {atLeastOnce, []func(string) kgo.Opt{always(kgo.ServerSideBalancer())}, []*boundary{
			atConsumerCommit, atConsumerHeartbeat,
		}},
		"transactions": {exactlyOnce, transactional(byName), []*boundary{
			atAbortableProduce, atInitTransaction, atTxnOffsetCommit, atMemberTxnCommit, atEndTxn, atMemberEndTxn,
		}},
		"older transactions": {addsOffsets, transactional(before890), []*boundary{
			atAddPartitions, atAddOffsets, atSequencedProduce,
		}},
	}
	covered := []*boundary{atAbortedFetch, atShareFetch, atShareAcknowledge} // by the tests below
	for name, test := range tests {
		covered = append(covered, test.at...)
		t.Run(name, func(t *testing.T) {
			r := newRig(t, kfake.SeedTopics(1, "audit"))
			var cancel context.CancelFunc
			r.ctx, cancel = context.WithTimeout(t.Context(), 5*patience) // for some thirty faults
			defer cancel()
			stop := r.feed()
			r.start(test.run, test.options...)
			for _, row := range generic {
				if slices.Contains(test.at, row.at) {
					r.strike(row)
					r.awaitRecovery()
					isCase := slices.ContainsFunc(r.proxy.Cases(), func(c Case) bool { return c.Kind == row.Kind })
					if isCase == row.byName {
						t.Errorf("%s has hit; it is a case: %v", row.Kind, isCase)
					}
				}
			}
			if lost, duplicated := r.tally(stop); lost != 0 || duplicated != 0 && r.proxy.Traits().Transactional {
				t.Errorf("%d lost, %d duplicated", lost, duplicated)
			}
		})
	}
	for _, row := range generic {
		if !slices.Contains(covered, row.at) {
			t.Errorf("no program crosses the boundary of %s", row.Kind)
		}
	}
}

func TestASlowJoinAlsoHitsAMemberThatKeepsItsPartitions(t *testing.T) {
	r := newRig(t)
	stop := r.feed()
	r.start(atLeastOnce)
	o := r.hit("join-group-hold-before")
	if o.Partial || !strings.HasSuffix(o.Detail, "kept its partitions") || strings.Contains(o.Detail, o.Copy+" kept") {
		t.Errorf("got %+v", o)
	}
	if lost, _ := r.tally(stop); lost != 0 {
		t.Errorf("%d lost", lost)
	}
}

func TestACompactedAbortHidesNoCommittedRecord(t *testing.T) {
	t.Parallel()
	for _, row := range generic {
		if row.at != atAbortedFetch {
			continue
		}
		t.Run(string(row.Kind), func(t *testing.T) {
			r := newRig(t)
			writer := r.direct(kgo.TransactionalID("w"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
			for _, value := range []string{"aborted", "a", "aborted", "b"} {
				r.must(writer.BeginTransaction())
				r.must(writer.ProduceSync(r.ctx, &kgo.Record{Value: []byte(value)}).FirstErr())
				r.must(writer.EndTransaction(r.ctx, value != "aborted"))
			}
			outcome := r.arm(Fault{Kind: row.Kind})
			c := r.client(r.open("a", nil).Addr(), kgo.ConsumeTopics("out"),
				kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			var got []string
			for !slices.Contains(got, "b") {
				fetches := c.PollFetches(r.ctx)
				r.must(fetches.Err())
				fetches.EachRecord(func(record *kgo.Record) { got = append(got, string(record.Value)) })
			}
			if o := outcome(); !o.Hit || !slices.Equal(got, []string{"a", "b"}) {
				t.Errorf("read %q after %+v", got, o)
			}
			r.expectEvent("the first aborted record is gone", func(e Event) bool {
				return e.Kind == Delivered && e.Spans[0].From == 2
			})
		})
	}
}

func TestAShareConsumerAcknowledgesEveryRecordInSpiteOfFaults(t *testing.T) {
	r := newRig(t, kfake.NumBrokers(1))
	r.feed()
	r.background(func(ctx context.Context) {
		process := &fakeProcess{}
		process.dead, process.kill = context.WithCancel(ctx)
		defer process.kill()
		e := r.open("a", process)
		c := r.client(e.Addr(), kgo.Dialer(process.dial), kgo.WithContext(process.dead), kgo.ShareGroup("g"),
			kgo.ConsumeTopics("in"))
		for process.dead.Err() == nil {
			c.PollFetches(process.dead).EachRecord(func(record *kgo.Record) { record.Ack(kgo.AckAccept) })
			_ = c.FlushAcks(process.dead) // What is not acknowledged comes again.
		}
		_ = e.Expire(ctx) // It fails only at the end of the test.
	})
	// Each fault is over before the next, or a record could reach its limit of deliveries.
	r.strikeKind(Expel)
	for _, row := range generic {
		if row.at == atShareFetch || row.at == atShareAcknowledge {
			r.awaitAcknowledged()
			r.strike(row)
		}
	}
	r.awaitAcknowledged()
	if got := r.proxy.Traits(); got.Group != ShareProtocol {
		t.Errorf("the traits are %s", got)
	}
}

// awaitAcknowledged waits until each record that has been delivered by now is acknowledged.
func (r *rig) awaitAcknowledged() {
	r.t.Helper()
	past := read(r.proxy, func() int { return len(r.events) })
	r.until("each record is acknowledged", func() bool {
		open := map[Span]bool{}
		for i, e := range r.events {
			for _, s := range e.Spans {
				for offset := s.From; offset < s.To; offset++ {
					if one := (Span{s.Partition, offset, offset + 1}); e.Kind == Delivered && i < past {
						open[one] = true
					} else if e.Kind == Acknowledged && e.Err == "" {
						delete(open, one)
					}
				}
			}
		}
		return len(open) == 0
	})
}

func TestAForgottenTimerCommitLosesTheRecordInHand(t *testing.T) {
	r := newRig(t)
	// After a slow commit, the timer's may come before it is awaited. That wait must end while the test has time left.
	r.proxy.timerInterval = patience / 4
	stop := r.feed()
	r.start(func(ctx context.Context, c *kgo.Client, inputs []*kgo.Record) error {
		timer, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() {
			if sleep.For(timer, 2*commitSlack) == nil {
				_ = c.CommitRecords(timer, inputs...) // As a timer, it has nobody to tell.
			}
		}()
		return atLeastOnce(ctx, c, inputs)
	})
	o := r.hit(KillAfterCommit)
	r.awaitRecovery()
	if lost, _ := r.tally(stop); lost == 0 || len(o.Records) == 0 {
		t.Errorf("nothing is lost after %+v", o)
	}
}

func TestAnAbortWithoutARewindLosesRecords(t *testing.T) {
	r := newRig(t)
	byName := kversion.Stable()
	byName.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), 5)
	stop := r.feed()
	r.start(func(ctx context.Context, c *kgo.Client, inputs []*kgo.Record) error {
		if err := exactlyOnce(ctx, c, inputs); !errors.Is(err, kerr.GroupAuthorizationFailed) {
			return err
		}
		return c.EndTransaction(ctx, kgo.TryAbort)
	}, func(name string) kgo.Opt { return kgo.TransactionalID(name) }, always(kgo.MaxVersions(byName)))
	o := r.hit(r.proxy.Cases()[0].Kind)
	r.feedPast(o.Spans)
	if lost, _ := r.tally(stop); lost == 0 {
		t.Errorf("nothing is lost after %+v", o)
	}
}

// feedPast waits until later records of the spans' partitions are committed.
func (r *rig) feedPast(spans []Span) {
	r.t.Helper()
	r.until("later records are committed", func() bool {
		return !slices.ContainsFunc(spans, func(s Span) bool { return r.proxy.committed[s.Partition] <= s.To })
	})
}

func TestTraitsAreToldInTheFieldsTerms(t *testing.T) {
	r := newRig(t)
	r.feed()
	r.start(atLeastOnce, always(kgo.DisableIdempotentWrite()), always(kgo.RequiredAcks(kgo.LeaderAck())),
		always(kgo.SoftwareNameAndVersion("shop", "1.2")))
	const want = "shop 1.2, acks=1, no idempotence, classic cooperative group, commits by hand, read_uncommitted"
	if got := r.proxy.Traits().String(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, c := range r.proxy.Cases() {
		row, _ := Lookup(c.Kind)
		if row.at == atReplicatedProduce || row.at == atEndTxn || c.Kind == TimeOutTransaction {
			t.Errorf("%s is a case for a program that it cannot hit", c.Kind)
		}
	}
	timer := Proxy{commitIntervals: []time.Duration{5020e6, 100e6, 4990e6, 10e9, 5e9}}
	if got := timer.Traits().String(); got != "commits every 5s by timer" {
		t.Errorf("got %q for %v", got, timer.commitIntervals)
	}
}

func TestThePageOfFaultsIsCurrent(t *testing.T) {
	const path, marker = "../../../docs/reference/faults.md", "<!-- The rest is generated. -->\n"
	page, err := os.ReadFile(path)
	head, _, found := strings.Cut(string(page), marker)
	if err != nil || !found {
		t.Fatalf("%s lacks %q: %v", path, marker, err)
	}
	want, rows, kinds := head+marker, Table(), map[Kind]bool{}
	var apis []string
	for _, row := range rows {
		if kinds[row.Kind] {
			t.Errorf("two rows are called %s", row.Kind)
		}
		if kinds[row.Kind] = true; !slices.Contains(apis, row.API) {
			apis = append(apis, row.API)
		}
	}
	titles := map[string]string{apiCommit: "Commits of either kind", atAny.api: "Any request"}
	for _, api := range apis {
		title := api
		if titles[api] != "" {
			title = titles[api]
		}
		want += "\n## " + title + "\n\n| Fault | What happens | Carried out | Class |\n|---|---|---|---|\n"
		for _, row := range rows {
			if row.API == api {
				done := map[bool]string{true: "yes", false: "no"}[row.Effect]
				want += fmt.Sprintf("| `%s` | %s | %s | %s |\n", row.Kind, row.Doc, done, row.Class)
			}
		}
	}
	if *rewrite {
		err = os.WriteFile(path, []byte(want), 0o644)
	} else if string(page) != want {
		err = errors.New("it differs from the table: go test ./scenarios/internal/intercept -run Page -rewrite")
	}
	if err != nil {
		t.Errorf("%s: %v", path, err)
	}
}
