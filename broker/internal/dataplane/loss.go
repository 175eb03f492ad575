package dataplane

import (
	"fmt"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/telemetry"
)

// opening is what is known of a log from outside its directory, when it is opened.
type opening struct {
	// newest is the partition's leader epoch. No checksum covers the epoch of a batch, so a later one is damage.
	newest model.LeaderEpoch
	// committed is an offset that the log is known to have reached durably.
	committed model.Offset
	// floor is an offset before which the log need not have records: they are deleted, or in the remote store.
	floor model.Offset
	// isFloorBinding says that no cause can have moved the log start beyond floor.
	isFloorBinding bool
	// isLossAccepted says that a person has elected this replica with whatever is left of its log.
	isLossAccepted bool
	// isDirDurable says that makeLogDirs has made the directory.
	isDirDurable bool
	// checkpointed is the high watermark that the replica is known to have had.
	checkpointed model.Offset
}

// openingOf gathers it.
func (r *reconciler) openingOf(im *metadata.Image, l *local) opening {
	p := r.plane
	state := im.Partition(l.id)
	isStarting := !p.ready.Load()
	o := opening{newest: state.LeaderEpoch, committed: l.held, floor: state.LogStart, checkpointed: r.marks[l.id]}
	// A topic that does not sync may lose its tail with the power. The registration has then given up the place
	// in the ISR.
	if l.settings.Load().flushSync || isStarting && p.clean {
		o.committed = max(o.committed, o.checkpointed)
	}
	if head := im.Head(l.id); head != nil && !head.Unsure {
		o.floor = max(o.floor, head.End)
		// Earlier releases may have recorded a start that came from lost files. It shows here, since a replica deletes
		// nothing that is not in the store. Only the first image is sure to be newer than the log, and with a single
		// replica there is nowhere to get the records from.
		o.isFloorBinding = isStarting && !p.restored.Load() && !head.IsEmpty() && len(state.Replicas) > 1
	}
	return o
}

// loss is the error for a log that lacks records. Its files stay as they are, so that the missing ones can be put back,
// until another node leads with a whole log or a person accepts the loss.
type loss struct {
	reason    string // what was found first
	holes     []segment.Hole
	epoch     model.LeaderEpoch // of the last readable batch
	end       model.Offset
	isEndLost bool

	// local.mu guards the rest. wholeLeader is nil until a leader has said that its log is whole.
	wholeLeader *wholeLeader
	isAccepted  bool
}

// wholeLeader is what the leader of an epoch has said of its log.
type wholeLeader struct {
	epoch model.LeaderEpoch
	start model.Offset
}

// holesNamed bounds the holes that a message lists.
const holesNamed = 5

// Error implements error.
func (s *loss) Error() string {
	var lacks []string
	for _, hole := range s.holes[:min(len(s.holes), holesNamed)] {
		lacks = append(lacks, fmt.Sprintf("offsets %d to %d", hole.From, hole.To-1))
	}
	if more := len(s.holes) - holesNamed; more > 0 {
		lacks = append(lacks, fmt.Sprintf("%d more ranges", more))
	}
	if s.isEndLost {
		lacks = append(lacks, fmt.Sprintf("what it held from offset %d on", s.end))
	}
	if len(lacks) == 0 {
		return s.reason
	}
	return fmt.Sprintf("the log lacks %s (%s)", strings.Join(lacks, " and "), s.reason)
}

// lacks is how many offsets the holes have.
func (s *loss) lacks() (n int64) {
	for _, hole := range s.holes {
		n += int64(hole.To - hole.From)
	}
	return n
}

// isDue reports that the files may be changed now.
func (s *loss) isDue() bool { return s.isAccepted || s.wholeLeader != nil }

// openWhole opens a log that has every record which it must have. One that lacks some is salvaged if they are all
// below the floor or if the loss is accepted, and gives a *loss otherwise.
func (p *Plane) openWhole(id model.Partition, cfg segment.Config, o opening) (*segment.Log, segment.Recovery, error) {
	for isSalvaged := false; ; isSalvaged = true {
		log, recovery, err := segment.Open(cfg)
		var reason string
		var unexplained []segment.Hole
		switch {
		case refusal.Is(err, refusal.ReplicaQuarantined):
			reason = fmt.Sprintf("%s, at offset %d of %s", recovery.Reason, recovery.Offset, recovery.Segment)
		case err != nil:
			return nil, recovery, fmt.Errorf("open log %s: %w", id, err)
		case recovery.LastEpoch > o.newest:
			reason = fmt.Sprintf("it holds leader epoch %d, but %d is the newest there was", recovery.LastEpoch, o.newest)
		case o.isFloorBinding && recovery.LogStart > o.floor:
			reason = "it starts after the end of the remote store"
			unexplained = []segment.Hole{{From: o.floor, To: recovery.LogStart}}
		default:
			return log, recovery, nil
		}
		if log != nil {
			_ = log.Close(false) // Nothing was appended.
		}
		remains, err := segment.Inspect(cfg, recovery, o.newest)
		if err != nil {
			return nil, recovery, fmt.Errorf("inspect log %s: %w", id, err)
		}
		remains.IsEndLost = remains.IsEndLost || remains.End < o.committed
		if isSalvaged || !o.isLossAccepted && !remains.IsWholeFrom(o.floor) {
			return nil, recovery, &loss{
				reason: reason, holes: append(unexplained, remains.Holes...),
				epoch: remains.LastEpoch, end: remains.End, isEndLost: remains.IsEndLost,
			}
		}
		if err := remains.Salvage(o.floor); err != nil {
			return nil, recovery, fmt.Errorf("salvage log %s: %w", id, err)
		}
		// The salvage may have found more damage than was known before.
		lost := loss{reason: reason, holes: remains.Holes, end: remains.End, isEndLost: remains.IsEndLost}
		p.log(telemetry.ReplicaSalvaged{Partition: id, Reason: lost.Error(), IsLossAccepted: o.isLossAccepted})
	}
}

// noteLoss takes a replica offline for what its log lacks. Under mu, for reconcile only.
func (l *local) noteLoss(lost *loss) {
	if l.loss == nil {
		l.plane.log(telemetry.ReplicaOffline{Partition: l.id, Reason: "open", Err: lost})
		l.reopenedAt = time.Time{} // Only a repair that has failed needs a pause.
	}
	l.loss, l.offline = lost, lost
	l.condition = condition{state: metadata.CopyIncomplete, epoch: lost.epoch, end: lost.end, why: lost.Error()}
}
