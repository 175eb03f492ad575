package kafkaops

import (
	"time"

	"github.com/ister-mq/ister/internal/runfile"
)

const (
	// The rate halves at most every slowEvery while clients suffer, down to the throttle over slowdownMax. It doubles
	// after each calmFor without that.
	slowEvery   = 2 * time.Second
	calmFor     = 10 * time.Second
	slowdownMax = 16
	// Kafka counts the traffic of in-sync replicas towards the throttle, so a move whose rate is below that of the
	// producers never ends. A slowdown keeps writesFactor times their rate.
	writesFactor = 2
	// stallAfter is how long a copy may gain nothing before the slowdown ends.
	stallAfter = time.Minute

	// A proof's traffic suffers if a send has waited for gapBad, or if acknowledgements take ackFactor times as long
	// as before and ackSlack more.
	gapBad    = time.Second
	ackFactor = 3
	ackSlack  = 50 * time.Millisecond
	// trafficAgeMax is the age at which a proof's figures no longer count.
	trafficAgeMax = 10 * runfile.TrafficEvery
)

// pace chooses the rate of the throttle, in bytes per second.
type pace struct {
	most, rate int64
	least      int64     // what the copies need to outrun the producers
	changed    time.Time // when the rate last changed
	suffered   time.Time // when clients last suffered
}

func (p *pace) observe(now time.Time, isSuffering, isStalled bool) {
	isSlowing := isSuffering && !isStalled
	if isSlowing {
		p.suffered = now
	}
	age := now.Sub(p.changed)
	isStarving := p.rate < p.least && age >= slowEvery
	isCalm := !isSlowing && age >= calmFor && (isStalled || now.Sub(p.suffered) >= calmFor)
	switch {
	case p.rate < p.most && (isStarving || isCalm):
		p.rate, p.changed = min(p.most, p.rate*2), now
	case isSlowing && age >= slowEvery && p.rate > p.most/slowdownMax && p.rate/2 >= p.least:
		p.rate, p.changed = max(1, p.rate/2), now
	}
}

// ProofSuffers reports whether the traffic of a proof suffers, by the file that runfile.TrafficVariable names.
func ProofSuffers(file string) bool {
	t, err := runfile.LoadTraffic(file)
	if err != nil || time.Since(t.At) > trafficAgeMax {
		return false // The proof has ended, and its verdict says so.
	}
	isSlow := t.AckMS != nil && t.BaselineAckMS != nil &&
		*t.AckMS > *t.BaselineAckMS*ackFactor+float64(ackSlack.Milliseconds())
	return isSlow || t.GapMS >= float64(gapBad.Milliseconds())
}
