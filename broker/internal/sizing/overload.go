package sizing

import "time"

// overload follows a time in which the brokers are busy or saturated. Readings then err in both directions: a saturated
// cluster carries less than is offered, and one that has just been relieved gets the producers' backlog on top.
type overload struct {
	began   time.Time // zero: there is none
	members int       // at that time
	peak    Demand
	// backlogUntil is when producers have had a lead time to catch up, on the brokers that came to relieve them.
	backlogUntil time.Time
}

// correct returns the demand that a usage stands for, and whether that counts at once.
func (o *overload) correct(u usage, m *members, target float64, lead time.Duration, now time.Time) (Demand, bool) {
	demand := u.demand
	busiest := demand.times(u.busiest).highest()
	// Moves take a part of the links, so beside them throttling does not show how much clients lack.
	isFull := busiest >= min(saturatedFrom, target) && demand.highest() >= evenFrom*busiest*float64(u.brokers)
	isSaturated := u.isThrottled && isFull && !m.isChanging
	if isSaturated {
		demand = demand.scaled(max(1, 1/busiest))
	}
	isBusy := demand.highest() >= busyTimes*target*float64(u.brokers)

	isRelieved := !o.began.IsZero() && len(m.staying) > o.members
	if isRelieved && (m.isChanging || o.backlogUntil.IsZero()) {
		o.backlogUntil = now.Add(lead)
	}
	if isRelieved && now.Before(o.backlogUntil) {
		return demand.atMost(o.peak), false
	}
	if !isSaturated && !isBusy {
		*o = overload{}
		return demand, false
	}
	if o.began.IsZero() || isRelieved {
		*o = overload{began: now, members: len(m.staying)}
	}
	o.peak = o.peak.atLeast(demand)
	return demand, now.Sub(o.began) >= min(max(lead/overloadPart, overloadMin), overloadMax)
}
