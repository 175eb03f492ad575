package sizing

import (
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/clientload"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/placement"
)

// Reading is what the controller knows at one moment.
type Reading struct {
	Now    time.Time
	Image  *metadata.Image
	Voters int
	// Brokers has those that are not fenced, ascending by id.
	Brokers []Broker
	// Gather is called only for a forecast, since it visits every partition.
	Gather func() operation.Load
}

// Broker is the latest report of one.
type Broker struct {
	ID     model.NodeID
	Figure clientload.Figure
	Links  bandwidth.Load
	Work   clientload.Work
	// IsThrottling says that it holds its producers back now, and has done so for longer than a burst.
	IsThrottling bool
	Disk         placement.Disk
	HeldBytes    int64
}

// resource indexes a Demand.
type resource int

const (
	linkIn resource = iota
	linkOut
	diskTime
	cpu
	resources
)

var resourceNames = [resources]clientload.Resource{
	linkIn: clientload.LinkIn, linkOut: clientload.LinkOut, diskTime: clientload.DiskTime, cpu: clientload.CPU,
}

// Demand is what clients use of each resource in the whole cluster. Its unit is all of that resource of a typical
// broker, so it does not change when brokers come or go.
type Demand [resources]float64

// bytesOf gives each resource the bytes a second with which its use grows.
func bytesOf(in, out int64) Demand {
	return Demand{linkIn: float64(in), linkOut: float64(out), diskTime: float64(in), cpu: float64(in + out)}
}

func (d Demand) combined(other Demand, with func(a, b float64) float64) Demand {
	for r := range d {
		d[r] = with(d[r], other[r])
	}
	return d
}

func (d Demand) plus(other Demand) Demand {
	return d.combined(other, func(a, b float64) float64 { return a + b })
}

func (d Demand) minus(other Demand) Demand { return d.plus(other.scaled(-1)) }

func (d Demand) times(other Demand) Demand {
	return d.combined(other, func(a, b float64) float64 { return a * b })
}

// partOf is 0 where the whole is.
func (d Demand) partOf(whole Demand) Demand {
	return d.combined(whole, func(part, all float64) float64 {
		if all == 0 {
			return 0
		}
		return part / all
	})
}

func (d Demand) atLeast(other Demand) Demand {
	return d.combined(other, func(a, b float64) float64 { return max(a, b) })
}

func (d Demand) atMost(other Demand) Demand {
	return d.combined(other, func(a, b float64) float64 { return min(a, b) })
}

func (d Demand) scaled(factor float64) Demand {
	return d.times(Demand{factor, factor, factor, factor})
}

func (d Demand) highest() float64 { return slices.Max(d[:]) }

// ranked has the value of a rank for each resource, counted from the lowest at 0.
func ranked(all []Demand, rank int) (out Demand) {
	values := make([]float64, 0, 16)
	for r := range out {
		values = values[:0]
		for _, d := range all {
			values = append(values, d[r])
		}
		slices.Sort(values)
		out[r] = values[rank]
	}
	return out
}

// median is the higher of the two in the middle.
func median(all []Demand) Demand { return ranked(all, len(all)/2) }

// usage is what a Reading says of the load.
type usage struct {
	loaded int // brokers that have a usual share of the traffic
	demand Demand
	// busiest is the highest part of the demand that one broker carries.
	busiest Demand
	// cost is a typical broker's use for each byte a second. It is 0 for a link whose capacity is unknown.
	cost Demand
	// isKnown says that some broker with a usual share of the traffic knows its load.
	isKnown     bool
	isThrottled bool
	heldBytes   int64
	fill        float64 // of the fullest disk
}

// measure takes the median of the brokers' costs. The planner takes all brokers to be alike, so one with a slow disk
// would get its share of any larger cluster too.
func measure(brokers []Broker) (u usage) {
	var all, most Demand
	for _, b := range brokers {
		all = all.plus(b.bytes())
		most = most.atLeast(b.bytes())
		u.heldBytes += b.HeldBytes
		u.isThrottled = u.isThrottled || b.IsThrottling
		u.fill = max(u.fill, fillOf(b.Disk))
	}
	costs := make([]Demand, 0, 16)
	for _, b := range brokers {
		// What a nearly idle broker uses is mostly its own upkeep.
		hasShare := 2*b.bytes()[cpu]*float64(len(brokers)) >= all[cpu]
		if hasShare {
			u.loaded++
		}
		if hasShare && b.Figure.IsKnown() {
			costs = append(costs, b.cost())
		}
	}
	if len(costs) == 0 {
		return u
	}
	u.isKnown = true
	u.cost = median(costs)
	u.demand = all.times(u.cost)
	u.busiest = most.partOf(all)
	return u
}

func (b Broker) bytes() Demand { return bytesOf(b.Links.Received.Clients, b.Links.Sent.Clients) }

func (b Broker) cost() Demand {
	capacity, use := b.bytes(), Demand{linkIn: 1, linkOut: 1, diskTime: b.Work.Disk, cpu: b.Work.CPU}
	capacity[linkIn] = float64(b.Links.Received.Likely())
	capacity[linkOut] = float64(b.Links.Sent.Likely())
	return use.partOf(capacity)
}

// fillOf is 0 for a disk that is unknown.
func fillOf(d placement.Disk) float64 {
	if !d.Known || d.TotalBytes == 0 {
		return 0
	}
	return float64(d.Room().Fill())
}
