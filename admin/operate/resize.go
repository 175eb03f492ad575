package operate

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// startTimeMax is how long a new pod counts as starting. It allows for a new machine, a volume and the image's pull.
const startTimeMax = 15 * time.Minute

// Bounds limit the sizes that the operator sets. The zero value means that it sets none.
type Bounds struct{ Min, Max int }

// Demand is the number of brokers that the cluster's controller wants, and why. The controller has applied its hold
// time already.
type Demand struct {
	Brokers int
	// Present counts the members that are not leaving. It lacks pods that have not joined yet.
	Present        int
	Reason, Detail string
}

// isMeasured is false if the controller only repeats the present size, since it cannot judge the load.
func (d *Demand) isMeasured() bool { return d.Reason != "FAULT" && d.Reason != "LOAD_UNKNOWN" }

// Size is the number of replicas that the StatefulSet is to have.
type Size struct {
	Replicas int
	// Why explains a number that differs from the present one.
	Why string
	// Surplus are the members that leave at this size.
	Surplus []int32
	// Waits says why the size stays above the demand, if it does.
	Waits string
	// IsCapped reports that the cluster wants more brokers than Bounds.Max.
	IsCapped bool
}

// Resize decides the size for a View. Repeating it at that size gives the same size.
func Resize(v View) Size {
	same := Size{Replicas: v.Wanted}
	// A size of 0 is a person's wish that all brokers stop.
	if v.Autoscale == (Bounds{}) || v.Ending || v.Wanted == 0 {
		return same
	}
	if v.Demand == nil || v.Brokers == nil {
		// An install begins with one pod, and a cluster that has its volumes already cannot answer with one.
		if v.Wanted < v.Autoscale.Min {
			return Size{Replicas: v.Autoscale.Min, Why: fmt.Sprintf("autoscale.min is %d", v.Autoscale.Min)}
		}
		return same
	}
	target := min(max(v.Demand.Brokers, v.Autoscale.Min), v.Autoscale.Max)
	size := same
	switch {
	case target < v.Wanted:
		size = v.shrink(target)
	case v.demandCountsReplacedBroker():
		size.Replicas = max(v.Wanted, v.Autoscale.Min)
	default:
		size.Replicas = target
	}
	size.IsCapped = v.Demand.Brokers > v.Autoscale.Max && !v.demandCountsReplacedBroker()
	if size.Replicas != v.Wanted {
		size.Why = fmt.Sprintf("the cluster wants %d, within %d to %d (%s): %s",
			v.Demand.Brokers, v.Autoscale.Min, v.Autoscale.Max, v.Demand.Reason, v.Demand.Detail)
	}
	return size
}

// demandCountsReplacedBroker reports that the demand may be too high for a moment. A pod that came back with an empty
// volume is two members until the old one is decommissioned, and the controller keeps both during that fault.
func (v View) demandCountsReplacedBroker() bool {
	isReplaced := func(b Broker) bool { return b.Homeless && !b.Leaving }
	return v.Demand.Brokers <= v.Demand.Present && slices.ContainsFunc(v.Brokers, isReplaced)
}

// shrink finds the smallest safe size that is not below target.
//
// A StatefulSet can only lose its highest ordinals, whichever brokers the controller would choose. So shrink takes them
// off one by one, and stops at the first that has to stay.
func (v View) shrink(target int) Size {
	members := v.members()
	racks := countRacks(members)
	skewMax := max(1, skew(racks))

	size := Size{Replicas: v.Wanted}
	var surplus []int32
	for replicas := v.Wanted - 1; replicas >= target; replicas-- {
		ordinal := v.First + replicas
		isAboveMax := replicas >= v.Autoscale.Max
		if why := v.whyStays(ordinal, members, target, isAboveMax); why != "" {
			size.Waits = why
			break
		}
		if b, isMember := members[ordinal]; isMember {
			delete(members, ordinal)
			racks[b.Rack]--
			surplus = append(surplus, b.Node)
		}
		if isAboveMax { // These pods go in any case, so the racks are judged against what is left.
			racks = countRacks(members)
			skewMax = max(1, skew(racks))
		}
		if skew(racks) <= skewMax {
			size = Size{Replicas: replicas, Surplus: slices.Clone(surplus)}
		} else {
			size.Waits = "the pods that would stay are spread unevenly over the zones"
		}
	}
	return size
}

// whyStays says why the pod of an ordinal may not go, or is "". members are those of the pods that are left.
func (v View) whyStays(ordinal int, members map[int]Broker, target int, isAboveMax bool) string {
	_, isMember := members[ordinal]
	switch {
	// A pod that never joined may go during an update, which would otherwise wait for it for ever.
	case isMember && v.isRestarting():
		return "pods are being updated or restarted"
	case isAboveMax:
		return ""
	case !v.Demand.isMeasured():
		return "the cluster cannot judge its load"
	case isMember && len(members) <= target:
		return "a pod with a lower ordinal has no broker in the cluster"
	// The controller does not know of pods that have not joined. Its number speaks against them only if it is below
	// the members that it has.
	case !isMember && v.isStarting(ordinal) && v.Demand.Brokers >= v.Demand.Present:
		return "pods are still starting"
	}
	return ""
}

// members are the brokers that stay in the cluster, by the ordinals of their wanted pods.
func (v View) members() map[int]Broker {
	members := map[int]Broker{}
	for _, c := range v.Claims {
		i := slices.IndexFunc(v.Brokers, func(b Broker) bool { return b.Node == c.Node && !b.Leaving })
		if i >= 0 && v.wants(c.Ordinal) {
			members[c.Ordinal] = v.Brokers[i]
		}
	}
	return members
}

// isRestarting reports a rolling update that has not ended, or a member whose pod is away for another reason.
func (v View) isRestarting() bool {
	for ordinal := range v.members() {
		p, isThere := v.podAt(ordinal)
		if !isThere || p.Outdated || p.Ending || p.Serves != Yes {
			return true
		}
	}
	return false
}

// isStarting reports that the pod of an ordinal is yet to be made, or is young enough to join soon.
func (v View) isStarting(ordinal int) bool {
	p, isThere := v.podAt(ordinal)
	return !isThere || p.Ending || p.Age < startTimeMax
}

func (v View) podAt(ordinal int) (Pod, bool) {
	return xslices.Find(v.Pods, func(p Pod) bool { return p.Ordinal == ordinal })
}

func countRacks(members map[int]Broker) map[string]int {
	racks := map[string]int{}
	for _, b := range members {
		racks[b.Rack]++
	}
	return racks
}

// skew is the difference between the numbers of brokers in the fullest and the emptiest rack.
func skew(racks map[string]int) int {
	if len(racks) == 0 {
		return 0
	}
	counts := slices.Collect(maps.Values(racks))
	return slices.Max(counts) - slices.Min(counts)
}
