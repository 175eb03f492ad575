package load

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/history"
)

// GroupKind is how the members of a group share partitions.
type GroupKind string

// The kinds, in the order in which a scenario uses them.
const (
	Eager       GroupKind = "eager"       // all give up everything at a rebalance
	Cooperative GroupKind = "cooperative" // only what moves is given up
	Static      GroupKind = "static"      // members keep their place over restarts
	Consumer    GroupKind = "consumer"    // the coordinator gives out partitions (KIP-848)
	Share       GroupKind = "share"       // members share records, not partitions (KIP-932)
)

// GroupKinds lists the kinds.
var GroupKinds = []GroupKind{Eager, Cooperative, Static, Consumer, Share}

const (
	groupHeartbeat = 300 * time.Millisecond
	groupSession   = 10 * time.Second
	groupCommit    = 200 * time.Millisecond
)

// Group is a consumer group that reads the topics of a load. What its members are given
// and what they commit is recorded as a subscription of the load, so that the judge sees
// what was lost, and what was read again although its commit was acknowledged.
type Group struct {
	id       string
	kind     GroupKind
	load     *Load
	recorder *history.Recorder
	size     int
	members  []*kgo.Client // nil once closed
	polling  sync.WaitGroup
	stop     context.CancelFunc // of the look at commits, and of members that wait for the throttle
	closed   <-chan struct{}    // by stop

	mu       sync.Mutex                           // guards everything below
	given    map[history.Slot]int64               // the offset after the last that any member was given
	acked    map[history.Slot]int64               // the highest acknowledged commit
	assigned map[string]map[history.Slot]struct{} // by member
	changes  []int64                              // when a member was given partitions
	back     []string                             // commits that were acknowledged, and lower when asked for
	shared   map[history.Slot]map[int64]bool      // of a share group: offsets that were given, true once acknowledged

	deleting []string        // see ExpectDeletion
	resets   []history.Reset // see NoteReset
	readErr  error           // of the last ReadBeforeReset
	unread   error           // see Unread
	throttle *throttle       // nil: its members take records as they come

	rebalance *Rebalance // the last one that AddMember caused
}

// StartGroup has members join a group that reads the load.
func StartGroup(l *Load, id string, kind GroupKind, members int, recorder *history.Recorder) (*Group, error) {
	g := &Group{
		id: id, kind: kind, size: members, load: l, recorder: recorder,
		given: map[history.Slot]int64{}, acked: map[history.Slot]int64{},
		assigned: map[string]map[history.Slot]struct{}{}, shared: map[history.Slot]map[int64]bool{},
	}
	if err := g.join(); err != nil {
		return nil, err
	}
	l.groups.add(g)
	return g, nil
}

func (g *Group) join() error {
	if g.kind == Share {
		if err := g.fromTheStart(); err != nil {
			return err
		}
	}
	watching, stop := context.WithCancel(context.Background())
	g.stop, g.closed = stop, watching.Done()
	if g.kind != Share {
		g.polling.Go(func() { g.watchCommits(watching) })
	}
	for i := range g.size {
		if err := g.startMember(i); err != nil {
			g.Close()
			return err
		}
	}
	return nil
}

func (g *Group) startMember(i int) error {
	name := fmt.Sprintf("%s-%d", g.id, i+1)
	refused := &refusals{slots: map[history.Slot]bool{}}
	options := g.shareOptions(name, refused)
	if g.kind != Share {
		options = g.options(name, g.kind)
	}
	client, err := kgo.NewClient(append(memberOptions(g.load.config.Bootstrap), options...)...)
	if err != nil {
		return fmt.Errorf("make member %s: %w", name, err)
	}
	g.members = append(g.members, client)
	if g.kind == Share {
		g.polling.Go(func() { g.pollShared(client, name, refused) })
	} else {
		closed := g.closed
		g.polling.Go(func() { g.poll(closed, client, name) })
	}
	return nil
}

func (g *Group) options(name string, kind GroupKind) []kgo.Opt {
	assign := func(isGiven bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(ctx context.Context, _ *kgo.Client, topics map[string][]int32) {
			if !isGiven {
				g.holdRevocation(ctx, topics)
			}
			g.assign(name, topics, isGiven)
		}
	}
	options := []kgo.Opt{
		kgo.ConsumerGroup(g.id), kgo.ConsumeTopics(g.load.Topics()...),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.HeartbeatInterval(groupHeartbeat), kgo.SessionTimeout(groupSession), kgo.AutoCommitInterval(groupCommit),
		kgo.AutoCommitCallback(
			func(_ *kgo.Client, request *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
				if err == nil {
					g.committed(name, request, response)
				}
			},
		),
		kgo.OnPartitionsAssigned(assign(true)), kgo.OnPartitionsRevoked(assign(false)), kgo.OnPartitionsLost(assign(false)),
	}
	switch kind {
	case Eager:
		return append(options, kgo.Balancers(kgo.RoundRobinBalancer()))
	case Static:
		return append(options, kgo.Balancers(kgo.StickyBalancer()), kgo.InstanceID(name))
	case Consumer:
		return append(options, kgo.Balancers(kgo.StickyBalancer()), kgo.ServerSideBalancer())
	}
	return append(options, kgo.Balancers(kgo.CooperativeStickyBalancer()))
}

// ID is the group's id.
func (g *Group) ID() string { return g.id }

// LoadID is the load that the group reads.
func (g *Group) LoadID() string { return g.load.ID() }

func (g *Group) assign(member string, topics map[string][]int32, isGiven bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.assigned[member] == nil {
		g.assigned[member] = map[history.Slot]struct{}{}
	}
	for topic, partitions := range topics {
		for _, p := range partitions {
			if slot := (history.Slot{Topic: topic, Partition: p}); isGiven {
				g.assigned[member][slot] = struct{}{}
			} else {
				delete(g.assigned[member], slot)
			}
		}
	}
	if isGiven && len(topics) > 0 {
		g.changes = append(g.changes, g.recorder.Now())
	}
}

func (g *Group) poll(closed <-chan struct{}, client *kgo.Client, name string) {
	for {
		fetches, isOpen := g.nextFetches(closed, client)
		if !isOpen {
			return
		}
		g.mu.Lock()
		fetches.EachRecord(func(r *kgo.Record) {
			received := receiveOf(g.load.ID(), r)
			received.Consumer, received.Subscription = name, g.id
			// Kafka marks no repeats. Those of what was not committed are allowed; the judge
			// looks for the others by the commits.
			received.Redelivered = r.Offset < g.given[received.Slot]
			g.given[received.Slot] = max(g.given[received.Slot], r.Offset+1)
			g.recorder.Receive(received)
		})
		g.mu.Unlock()
	}
}

// committed records what an acknowledged commit covers for the first time.
func (g *Group) committed(name string, request *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, t := range request.Topics {
		for j, p := range t.Partitions {
			if response.Topics[i].Partitions[j].ErrorCode != 0 {
				continue
			}
			slot := history.Slot{Topic: t.Topic, Partition: p.Partition}
			for offset := g.acked[slot]; offset < p.Offset; offset++ {
				ack := history.Ack{Slot: slot, Load: g.load.ID(), Consumer: name, Subscription: g.id, Offset: offset}
				g.recorder.Ack(ack)
			}
			g.acked[slot] = max(g.acked[slot], p.Offset)
		}
	}
}

// Settled waits until every partition has one reader, each member reads some, and that
// has been so for a while. A new group has settled at once if its partitions are spread evenly,
// and a share group when it is given records.
func (g *Group) Settled(ctx context.Context, partitions int, quiet time.Duration, isNew bool) error {
	g.discover()
	if g.kind == Share {
		return g.await(ctx, func() string {
			if len(g.shared) == 0 {
				return "no record was given to any member"
			}
			return ""
		})
	}
	return g.await(ctx, func() string {
		count, isEven := 0, true
		for i := range g.size {
			n := len(g.assigned[fmt.Sprintf("%s-%d", g.id, i+1)])
			if n == 0 && g.size <= partitions {
				return fmt.Sprintf("member %d reads nothing", i+1)
			}
			count += n
			isEven = isEven && n >= max(1, partitions/g.size) && n <= (partitions+g.size-1)/g.size
		}
		switch {
		case count != partitions:
			return fmt.Sprintf("%d of %d partitions are read", count, partitions)
		case isNew && isEven:
		case g.recorder.Now()-g.changes[len(g.changes)-1] < int64(quiet):
			return "partitions were given to members a moment ago"
		}
		return ""
	})
}

// Drained waits until everything that the load wrote is read and committed. The load must
// have stopped.
func (g *Group) Drained(ctx context.Context, bootstrap Bootstrap) error {
	g.discover()
	client, err := kgo.NewClient(clientOptions(bootstrap)...)
	if err != nil {
		return fmt.Errorf("make a client: %w", err)
	}
	defer client.Close()
	marks, err := marksOf(ctx, client, g.load.Topics())
	if err != nil {
		return err
	}
	return g.await(ctx, func() (waitingFor string) {
		for ; len(marks) > 0; marks = marks[1:] { // A mark that was reached is not looked at again.
			m := marks[0]
			// The verdict on the load judges whether the records below the start of the log may be gone.
			if at := g.done(m.Slot, m.From); at < m.HighWatermark {
				return fmt.Sprintf("%s/%d is committed to %d of %d", m.Topic, m.Partition, at, m.HighWatermark)
			}
		}
		return ""
	})
}

// discover has the members look for partitions that were added, which they would take minutes to notice.
func (g *Group) discover() {
	if g.load.hasGrown() {
		for _, member := range g.members {
			member.ForceMetadataRefresh()
		}
	}
}

// done is the first offset of a partition, from start on, that is not acknowledged; g.mu is held.
func (g *Group) done(slot history.Slot, start int64) int64 {
	next := max(start, g.acked[slot])
	for g.shared[slot][next] {
		next++
	}
	return next
}

// await looks, under mu, until there is nothing to wait for.
func (g *Group) await(ctx context.Context, look func() (waitingFor string)) error {
	for {
		g.mu.Lock()
		waitingFor := look()
		g.mu.Unlock()
		if waitingFor == "" {
			return nil
		}
		if sleep.For(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("group %s: %s: %w", g.id, waitingFor, ctx.Err())
		}
	}
}

// Changes counts how often a member was given partitions in a span of the history.
func (g *Group) Changes(from, to int64) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return xslices.Count(g.changes, func(at int64) bool { return at >= from && at <= to })
}

// Close has every member leave. It may be called again.
func (g *Group) Close() {
	g.stop()
	for _, client := range g.members {
		client.Close()
	}
	g.polling.Wait()
	g.members = nil
}
