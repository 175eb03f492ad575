package operate

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// View is what the operator knows at one moment.
type View struct {
	// Wanted is the StatefulSet's number of replicas. Ending: the StatefulSet itself is being deleted.
	Wanted int
	Ending bool
	// First is the ordinal of the first wanted pod, which is spec.ordinals.start.
	First  int
	Pods   []Pod
	Claims []Claim
	// Brokers are the members of the cluster, nil when it does not answer.
	Brokers []Broker
	// Behind counts partitions that lack a leader or a copy in sync.
	Behind int
	// KeepVolumes leaves the volumes of brokers that were taken out.
	KeepVolumes bool
	// Autoscale and Demand are for Resize. Demand is nil while the cluster gives no number.
	Autoscale Bounds
	Demand    *Demand
}

// wants reports whether the StatefulSet wants the pod of an ordinal.
func (v View) wants(ordinal int) bool { return ordinal >= v.First && ordinal < v.First+v.Wanted }

// Pod is one pod of the StatefulSet.
type Pod struct {
	Ordinal int
	// Asks: it was told to end, and asks whether it may. LetGo: it was answered that it may.
	Asks, LetGo bool
	// Ending: Kubernetes wants it to end. One that asks and is not Ending only restarts its container.
	Ending bool
	// Serves is what its broker says: ready, not ready, or no answer.
	Serves Answer
	// Outdated: a rolling update is yet to replace it.
	Outdated bool
	Age      time.Duration
}

// Answer is yes, no, or not known.
type Answer int

// The answers.
const (
	Unknown Answer = iota
	No
	Yes
)

// Claim is the volume claim of a pod, which remembers whose data is on it.
type Claim struct {
	Ordinal int
	Node    int32 // 0: none was seen yet
	// Leaving: the operator has asked the cluster to take the broker out.
	Leaving bool
	// Removed: the cluster says that the broker is out for ever.
	Removed bool
	// Emptied: the broker had itself given up every replica before it was removed. One that was away has not, and
	// after an accepted loss its volume may hold the only records of a partition.
	Emptied bool
}

// Broker is a member of the cluster.
type Broker struct {
	Node  int32
	Rack  string
	Alive bool
	// Leaving: it is being decommissioned, whoever asked for it.
	Leaving bool
	// Homeless: another broker has its addresses, since its pod came back with an empty volume.
	Homeless bool
}

// Verb is what is done.
type Verb string

// The verbs.
const (
	Decommission Verb = "decommission"  // Node, and with an Ordinal of 0 or more its claim is marked
	TakeBack     Verb = "take back"     // Node, which is to stay after all
	LetGo        Verb = "let go"        // the pod of Ordinal may end
	DeleteClaim  Verb = "delete volume" // of Ordinal, and its pod if there is one
)

// Action is one thing to do, and why.
type Action struct {
	Do      Verb
	Ordinal int // -1: no pod has it
	Node    int32
	Why     string
}

// Plan is what follows from a View.
type Plan struct {
	Actions []Action
	// Waits says of each pod that asks and may not go yet what it waits for.
	Waits map[int]string
	// Kept are the volumes of removed brokers that may still hold records. A person decides about them.
	Kept []Claim
}

// Next decides what to do. Repeating it after everything was done gives nothing new.
func Next(v View) Plan {
	n := next{View: v, plan: Plan{Waits: map[int]string{}}}
	slices.SortFunc(n.Pods, func(a, b Pod) int { return cmp.Compare(b.Ordinal, a.Ordinal) })
	slices.SortFunc(n.Claims, func(a, b Claim) int { return cmp.Compare(b.Ordinal, a.Ordinal) })
	if v.Ending || v.Wanted == 0 {
		for _, p := range n.Pods {
			if p.Asks && !p.LetGo {
				n.do(LetGo, p.Ordinal, 0, "all brokers are to stop")
			}
		}
		return n.plan
	}
	n.stay()
	n.leave()
	n.tidy()
	return n.plan
}

type next struct {
	View
	plan Plan
}

func (n *next) do(verb Verb, ordinal int, node int32, why string, args ...any) {
	n.plan.Actions = append(n.plan.Actions, Action{Do: verb, Ordinal: ordinal, Node: node, Why: fmt.Sprintf(why, args...)})
}

func (n *next) broker(node int32) *Broker {
	for i := range n.Brokers {
		if n.Brokers[i].Node == node && node != 0 {
			return &n.Brokers[i]
		}
	}
	return nil
}

func (n *next) pod(ordinal int) *Pod {
	for i := range n.Pods {
		if n.Pods[i].Ordinal == ordinal {
			return &n.Pods[i]
		}
	}
	return nil
}

func (n *next) claim(ordinal int) Claim {
	for _, c := range n.Claims {
		if c.Ordinal == ordinal {
			return c
		}
	}
	return Claim{Ordinal: ordinal}
}

// stay lets pods go that come back, one after the other, while all others serve and every copy is in sync.
func (n *next) stay() {
	for _, p := range n.Pods {
		if !p.Asks || p.LetGo || !n.wants(p.Ordinal) {
			continue
		}
		switch away := n.away(p.Ordinal); {
		case !p.Ending:
			n.do(LetGo, p.Ordinal, 0, "only its container restarts")
		case p.Serves == No:
			n.do(LetGo, p.Ordinal, 0, "its broker does not serve, so that nobody misses it")
		case n.Brokers == nil:
			n.plan.Waits[p.Ordinal] = "the cluster does not answer"
		case away != "":
			n.plan.Waits[p.Ordinal] = away
		case n.Behind > 0:
			n.plan.Waits[p.Ordinal] = fmt.Sprintf("%d partitions have copies that are behind", n.Behind)
		default:
			n.do(LetGo, p.Ordinal, 0, "every copy is in sync")
			p.LetGo = true
			*n.pod(p.Ordinal) = p // the next one waits for it
		}
	}
}

// away names another broker that is to stay and does not serve at present.
func (n *next) away(except int) string {
	for ordinal := n.First; n.wants(ordinal); ordinal++ {
		if ordinal == except {
			continue
		}
		p := n.pod(ordinal)
		switch {
		case p == nil:
			return fmt.Sprintf("pod %d is not back yet", ordinal)
		case p.LetGo || p.Ending && !p.Asks:
			return fmt.Sprintf("pod %d restarts", ordinal)
		case p.Serves != Yes:
			return fmt.Sprintf("pod %d does not serve yet", ordinal)
		}
	}
	return ""
}

// leave has the brokers taken out that are too many, all at once: one that waited for its turn would be given the
// replicas of the others.
func (n *next) leave() {
	busy := false
	for _, b := range n.Brokers {
		busy = busy || b.Leaving
	}
	for _, b := range n.Brokers {
		if b.Homeless && !b.Alive && !b.Leaving && !busy {
			n.do(Decommission, -1, b.Node, "its pod came back with an empty volume")
			busy = true
		}
	}
	for _, c := range n.Claims {
		if b := n.broker(c.Node); !n.wants(c.Ordinal) && b != nil && !b.Leaving {
			n.do(Decommission, c.Ordinal, c.Node, "%d brokers are wanted", n.Wanted)
		}
	}
	for _, p := range n.Pods {
		if !p.Asks || p.LetGo || n.wants(p.Ordinal) {
			continue
		}
		c := n.claim(p.Ordinal)
		switch b := n.broker(c.Node); {
		case c.Removed:
			n.do(LetGo, p.Ordinal, c.Node, "its broker is out of the cluster")
		case n.Brokers == nil:
			n.plan.Waits[p.Ordinal] = "the cluster does not answer"
		case c.Node == 0 && p.Serves == No:
			n.do(LetGo, p.Ordinal, 0, "its broker has joined no cluster")
		case b == nil:
			n.plan.Waits[p.Ordinal] = "it is not known which broker it is"
		case b.Leaving:
			n.plan.Waits[p.Ordinal] = "its data moves to other brokers"
		default:
			n.plan.Waits[p.Ordinal] = "the cluster has not agreed to take its broker out yet"
		}
	}
}

// tidy takes brokers back that are to stay after all, and deletes the volumes of those that left empty.
func (n *next) tidy() {
	for _, c := range n.Claims {
		p := n.pod(c.Ordinal)
		switch {
		case !c.Leaving:
		case !c.Removed && n.wants(c.Ordinal) && n.broker(c.Node) != nil:
			n.do(TakeBack, c.Ordinal, c.Node, "%d brokers are wanted again", n.Wanted)
		case !c.Removed || n.KeepVolumes:
		case !c.Emptied:
			n.plan.Kept = append(n.plan.Kept, c)
		case p == nil:
			n.do(DeleteClaim, c.Ordinal, c.Node, "its broker was taken out in order")
		case n.wants(c.Ordinal) && !p.Ending:
			n.do(DeleteClaim, c.Ordinal, c.Node, "its broker was taken out, and a new one is wanted in its pod")
		}
	}
}
