package capacity

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// Load is what applications will write and read.
type Load struct {
	BytesPerSecond float64 // of records, as applications see them
	RecordBytes    float64 // of one record; 0: as in the topic that was measured
	Readers        float64 // how often each record is read
	Retention      time.Duration
	Replicas       int
	Partitions     int // 0: as many as the rate asks for, rounded up to a multiple of the brokers
	// GrowthPerMonth is 0.05 for five percent more each month.
	GrowthPerMonth float64
	// A segment is deleted as a whole once its last record is too old, so what is on disk goes up and
	// down by one segment for each partition.
	SegmentBytes int64
	SegmentTime  time.Duration
	// LocalRetention is how long the disks keep the records of a tiered load, at most Retention; 0: it is not tiered.
	LocalRetention time.Duration
}

// Machine is one broker's.
type Machine struct {
	DiskBytes             int64
	NetworkBytesPerSecond float64 // in each direction; 0: not known
}

const (
	// diskShare is how much of a disk may be used: a broker that is replaced or rebalanced needs room.
	diskShare = 0.8
	// networkShare leaves room for clients that catch up, and for copies that move.
	networkShare = 0.5
	// partitionBytesPerSecond is what one partition is planned to take. More is possible; then one
	// consumer has to read it, too.
	partitionBytesPerSecond = 10 << 20
	// brokerPartitions is how many replicas one broker is planned to hold.
	brokerPartitions = 10_000

	// brokerOwnBytes is what a broker holds beside its logs: 64 MiB for the metadata, and a journal that grows with
	// small writes from nothing to 128 MiB, of which half is counted.
	brokerOwnBytes = 128 << 20
	// retentionRound is the time between two looks of a broker for segments to delete.
	retentionRound = 30 * time.Second
	// A remote store deletes chunks of up to chunkBytes as a whole, storeGrace after retention has passed them.
	chunkBytes = 8 << 20
	storeGrace = time.Minute

	// BrokersMax is the largest cluster that a plan considers.
	BrokersMax = 10_000

	// horizon is how far growth is followed.
	horizon = 120 // months
)

// resources are what brokers can run out of.
var resources = []string{"disk", "network", "partitions", "replicas"}

// Need is what a load takes at one time. It is the zero value when no cluster of up to BrokersMax machines is enough.
type Need struct {
	Partitions int `json:"partitions"`
	// DiskBytes is of all brokers together, at its highest: just before segments are deleted.
	DiskBytes int64 `json:"disk_bytes"`
	// In and Out are of all brokers together: clients, and copies between brokers.
	In  float64 `json:"network_in_bytes_per_second"`
	Out float64 `json:"network_out_bytes_per_second"`
	// Brokers is how many machines that takes.
	Brokers int `json:"brokers"`
	// StoreBytes is what the remote store holds of a tiered load at most. Upload goes there, and is a part of Out.
	StoreBytes int64   `json:"store_bytes,omitempty"`
	Upload     float64 `json:"upload_bytes_per_second,omitempty"`
	// OutageSeconds is how long the fullest disk lasts while the store takes nothing.
	OutageSeconds float64 `json:"store_outage_seconds,omitempty"`
}

// Limit is something that a number of brokers runs out of.
type Limit struct {
	What string `json:"what"` // disk, network, partitions or replicas
	// Used is the share of what may be used, now; above 1 it is too much.
	Used float64 `json:"used"`
	// Months until it is used up, by the growth of the load. Nil: not within ten years.
	Months *int `json:"months,omitempty"`
}

// Answer of Plan.
type Answer struct {
	Now    Need `json:"now"`
	InYear Need `json:"in_a_year"`
	// Limits of the brokers that there are, the first to be reached first.
	Limits []Limit `json:"limits"`
}

// sizing is a load with the racks that it is planned for.
type sizing struct {
	Load
	racks rackSizes
}

// Plan computes what a load needs on such machines. storedPerByte is how many bytes on disk a byte of a record takes:
// less than 1 where records are compressed. If the cluster spreads each partition over its racks, racks has the rack of
// each present broker. Further brokers are taken to join the smallest rack, and spare ones to leave the largest.
func Plan(load Load, m Machine, storedPerByte float64, brokers int, racks []string) Answer {
	l := sizing{load, sizesOf(racks)}
	out := Answer{Now: l.need(m, storedPerByte), InYear: l.after(12).need(m, storedPerByte)}
	for _, what := range resources {
		one := Limit{What: what, Used: l.used(what, m, storedPerByte, brokers)}
		if math.IsNaN(one.Used) {
			continue
		}
		for months := range horizon {
			if l.after(months).used(what, m, storedPerByte, brokers) > 1 {
				one.Months = &months
				break
			}
		}
		out.Limits = append(out.Limits, one)
	}
	slices.SortStableFunc(out.Limits, func(a, b Limit) int {
		return cmp.Or(cmp.Compare(a.lasts(), b.lasts()), cmp.Compare(b.Used, a.Used))
	})
	return out
}

// lasts is how many months are left, as far as they are followed.
func (l Limit) lasts() int {
	if l.Months == nil {
		return horizon
	}
	return *l.Months
}

// after is the load some months later.
func (l sizing) after(months int) sizing {
	l.BytesPerSecond *= math.Pow(1+l.GrowthPerMonth, float64(months))
	return l
}

// partitions is how many the load has on some brokers. Where the plan may choose, every broker gets the same number:
// a broker without a replica would help nobody.
func (l sizing) partitions(brokers int) float64 {
	if l.Partitions > 0 {
		return float64(l.Partitions)
	}
	n := float64(brokers)
	return n * max(1, math.Ceil(l.BytesPerSecond/partitionBytesPerSecond/n))
}

// disk is what all logs hold at most: what retention keeps, what arrives until its next round, and one segment more
// for each partition.
func (l sizing) disk(storedPerByte float64, brokers int) float64 {
	stored := l.BytesPerSecond * storedPerByte
	kept := stored * (cmp.Or(l.LocalRetention, l.Retention).Seconds() + retentionRound.Seconds())
	segment := min(float64(l.SegmentBytes)*l.partitions(brokers), stored*l.SegmentTime.Seconds())
	return (kept + segment) * float64(l.Replicas)
}

func (l sizing) in() float64  { return l.BytesPerSecond * float64(l.Replicas) }
func (l sizing) out() float64 { return l.BytesPerSecond*(l.Readers+float64(l.Replicas)-1) + l.upload() }

// upload is what leaders send to the remote store: each record once, however many replicas it has.
func (l sizing) upload() float64 {
	if l.LocalRetention == 0 {
		return 0
	}
	return l.BytesPerSecond
}

// withStore adds what a tiered load needs of its remote store.
func (l sizing) withStore(n Need, m Machine, storedPerByte float64) Need {
	if n.Upload = l.upload() * storedPerByte; n.Upload == 0 {
		return n
	}
	kept := n.Upload * (l.Retention.Seconds() + (retentionRound + storeGrace).Seconds())
	chunks := min(float64(min(chunkBytes, l.SegmentBytes))*float64(n.Partitions), n.Upload*l.SegmentTime.Seconds())
	n.StoreBytes = int64(min(kept+chunks, math.MaxInt64/2))
	share := l.fullestShare(n.Brokers)
	free := float64(m.DiskBytes) - brokerOwnBytes - share*l.disk(storedPerByte, n.Brokers)
	n.OutageSeconds = math.Floor(max(0, free) / (share * n.In))
	return n
}

// fullestShare is the part of all replicas that the fullest broker holds. A replica cannot be divided, so with few
// partitions that is more than the mean. So it is in a rack with fewer brokers than the others.
func (l sizing) fullestShare(brokers int) float64 {
	partitions := l.partitions(brokers)
	return l.racks.resized(brokers).fullest(partitions, l.Replicas) / (partitions * float64(l.Replicas))
}

// need finds the smallest cluster in which no broker runs out of anything.
func (l sizing) need(m Machine, storedPerByte float64) Need {
	for brokers := 1; brokers <= BrokersMax; brokers++ {
		if slices.ContainsFunc(resources, func(what string) bool { return l.used(what, m, storedPerByte, brokers) > 1 }) {
			continue
		}
		return l.withStore(Need{
			Brokers:    brokers,
			Partitions: int(l.partitions(brokers)),
			DiskBytes:  int64(l.disk(storedPerByte, brokers)) + int64(brokers)*brokerOwnBytes,
			In:         l.in() * storedPerByte,
			Out:        l.out() * storedPerByte,
		}, m, storedPerByte)
	}
	return Need{}
}

// used is the share of one thing that the fullest broker uses; not a number where it is not known.
func (l sizing) used(what string, m Machine, storedPerByte float64, brokers int) float64 {
	share := l.fullestShare(brokers)
	switch what {
	case "disk":
		return share * l.disk(storedPerByte, brokers) / max(1, float64(m.DiskBytes)*diskShare-brokerOwnBytes)
	case "network":
		if m.NetworkBytesPerSecond == 0 {
			return math.NaN()
		}
		return share * max(l.in(), l.out()) * storedPerByte / (m.NetworkBytesPerSecond * networkShare)
	case "partitions":
		return math.Round(share*l.partitions(brokers)*float64(l.Replicas)) / brokerPartitions
	}
	return float64(l.Replicas) / float64(brokers)
}
