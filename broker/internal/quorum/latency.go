package quorum

import (
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// On slow links no vote would come back within raft's election timeout, and the term would not even grow, since a
// pre-vote comes first. So the timeouts also grow by the round trip to the members that this one depends on: the
// nearest majority, and its leader. A slow member that no majority needs delays no election.

// RoundTrips tells how long a message to a member and its response take, and whether the member answers at present.
type RoundTrips func(Member) (roundTrip time.Duration, isAnswering bool)

// RoundTrip is the round trip that raft's timeouts allow for at present. It is zero on a fast network.
func (q *Quorum) RoundTrip() time.Duration { return q.timers.get().links.roundTrip }

// SyncTime is how long this member's disk takes to store an entry. It is zero for a fast disk.
func (q *Quorum) SyncTime() time.Duration { return q.store.syncTime() }

// snapshotPauseMax is how long the bytes of a snapshot may pause. TCP waits a round trip whenever its window is full.
func (q *Quorum) snapshotPauseMax() time.Duration {
	if _, latest := q.configurations.lastTwo(); q.started.Load() == nil || latest.index == 0 {
		return messageTimeout // A new member has measured no round trip.
	}
	return ioTimeout + 2*q.RoundTrip()
}

// neededRoundTrip is the round trip within which a majority of the voters and the leader answer this member. If no
// majority answers, it is the longest that is known of any voter.
func neededRoundTrip(members []Member, self, leader model.NodeID, measured RoundTrips) time.Duration {
	var answering []time.Duration
	var toLeader, longest time.Duration
	voters := 0
	for _, m := range members {
		if !m.Voter {
			continue
		}
		voters++
		roundTrip, isAnswering := time.Duration(0), true
		if m.Node != self {
			roundTrip, isAnswering = measured(m)
		}
		longest = max(longest, roundTrip)
		if !isAnswering {
			continue
		}
		answering = append(answering, roundTrip)
		if m.Node == leader {
			toLeader = roundTrip
		}
	}
	if len(answering) <= voters/2 {
		return longest
	}
	slices.Sort(answering)
	return max(answering[voters/2], toLeader)
}

// latency is what raft's timeouts allow for. The zero value is a fast network.
type latency struct {
	roundTrip time.Duration
	// standsFirst gives this voter a shorter election timeout than the others. Votes are on their way for so long that
	// random timeouts alone would split them again and again.
	standsFirst bool
}

// measureLatency is the latency that follows the one in force.
func (q *Quorum) measureLatency(inForce latency, leader model.NodeID) latency {
	members, err := q.Members()
	if err != nil || q.cfg.RoundTrips == nil {
		return inForce
	}
	self := q.cfg.Self.Node
	roundTrip := steady(inForce.roundTrip, neededRoundTrip(members.All, self, leader, q.cfg.RoundTrips))
	if roundTrip == 0 {
		return latency{}
	}
	goesBefore := func(m Member) bool {
		_, isAnswering := q.cfg.RoundTrips(m)
		return m.Voter && m.Node < self && m.Node != leader && isAnswering
	}
	return latency{roundTrip: roundTrip, standsFirst: !slices.ContainsFunc(members.All, goesBefore)}
}

// electionExtra is added to the election timeout. A candidate waits between once and twice that timeout, so the voter
// that stands first has asked again before any other does.
func (l latency) electionExtra() time.Duration {
	if l.standsFirst {
		return 2 * l.roundTrip
	}
	return 5 * l.roundTrip
}

// steady keeps the round trip in force unless the measured one differs by a quarter, so that jitter changes nothing.
func steady(inForce, measured time.Duration) time.Duration {
	if (measured - inForce).Abs() <= inForce/4 {
		return inForce
	}
	return measured
}
