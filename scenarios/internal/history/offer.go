package history

import (
	"math"
	"sort"
	"time"
)

// Never is an instant that no run reaches.
const Never int64 = 1 << 62

// countSlack is the part of a record by which rounding may leave an integral short of a whole number.
const countSlack = 1e-6

// Point is the rate of a curve at one time, in records a second.
type Point struct {
	At   time.Duration
	Rate float64
}

// Curve is a rate over time. It is linear between its points, and steady before the first and after the last.
type Curve struct {
	points []Point   // the first is at 0
	counts []float64 // the integral up to each point
	peak   float64
}

// NewCurve takes at least one point, in order of time and with no negative rate. Two at one time make a step.
func NewCurve(points ...Point) *Curve {
	c := &Curve{points: []Point{{Rate: points[0].Rate}}, counts: []float64{0}}
	for i, p := range points {
		before := c.points[i]
		c.points = append(c.points, p)
		c.counts = append(c.counts, c.counts[i]+(before.Rate+p.Rate)/2*(p.At-before.At).Seconds())
		c.peak = max(c.peak, p.Rate)
	}
	return c
}

// Peak is the highest rate.
func (c *Curve) Peak() float64 { return c.peak }

// segmentAt is the last point at or before a time, which is not negative.
func (c *Curve) segmentAt(at time.Duration) int {
	return sort.Search(len(c.points), func(i int) bool { return c.points[i].At > at }) - 1
}

// slope is the change of the rate in each second after a point.
func (c *Curve) slope(i int) float64 {
	if i == len(c.points)-1 {
		return 0
	}
	from, to := c.points[i], c.points[i+1]
	return (to.Rate - from.Rate) / (to.At - from.At).Seconds()
}

// rateIn is the rate at a time in the segment after a point, or at that segment's end.
func (c *Curve) rateIn(i int, at time.Duration) float64 {
	return max(c.points[i].Rate+c.slope(i)*(at-c.points[i].At).Seconds(), 0)
}

// RateAt is the rate at a time.
func (c *Curve) RateAt(at time.Duration) float64 { return c.rateIn(c.segmentAt(at), at) }

// countAt is the integral of the rate up to a time.
func (c *Curve) countAt(at time.Duration) float64 {
	i := c.segmentAt(at)
	return c.counts[i] + (c.points[i].Rate+c.rateIn(i, at))/2*(at-c.points[i].At).Seconds()
}

// timeOf is when the integral reaches a count above 0, in ns. It is infinite if the rate ends at 0 before that.
func (c *Curve) timeOf(count float64) float64 {
	i := sort.SearchFloat64s(c.counts, count) - 1
	rate, left := c.points[i].Rate, count-c.counts[i]
	// This solves rate*t + slope*t*t/2 = left, in the form that stays exact where the slope is near 0.
	rateThen := math.Sqrt(max(rate*rate+2*c.slope(i)*left, 0))
	return float64(c.points[i].At) + 2*left/(rate+rateThen)*1e9
}

// Offer says when the records of a load are due in [From, To): at Scale times the rate of a curve. A load begins a new
// offer whenever its rate is set, and has none while it is paused.
type Offer struct {
	From, To int64
	Curve    *Curve
	Origin   int64 // the instant of the curve's time 0; not after From
	Scale    float64
}

// DueAt is the instant at which the n-th record is due, counted from 1, or Never. It takes no account of To.
func (o Offer) DueAt(n int64) int64 {
	if o.Scale == 0 {
		return Never
	}
	count := o.Curve.countAt(time.Duration(o.From-o.Origin)) + (float64(n)-countSlack)/o.Scale
	at := o.Curve.timeOf(count)
	if at >= float64(Never-o.Origin) {
		return Never
	}
	return max(o.Origin+int64(at), o.From)
}

// DueBefore counts the records that are due before an instant.
func (o Offer) DueBefore(instant int64) int64 {
	instant = min(instant, o.To)
	if instant <= o.From {
		return 0
	}
	integral := o.Curve.countAt(time.Duration(instant-o.Origin)) - o.Curve.countAt(time.Duration(o.From-o.Origin))
	// The integral is an estimate, since a record at the very instant has to be on the side where DueAt has it.
	n := int64(integral * o.Scale)
	for o.DueAt(n+1) < instant {
		n++
	}
	for n > 0 && o.DueAt(n) >= instant {
		n--
	}
	return n
}

// Ramp is a time in which a rate changes linearly.
type Ramp struct {
	Lasts            time.Duration
	FromRate, ToRate float64
}

// Ramps cuts the part of the offer that is in [from, to) at the points of its curve.
func (o Offer) Ramps(from, to int64) (ramps []Ramp) {
	at, end := time.Duration(max(from, o.From)-o.Origin), time.Duration(min(to, o.To)-o.Origin)
	for at < end {
		i, next := o.Curve.segmentAt(at), end
		if i+1 < len(o.Curve.points) {
			next = min(end, o.Curve.points[i+1].At)
		}
		ramps = append(ramps, Ramp{next - at, o.Scale * o.Curve.rateIn(i, at), o.Scale * o.Curve.rateIn(i, next)})
		at = next
	}
	return ramps
}
