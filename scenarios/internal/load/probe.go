package load

import (
	"slices"
	"time"
)

// quietRound is the time for one record to each key above which a topic is quiet.
const quietRound = 2 * time.Second

// prober has quiet topics written to out of turn. With a curve, weights or a rate below 1, a partition may get no
// record for hours, and a wait for it would blame the cluster.
type prober struct {
	load   *Load
	rounds int64         // records that each key of a quiet topic gets
	sent   map[int]int64 // by the topic's place in the list
}

// mayBeQuiet reports a load that has a curve, a weight or a rate below 1.
func (c *Config) mayBeQuiet() bool {
	return c.Curve != nil || slices.ContainsFunc(c.Shapes, func(s Shape) bool { return s.Weight != nil || s.Rate < 1 })
}

// probe hands the sender the records that quiet topics still need, for as long as a wait sleeps between two looks.
func (p *prober) probe() {
	l := p.load
	if !l.config.mayBeQuiet() {
		return
	}
	timeout := time.NewTimer(partitionsEvery)
	defer timeout.Stop()
	for at, rate := range l.rates() {
		keys := int64(len(l.layout.Load().keys[l.config.Topics[at]]))
		isQuiet := rate*quietRound.Seconds() < float64(keys)
		for isQuiet && p.sent[at]/keys < p.rounds {
			select {
			case l.probes <- at:
				p.sent[at]++
			case <-timeout.C:
				return
			}
		}
	}
}
