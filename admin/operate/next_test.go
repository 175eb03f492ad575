package operate

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// cluster is a View of brokers that all serve: the pod with ordinal 0 has node 1, and so on.
func cluster(size, wanted int, change ...func(*View)) View {
	v := View{Wanted: wanted, Brokers: []Broker{}}
	for ordinal := range size {
		node := int32(ordinal + 1)
		v.Pods = append(v.Pods, Pod{Ordinal: ordinal, Serves: Yes})
		v.Claims = append(v.Claims, Claim{Ordinal: ordinal, Node: node})
		v.Brokers = append(v.Brokers, Broker{Node: node, Alive: true})
	}
	for _, c := range change {
		c(&v)
	}
	return v
}

// told has Kubernetes tell pods to end, which ask whether they may.
func told(ordinals ...int) func(*View) {
	return func(v *View) {
		for _, o := range ordinals {
			v.Pods[o].Ending, v.Pods[o].Asks = true, true
		}
	}
}

func leaving(ordinal int) func(*View) {
	return func(v *View) { v.Claims[ordinal].Leaving, v.Brokers[ordinal].Leaving = true, true }
}

// removed: the broker is out of the cluster, and its process has ended.
func removed(ordinal int) func(*View) {
	return func(v *View) {
		v.Claims[ordinal].Leaving, v.Claims[ordinal].Removed, v.Claims[ordinal].Emptied = true, true, true
		v.Pods[ordinal].Serves = Unknown
		v.Brokers = slices.DeleteFunc(v.Brokers, func(b Broker) bool { return b.Node == v.Claims[ordinal].Node })
	}
}

// givenUp: the broker was removed while it was away, as after an accepted loss.
func givenUp(ordinal int) func(*View) {
	return func(v *View) {
		removed(ordinal)(v)
		v.Claims[ordinal].Emptied = false
	}
}

func gone(ordinals ...int) func(*View) {
	return func(v *View) {
		v.Pods = slices.DeleteFunc(v.Pods, func(p Pod) bool { return slices.Contains(ordinals, p.Ordinal) })
	}
}

func silent(v *View)      { v.Brokers = nil }
func behind(v *View)      { v.Behind = 4 }
func deleted(v *View)     { v.Ending = true }
func keepVolumes(v *View) { v.KeepVolumes = true }

// words is a plan in one line.
func words(p Plan) string {
	var out []string
	for _, a := range p.Actions {
		subject := fmt.Sprint(a.Ordinal)
		if a.Do == Decommission || a.Do == TakeBack {
			subject = fmt.Sprintf("node %d", a.Node)
		}
		out = append(out, fmt.Sprintf("%s %s", a.Do, subject))
	}
	for _, ordinal := range slices.Sorted(maps.Keys(p.Waits)) {
		out = append(out, fmt.Sprintf("%d waits: %s", ordinal, p.Waits[ordinal]))
	}
	for _, c := range p.Kept {
		out = append(out, fmt.Sprintf("volume %d is kept", c.Ordinal))
	}
	return strings.Join(out, "; ")
}

func TestNext(t *testing.T) {
	for _, one := range []struct {
		name string
		view View
		want string
	}{
		{"all is well", cluster(3, 3), ""},
		{"more are wanted: they join by themselves", cluster(3, 5), ""},

		{"from five to three: both at once", cluster(5, 3, told(4)), "decommission node 5; decommission node 4; " +
			"4 waits: the cluster has not agreed to take its broker out yet"},
		{"one more while one leaves", cluster(5, 3, told(4), leaving(4)), "decommission node 4; 4 waits: its data moves to other brokers"},
		{"then the next", cluster(5, 3, told(3, 4), removed(4)),
			"decommission node 4; let go 4; 3 waits: the cluster has not agreed to take its broker out yet"},
		{"the volume goes after the pod", cluster(5, 3, told(3), removed(4), gone(4), leaving(3)), "delete volume 4; 3 waits: its data moves to other brokers"},
		{"unless it is to be kept", cluster(4, 3, removed(3), gone(3), keepVolumes), ""},
		{"or may hold the last copy", cluster(4, 3, givenUp(3), gone(3)), "volume 3 is kept"},
		{"even when its pod is wanted again", cluster(4, 4, givenUp(3)), "volume 3 is kept"},
		{"a pod is killed before its data has moved: the broker is still taken out, and its volume stays", cluster(5, 3, gone(3, 4)), "decommission node 5; decommission node 4"},
		{"the cluster does not answer: nobody leaves", cluster(5, 3, told(3, 4), silent), "3 waits: the cluster does not answer; 4 waits: the cluster does not answer"},
		{"a volume of which nobody knows whose data it has stays", cluster(5, 3, gone(3, 4), func(v *View) { v.Claims[3].Node, v.Claims[4].Node = 0, 0 }), ""},
		{"a broker that was removed by somebody else keeps its volume", cluster(4, 3, removed(3), gone(3), func(v *View) { v.Claims[3].Leaving = false }), ""},

		{"up again in between: it stays", cluster(5, 5, told(4), leaving(4)), "let go 4; take back node 5"},
		{"up again too late: a new broker on a new volume", cluster(5, 5, removed(4)), "delete volume 4"},
		{"but not while its old pod ends", cluster(5, 5, removed(4), func(v *View) { v.Pods[4].Ending = true }), ""},
		{"somebody else takes a broker out: that is not undone", cluster(5, 5, func(v *View) { v.Brokers[1].Leaving = true }), ""},

		{"a restart with all in sync", cluster(3, 3, told(2)), "let go 2"},
		{"two at once: one after the other", cluster(3, 3, told(0, 2)), "let go 2; 0 waits: pod 2 restarts"},
		{"the one before is not back", cluster(3, 3, told(1), gone(2)), "1 waits: pod 2 is not back yet"},
		{"the one before starts", cluster(3, 3, told(1), func(v *View) { v.Pods[2].Serves = No }), "1 waits: pod 2 does not serve yet"},
		{"the one before ends, and a new operator has not seen it ask", cluster(3, 3, told(1), func(v *View) { v.Pods[2].Ending = true }), "1 waits: pod 2 restarts"},
		{"copies are behind", cluster(3, 3, told(1), behind), "1 waits: 4 partitions have copies that are behind"},
		{"a restart while nobody knows the cluster", cluster(3, 3, told(1), silent), "1 waits: the cluster does not answer"},
		{"a broker that serves nobody may always restart", cluster(3, 3, told(1), silent, func(v *View) { v.Pods[1].Serves = No }), "let go 1"},
		{"only the container restarts", cluster(3, 3, behind, func(v *View) { v.Pods[1].Asks = true }), "let go 1"},
		{"the only broker", cluster(1, 1, told(0)), "let go 0"},

		{"a pod came back with an empty volume", cluster(3, 3, func(v *View) {
			v.Claims[2].Node = 4
			v.Brokers[2] = Broker{Node: 3, Homeless: true}
			v.Brokers = append(v.Brokers, Broker{Node: 4, Alive: true})
		}), "decommission node 3"},

		{"all brokers are to rest", cluster(3, 0, told(0, 1, 2)), "let go 2; let go 1; let go 0"},
		{"the release is removed", cluster(3, 3, told(0, 1, 2), silent, deleted), "let go 2; let go 1; let go 0"},
	} {
		if got := words(Next(one.view)); got != one.want {
			t.Errorf("%s:\n got %s\nwant %s", one.name, got, one.want)
		}
	}
}

func TestBegin(t *testing.T) {
	forms, joined := &Mark{ID: "a", Forms: true}, &Mark{ID: "b"}
	for _, one := range []struct {
		name  string
		start Start
		want  Role
	}{
		{"the first pod of a new cluster", Start{}, Forms},
		{"the only broker restarts", Start{Volume: forms, Claim: "a", HadData: true, Member: true}, Forms},
		{"its container restarts before the cluster was formed", Start{Volume: forms, Claim: "a"}, Forms},
		{"the first pod restarts in a cluster", Start{Volume: forms, Claim: "a", Others: true, Member: true, Token: true}, Forms},
		{"the second pod of a new cluster", Start{Ordinal: 1}, Waits},
		{"the second pod, once the first has begun", Start{Ordinal: 1, Others: true}, Waits},
		{"the second pod, once the cluster exists", Start{Ordinal: 1, Others: true, Token: true}, Joins},
		{"a member restarts while the operator is away", Start{Ordinal: 1, Volume: joined, Claim: "b", Others: true, Member: true}, Joins},
		{"the first pod comes back with an empty volume", Start{Claim: "a", Others: true, Token: true}, Joins},
		{"and its claim is new, too", Start{Others: true, Token: true}, Joins},
		{"its data is gone, and only the mark is left", Start{Volume: forms, Claim: "a", Others: true, Token: true}, Joins},
		{"the only broker comes back with an empty volume", Start{Claim: "a"}, Waits},
		{"only the mark is left of the only broker", Start{Volume: forms, Claim: "a", HadData: true}, Waits},
		{"the only broker comes back with a restored volume", Start{Volume: forms, Member: true}, Forms},
	} {
		if got, why := Begin(one.start); got != one.want || why == "" {
			t.Errorf("%s: got %s (%s), expected %s", one.name, got, why, one.want)
		}
	}
}
