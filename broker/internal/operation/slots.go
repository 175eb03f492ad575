package operation

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// What copies at the same time is bounded by bytes as well as by Limits. A replica counts with its size, up to
// largeBytes: beyond that it is a stream whose rate the budget bounds. An unknown size counts as large.
const (
	largeBytes   = 16 << 20
	bytesPerNode = 10 * largeBytes
	bytesTotal   = 50 * largeBytes
)

// A new replica also gets what producers write meanwhile, which nothing can slow. So a node begins no more moves once
// those live writes take one part in livePart of its spare bandwidth.
const livePart = 4

// inFlight is what is being copied.
type inFlight struct {
	moves int
	bytes int64
}

func (f inFlight) plus(bytes int64) inFlight { return inFlight{f.moves + 1, f.bytes + bytes} }

// slots bound the moves that copy at the same time. A move counts for each node that gets a replica, and for the leader
// that it is read from.
type slots struct {
	// taken are the partitions that a command of this step changes.
	taken  map[model.Partition]bool
	limits Limits
	toCopy func(*metadata.Partition) (int64, bool)
	total  inFlight
	byNode map[model.NodeID]inFlight
	live   liveWrites
}

// liveWrites are the bytes a second that producers write to the replicas that are being added.
type liveWrites struct {
	written        func(model.Partition) int64
	throttles      map[model.NodeID]Throttle
	sent, received map[model.NodeID]int64
	// isUsed has the nodes at which an operation copies. It may always begin one move, or another operation whose move
	// does not end would stop it.
	isUsed map[operationAt]bool
}

type operationAt struct {
	operation model.OperationID
	node      model.NodeID
}

func (w *liveWrites) put(o *metadata.Operation, adding []model.NodeID, p *metadata.Partition) {
	if w.written == nil {
		return
	}
	rate := w.written(p.ID)
	w.isUsed[operationAt{o.ID, p.Leader}] = true
	for _, id := range adding {
		w.isUsed[operationAt{o.ID, id}] = true
		w.sent[p.Leader] += rate
		w.received[id] += rate
	}
}

func (w *liveWrites) haveRoom(o *metadata.Operation, adding []model.NodeID, leader model.NodeID) bool {
	isFull := func(id model.NodeID, live int64, spare int64) bool {
		return w.isUsed[operationAt{o.ID, id}] && live >= spare/livePart
	}
	// A target keeps these writes after the move, so nothing is gained by guessing its capacity.
	isFullTarget := func(id model.NodeID) bool {
		use := w.throttles[id].Load.Received
		return use.Capacity > 0 && isFull(id, w.received[id], use.Spare())
	}
	source := w.throttles[leader]
	spare := max(source.Load.Sent.Spare(), source.GivenBytes-w.sent[leader]) // A fast link may never show its capacity.
	isFullSource := source.Load.Sent.Clients > 0 && isFull(leader, w.sent[leader], spare)
	return !isFullSource && !slices.ContainsFunc(adding, isFullTarget)
}

// newSlots counts what is under way. Moves to a fenced node hold no slot: they copy nothing, and must not hold up the
// others.
func newSlots(im *metadata.Image, obs Observations) *slots {
	s := &slots{
		limits: obs.Limits.withDefaults(),
		toCopy: obs.ToCopy,
		byNode: map[model.NodeID]inFlight{},
		taken:  map[model.Partition]bool{},
	}
	if im.MoveThrottle.Mode != metadata.ThrottleOff {
		s.live = liveWrites{
			written: obs.Written, throttles: obs.Throttles,
			sent: map[model.NodeID]int64{}, received: map[model.NodeID]int64{}, isUsed: map[operationAt]bool{},
		}
	}
	isFenced := func(id model.NodeID) bool { return !im.Unfenced(id) }
	for _, o := range im.LiveOperations() {
		for m := range o.Moves.In(metadata.MoveAdding) {
			if p := im.Partition(m.Partition); p != nil && !slices.ContainsFunc(p.Adding, isFenced) {
				s.put(o, p.Adding, p)
			}
		}
	}
	return s
}

func (s *slots) bytesOf(p *metadata.Partition) int64 {
	if s.toCopy != nil {
		if bytes, isKnown := s.toCopy(p); isKnown {
			return min(bytes, largeBytes)
		}
	}
	return largeBytes
}

func (s *slots) put(o *metadata.Operation, adding []model.NodeID, p *metadata.Partition) {
	s.live.put(o, adding, p)
	bytes := s.bytesOf(p)
	s.total = s.total.plus(bytes)
	s.byNode[p.Leader] = s.byNode[p.Leader].plus(bytes)
	for _, id := range adding {
		s.byNode[id] = s.byNode[id].plus(bytes)
	}
}

func (s *slots) isNodeFull(id model.NodeID) bool {
	used := s.byNode[id]
	return used.moves >= s.limits.MovesPerNode || used.bytes >= bytesPerNode
}

// take takes the slots of one more move, or none and reports false. Any room will do, or small replicas would keep a
// large replica waiting. So the answer is the same for all moves between the same nodes, which lanes rely on.
func (s *slots) take(o *metadata.Operation, adding []model.NodeID, p *metadata.Partition) bool {
	isClusterFull := s.total.moves >= s.limits.MovesTotal || s.total.bytes >= bytesTotal
	hasFullNode := s.isNodeFull(p.Leader) || slices.ContainsFunc(adding, s.isNodeFull)
	if isClusterFull || hasFullNode || !s.live.haveRoom(o, adding, p.Leader) {
		return false
	}
	s.put(o, adding, p)
	return true
}
