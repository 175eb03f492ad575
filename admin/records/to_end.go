package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// retryPause comes before a request that follows one without progress.
	retryPause = 100 * time.Millisecond
	noLeader   = -1
)

// ErrOpenTransaction is the cause of an UnreadError for a partition that cannot be read beyond an open transaction.
var ErrOpenTransaction = errors.New("an open transaction holds back the rest")

var (
	errNothingSent = errors.New("its leader does not answer, or sends no records")
	errReplaced    = errors.New("the topic was deleted and created again")
)

// UnreadError says that a read has stopped before the end.
type UnreadError struct {
	// First is the first of Count partitions that are not at their end, and Cause is why.
	First Cursor
	Count int
	Cause error
}

func (e *UnreadError) Error() string {
	out := fmt.Sprintf("partition %d of %s was not read to its end, only to offset %d of %d",
		e.First.Partition, e.First.Topic, e.First.Position, e.First.End)
	if e.Count > 1 {
		out += fmt.Sprintf(" (%d partitions are unfinished)", e.Count)
	}
	return out + ": " + e.Cause.Error()
}

func (e *UnreadError) Unwrap() error { return e.Cause }

// Reader reads partitions from their leaders. It joins no group, and shows no transaction markers.
type Reader struct {
	Client *kgo.Client
	// Uncommitted reads as read_uncommitted does.
	Uncommitted bool
	// Patience is how long all positions may stand still. With 0, only the context ends the wait.
	Patience time.Duration
	// Flush, unless nil, is called when take has had the records of a response, before ToEnd waits for more or returns.
	Flush func() error
}

// reading is the state of one ToEnd. Requests run in goroutines of their own, on copies of the cursors, so that a
// silent broker holds up no other. Each one ends by sending a function, which the loop of ToEnd calls.
type reading struct {
	Reader
	open     []*Cursor // not at their end
	finished chan func() ([]*kgo.Record, error)
	// busy has the leaders with a fetch under way, and noLeader while leaders are looked up.
	busy map[int32]bool
	// tried has the leaders, and noLeader, whose last request brought no progress.
	tried    map[int32]bool
	failures map[*Cursor]error // of the last attempt
	hasMoved bool
}

// ToEnd gives take the records of each cursor, in the order of their partition, until every position is at its end.
// It follows changes of leaders, and waits for open transactions. It goes on after records that were deleted
// meanwhile, and notes them in DeletedBefore. The error is that of Flush or take, or else an *UnreadError.
func (r Reader) ToEnd(ctx context.Context, cursors []*Cursor, take func(*kgo.Record) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g := &reading{
		Reader: r, open: slices.DeleteFunc(slices.Clone(cursors), (*Cursor).IsAtEnd),
		finished: make(chan func() ([]*kgo.Record, error)),
		busy:     map[int32]bool{}, tried: map[int32]bool{}, failures: map[*Cursor]error{},
	}
	for _, c := range g.open {
		c.leader = noLeader
	}
	g.ask(ctx)
	for stalled := g.deadline(); len(g.open) > 0; {
		select {
		case <-ctx.Done():
			return g.unread(g.open[0], ctx.Err())
		case <-stalled:
			return g.unread(g.open[0], g.obstacle(g.open[0]))
		case finish := <-g.finished:
			got, failure := finish()
			g.open = slices.DeleteFunc(g.open, (*Cursor).IsAtEnd)
			g.ask(ctx) // The next records travel while these are taken.
			err := g.deliver(ctx, cursors, got, take)
			if g.Flush != nil {
				err = cmp.Or(g.Flush(), err)
			}
			if err != nil || failure != nil {
				return cmp.Or(err, failure)
			}
		}
		if g.hasMoved { // The time that take needs does not count.
			stalled, g.hasMoved = g.deadline(), false
		}
	}
	return nil
}

func (g *reading) deadline() <-chan time.Time {
	if g.Patience == 0 {
		return nil
	}
	return time.After(g.Patience)
}

// deliver hands records on. If ctx ends meanwhile, it moves the cursors back to the first records that were not taken.
func (g *reading) deliver(ctx context.Context, all []*Cursor, got []*kgo.Record, take func(*kgo.Record) error) error {
	for ; len(got) > 0 && ctx.Err() == nil; got = got[1:] {
		if err := take(got[0]); err != nil {
			return err
		}
	}
	if len(got) == 0 {
		return nil
	}
	for _, c := range all {
		isOwn := func(r *kgo.Record) bool { return r.Partition == c.Partition && r.Topic == c.Topic }
		if i := slices.IndexFunc(got, isOwn); i >= 0 {
			c.Position = got[i].Offset
		}
	}
	g.open = slices.DeleteFunc(slices.Clone(all), (*Cursor).IsAtEnd)
	return g.unread(g.open[0], ctx.Err())
}

func (g *reading) unread(first *Cursor, cause error) error {
	return &UnreadError{First: *first, Count: len(g.open), Cause: cause}
}

// obstacle is why a position stands still.
func (g *reading) obstacle(c *Cursor) error {
	if c.isHeld {
		return cmp.Or(g.failures[c], ErrOpenTransaction)
	}
	return cmp.Or(g.failures[c], errNothingSent)
}

// ask starts a request for each leader that has none under way. A cursor changes its leader only when its own request
// ends, so it is never in two.
func (g *reading) ask(ctx context.Context) {
	byLeader := map[int32][]*Cursor{}
	var leaders []int32
	for _, c := range g.open {
		if g.busy[c.leader] {
			continue
		}
		if byLeader[c.leader] == nil {
			leaders = append(leaders, c.leader)
		}
		byLeader[c.leader] = append(byLeader[c.leader], c)
	}
	for _, leader := range leaders {
		g.start(ctx, leader, byLeader[leader])
	}
}

func (g *reading) start(ctx context.Context, leader int32, cursors []*Cursor) {
	copies := make([]Cursor, len(cursors))
	for i, c := range cursors {
		copies[i] = *c
	}
	request, mustPause := g.fetchFor, g.tried[leader]
	if leader == noLeader {
		request = g.lookUp
	}
	g.busy[leader], g.tried[leader] = true, true
	go func() {
		if mustPause && sleep.For(ctx, retryPause) != nil {
			return
		}
		apply := request(ctx, copies)
		finish := func() ([]*kgo.Record, error) {
			g.busy[leader] = false
			return g.applyAll(cursors, apply)
		}
		select {
		case g.finished <- finish:
		case <-ctx.Done():
		}
	}()
}

// outcome applies what a request has found out to the cursor that was at an index in it.
type outcome func(index int, c *Cursor) ([]*kgo.Record, error)

// applyAll returns the records of a request, and an error that no retry would mend.
func (g *reading) applyAll(cursors []*Cursor, apply outcome) (all []*kgo.Record, final error) {
	for i, c := range cursors {
		before := *c
		got, err := apply(i, c)
		all = append(all, got...)
		if c.Position > before.Position {
			g.hasMoved, g.tried[before.leader] = true, false
		}
		if err != nil || before.leader != noLeader { // A leader that is found does not mend its refusal.
			g.failures[c] = err
		}
		if err != nil {
			c.leader = noLeader
		}
		if final == nil && isFinal(err) {
			final = g.unread(c, err)
		}
	}
	return all, final
}

// unreadableError is a batch that cannot be decoded.
type unreadableError struct{ error }

func (e unreadableError) Unwrap() error { return e.error }

// isFinal reports an error that asking again would not change. A new leader may call an offset out of range until it
// knows how much is committed.
func isFinal(err error) bool {
	if refusal, ok := errors.AsType[*kerr.Error](err); ok {
		return !refusal.Retriable && refusal != kerr.OffsetOutOfRange
	}
	return errors.Is(err, errReplaced) || errors.As(err, new(unreadableError))
}

// fetchFor asks one leader for records.
func (r Reader) fetchFor(ctx context.Context, cursors []Cursor) outcome {
	responses, err := r.fetch(ctx, cursors)
	var outOfRange []string
	for i, response := range responses {
		if response != nil && response.ErrorCode == kerr.OffsetOutOfRange.Code {
			outOfRange = append(outOfRange, cursors[i].Topic)
		}
	}
	var starts kadm.ListedOffsets
	if len(outOfRange) > 0 { // Such a response need not say where the log starts.
		// A partition that is not listed keeps its error, and is asked again.
		starts, _ = kadm.NewClient(r.Client).ListStartOffsets(ctx, slices.Compact(outOfRange)...)
	}
	return func(i int, c *Cursor) ([]*kgo.Record, error) {
		if err != nil {
			return nil, err
		}
		got, err := r.advance(c, responses[i])
		start, isListed := starts.Lookup(c.Topic, c.Partition)
		switch {
		case errors.Is(err, kerr.OffsetOutOfRange) && isListed && start.Err == nil && start.Offset > c.Position:
			c.Position, c.DeletedBefore = start.Offset, start.Offset
			return nil, nil
		case err != nil && responses[i] != nil && responses[i].ErrorCode == 0:
			return nil, unreadableError{err}
		}
		return got, err
	}
}

// lookUp asks for the leaders of partitions, past the client's cache.
func (r Reader) lookUp(ctx context.Context, cursors []Cursor) outcome {
	request := kmsg.NewPtrMetadataRequest()
	for i, c := range cursors {
		if i == 0 || c.Topic != cursors[i-1].Topic {
			request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &c.Topic})
		}
	}
	response, err := request.RequestWith(ctx, r.Client)
	return func(_ int, c *Cursor) ([]*kgo.Record, error) {
		if err != nil {
			return nil, err
		}
		return nil, c.findLeader(response)
	}
}

func (c *Cursor) findLeader(metadata *kmsg.MetadataResponse) error {
	for _, topic := range metadata.Topics {
		switch {
		case topic.Topic == nil || *topic.Topic != c.Topic:
			continue
		case topic.ErrorCode != 0:
			return kerr.ErrorForCode(topic.ErrorCode)
		case c.topicID != [16]byte{} && c.topicID != topic.TopicID:
			return errReplaced
		}
		for _, p := range topic.Partitions {
			if p.Partition == c.Partition && p.Leader >= 0 {
				c.topicID, c.leader = topic.TopicID, p.Leader
				return nil
			}
		}
	}
	return kerr.LeaderNotAvailable
}
