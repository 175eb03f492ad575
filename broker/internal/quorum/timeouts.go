package quorum

import "time"

// The timeouts on fast machines and links.
const (
	// silenceTimeout is how long a follower waits for its leader. Only the failover from a silent controller takes that
	// long, since a killed one is found by its refused port.
	silenceTimeout = 700 * time.Millisecond
	// desertedTimeout is how long a leader waits for a majority that refuses connections. Until it steps down it takes
	// proposals, whose outcome stays unknown.
	desertedTimeout = 200 * time.Millisecond
	// electionTimeout is the least time between two attempts to be elected.
	electionTimeout = 250 * time.Millisecond
	// heartbeatTimeout paces the leader, which sends five to ten heartbeats in this time.
	heartbeatTimeout = 250 * time.Millisecond
)

// timeouts is what the timeouts of a member depend on.
type timeouts struct {
	factor int // see patience.go; at least 1
	links  latency
	sync   time.Duration // of this member's disk; zero if it is fast
}

func (t timeouts) times(usual time.Duration) time.Duration { return time.Duration(t.factor) * usual }

// heartbeats is raft's HeartbeatTimeout on a leader. Heartbeats go one at a time.
func (t timeouts) heartbeats() time.Duration { return t.times(heartbeatTimeout) + 2*t.links.roundTrip }

// silence is how long a follower waits for its leader.
func (t timeouts) silence() time.Duration { return t.times(silenceTimeout) + 3*t.links.roundTrip }

// turn is how much longer each voter waits than the one before it, so that they do not split the vote. It exceeds the
// time by which their latest heartbeats can differ.
func (t timeouts) turn() time.Duration { return t.heartbeats() / 4 }

// leaderPatience is how many times as long a leader waits for a majority as a follower waits for it. Nothing rests on
// a leader's stepping down (decision 37), and it is needless unless the others elect a successor.
const leaderPatience = 2

// isolation is how long a leader waits for a majority.
func (t timeouts) isolation() time.Duration { return leaderPatience * t.silence() }

// election is the least time between two attempts to be elected.
func (t timeouts) election() time.Duration {
	return t.times(electionTimeout) + t.links.electionExtra() + t.sync
}

// transfer is how long a leader waits for its successor to catch up, and then to ask for votes.
func (t timeouts) transfer() time.Duration { return t.election() + 2*t.sync }
