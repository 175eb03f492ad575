package kafkaops

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// fillPercentMax is how full a copy may make a log directory. It is also the planner's bound.
	fillPercentMax = 85
	// cancelPercent is the fill at which a copy that has started is cancelled. The difference is for what producers
	// write meanwhile.
	cancelPercent = 90

	replaceDisk = "replace the disk and restart the broker, or decommission the broker"
)

// LogDir is one log directory of a broker.
type LogDir struct {
	Path string
	// TotalBytes and UsableBytes are those of its file system. Both are 0 if Kafka does not tell.
	TotalBytes, UsableBytes int64
	IsCordoned, IsFailed    bool
	// logs has the size of each log in it, of the topics that were looked at.
	logs map[partitionID]int64
}

func (d LogDir) takesReplicas() bool { return !d.IsFailed && !d.IsCordoned && d.TotalBytes > 0 }

// room is how many bytes of new replicas the directory may still take.
func (d LogDir) room() int64 {
	if !d.takesReplicas() {
		return 0
	}
	return max(0, d.roomBelow(fillPercentMax))
}

// roomBelow is negative for a directory that is fuller already.
func (d LogDir) roomBelow(percent int64) int64 {
	return d.UsableBytes - d.TotalBytes*(100-percent)/100
}

// mayShareDisk reports directories that could be on one file system, which Kafka does not tell.
func (d LogDir) mayShareDisk(other LogDir) bool {
	apart := max(d.UsableBytes-other.UsableBytes, other.UsableBytes-d.UsableBytes)
	return d.TotalBytes == other.TotalBytes && apart <= d.TotalBytes/10_000
}

func failedDir(d LogDir) string { return "its log directory " + d.Path + " has failed" }

func size(bytes int64) string { return humanize.IBytes(uint64(max(0, bytes))) }

// dirOf is the index in Dirs of the directory that has a log, or -1.
func (v *View) dirOf(broker int32, id partitionID) int {
	return slices.IndexFunc(v.Dirs[broker], func(d LogDir) bool {
		_, hasLog := d.logs[id]
		return hasLog
	})
}

// copied is the size of a log on a broker, and 0 if none is seen.
func (v *View) copied(broker int32, id partitionID) int64 {
	if at := v.dirOf(broker, id); at >= 0 {
		return v.Dirs[broker][at].logs[id]
	}
	return 0
}

// silenceOf says why a live broker's log directories are unknown.
func (v *View) silenceOf(broker int32) *cause {
	const message = "it has not told of its log directories"
	c := lastingCause(reasonUnknown, brokerResource(broker).String(), message,
		"wait for it, or look whether its process is frozen")
	if err := v.silent[broker]; err != nil {
		c.Message, c.Remedy = message+": "+err.Error(), causeOf("", err).Remedy
	}
	return c
}

type dirID struct {
	broker int32
	index  int
}

// ledger has the bytes that each log directory has yet to receive. Kafka by itself puts a new replica into the
// directory with the fewest partitions, however full that is, so each copy is given its directory.
type ledger struct {
	view     *View
	reserved map[dirID]int64
	// overfull has the copies under way that their directory cannot take.
	overfull map[partitionID]*cause
}

// newLedger enters the copies under way. Where a directory cannot take all, those that are nearest to their end stay.
func newLedger(v *View, flights []*flight) *ledger {
	type arrival struct {
		*flight
		dir  dirID
		left int64
	}
	var arrivals []arrival
	for _, move := range flights {
		p := find(v.Partitions, move.PartitionID)
		if p == nil || !v.isMoving(move.Move) {
			continue
		}
		for _, id := range adding(move.Move) {
			at := v.dirOf(id, move.PartitionID)
			if at < 0 { // The broker has not made the log yet.
				at = slices.IndexFunc(v.Dirs[id], func(d LogDir) bool { return d.Path == move.dirs[id] })
			}
			if left := p.Bytes - v.copied(id, move.PartitionID); at >= 0 && left > 0 {
				arrivals = append(arrivals, arrival{move, dirID{id, at}, left})
			}
		}
	}
	slices.SortStableFunc(arrivals, func(a, b arrival) int { return cmp.Compare(a.left, b.left) })
	l := &ledger{view: v, reserved: map[dirID]int64{}, overfull: map[partitionID]*cause{}}
	for _, a := range arrivals {
		dirs := v.Dirs[a.dir.broker]
		d, limit := dirs[a.dir.index], int64(cancelPercent)
		if len(dirs) > 1 && d.Path != a.dirs[a.dir.broker] {
			limit = fillPercentMax // Nothing has checked this directory for the copy.
		}
		if d.TotalBytes > 0 && l.reserved[a.dir]+a.left > d.roomBelow(limit) {
			l.overfull[a.PartitionID] = lastingCause(reasonPlacement, brokerResource(a.dir.broker).String(),
				fmt.Sprintf("the copy of %s would have filled its log directory %s beyond %d %%", a.Move, d.Path, limit),
				"free space there, or add a disk or a broker")
		}
		// A copy that is to be cancelled counts too: it has not freed anything yet.
		l.reserved[a.dir] += a.left
	}
	return l
}

// reserve chooses a directory on each target of a move. isCrowded says that there is none beside the copies that are
// entered already, and full that there is none at all.
func (l *ledger) reserve(m Move, bytes int64) (chosen map[int32]string, isCrowded bool, full *cause) {
	var picks []dirID
	for _, id := range adding(m) {
		dirs := l.view.Dirs[id]
		fits := func(d LogDir) bool { return d.takesReplicas() && bytes <= d.room() }
		if !slices.ContainsFunc(dirs, fits) {
			return nil, false, noRoom(id, dirs, m, bytes)
		}
		best, most := -1, int64(-1)
		for i, d := range dirs {
			free := d.room() - l.reserved[dirID{id, i}]
			if fits(d) && bytes <= d.room()-l.reservedOnDisk(id, d) && free > most {
				best, most = i, free
			}
		}
		isCrowded = isCrowded || best < 0
		picks = append(picks, dirID{id, best})
	}
	if isCrowded {
		return nil, true, nil
	}
	chosen = map[int32]string{}
	for _, pick := range picks {
		l.reserved[pick] += bytes
		chosen[pick.broker] = l.view.Dirs[pick.broker][pick.index].Path
	}
	return chosen, false, nil
}

func (l *ledger) reservedOnDisk(broker int32, d LogDir) (bytes int64) {
	for i, other := range l.view.Dirs[broker] {
		if d.mayShareDisk(other) {
			bytes += l.reserved[dirID{broker, i}]
		}
	}
	return bytes
}

func noRoom(broker int32, dirs []LogDir, m Move, bytes int64) *cause {
	rooms := xslices.Map(dirs, func(d LogDir) string {
		switch {
		case d.IsFailed:
			return d.Path + " has failed"
		case d.IsCordoned:
			return d.Path + " is cordoned"
		case d.TotalBytes == 0:
			return "the size of " + d.Path + " is unknown"
		}
		return d.Path + " has room for " + size(d.room())
	})
	return lastingCause(reasonPlacement, brokerResource(broker).String(),
		fmt.Sprintf("no log directory can take the %s of %s below %d %%: %s", size(bytes), m, fillPercentMax, some(rooms)),
		"free space there, or add a disk or a broker")
}
