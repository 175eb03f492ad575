package membership

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/clientload"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/traffic"
)

// Report is what a node tells the controller about itself.
type Report struct {
	Disk  Disk                      `json:"disk"`
	Bytes map[model.Partition]int64 `json:"bytes,omitempty"` // of each local replica
	// Tails has the upload backlog of each local replica of a tiered partition.
	Tails map[model.Partition]placement.Tail `json:"tails,omitempty"`
	// Partial says that Bytes and Tails have only the changes since the previous report. A replica that is gone has -1
	// bytes.
	Partial  bool       `json:"partial,omitempty"`
	Progress []Progress `json:"progress,omitempty"` // from leaders: followers under reassignment or behind
	// Traffic is nil from a release that counts none.
	Traffic *traffic.Sample `json:"traffic,omitempty"`
	// Retired are copies given up after a switch, repeated until the image no
	// longer lists them as retiring.
	Retired []model.Partition `json:"retired,omitempty"`
	// MoveBytesMax is the highest rate at which the node serves replicas outside the ISR, in bytes per second, or 0 for
	// no bound. MoveBytes is the recent rate.
	MoveBytesMax int64 `json:"move_bytes_max,omitempty"`
	MoveBytes    int64 `json:"move_bytes,omitempty"`
	// Load is zero from a release that does not measure it.
	Load bandwidth.Load `json:"load,omitzero"`
	// Figure is the client load. It is zero from a release that computes none.
	Figure clientload.Figure `json:"figure,omitzero"`
	// Work is part of that figure.
	Work clientload.Work `json:"work,omitzero"`
	// ListenersInUse names the Kafka listeners on which clients have produced or fetched since the start.
	ListenersInUse []string `json:"listeners_in_use,omitempty"`
	// SeeksStore reports that the node is configured with a remote store, but the metadata does not yet say that the
	// node has reached it.
	SeeksStore bool `json:"seeks_store,omitempty"`
	// IsDamaged reports a node that has lost files which its next start needs, and cannot write them again.
	IsDamaged bool `json:"damaged,omitempty"`
	// IsSaturated reports a node that has throttled its producers of late, for longer than a burst.
	IsSaturated bool `json:"saturated,omitempty"`
	// IsThrottling reports that it still does.
	IsThrottling bool `json:"throttling,omitempty"`
	// Known is false while the data plane cannot tell (starting, stopping).
	Known bool `json:"known"`
}

// Disk is the state of the data directory's file system, in bytes.
type Disk struct {
	TotalBytes int64 `json:"total_bytes"`
	FreeBytes  int64 `json:"free_bytes"`
	Known      bool  `json:"known"`
	// Full says that appends are refused for lack of disk space.
	Full bool `json:"full,omitempty"`
	// ReserveBytes is the free space below which they are. Earlier releases do not report it.
	ReserveBytes int64 `json:"reserve_bytes,omitempty"`
	// HeldBytes is the size of the replicas when FreeBytes was read, up to a second before the report. It is nil from
	// earlier releases.
	HeldBytes *int64 `json:"held_bytes,omitempty"`
}

// Progress is how far one follower is, as its leader sees it.
type Progress struct {
	Partition    model.Partition `json:"partition"`
	Node         model.NodeID    `json:"node"`
	LogStart     model.Offset    `json:"log_start"`
	LogEnd       model.Offset    `json:"log_end"`
	LeaderLogEnd model.Offset    `json:"leader_log_end"`
	BytesBehind  int64           `json:"bytes_behind"`
	InSync       bool            `json:"in_sync"` // in the ISR
	CaughtUp     bool            `json:"caught_up"`
}

// Merge returns r updated by a newer report. The result shares no map with next.
func (r Report) Merge(next Report) Report {
	if !next.Partial || r.Bytes == nil {
		r.Bytes, r.Tails = make(map[model.Partition]int64, len(next.Bytes)), nil
	}
	if r.Tails == nil && len(next.Tails) > 0 {
		r.Tails = make(map[model.Partition]placement.Tail, len(next.Tails))
	}
	merge(r.Bytes, next.Bytes, func(size int64) bool { return size < 0 })
	merge(r.Tails, next.Tails, func(t placement.Tail) bool { return t.Bytes < 0 })
	next.Bytes, next.Tails, next.Partial = r.Bytes, r.Tails, false
	next.Traffic = nil // It is no state: the ledger adds it up.
	return next
}

func merge[V any](known, news map[model.Partition]V, isGone func(V) bool) {
	for id, value := range news {
		if isGone(value) {
			delete(known, id)
		} else {
			known[id] = value
		}
	}
}

// Same reports whether b has no news compared with r, apart from the sizes of replicas. Retired replicas are news until
// the metadata has recorded them. Free space may drift by a thousandth of the disk, and a hundredth of itself.
func (r Report) Same(b Report) bool {
	drift := r.Disk.FreeBytes - b.Disk.FreeBytes
	return r.Known == b.Known && r.Disk.Known == b.Disk.Known && r.Disk.Full == b.Disk.Full && r.Disk.TotalBytes == b.Disk.TotalBytes &&
		r.SeeksStore == b.SeeksStore && r.IsDamaged == b.IsDamaged && r.IsSaturated == b.IsSaturated &&
		r.IsThrottling == b.IsThrottling && r.Figure.IsNear(b.Figure) &&
		isSameUse(r.Load.Sent, b.Load.Sent) && isSameUse(r.Load.Received, b.Load.Received) &&
		max(drift, -drift) <= min(r.Disk.TotalBytes/1000, r.Disk.FreeBytes/100) &&
		len(r.Retired)+len(b.Retired) == 0 && slices.Equal(r.Progress, b.Progress)
}

// A rate may drift by one part in rateDriftPart, or by rateDriftMin bytes a second, so that a trickle is no news.
const rateDriftPart, rateDriftMin = 20, 4 << 10

func isSameUse(a, b bandwidth.Use) bool {
	isNear := func(x, y int64) bool { return max(x-y, y-x) <= max(x/rateDriftPart, rateDriftMin) }
	return isNear(a.Clients, b.Clients) && isNear(a.Capacity, b.Capacity) && isNear(a.Estimate, b.Estimate)
}
