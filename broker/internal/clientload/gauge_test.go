package clientload

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
)

// gaugeAfter has had two readings a second apart. The second is r, and the first has its sums at zero.
func gaugeAfter(r Reading) *Gauge {
	g := NewGauge(r.Capacity[In] > 0)
	g.Note(Reading{At: epoch, CPU: CPUTimes{Cores: r.CPU.Cores}})
	r.At = epoch.Add(time.Second)
	g.Note(r)
	return g
}

func TestFigureIsTheHighestUseOrSaysWhyItIsUnknown(t *testing.T) {
	const ms = time.Millisecond
	links := [directions]int64{10e6, 10e6}
	traffic := [directions]bandwidth.Total{In: {Clients: 3e6, All: 3e6}, Out: {Clients: 1e6, All: 1e6}}
	full := [directions]bandwidth.Total{Out: {Clients: 9e6, All: 9e6}}
	moving := [directions]bandwidth.Total{In: {Clients: 1e6, All: 4e6}}
	known := func(ratio float64, resource Resource) Figure { return Figure{Ratio: ratio, Resource: resource} }
	for name, c := range map[string]struct {
		Reading
		isAlone bool
		want    Figure
	}{
		"idle":     {want: known(0, CPU)},
		"link":     {Reading: Reading{Bytes: traffic, Capacity: links, DiskBusy: 200 * ms}, want: known(0.3, LinkIn)},
		"disk":     {Reading: Reading{Bytes: traffic, Capacity: links, DiskBusy: 600 * ms}, want: known(0.6, DiskTime)},
		"a move":   {Reading: Reading{Bytes: moving, Capacity: links, DiskBusy: 1000 * ms}, want: known(0.25, DiskTime)},
		"stalled":  {Reading: Reading{CPU: CPUTimes{Cores: 2}, Stalled: 900 * ms}, want: known(0.9, CPU)},
		"own CPUs": {Reading: Reading{CPU: CPUTimes{Cores: 4, Used: 1200 * ms, Idle: 2800 * ms}}, want: known(0.3, CPU)},
		"a quota": {
			Reading: Reading{CPU: CPUTimes{Cores: 64, Quota: 0.5, Used: 300 * ms, Idle: time.Minute}},
			want:    known(0.6, CPU),
		},
		"little CPU on a busy machine": {
			Reading: Reading{CPU: CPUTimes{Cores: 2, Used: 50 * ms, Waited: 150 * ms}}, want: known(0.1, CPU),
		},
		"all that it gets on a busy machine": {
			Reading: Reading{CPU: CPUTimes{Cores: 2, Used: 500 * ms, Waited: 1500 * ms}}, want: known(1, CPU),
		},
		"throttled for a follower": {
			Reading: Reading{Bytes: traffic, ThrottledBy: Replication}, want: known(1, Replication),
		},
		"throttled for its own link": {
			Reading: Reading{Bytes: full, Capacity: links, ThrottledBy: Replication}, want: known(1, LinkOut),
		},
		"unmeasured": {Reading: Reading{Bytes: traffic, DiskBusy: 300 * ms}, want: Figure{Unknown: Measuring}},
		"alone":      {Reading: Reading{Bytes: traffic}, isAlone: true, want: Figure{Unknown: NoPeer}},
		"alone and busy": {
			Reading: Reading{Bytes: traffic, DiskBusy: 300 * ms}, isAlone: true, want: known(0.3, DiskTime),
		},
	} {
		g := gaugeAfter(c.Reading)
		if c.isAlone {
			g.Answered(epoch, Request{}, nil)
		}
		got := g.Figure()
		got.Ratio = math.Round(100*got.Ratio) / 100
		if got != c.want || got.IsKnown() == (got.WhyUnknown() != "") {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
	if got := NewGauge(false).Figure(); got.Unknown != Starting {
		t.Errorf("before any reading: %+v", got)
	}
}

// Each drawn broker gets slower in one way. It then carries the same traffic, or throttles and carries any part of it.
func TestSlowerBrokerNeverHasALowerLoad(t *testing.T) {
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		part := func() float64 { return 0.01 + 0.99*random.Float64() }
		var r Reading
		for d := range directions {
			r.Capacity[d] = int64(between(random, 1e6, 1e9))
			r.Bytes[d].Clients = part() * float64(r.Capacity[d])
			r.Bytes[d].All = r.Bytes[d].Clients
		}
		r.DiskBusy = seconds(part())
		r.CPU = CPUTimes{Cores: 1 + random.IntN(8)}
		r.CPU.Used = seconds(part() * float64(r.CPU.Cores))
		r.CPU.Idle = seconds(part() * (float64(r.CPU.Cores) - r.CPU.Used.Seconds()))
		before := gaugeAfter(r).Figure()

		switch random.IntN(5) {
		case 0:
			r.DiskBusy += seconds(part() * (1 - r.DiskBusy.Seconds()))
		case 1:
			d := random.IntN(int(directions))
			r.Capacity[d] = int64(part() * float64(r.Capacity[d]))
		case 2:
			r.CPU.Quota = part() * float64(r.CPU.Cores)
		case 3:
			r.CPU.Waited = seconds(part())
			r.CPU.Idle = 0
		case 4:
			r.Stalled = seconds(part())
		}
		least := before.Ratio
		if random.IntN(2) == 0 {
			r.ThrottledBy = []Resource{CPU, DiskTime, Replication}[random.IntN(3)]
			r.Bytes = [directions]bandwidth.Total{}
			r.DiskBusy = 0
			least = 1
		}
		if after := gaugeAfter(r).Figure(); after.Ratio < max(least, before.Ratio) {
			t.Errorf("seed %d: from %+v to %+v", seed, before, after)
		}
	}
}

// syncFor has requests of one size arrive for a minute. Each sync takes a fixed time and that of the bytes which have
// gathered. It returns the use of the disk.
func syncFor(d *Disk, now *time.Time, fixed, interval, perRequest time.Duration) float64 {
	began, before := *now, d.Busy(*now)
	for next := began; now.Sub(began) < time.Minute; {
		if now.Before(next) {
			*now = next
		}
		took := fixed
		for ; !next.After(*now); next = next.Add(interval) {
			took += perRequest
		}
		at := *now
		d.Begin(at)
		*now = at.Add(took)
		d.End(*now, at)
	}
	return float64(d.Busy(*now)-before) / float64(now.Sub(began))
}

func TestDiskTimeIsTheUseOfItsBandwidthHoweverOftenItSyncs(t *testing.T) {
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		fixed, interval := seconds(between(random, 0.0005, 0.005)), seconds(between(random, 0.0005, 0.1))
		var d Disk
		now := epoch
		syncFor(&d, &now, fixed, time.Second, 0)
		for _, load := range []float64{0.02, 0.3, 0.6, 0.9} {
			if got := syncFor(&d, &now, fixed, interval, seconds(load*interval.Seconds())); math.Abs(got-load) > 0.05 {
				t.Errorf("seed %d: %.2f at %.2f", seed, got, load)
			}
		}
		if got := syncFor(&d, &now, 400*time.Millisecond, interval, 0); got < 0.95 {
			t.Errorf("seed %d: %.2f with slow syncs", seed, got)
		}
	}
}

func TestOverlappingSyncsCountOnceAndAHungOneCounts(t *testing.T) {
	var d Disk
	d.Begin(epoch)
	d.Begin(epoch.Add(time.Second))
	d.End(epoch.Add(2*time.Second), epoch)
	if got, want := d.Busy(epoch.Add(time.Minute)), time.Minute-syncFreeMax; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
