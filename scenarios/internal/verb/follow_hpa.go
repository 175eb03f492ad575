package verb

import (
	"math"
	"slices"
	"time"
)

// The defaults of the Kubernetes HPA, in autoscaling/v2.
const (
	hpaSyncPeriod = 15 * time.Second
	hpaTolerance  = 0.1
	// In one period it may double the pods, or add hpaScaleUpPods if that is more.
	hpaScaleUpPods = 4
)

// hpa decides as the Kubernetes Horizontal Pod Autoscaler does for a metric of type Pods. Time is an argument.
type hpa struct {
	window time.Duration // the stabilization window for going down

	nextSync time.Duration
	desired  int // of the latest sync; 0: it had no figures
	// recommendations are those of the window, before stabilization and the limit, the oldest first.
	recommendations []hpaRecommendation
}

type hpaRecommendation struct {
	at       time.Duration
	replicas int
}

// recommend gives the number of the latest sync, or 0 if that is unknown. current is the number that is set.
func (h *hpa) recommend(at time.Duration, current int, view sizeView) (replicas int, reason string) {
	staying := view.staying()
	var loads []float64
	for _, l := range view.loads {
		// A broker that leaves is like a pod that terminates, which the HPA ignores.
		if l.GetClientLoadRatio() != nil && slices.Contains(staying, l.GetBrokerId()) {
			loads = append(loads, l.GetClientLoadRatio().GetValue())
		}
	}
	target := view.wanted.GetTargetLoadRatio()
	if target <= 0 {
		return 0, ""
	}
	if at >= h.nextSync {
		h.sync(at, current, loads, target)
	}
	return h.desired, "HPA"
}

func (h *hpa) sync(at time.Duration, current int, loads []float64, target float64) {
	if h.nextSync == 0 { // A new HPA takes the present number for a recommendation, and so waits a window to go down.
		h.recommendations = []hpaRecommendation{{at, current}}
	}
	h.nextSync = at.Truncate(hpaSyncPeriod) + hpaSyncPeriod
	if len(loads) == 0 {
		h.desired = 0
		return
	}
	proposed := hpaReplicas(current, loads, target)
	isExpired := func(r hpaRecommendation) bool { return r.at <= at-h.window }
	h.recommendations = append(slices.DeleteFunc(h.recommendations, isExpired), hpaRecommendation{at, proposed})
	if proposed > current {
		h.desired = min(proposed, max(2*current, current+hpaScaleUpPods))
		return
	}
	highest := 0
	for _, r := range h.recommendations {
		highest = max(highest, r.replicas)
	}
	h.desired = min(current, highest)
}

// hpaReplicas is ceil(n x mean / target). loads has the figures of those of the current brokers that have one.
func hpaReplicas(current int, loads []float64, target float64) int {
	// The HPA counts in thousandths, so that 3 x 0.8 / 0.6 is 4 and not a little more.
	milli := func(ratio float64) int { return int(math.Round(ratio * 1000)) }
	goal := max(1, milli(target))
	sum := 0
	for _, load := range loads {
		sum += milli(load)
	}
	usage := func(sum, brokers int) float64 { return float64(sum/brokers) / float64(goal) }
	measured := usage(sum, len(loads))

	// A missing figure damps the change: it counts as 0 on the way up, and as the target on the way down.
	brokers := max(current, len(loads))
	if measured < 1 {
		sum += (brokers - len(loads)) * goal
	}
	ratio := usage(sum, brokers)
	isTolerated := 1-hpaTolerance <= ratio && ratio <= 1+hpaTolerance
	isReversed := measured > 1 != (ratio > 1)
	if isTolerated || isReversed || measured == 1 {
		return current
	}
	return max(1, int(math.Ceil(ratio*float64(brokers))))
}
