package capacity

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func months(l Limit) string {
	if l.Months == nil {
		return l.What + " never"
	}
	return fmt.Sprint(l.What, " ", *l.Months)
}

func TestPlans(t *testing.T) {
	const mb, tb = 1 << 20, 1 << 40
	base := Load{BytesPerSecond: 20 * mb, Readers: 2, Retention: 24 * time.Hour, Replicas: 3, SegmentBytes: 256 * mb, SegmentTime: 7 * 24 * time.Hour}
	with := func(change func(*Load)) Load { l := base; change(&l); return l }
	for _, c := range []struct {
		name    string
		load    Load
		machine Machine
		brokers int
		want    string
	}{
		{"a day of 20 MiB a second, three times", base, Machine{DiskBytes: 2 * tb}, 4,
			"5189384 MiB on 4 brokers, 4 partitions; disk never, replicas never, partitions never"},
		{"too few brokers for the copies", base, Machine{DiskBytes: 100 * tb}, 2,
			"5188488 MiB on 3 brokers, 3 partitions; replicas 0, disk never, partitions never"},
		{"growth fills the disks, and then the network", with(func(l *Load) { l.GrowthPerMonth = 0.1 }), Machine{DiskBytes: 4 * tb, NetworkBytesPerSecond: 120 * mb}, 3,
			"5188488 MiB on 3 brokers, 3 partitions; disk 7, network 9, partitions 90, replicas never"},
		{"a slow topic keeps segments for their time", with(func(l *Load) { l.BytesPerSecond, l.Partitions = 1024, 1 }), Machine{DiskBytes: tb}, 3,
			"1405 MiB on 3 brokers, 1 partitions; replicas never, disk never, partitions never"},
		{"every broker of a large plan has replicas", base, Machine{DiskBytes: tb / 10}, 3,
			"5242248 MiB on 63 brokers, 63 partitions; disk 0, replicas never, partitions never"},
		{"six replicas do not divide among four or five disks", with(func(l *Load) { l.Partitions = 2 }), Machine{DiskBytes: 2 * tb}, 4,
			"5188104 MiB on 6 brokers, 2 partitions; disk 0, replicas never, partitions never"},
		{"one partition is larger than a disk", with(func(l *Load) { l.Partitions = 1 }), Machine{DiskBytes: tb}, 100,
			"0 MiB on 0 brokers, 0 partitions; disk 0, replicas never, partitions never"},
	} {
		a := Plan(c.load, c.machine, 1, c.brokers, nil)
		var limits []string
		for _, l := range a.Limits {
			limits = append(limits, months(l))
		}
		got := fmt.Sprintf("%d MiB on %d brokers, %d partitions; %s", a.Now.DiskBytes>>20, a.Now.Brokers, a.Now.Partitions, strings.Join(limits, ", "))
		if got != c.want {
			t.Errorf("%s:\ngot      %s\nexpected %s", c.name, got, c.want)
		}
	}
}

// 20 MiB a second are 1,728,000 MiB a day and 72,000 MiB an hour.
func TestLocalRetentionSizesTheDisksAndRetentionTheStore(t *testing.T) {
	const mb = 1 << 20
	load := Load{
		BytesPerSecond: 20 * mb, Readers: 2, Retention: 24 * time.Hour, LocalRetention: time.Hour, Replicas: 3,
		SegmentBytes: 256 * mb, SegmentTime: 7 * 24 * time.Hour,
	}
	const onEach = 72_000 + 30*20 + 3*256 + 128 // with a round of retention, three segments and the broker's own
	want := Need{
		Brokers: 3, Partitions: 3, DiskBytes: 3 * onEach * mb, In: 60 * mb, Out: 100 * mb,
		StoreBytes: (1_728_000 + 90*20 + 3*8) * mb, Upload: 20 * mb, OutageSeconds: 1500,
	}
	if got := Plan(load, Machine{DiskBytes: (onEach + 1500*20) * mb}, 1, 3, nil).Now; got != want {
		t.Errorf("got      %+v\nexpected %+v", got, want)
	}
	load.LocalRetention = 0
	if got := Plan(load, Machine{DiskBytes: 1 << 50}, 1, 3, nil).Now; got.StoreBytes != 0 || got.Out != 80*mb {
		t.Errorf("without tiering: got %+v", got)
	}
}
