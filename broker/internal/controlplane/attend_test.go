package controlplane

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/model"
)

func TestReportsAreSentWhenTheyHaveNews(t *testing.T) {
	p, q := model.Partition{Topic: model.TopicID{1}}, model.Partition{Topic: model.TopicID{1}, Index: 1}
	steady := membership.Report{Known: true, Disk: membership.Disk{TotalBytes: 1_000_000, FreeBytes: 500_000, Known: true}, Bytes: map[model.Partition]int64{p: 10, q: 20}}
	with := func(change func(*membership.Report)) membership.Report {
		r := steady
		r.Bytes = map[model.Partition]int64{p: 10, q: 20}
		change(&r)
		return r
	}
	const every = 500 * time.Millisecond
	start := time.Now()
	for _, c := range []struct {
		name  string
		after time.Duration
		every time.Duration
		now   membership.Report
		sent  bool
	}{
		{"not yet time to look", every / 2, every, with(func(r *membership.Report) { r.Bytes[p] = 11 }), false},
		{"no news", every, every, steady, false},
		{"free space drifts", every, every, with(func(r *membership.Report) { r.Disk.FreeBytes -= 900 }), false},
		{"free space shrinks", every, every, with(func(r *membership.Report) { r.Disk.FreeBytes -= 1100 }), true},
		{"free space is no longer known", every, every, with(func(r *membership.Report) { r.Disk = membership.Disk{} }), true},
		{"the disk is full", every, every, with(func(r *membership.Report) { r.Disk.Full = true }), true},
		{"a replica grew", every, every, with(func(r *membership.Report) { r.Bytes[p] = 11 }), true},
		{"a replica is gone", every, every, with(func(r *membership.Report) { delete(r.Bytes, q) }), true},
		{"a follower falls behind", every, every, with(func(r *membership.Report) { r.Progress = []membership.Progress{{Partition: p, Node: 2}} }), true},
		{"a copy was given up", every, every, with(func(r *membership.Report) { r.Retired = []model.Partition{q} }), true},
		{"the data plane stops", every, every, with(func(r *membership.Report) { r.Known = false }), true},
		{"a trickle arrives", every, every, with(func(r *membership.Report) { r.Load.Received.Clients = 900 }), false},
		{"a follower gets load", every, every, with(func(r *membership.Report) { r.Load.Received.Clients = 1e5 }), true},
		{"a capacity is learned", every, every, with(func(r *membership.Report) { r.Load.Sent.Capacity = 1e5 }), true},
		{"old without news", reportRefresh, every, steady, true},
		{"operations live: every heartbeat is looked at", time.Millisecond, 0, with(func(r *membership.Report) { r.Bytes[p] = 11 }), true},
	} {
		var told told
		if told.next(start, every, every, func() membership.Report { return steady }) == nil {
			t.Fatalf("%s: the first heartbeat carries no report", c.name)
		}
		told.took(steady, start)
		if got := told.next(start.Add(c.after), c.every, every, func() membership.Report { return c.now }) != nil; got != c.sent {
			t.Errorf("%s: sent %v, want %v", c.name, got, c.sent)
		}
		told.forget()
		if told.next(start.Add(c.after), c.every, every, func() membership.Report { return steady }) == nil {
			t.Errorf("%s: another controller is told nothing", c.name)
		}
	}
}

func TestReportOfManyReplicasComesInParts(t *testing.T) {
	sizes := map[model.Partition]int64{}
	for i := range int32(3 * reportReplicasMax) {
		sizes[model.Partition{Index: i}] = 1 << 20
	}
	now, node := time.Now(), told{}
	var controller membership.Report
	beat := func() int {
		now = now.Add(time.Second)
		r := node.next(now, time.Second, time.Second, func() membership.Report { return membership.Report{Known: true, Bytes: sizes} })
		if r == nil {
			return 0
		}
		controller = controller.Merge(*r)
		node.took(*r, now)
		return len(r.Bytes)
	}
	for i := range 3 {
		if n := beat(); n != reportReplicasMax {
			t.Fatalf("report %d names %d replicas, expected %d", i, n, reportReplicasMax)
		}
	}
	one, other, gone := model.Partition{Index: 1}, model.Partition{Index: 2}, model.Partition{Index: 3}
	sizes[one] += 10        // little
	sizes[other] += 2 << 20 // much
	delete(sizes, gone)
	if n := beat(); n != 2 {
		t.Fatalf("%d replicas are news, expected the one that grew much and the one that is gone", n)
	}
	if _, ok := controller.Bytes[gone]; ok || controller.Bytes[other] != 3<<20 || len(controller.Bytes) != len(sizes) {
		t.Fatalf("the controller knows %d replicas, one with %d bytes; expected %d, and %d", len(controller.Bytes), controller.Bytes[other], len(sizes), 3<<20)
	}
}
