package placement

import (
	"fmt"

	"github.com/dustin/go-humanize"

	"github.com/ister-mq/ister/internal/leaf/room"
)

// Disk is a node's data disk as it last reported it. Known false means that no
// usable report exists; the other fields are then ignored.
type Disk struct {
	TotalBytes int64
	FreeBytes  int64
	Known      bool
	// ReserveBytes is the free space below which the node refuses writes.
	ReserveBytes int64
	// OtherBytes is the used space that is known not to be the node's replicas.
	OtherBytes int64 `json:",omitempty"`
	// RegrowthBytes is what its replicas lacked of the size of their peers when FreeBytes was read. A replica may have
	// arrived since. A tiered one begins with the tail of its log, and grows until local retention applies.
	RegrowthBytes int64 `json:",omitempty"`
	// RefusesWrites is also true if the node is out of inodes or over a quota, which the sizes do not show.
	RefusesWrites bool `json:",omitempty"`
}

func (d Disk) isUsable() bool { return d.Known && d.TotalBytes > 0 }

// regrown is the disk once its replicas have their full size.
func (d Disk) regrown() Disk {
	d.FreeBytes = max(0, d.FreeBytes-d.RegrowthBytes)
	d.RegrowthBytes = 0
	return d
}

// Room is the disk by what its replicas will hold.
func (d Disk) Room() room.Disk {
	free := d.regrown().FreeBytes
	held := max(0, d.TotalBytes-free-d.OtherBytes)
	return room.Disk{Total: d.TotalBytes, Free: free, Reserve: d.ReserveBytes, Held: held}
}

// Reaches reports whether the disk is known to be at a mark or beyond it.
func (d Disk) Reaches(mark room.Fill) bool {
	return d.isUsable() && (d.RefusesWrites || d.Room().Fill() >= mark)
}

// takes reports whether so many more bytes of replicas fit. An unknown disk takes them, and the plan warns of it.
func (d Disk) takes(bytes int64) bool {
	return !d.isUsable() || !d.RefusesWrites && d.Room().Takes(bytes)
}

// shortage says why the disk takes no more.
func (d Disk) shortage() string {
	if d.RefusesWrites {
		return "its disk is full, and it refuses writes"
	}
	return fmt.Sprintf("its disk has %s left, and would be %.0f %% full or more", d.left(), room.Tight.Percent())
}

func (d Disk) left() string { return humanize.IBytes(uint64(d.Room().Left())) }
