package operate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// demands has the controller want so many brokers, with autoscale from 3 to 9. It counts the members at this point.
func demands(brokers int, reason string) func(*View) {
	return func(v *View) {
		v.Autoscale = Bounds{Min: 3, Max: 9}
		v.Demand = &Demand{Brokers: brokers, Reason: reason}
		for _, b := range v.Brokers {
			if !b.Leaving {
				v.Demand.Present++
			}
		}
	}
}

// pending makes pods of an age into ones that have joined no cluster.
func pending(age time.Duration, ordinals ...int) func(*View) {
	return func(v *View) {
		for _, ordinal := range ordinals {
			v.Pods[ordinal] = Pod{Ordinal: ordinal, Age: age}
			v.Brokers = slices.DeleteFunc(v.Brokers, func(b Broker) bool { return b.Node == v.Claims[ordinal].Node })
			v.Claims[ordinal].Node = 0
		}
	}
}

// inRacks puts each broker into the rack of one letter.
func inRacks(letters string) func(*View) {
	return func(v *View) {
		for i := range v.Brokers {
			v.Brokers[i].Rack = letters[i : i+1]
		}
	}
}

func TestResizeFollowsTheDemand(t *testing.T) {
	off := func(v *View) { v.Autoscale = Bounds{} }
	noNumber := func(v *View) { v.Demand = nil }
	updating := func(v *View) { v.Pods[0].Outdated = true }
	lastRestarts := func(v *View) { v.Pods[0].Serves = No }
	replaced := func(v *View) { v.Brokers = append(v.Brokers, Broker{Node: 99, Homeless: true}) }
	load := func(brokers int) func(*View) { return demands(brokers, "LOAD") }
	for name, c := range map[string]struct {
		view View
		want string // the size, its surplus, and the beginning of what it waits for
	}{
		"off":                       {cluster(3, 3, load(5), off), "3 []"},
		"no number":                 {cluster(5, 5, load(3), noNumber), "5 []"},
		"no answer":                 {cluster(5, 5, load(3), silent), "5 []"},
		"no answer above the most":  {cluster(11, 11, load(3), silent), "11 []"},
		"an install":                {cluster(1, 1, load(1), silent, noNumber), "3 []"},
		"stopped by a person":       {cluster(3, 0, load(5)), "0 []"},
		"being deleted":             {cluster(3, 3, load(5), deleted), "3 []"},
		"all at once":               {cluster(3, 3, load(7)), "7 []"},
		"more than the most":        {cluster(3, 3, load(12)), "9 [] capped"},
		"at the most":               {cluster(9, 9, load(12)), "9 [] capped"},
		"fewer":                     {cluster(6, 6, load(4)), "4 [6 5]"},
		"fewer than the least":      {cluster(5, 5, load(1)), "3 [5 4]"},
		"a lower maximum":           {cluster(11, 11, demands(11, "FAULT")), "9 [11 10] capped"},
		"a drain under way":         {cluster(5, 4, told(4), leaving(4), load(4)), "4 []"},
		"a rise in a drain":         {cluster(5, 4, told(4), leaving(4), load(5)), "5 []"},
		"a rise in an update":       {cluster(3, 3, load(5), updating), "5 []"},
		"a fall in an update":       {cluster(5, 5, load(3), updating), "5 [] pods are being updated"},
		"the update's last pod":     {cluster(5, 5, load(3), lastRestarts), "5 [] pods are being updated"},
		"an eviction":               {cluster(5, 5, load(3), told(1)), "5 [] pods are being updated"},
		"a replaced disk":           {cluster(3, 3, replaced, demands(4, "FAULT")), "3 []"},
		"a rise with that":          {cluster(3, 3, replaced, load(6)), "6 []"},
		"pods start":                {cluster(5, 5, pending(time.Minute, 3, 4), load(3)), "5 [] pods are still"},
		"pods are yet to be made":   {cluster(3, 5, load(3)), "5 [] pods are still"},
		"pods never start":          {cluster(5, 5, pending(time.Hour, 3, 4), load(3)), "3 []"},
		"they block an update":      {cluster(5, 5, pending(time.Hour, 3, 4), load(3), updating), "3 []"},
		"and there is a fault":      {cluster(4, 4, pending(time.Hour, 3), demands(3, "FAULT")), "4 [] the cluster"},
		"fewer than have joined":    {cluster(6, 6, pending(time.Minute, 5), load(3)), "3 [5 4]"},
		"a gap in the ordinals":     {cluster(5, 5, pending(time.Hour, 3), load(4)), "5 [] a pod with a lower"},
		"even racks":                {cluster(6, 6, inRacks("abccab"), load(3)), "3 [6 5 4]"},
		"a rack would be lost":      {cluster(6, 6, inRacks("aabbcc"), load(3)), "5 [6] the pods that would stay"},
		"uneven only on the way":    {cluster(6, 6, inRacks("abaabb"), load(3)), "3 [6 5 4]"},
		"uneven racks get no worse": {cluster(6, 6, inRacks("abcaaa"), load(5)), "5 [6]"},
	} {
		size := Resize(c.view)
		got := fmt.Sprint(size.Replicas, size.Surplus)
		if size.IsCapped {
			got += " capped"
		}
		got = strings.TrimSpace(got + " " + size.Waits)
		hasNoWait := strings.HasSuffix(c.want, "]") || strings.HasSuffix(c.want, "capped")
		if !strings.HasPrefix(got, c.want) || hasNoWait && got != c.want {
			t.Errorf("%s: got %q, expected %q", name, got, c.want)
		}
		if hasChanged := size.Replicas != c.view.Wanted; hasChanged != (size.Why != "") {
			t.Errorf("%s: the size %d comes with the reason %q", name, size.Replicas, size.Why)
		}
	}
}

func TestRiseTakesALeavingBrokerBack(t *testing.T) {
	v := cluster(5, 4, told(4), leaving(4), demands(5, "LOAD"))
	v.Wanted = Resize(v).Replicas
	isTakeBack := func(a Action) bool { return a.Do == TakeBack && a.Node == 5 }
	if plan := Next(v); !slices.ContainsFunc(plan.Actions, isTakeBack) {
		t.Errorf("got %s", words(plan))
	}
}

func TestResizeKeepsItsRulesOnDrawnViews(t *testing.T) {
	for seed := range uint64(20_000) {
		random := rand.New(rand.NewPCG(seed, 4))
		pods := 1 + random.IntN(11)
		v := cluster(pods, pods)
		for i := range v.Brokers {
			v.Brokers[i].Rack = fmt.Sprint(random.IntN(1 + int(seed%3)))
		}
		for ordinal := range pods {
			if random.IntN(5) == 0 {
				pending(time.Duration(random.IntN(30))*time.Minute, ordinal)(&v)
			}
		}
		isUpdating := random.IntN(4) == 0
		for i := range v.Pods {
			v.Pods[i].Outdated = isUpdating
		}
		demands(1+random.IntN(11), []string{"LOAD", "HOLD", "FAULT", "LOAD_UNKNOWN"}[random.IntN(4)])(&v)
		v = shifted(v, random.IntN(3))

		size := Resize(v)
		after := v
		after.Wanted = size.Replicas
		target := min(max(v.Demand.Brokers, 3), 9)
		isLowered := size.Replicas < min(v.Wanted, 9)
		lacksMembers := len(after.members()) < min(target, len(v.members()))
		for rule, isBroken := range map[string]bool{
			"it is never below the demand":     size.Replicas < target,
			"it never grows beyond the demand": size.Replicas > max(target, v.Wanted),
			"unknown never lowers it":          isLowered && !v.Demand.isMeasured(),
			"no broker leaves in an update":    isUpdating && len(size.Surplus) > 0,
			"enough members stay":              isLowered && v.Wanted <= 9 && lacksMembers,
			"the surplus is who leaves":        len(v.members())-len(after.members()) != len(size.Surplus),
			"a size above the demand says why": size.Replicas > target && size.Waits == "",
			"it holds when repeated":           Resize(after).Replicas != size.Replicas,
		} {
			if isBroken {
				t.Fatalf("seed %d breaks the rule that %s: %+v for %+v and %+v", seed, rule, size, v, *v.Demand)
			}
		}
	}
}

// After a rise, pods join in a drawn order. Meanwhile the controller may forget its wish, or meet a fault, and then
// names the members that it has.
func TestSizeDoesNotFlapWhilePodsJoin(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 5))
		size := 4 + random.IntN(6)
		waiting := random.Perm(size - 3)
		for i := range waiting {
			waiting[i] += 3
		}
		for ; len(waiting) > 0; waiting = waiting[1:] {
			reason := []string{"LOAD", "HOLD", "FAULT", "LOAD_UNKNOWN"}[random.IntN(4)]
			brokers := size - random.IntN(len(waiting)+1)
			age := time.Duration(random.Int64N(int64(startTimeMax)))
			v := cluster(size, size, pending(age, waiting...), demands(brokers, reason))
			if got := Resize(v); got.Replicas != size {
				t.Fatalf("seed %d: %d pods, of which %v wait, and %+v: got %+v", seed, size, waiting, *v.Demand, got)
			}
		}
	}
}
