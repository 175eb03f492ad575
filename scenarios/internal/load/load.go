package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/scenarios/internal/driver"
	"github.com/ister-mq/ister/scenarios/internal/history"
)

// pendingMax bounds the sends without an answer; beyond it the producer waits,
// as a real one would.
const pendingMax = 20_000

// Config of a load.
type Config struct {
	ID        string
	Bootstrap Bootstrap
	Topics    []string // as Kafka clients name them
	Shapes    []Shape  // of what each topic gets, in their order
	Messages  int64    // over all topics; 0 sends until Stop
	Keys      int      // keys per topic; more where a partition would get none
	Large     int64    // so many records on each topic come first with largeSize bytes, which takes time to move
	// Curve, when not nil, is how the rate changes with time. The topics have the rates of their shapes at its peak.
	Curve *history.Curve
	// Holds are counts of records, ascending, after which the sending waits for a
	// Release.
	Holds []int64
	// Producers above 1 is how many clients share the records. It goes with none of Only, Driver and Gateway.
	Producers int
	// Consume lets a reader follow the load.
	Consume bool
	// Only is the one Kafka address that the producer reaches, as on that side of a
	// partition: whichever broker it wants, it gets this one. It does not number its
	// batches and gives up on a record, since it may never get through. "": it
	// reaches all.
	Only string
	// LeaderOnly asks for acks=1 in place of acks=all. It needs NoIdempotence, with which the producer still retries.
	LeaderOnly    bool
	NoIdempotence bool
	// Compression names the codec of the batches; "" leaves it to the client.
	Compression string
	// Settings are further settings of the producer by Kafka's names, each from ParseSetting.
	Settings map[string]int64
	// Driver is the program that produces and follows, with its logs below RunDir; nil: franz-go does, in this process.
	Driver *driver.Program
	RunDir string
	// Gateway, when not nil, has the producer speak another protocol.
	Gateway *Gateway
	// Frame, when not nil, may make a value the one field of bytes in an Avro record with a schema id.
	Frame func(topic string, value []byte) []byte
}

// Shape is the traffic of one topic.
type Shape struct {
	Rate        float64  // records/s, before the weight
	Weight      *float64 // multiplies that rate, and one that is set later; nil: 1
	Sizes       []int    // bytes of a record, in turn, at least what the uid needs
	StoredBytes int64    // written before the load begins
}

// turns says which topic gets the next record, such that each gets its rate and its records are evenly spaced. Topics
// with the same rate take turns.
type turns struct {
	shapes []Shape
	credit []float64 // of each topic; the one with most is next
	seq    []int64
	rate   float64 // of all
}

func newTurns(shapes []Shape) *turns {
	t := &turns{seq: make([]int64, len(shapes))}
	t.reshape(shapes)
	return t
}

// reshape changes the rates. The numbering of the records goes on.
func (t *turns) reshape(shapes []Shape) {
	t.shapes, t.credit, t.rate = shapes, make([]float64, len(shapes)), 0
	for _, s := range shapes {
		t.rate += s.Rate
	}
}

// next gives the place in the list of the topic whose turn it is.
func (t *turns) next() (topic int) {
	for i, s := range t.shapes {
		if t.credit[i] += s.Rate; t.credit[i] > t.credit[topic] {
			topic = i
		}
	}
	t.credit[topic] -= t.rate
	return topic
}

// take gives the number and the size of a topic's next record.
func (t *turns) take(topic int) (seq int64, size int) {
	seq = t.seq[topic]
	t.seq[topic]++
	sizes := t.shapes[topic].Sizes
	return seq, sizes[seq%int64(len(sizes))]
}

// Load is a running load.
type Load struct {
	config   Config
	recorder *history.Recorder
	producer producer
	crowd    *crowd    // the same as producer, or nil
	follower *follower // nil without Consume
	acker    *acker
	turns    *turns // only the sender's
	errors   *errorTally
	acks     acknowledgements
	topics   topicStates
	groups   groupList
	owed     owedSlots
	schedule schedule

	layout          atomic.Pointer[layout]
	firstPartitions map[string]int // by topic, when the load began
	growing         sync.Mutex     // held while the layout is replaced
	mayGrow         atomic.Bool    // a step has changed topics

	rate        atomic.Int64  // see SetRate
	rateChanged chan struct{} // holds a token until the sender has seen the rate
	isPaused    atomic.Bool   // the sender stands at a hold, or is suspended
	largest     atomic.Int64  // the size of the largest record that was sent

	stop    context.CancelFunc
	sending chan struct{} // closed when the last record was given to the client
	release chan struct{} // one token for each Release
	resumed chan struct{} // one token for each hold that was passed, once the next record is under way
	// early asks the sender for its next record ahead of time. The sender closes the channel that it gets as its answer.
	early chan chan struct{}
	// suspend has the sender wait until the channel that it gets is closed. That is resume, which is nil while it sends.
	suspend chan chan struct{}
	resume  chan struct{}
	// fillers are the records of a Fill, and filled the bytes of all that the sender has taken.
	fillers chan filler
	filled  atomic.Int64
	// probes asks for one record out of turn, to the topic at this place in the list.
	probes chan int

	failOnce sync.Once
	failed   chan struct{} // closed when a driver has ended by itself
	failure  error         // why; valid after failed

	released atomic.Int64 // how often Release was called; at most once for each hold
	pending  atomic.Int64
	sent     atomic.Int64
	sentMax  atomic.Int64 // see SendAtMost
	readBack atomic.Int64 // records that complete reads have got
	reads    int
	stopped  bool
}

// Start writes the stored bytes, and begins a load. ctx bounds only the start.
func Start(ctx context.Context, config Config, recorder *history.Recorder) (*Load, error) {
	l := &Load{
		config:   config,
		recorder: recorder,
		turns:    newTurns(config.Shapes),
		errors:   newErrorTally(recorder),
		acks:     acknowledgements{last: map[history.Slot]int64{}},
		acker:    &acker{brokers: map[history.Slot]int32{}},
		sending:  make(chan struct{}),
		release:  make(chan struct{}, len(config.Holds)),
		resumed:  make(chan struct{}, len(config.Holds)),
		early:    make(chan chan struct{}),
		suspend:  make(chan chan struct{}),
		fillers:  make(chan filler),
		probes:   make(chan int),
		failed:   make(chan struct{}),

		rateChanged: make(chan struct{}, 1),
	}
	producer, err := l.connect(ctx, config.Bootstrap)
	if err != nil {
		return nil, err
	}
	if l.firstPartitions, err = countPartitions(ctx, producer, config.Topics); err != nil {
		producer.Close()
		return nil, err
	}
	l.layout.Store((&layout{}).grownTo(l.firstPartitions, &config))
	l.producer = producer
	if config.Gateway != nil {
		defer producer.Close()
		if err := l.startGateway(ctx); err != nil {
			return nil, err
		}
	} else if config.Driver != nil {
		defer producer.Close()
		if err := l.startDrivers(ctx, producer); err != nil {
			return nil, err
		}
	} else if config.Producers > 1 {
		defer producer.Close()
		if err := l.startCrowd(); err != nil {
			return nil, err
		}
	} else if config.Consume {
		if l.follower, err = follow(config, recorder, false); err != nil {
			producer.Close()
			return nil, err
		}
	}
	if err := l.store(ctx); err != nil {
		l.producer.Close()
		l.stopped = true
		l.Close()
		return nil, err
	}
	running, cancel := context.WithCancel(context.Background())
	l.stop = cancel
	go newSender(l).run(running)
	return l, nil
}

// connect makes the load's producer.
func (l *Load) connect(ctx context.Context, bootstrap Bootstrap) (*kgo.Client, error) {
	if l.config.Only != "" {
		bootstrap.Addresses = []string{l.config.Only}
	}
	producer, err := kgo.NewClient(slices.Concat(
		producerOptions(bootstrap, l.acker), l.settings(), onlyOptions(l.config.Only, bootstrap.TLS))...)
	if err != nil {
		return nil, fmt.Errorf("make a producer: %w", err)
	}
	if err := producer.Ping(ctx); err != nil {
		producer.Close()
		return nil, fmt.Errorf("reach the cluster at %v: %w", bootstrap.Addresses, err)
	}
	return producer, nil
}

// ID is the load's name in the history.
func (l *Load) ID() string { return l.config.ID }

// Sent counts the records given to the client so far.
func (l *Load) Sent() int64 { return l.sent.Load() }

// SendAtMost has the producer wait once it has sent n records in all, until a later call allows more; 0 is no bound.
func (l *Load) SendAtMost(n int64) { l.sentMax.Store(n) }

func (l *Load) isAtSentMax() bool {
	most := l.sentMax.Load()
	return most > 0 && l.Sent() >= most
}

// Sending reports that the producer has not come to its last record.
func (l *Load) Sending() bool {
	select {
	case <-l.sending:
		return false
	default:
		return true
	}
}

// Retries reports that the producer tries each record again until it is acknowledged.
func (l *Load) Retries() bool { return l.config.Only == "" && !l.stopped }

// IsStopped reports that Stop or Close has ended the producer.
func (l *Load) IsStopped() bool { return l.stopped }

// IsBounded reports that the load ends by itself after a number of records.
func (l *Load) IsBounded() bool { return l.config.Messages > 0 }

// Followed reports that a reader follows the load.
func (l *Load) Followed() bool { return l.follower != nil }

// Release lets the producer pass its next hold, also one it has not reached yet, and
// returns when the record after the hold is under way. So whatever the caller does
// next happens while the load is sending.
func (l *Load) Release(ctx context.Context) error {
	if l.released.Add(1) > int64(len(l.config.Holds)) {
		return fmt.Errorf("load %s has no more holds to pass: give load.start one hold_at for each load.release", l.ID())
	}
	l.release <- struct{}{} // has room for one of each hold
	select {
	case <-l.resumed:
		return nil
	case <-l.sending:
		return nil // its last record was the one after the hold, or it was stopped
	case <-ctx.Done():
		return fmt.Errorf("load %s did not go on after its hold, %d records sent: %w", l.ID(), l.Sent(), context.Cause(ctx))
	}
}

// SendNow has the producer send its next record ahead of time, and returns when that is under way. The record after
// it keeps its own time, so the rate stays the same. A load that has ended or stands at a hold sends nothing.
func (l *Load) SendNow(ctx context.Context) error {
	done := make(chan struct{})
	select {
	case l.early <- done:
		<-done // The sender answers without waiting for anything.
		return nil
	case <-l.sending:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("load %s did not send its next record: %w", l.ID(), context.Cause(ctx))
	}
}

// IsEndless reports a load that neither ends nor holds by itself.
func (l *Load) IsEndless() bool { return !l.IsBounded() && len(l.config.Holds) == 0 }

// sendRecord sends a record to the topic whose turn it is, if any topic has a rate.
func (l *Load) sendRecord(f filler) {
	for l.turns.rate > 0 && !l.sendTo(l.turns.next(), f) { // It is withheld, and the turns will follow in a moment.
		shapes, _ := l.shapes()
		l.turns.reshape(shapes)
	}
	if l.turns.rate == 0 && f.done != nil {
		f.done(errors.New("no topic with a weight above 0 is left"))
	}
}

// sendTo sends the next record of the topic at this place in the list, and reports false if that is withheld.
func (l *Load) sendTo(at int, f filler) bool {
	if !l.topics.begin(l.config.Topics[at]) {
		return false
	}
	seq, size := l.turns.take(at)
	l.produce(l.config.Topics[at], seq, size, f)
	return true
}

// produce gives the client a record for which the caller has called topics.begin.
func (l *Load) produce(topic string, seq int64, size int, f filler) {
	layout := l.layout.Load()
	p := newPayload(l.config, topic, layout.keys[topic], seq, cmp.Or(f.size, size))
	l.owed.noteSent(topic, p.key, layout.partitions[topic])
	l.largest.Store(max(l.largest.Load(), int64(len(p.key)+len(p.value))))
	sentAt := l.recorder.Now()
	handle := l.recorder.BeginSend(history.Send{
		Slot:       history.Slot{Topic: topic, Partition: -1},
		Load:       l.config.ID,
		Producer:   l.nextProducer(p.key),
		UID:        p.uid,
		Key:        p.key,
		Seq:        seq,
		CRC:        p.crc,
		Due:        f.due,
		Stored:     f.isStored,
		Idempotent: l.config.Only == "" && !l.config.NoIdempotence,
		MayRepeat:  l.config.Only == "" && l.config.NoIdempotence,
		LeaderOnly: l.config.LeaderOnly,
	})
	l.sent.Add(1)
	l.pending.Add(1)
	// The producer's context is not the run's: an interrupted run still learns
	// what became of its sends, and Stop bounds the wait.
	l.producer.Produce(context.Background(), &kgo.Record{Topic: topic, Key: []byte(p.key), Value: p.value}, func(r *kgo.Record, err error) {
		outcome := classify(err)
		slot := history.Slot{Topic: topic, Partition: r.Partition}
		partition := r.Partition
		if outcome != history.OK {
			partition = -1
		}
		l.recorder.EndSend(handle, outcome, partition, r.Offset, -1, l.acker.of(slot), err)
		if err == nil {
			l.acks.add(slot, r.Offset, sentAt)
		} else {
			l.errors.ended(err)
		}
		l.topics.end(topic)
		l.pending.Add(-1)
		if f.done != nil {
			f.done(err)
		}
	})
}

// definite are the errors after which a record was not written for certain.
var definite = []error{
	kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.UnsupportedForMessageFormat, kerr.InvalidTopicException,
	kerr.TopicAuthorizationFailed, kerr.InvalidRequiredAcks,
}

// classify says what is known about a send. Anything that is not a refusal for
// certain stays unknown.
func classify(err error) history.Outcome {
	if err == nil {
		return history.OK
	}
	for _, d := range definite {
		if errors.Is(err, d) {
			return history.Failed
		}
	}
	return history.Unknown
}

// WaitAcked waits until n records are acknowledged.
func (l *Load) WaitAcked(ctx context.Context, n int64) error {
	done, now := l.recorder.Acked(l.config.ID, n)
	select {
	case <-done:
		return nil
	case <-l.failed:
		return l.failure
	case <-ctx.Done():
		_, now = l.recorder.Acked(l.config.ID, n)
		return fmt.Errorf("load %s: %d of %d acknowledged, %d sent, %d waiting: %w", l.config.ID, now, n, l.Sent(), l.pending.Load(), context.Cause(ctx))
	}
}

// WaitMore waits until n records that are sent from now on are acknowledged. Those that wait already do not count:
// after a stall they are acknowledged all at once, and the wait would be over before its time. They do count for a
// load that has no more records to send.
func (l *Load) WaitMore(ctx context.Context, n int64) error {
	before := l.Acked()
	select {
	case <-l.recorder.AckedAnew(l.config.ID, n):
		return nil
	case <-l.sending:
		return l.WaitAcked(ctx, before+n)
	case <-l.failed:
		return l.failure
	case <-ctx.Done():
		return fmt.Errorf("load %s: %d new records are not acknowledged; %d acknowledged meanwhile, %d waiting: %w",
			l.config.ID, n, l.Acked()-before, l.pending.Load(), context.Cause(ctx))
	}
}

// Acked counts the acknowledged records.
func (l *Load) Acked() int64 {
	_, now := l.recorder.Acked(l.config.ID, 0)
	return now
}

// WaitSent waits until all messages of a bounded load are acknowledged or have
// failed.
func (l *Load) WaitSent(ctx context.Context) error {
	select {
	case <-l.sending:
	case <-ctx.Done():
		return fmt.Errorf("load %s: %d sent: %w", l.config.ID, l.Sent(), ctx.Err())
	}
	if err := l.producer.Flush(ctx); err != nil {
		return fmt.Errorf("load %s: %d sends still wait for an answer: %w", l.config.ID, l.pending.Load(), err)
	}
	return l.Err()
}

// Stop ends the sending, waits for the answers, and lets the reader catch up.
// What has no answer when ctx ends is of unknown outcome.
func (l *Load) Stop(ctx context.Context) error {
	if l.stopped {
		return nil
	}
	l.stop()
	<-l.sending
	l.WriteToDeleted(false)
	l.sendOwed()
	err := l.producer.Flush(ctx)
	l.producer.Close() // ends what is left as unknown
	l.stopped = true
	if err != nil {
		return fmt.Errorf("load %s: sends had no answer: %w", l.config.ID, err)
	}
	return l.Err()
}

// Close ends everything at once.
func (l *Load) Close() {
	if !l.stopped {
		l.stop()
		<-l.sending
		l.producer.Close()
		l.stopped = true
	}
	if l.follower != nil {
		l.follower.close()
	}
}

// acker remembers which broker answered for a partition last.
type acker struct {
	mu      sync.Mutex
	brokers map[history.Slot]int32 // guarded by mu
}

// OnProduceBatchWritten implements kgo.HookProduceBatchWritten.
func (a *acker) OnProduceBatchWritten(meta kgo.BrokerMetadata, topic string, partition int32, _ kgo.ProduceBatchMetrics) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.brokers[history.Slot{Topic: topic, Partition: partition}] = meta.NodeID
}

func (a *acker) of(slot history.Slot) int32 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if id, ok := a.brokers[slot]; ok {
		return id
	}
	return -1
}
