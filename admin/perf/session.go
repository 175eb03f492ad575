package perf

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// drainTimeout is how long requests in flight may still take after an interrupt.
	drainTimeout = 2 * time.Second
	// cleanupTimeout bounds Close, so that an interrupt ends a run on a dead cluster too.
	cleanupTimeout = 10 * time.Second
	retryPause     = 20 * time.Millisecond
)

// ErrStalled is the cause of an error after nothing has succeeded for the cluster's Timeout.
var ErrStalled = errors.New("the cluster has stopped answering")

// ErrOvertaken is the cause of an error when the consumer of Latency can no longer get all records.
var ErrOvertaken = errors.New("records were deleted before the consumer had read them")

// Cluster is where load goes.
type Cluster struct {
	// Connect makes a client with the cluster's addresses and credentials, and these options.
	Connect func(...kgo.Opt) (*kgo.Client, error)
	// Timeout bounds each step of Open, and the time without progress in Measure. Default 30 s.
	Timeout time.Duration
}

// Session is a workload that is ready to be measured, any number of times. One goroutine at a time may use it.
type Session struct {
	cluster  Cluster
	workload Workload
	admin    *kadm.Client
	refusals records.Refusals // of all clients but admin

	topic      string
	topicID    [16]byte
	partitions int
	replicas   int
	ownsTopic  bool     // it may exist, and is to be deleted
	groups     []string // the same

	payload   payload
	producers []*producer
	consumer  *kgo.Client     // of Latency
	next      map[int32]int64 // for each partition, the offset that consumer is to get next
	hangUp    func()          // closes producers and consumer, which fails what is in flight
}

// Open creates the topic, connects the clients, and makes each client do its work once, so that no measurement waits
// for a connection or a coordinator. After an error it has removed what it created, or says what is left.
func Open(ctx context.Context, cluster Cluster, w Workload) (_ *Session, err error) {
	if err := w.Check(); err != nil {
		return nil, err
	}
	cluster.Timeout = cmp.Or(cluster.Timeout, 30*time.Second)
	admin, err := cluster.Connect(kgo.MetadataMinAge(retryPause))
	if err != nil {
		return nil, err
	}
	s := &Session{
		cluster: cluster, workload: w, admin: kadm.NewClient(admin), topic: names.KafkaTopic(w.Topic), payload: newPayload(w.RecordBytes),
	}
	s.cluster.Connect = func(options ...kgo.Opt) (*kgo.Client, error) {
		return cluster.Connect(append(options, kgo.WithLogger(&s.refusals))...)
	}
	s.hangUp = sync.OnceFunc(s.closeClients)
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close(ctx))
		}
	}()
	if err := s.prepareTopic(ctx); err != nil {
		return nil, err
	}
	if w.Topic != "" {
		return s, nil
	}
	if err := s.connect(); err != nil {
		return nil, err
	}
	switch w.Kind {
	case Consume:
		_, err = s.measure(ctx, Limit{Count: w.Backlog}, s.stream)
	case Produce, Latency:
		_, err = s.Measure(ctx, Limit{Count: int64(max(w.Clients, w.Partitions)), unpaced: true})
	default:
		_, err = s.Measure(ctx, Limit{Count: int64(w.Clients)})
	}
	return s, err
}

// Topic is the name of the topic.
func (s *Session) Topic() string { return s.topic }

// Shape is how many partitions the topic has, and how many replicas of each.
func (s *Session) Shape() (partitions, replicas int) { return s.partitions, s.replicas }

func (s *Session) prepareTopic(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.cluster.Timeout)
	defer cancel()
	// A cluster that cannot be reached has got no topic, and Close need not try to delete one.
	if _, err := s.admin.BrokerMetadata(ctx); err != nil {
		return fmt.Errorf("ask for the brokers: %w", err)
	}
	if w := s.workload; s.topic == "" {
		s.topic = w.Prefix + "-" + strings.ToLower(rand.Text()[:12])
		config := map[string]*string{}
		for name, value := range w.Config {
			config[name] = &value
		}
		s.admin.SetTimeoutMillis(int32(min(s.cluster.Timeout.Milliseconds(), math.MaxInt32)))
		// Let the creation finish even after an interrupt, or the topic could appear after its deletion.
		creating, cancel := withGrace(ctx)
		defer cancel()
		replicas := int16(cmp.Or(w.ReplicationFactor, -1))
		created, err := s.admin.CreateTopic(creating, int32(w.Partitions), replicas, config, s.topic)
		s.ownsTopic = created.Err == nil || kerr.IsRetriable(created.Err)
		if err != nil {
			return fmt.Errorf("create topic %s: %w", s.topic, explained(err, created.ErrMessage))
		}
	}
	for {
		err := s.describeTopic(ctx)
		if err == nil {
			return nil
		}
		if !s.ownsTopic || !kerr.IsRetriable(err) || sleep.For(ctx, retryPause) != nil {
			return fmt.Errorf("topic %s: %w", s.topic, errors.Join(err, ctx.Err()))
		}
	}
}

// refused is an error code with the broker's message.
type refused struct {
	code    *kerr.Error
	message string
}

func (r *refused) Error() string { return r.code.Message + ": " + r.message }
func (r *refused) Unwrap() error { return r.code }

// explained puts the broker's words in place of the error code's generic description.
func explained(err error, message string) error {
	if code, ok := errors.AsType[*kerr.Error](err); ok && message != "" {
		return &refused{code, strings.TrimPrefix(message, code.Message+": ")}
	}
	return err
}

// describeTopic succeeds once every partition has a leader.
func (s *Session) describeTopic(ctx context.Context) error {
	topics, err := s.admin.ListTopicsWithInternal(ctx, s.topic)
	if err != nil {
		return err
	}
	topic := topics[s.topic]
	for _, p := range topic.Partitions {
		if p.Leader < 0 {
			return kerr.LeaderNotAvailable
		}
	}
	s.topicID, s.partitions, s.replicas = topic.ID, len(topic.Partitions), topic.Partitions.NumReplicas()
	return topic.Err
}

// promptRetries keep a broker that learns of the new topic late from delaying the start by seconds.
var promptRetries = []kgo.Opt{
	kgo.MetadataMinAge(100 * time.Millisecond),
	kgo.RetryBackoffFn(func(tries int) time.Duration { return min(time.Duration(tries)*retryPause, time.Second) }),
	kgo.UnknownTopicRetries(-1),
	kgo.RequestRetries(math.MaxInt32),
	kgo.DisableClientMetrics(),
}

func (s *Session) connect() (err error) {
	w := s.workload
	for i := range w.Clients {
		p := &producer{session: s, name: fmt.Sprintf("%s-%d", s.topic, i), number: i}
		options := slices.Concat(promptRetries, w.producerOptions(), []kgo.Opt{kgo.RetryTimeout(s.cluster.Timeout)})
		switch w.Kind {
		case Transactions:
			options = append(options, kgo.TransactionalID(p.name), kgo.ManualFlushing())
		case Commits:
			s.groups = append(s.groups, p.name)
		default:
		}
		if p.Client, err = s.cluster.Connect(options...); err != nil {
			return err
		}
		s.producers = append(s.producers, p)
	}
	if w.Kind == Latency {
		s.next = map[int32]int64{}
		s.consumer, err = s.cluster.Connect(slices.Concat(promptRetries, []kgo.Opt{kgo.ConsumeTopics(s.topic)})...)
	}
	return err
}

// Limit ends a measurement at whichever comes first. Without a Duration, Consume reads the topic once. With a Duration,
// it reads the topic repeatedly.
type Limit struct {
	Duration time.Duration   // 0: none
	Count    int64           // 0: none
	Stop     <-chan struct{} // may be nil
	Rate     int             // in place of the workload's; 0: that
	InARow   int             // records that a producer sends to one partition before the next; 0: one
	// Progress, unless nil, gets the figures of each second, on the caller's goroutine.
	Progress func(Result)

	unpaced bool
}

// work is what the clients do in a run. It returns when nothing is in flight.
type work func(context.Context, *run) error

// run is one measurement.
type run struct {
	meter
	limit Limit
	// stopped is closed when clients must start no new requests. They still wait for what is in flight.
	stopped <-chan struct{}
}

func (r *run) isStopped() bool {
	select {
	case <-r.stopped:
		return true
	default:
		return false
	}
}

// quota is one client's share of the limit's count.
func (r *run) quota(client, clients int) int64 {
	if r.limit.Count == 0 {
		return math.MaxInt64
	}
	return (r.limit.Count + int64(clients-1-client)) / int64(clients)
}

// Measure runs the workload. On any error, including the end of ctx, it returns what was measured until then, and the
// session is good only for Close.
func (s *Session) Measure(ctx context.Context, limit Limit) (Result, error) {
	switch s.workload.Kind {
	case Produce, Latency:
		return s.measure(ctx, limit, s.stream)
	case Requests:
		return s.measure(ctx, limit, s.loop((*producer).request))
	case Transactions:
		return s.measure(ctx, limit, s.loop((*producer).transact))
	case Commits:
		return s.measure(ctx, limit, s.loop((*producer).commit))
	case Consume:
		return s.measure(ctx, limit, s.readBacklog)
	}
	return Result{}, fmt.Errorf("there is no workload %q", s.workload.Kind)
}

func (s *Session) measure(ctx context.Context, limit Limit, do work) (Result, error) {
	sending, stop := context.WithCancel(ctx)
	defer stop()
	draining, cancel := withGrace(ctx)
	defer cancel()
	working, abort := context.WithCancelCause(draining)
	defer abort(nil)
	// A context does not end the wait for an idempotent batch that is in flight.
	defer context.AfterFunc(working, s.hangUp)()

	// The clients' log would slow them down, so it is on only after a second without progress.
	s.refusals.Mute(true)
	r := &run{meter: meter{began: time.Now()}, limit: limit, stopped: sending.Done()}
	if limit.Duration > 0 {
		defer time.AfterFunc(limit.Duration, stop).Stop()
	}
	ended := make(chan error, 1)
	go func() { ended <- do(working, r) }()
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	last, shown, progressed := new(reading), new(reading), time.Duration(0)
	var minutes minutes
	for {
		select {
		case err := <-ended:
			now := r.read()
			minutes.add(now, true)
			result := now.since(new(reading))
			result.WorstMinute = minutes.worst
			return result, cmp.Or(ctx.Err(), context.Cause(working), err)
		case <-limit.Stop:
			limit.Stop = nil
			stop()
		case <-ticker.C:
			now := r.read()
			minutes.add(now, false)
			if limit.Progress != nil && now.at/time.Second > shown.at/time.Second {
				limit.Progress(now.since(shown))
				shown = now
			}
			s.refusals.Mute(now.count > last.count)
			if now.count > last.count {
				progressed = now.at
			} else if now.at-progressed > s.cluster.Timeout {
				stalled := fmt.Errorf("%w: no %s for %s", ErrStalled, s.workload.Kind.Unit(), s.cluster.Timeout)
				abort(s.refusals.Explain(stalled))
			}
			last = now
		}
	}
}

// withGrace is a context that ends drainTimeout after ctx.
func withGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	late, cancel := context.WithCancel(context.WithoutCancel(ctx))
	release := context.AfterFunc(ctx, func() {
		_ = sleep.For(late, drainTimeout) // Either end leads to the same.
		cancel()
	})
	return late, func() { release(); cancel() }
}

// together runs work for each of n clients. The first failure ends all of them.
func (s *Session) together(ctx context.Context, n int, work func(ctx context.Context, client int) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var all sync.WaitGroup
	for client := range n {
		all.Go(func() {
			if err := work(ctx, client); err != nil {
				fail(err)
				s.hangUp()
			}
		})
	}
	all.Wait()
	return context.Cause(ctx)
}

func (s *Session) closeClients() {
	var all sync.WaitGroup
	for _, p := range s.producers {
		all.Go(p.Close)
	}
	if s.consumer != nil {
		all.Go(s.consumer.Close)
	}
	all.Wait()
}

// Close deletes the groups and the topic that the session has created, also when ctx has ended. Its error names what
// may be left. Transactional ids cannot be deleted, and expire.
func (s *Session) Close(ctx context.Context) error {
	s.hangUp()
	defer s.admin.Close()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	var groupsErr, topicErr error
	var both sync.WaitGroup
	if len(s.groups) > 0 {
		both.Go(func() { groupsErr = s.deleteGroups(ctx) })
	}
	if s.ownsTopic {
		_, err := s.admin.DeleteTopic(ctx, s.topic)
		if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			topicErr = fmt.Errorf("topic %s may be left, delete it: %w", s.topic, err)
		}
	}
	both.Wait()
	s.groups, s.ownsTopic = nil, false
	return errors.Join(topicErr, groupsErr)
}

func (s *Session) deleteGroups(ctx context.Context) error {
	deleted, err := s.admin.DeleteGroups(ctx, s.groups...)
	for _, group := range deleted {
		if !errors.Is(group.Err, kerr.GroupIDNotFound) {
			err = cmp.Or(err, group.Err)
		}
	}
	if err != nil {
		return fmt.Errorf("groups %s-* may be left, delete them: %w", s.topic, err)
	}
	return nil
}
