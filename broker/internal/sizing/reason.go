package sizing

// explain sets the reason of a wish.
func (r *round) explain(w *Wish) {
	target := r.policy.Target
	least, leastReason := r.members.least(r.Voters)
	isMissing := w.Brokers > len(r.members.staying)
	isUnrelieved := w.fit.load.highest() >= target && r.forecasts != nil && r.forecasts.heaviestName != ""
	isForDisks := w.fit.fill/fillMax > w.fit.load.highest()/target &&
		w.fit.fill*float64(w.Brokers) >= r.leaveBound()*fillMax*float64(w.Brokers-1)
	mayBeFewer := r.members.sizeFor(r.ahead, r.leaveBound()*target) < w.Brokers
	hasFallen := r.ahead.highest() < leaveBelow*r.hold.highest().highest()
	isHeld := w.Brokers > r.needed || mayBeFewer && !isForDisks && (hasFallen || !r.mayFall && !isMissing)
	switch {
	case isUnrelieved:
		w.Reason, w.subject = PartitionHot, r.forecasts.heaviestName
	case w.Brokers == least && (r.isKnown || isMissing):
		w.Reason = leastReason
	case r.obstacle != "" && (isHeld || !r.isKnown):
		w.Reason, w.subject = r.obstacle, r.obstacleDetail
	case isHeld:
		w.Reason = Hold
	case isForDisks:
		w.Reason = Disks
	case r.level.highest() < leaveBelow*r.ahead.highest():
		w.Reason = LoadAhead
	default:
		w.Reason = Load
	}
}
