// Package tuning has the planner's constants, each with its unit and its reason. After a change, compare
// `make plan-clusters` with docs/operate/planner.md, which also lists those that an operator sees.
package tuning

// How even is even. All are parts of a node's fair share of some load.
const (
	// Tolerance is the difference that is not worth a copy, and so the relief that begins a plan. A node that is off by
	// twice as much is far off.
	Tolerance = 0.1
	// EvenGap is the difference between two nodes at which a plan that has begun stops. Loads normally drift by less
	// than its distance from Tolerance, so no plan takes back the one before.
	EvenGap = 0.06
	// Slack is what the lower goals may cost a higher one. Without it, they could move nothing that carries load.
	Slack = 0.02
	// Negligible counts as no change. It lets nearly empty replicas pass a limit, to make up the counts.
	Negligible = 0.004
	// IdleFill is the load below which a node clearly has capacity to spare. At half of it, a node is nearly empty.
	IdleFill = 0.6
)

// How much load is worth planning by. All but the first are means of a node.
const (
	// RequestBytes is the traffic that one request counts as, since many small requests keep a leader busy too.
	RequestBytes = 1 << 10
	// TrafficNoticed, in bytes per second, is more than the commits and probes of an idle cluster.
	TrafficNoticed = 1 << 10
	// TrafficWorth, in bytes per second, is where traffic begins to outrank the counts. Less troubles no link.
	TrafficWorth = 128 << 10
	// BytesWorth is the same for the size of the replicas.
	BytesWorth = 1 << 30
	// DiskPartWorth, a part of the smallest disk, takes its place where disks are so small that they would fill first.
	DiskPartWorth = 0.01
)

// How far traffic can be trusted. A relief must exceed what these parts of each partition's traffic add up to.
const (
	// NoiseAsked is for one look at metered traffic.
	NoiseAsked = 0.15
	// NoiseUnasked is for sampled traffic, and for a plan that is tried all day and so meets the worst moment.
	NoiseUnasked = 0.55
)

// Contrast is the factor from which two rates differ by more than noise and skew: a partition's peak from its present
// traffic, or a bulk load from the peaks of all other topics.
const Contrast = 2

// Room. All are parts of a node's capacity. A node past an alarm is relieved down to the ceiling, and balancing fills
// none above the ceiling.
const (
	// DiskAlarm leaves the time to copy before the disk is tight.
	DiskAlarm = 0.6
	// DiskCeiling lets a relieved node grow by a third before its next alarm.
	DiskCeiling = 0.45
	// FilesAlarm is high, since open files do not grow by themselves.
	FilesAlarm = 0.97
	// FilesCeiling leaves room for new topics, and for both copies of a move.
	FilesCeiling = 0.9
	// AlarmBeyondMean and CeilingBeyondMean are parts of the way from the cluster's mean use to a full node. Alarms and
	// ceilings lie at least there, since there must be somewhere to move to.
	AlarmBeyondMean, CeilingBeyondMean = 0.3, 0.18
	// WideDiskGap is the difference between two disks for which an unasked plan copies busy replicas.
	WideDiskGap = 0.15
	// DiskGapLeft is the part of that gap that such a plan may leave. Noise alone makes room for smaller gains.
	DiskGapLeft = 0.6
)

// What a step is worth.
const (
	// GainLeast is the least gain, as a part of an average partition's load. A smaller gain may be noise.
	GainLeast = 0.1
	// WasteMax is the part of a node's bytes that may be copied in vain, for each such part of its load that is evened.
	WasteMax = 1
	// RepaidWithin, in seconds, is when shifted traffic must have added up to the bytes that were wasted on it. So a
	// trickle moves no archive.
	RepaidWithin = 60 * 24 * 3600
	// CopyCost is the part of a step's cost that is saved if it adds no copy to the plan.
	CopyCost = 0.4
	// ElectionCost is the part that a change of leader adds, for the retry that it costs each client.
	ElectionCost = 0.05
	// CopyOverhead is what any copy costs beyond its data, in bytes. So hand-overs run before empty copies.
	CopyOverhead = 1 << 20
	// SideWeight is the factor for a lesser concern, which should decide only between steps that are about as good.
	SideWeight = 0.25
	// SourceLead is by how many copies a leader is behind the busiest source when its partitions are preferred in full.
	SourceLead = 4
	// Decisive is the factor for a concern that should outweigh all others, such as the relief of a busy node.
	Decisive = 20
)

// Replica sets.
const (
	// Width is with how many others a node shares partitions. Each then takes a twelfth of its load when it fails. More
	// would gain little, and each further replica set is one more way for three failures to stop a partition.
	Width = 12
	// Handicap is the part by which the counts of a node with twice the mean traffic seem higher to a new partition.
	// Its load is unknown, and a larger handicap would pile all new partitions on the idlest node.
	Handicap = 0.03
)

// Effort. It is counted and not timed, so that the same cluster gives the same plan.
const (
	// Choices is how many candidates (steps, partners, moves) are compared where one costs little.
	Choices = 48
	// Few is the same where each costs a search of its own: passes, rounds, and the steps of an exchange.
	Few = 10
	// ChoicesInAll over the number of partitions lowers Choices, down to Few, so that a large plan takes seconds.
	ChoicesInAll = 200_000
	// FutileLooks is how many more partitions than the cluster has a sweep looks at in vain. Its best pairs came first.
	FutileLooks = 20_000
	// LooksMax is how many partitions a goal looks at before it leaves the rest to the next plan.
	LooksMax = 6_000_000
	// FirstMoves is how many moves are put in their best order, and explained. An unasked plan runs no more.
	FirstMoves = 200
)
