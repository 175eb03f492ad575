package statemachine

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// Control is the control plane as a host uses it.
type Control interface {
	// Image is the newest metadata applied here, never nil.
	Image() *metadata.Image
	// OnImage registers a listener, called in order from one goroutine, first with
	// (nil, current).
	OnImage(func(old, new *metadata.Image))
	Propose(ctx context.Context, cmd metadata.Command) (any, error)
	Self() (model.NodeID, model.NodeEpoch)
}

// Log is the data plane as a host uses it.
type Log interface {
	// Leads reports whether this node leads a partition and may act as its leader now.
	Leads(id model.Partition) bool
	Produce(req *dataapi.ProduceRequest, done func())
	Fetch(ctx context.Context, req *dataapi.FetchRequest) dataapi.FetchResponse
	ListOffsets(ctx context.Context, queries []dataapi.OffsetQuery) []dataapi.OffsetAnswer
	DeleteBefore(id model.Partition, epoch model.LeaderEpoch, to model.Offset) error
}

// Machine is the state of one partition. Its methods are called under the partition's turn, and never wait.
type Machine interface {
	// Replay applies one record of the log. Records come in the order of their offsets, with the header of their batch.
	Replay(h record.Header, r record.Rec) error
	// Loaded ends the replay: steps begin.
	Loaded(now time.Time, w Writer)
	// Tick does what time brings. isExpiry is true once a minute, for what is seldom due.
	Tick(now time.Time, isExpiry bool, w Writer)
	// TopicsChanged tells of an image with other topics than the one before.
	TopicsChanged(now time.Time, im *metadata.Image, w Writer)
	// Keys lists what the state consists of, and Snapshot writes one of them as it is now.
	Keys() []string
	Snapshot(key string, w Writer)
	// Closed says that the machine is not used any more, and why.
	Closed(why error)
}

// Writer takes what a step writes. It is valid during the step.
type Writer interface {
	// Write appends records that belong together. They become one batch unless they are larger than batchBytesMax.
	Write(records []record.Rec)
	// WriteLater is Write for records that nobody waits for. They share the batch of the next Write, and so cost no round
	// of replication. At the latest they are appended at the next tick, or when something rests on them.
	WriteLater(records []record.Rec)
	// WriteAs appends one batch with these options, whatever its size.
	WriteAs(options record.BuildOptions, records []record.Rec)
	// WriteMarker ends a transaction that has records in this log.
	WriteMarker(m record.Marker)
	// WhenCommitted calls back once all that was written so far is committed, or with why it is not.
	WhenCommitted(call func(error))
	// IsBehind reports that the log takes no appends for now. Steps that could be refused should be, so that the backlog
	// stays short.
	IsBehind() bool
}

// Config of a Host.
type Config[M Machine] struct {
	Control Control
	Log     Log
	Logger  *slog.Logger // nil: silent
	// Name is what the machines hold, for logs: "consumer groups".
	Name string
	// Topic is created when it is first needed.
	Topic metadata.CreateTopic
	New   func(*Partition[M]) M
	// Marker is a record that changes nothing when it is replayed.
	Marker record.Rec
	// SnapshotBytes is by how much the log of a partition grows, at least, before its state is written again. Default 8 MiB.
	SnapshotBytes int
	// ClockAhead is added to the wall clock, so that simulated nodes can differ in it. Default 0.
	ClockAhead time.Duration
}

const (
	tickInterval   = 100 * time.Millisecond
	expireInterval = time.Minute
	// reloadPause is the time between attempts to replay a partition.
	reloadPause = 100 * time.Millisecond
	// createTimeout bounds the creation of the internal topic.
	createTimeout = 10 * time.Second
)

// Host runs the machines of the partitions that this node leads. Life: Start, Close.
type Host[M Machine] struct {
	cfg    Config[M]
	ctx    context.Context
	cancel context.CancelFunc
	kick   chan struct{} // the image or a partition changed
	work   workers

	mu         sync.RWMutex            // guards partitions
	partitions map[int32]*Partition[M] // of the internal topic, those led here
}

// Start begins to act on the control plane's images.
func Start[M Machine](cfg Config[M]) *Host[M] {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.SnapshotBytes = cmp.Or(cfg.SnapshotBytes, 8<<20)
	h := &Host[M]{cfg: cfg, kick: make(chan struct{}, 1), partitions: map[int32]*Partition[M]{}}
	h.work.idle.L = &h.work.mu
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.work.Go(h.run)
	cfg.Control.OnImage(func(_, _ *metadata.Image) { h.wake() })
	return h
}

// Close ends every machine. The data plane must still run.
func (h *Host[M]) Close() {
	h.cancel()
	h.work.Wait()
	for _, p := range h.Partitions() {
		p.giveUp(ErrNotCoordinator)
	}
	h.work.Wait() // for what the callbacks began
}

// workers counts goroutines. Other than with a sync.WaitGroup, some may begin while somebody waits.
type workers struct {
	mu   sync.Mutex // guards n
	n    int
	idle sync.Cond
}

func (w *workers) Go(f func()) {
	w.mu.Lock()
	w.n++
	w.mu.Unlock()
	go func() {
		defer func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			if w.n--; w.n == 0 {
				w.idle.Broadcast()
			}
		}()
		f()
	}()
}

func (w *workers) Wait() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.n > 0 {
		w.idle.Wait()
	}
}

func (h *Host[M]) wake() {
	sleep.Wake(h.kick)
}

// now is the time that machines are told, and may write to their logs.
func (h *Host[M]) now() time.Time { return time.Now().Add(h.cfg.ClockAhead) }

func (h *Host[M]) run() {
	tick := time.NewTicker(tickInterval)
	defer tick.Stop()
	tick.Stop() // a node that has no machine is not woken
	var done *metadata.Image
	expired := time.Now()
	for {
		select {
		case <-h.ctx.Done():
			return
		case <-h.kick:
			if im := h.cfg.Control.Image(); h.isCurrent(im) {
				h.reconcile(done, im)
				if done = im; len(h.Partitions()) > 0 {
					tick.Reset(tickInterval)
				} else {
					tick.Stop()
				}
			}
		case now := <-tick.C:
			isExpiry := now.Sub(expired) >= expireInterval
			if isExpiry {
				expired = now
			}
			for _, p := range h.Partitions() {
				p.tick(now, isExpiry)
			}
		}
	}
}

// isCurrent reports whether an image may be acted on: it holds the registration of this
// start. Older ones, which a starting node passes through, are history.
func (h *Host[M]) isCurrent(im *metadata.Image) bool {
	self, epoch := h.cfg.Control.Self()
	n := im.Nodes[self]
	return n != nil && epoch != 0 && n.Epoch == epoch
}

// reconcile takes over the partitions that this node leads by the image, each epoch anew,
// and gives up the others.
func (h *Host[M]) reconcile(old, im *metadata.Image) {
	self, _ := h.cfg.Control.Self()
	led := map[int32]*metadata.Partition{}
	if t := im.Topic(h.cfg.Topic.Name); t != nil {
		for _, p := range t.Partitions {
			if p.Leader == self {
				led[p.ID.Index] = p
			}
		}
	}
	failed := map[int32]bool{}
	for _, p := range h.Partitions() {
		state := led[p.id.Index]
		if state != nil && state.ID == p.id && state.LeaderEpoch == p.epoch {
			if !p.hasFailed() {
				delete(led, p.id.Index)
				continue
			}
			failed[p.id.Index] = true
		}
		h.mu.Lock()
		delete(h.partitions, p.id.Index)
		h.mu.Unlock()
		h.work.Go(func() { p.giveUp(ErrNotCoordinator) }) // which may have to wait for its disk
	}
	for index, state := range led {
		p := newPartition(h, state.ID, state.LeaderEpoch, failed[index])
		h.mu.Lock()
		h.partitions[index] = p
		h.mu.Unlock()
		h.work.Go(p.load)
	}
	if im.ChangedSince(old).Topics {
		for _, p := range h.Partitions() {
			h.work.Go(p.topicsChanged)
		}
	}
}

// Partitions lists the partitions whose machine is here, in no order.
func (h *Host[M]) Partitions() []*Partition[M] {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return slices.Collect(maps.Values(h.partitions))
}

// PartitionOf is the index of a key's partition: Java's String.hashCode modulo the
// number, as Kafka has it, for tools that compute it.
func PartitionOf(key string, partitions int) int32 {
	var h int32
	for _, r := range key {
		if r > 0xffff { // two UTF-16 units
			r -= 0x10000
			h = 31*h + 0xd800 + r>>10
			r = 0xdc00 + r&0x3ff
		}
		h = 31*h + r
	}
	return (h & 0x7fffffff) % int32(partitions)
}

// The refusals of a host.
var (
	ErrNotCoordinator = refusal.New(
		refusal.NotCoordinator,
		"coordinator",
		"this node is not the coordinator that was asked for",
		"look the coordinator up again",
	)
	ErrLoading = refusal.New(
		refusal.CoordinatorLoading,
		"coordinator",
		"the coordinator is reading its state",
		"retry",
	)
	ErrUnavailable = refusal.New(
		refusal.CoordinatorUnavailable,
		"coordinator",
		"the coordinator's state cannot be written or read now",
		"retry; see `brokers list` for nodes that are missing or full",
	)
)

// Leader is the node that has the machine of a key. The first call of a cluster creates the internal topic.
func (h *Host[M]) Leader(ctx context.Context, key string) (model.NodeID, error) {
	im := h.cfg.Control.Image()
	t := im.Topic(h.cfg.Topic.Name)
	if t == nil {
		if err := h.createTopic(ctx); err != nil {
			return model.NoNode, err
		}
		// When another node was first, the controller's refusal comes before the image.
		for until := time.Now().Add(loadWait); ; {
			im = h.cfg.Control.Image()
			if t = im.Topic(h.cfg.Topic.Name); t != nil {
				break
			}
			if time.Now().After(until) || sleep.For(ctx, loadPoll) != nil {
				return model.NoNode, ErrUnavailable
			}
		}
	}
	leader := t.Partitions[PartitionOf(key, len(t.Partitions))].Leader
	if leader == model.NoNode || !im.Unfenced(leader) {
		return model.NoNode, ErrUnavailable
	}
	return leader, nil
}

func (h *Host[M]) createTopic(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	topic := h.cfg.Topic
	// Only the last record of each key counts, which this tells tools that look. Snapshots keep the log short
	// also where nothing compacts it: in the log of groups, and in a topic that was made at format level 1.
	topic.Config = maps.Clone(topic.Config)
	topic.Config[metadata.KeyCleanup] = metadata.CleanupCompact
	_, err := h.cfg.Control.Propose(ctx, &topic)
	switch {
	case err == nil || refusal.Is(err, refusal.TopicExists):
		return nil
	case errors.Is(err, context.DeadlineExceeded) || refusal.As(err) != nil:
		h.cfg.Logger.Warn("internal topic not created", "topic", topic.Name.String(), "reason", err.Error())
		return ErrUnavailable
	}
	return err
}

// startBound is how long a machine may take until its partition leads here. Afterwards the node is taken for one that
// was cut off, and clients have to look for another coordinator.
const startBound = 5 * time.Second

const (
	// loadWait is how long a request waits for a machine that has just begun to load. That usually takes some milliseconds,
	// and clients pause much longer before they ask again; some show the error to their application.
	loadWait = time.Second
	loadPoll = 5 * time.Millisecond
)

// Find returns the partition of a key, or says why this node does not answer for it. It waits a moment for one that is loading.
//
// A client can be faster than the metadata: another node has just told it that the coordinator is here. ErrLoading makes it ask
// here again; with ErrNotCoordinator it would look the coordinator up again, and get the same answer.
func (h *Host[M]) Find(key string) (*Partition[M], error) {
	return h.await(func(partitions int) int32 { return PartitionOf(key, partitions) })
}

// FindAt is Find for the partition with an index.
func (h *Host[M]) FindAt(index int32) (*Partition[M], error) {
	return h.await(func(int) int32 { return index })
}

// FindAll is Find for the partitions that another node takes to be led here. It fails unless this node answers for
// each of them. An older release names none, and gets the machines that are here.
func (h *Host[M]) FindAll(led Led) ([]*Partition[M], error) {
	if len(led.Partitions) == 0 {
		return h.Partitions(), nil
	}
	var all []*Partition[M]
	for _, index := range led.Partitions {
		p, err := h.FindAt(index)
		if err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	return all, nil
}

// await finds a partition, and waits a moment for one that is loading. Pick gives its index from the number of partitions.
func (h *Host[M]) await(pick func(partitions int) int32) (*Partition[M], error) {
	p, err := h.find(pick)
	for until := time.Now().Add(loadWait); err == ErrLoading && time.Now().Before(until); {
		if sleep.For(h.ctx, loadPoll) != nil {
			return nil, ErrNotCoordinator
		}
		p, err = h.find(pick)
	}
	return p, err
}

func (h *Host[M]) find(pick func(partitions int) int32) (*Partition[M], error) {
	im := h.cfg.Control.Image()
	t := im.Topic(h.cfg.Topic.Name)
	if t == nil {
		return nil, ErrLoading
	}
	index := pick(len(t.Partitions))
	if index < 0 || int(index) >= len(t.Partitions) {
		return nil, ErrNotCoordinator
	}
	p, err := h.At(index)
	self, _ := h.cfg.Control.Self()
	switch {
	case err == nil && h.cfg.Log.Leads(t.Partitions[index].ID):
		if now := h.cfg.Control.Image().Partition(p.id); now == nil || now.LeaderEpoch > p.epoch+1 {
			return nil, ErrLoading // Another node may have led since this machine was loaded.
		}
		if !p.hasBegun.Load() && time.Since(p.began) < startBound {
			return nil, ErrLoading
		}
		return p, nil
	case err == nil && time.Since(p.began) < startBound:
		return nil, ErrLoading
	case err != nil && t.Partitions[index].Leader == self && h.isCurrent(im):
		return nil, ErrLoading
	}
	return nil, ErrNotCoordinator
}

// At returns the partition with an index, if its machine is here.
func (h *Host[M]) At(index int32) (*Partition[M], error) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if p := h.partitions[index]; p != nil {
		return p, nil
	}
	return nil, ErrNotCoordinator
}

// InternalTopic is how an internal topic is created, with so many partitions (0: the default). It is never cut by retention:
// snapshots do that.
func InternalTopic(name model.TopicName, partitions int) metadata.CreateTopic {
	return metadata.CreateTopic{
		Name: name, Partitions: cmp.Or(partitions, internalPartitions), Dispatch: metadata.Reliable,
		Config: map[string]string{
			metadata.KeyRetentionMs:  "-1",
			metadata.KeySegmentBytes: internalSegment,
			metadata.KeyMaxMessage:   internalBatch,
		},
	}
}

const (
	// internalPartitions is how many partitions an internal topic is created with. A key's
	// partition follows from the number, so that it can never change.
	internalPartitions = 16
	// internalSegment keeps little of what was deleted on disk.
	internalSegment = "16777216"
	// internalBatch has room for the largest record.
	internalBatch = "33554432"
)
