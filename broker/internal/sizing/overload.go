package sizing

import "time"

// overload follows a time in which the brokers are busy or saturated. Readings then err in both directions: a saturated
// cluster carries less than is offered, and one that has just been relieved gets the producers' backlog on top.
type overload struct {
	began time.Time // zero: there is none
	// members, level and wasChanging are as they were then.
	members     int
	level       Demand
	wasChanging bool

	// isImminent says that it is about to count. A rise now would ask for only some of the brokers.
	isImminent bool
	// peak is the highest demand that has counted.
	peak Demand
	// backlogUntil is when producers have had a lead time to catch up, on the brokers that came to relieve them.
	backlogUntil time.Time
}

// correct returns the demand that a usage stands for, and whether that counts at once. Level is that before it.
func (o *overload) correct(r *round, u usage, level Demand) (_ Demand, isUrgent bool) {
	m, target := r.members, r.policy.Target
	isRelieved := o.peak != Demand{} && len(m.staying) > o.members
	if isRelieved && (m.isChanging || o.backlogUntil.IsZero()) {
		o.backlogUntil = r.Now.Add(r.lead)
	}
	if isRelieved && r.Now.Before(o.backlogUntil) {
		return o.peak, true
	}

	mean := u.demand.highest() / float64(u.loaded)
	busiest := u.demand.times(u.busiest).highest()
	isFull := u.isThrottled && busiest >= min(saturatedFrom, target) && mean >= evenFrom*busiest
	if isBusy := mean >= busyTimes*target; !isFull && !isBusy {
		*o = overload{}
		return u.demand, false
	}
	if o.began.IsZero() || isRelieved || o.wasChanging && !m.isChanging {
		*o = overload{began: r.Now, members: len(m.staying), level: level, wasChanging: m.isChanging}
	}
	patience := min(max((r.lead-cheapLead)/2, overloadMin), overloadMax)
	if u.demand.highest() >= stepTimes*o.level.highest() {
		patience = overloadMin
	}
	hasLasted := r.Now.Sub(o.began) >= patience
	o.isImminent = !hasLasted && patience == overloadMin
	if !hasLasted {
		return u.demand, false
	}
	demand := u.demand
	// Moves take a part of the links, so throttling that began beside them does not show how much clients lack.
	if isFull && !o.wasChanging {
		demand = demand.scaled(max(1, 1/mean))
	}
	o.peak = o.peak.atLeast(demand)
	return o.peak, true
}
