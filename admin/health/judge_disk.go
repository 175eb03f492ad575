package health

import (
	"fmt"

	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/room"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// filesLowPart is the part of its limit on open files from which a broker's use is a warning.
const filesLowPart = 0.95

// disk checks how much room is left.
func (j *judge) disk() string {
	for _, n := range j.facts.Nodes {
		j.refusesWrites(n)
	}
	unknown := 0 // brokers whose growth is not known
	read := j.measured("free disk space", func(n Node) {
		j.openFiles(n)
		size, hasSize := n.Metrics["ister_disk_capacity_bytes"]
		free, hasFree := n.Metrics["ister_disk_free_bytes"]
		if !hasSize || !hasFree || size <= 0 {
			j.found(Unknown, "METRICS_NOT_READ", node(n.ID), "see ister_disk_free_bytes of its /metrics",
				"%s does not report its free disk space", broker(n.ID))
			return
		}
		j.freeSpace(n, free, size)
		if !j.fills(n, float64(diskOf(n).Left())) {
			unknown++
		}
	})
	if j.report.DiskFree == nil {
		return "not known"
	}
	says := fmt.Sprintf("at least %.0f %% free on %s", *j.report.DiskFree, plural.Count(read, "broker"))
	if unknown > 0 {
		says += fmt.Sprintf("; the growth is not known yet on %s", plural.Count(unknown, "broker"))
	}
	return says
}

// refusesWrites tells of a broker that says so itself, whatever part of its disk is free.
func (j *judge) refusesWrites(n Node) {
	disk := n.Check.GetDisk()
	if !disk.GetRefusesWrites() {
		return
	}
	why, steps := "a write has failed for want of space", makeRoom(n)
	free, isKnown := n.Metrics["ister_disk_free_bytes"]
	size := n.Metrics["ister_disk_capacity_bytes"]
	switch {
	case !isKnown:
	case int64(free) < disk.GetReserveBytes():
		why = fmt.Sprintf("%s of its disk are free, which is less than its --disk-reserve-bytes of %s",
			userinput.FormatSize(int64(free)), userinput.FormatSize(disk.GetReserveBytes()))
	case size > 0 && fillOf(n) < room.Full:
		why += fmt.Sprintf(", although %s of its disk are free: the file system is out of inodes, or a quota is reached",
			userinput.FormatSize(int64(free)))
		// The broker's own steps remove files, and so give inodes back too.
		steps = append(advice.Steps(disk.GetSteps()),
			advice.Do(advice.FreeDisk, "if df -i shows no free inodes, remove files that are not the broker's "+
				"from that file system; otherwise raise the quota"),
			advice.Do(advice.AddBroker, ", or add a broker"),
			shorterRetention)
	}
	j.advise(Error, "DISK_FULL", node(n.ID), steps, "%s refuses writes: %s", broker(n.ID), why)
}

func (j *judge) freeSpace(n Node, free, size float64) {
	percent := 100 * free / size
	if j.report.DiskFree == nil || percent < *j.report.DiskFree {
		j.report.DiskFree = &percent
	}
	fill := fillOf(n)
	if left := (1 - fill).Percent(); j.report.RoomLeft == nil || left < *j.report.RoomLeft {
		j.report.RoomLeft = &left
	}
	says := fmt.Sprintf("%s has %.1f %% of its disk free, and refuses writes after %s more",
		broker(n.ID), percent, userinput.FormatSize(diskOf(n).Left()))
	switch {
	case n.Check.GetDisk().GetRefusesWrites(): // told by refusesWrites
	case fill >= room.Full:
		j.advise(Error, "DISK_FULL", node(n.ID), makeRoom(n), "%s", says)
	case fill >= room.Low:
		j.advise(Warning, "DISK_LOW", node(n.ID), makeRoom(n), "%s", says)
	}
}

// diskOf takes all that is used for replicas.
func diskOf(n Node) room.Disk {
	total, free := int64(n.Metrics["ister_disk_capacity_bytes"]), int64(n.Metrics["ister_disk_free_bytes"])
	return room.Disk{Total: total, Free: free, Reserve: n.Check.GetDisk().GetReserveBytes(), Held: total - free}
}

// fillOf is the fill that a broker reports. Brokers of earlier releases report none.
func fillOf(n Node) room.Fill {
	if fill, isReported := n.Metrics["ister_disk_fill_ratio"]; isReported {
		return room.Fill(fill)
	}
	return diskOf(n).Fill()
}

// makeRoom is the advice for a disk that is full or fills. More are further steps that lose nothing.
func makeRoom(n Node, more ...advice.Step) advice.Advice {
	steps := advice.Steps(n.Check.GetDisk().GetSteps())
	steps = append(steps, advice.Do(advice.FreeDisk, "free disk space"))
	steps = append(steps, advice.Do(advice.AddBroker, ", or add a broker"))
	steps = append(steps, more...)
	return append(steps, shorterRetention)
}

var shorterRetention = advice.Say("if old records may go, give topics a shorter retention").
	If("old records may go").Losing()

// openFiles tells of a broker that will soon neither accept a connection nor begin a segment.
func (j *judge) openFiles(n Node) {
	open, most := n.Metrics["process_open_fds"], n.Metrics["process_max_fds"]
	if most > 0 && open >= filesLowPart*most {
		j.advise(Warning, "OPEN_FILES_LOW", node(n.ID),
			advice.Advice{advice.Do(advice.RestartBroker, "raise its limit on open files, and restart it")},
			"%s has %.0f of %.0f files open; beyond that it accepts no connection and begins no segment",
			broker(n.ID), open, most)
	}
}
