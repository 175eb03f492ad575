package dataplane

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/tiering"
	"github.com/ister-mq/ister/internal/leaf/parallel"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// Each replica of a tiered partition has a log start of its own. Once tiering is off, the partition's log start is that
// of its leader, and would rise whenever a replica with a later log start became the leader. The leader therefore asks
// all replicas at once, and deletes up to the latest start. The leader does so while the purge of the topic's remote
// objects is pending, since a pending purge survives restarts and elections.

// methodStarts is the peer call that asks for the log starts of replicas.
const methodStarts = "data.starts"

type startsQuestion struct {
	// Revision is that of the asker's image. A replica that is behind it may still be deleting.
	Revision   model.Revision    `json:"revision"`
	Partitions []model.Partition `json:"partitions"`
}

// unknownStart is the answer of a replica for which tiering.StartToShare is not known.
const unknownStart model.Offset = -1

func isUnsure(head *metadata.Head) bool { return head != nil && head.Unsure }

// agreement records the leader epoch and the latest purge at the time when a leader learned all replicas' log starts.
type agreement struct {
	epoch  model.LeaderEpoch
	purges string
}

func (nt *Tiering) agreeLoop() {
	agreed := map[*local]agreement{}
	var seen *metadata.Image
	var left map[model.TopicID]bool
	for range sleep.Every(nt.ctx, tickInterval) {
		im := nt.reconciled()
		if im != seen {
			seen, left = im, im.MayHaveLeftStore()
		}
		if len(left) == 0 {
			clear(agreed)
			continue
		}
		self, _ := nt.control.Self()
		due, latest := map[*local]agreement{}, im.Tier.Purges[len(im.Tier.Purges)-1]
		for _, l := range nt.host.snapshot() {
			state := im.Partition(l.id)
			if !left[l.id.Topic] || state == nil || state.Leader != self || len(state.Replicas) == 1 ||
				!l.leads.Load() || isUnsure(im.Head(l.id)) {
				continue
			}
			if now := (agreement{state.LeaderEpoch, latest}); agreed[l] != now {
				due[l] = now
			}
		}
		for _, l := range nt.agreeOnStarts(im, self, due) {
			agreed[l] = due[l]
		}
	}
}

// agreeOnStarts returns the replicas whose log start holds whichever replica leads next.
func (nt *Tiering) agreeOnStarts(im *metadata.Image, self model.NodeID, due map[*local]agreement) (done []*local) {
	locals := slices.SortedFunc(maps.Keys(due), func(a, b *local) int { return a.id.Compare(b.id) })
	asked := map[model.NodeID][]model.Partition{}
	for _, l := range locals {
		for _, id := range im.Partition(l.id).ISR {
			if id != self {
				asked[id] = append(asked[id], l.id)
			}
		}
	}
	starts, isOpen := map[model.Partition]model.Offset{}, map[model.Partition]bool{}
	for _, node := range slices.Sorted(maps.Keys(asked)) {
		var answer []model.Offset
		ids := asked[node]
		isAnswered := im.Unfenced(node) &&
			nt.host.call(nt.ctx, node, methodStarts, startsQuestion{im.Revision, ids}, &answer) == nil &&
			len(answer) == len(ids)
		for i, id := range ids {
			if isAnswered && answer[i] != unknownStart {
				starts[id] = max(starts[id], answer[i])
			} else {
				isOpen[id] = true
			}
		}
	}
	// All followers are told first, since a deletion below can wait seconds for a silent one.
	for _, l := range locals {
		if l.repeatStart() {
			isOpen[l.id] = true
		}
	}
	isDone := make([]bool, len(locals))
	parallel.Each(openParallel, len(locals), func(i int) {
		l := locals[i]
		log, _ := l.committed()
		// The leader's own log start matters if tiering is on again and the remote log (the head) begins earlier.
		latest := max(starts[l.id], l.startToShare())
		// Tiering may have come on since im. A follower that has no head yet then takes over the start up to which this
		// leader has freed its disk, and answers with it. The newest head knows that the store has those records.
		latest, isKnown := tiering.StartToShare(latest, l.head(), false)
		isDone[i] = log != nil && !isOpen[l.id] && isKnown
		isBehind := log != nil && latest > earliest(log.LogStart(), l.head())
		if (isBehind || l.isAheadAt(latest)) && nt.host.DeleteBefore(l.id, due[l].epoch, latest) != nil {
			isDone[i] = false
		}
	})
	for i, l := range locals {
		if isDone[i] {
			done = append(done, l)
		}
	}
	return done
}

// repeatStart tells the log start again to the followers that start earlier, and reports whether there are any. They
// ignore it for as long as their image has a head, and an idle follower does not ask again.
func (l *local) repeatStart() (isRepeated bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.serving(model.NoEpoch) != nil || l.head() != nil {
		return false
	}
	for _, f := range l.follows {
		if f.position.LogStart < l.replica.StartFor(f.position.Offset) {
			f.isAwaited.Store(true)
			f.session.mark(f, true)
			isRepeated = true
		}
	}
	return isRepeated
}

// isAheadAt reports that this leader's log begins at start, and that of an electable replica earlier. It is false
// during a deletion, which already waits for those replicas.
func (l *local) isAheadAt(start model.Offset) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.serving(model.NoEpoch) != nil || l.head() != nil || start == 0 || start != l.replica.LogStart() {
		return false
	}
	_, isDeleting := l.replica.Deletion()
	lag := l.laggards(start)
	return !isDeleting && (lag.inSync || lag.eligible != model.NoNode)
}

// answerStarts gives the log start of each replica, or 0 where the store has the records before it.
func (nt *Tiering) answerStarts(_ context.Context, _ peer.Identity, body json.RawMessage) (any, error) {
	var q startsQuestion
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, err
	}
	if own := nt.reconciled().Revision; own < q.Revision {
		return nil, fmt.Errorf("this node is at revision %d, got %d", own, q.Revision)
	}
	starts := make([]model.Offset, len(q.Partitions))
	for i, id := range q.Partitions {
		if l := nt.host.local(id); l != nil {
			starts[i] = l.startToShare()
		}
	}
	return starts, nil
}

func (l *local) startToShare() model.Offset {
	l.own() // A deletion that is under way ends first.
	defer l.mu.Unlock()
	if l.log == nil || l.dropped {
		return 0
	}
	start, isKnown := tiering.StartToShare(l.log.LogStart(), l.head(), l.condition.state.Suspect())
	if !isKnown {
		return unknownStart
	}
	return start
}
