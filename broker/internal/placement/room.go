package placement

import (
	"math"
	"slices"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// resource measures the use of something that can run out. The share of a node is its capacity.
type resource struct {
	gauge
	alarm, ceiling float64
}

func (s *state) newRooms() []resource {
	// Space that other programs have taken is no part of the capacity, since no move frees it. Nor is the reserve.
	disks := s.newRoom(diskBytes, tuning.DiskAlarm, tuning.DiskCeiling, func(n *node) int64 {
		if !n.disk.isUsable() {
			return 0
		}
		disk := n.disk.Room()
		disk.Held = n.bytesNow // as the gauge counts it
		return max(1, disk.Capacity())
	})
	files := s.newRoom(replicaCount, tuning.FilesAlarm, tuning.FilesCeiling, func(n *node) int64 { return int64(n.ReplicasMax) })
	return []resource{disks, files}
}

// newRoom takes a capacity of 0 as unknown. Such a node is never short of room.
func (s *state) newRoom(k kind, alarm, ceiling float64, capacity func(*node) int64) resource {
	r := resource{gauge: *s.newGauge(k)}
	r.shares = slices.Repeat([]float64{math.Inf(1)}, len(s.nodes))
	var used, all float64
	for _, n := range r.nodes {
		if c := float64(capacity(n)); c > 0 {
			r.shares[n.index] = c
			r.grain = min(r.grain, max(1, n.load[k]/max(1, n.load[replicaCount])))
			used += n.load[k]
			all += c
		}
	}
	mean := used / max(1, all)
	r.alarm = max(alarm, mean+(1-mean)*tuning.AlarmBeyondMean)
	r.ceiling = max(ceiling, mean+(1-mean)*tuning.CeilingBeyondMean)
	return r
}

// isShort reports whether one more replica of p would take a node above a ceiling.
func (all *gauges) isShort(n *node, p *part) bool {
	for i := range all.rooms {
		if all.rooms[i].isShort(n, p) {
			return true
		}
	}
	return false
}

func (r *resource) isShort(n *node, p *part) bool {
	return r.load(n)+p.load[r.kind] > r.ceiling*r.share(n)
}

// isPastDiskAlarm reports a node that has no room for p before the plan has relieved it. Its own replicas leave late, and
// their files later still.
func (all *gauges) isPastDiskAlarm(n *node, p *part) bool {
	r := &all.rooms[0]
	return float64(n.bytesNow) > r.alarm*r.share(n) && float64(p.bytes) > tuning.Negligible*r.share(n)
}
