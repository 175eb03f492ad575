package operation

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/timeleft"
)

// Copy is a replica that is being added.
type Copy struct {
	Partition model.Partition
	Node      model.NodeID
}

// Copying is how a copy has gone on so far, by what was reported.
type Copying struct {
	Since      time.Time // when it was first seen
	ProgressAt time.Time // when it last got nearer, or had to wait for others
	Bytes      int64
	LogEnd     model.Offset
	meter      timeleft.Meter
}

// Rate is its present speed in bytes per second; 0 while that is unknown.
func (c Copying) Rate() int64 {
	rate, _ := c.meter.BytesPerSecond()
	return rate
}

// TrackCopies brings what is known of the copies under way up to date. Giving are the nodes
// that give data to some replica at present: who waits there for its turn does not stall.
func TrackCopies(
	before map[Copy]Copying, im *metadata.Image, progress func(*metadata.Partition, model.NodeID) ReplicaProgress,
	giving map[model.NodeID]bool, now time.Time,
) map[Copy]Copying {
	out := make(map[Copy]Copying, len(before))
	for _, o := range im.LiveOperations() {
		for m := range o.Moves.In(metadata.MoveAdding) {
			p := im.Partition(m.Partition)
			if p == nil {
				continue
			}
			for _, id := range p.Adding {
				at := Copy{p.ID, id}
				got := progress(p, id)
				c, known := before[at]
				if !known {
					c = Copying{Since: now, ProgressAt: now}
				}
				if c.Bytes != got.Bytes || c.LogEnd != got.LogEnd || giving[p.Leader] {
					c.ProgressAt = now
				}
				c.Bytes, c.LogEnd = got.Bytes, got.LogEnd
				c.meter = c.meter.Note(now, timeleft.Bytes(got.Bytes), im.MoveThrottle.BytesPerSecond)
				out[at] = c
			}
		}
	}
	return out
}

// Waits says for each unfinished move of an operation why it does not go on at present. Moves
// that go on are missing.
func Waits(im *metadata.Image, o *metadata.Operation, obs Observations) map[model.Partition]string {
	v := &mover{image: im, slots: newSlots(im, obs), op: o, obs: obs}
	out := map[model.Partition]string{}
	for m := range o.Moves.All() {
		if m.State.Done() || !drives(o.Kind) {
			continue
		}
		switch next := v.next(m); {
		case next.wait != nil:
			out[m.Partition] = next.wait.message
		case next.command == nil && m.State == metadata.MovePlanned:
			out[m.Partition] = "other moves come first: so many copy at the same time"
		case next.command == nil && m.State == metadata.MoveSwitched:
			out[m.Partition] = "a node is about to give up its copy"
		}
	}
	return out
}
