package quorum

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

var (
	stressFor   = flag.Duration("stress-for", 0, "TestStress takes further seeds for this long")
	stressFirst = flag.Uint64("stress-first", 1, "the first seed of TestStress")
)

const (
	stressSeeds  = 30
	stressRounds = 25
)

// Five members take proposals through drawn faults, under the rules of quorumtest.Judge. Unlike in the simulator,
// goroutines run on several threads and race, so a seed repeats the faults but not the run. Only the clock is virtual,
// which gives far more terms than the real one would.
func TestStress(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(max(4, runtime.GOMAXPROCS(0))))
	began := time.Now()
	var seeds, terms, entries uint64
	for ; !t.Failed() && (seeds < stressSeeds || time.Since(began) < *stressFor); seeds++ {
		synctest.Test(t, func(t *testing.T) {
			end := runStress(t, *stressFirst+seeds)
			terms += uint64(end.Term)
			entries += uint64(end.Last)
		})
	}
	t.Logf("%d seeds, %d terms, %d entries", seeds, terms, entries)
}

type stress struct {
	*lab
	random *rand.Rand
	load   context.Context // ends the proposals
}

var stressFaults = []struct {
	name string
	run  func(s stress, leader *labNode)
}{
	{"pause", stress.pauseLeader},
	{"mute", stress.muteLeader},
	{"change", stress.killInsideAChange},
	{"transfer", stress.transfer},
	{"restart", stress.restartSome},
	{"split", stress.split},
}

func runStress(t *testing.T, seed uint64) Status {
	random := rand.New(rand.NewPCG(seed, 0))
	var snapshots SnapshotPolicy
	if random.IntN(2) == 0 {
		snapshots = SnapshotPolicy{Interval: 300 * time.Millisecond, Threshold: 4, Trailing: 1 + random.Uint64N(8)}
	}
	load, endLoad := context.WithCancel(t.Context())
	defer endLoad()
	s := stress{newLab(t, seed, 4, snapshots), random, load}
	s.addLearner()
	var faults []string
	defer func() { s.explainFailure(seed, faults) }()
	for _, n := range s.nodes {
		n.disk.sync.Store(random.Int64N(2) * int64(s.upTo(20*time.Millisecond)))
		s.startProposals(n)
	}
	for len(faults) < stressRounds && !t.Failed() {
		leader := s.commit(s.nodes...)
		fault := stressFaults[random.IntN(len(stressFaults))]
		faults = append(faults, fault.name)
		for _, n := range s.nodes {
			n.timers.set(timeouts{factor: 1}) // So many elections would make the members sit the next fault out.
		}
		fault.run(s, leader)
	}
	endLoad()
	leader := s.commit(s.nodes...)
	s.converge()
	for _, n := range s.nodes {
		got, want := must(n.Members())(t), must(leader.Members())(t)
		if got.Index != want.Index || got.Pending || !slices.Equal(got.All, want.All) {
			t.Errorf("node %v has the members %+v, the leader %+v", n.member.Node, got, want)
		}
	}
	return leader.Status()
}

func (s stress) explainFailure(seed uint64, faults []string) {
	if !s.t.Failed() {
		return
	}
	s.t.Logf("-stress-first=%d, after %v", seed, faults)
	for _, n := range s.nodes {
		s.t.Logf("node %v: %v", n.member.Node, n.raft.Stats())
	}
}

func (s stress) upTo(limit time.Duration) time.Duration {
	return time.Duration(s.random.Int64N(int64(limit)))
}

func (s stress) oneOf(nodes []*labNode) *labNode { return nodes[s.random.IntN(len(nodes))] }

func (s stress) someOf(nodes []*labNode) []*labNode {
	return slices.DeleteFunc(slices.Clone(nodes), func(*labNode) bool { return s.random.IntN(2) == 0 })
}

// startProposals offers entries to one process of a member, without waiting for their commit.
func (s stress) startProposals(n *labNode) {
	q := n.Quorum
	go func() {
		for sleep.For(s.load, rand.N(100*time.Millisecond)) == nil && !q.transport.IsShutdown() {
			if q.Leading() {
				go offer(n, q)
			}
		}
	}()
}

// offer proposes an entry. After a pause, it races with the messages that have waited.
func offer(n *labNode, q *Quorum) {
	n.awaitResume()
	for range rand.N(4) {
		runtime.Gosched()
	}
	q.raft.Apply(fmt.Append(nil, rand.Uint64()), time.Second)
}

func (s stress) restart(n *labNode) {
	s.start(n)
	s.startProposals(n)
}

// pauseLeader ends when the others have a new leader, and before the paused one gives up by itself.
func (s stress) pauseLeader(leader *labNode) {
	defer leader.pause()()
	time.Sleep(time.Second + s.upTo(300*time.Millisecond))
}

// muteLeader leaves the leader one distant follower, which hears of the successor later than the leader does.
func (s stress) muteLeader(leader *labNode) {
	far := s.oneOf(s.others(leader))
	defer s.distance(far, 100*time.Millisecond+s.upTo(100*time.Millisecond))()
	time.Sleep(s.upTo(time.Second))
	defer leader.mute(slices.DeleteFunc(s.others(leader), func(n *labNode) bool { return n == far })...)()
	time.Sleep(2 * time.Second)
}

// killInsideAChange promotes or demotes a member. The entry reaches only some, and the others have to go on without
// the leader. Three voters or more are left, so a majority of the old ones and of the new ones is up.
func (s stress) killInsideAChange(leader *labNode) {
	members := must(leader.Members())(s.t)
	subject := s.oneOf(s.nodes)
	change := leader.AddVoter
	if m, _ := members.Get(subject.member.Node); m.Voter && members.Voters() > 3 {
		change = leader.DemoteVoter
	}
	unaware := s.someOf(s.others(leader))
	if s.random.IntN(2) == 0 {
		unaware = slices.DeleteFunc(s.others(leader), func(n *labNode) bool { return n == subject })
	}
	heal := s.cut(leader, unaware...)
	_ = change(s.within(100*time.Millisecond), subject.member, members.Index) // Any outcome will do.
	leader.kill()
	s.commit(s.others(leader)...)
	heal()
	s.restart(leader)
}

func (s stress) transfer(leader *labNode) {
	_ = leader.Transfer(s.within(time.Second), s.oneOf(s.others(leader)).member.Node) // It may have no vote.
}

func (s stress) restartSome(*labNode) {
	for _, n := range s.someOf(s.nodes) {
		n.kill()
		defer s.restart(n)
	}
	time.Sleep(s.upTo(2 * time.Second))
}

// split cuts some links in one direction. What they hold arrives late, or never.
func (s stress) split(*labNode) {
	for _, from := range s.someOf(s.nodes) {
		for _, to := range s.someOf(s.others(from)) {
			s.network.Cut(from.host(), to.host())
			defer s.network.Heal(from.host(), to.host())
			if s.random.IntN(2) == 0 {
				defer s.network.Reset(from.host(), to.host())
			}
		}
	}
	time.Sleep(s.upTo(3 * time.Second))
}
