package replica

import (
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/replication"
	"github.com/ister-mq/ister/broker/internal/segment"
)

// proposalPause is the least time between an ISR proposal that did not succeed
// and the next.
const proposalPause = 50 * time.Millisecond

// ProduceResult is an accepted append: not yet durable, not yet committed.
type ProduceResult struct {
	First, Last model.Offset
	LogStart    model.Offset
	// Epoch to give to Committed.
	Epoch model.LeaderEpoch
	// Duplicate: the batch was in the log before; First and Last are where. It
	// is acknowledged like a new one, once Committed says so.
	Duplicate bool
	// HighWatermarkChanged: the append itself moved the high watermark (one
	// replica, no sync).
	HighWatermarkChanged bool
}

// Produce appends one record batch as the leader; the batch is stamped in place.
// Refusals: NOT_LEADER, LEASE_EXPIRED, NOT_ENOUGH_REPLICAS (the ISR is below min
// ISR, so nothing could be committed), BATCH_TOO_LARGE, and those of the producer's
// sequence check.
func (r *Replica) Produce(batch record.Checked, leaseValid bool, now time.Time) (ProduceResult, error) {
	return r.produce(batch, leaseValid, true, now)
}

// ProduceWeak is Produce for a producer that does not wait for the commit. As in Kafka, min ISR does not bind it. The
// batch is committed once the ISR is back, if this replica still has it then.
func (r *Replica) ProduceWeak(batch record.Checked, leaseValid bool, now time.Time) (ProduceResult, error) {
	return r.produce(batch, leaseValid, false, now)
}

func (r *Replica) produce(batch record.Checked, leaseValid, needsMinISR bool, now time.Time) (ProduceResult, error) {
	if r.role != RoleLeader {
		return ProduceResult{}, notLeader(r.id, r.Leader())
	}
	if err := r.judgeBatch(batch.Size(), leaseValid, needsMinISR); err != nil {
		return ProduceResult{}, err
	}
	header := batch.Header()
	if header.Idempotent() {
		duplicate, first, err := r.log.CheckSequence(header)
		if err != nil {
			return ProduceResult{}, err
		}
		if duplicate {
			return ProduceResult{
				First: first, Last: first + model.Offset(header.LastOffsetDelta),
				LogStart: r.log.LogStart(), Epoch: r.partition.LeaderEpoch, Duplicate: true,
			}, nil
		}
	}
	return r.appendOwn(batch, now)
}

// Resume appends a batch that Produce has just refused with UNKNOWN_PRODUCER, and so lets its producer go on from that
// sequence. The caller must know that no earlier batch is still to come: it would be refused for ever (KAFKA-15591).
func (r *Replica) Resume(batch record.Checked, now time.Time) (ProduceResult, error) {
	return r.appendOwn(batch, now)
}

// judgeProduce judges a write of any size that waits for its commit.
func (r *Replica) judgeProduce(leaseValid bool) error { return r.judgeBatch(0, leaseValid, true) }

func (r *Replica) judgeBatch(size int, leaseValid, needsMinISR bool) error {
	switch {
	case !leaseValid:
		return refusal.New(refusal.LeaseExpired, r.id.String(), "the leader has not heard from the controller for too long", "retry")
	case needsMinISR && r.leader.UnderMinISR():
		return refusal.New(refusal.NotEnoughReplicas, r.id.String(),
			fmt.Sprintf("%d replicas are in sync, fewer than min.insync.replicas", r.partition.InSync()),
			"retry; bring the missing nodes back if it stays so")
	case size > r.cfg.MaxBatchBytes:
		return refusal.New(refusal.BatchTooLarge, r.id.String(),
			fmt.Sprintf("the batch has %d bytes, at most %d are allowed", size, r.cfg.MaxBatchBytes),
			"send smaller batches, or raise max.message.bytes on the topic")
	}
	return nil
}

// Flushed says that the own log was synced, up to durable or further. It reports
// whether the high watermark moved. A completion that a truncation overtook is
// harmless: what counts is what the log itself holds durable.
func (r *Replica) Flushed(_ model.Offset, now time.Time) (highWatermarkChanged bool) {
	return r.leader != nil && r.leader.Counted(r.counted(), now)
}

// Tick lets time pass: call it with ISRProposal. It reports whether the high
// watermark moved.
func (r *Replica) Tick(now time.Time) (highWatermarkChanged bool) {
	return r.leader != nil && r.leader.Tick(now)
}

// IsSettled reports that Tick and ISRProposal need not be called until the next append, fetch or assignment.
func (r *Replica) IsSettled() bool { return r.leader == nil || r.leader.IsSettled() }

// KnowsEpochs reports that a leader was assigned these epochs of some nodes. Other roles need none.
func (r *Replica) KnowsEpochs(nodes []model.NodeID, epochs map[model.NodeID]model.NodeEpoch) bool {
	differs := func(id model.NodeID) bool { return r.leader.Eligible()[id] != epochs[id] }
	return r.leader == nil || !slices.ContainsFunc(nodes, differs)
}

// AwaitLeases tells a replica that begins to lead an epoch how long the leases of the other nodes may last.
func (r *Replica) AwaitLeases(leaseOf func(model.NodeID) time.Duration, now time.Time) {
	if r.leader != nil {
		r.leader.AwaitLeases(leaseOf, now)
	}
}

// IsLeaseAwaited reports that this replica leads, and an earlier leader may still answer by its lease.
func (r *Replica) IsLeaseAwaited(now time.Time) bool {
	return r.leader != nil && r.leader.IsLeaseAwaited(now)
}

// Excuse tells a leader of a time in which its own process did not run, which is no lag of its followers.
func (r *Replica) Excuse(stall time.Duration, now time.Time) {
	if r.leader != nil {
		r.leader.Excuse(stall, now)
	}
}

// Committed reports whether the record at last, appended under epoch by this
// node, is committed: then and only then may it be acknowledged. It is refused
// with NOT_LEADER once another node may have led since: the record may then be
// gone or another one be in its place, and the outcome is unknown.
func (r *Replica) Committed(last model.Offset, epoch model.LeaderEpoch) (bool, error) {
	if replication.PlantStaleEpochAck {
		return r.HighWatermark() > last, nil
	}
	if !r.Led(epoch) {
		return false, notLeader(r.id, r.Leader())
	}
	return r.leader.HighWatermark() > last, nil
}

// Led reports whether this node leads, and has done so since epoch without another node
// in between: what was read from it in that epoch is still where it was.
func (r *Replica) Led(epoch model.LeaderEpoch) bool {
	return r.role == RoleLeader && epoch >= r.leadingSince && epoch <= r.partition.LeaderEpoch
}

// FetchFrom is where a follower stands. Offset is the end of its log, and is
// durable there when the topic syncs before ack.
type FetchFrom struct {
	Node             model.NodeID
	NodeEpoch        model.NodeEpoch
	LeaderEpoch      model.LeaderEpoch
	Offset           model.Offset
	LastFetchedEpoch model.LeaderEpoch // of its last record; NoEpoch when it has none
	MaxBytes         int
	// Stored is what the remote store has of the partition, or nil.
	Stored *metadata.Head
	// LogStart is that of the follower. With KeepsOwnStart it does not take the leader's over.
	LogStart      model.Offset
	KeepsOwnStart bool
	// SkipTo has a follower below it start anew there, since the records before are in the remote store. 0: none.
	SkipTo model.Offset
}

// FetchData is a leader's answer. LeaderEpoch, From and FromEpoch repeat the
// request: a follower uses them to drop an answer that it no longer waits for.
type FetchData struct {
	LeaderEpoch   model.LeaderEpoch
	From          model.Offset
	FromEpoch     model.LeaderEpoch
	HighWatermark model.Offset
	// LogStart of the leader. Above From, or where the two logs share nothing, the follower
	// starts anew there. Producers is what the deleted records say of idempotent producers
	// then; nil when that is nothing, and from leaders of earlier releases.
	LogStart  model.Offset
	Producers []byte
	// Diverging: the follower's log is no prefix of the leader's; it truncates
	// to the end of DivergingEpoch, at most DivergingEnd, and asks again.
	Diverging      bool
	DivergingEpoch model.LeaderEpoch
	DivergingEnd   model.Offset
	Batches        []byte
	// Origin is how old the batches are. With Producers, its Age is how long those have been idle.
	Origin segment.Origin
	// HighWatermarkChanged: this fetch moved the leader's high watermark, so
	// waiters and consumers may go on. Not for the wire.
	HighWatermarkChanged bool
}

// LeaderFetch answers a follower: it notes its progress and returns batches up
// to the log end. Refusals: NOT_LEADER, FENCED_LEADER_EPOCH (the follower's
// metadata is older), UNKNOWN_LEADER_EPOCH (it is newer), STALE_NODE_EPOCH,
// INELIGIBLE_REPLICA (no replica by the metadata known here: retry).
func (r *Replica) LeaderFetch(f FetchFrom, now time.Time) (FetchData, error) {
	if err := r.judgeFetch(f); err != nil {
		return FetchData{}, err
	}
	return r.answerFetch(r.log, f, now)
}

// answerFetch answers a fetch that was not refused. own is the replica's log, which a test can change between reads.
func (r *Replica) answerFetch(own replication.Epochs, f FetchFrom, now time.Time) (FetchData, error) {
	verdict, divergence, start := r.judgeLog(own, f)
	d := FetchData{LeaderEpoch: f.LeaderEpoch, From: f.Offset, FromEpoch: f.LastFetchedEpoch, LogStart: start}
	if f.Offset < f.SkipTo && f.SkipTo <= r.log.LogEnd() {
		verdict, d.LogStart = replication.TooOld, max(d.LogStart, f.SkipTo)
	}
	switch verdict {
	case replication.TooOld:
		d.Producers, d.Origin.Age = r.log.ProducersBefore(d.LogStart), r.log.ProducersIdle(d.LogStart)
		if plantMoveWithoutProducers && f.Offset < f.SkipTo {
			d.Producers = nil
		}
	case replication.Diverges:
		d.Diverging, d.DivergingEpoch, d.DivergingEnd = true, divergence.Epoch, divergence.End
		// The follower may have to start anew.
		d.Producers, d.Origin.Age = r.log.ProducersBefore(d.LogStart), r.log.ProducersIdle(d.LogStart)
	case replication.Prefix:
		d.HighWatermarkChanged = r.leader.Fetched(f.Node, f.NodeEpoch, f.Offset, now)
		r.leader.Starts(f.Node, f.LogStart, f.KeepsOwnStart)
		if f.Offset < r.log.LogEnd() && f.MaxBytes > 0 {
			var err error
			if d.Batches, err = r.log.Read(f.Offset, f.MaxBytes, r.log.LogEnd(), true); err != nil {
				return d, fmt.Errorf("read %s for node %d: %w", r.id, f.Node, err)
			}
			d.Origin = r.log.OriginAt(f.Offset)
		}
	}
	d.HighWatermark = r.leader.HighWatermark()
	return d, nil
}

// judgeLog compares a follower's log with the own one, and returns the log start to tell it. All results hold for the
// same log start. A deletion runs without the caller's lock, and a verdict from one start with another start in the
// answer would restart the follower below its high watermark, or without its producers. So the comparison is repeated
// if the start has moved, which it does at most twice while the caller holds the lock.
func (r *Replica) judgeLog(
	own replication.Epochs, f FetchFrom,
) (replication.Verdict, replication.Divergence, model.Offset) {
	for {
		start := own.LogStart()
		verdict, divergence := replication.Judge(own, f.Offset, f.LastFetchedEpoch)
		if verdict == replication.Diverges && divergence.Epoch == model.NoEpoch && f.Offset == start {
			verdict, divergence = f.judgeByStore(divergence)
		}
		told := start
		if verdict == replication.Prefix {
			told = r.StartFor(f.Offset)
		}
		if own.LogStart() == start {
			return verdict, divergence, told
		}
	}
}

func (r *Replica) judgeFetch(f FetchFrom) error {
	mine := r.LeaderEpoch()
	switch {
	case r.partition == nil || !model.HasNode(r.partition.Replicas, r.cfg.Self):
		return notLeader(r.id, r.Leader())
	case f.LeaderEpoch < mine:
		return refusal.New(refusal.FencedLeaderEpoch, r.id.String(),
			fmt.Sprintf("leader epoch is %d, got %d", mine, f.LeaderEpoch), "wait for newer metadata")
	case f.LeaderEpoch > mine:
		return refusal.New(refusal.UnknownLeaderEpoch, r.id.String(),
			fmt.Sprintf("leader epoch %d is not known here yet, only %d", f.LeaderEpoch, mine), "retry")
	case r.role != RoleLeader:
		return notLeader(r.id, r.Leader())
	case f.Node == r.cfg.Self || !model.HasNode(r.partition.Replicas, f.Node):
		return refusal.New(refusal.IneligibleReplica, r.id.String(),
			fmt.Sprintf("node %d is no follower by the metadata known here", f.Node), "retry")
	case f.NodeEpoch < r.leader.KnownEpoch(f.Node):
		return refusal.New(refusal.StaleNodeEpoch, r.id.String(),
			fmt.Sprintf("node %d has fetched at epoch %d, got %d", f.Node, r.leader.KnownEpoch(f.Node), f.NodeEpoch), "register again")
	case f.LastFetchedEpoch > f.LeaderEpoch || f.Offset < 0:
		return refusal.New(refusal.InvalidArgument, r.id.String(),
			fmt.Sprintf("node %d asks from offset %d after epoch %d in leader epoch %d", f.Node, f.Offset, f.LastFetchedEpoch, f.LeaderEpoch), "")
	}
	return nil
}

// ISRProposal is the ISR change that the leader wants now. At most one is in
// flight: call ISRProposalDone with its outcome. To be asked for after each
// fetch, and at least each LagMax/2.
func (r *Replica) ISRProposal(now time.Time) (metadata.ISRChange, bool) {
	if r.leader == nil {
		return metadata.ISRChange{}, false
	}
	r.leader.RequireStart(max(r.log.LogStart(), r.deleting))
	p, ok := r.leader.Propose(now)
	if !ok {
		return metadata.ISRChange{}, false
	}
	change := metadata.ISRChange{Partition: r.id, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
	for _, m := range p.ISR {
		change.ISR = append(change.ISR, metadata.ISRMember{Node: m.Node, Epoch: m.Epoch})
	}
	return change, true
}

// MayBeInSync reports whether the controller may have a follower of this leader in the ISR.
func (r *Replica) MayBeInSync(node model.NodeID) bool {
	return r.leader != nil && r.leader.MayBeInSync(node)
}

// ISRProposalDone takes the outcome of a proposal: the partition as the
// controller now has it, or why not. Whatever the error says, the additions stay
// counted until the partition epoch moves: the request may still be accepted. It
// reports whether the high watermark moved.
func (r *Replica) ISRProposalDone(change metadata.ISRChange, state *metadata.Partition, err error, now time.Time) (highWatermarkChanged bool) {
	if r.leader == nil {
		return false
	}
	newer := err == nil && state != nil && state.LeaderEpoch == r.partition.LeaderEpoch && state.PartitionEpoch > r.partition.PartitionEpoch
	if !newer { // or newer metadata was here first
		p := replication.Proposal{LeaderEpoch: change.LeaderEpoch, PartitionEpoch: change.PartitionEpoch}
		return r.leader.Failed(p, proposalPause, now)
	}
	before := r.leader.HighWatermark()
	r.partition = state
	r.leader.Assign(r.assignment(r.leader.Eligible()), now)
	return r.leader.HighWatermark() != before
}

// Read returns whole batches below the high watermark for a consumer, from the
// one that holds from, about maxBytes of them (at least one). Empty when from is
// not yet committed. Refusals: NOT_LEADER, OFFSET_OUT_OF_RANGE.
func (r *Replica) Read(from model.Offset, maxBytes int) ([]byte, error) {
	switch {
	case r.role != RoleLeader:
		return nil, notLeader(r.id, r.Leader())
	case from < r.log.LogStart() || from > r.log.LogEnd():
		return nil, refusal.New(refusal.OffsetOutOfRange, r.id.String(),
			fmt.Sprintf("offset %d is not within %d to %d", from, r.log.LogStart(), r.log.LogEnd()), "start from the earliest or latest offset")
	case from >= r.leader.HighWatermark():
		return nil, nil
	}
	return r.log.ReadRecordsInto(nil, from, maxBytes, r.leader.HighWatermark(), true)
}

// LatestOffset is the high watermark for ListOffsets. Refused with
// OFFSET_NOT_AVAILABLE after an election until it has reached the start of the
// leader's epoch, since it could go back otherwise (KIP-207).
func (r *Replica) LatestOffset() (model.Offset, error) {
	if r.role != RoleLeader {
		return 0, notLeader(r.id, r.Leader())
	}
	latest, ok := r.leader.Latest()
	if !ok {
		return 0, refusal.New(refusal.OffsetNotAvailable, r.id.String(), "the new leader does not know the latest offset yet", "retry")
	}
	return latest, nil
}

// DeleteTo advances the leader's log start, at most to the high watermark. Followers take it over
// from their fetches. It may lie inside a batch: then a follower that starts anew is given that one whole, and
// its log begins there for a moment.
func (r *Replica) DeleteTo(off model.Offset) error {
	if r.role != RoleLeader {
		return notLeader(r.id, r.Leader())
	}
	return r.DropLocal(off)
}

// ReplicaProgress is how far a follower is, as its leader sees it.
type ReplicaProgress struct {
	Node         model.NodeID
	LogEnd       model.Offset // durable there when FlushSync; 0 when not Known
	LeaderLogEnd model.Offset
	Known        bool // it asked under this leader epoch
	InISR        bool
	CaughtUp     bool
}

// Progress lists the followers as the leader sees them, by node id; nil when
// not leading.
func (r *Replica) Progress(now time.Time) []ReplicaProgress {
	if r.leader == nil {
		return nil
	}
	var out []ReplicaProgress
	for _, p := range r.leader.Progress(now) {
		out = append(out, ReplicaProgress{
			Node: p.Node, LogEnd: p.End, LeaderLogEnd: r.log.LogEnd(), Known: p.Known, InISR: p.InISR, CaughtUp: p.KeepsUp,
		})
	}
	return out
}

// Slowest is the replica that the high watermark waits for; false when not leading.
func (r *Replica) Slowest(now time.Time) (replication.Slowest, bool) {
	if r.leader == nil {
		return replication.Slowest{}, false
	}
	return r.leader.Slowest(now), true
}

// Replicated is replication.Leader.Replicated, and the high watermark when not leading.
func (r *Replica) Replicated(now time.Time, excused []model.NodeID) model.Offset {
	if r.leader == nil {
		return r.watermark
	}
	return r.leader.Replicated(now, excused)
}

// IsUnderMinISR reports that this replica leads, and can commit nothing.
func (r *Replica) IsUnderMinISR() bool { return r.leader != nil && r.leader.UnderMinISR() }

// IsBlocked reports that this replica leads, and that no commit is in sight.
func (r *Replica) IsBlocked(now time.Time) bool { return r.leader != nil && r.leader.IsBlocked(now) }

// SetLagMax changes Config.LagMax, also for the present leader epoch.
func (r *Replica) SetLagMax(lagMax time.Duration) {
	r.cfg.LagMax = lagMax
	if r.leader != nil {
		r.leader.SetLagMax(lagMax)
	}
}

// Describe is String and, when leading, the view of the followers.
func (r *Replica) Describe(now time.Time) string {
	if r.leader == nil {
		return r.String()
	}
	return r.String() + " | " + r.leader.Describe(now)
}
