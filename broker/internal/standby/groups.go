package standby

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// refreshInterval is how often positions that have not changed are sent again. The group may have had members that
	// read the standby, and an offset that is never written expires.
	refreshInterval = 30 * time.Second
	// carriesMax is how many groups are sent at once.
	carriesMax = 16
)

// carrier gives groups the positions in a standby that they have in its source, as far as the records have arrived.
type carrier struct {
	*Standbys
	from source
	// isFinal marks the copy before a promotion. The records of a transaction can be committed before its offsets are,
	// and a group that kept the older offsets would process its input twice.
	isFinal bool
	// known are the groups that have offsets in the standby, which the final copy asks for by name.
	known []group.TopicOffsets
	// sent is what each group's coordinator has confirmed. A group whose last request failed is not in it.
	sent map[group.ID]sent
}

type sent struct {
	at        time.Time
	positions map[int32]position
}

// position is where a group is at the source, and how much of that has arrived.
type position struct {
	theirs, here model.Offset
	metadata     string
}

// followGroups carries positions until ctx ends, and notes what fails at the topic's first partition.
func (f *follower) followGroups(ctx context.Context, from source, first model.Partition) {
	c := &carrier{Standbys: f.Standbys, from: from}
	// The first looks come soon: the partitions are being compared, and a new standby is getting its records.
	for retry := 0; ; retry++ {
		_ = sleep.For(ctx, sleep.Backoff(retry, retryPause, lookInterval))
		t, err := f.topic()
		if ctx.Err() != nil || err != nil {
			return
		}
		problem := ""
		if _, err := c.carry(ctx, t); err != nil && ctx.Err() == nil {
			problem = err.Error()
		}
		f.states.note(first, func(one *state) { one.GroupsProblem = problem })
	}
}

// CarryGroups implements adminapi.Standbys.
func (s *Standbys) CarryGroups(ctx context.Context, t *metadata.Topic) error {
	from, err := s.open(t.Follows)
	if err != nil {
		return err
	}
	defer from.close()
	// Producers may have registered versions that no record has yet. The leaders report on those that records have.
	_ = s.copySchemas(ctx, t, map[int32]bool{}, time.Now())
	s.keepUpWith(ctx, from, t)
	final := &carrier{Standbys: s, from: from, isFinal: true}
	var unlisted error
	if t.Follows.Cluster != "" {
		final.known, unlisted = s.cfg.Groups.OffsetsIn(ctx, t.Name.Kafka())
	}
	isWhole, err := final.carry(ctx, t)
	if err == nil && unlisted != nil {
		err = fmt.Errorf("list the groups of the standby: %w", unlisted)
	}
	if err == nil && !isWhole {
		err = fmt.Errorf("a partition of %s does not tell how far it is", t.Name)
	}
	return err
}

// carry looks at the source once. isWhole is false when a position had to wait for its partition.
func (c *carrier) carry(ctx context.Context, t *metadata.Topic) (isWhole bool, err error) {
	found, failed := c.from.groups(ctx, c.isFinal, c.known...)
	if len(found) == 0 {
		return true, failed
	}
	// Offsets are read by the name of the topic. They are the source's if the name has its id afterwards.
	reports := c.gather(ctx, t)
	if _, err := lookUp(ctx, c.from, knownID(t, reports)); err != nil {
		return false, err
	}
	if slices.ContainsFunc(reports, func(r report) bool { return r.IsStopped }) && t.Follows.ID.IsZero() {
		return false, nil // Without the id, other records are the only sign of another topic.
	}
	now, next := time.Now(), map[group.ID]sent{}
	var mu sync.Mutex // guards next and failed
	var work errgroup.Group
	work.SetLimit(carriesMax)
	isWhole = true
	for _, g := range found {
		before := c.sent[g.Group]
		positions := positionsOf(g.Offsets, reports)
		isWhole = isWhole && len(positions) == len(g.Offsets)
		work.Go(func() error {
			var err error
			after := before
			isDue := !maps.Equal(positions, before.positions) || now.Sub(before.at) >= refreshInterval
			if len(positions) > 0 && isDue {
				after = sent{now, positions}
				r := request(t, g.Group, positions, before.positions)
				r.IsShare = g.IsShare
				err = c.cfg.Groups.Carry(ctx, r)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				return fmt.Errorf("commit for group %q: %w", string(g.Group), err)
			}
			next[g.Group] = after
			return nil
		})
	}
	err = work.Wait()
	c.sent = next
	return isWhole, cmp.Or(failed, err)
}

// positionsOf leaves out the partitions of which it is not known that their records are the source's.
func positionsOf(offsets []group.Commit, reports []report) map[int32]position {
	out := map[int32]position{}
	for _, o := range offsets {
		if o.Partition < 0 || int(o.Partition) >= len(reports) {
			continue
		}
		if r := reports[o.Partition]; r.End != nil && !r.IsUnchecked && !r.IsStopped {
			theirs := o.Offset.Offset
			out[o.Partition] = position{theirs: theirs, here: min(theirs, *r.End), metadata: o.Metadata}
		}
	}
	return out
}

func request(t *metadata.Topic, id group.ID, now, before map[int32]position) *group.CarryRequest {
	out := &group.CarryRequest{Group: id}
	for _, partition := range slices.Sorted(maps.Keys(now)) {
		p := now[partition]
		was, isKnown := before[partition]
		out.Offsets = append(out.Offsets, group.Carried{
			Commit: group.Commit{
				TopicPartition: group.TopicPartition{Topic: t.Name.Kafka(), Partition: partition},
				Offset: group.Offset{
					Offset: p.here, LeaderEpoch: model.NoEpoch, Metadata: p.metadata, TopicID: t.ID,
				},
			},
			MayRewind: isKnown && p.theirs < was.theirs,
			IsFirst:   !isKnown && p.here == p.theirs,
		})
	}
	return out
}
