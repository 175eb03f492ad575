package clientload

import (
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
)

// Direction is what a broker receives, or what it sends.
type Direction int

// The directions.
const (
	In Direction = iota
	Out
	directions
)

var linkResources = [directions]Resource{In: LinkIn, Out: LinkOut}

// Reading is the state of a broker's counters. Bytes and times are sums since any fixed moment.
type Reading struct {
	At    time.Time
	Bytes [directions]bandwidth.Total
	// Capacity is bandwidth.Use.Capacity.
	Capacity [directions]int64
	DiskBusy time.Duration
	CPU      CPUTimes
	// Stalled is the time in which the process did not run at all.
	Stalled time.Duration
	// ThrottledBy is empty unless admission holds producers back.
	ThrottledBy   Resource
	HasBackground bool
}

// CPUTimes is platform.CPUTimes. The zero value is of a process whose CPU is not measured.
type CPUTimes struct {
	Used, Waited, Idle time.Duration
	Cores              int
	Quota              float64
}

// Gauge is that of one broker. It is owned by one lock.
type Gauge struct {
	readings []Reading // oldest first, at most windowReadings+1
	links    [directions]link
	// isDeclared says that the operator has set the capacity of the links, which are then never measured.
	isDeclared bool
	schedule
}

// NewGauge is told whether the capacity of the links is declared.
func NewGauge(isDeclared bool) *Gauge { return &Gauge{isDeclared: isDeclared} }

// Note takes a reading, once in ReadingInterval.
func (g *Gauge) Note(r Reading) {
	if len(g.readings) > 0 && !r.At.After(g.latest().At) {
		return
	}
	if len(g.readings) > windowReadings {
		g.readings = slices.Delete(g.readings, 0, 1)
	}
	g.readings = append(g.readings, r)
	if len(g.readings) == 1 {
		return
	}
	for d := range directions {
		g.links[d].note(r.At, g.rates(d, windowReadings), g.rates(d, 1), float64(r.Capacity[d]))
	}
}

func (g *Gauge) latest() Reading { return g.readings[len(g.readings)-1] }

// rates are the bytes a second of up to so many recent intervals.
func (g *Gauge) rates(d Direction, intervals int) bandwidth.Total {
	from, to := g.readings[max(0, len(g.readings)-1-intervals)], g.latest()
	seconds := to.At.Sub(from.At).Seconds()
	clients := (to.Bytes[d].Clients - from.Bytes[d].Clients) / seconds
	all := (to.Bytes[d].All - from.Bytes[d].All) / seconds
	return bandwidth.Total{Clients: clients, All: max(all, clients)}
}

// Capacity is the bytes a second by which a direction is judged, or 0 while that is unknown.
func (g *Gauge) Capacity(d Direction) int64 {
	if len(g.readings) == 0 {
		return 0
	}
	l, filled := &g.links[d], g.latest().Capacity[d]
	switch {
	case g.isDeclared:
		return filled
	case len(l.samples) > 0:
		return int64(l.measured())
	case filled > 0:
		return filled
	case l.assumed.capacity > 0:
		return int64(max(l.assumed.capacity, l.mean.All))
	}
	return 0
}

// Uses has the use of each resource for which that is known.
func (g *Gauge) Uses() map[Resource]float64 {
	if len(g.readings) < 2 {
		return nil
	}
	from, to := g.readings[0], g.latest()
	in, out := g.links[In].mean, g.links[Out].mean
	// No counter tells whose work a sync or a cycle was, so clients get the part that they have of the bytes.
	uses := map[Resource]float64{
		DiskTime: clientsPart(in.Clients, in.All) * float64(to.DiskBusy-from.DiskBusy) / float64(to.At.Sub(from.At)),
		CPU:      clientsPart(in.Clients+out.Clients, in.All+out.All) * cpuUse(from, to),
	}
	for d, resource := range linkResources {
		clients := g.links[d].mean.Clients
		if capacity := g.Capacity(Direction(d)); capacity > 0 {
			uses[resource] = clients / float64(capacity)
		} else if clients < trickleMax {
			uses[resource] = 0
		}
	}
	if by := to.ThrottledBy; by != "" {
		// Admission blames a follower also where the broker's own link is what keeps that follower behind.
		if own := highest(uses); by == Replication && uses[own] >= busyFrom {
			by = own
		}
		uses[by] = max(uses[by], 1)
	}
	return uses
}

// clientsPart counts a trickle of background work as none, so that it cannot hide a slow disk beside few writes.
func clientsPart(clients, all float64) float64 {
	if all-clients < trickleMax {
		return 1
	}
	return clients / all
}

// cpuUse is the part that the process has used of the processor time that it can get.
func cpuUse(from, to Reading) float64 {
	if from.CPU.Cores == 0 || to.CPU.Cores == 0 {
		return 0
	}
	elapsed := to.At.Sub(from.At).Seconds()
	used := max(0, to.CPU.Used-from.CPU.Used).Seconds()
	waited := max(0, to.CPU.Waited-from.CPU.Waited).Seconds() // The waits of a thread end with it.
	idle := max(0, to.CPU.Idle-from.CPU.Idle).Seconds()
	whole := elapsed * float64(to.CPU.Cores)

	// The process can get what is idle. On a busy machine it can get more than that, since the scheduler takes time from
	// others until all of its threads wait. Each of the two overstates the use, so the lower one counts.
	use := (used + waited) / whole
	if used > 0 {
		use = min(use, used/min(used+idle, whole))
	}
	use += (to.Stalled - from.Stalled).Seconds() / elapsed
	if to.CPU.Quota > 0 {
		use = max(use, used/(elapsed*to.CPU.Quota))
	}
	return min(use, 1)
}

func highest(uses map[Resource]float64) Resource {
	top := Resources[0]
	for _, resource := range Resources {
		if uses[resource] > uses[top] {
			top = resource
		}
	}
	return top
}

// Figure is the load as of the latest reading.
func (g *Gauge) Figure() Figure {
	uses := g.Uses()
	if uses == nil {
		return Figure{Unknown: Starting}
	}
	top := highest(uses)
	_, knowsIn := uses[LinkIn]
	_, knowsOut := uses[LinkOut]
	switch {
	case knowsIn && knowsOut, uses[top] >= busyFrom, g.isAlone && uses[top] >= notableFrom:
		return Figure{Ratio: uses[top], Resource: top}
	case g.isAlone:
		return Figure{Unknown: NoPeer}
	}
	return Figure{Unknown: Measuring}
}
