package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/backup"
)

// teller moves money from the topic t0 to t1 and t2. Its group's offset in t0 counts the transfers.
type teller struct {
	name      string
	client    *kgo.Client
	input     [16]byte // the id of t0
	committed atomic.Int64
}

func (l *teller) transfer(ctx context.Context, commits bool) error {
	if err := l.client.BeginTransaction(); err != nil {
		return err
	}
	var entries []*kgo.Record
	for i, amount := range []int{-7, 3, 4} {
		entries = append(entries, &kgo.Record{Topic: fmt.Sprint("t", i), Value: fmt.Append(nil, l.name, " ", amount)})
	}
	if err := errors.Join(l.client.ProduceSync(ctx, entries...).FirstErr(), l.count(ctx)); err != nil {
		return err
	}
	err := l.client.EndTransaction(ctx, kgo.TransactionEndTry(commits))
	if err == nil && commits {
		l.committed.Add(1)
	}
	return err
}

func (l *teller) count(ctx context.Context) (err error) {
	r := kmsg.NewPtrTxnOffsetCommitRequest()
	r.TransactionalID, r.Group = l.name, l.name
	if r.ProducerID, r.ProducerEpoch, err = l.client.ProducerID(ctx); err != nil {
		return err
	}
	position := []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: l.committed.Load() + 1, LeaderEpoch: -1}}
	r.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t0", TopicID: l.input, Partitions: position}}
	answer, err := r.RequestWith(ctx, l.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode)
}

// Tellers commit and abort without a pause while backups are made. Each backup comes back in a cluster of its own.
func TestBackupHasWholeTransfersOnly(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	c.topics(3)
	created, err := kadm.NewClient(c.client()).ListTopics(c.context(), "t0")
	if err != nil {
		t.Fatal(err)
	}
	var tellers []*teller
	var working sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer working.Wait()
	defer stop()
	for i := range 6 {
		l := &teller{name: fmt.Sprint("teller-", i), input: created["t0"].ID}
		l.client, tellers = c.client(kgo.TransactionalID(l.name)), append(tellers, l)
		if err := l.transfer(c.context(), true); err != nil {
			t.Fatal(err)
		}
		working.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				if err := l.transfer(ctx, n%4 != 0); err != nil && ctx.Err() == nil {
					t.Error(l.name, err)
					return
				}
			}
		})
	}
	store, _ := newStore(t)
	acknowledged := map[*backup.Manifest]map[string]int64{}
	for range 5 {
		before := map[string]int64{}
		for _, l := range tellers {
			before[l.name] = l.committed.Load()
		}
		acknowledged[c.backUp(store).Manifest] = before
	}
	stop()
	for m, before := range acknowledged {
		t.Run(m.ID, func(t *testing.T) { restoredCluster(t, store, m).checkTransfers(before) })
	}
}

func (c *testCluster) checkTransfers(acknowledged map[string]int64) {
	sums, entries := map[string]int64{}, map[string]int64{}
	for _, topic := range []string{"t0", "t1", "t2"} {
		for _, value := range c.keptValues(topic) {
			name, amount := "", int64(0)
			if _, err := fmt.Sscan(value, &name, &amount); err != nil {
				c.t.Fatal(err)
			}
			sums[name] += amount
			entries[name]++
		}
	}
	admin := kadm.NewClient(c.client())
	for name, least := range acknowledged {
		offsets, err := admin.FetchOffsets(c.context(), name)
		counted, _ := offsets.Lookup("t0", 0)
		if err != nil || sums[name] != 0 || entries[name] != 3*counted.At || counted.At < least {
			c.t.Errorf("%s: %d entries add up to %d, its group counts %d transfers, %d were acknowledged: %v",
				name, entries[name], sums[name], counted.At, least, err)
		}
	}
}

// keptValues lists the committed values of a topic in their order.
func (c *testCluster) keptValues(topic string) (values []string) {
	kept := c.kept(topic)
	for _, offset := range slices.Sorted(maps.Keys(kept))[1:] {
		values = append(values, kept[offset])
	}
	return values
}

func TestBackupHasWhatFollowsAnOpenTransaction(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	topic := c.topics(1)[0]
	write := func(producer *kgo.Client, value string) error {
		return producer.ProduceSync(c.context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr()
	}
	slow, quick := c.client(kgo.TransactionalID("slow")), c.client(kgo.TransactionalID("quick"))
	if err := errors.Join(
		slow.BeginTransaction(), write(slow, "open"),
		quick.BeginTransaction(), write(quick, "aborted"), quick.EndTransaction(c.context(), kgo.TryAbort),
		quick.BeginTransaction(), write(quick, "committed"), quick.EndTransaction(c.context(), kgo.TryCommit),
		write(c.client(), "plain"),
	); err != nil {
		t.Fatal(err)
	}
	store, _ := newStore(t)
	first := c.backUp(store).Manifest
	if err := slow.EndTransaction(c.context(), kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	second := c.backUp(store).Manifest
	for m, want := range map[*backup.Manifest]string{first: "[committed plain]", second: "[open committed plain]"} {
		if got := restoredCluster(t, store, m).keptValues(topic); fmt.Sprint(got) != want {
			t.Errorf("got %v, expected %s", got, want)
		}
	}
}
