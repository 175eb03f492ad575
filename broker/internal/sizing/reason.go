package sizing

import (
	"fmt"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// findObstacle says why the readings cannot be trusted to let a broker go.
func (r *round) findObstacle() (Reason, string) {
	if r.members.fault != "" {
		return Fault, r.members.fault
	}
	isBusy := func(b Broker) bool { return b.Figure.Ratio >= busyTimes*r.policy.Target }
	if b, isFound := xslices.Find(r.Brokers, isBusy); isFound {
		return Fault, fmt.Sprintf("broker %d has a load of %s", b.ID, load(b.Figure.Ratio, b.Figure.Resource))
	}
	if why := r.whyUnknown(); why != "" {
		return LoadUnknown, why
	}
	return "", ""
}

// whyUnknown is empty if the load of every broker with replicas is known.
func (r *round) whyUnknown() string {
	for _, b := range r.Brokers {
		if !b.Figure.IsKnown() && r.Image.NodeLoad(b.ID).Replicas > 0 {
			return fmt.Sprintf("the load of broker %d is unknown (%s)", b.ID, b.Figure.WhyUnknown())
		}
	}
	if !r.isKnown {
		return "the controller has not watched the load for long enough"
	}
	return ""
}

// explain sets the reason of a wish.
func (r *round) explain(w *Wish) {
	target := r.policy.Target
	least, leastReason := r.members.least(r.Voters)
	isMissing := w.Brokers > len(r.members.staying)
	mayRise := !r.members.isChanging && !r.overload.isImminent && w.Brokers < r.members.most()
	isUnrelieved := w.fit.load.highest() >= target && mayRise && r.forecasts != nil && r.forecasts.heaviestName != ""
	isForDisks := w.fit.fill/fillMax > w.fit.load.highest()/target &&
		w.fit.fill*float64(w.Brokers) >= r.leaveBound()*fillMax*float64(w.Brokers-1)
	mayBeFewer := r.members.sizeFor(r.ahead, r.leaveBound()*target) < w.Brokers
	hasFallen := r.ahead.highest() < leaveBelow*r.hold.highest().highest()
	arePresentTooFew := isMissing && r.members.sizeFor(r.ahead, target) > len(r.members.staying)
	isHeld := mayBeFewer && !isForDisks && !arePresentTooFew && (hasFallen || !r.mayFall && !isMissing)
	switch {
	case isUnrelieved:
		w.Reason, w.subject = PartitionHot, r.forecasts.heaviestName
	case w.Brokers == least && (r.isKnown || isMissing):
		w.Reason = leastReason
	case !r.isKnown:
		w.Reason, w.subject = LoadUnknown, r.whyUnknown()
	case isHeld && r.obstacle != "" && !isMissing:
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
