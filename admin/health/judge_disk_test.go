package health

import (
	"slices"
	"strings"
	"testing"
)

func TestDiskThatRefusesWritesWithRoomIsNotToldToFreeSpace(t *testing.T) {
	for percentFree, wantsInodes := range map[float64]bool{60: true, 1: false} {
		f := checked()
		n := f.Nodes[0]
		n.Check.Disk.RefusesWrites = true
		n.Metrics["ister_disk_free_bytes"] = n.Metrics["ister_disk_capacity_bytes"] * percentFree / 100
		remedy := Judge(f).Findings[0].Remedy
		if strings.Contains(remedy, "inodes") != wantsInodes || strings.Contains(remedy, "free disk space") == wantsInodes {
			t.Errorf("with %v %% free: %s", percentFree, remedy)
		}
	}
}

func TestOpenFilesNearTheirLimitAreAWarning(t *testing.T) {
	for _, c := range []struct {
		open, limit float64
		want        []string
	}{
		{949, 1000, nil},
		{950, 1000, []string{"OPEN_FILES_LOW node 2"}},
		{950, 0, nil}, // The system does not tell its limit.
	} {
		f := checked()
		f.Nodes[1].Metrics["process_open_fds"] = c.open
		f.Nodes[1].Metrics["process_max_fds"] = c.limit
		if got := codes(Judge(f)); !slices.Equal(got, c.want) {
			t.Errorf("%v of %v files: got %v, expected %v", c.open, c.limit, got, c.want)
		}
	}
}

func TestADiskIsJudgedByTheBrokersFill(t *testing.T) {
	for fill, want := range map[float64][]string{
		0.05: nil, 0.89: nil, 0.9: {"DISK_LOW node 2"}, 0.97: {"DISK_FULL node 2"},
	} {
		f := checked()
		f.Nodes[1].Metrics["ister_disk_capacity_bytes"] = 2e12
		f.Nodes[1].Metrics["ister_disk_free_bytes"] = 2e10
		f.Nodes[1].Metrics["ister_disk_fill_ratio"] = fill
		if got := codes(Judge(f)); !slices.Equal(got, want) {
			t.Errorf("at %v: got %v, expected %v", fill, got, want)
		}
	}
}
