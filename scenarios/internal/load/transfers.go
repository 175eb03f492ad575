package load

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/leaf/rawkafka"
	"github.com/ister-mq/ister/scenarios/internal/history"
)

const (
	// accountsPerPartition are those between which the transfers of one partition go.
	accountsPerPartition = 10
	// transferRecordsMax bounds the transfers of one transaction.
	transferRecordsMax = 100
	// abortEvery is which transaction of a processor is aborted on purpose.
	abortEvery = 10
	// endWithin is how long the end of a transaction may take, whatever becomes of the run.
	endWithin = 20 * time.Second
	// transactionTimeout is when the broker aborts what a processor left open.
	transactionTimeout = 10 * time.Second
)

// Transfers are processors that make two entries of each record of a load: one account gives
// what another gets. They consume in a group and produce in transactions, which also hold the
// group's offsets. Both accounts are on the partition of the record, so that a reader of
// committed entries never sees money come or go.
type Transfers struct {
	Removal Removal // of the records of the load

	id       string
	source   *Load
	into     string
	recorder *history.Recorder
	reader   *follower
	reads    int

	processors []*processor
	stop       context.CancelFunc
	working    sync.WaitGroup
	suspended  bool
	// abandon asks for the next transaction to be left open. The processor that does so resets it.
	abandon atomic.Bool

	committed, aborted, failed atomic.Int64 // transactions
}

// StartTransfers has processors work on a load until Close. into is a topic with as many
// partitions as that of the load.
func StartTransfers(id string, source *Load, into string, processors int, recorder *history.Recorder) (*Transfers, error) {
	reader, err := follow(Config{ID: id, Bootstrap: source.config.Bootstrap, Topics: []string{into}}, recorder, true)
	if err != nil {
		return nil, err
	}
	t := &Transfers{id: id, source: source, into: into, recorder: recorder, reader: reader}
	for i := range processors {
		t.processors = append(t.processors, &processor{Transfers: t, name: t.Processor(i)})
	}
	t.work()
	return t, nil
}

func (t *Transfers) work() {
	ctx, stop := context.WithCancel(context.Background())
	t.stop = stop
	for _, p := range t.processors {
		t.working.Go(func() {
			for ctx.Err() == nil {
				// A client that cannot go on is replaced; the new one ends what it left open.
				err := p.session(ctx)
				if errors.Is(err, errAbandoned) {
					return
				}
				if err != nil && ctx.Err() == nil {
					t.failed.Add(1)
					_ = pause(ctx, 5)
				}
			}
		})
	}
}

var errAbandoned = errors.New("the transaction was left open on purpose")

// ID is the name of the entries in the history.
func (t *Transfers) ID() string { return t.id }

// Source is the load that is processed.
func (t *Transfers) Source() *Load { return t.source }

// Group is the consumer group of the processors.
func (t *Transfers) Group() string { return t.id }

// Processor is the transactional id of one of them.
func (t *Transfers) Processor(i int) string { return fmt.Sprintf("%s-%d", t.id, i+1) }

// Counts tells how many transactions were committed, aborted on purpose or by a rebalance, and
// failed, so that their outcome is not known.
func (t *Transfers) Counts() (committed, aborted, failed int64) {
	return t.committed.Load(), t.aborted.Load(), t.failed.Load()
}

// processor is one member of the group, over all its clients.
type processor struct {
	*Transfers
	name  string
	count int64 // of transactions
	seq   int64 // of entries
}

// session processes with one client until it cannot go on.
func (p *processor) session(ctx context.Context) error {
	options := producerOptions(p.source.config.Bootstrap)
	session, err := kgo.NewGroupTransactSession(append(options,
		kgo.TransactionalID(p.name), kgo.TransactionTimeout(transactionTimeout), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ConsumerGroup(p.id), kgo.ConsumeTopics(p.source.Topics()...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RequireStableFetchOffsets(),
		kgo.HeartbeatInterval(groupHeartbeat), kgo.SessionTimeout(groupSession),
	)...)
	if err != nil {
		return fmt.Errorf("make processor %s: %w", p.name, err)
	}
	defer session.Close()
	for ctx.Err() == nil {
		fetches := session.PollRecords(ctx, transferRecordsMax)
		if fetches.IsClientClosed() {
			return errors.New("the client is closed")
		}
		if records := fetches.Records(); len(records) > 0 {
			if err := p.transact(session, records); err != nil {
				return err
			}
		}
	}
	return nil
}

// entry is a record in a transaction that is open.
type entry struct {
	handle    int
	partition int32
	offset    int64
	err       error
}

// transact makes the entries of records in one transaction, with the offsets of the records.
func (p *processor) transact(session *kgo.GroupTransactSession, records []*kgo.Record) error {
	// An interrupted run still learns what became of the transaction.
	ctx, cancel := context.WithTimeout(context.Background(), endWithin)
	defer cancel()
	if err := session.Begin(); err != nil {
		return fmt.Errorf("begin a transaction: %w", err)
	}
	p.count++
	name := fmt.Sprintf("%s-%d", p.name, p.count)
	var mu sync.Mutex // guards entries: a client that is given up answers late
	entries := make([]entry, 0, 2*len(records))
	for _, r := range records {
		for _, e := range entriesOf(r) {
			uid := fmt.Sprintf("%s/%d", name, len(entries))
			value := fmt.Appendf(nil, "%s\n%s %+d", uid, e.account, e.amount)
			handle := p.recorder.BeginSend(history.Send{
				Slot: history.Slot{Topic: p.into, Partition: r.Partition}, Load: p.id, Producer: p.name, UID: uid, Key: e.account, Seq: p.seq,
				CRC: crc32.Checksum(value, castagnoli), Idempotent: true, Transaction: name, Cause: uidOf(r.Value), Amount: e.amount,
			})
			p.seq++
			mu.Lock()
			entries = append(entries, entry{handle: handle, partition: r.Partition})
			at := &entries[len(entries)-1]
			mu.Unlock()
			session.Produce(ctx, &kgo.Record{Topic: p.into, Partition: r.Partition, Key: []byte(e.account), Value: value},
				func(written *kgo.Record, err error) {
					mu.Lock()
					defer mu.Unlock()
					at.offset, at.err = written.Offset, err
				})
		}
	}
	err := session.Client().Flush(ctx)
	mu.Lock()
	for i := range entries {
		if err == nil {
			err = entries[i].err
		}
	}
	mu.Unlock()
	isAbandoned := err == nil && p.abandon.CompareAndSwap(true, false)
	isCommitted, endErr := false, errAbandoned
	if !isAbandoned {
		isCommitted, endErr = session.End(ctx, kgo.TransactionEndTry(err == nil && p.count%abortEvery != 0))
	}
	outcome := history.Unknown
	switch {
	case endErr != nil && !isAbandoned: // Nobody asks to commit an abandoned transaction, so it can only be aborted.
	case isCommitted:
		outcome = history.OK
		p.committed.Add(1)
	default:
		outcome = history.Failed
		p.aborted.Add(1)
	}
	mu.Lock()
	defer mu.Unlock()
	for _, e := range entries {
		p.recorder.EndSend(e.handle, outcome, e.partition, e.offset, -1, -1, errors.Join(e.err, endErr))
	}
	return endErr
}

// leg is what one account gives or gets.
type leg struct {
	account string
	amount  int64
}

// entriesOf makes a transfer of a record, always the same one.
func entriesOf(r *kgo.Record) [2]leg {
	dice := crc32.Checksum(r.Value, castagnoli)
	from := dice % accountsPerPartition
	to := (from + 1 + dice/accountsPerPartition%(accountsPerPartition-1)) % accountsPerPartition
	amount := 1 + int64(dice/1000%500)
	account := func(n uint32) string { return fmt.Sprintf("account-%d-%d", r.Partition, n) }
	return [2]leg{{account(from), -amount}, {account(to), amount}}
}

// WaitCommitted waits for so many more transactions.
func (t *Transfers) WaitCommitted(ctx context.Context, more int64) error {
	want := t.committed.Load() + more
	return until(ctx, func() string {
		if now := t.committed.Load(); now < want {
			return fmt.Sprintf("%d of %d transactions are committed", now, want)
		}
		return ""
	})
}

// WaitProcessed waits until the group has committed everything that the load wrote. The load
// must have stopped.
func (t *Transfers) WaitProcessed(ctx context.Context, bootstrap Bootstrap) error {
	client, err := kgo.NewClient(clientOptions(bootstrap)...)
	if err != nil {
		return fmt.Errorf("make a client: %w", err)
	}
	defer client.Close()
	marks, err := marksOf(ctx, client, t.source.Topics())
	if err != nil {
		return err
	}
	admin := kadm.NewClient(client)
	return until(ctx, func() string {
		done, err := admin.FetchOffsets(ctx, t.id)
		if err != nil {
			rawkafka.RefreshBrokers(ctx, client)
			return err.Error()
		}
		for _, m := range marks {
			at, _ := done.Lookup(m.Topic, m.Partition)
			if m.HighWatermark > m.From && at.At < m.HighWatermark {
				return fmt.Sprintf("%s/%d is processed to %d of %d", m.Topic, m.Partition, at.At, m.HighWatermark)
			}
		}
		return ""
	})
}

// until looks until there is nothing to wait for.
func until(ctx context.Context, look func() (waitingFor string)) error {
	for attempt := 0; ; attempt++ {
		waitingFor := look()
		if waitingFor == "" {
			return nil
		}
		if err := pause(ctx, attempt); err != nil {
			return fmt.Errorf("%s: %w", waitingFor, err)
		}
	}
}

// Stop has the processors finish what they do.
func (t *Transfers) Stop() {
	t.stop()
	t.working.Wait()
}

// Read reads all committed entries with a fresh client, and records it. The processors must
// have stopped.
func (t *Transfers) Read(ctx context.Context, bootstrap Bootstrap) (string, error) {
	t.reads++
	read := history.Read{ID: fmt.Sprintf("%s-read-%d", t.id, t.reads), Load: t.id, Begin: t.recorder.Now(), Committed: true}
	read.Drained = !t.suspended
	client, err := kgo.NewClient(readerOptions(bootstrap, true)...)
	if err != nil {
		return "", fmt.Errorf("make a reader: %w", err)
	}
	defer client.Close()
	if read.Marks, err = marksOf(ctx, client, []string{t.into}); err != nil {
		return "", err
	}
	// The load's topics may be deleted by now. Without an answer, no record is excused.
	asking, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	inputs, _ := marksOf(asking, client, t.source.Topics())
	read.Resets = t.Removal.skips(t.id, inputs)
	reader := logReader{client: client, recorder: t.recorder, slack: bootstrap.clockSlack()}
	err = reader.read(ctx, &read, func(r *kgo.Record) {
		if !r.Attrs.IsControl() {
			read.Records = append(read.Records, receiveOf(t.id, r))
		}
	})
	if err != nil {
		return "", err
	}
	// One that is late is judged as it is: what it did not get shows there.
	_ = t.reader.waitFor(ctx, read.Marks)
	read.End = t.recorder.Now()
	t.recorder.Read(read)
	return read.ID, nil
}

// Close ends everything.
func (t *Transfers) Close() {
	t.Stop()
	t.reader.close()
}
