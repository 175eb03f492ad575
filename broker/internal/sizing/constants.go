package sizing

import "time"

// The defaults of Policy.
const (
	// DefaultTarget leaves room for the moves of a join, and for the loss of one broker in four.
	DefaultTarget = 0.6
	// DefaultHold outlasts the pauses of a working day's traffic.
	DefaultHold = 30 * time.Minute
)

// Bounds on load and disks.
const (
	// busyTimes is the multiple of the target at which a broker has no room left for moves.
	busyTimes = 4.0 / 3
	// leaveBelow is the part of the target and of fillMax that fewer brokers must stay below, once the demand is below
	// that part of its crest. Until then it is leaveAtCrestBelow, since the noise that brought a broker goes on.
	leaveBelow, leaveAtCrestBelow = 0.9, 0.75
	// riseBesideMovesFrom is the multiple of the target from which the number rises while replicas move. Readings are
	// too high by about that much then, and brokers that come one by one get worse plans.
	riseBesideMovesFrom = 1.1
	// fillMax is the highest fill of a disk. It leaves the time to copy before plans stop adding replicas.
	fillMax = 0.75
	// saturatedFrom is the least use at which throttling means a lack of capacity. A link is saturated from about 65 %.
	// Below that, producers wait for a broker that has a fault.
	saturatedFrom = 0.6
	// evenFrom is the least part of the busiest broker's use that the mean has in a saturated cluster. Below it only that
	// broker is saturated, which says nothing of what the others are offered.
	evenFrom = 0.8
	// indivisibleTimes is the multiple of the busiest partition's load that its leader may have in any case.
	indivisibleTimes = 1.2
	// spreadNoiseTimes is the multiple of its usual part of the traffic from which the busiest broker's part has really
	// changed.
	spreadNoiseTimes = 1.4
	// reliefMin is the part of the busiest broker's load that more brokers must take off, if none meet the target.
	reliefMin = 0.1
	// growthMax is the multiple of the members that is asked for at most, and brokersMax bounds that. A wrong capacity
	// would otherwise have the controller plan for thousands.
	growthMax, brokersMax = 10, 1000
)

// Times.
const (
	// Interval is the time between two calls of Sizer.Decide.
	Interval = time.Second
	// An overload counts once it has lasted half of what the lead time has above cheapLead, within these bounds. The more
	// a join costs, the longer a burst may be that does not begin one.
	cheapLead, overloadMin, overloadMax = 90 * time.Second, 4 * time.Second, 75 * time.Second
	// It counts after overloadMin if the brokers carry stepTimes as much as before it. Few bursts do that.
	stepTimes = 1.5
	// The level is the median of levelBlocks means. Together they span one part in calmPart of the hold time, up to
	// calmWindowMax. Noise that moves the number up would keep it there for a hold time.
	levelBlocks, calmPart, calmWindowMax = 5, 3, 10 * time.Minute
	// The level of quickWindow counts instead where it leads to surgeTimes as much. Noise does not reach that.
	quickWindow, surgeTimes = 10 * time.Second, 1.7
	// The trend is taken from trendBlocks means, each of at least trendBlockMin.
	trendBlocks, trendBlockMin = 6, 4 * time.Second
	// costWindow is how long a higher cost in disk time or CPU has to last, for the most part. Retention runs twice in it.
	costWindow = time.Minute
	// spreadKept is over how long each broker's part of the traffic is averaged.
	spreadKept = time.Hour
	// leadMax bounds how far the trend and the day's memory are followed.
	leadMax = 2 * time.Hour
	// startGuess is a broker's start until one has been seen. One that takes more than startMax waited for a person.
	startGuess, startMax = 15 * time.Second, 10 * time.Minute
	// holdBuckets is the number of parts of the hold time. A peak is held for up to one part longer.
	holdBuckets = 16
	// crestKept is how far back a new controller looks for the crest of the present wave.
	crestKept = 6 * time.Hour
	// slotNoise is the part by which slots of the same load differ. So much of yesterday's rise does not count.
	slotNoise = 0.06
	// slotLength is the resolution of the day's memory.
	slotLength = 5 * time.Minute
	day        = 24 * time.Hour
)

// Forecasts cost a plan each, so they are kept.
const (
	// forecastKept is how long, unless the members change, the demand by forecastDrift of itself, or the fullest disk by
	// fillDrift.
	forecastKept, forecastDrift, fillDrift = 30 * time.Minute, 0.25, 0.02
	// joinKept is how long the part of the data that a join would copy counts. It changes slowly.
	joinKept = 6 * time.Hour
	// otherSizeDoubtFrom is the part of the target from which readings, spread over another size, need a forecast.
	otherSizeDoubtFrom = 0.5
	// forecastFresh is the highest age of the forecasts by which the number changes.
	forecastFresh = 10 * time.Second
)
