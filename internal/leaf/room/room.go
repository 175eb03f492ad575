// Package room defines how full a broker's disk is. Plans, new partitions, joins, removals, health, the alert and the
// scenario runner all judge by it. Decision 118 gives the reasons.
package room

const (
	// DefaultReserveBytes is the default of --disk-reserve-bytes.
	DefaultReserveBytes = 256 << 20
	// otherBytesMax is how much of the files that are no replicas counts as used. It covers a broker's metadata and
	// journal. It also makes the last megabytes of a disk count as full, whoever took the rest.
	otherBytesMax = 1 << 30
)

// Fill is the used part of a broker's room, from 0 to 1. At 1 the broker refuses writes.
type Fill float64

// The marks of a fill. Each applies from that fill on.
const (
	// Tight is where plans stop adding replicas, and where freeing space becomes urgent.
	Tight Fill = 0.85
	// Low is where health and the alert warn.
	Low Fill = 0.90
	// Full is where a broker gets no new partition, and does not come into service.
	Full Fill = 0.97
)

// Percent is the fill from 0 to 100.
func (f Fill) Percent() float64 { return 100 * float64(f) }

// Disk is a file system as one broker sees it, in bytes.
type Disk struct {
	Total, Free int64
	// Reserve is the free space below which the broker refuses writes.
	Reserve int64
	// Held is the size of the broker's replicas.
	Held int64
}

// Left is what the broker can still write.
func (d Disk) Left() int64 { return max(0, d.Free-d.Reserve) }

// Capacity is the most that the broker's replicas can take together.
func (d Disk) Capacity() int64 { return max(0, min(d.Total, d.Free+d.Held)-d.Reserve) }

func (d Disk) used() int64 { return max(0, min(d.Total-d.Free, d.Held+otherBytesMax)) }

// Fill compares what is used with what is left.
func (d Disk) Fill() Fill {
	if d.Left() == 0 {
		return 1
	}
	return Fill(d.used()) / Fill(d.used()+d.Left())
}

// Spare is how many bytes of replicas would make the disk Tight. It is 0 or less if the disk is Tight already.
func (d Disk) Spare() int64 {
	return int64(float64(Tight)*float64(d.used()+d.Free-d.Reserve)) - d.used()
}

// Takes reports whether the disk stays below Tight with so many more bytes of replicas.
func (d Disk) Takes(bytes int64) bool { return bytes < d.Spare() }
