package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// After a failure the source is asked again after a pause, which doubles from the first to the longest.
	retryPause    = 100 * time.Millisecond
	retryPauseMax = 2 * time.Second
	// lookInterval is how often the source's partitions and the positions of its groups are looked up.
	lookInterval = 5 * time.Second
	// proposeTimeout bounds the wait for the controller.
	proposeTimeout = 5 * time.Second
)

// follower copies the partitions of one standby topic that this node leads. It lives until their leaders or the
// topic's source change in the metadata. Everything else about the topic is read from the newest image.
type follower struct {
	*Standbys
	id      model.TopicID
	name    string
	follows metadata.Source
	parts   []*part
	keys    *regexp.Regexp // nil: all records
	// sourceID is that of Source.ID, or else the first that this node has seen.
	sourceID model.TopicID
	// doubt asks for a look at the source's layout before the next one is due.
	doubt chan struct{}
	// markedAt is when marks were last written to the metadata.
	markedAt  time.Time
	schemaIDs *schemaIDs
	// judgedIDs is the version of schemaIDs that the reported problem is about. The lock of states guards it.
	judgedIDs int
	// isFound reports that the last look found the source. Otherwise another cluster may have its address.
	isFound atomic.Bool

	from    source // nil: not connected
	layout  layout // that the workers go by
	workers *workers
}

// workers are the goroutines of a follower for one layout. While they run, each part belongs to one of them.
type workers struct {
	cancel context.CancelFunc
	ended  sync.WaitGroup
}

func (s *Standbys) newFollower(t *metadata.Topic, mine []led) *follower {
	f := &follower{
		Standbys: s, id: t.ID, name: t.Name.String(), follows: *t.Follows, doubt: make(chan struct{}, 1),
		sourceID: t.Follows.ID,
	}
	for _, l := range mine {
		p := &part{led: l}
		f.parts = append(f.parts, p)
		s.states.note(l.id, func(one *state) {
			if p.marks = one.marks; p.marks == nil {
				p.marks = savedMarks(t.Follows.MarksOf(l.id.Index), time.Now())
			}
			f.schemaIDs = cmp.Or(f.schemaIDs, one.schemaIDs, &schemaIDs{})
			if one.schemaIDs = f.schemaIDs; len(f.parts) > 1 {
				one.SchemasProblem, one.HasSchemaClash = "", false
			}
			one.IsUnchecked, one.IsStopped = true, false
			f.sourceID = cmp.Or(f.sourceID, one.SourceID)
		})
	}
	return f
}

// run copies until ctx ends, whatever happens to the source.
func (f *follower) run(ctx context.Context) {
	defer f.disconnect()
	var schemas sync.WaitGroup
	defer schemas.Wait()
	schemas.Go(func() { f.followSchemas(ctx) })
	for retry := 0; ; retry++ {
		err := f.look(ctx)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			began := time.Now()
			select {
			case <-time.After(lookInterval):
			case <-f.doubt:
			case <-ctx.Done():
			}
			if time.Since(began) > retryPauseMax {
				retry = 0
			}
		} else {
			f.isFound.Store(false)
			f.stopWorkers()
			// A client that stays knows the other brokers when those that it was given are down.
			if !isLost(err) || !f.from.isCurrent() {
				f.disconnect()
			}
			for _, p := range f.parts {
				f.report(p, err)
			}
		}
		_ = sleep.For(ctx, sleep.Backoff(retry, retryPause, retryPauseMax))
	}
}

// look finds out who leads the source's partitions, and has the workers go by that.
func (f *follower) look(ctx context.Context) (err error) {
	if f.follows.Keys != "" && f.keys == nil {
		if f.keys, err = regexp.Compile(f.follows.Keys); err != nil {
			return err
		}
	}
	if f.from == nil {
		if f.from, err = f.open(&f.follows); err != nil {
			return err
		}
	}
	found, err := lookUp(ctx, f.from, f.sourceID)
	if err != nil {
		return err
	}
	err = f.identify(ctx, found.id)
	for _, p := range f.parts {
		f.states.note(p.id, func(one *state) { one.SourceID = f.sourceID })
	}
	if err != nil {
		return err
	}
	f.isFound.Store(true)
	if f.workers == nil || !found.equal(f.layout) {
		f.stopWorkers()
		f.startWorkers(ctx, found)
	}
	f.saveMarks(ctx)
	growth := f.grow(ctx, len(found.leaders))
	for _, p := range f.parts {
		f.states.note(p.id, func(one *state) { one.growth = growth })
	}
	if growth != nil || f.hasOrphans() {
		f.askForLook()
	}
	return nil
}

// hasOrphans reports that a partition waits for an election at the source.
func (f *follower) hasOrphans() bool {
	return slices.ContainsFunc(f.parts, func(p *part) bool { return f.layout.leaderOf(p.id.Index) == model.NoNode })
}

func (f *follower) askForLook() {
	sleep.Wake(f.doubt)
}

var errNoStandby = errors.New("the topic follows no other one any more")

// topic is the standby in the newest image.
func (f *follower) topic() (*metadata.Topic, error) {
	t := f.cfg.Control.Image().Topics.Get(f.id)
	if t == nil || t.Follows == nil {
		return nil, errNoStandby
	}
	return t, nil
}

func (s *Standbys) propose(ctx context.Context, c metadata.Command) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	return s.cfg.Control.Propose(ctx, c)
}

// identify does what is due at the first contact with the source, before a record arrives. The id is written last, so
// that the next leader does it all again after a crash in between.
func (f *follower) identify(ctx context.Context, id model.TopicID) error {
	t, err := f.topic()
	if err != nil {
		return err
	}
	if t.Follows.ID.IsZero() && f.follows.Cluster != "" && len(t.Partitions) == 1 && f.workers == nil {
		own := f.ownOffsets(ctx, t.Partitions[0].ID)
		if own.err != nil {
			return own.err
		}
		if own.end == 0 {
			if err := f.takeSettings(ctx, f.from, t, true); err != nil {
				return err
			}
		}
	}
	if f.sourceID.IsZero() && !id.IsZero() {
		f.sourceID = knownID(t, f.gather(ctx, t))
	}
	if areOthers(f.sourceID, id) {
		return errReplaced
	}
	if t.Follows.ID.IsZero() && !id.IsZero() {
		result, err := f.propose(ctx, &metadata.IdentifySource{ID: f.id, SourceID: id})
		if err != nil {
			return fmt.Errorf("note the id of the source: %w", err)
		}
		if decided, ok := result.(*metadata.TopicResult); ok && decided.Topic.Follows != nil {
			t = decided.Topic
		}
	}
	if f.sourceID = cmp.Or(t.Follows.ID, f.sourceID, id); areOthers(f.sourceID, id) {
		return errReplaced
	}
	return nil
}

// grow gives the standby as many partitions as its source has. Every leader tries, since any may be down.
func (f *follower) grow(ctx context.Context, partitions int) error {
	isShort := func() bool {
		t, err := f.topic()
		return err == nil && len(t.Partitions) < partitions
	}
	if !isShort() {
		return nil
	}
	_, err := f.propose(ctx, &metadata.AddPartitions{ID: f.id, Partitions: partitions, AsSource: true})
	if err == nil {
		f.cfg.Logger.Info("standby has as many partitions as its source", "topic", f.name, "partitions", partitions)
	} else if isShort() {
		return fmt.Errorf("the source has %d partitions, and the standby cannot get them: %w", partitions, err)
	}
	return nil
}

// startWorkers starts one copier for each leader at the source. The leader of the first partition also takes over how
// far groups have read, and the source's settings.
func (f *follower) startWorkers(ctx context.Context, found layout) {
	f.layout, f.workers = found, &workers{}
	ctx, f.workers.cancel = context.WithCancel(ctx)
	byLeader := map[model.NodeID]*copying{}
	for _, p := range f.parts {
		f.distrust(p)
		leader := found.leaderOf(p.id.Index)
		if leader == model.NoNode {
			f.report(p, errNoLeader)
			continue
		}
		if byLeader[leader] == nil {
			byLeader[leader] = &copying{follower: f, from: f.from, sourceID: found.id, leader: leader}
		}
		byLeader[leader].parts, p.pause = append(byLeader[leader].parts, p), time.Time{}
	}
	for _, c := range byLeader {
		f.workers.ended.Go(func() { c.run(ctx) })
	}
	if first, from := f.parts[0].id, f.from; first.Index == 0 {
		f.workers.ended.Go(func() { f.followGroups(ctx, from, first) })
		f.workers.ended.Go(func() { f.followSettings(ctx, from) })
	}
}

func (f *follower) stopWorkers() {
	if f.workers != nil {
		f.workers.cancel()
		f.workers.ended.Wait()
		f.workers = nil
	}
}

func (f *follower) disconnect() {
	f.stopWorkers()
	if f.from != nil {
		f.from.close()
		f.from = nil
	}
}

// distrust has a partition compared with the source again before anything is appended.
func (f *follower) distrust(p *part) {
	p.isCompared, p.agesAt = false, time.Time{}
	f.states.note(p.id, func(one *state) { one.IsUnchecked = true })
}

// report notes why a partition does not get on. What is over with the next attempt is not logged.
func (f *follower) report(p *part, err error) {
	if p.isDone && !errors.Is(err, errReplaced) || errors.Is(err, errNoStandby) {
		return
	}
	f.distrust(p)
	f.states.note(p.id, func(one *state) { one.Problem = err.Error() })
	if p.failures++; p.failures == failuresLogged {
		f.cfg.Logger.Warn("standby does not get on",
			"topic", f.name, "partition", p.id.Index, "source", f.follows.String(), "reason", err)
	}
}

// failuresLogged is the number of failures in a row at which a partition's problem is logged.
const failuresLogged = 3
