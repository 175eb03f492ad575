package bandwidth

import "time"

// These are all constants of the package. The model in drawn_test.go shows what a change does to latency and to the
// time of a copy. Most of them trade one for the other.

// Shares.
const (
	// floorPart is what background work may always have, as a part of the clients' rate: a fifth of the whole. So it
	// ends on a saturated broker too.
	floorPart = 0.25
	// floorMin, in bytes a second, is the floor beside very few writes. An operator can set no lower throttle.
	floorMin = 64 << 10
	// provenPart of the rate that work has lately had without harm is the floor beside few clients, as on a broker that
	// returns. That rate fades within provenKept, in case the link has narrowed.
	provenPart, provenKept = 0.15, 10 * time.Second
	// replicaWeight is the share of a class of replicas, where replays and uploads have 1 each. Until a replica is in
	// sync, its partition survives one failure less.
	replicaWeight = 3
	// usablePart of a capacity, or of what was carried when a queue built, is the limit. The rest lets the queue drain.
	usablePart = 0.9
	// lightTimes is the multiple of the clients' rate from which background work finds their load light.
	lightTimes = 5
	// burstTimes bounds what stays reserved for clients that have slowed, as a multiple of their latest rate. A queue
	// that costs them more is being drained anyway, so they have ended a burst.
	burstTimes = 1.5
)

// Turns.
const (
	// TurnMin, in bytes, is the least that is worth a round trip.
	TurnMin = 8 << 10
	// batchGuess, in bytes, is the batch of a flow that has sent none yet. It is the most that Kafka takes by default.
	batchGuess = 1 << 20
	// freshMax, in bytes, bounds what a Chase saves up: about one response.
	freshMax = 8 << 20
	// A flow saves up its share for savedRounds times its usual round, since rounds vary, and for savedTime more, since
	// timers are late. Each byte that is saved can leave in a burst.
	savedRounds, savedTime = 1.5, 10 * time.Millisecond
)

// Delays. A pressure is a delay above its baseline, in multiples of its target.
const (
	// delayPart is the target for each queue on a commit's way, as a part of the usual wait. A commit meets two queues,
	// so its p99 becomes two to three times as long.
	delayPart = 0.75
	// delayMin is the least target, and the shortest wait for a turn. Timers and schedulers are no more precise.
	delayMin = 2 * time.Millisecond
	// delayMax is the highest target of a probe, and what a light load has to bear on top of each target.
	delayMax = 50 * time.Millisecond
	// probeWakes is how often a probe waits for a processor, each time about as long as a timer does.
	probeWakes = 4
	// fullerTimes is how many times this broker's rate the other end of a path has to carry, until a queue that both
	// see is taken for the other's.
	fullerTimes = 1.25
	// sampleWeight is the weight of one sample in a pressure. An overshoot then shows within two ticks.
	sampleWeight = 0.5
	// sampleMax is the pressure for which one sample counts at most, so that one stall does not begin a drain.
	sampleMax = 4
	// baselineSamples is the number of samples whose median is a baseline. It hides stalls of up to a second.
	baselineSamples = 30
	// Below the pressure calmBelow, a link or disk has room. Above drainAbove, its queue no longer goes by itself.
	calmBelow, drainAbove = 0.65, 2
)

// The limit.
const (
	// growthMin is the least growth of the allowance while probing, in multiples of itself a second. A queue shows
	// after about 0.3 s, and what was sent too much until then has to fit the target.
	growthMin = 0.8
	// In the steady state the limit changes by steerPart of itself a second for each unit of pressure below or above 1,
	// and by dampPart for each unit by which the pressure falls or rises. Without the second, it would oscillate.
	steerPart, dampPart = 0.055, 0.045
	// A pressure counts in full where background work has fairPart of the bytes, and by up to blameSpread more or less
	// elsewhere. Brokers feel each other's queues, and the most sensitive one would otherwise give way to all others.
	fairPart, blameSpread = 0.33, 0.5
)

// Times.
const (
	// TickInterval is the time between two calls of Budget.Tick, and the longest wait for a turn.
	TickInterval = 100 * time.Millisecond
	// recent is how long a flow, a probe or a demand counts without a newer one. Rates are measured over it too.
	recent = time.Second
	// lasting is longer than a stall, and than the drain of any queue that the budget builds.
	lasting = 3 * time.Second
	// writersKept is how long a write beside background work shows that there are producers. The work itself may be why
	// no other write arrives.
	writersKept = 10 * time.Second
	// saturationKept bridges the gaps of a broker at its limit, which goes in and out of saturation every few seconds.
	saturationKept = 10 * time.Second
	// The delay of a path without a queue is the least of two pathEpoch, so that it follows a new route and the drift
	// of clocks.
	pathEpoch = 30 * time.Second
)

// Capacity.
const (
	// A stall looks like a queue. So a rate is believed only when sightingsMin in a row differ from their mean by at
	// most agreePart. They are at least a second apart, and at most sightingKept.
	sightingsMin, agreePart, sightingKept = 3, 0.15, 10 * time.Second
	// A learned capacity is reported for reportedFor after its latest sighting, so that a bad moment is not remembered.
	// As the starting point of background work, which corrects it, it serves for learnedKept.
	reportedFor, learnedKept = 45 * time.Second, 10 * time.Minute
	// loadTicks is over how many ticks the load of clients is averaged: five seconds.
	loadTicks = 50
)
