package kafkaops

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
)

// A history is a generated cluster, and a few calls on it while generated things happen. The model fails the test at
// any request that does harm. After the calls the cluster is healed, and then:
//
//   - nothing is worse off: no partition has another replication factor, or fewer racks;
//   - cancel gets through, and the configs are as before;
//   - the next calls work, from a rebalance to the unregistration of a broker, which no plan fills in between.

var (
	histories    = flag.Int("histories", 60, "how many histories to generate")
	firstHistory = flag.Uint64("first-history", 1, "the seed of the first")
)

const mib = 1 << 20

type fakeProver struct {
	verdict runfile.Verdict
	atEnd   func()
}

func (p *fakeProver) Start(context.Context, string) (string, error) { return "runs/1", nil }

func (p *fakeProver) End(context.Context) Proof {
	if p.atEnd != nil {
		p.atEnd()
	}
	return Proof{Verdict: p.verdict, Directory: "runs/1"}
}

type history struct {
	*model
	random *rand.Rand
	// allowed has the values that each config may have at the end, if it may have one. "-" stands for none.
	allowed map[configKey][]string
	// before has the partitions as they were made.
	before map[partitionID]planner.Partition
	// hasFailedProof says that a call has reported a failed proof, which nobody has overridden.
	hasFailedProof bool
	// mayNarrow says that a broker was down, whose replicas may move to any rack, or that another tool has moved.
	mayNarrow bool
	story     []string
}

func (h *history) say(words ...any) {
	h.story = append(h.story, time.Now().Format("04:05.000 ")+strings.TrimSpace(fmt.Sprintln(words...)))
}

func (h *history) chance(percent int) bool { return h.random.IntN(100) < percent }

func pick[T any](h *history, from []T) T { return from[h.random.IntN(len(from))] }

// anyWorker is a broker that does not vote.
func (h *history) anyWorker() int32 { return pick(h, h.Brokers[1:]).ID }

func (h *history) anyPartition() planner.Partition {
	// Topics that move are the likelier choice.
	users := xslices.Filter(h.Partitions, func(p planner.Partition) bool { return p.Topic != JournalTopic })
	moving := xslices.Filter(users, func(p planner.Partition) bool { return h.moving[p.PartitionID] != nil })
	if len(moving) > 0 && h.chance(80) {
		return pick(h, moving)
	}
	return pick(h, users)
}

func generate(t *testing.T, seed uint64) *history {
	h := &history{
		random:  rand.New(rand.NewPCG(seed, 53)),
		allowed: map[configKey][]string{}, before: map[partitionID]planner.Partition{},
	}
	h.model = emptyModel(t, pick(h, releases))
	h.keepsTopics = h.chance(10)
	racks := pick(h, [][]string{{""}, {"x", "y"}, {"x", "x", "y", "y", "z", "z"}, {"x", "y", "x", "y", ""}})
	brokers := 4 + h.random.IntN(3)
	for id := range brokers {
		disks := pick(h, [][]int64{{2000 * mib}, {2000 * mib}, {900 * mib}, {1000 * mib, 1000 * mib}, {1500 * mib,
			300 * mib}})
		h.addBroker(int32(id), racks[id%len(racks)], disks...)
	}
	// The last broker may be new.
	used := brokers - h.random.IntN(2)
	for topic := range 2 + h.random.IntN(3) {
		name, factor := string(rune('a'+topic)), pick(h, []int{1, 2, 2, 3})
		for index := range 1 + h.random.IntN(4) {
			on := xslices.Map(h.random.Perm(used)[:factor], func(id int) int32 { return int32(id) })
			h.addPartition(partitionID{Topic: name, Index: int32(index)}, on, pick(h, []int64{0, 5, 20, 40, 60})*mib)
		}
		if h.chance(40) {
			list := pick(h, []string{leaderReplicas, followerReplicas})
			h.configs[configKey{resource{Topic: name}, list}] = pick(h, []string{everything, "", "0:1,1:2", "0:3"})
		}
	}
	h.place()
	for _, b := range h.Brokers {
		if h.chance(25) {
			h.configs[configKey{brokerResource(b.ID), pick(h, []string{leaderRate, followerRate})}] = "777000000"
		}
		// One of two disks is often nearly full, of something other than many partitions.
		if d := pick(h, h.disks[b.ID]); len(h.disks[b.ID]) > 1 && h.chance(70) {
			d.others = max(0, d.total*int64(84+h.random.IntN(7))/100-h.used(d))
		}
	}
	for key, value := range h.configs {
		h.allowed[key] = []string{value}
	}
	for _, p := range h.Partitions {
		h.before[p.PartitionID] = p
	}
	h.say(h.name, h.Cluster, h.configs)
	return h
}

// tamper sets or deletes a config as a stranger. Our write may cross it, so the earlier value stays allowed.
func (h *history) tamper(key configKey, value string) {
	h.change()
	h.tampered = time.Now()
	if h.allowed[key] == nil {
		h.allowed[key] = []string{"-"}
	}
	h.allowed[key] = append(h.allowed[key], value)
	h.configs[key] = value
	if value == "-" {
		delete(h.configs, key)
	}
}

type interference struct {
	name   string
	happen func(*history)
}

var interferences = []interference{
	{"an operator deletes a topic's lists", func(h *history) {
		on := resource{Topic: h.anyPartition().Topic}
		h.tamper(configKey{on, leaderReplicas}, "-")
		h.tamper(configKey{on, followerReplicas}, "-")
	}},
	{"another tool's verify deletes all rates", func(h *history) {
		for _, b := range xslices.Filter(h.Brokers, func(b planner.Broker) bool { return !b.Down }) {
			h.tamper(configKey{brokerResource(b.ID), leaderRate}, "-")
			h.tamper(configKey{brokerResource(b.ID), followerRate}, "-")
		}
	}},
	{"a person sets a rate", func(h *history) {
		h.tamper(configKey{brokerResource(h.anyWorker()), followerRate}, pick(h, []string{"1500000", "900000000"}))
	}},
	{"a broker dies", func(h *history) {
		h.setDown(h.anyWorker(), true)
		h.mayNarrow = true
	}},
	{"the brokers come back", (*history).startBrokers},
	{"a disk fails", func(h *history) {
		if disks := h.disks[h.anyWorker()]; len(disks) > 1 {
			h.setFailed(disks[1], true)
		}
	}},
	{"a disk fills", func(h *history) {
		d := pick(h, h.disks[pick(h, h.anyPartition().Replicas)])
		d.others += max(0, d.total*89/100-h.used(d))
		h.tampered = time.Now()
	}},
	{"a broker falls silent", func(h *history) { h.silent = append(h.silent, h.anyWorker()) }},
	{"a policy guards a topic", func(h *history) {
		// One that guards what we have changed leaves nobody a way to put it back.
		on := resource{Topic: h.anyPartition().Topic}
		if len(h.journal) == 0 {
			h.guarded = append(h.guarded, on)
		}
	}},
	{"a topic is made again", func(h *history) {
		topic := h.anyPartition().Topic
		h.dropTopic(topic)
		h.tampered = time.Now()
		maps.DeleteFunc(h.allowed, func(key configKey, _ []string) bool { return key.Topic == topic })
		for index := int32(0); h.before[partitionID{Topic: topic, Index: index}].Replicas != nil; index++ {
			p := h.before[partitionID{Topic: topic, Index: index}]
			on := xslices.Filter(p.Replicas, func(id int32) bool { return h.isRegistered(id) && !h.isCordoned(id) })
			if len(on) == 0 {
				on = []int32{0}
			}
			h.addPartition(p.PartitionID, on, p.Bytes)
			h.before[p.PartitionID] = *find(h.Partitions, p.PartitionID)
		}
	}},
	{"another tool moves a partition", func(h *history) {
		p := h.anyPartition()
		ids := xslices.Map(h.Brokers, func(b planner.Broker) int32 { return b.ID })
		if free := without(ids, p.Replicas); h.moving[p.PartitionID] == nil && len(free) > 0 {
			h.startMove(p.PartitionID, append([]int32{pick(h, free)}, p.Replicas[1:]...)).isForeign = true
			h.tampered = time.Now()
		}
	}},
	{"another tool cancels a move", func(h *history) {
		if p := h.anyPartition(); h.moving[p.PartitionID] != nil && p.Leader >= 0 {
			h.cancelMove(p.PartitionID)
		}
	}},
	{"somebody produces into the journal", func(h *history) {
		for range len(h.journal) % 50 {
			h.journal = append(h.journal, []byte("junk"))
		}
	}},
}

func (h *history) isRegistered(id int32) bool {
	_, isKnown := h.view().Broker(id)
	return isKnown
}

func (h *history) startBrokers() {
	for _, b := range xslices.Filter(h.Brokers, func(b planner.Broker) bool { return b.Down }) {
		h.setDown(b.ID, false)
	}
}

func (h *history) locked(do func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	do()
}

func (h *history) interfere() {
	i := pick(h, interferences)
	h.say(i.name)
	i.happen(h)
}

// call runs a goal while things happen, and may end it in any way.
func (h *history) call() {
	goal := Goal{Kind: Rebalance}
	if h.chance(60) {
		goal = Goal{Kind: Decommission, Brokers: []int32{h.anyWorker()}}
	}
	options := Options{Throttle: 2 * mib, Window: 1 + h.random.IntN(3), Batch: pick(h, []int{0, 0, 2})}
	if h.chance(30) {
		options.Prover = &fakeProver{verdict: pick(h, []runfile.Verdict{runfile.Pass, runfile.Fail})}
	}
	ctx, interrupt := context.WithCancel(h.t.Context())
	defer interrupt()
	cluster, p := h.connect()
	var events []func()
	for range h.random.IntN(4) {
		events = append(events, func() { h.locked(h.interfere) })
	}
	ending := pick(h, []string{"", "", "", "interrupted", "killed", "cancelled"})
	events = append(events, func() {
		h.locked(func() { p.isDead = ending == "killed" })
		if ending == "interrupted" {
			interrupt()
		} else if other, _ := h.connect(); ending == "cancelled" {
			_, _ = other.Cancel(h.t.Context(), nil)
		}
	})
	pauses := xslices.Map(events, func(func()) time.Duration {
		return time.Duration(h.random.Int64N(int64(pick(h, []time.Duration{time.Second, 12 * time.Second}))))
	})
	h.say("call:", goal, options.Window, options.Batch, options.Prover, ending)
	var happening sync.WaitGroup
	happening.Go(func() {
		for i, event := range events {
			time.Sleep(pauses[i])
			event()
		}
	})
	result, err := cluster.Run(ctx, goal, options)
	h.locked(func() {
		h.say("ended:", err)
		h.judge(result, err, p.isDead)
	})
	happening.Wait()
	time.Sleep(2 * lag)
}

// judge checks what a call has said.
func (h *history) judge(result *Result, err error, isKilled bool) {
	if isKilled {
		return
	}
	if result != nil && result.Removal != nil && result.SafeToRemove && h.hasFailedProof {
		h.t.Error("it says safe_to_remove after a proof that has failed")
	}
	h.hasFailedProof = h.hasFailedProof || client.IsReason(err, "PROOF_FAILED")
	if r := client.AsRefusal(Worded(err)); r != nil && (r.Advice == "" ||
		strings.Contains(r.Advice, "security.protocol")) {
		h.t.Errorf("the advice for %v is %q", err, r.Advice)
	}
}

// heal ends all that is wrong with the cluster, but for what the calls have left.
func (h *history) heal() {
	h.startBrokers()
	h.silent, h.guarded = nil, nil
	for _, id := range slices.SortedFunc(maps.Keys(h.moving), comparePartitions) {
		if h.moving[id].isForeign {
			h.cancelMove(id)
		}
	}
	for _, b := range h.Brokers {
		for _, d := range h.disks[b.ID] {
			d.total += 100_000 * mib
			h.setFailed(d, false)
		}
	}
	time.Sleep(raceWindow)
}

func (h *history) expectNoHarm() {
	h.t.Helper()
	keys := slices.Concat(slices.Collect(maps.Keys(h.configs)), slices.Collect(maps.Keys(h.allowed)))
	for _, key := range keys {
		value, isSet := h.configs[key]
		if !isSet {
			value = "-"
		}
		// An emptied broker stays cordoned, and one that is unregistered while it is down cannot be changed.
		isExempt := key.Topic == JournalTopic || key.Topic == "" && (key.Name == cordonedDirs || !h.isRegistered(key.Broker))
		isAllowed := slices.Contains(h.allowed[key], value) || h.allowed[key] == nil && !isSet
		if !isExempt && !isAllowed {
			h.t.Errorf("%s is %q, expected one of %q", key, value, h.allowed[key])
		}
	}
	racks := func(replicas []int32) int {
		named := map[string]bool{"": true}
		for _, id := range replicas {
			b, _ := h.view().Broker(id)
			named[b.Rack] = true
		}
		return len(named)
	}
	for id, before := range h.before {
		p := find(h.Partitions, id)
		if len(p.Replicas) != len(before.Replicas) || racks(p.Replicas) < racks(before.Replicas) && !h.mayNarrow {
			h.t.Errorf("%s is on %v, and was on %v", id, p.Replicas, before.Replicas)
		}
	}
	if len(h.moving) > 0 || h.view().hasJournal() && !h.keepsTopics {
		h.t.Errorf("%d moves are left, or the journal: %s", len(h.moving), h.journal[max(0, len(h.journal)-1):])
	}
}

// next is an undisturbed call by a new process.
func (h *history) next(goal Goal) (*Result, error) {
	time.Sleep(2 * lag)
	cluster, _ := h.connect()
	result, err := cluster.Run(h.t.Context(), goal, Options{})
	h.say("next:", goal, err)
	h.judge(result, err, false)
	return result, err
}

func (h *history) play() {
	for range h.random.IntN(3) {
		h.interfere()
	}
	for range 1 + h.random.IntN(2) {
		time.Sleep(2 * lag)
		h.call()
	}
	h.heal()
	cluster, _ := h.connect()
	if _, err := cluster.Cancel(h.t.Context(), nil); err != nil {
		h.t.Fatalf("cancel: %v", err)
	}
	for _, b := range h.Brokers {
		if err := cluster.SetCordon(h.t.Context(), b.ID, false); err != nil {
			h.t.Fatalf("uncordon: %v", err)
		}
	}
	leaving := Goal{Kind: Decommission, Brokers: []int32{h.anyWorker()}}
	if h.hasFailedProof {
		_, _ = h.next(leaving)
		if err := cluster.SetCordon(h.t.Context(), leaving.Brokers[0], false); err != nil {
			h.t.Fatalf("uncordon: %v", err)
		}
	}
	must(cluster.OverrideProofs(h.t.Context()))
	h.hasFailedProof = false
	h.expectNoHarm()

	// Racks may leave a plan no way, which it says before it changes anything.
	hasNoWay := func(err error) bool {
		return client.IsReason(err, reasonPlacement) && strings.Contains(err.Error(), "nothing was changed")
	}
	if _, err := h.next(Goal{Kind: Rebalance}); err != nil && !hasNoWay(err) {
		h.t.Fatalf("the next rebalance: %v", err)
	}
	result, err := h.next(leaving)
	if err == nil && result.SafeToRemove {
		_, _ = h.next(Goal{Kind: Rebalance})
		if !h.view().isEmpty(leaving.Brokers[0]) {
			h.t.Fatal("a rebalance has filled the broker that was safe to remove")
		}
		h.setDown(leaving.Brokers[0], true)
		if _, err = h.next(leaving); err == nil && h.isRegistered(leaving.Brokers[0]) {
			err = errors.New("the broker is still registered")
		}
		h.mayNarrow = true // Its rack is no longer known.
	}
	if err != nil && !hasNoWay(err) {
		h.t.Fatalf("the next decommission: %v", err)
	}
	h.expectNoHarm()
}

func TestGeneratedHistories(t *testing.T) {
	for n := range uint64(*histories) {
		seed := *firstHistory + n
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := generate(t, seed)
				defer func() {
					if t.Failed() {
						t.Logf("-first-history %d -histories 1:\n%s", seed, strings.Join(h.story, "\n"))
					}
				}()
				h.play()
			})
		})
	}
}
