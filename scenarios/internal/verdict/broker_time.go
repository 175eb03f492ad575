package verdict

import (
	"math"
	"sort"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

// UnknownBrokers is the count of a time in which the runner could not see the brokers.
const UnknownBrokers = -1

// BrokerCount is how many brokers ran from an instant on.
type BrokerCount struct {
	At      int64
	Brokers int
}

// BrokerCounts are in order of time. Nothing is known before the first.
type BrokerCounts []BrokerCount

// seconds is the time that brokers ran in [from, to), summed over them. It is nil if a part of that is not known.
func (counts BrokerCounts) seconds(from, to int64) *float64 {
	at := sort.Search(len(counts), func(i int) bool { return counts[i].At > from }) - 1
	if at < 0 {
		return nil
	}
	sum := 0.0
	for ; from < to; at++ {
		if counts[at].Brokers == UnknownBrokers {
			return nil
		}
		until := to
		if at+1 < len(counts) {
			until = min(to, counts[at+1].At)
		}
		sum += float64(counts[at].Brokers) * time.Duration(until-from).Seconds()
		from = until
	}
	return &sum
}

// Oracle runs the fewest brokers that carry the offered rate at each moment. The zero value is no oracle.
type Oracle struct {
	BrokerRate float64 // the records a second that one broker carries
	BrokersMin int
}

// oracleSeconds is the broker time that the oracle uses in each window; nil without one.
func (o *Objective) oracleSeconds(windows int) []float64 {
	if o.Oracle.BrokerRate == 0 {
		return nil
	}
	least, seconds := float64(o.Oracle.BrokersMin), make([]float64, windows)
	for at := range seconds {
		start, end := o.edgesOf(at)
		seconds[at] = least * time.Duration(end-start).Seconds()
	}
	for _, offer := range o.Offers {
		for at := range o.windowsOf(offer) {
			for _, ramp := range offer.Ramps(o.edgesOf(at)) {
				seconds[at] += (o.Oracle.meanOver(ramp) - least) * ramp.Lasts.Seconds()
			}
		}
	}
	return seconds
}

// meanOver is the mean number of brokers while the rate changes linearly.
func (o Oracle) meanOver(ramp history.Ramp) float64 {
	const rounding = 1e-9 // of a rate that fills its brokers exactly
	least := float64(o.BrokersMin)
	low := min(ramp.FromRate, ramp.ToRate) / o.BrokerRate
	high := max(ramp.FromRate, ramp.ToRate) / o.BrokerRate
	atLow, atHigh := max(least, math.Ceil(low-rounding)), max(least, math.Ceil(high-rounding))
	if atLow == atHigh {
		return atLow
	}
	// The load rises evenly from low to high, and broker k+1 is needed for the part of the way that is above k. These
	// parts, for k from atLow to atHigh-1, are an arithmetic series.
	added := atHigh - atLow
	meanThreshold := (atLow + atHigh - 1) / 2
	return atLow + added*min((high-meanThreshold)/(high-low), 1)
}
