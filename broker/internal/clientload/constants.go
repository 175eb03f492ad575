package clientload

import "time"

// The figure.
const (
	// ReadingInterval is the time between two readings.
	ReadingInterval = time.Second
	// windowReadings is the number of intervals over which use is averaged. A shorter window would follow each burst.
	windowReadings = 5
	// busyFrom is the use of a disk or CPU from which the load is high, whatever the links carry.
	busyFrom = 0.8
	// notableFrom is the least use of a disk or CPU that is reported as the load of a broker whose links cannot be
	// measured. A lower figure would call a broker idle whose link may be full.
	notableFrom = 0.2
	// driftMax is the change of a load that is no news for the controller.
	driftMax = 0.02
	// syncFreeMax bounds the part of each sync that does not count as disk time. A healthy SSD or network volume stays
	// below it.
	syncFreeMax = 5 * time.Millisecond
	// syncsTypical is the number of consecutive syncs whose mean is a typical sync. A single quick one may have had
	// nothing to write.
	syncsTypical = 16
)

// The capacity of a link.
const (
	// trickleMax is the bytes a second below which a link is not measured, and counts as unused while its capacity is
	// unknown. It is 3 % of 10 Mbit/s.
	trickleMax = 32 << 10
	// samplesKept is the number of recent measurements whose highest is the capacity. A stall or a busy peer can only
	// lower a measurement.
	samplesKept = 2
	// measureInterval is the time between measurements that agree. With the one that confirms it, a change of the link
	// shows within a minute.
	measureInterval = 40 * time.Second
	// confirmInterval is the time after which a measurement in doubt is repeated.
	confirmInterval = 5 * time.Second
	// doubtFrom is the error of the load, as a ratio, that is worth another measurement.
	doubtFrom = 0.1
	// changedFrom is the factor by which the clients' rate has to change to put a measurement in doubt. After a rise, it
	// may have been too small to fill the link. A fall may be that of a link that has narrowed.
	changedFrom = 2
	// narrowedBelow is the part of a measured capacity below which a standing queue contradicts it. A queue stands
	// somewhat below the rate of any link.
	narrowedBelow = 0.7
	// Each direction earns one measurement in earnInterval, and saves up to savedMax. This bounds the bytes.
	earnInterval, savedMax = 30 * time.Second, 4
	// postponedMax is how long background work may put a measurement off. The two would disturb each other.
	postponedMax = 5 * time.Minute
	// capacityKept is how long a capacity counts that nothing has renewed.
	capacityKept = time.Hour
	// steadyReadings is the number of intervals for which clients use a link before it is measured. A burst is not worth
	// it, and admission needs that long to report a saturation.
	steadyReadings = 3
	// turnLength is how long a broker takes part in no other measurement. So padding fills its links for less than half
	// of the time, and health does not take them for full.
	turnLength = 2 * MeasurementTimeMax
	// turnPause is how long a broker leaves the links to its peers after its own turn.
	turnPause = 1500 * time.Millisecond
	// retryPause is the time before peers that did not answer are asked again.
	retryPause = 5 * time.Second
)

// One measurement.
const (
	// MeasurementTimeMax bounds its time. The first half is ignored, since TCP starts slowly and shapers allow a burst.
	MeasurementTimeMax = time.Second
	// paddingTime bounds its bytes by what clients transfer in that time. That fills a link that is 60 % used for
	// MeasurementTimeMax.
	paddingTime = 1500 * time.Millisecond
	// paddingMax bounds its bytes at any rate. They fill 10 Gbit/s for 50 ms.
	paddingMax = 64 << 20
	// It ends after one part in earlyPart of its bytes if they went at wideFrom times the clients' rate. The load of
	// such a link is below 17 %, so the rest would add nothing.
	earlyPart, wideFrom = 3, 5
	// A chunk has what clients transfer in chunkTime, within these bytes. It delays a client by less than that time.
	chunkTime          = 2 * time.Millisecond
	chunkMin, chunkMax = 4 << 10, 256 << 10
	// The chunks in flight to one peer begin at windowFirst, and are at least windowMin, so that one is always queued.
	windowFirst, windowMin = 4, 2
	// windowPart bounds the chunks in flight by one part in so many of all, so that the second half has several rounds.
	windowPart = 8
	// The window grows while chunks queue for less than clients need for batchBytes, within queueMin and queueMax.
	// A shorter queue could be that of one batch, or a wait for a processor.
	batchBytes         = 64 << 10
	queueMin, queueMax = 5 * time.Millisecond, 25 * time.Millisecond
	// The window shrinks above queueLong. Growth overshoots by less, and the jitter of a long path stays below it.
	queueLong = 2 * queueMax
	// spanMin is the least time in which acknowledgements count as having arrived. Clocks may be that coarse.
	spanMin = time.Millisecond
)
