package kafkaops

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/runfile"
)

var (
	rebalance    = Goal{Kind: Rebalance}
	decommission = Goal{Kind: Decommission, Brokers: []int32{3}}
	twoAtATime   = Options{Batch: 2}

	// Broker 3 is new in the first, and has its share in the second.
	lopsided = [][]int32{{0, 1}, {1, 2}, {2, 1}, {1, 0}, {0, 1}, {1, 2}, {0, 1}, {0, 1}}
	even     = [][]int32{{3, 0}, {2, 3}, {3, 2}, {0, 3}, {1, 2}, {0, 1}, {2, 1}, {1, 0}}
)

// trial is one run of a goal on a model, with what that was like before.
type trial struct {
	*model
	goal    Goal
	former  map[configKey]string
	cluster *Cluster
	first   *process
}

func try(t *testing.T, goal Goal, body func(*trial)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		replicas := lopsided
		if goal.Kind == Decommission {
			replicas = even
		}
		tr := &trial{model: newModel(t, replicas...), goal: goal}
		tr.former = maps.Clone(tr.configs)
		tr.cluster, tr.first = tr.connect()
		body(tr)
	})
}

func (tr *trial) run() (*Result, error) { return tr.cluster.Run(tr.t.Context(), tr.goal, twoAtATime) }

// again is a second call, by a process that knows nothing of the first.
func (tr *trial) again() {
	time.Sleep(lag)
	tr.cluster, _ = tr.connect()
	result, err := tr.run()
	if err != nil || tr.goal.Kind == Decommission && !result.SafeToRemove {
		tr.t.Fatalf("the second call: %+v, %v", result, err)
	}
	tr.expectReached()
}

func (tr *trial) cancel() {
	cluster, _ := tr.connect()
	// It may lose the race for an empty journal to a call that is just beginning.
	if _, err := cluster.Cancel(tr.t.Context(), nil); err != nil && (tr.first.isDead || !errors.Is(err, errSuperseded)) {
		tr.t.Errorf("cancel: %v", err)
	}
}

// expectClean: nothing of ours is left, but for the cordon of a broker that has been emptied.
func (tr *trial) expectClean() {
	tr.t.Helper()
	configs := maps.Clone(tr.configs)
	if tr.goal.Kind == Decommission && len(tr.heldBy(3)) == 0 {
		delete(configs, configKey{brokerResource(3), cordonedDirs})
	}
	if tr.onlyRemembers(3) {
		maps.DeleteFunc(configs, func(key configKey, _ string) bool { return key.Topic == JournalTopic })
	}
	if !maps.Equal(configs, tr.former) {
		tr.t.Fatalf("configs afterwards:\n%v\nbefore:\n%v", configs, tr.former)
	}
	for id, r := range tr.moving {
		if !r.isForeign {
			tr.t.Fatalf("%s still moves", id)
		}
	}
	if tr.view().hasJournal() && !tr.onlyRemembers(3) {
		tr.t.Fatalf("the journal is left: %s", tr.journal[max(0, len(tr.journal)-1):])
	}
}

// onlyRemembers reports a journal that stands in for the cordon of an emptied broker, and has nothing else.
func (tr *trial) onlyRemembers(broker int32) bool {
	if len(tr.journal) == 0 || tr.isCordoned(broker) || len(tr.heldBy(broker)) > 0 {
		return false
	}
	last := string(tr.journal[len(tr.journal)-1])
	has := func(key string) bool { return strings.Contains(last, `"`+key+`":`) }
	isIdle := has("released") && !slices.ContainsFunc([]string{"goal", "batch", "settings", "unproven"}, has)
	return isIdle && strings.Contains(last, fmt.Sprintf(`"emptied":[%d]`, broker))
}

// hasOperation is false only once the journal has been written and says that the operation has ended.
func (tr *trial) hasOperation() bool {
	return !tr.first.hasWritten || len(tr.journal) > 0 && strings.Contains(string(tr.journal[len(tr.journal)-1]), `"goal"`) ||
		tr.copying == 0 && tr.elections == 0
}

func (tr *trial) heldBy(broker int32) []string {
	return tr.view().names(func(p planner.Partition) bool { return slices.Contains(p.Replicas, broker) })
}

func (tr *trial) expectReached() {
	tr.t.Helper()
	tr.expectClean()
	for _, p := range tr.Partitions {
		if len(p.Replicas) != 2 || p.Replicas[0]%2 == p.Replicas[1]%2 {
			tr.t.Fatalf("%s is on %v, expected one replica in each rack", p.PartitionID, p.Replicas)
		}
	}
	if tr.copying > twoAtATime.Batch {
		tr.t.Fatalf("%d partitions were copied at a time", tr.copying)
	}
	if b := tr.Measure(); tr.goal.Kind == Rebalance && (*b.LeaderCV != 0 || *b.ReplicaCV != 0) {
		tr.t.Fatalf("the balance is %+v", b.Brokers)
	}
	isCordoned := tr.configs[configKey{brokerResource(3), cordonedDirs}] == everything
	if tr.goal.Kind == Decommission && (len(tr.heldBy(3)) > 0 || !isCordoned) {
		tr.t.Fatalf("broker 3 holds %v, and is cordoned: %t", tr.heldBy(3), isCordoned)
	}
}

func (tr *trial) kill() error {
	tr.first.isDead = true
	return errKilled
}

const killed = "killed, and called again"

var everywhere = flag.Bool("everywhere", false, "have every accident at every request, and not only a kill")

// accidents happen at one request of a run, and say what must hold afterwards.
var accidents = map[string]func(*trial){
	killed: func(tr *trial) {
		tr.first.after = tr.kill
		_, _ = tr.run()
		tr.looks += tr.first.at % 2 * tr.copyLooks // Every other time, the batch ends meanwhile.
		tr.again()
	},
	"killed, and cancelled": func(tr *trial) {
		tr.first.after = tr.kill
		_, _ = tr.run()
		time.Sleep(lag)
		tr.cancel()
		tr.expectClean()
	},
	"killed twice": func(tr *trial) {
		at := tr.first.at
		for range 2 {
			tr.first.at, tr.first.after = at, tr.kill
			_, _ = tr.run()
			time.Sleep(lag)
			tr.cluster, tr.first = tr.connect()
			at = 16 + at%59 // After the wait for the lease.
		}
		tr.again()
	},
	"interrupted": func(tr *trial) {
		ctx, interrupt := context.WithCancel(tr.t.Context())
		defer interrupt()
		tr.first.after = func() error { interrupt(); return ctx.Err() }
		if _, err := tr.cluster.Run(ctx, tr.goal, twoAtATime); err != nil && !errors.Is(err, context.Canceled) {
			tr.t.Fatal(err)
		}
		tr.expectClean()
	},
	"an answer is lost": func(tr *trial) {
		tr.first.after = func() error { return errLost }
		if _, err := tr.run(); err == nil {
			tr.expectReached()
		} else if tr.first.hasWritten { // Before its claim, a call fails at once.
			tr.t.Fatal(err)
		}
	},
	"a target dies, and comes back": func(tr *trial) {
		target := map[Kind]int32{Rebalance: 3, Decommission: 1}[tr.goal.Kind]
		tr.first.before = func() error { tr.setDown(target, true); return nil }
		result, err := tr.run()
		if err == nil && tr.goal.Kind == Decommission && tr.first.at < tr.first.requests-2 {
			tr.t.Fatalf("it ended well without broker %d: %+v", target, result.Removal)
		}
		tr.setDown(target, false)
		tr.again()
	},
	"another tool begins to move": func(tr *trial) {
		foreign := partitionID{Topic: "d", Index: 1}
		tr.first.before = func() error {
			// Kafka has no conditional reassignment, so nothing can see a move that begins just before ours.
			if p := find(tr.Partitions, foreign); tr.moving[foreign] == nil && tr.first.next != kmsg.AlterPartitionAssignments {
				free := without([]int32{0, 1, 2, 3}, p.Replicas)
				tr.startMove(foreign, append(free[:1], p.Replicas...)).isForeign = true
			}
			return nil
		}
		_, err := tr.run()
		if err != nil && !client.IsReason(err, reasonConflict) && !client.IsReason(err, "NODE_HAS_MOVES") &&
			!client.IsReason(err, "NODE_HOLDS_REPLICAS") {
			tr.t.Fatal(err)
		}
		tr.expectClean()
	},
	"cancelled by another process": func(tr *trial) {
		var other sync.WaitGroup
		tr.first.before = func() error { other.Go(tr.cancel); return nil }
		if _, err := tr.run(); err != nil && !errors.Is(err, errCancelled) && !errors.Is(err, errSuperseded) {
			tr.t.Fatal(err)
		}
		other.Wait()
		tr.expectClean()
	},
	"called twice at once": func(tr *trial) {
		var other sync.WaitGroup
		var errs [2]error
		second, _ := tr.connect()
		tr.first.before = func() error {
			other.Go(func() { _, errs[1] = second.Run(tr.t.Context(), tr.goal, twoAtATime) })
			return nil
		}
		_, errs[0] = tr.run()
		other.Wait()
		if errs[0] != nil && errs[1] != nil {
			tr.t.Fatal(errs)
		}
		tr.expectReached()
	},
}

// The tool is killed after each write of an undisturbed run, and has every accident at each 19th request. The model
// checks after every request that nothing is copied without a throttle, and that no other tool's move is touched.
func TestAccidentsBetweenAnyTwoRequests(t *testing.T) {
	for _, goal := range []Goal{rebalance, decommission} {
		var requests int
		var writes []int
		try(t, goal, func(tr *trial) {
			if _, err := tr.run(); err != nil {
				t.Fatal(err)
			}
			tr.expectReached()
			requests, writes = tr.first.requests, tr.first.writes
		})
		t.Logf("%s takes %d requests", goal, requests)
		for name, accident := range accidents {
			t.Run(fmt.Sprint(goal.Kind, "/", name), func(t *testing.T) {
				for at := 1; at <= requests; at++ {
					if !*everywhere && (at+len(name))%19 != 0 && (name != killed || !slices.Contains(writes, at)) {
						continue
					}
					try(t, goal, func(tr *trial) {
						defer func() {
							if tr.t.Failed() {
								t.Logf("at request %d", at)
							}
						}()
						tr.first.at = at
						accident(tr)
					})
				}
			})
		}
	}
}

func TestWhatStandsInTheWayChangesNothing(t *testing.T) {
	for want, c := range map[string]struct {
		brokers []int32
		prepare func(*trial)
		options Options
	}{
		`no topic "typo" to compare`: {
			brokers: []int32{3}, prepare: func(tr *trial) { tr.goal.Compared = runfile.Compared{"a", "typo"} },
		},
		"QUORUM_AT_RISK: nothing was changed: broker 0": {brokers: []int32{0}},
		"NODE_NOT_FOUND: broker 9":                      {brokers: []int32{9}},
		"NO_PLACEMENT":                                  {brokers: []int32{1, 3}}, // They are a whole rack.
		"STALE_REVISION":                                {brokers: []int32{3}, options: Options{PlacementRevision: 1}},
		"lacks the ACL Alter on Cluster": {
			brokers: []int32{3}, prepare: func(tr *trial) { tr.mayNotAlter = true },
		},
		"another tool is moving d-1": {brokers: []int32{3}, prepare: func(tr *trial) {
			tr.startMove(partitionID{Topic: "d", Index: 1}, []int32{1, 2}).isForeign = true
		}},
		`"rebalance" has not ended`: {brokers: []int32{3}, prepare: func(tr *trial) {
			tr.addPartition(first(JournalTopic), []int32{0}, 0)
			tr.journal = [][]byte{[]byte(`{"format": 1, "writer": "w", "state": {"goal": {"kind": "rebalance"}}}`)}
		}},
	} {
		try(t, Goal{Kind: Decommission, Brokers: c.brokers}, func(tr *trial) {
			if c.prepare != nil {
				c.prepare(tr)
			}
			changed := tr.at
			_, err := tr.cluster.Run(tr.t.Context(), tr.goal, c.options)
			if err == nil || !strings.Contains(err.Error(), want) || tr.at != changed {
				t.Errorf("got %v and the last change at %v, expected %q and none", err, tr.at, want)
			}
		})
	}
}

func TestUnknownBlocksARemoval(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(*trial)
		want  string
	}{
		"it is silent":      {func(tr *trial) { tr.silent = []int32{3} }, reasonUnknown},
		"another is silent": {func(tr *trial) { tr.silent = []int32{2} }, reasonUnknown},
		"a topic is hidden": {func(tr *trial) { tr.hidden = []partitionID{{Topic: "secret"}} }, reasonUnknown},
		"another is down":   {func(tr *trial) { tr.setDown(2, true) }, "NOT_IN_SYNC"},
		"both are down":     {func(tr *trial) { tr.setDown(3, true); tr.setDown(2, true) }, "NOT_IN_SYNC"},
	} {
		try(t, decommission, func(tr *trial) {
			tr.again()
			c.spoil(tr)
			time.Sleep(lag)
			result, err := tr.run()
			if !client.IsReason(err, c.want) || result.SafeToRemove || len(tr.Brokers) != 4 {
				t.Errorf("%s: got %+v and %v, expected %s", name, result.Removal, err, c.want)
			}
		})
	}
}

func TestABrokerIsUnregisteredOnlyOnceItIsStopped(t *testing.T) {
	for _, isDownAtFirst := range []bool{false, true} {
		try(t, decommission, func(tr *trial) {
			if !isDownAtFirst {
				tr.again()
			}
			tr.setDown(3, true)
			time.Sleep(lag)
			result, err := tr.run()
			if err != nil || !slices.Equal(result.Unregistered, []int32{3}) || len(tr.Brokers) != 3 {
				t.Fatalf("got %+v, %v", result, err)
			}
			tr.expectClean()
		})
	}
}

func TestABrokerStaysRegisteredUntilTheProofHasPassed(t *testing.T) {
	try(t, decommission, func(tr *trial) {
		tr.setDown(3, true)
		time.Sleep(lag)
		var brokers int
		prover := &fakeProver{verdict: runfile.Pass, atEnd: func() { brokers = len(tr.Brokers) }}
		result, err := tr.cluster.Run(tr.t.Context(), tr.goal, Options{Prover: prover})
		if err != nil || brokers != 4 || len(result.Unregistered) != 1 {
			t.Fatalf("got %+v, %v", result, err)
		}
	})
}

func TestMovesSlowDownWhileClientsSuffer(t *testing.T) {
	try(t, rebalance, func(tr *trial) {
		tr.copyLooks = 20
		if _, err := tr.cluster.Run(tr.t.Context(), rebalance, Options{Batch: 1, Throttle: 1600, Suffers: func() bool { return true }}); err != nil {
			t.Fatal(err)
		}
		if rates := slices.Compact(tr.rates); !slices.Equal(rates[:3], []string{"800", "400", "200"}) {
			t.Errorf("the rates were %v", rates)
		}
		tr.expectReached()
	})
	p, now := pace{most: 1600, rate: 1600}, time.Now()
	for _, phase := range []struct {
		isSuffering, isStalled bool
		want                   int64
	}{{true, false, 100}, {false, false, 1600}, {true, false, 100}, {true, true, 1600}} {
		for range 60 {
			now = now.Add(time.Second)
			p.observe(now, phase.isSuffering, phase.isStalled)
		}
		if p.rate != phase.want {
			t.Errorf("%+v: the rate is %d", phase, p.rate)
		}
	}
}

func TestWhatOthersHaveSetMeanwhileStays(t *testing.T) {
	list := setting{configKey{resource{Topic: "a"}, leaderReplicas}, new("0:1"), []string{"0:1,1:2,1:3"}, ""}
	rate := setting{configKey{brokerResource(0), leaderRate}, nil, []string{"100"}, ""}
	if got := *list.restored(new("0:1,1:2,1:3,5:5")); got != "0:1,5:5" {
		t.Errorf("the list became %s", got)
	}
	if got := rate.restored(new("42")); got == nil || *got != "42" {
		t.Errorf("the rate became %v", got)
	}
}

func TestTheBoundOnMovesHoldsAcrossCalls(t *testing.T) {
	for at := 5; at < 200; at += 13 {
		try(t, Goal{Kind: Rebalance, MovesMax: 3}, func(tr *trial) {
			tr.first.at, tr.first.after = at, tr.kill
			if _, err := tr.run(); err != nil && tr.hasOperation() {
				tr.cluster, _ = tr.connect()
				_, _ = tr.run()
			}
			moved := 0
			for i, p := range tr.Partitions {
				if !slices.Equal(p.Replicas, lopsided[i]) {
					moved++
				}
			}
			if moved != 3 {
				t.Errorf("killed at request %d: %d partitions have moved", at, moved)
			}
		})
	}
}

func TestAProofsTopicsMoveAndDoNotCount(t *testing.T) {
	try(t, rebalance, func(tr *trial) {
		_, err := tr.cluster.Run(tr.t.Context(), rebalance, Options{Batch: 2, Begin: func(context.Context, *Plan, bool) error {
			tr.mu.Lock()
			for i := range int32(4) {
				tr.Partitions = append(tr.Partitions,
					planner.Partition{PartitionID: partitionID{Topic: "prove-1", Index: i}, Leader: 3, Replicas: []int32{3, 2}, ISR: []int32{3, 2}})
			}
			tr.mu.Unlock()
			time.Sleep(lag)
			return nil
		}})
		if proof := find(tr.Partitions, partitionID{Topic: "prove-1"}); err != nil || slices.Contains(proof.Replicas, 3) {
			t.Fatalf("got %v, and the proof's topic on %v", err, proof.Replicas)
		}
		tr.Partitions = tr.Partitions[:len(lopsided)]
		tr.expectReached()
	})
}

func TestPartitionsOfACordonedBrokerStay(t *testing.T) {
	try(t, rebalance, func(tr *trial) {
		tr.configs[configKey{brokerResource(2), cordonedDirs}] = everything
		if result, err := tr.run(); err != nil || result.Moved == 0 {
			t.Errorf("got %+v, %v", result, err)
		}
	})
}

func TestFindingsAreInKafkasWords(t *testing.T) {
	try(t, Goal{Kind: Decommission, Brokers: []int32{0, 2}}, func(tr *trial) {
		result, err := tr.cluster.Plan(tr.t.Context(), tr.goal, Options{})
		if err != nil {
			t.Fatal(err)
		}
		words := fmt.Sprint(result.Plan.Findings)
		if !strings.Contains(words, "topic a ") || !strings.Contains(words, "than broker 0:") || strings.Contains(words, "node") {
			t.Errorf("the findings are %s", words)
		}
	})
}

// The first call is killed at its first move. Its proof deletes its topic a little later, or is dead too.
func TestTheNextCallLeavesNoTopicOfAKilledCallsProof(t *testing.T) {
	for _, next := range []string{"goes on", "cancels"} {
		for _, isProofAlive := range []bool{true, false} {
			try(t, rebalance, func(tr *trial) {
				first, second := NewProofPrefix(), NewProofPrefix()
				has := func(topic string) bool { return find(tr.Partitions, partitionID{Topic: topic}) != nil }
				_, _ = tr.cluster.Run(tr.t.Context(), rebalance, Options{ProofPrefix: first, Begin: func(context.Context, *Plan, bool) error {
					for _, topic := range []string{first + "1", "prove-orders"} { // The second is not this proof's.
						tr.Partitions = append(tr.Partitions,
							planner.Partition{PartitionID: partitionID{Topic: topic}, Replicas: []int32{0, 1}, ISR: []int32{0, 1}})
					}
					return tr.kill()
				}})
				if isProofAlive {
					time.AfterFunc(patience/2, func() {
						tr.mu.Lock()
						defer tr.mu.Unlock()
						if !has(first + "1") {
							t.Errorf("a call that %s has deleted the topic of a proof that still ran", next)
						}
						tr.dropTopic(first + "1")
					})
				}
				if cluster, _ := tr.connect(); next == "cancels" {
					tr.cancel()
				} else if _, err := cluster.Run(tr.t.Context(), rebalance, Options{ProofPrefix: second, Begin: func(context.Context, *Plan, bool) error {
					if has(first + "1") {
						t.Error("the second proof begins beside the topic of the first")
					}
					return nil
				}}); err != nil {
					t.Error(err)
				}
				time.Sleep(patience)
				tr.expectClean()
				if has(first+"1") || !has("prove-orders") {
					t.Errorf("after a call that %s, the partitions are %v", next, tr.Partitions)
				}
			})
		}
	}
}

func TestAProofThatCouldNotReadWhatItComparesIsRefusedAtTheStart(t *testing.T) {
	for compared, want := range map[string]bool{"*": true, "b,c*": true, "b": false, "": false} {
		try(t, Goal{Kind: Decommission, Brokers: []int32{3}, Compared: runfile.ParseCompared(compared)}, func(tr *trial) {
			tr.unreadable = map[string]bool{"a": true, "c": true} // Broker 3 has no replica of c.
			_, err := tr.run()
			isRefused := strings.Contains(fmt.Sprint(err), "ACL Read on Topic:") && tr.at.IsZero()
			if isRefused != want || !want && err != nil {
				t.Errorf("comparing %q: got %v, and the last change at %v", compared, err, tr.at)
			}
		})
	}
}

func TestAPlanWarnsOfARackThatItGivesUp(t *testing.T) {
	for _, isLastOfRack := range []bool{false, true} {
		try(t, decommission, func(tr *trial) {
			tr.setDown(3, true)
			if isLastOfRack {
				tr.Brokers[1].Rack = "r0"
			}
			time.Sleep(lag)
			result, err := tr.cluster.Plan(tr.t.Context(), tr.goal, Options{})
			if err != nil {
				t.Fatal(err)
			}
			words := fmt.Sprint(result.Plan.Findings)
			if strings.Contains(words, "fewer racks: a-0, a-1, b-0 and 1 more") != isLastOfRack || Blocked("", result.Plan.Findings) != nil {
				t.Errorf("the last of its rack: %t; the findings are %s", isLastOfRack, words)
			}
		})
	}
}

// The target dies, and is back at some request after its moves were given up. If that is after the last plan, it has
// not got its share, although every broker is up at the end.
func TestARebalanceThatLeftALostTargetOutHasNotSucceeded(t *testing.T) {
	var leftOut int
	for isBack, after := true, 1; isBack; after += 11 {
		try(t, rebalance, func(tr *trial) {
			isBack = false
			var hasDied bool
			left := after
			tr.first.at, tr.first.before = 1, func() error {
				tr.first.at++
				isTarget := slices.ContainsFunc(slices.Collect(maps.Values(tr.moving)),
					func(r *reassignment) bool { return slices.Contains(r.adding, 3) })
				if !hasDied && isTarget {
					hasDied = true
					tr.setDown(3, true)
				} else if hasDied && !isTarget {
					left--
					if left == 0 {
						tr.setDown(3, false)
						isBack, tr.past = true, nil
					}
				}
				return nil
			}
			if _, err := tr.run(); err == nil {
				tr.expectReached()
			} else if isBack && strings.Contains(err.Error(), "broker 3 went down") {
				leftOut++
			}
		})
	}
	if leftOut == 0 {
		t.Error("it never came back too late")
	}
}

// The rate changes while clients suffer, so the call writes over a throttle that somebody has set after its own.
func TestAThrottleThatSomebodySetsMeanwhileIsPutBack(t *testing.T) {
	try(t, rebalance, func(tr *trial) {
		tr.copyLooks = 20
		key := configKey{brokerResource(3), followerRate}
		_, err := tr.cluster.Run(tr.t.Context(), rebalance, Options{Batch: 1, Throttle: 1600, Suffers: func() bool {
			tr.mu.Lock()
			defer tr.mu.Unlock()
			if tr.configs[key] != "" && tr.former[key] == "" {
				tr.change()
				tr.configs[key], tr.former[key], tr.past = "4242", "4242", nil
			}
			return tr.former[key] != ""
		}})
		if err != nil || !slices.Contains(tr.rates, "400") {
			t.Fatalf("got %v, and the rates %v", err, tr.rates)
		}
		tr.expectReached()
	})
}

func TestStatusRepeatsAKilledCallWithItsFlags(t *testing.T) {
	const goal = "ister kafka decommission 3 "
	for want, options := range map[string]Options{
		goal + "--throttle 50MiB":            {},
		goal + "--throttle 50MiB --window 2": {Window: 2},
		goal + "--throttle 1025 --batch 1":   {Throttle: 1025, Batch: 1},
		goal + "--throttle 200KiB --batch 2 --prove --compare 'a*,b' --gap 1m30s": {
			Throttle: 200 << 10, Batch: 2, ProofPrefix: NewProofPrefix(), ProofGap: 90 * time.Second,
		},
	} {
		try(t, Goal{Kind: Decommission, Brokers: []int32{3}, Compared: runfile.Compared{"a*", "b"}}, func(tr *trial) {
			options.Begin = func(context.Context, *Plan, bool) error { return tr.kill() }
			_, _ = tr.cluster.Run(tr.t.Context(), tr.goal, options)
			cluster, _ := tr.connect()
			status, err := cluster.Status(tr.t.Context())
			if err != nil || status.State != Interrupted || status.Command() != want {
				t.Errorf("got %q in the state %s, %v; expected %q", status.Command(), status.State, err, want)
			}
		})
	}
}
