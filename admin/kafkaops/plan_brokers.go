package kafkaops

import (
	"math"
	"slices"

	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// BrokerChange is what a plan does to one broker.
type BrokerChange struct {
	Broker int32  `json:"broker_id"`
	Rack   string `json:"rack,omitempty"`
	// DiskBytes is the size of its log directories that have not failed; nil if that is unknown.
	DiskBytes *int64 `json:"disk_bytes"`
	// BytesIn is what is copied to it. It needs room for that beside what it gives up.
	BytesIn int64     `json:"bytes_in"`
	Before  BrokerUse `json:"before"`
	After   BrokerUse `json:"after"`
}

// BrokerUse is what a broker has at one time.
type BrokerUse struct {
	Leaders  int   `json:"leaders"`
	Replicas int   `json:"replicas"`
	Bytes    int64 `json:"bytes"`
	// DiskPercent counts files that are not Kafka's too. Traffic is the bytes per second that are written to the
	// partitions which it leads. Each is nil if it is unknown.
	DiskPercent *float64 `json:"disk_percent"`
	Traffic     *int64   `json:"traffic"`
}

// brokerChanges compares the partitions now with those after a plan, which are in the same order.
func brokerChanges(v *View, before, after []planner.Partition) []BrokerChange {
	was, will, arriving := uses(v, before), uses(v, after), map[int32]int64{}
	for i, p := range after {
		for _, id := range without(p.Replicas, before[i].Replicas) {
			arriving[id] += p.Bytes
		}
	}
	return xslices.Map(v.Brokers, func(b planner.Broker) BrokerChange {
		change := BrokerChange{Broker: b.ID, Rack: b.Rack, BytesIn: arriving[b.ID], Before: *was[b.ID], After: *will[b.ID]}
		var total, used int64
		for _, dir := range v.Dirs[b.ID] {
			if !dir.IsFailed && dir.TotalBytes > 0 {
				total, used = total+dir.TotalBytes, used+dir.TotalBytes-dir.UsableBytes
			}
		}
		if total > 0 {
			percent := func(bytes int64) *float64 { return new(math.Round(1000*float64(max(0, bytes))/float64(total)) / 10) }
			change.DiskBytes, change.Before.DiskPercent = &total, percent(used)
			change.After.DiskPercent = percent(used + change.After.Bytes - change.Before.Bytes)
		}
		return change
	})
}

func uses(v *View, partitions []planner.Partition) map[int32]*BrokerUse {
	all := map[int32]*BrokerUse{}
	for _, b := range v.Brokers {
		all[b.ID] = &BrokerUse{}
		if !v.traffic.at.IsZero() {
			all[b.ID].Traffic = new(int64)
		}
	}
	for _, p := range partitions {
		for _, id := range p.Replicas {
			if use := all[id]; use != nil {
				use.Replicas++
				use.Bytes += p.Bytes
			}
		}
		if use := all[p.Leader]; use != nil {
			use.Leaders++
			if use.Traffic != nil {
				*use.Traffic += p.Traffic
			}
		}
	}
	return all
}

// rooms has what each log directory may still take, for the brokers that have told the size of all that work.
func rooms(v *View) map[int32][]int64 {
	all := map[int32][]int64{}
	isUnknown := func(dir LogDir) bool { return dir.TotalBytes <= 0 && !dir.IsFailed && !dir.IsCordoned }
	for id, dirs := range v.Dirs {
		if len(dirs) > 0 && !slices.ContainsFunc(dirs, isUnknown) {
			all[id] = xslices.Map(dirs, LogDir.room)
		}
	}
	return all
}

// takeRoom counts a replica against the directory with the most room, and reports whether it fits there.
func takeRoom(rooms []int64, bytes int64) (left []int64, fits bool) {
	left = slices.Clone(rooms)
	at := slices.Index(left, slices.Max(left))
	fits = left[at] > 0 && left[at] >= bytes
	left[at] = max(0, left[at]-bytes)
	return left, fits
}
