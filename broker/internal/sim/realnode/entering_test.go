package realnode

import (
	"cmp"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

const denial = "the cluster was not recovered"

// entrance begins to bring a node into a quorum, and calls watch with its machine just before. isDone tells from the
// metadata that it has succeeded.
type entrance func(s *Stage, watch func(*machine)) (c *cluster, isDone func(*metadata.Image) bool)

// The node may end, but not with a status that keeps an init system from starting it again. Nor may it stay outside.
func TestNodeEntersAQuorumWhicheverCallOnItsDiskFails(t *testing.T) {
	const callsMin = 20
	for name, enter := range map[string]entrance{
		"alone":                asSeed(1, 1),
		"as the first seed":    asSeed(3, 1),
		"as another seed":      asSeed(3, 2),
		"added":                added,
		"restarted":            restarted,
		"leading a recovery":   recovered(1),
		"following a recovery": recovered(2),
	} {
		t.Run(name, func(t *testing.T) {
			calls := 0
			for enterWithFailingCall(t, enter, calls+1) {
				calls++
			}
			if calls < callsMin {
				t.Errorf("the node made %d calls on its disk, expected %d at least", calls, callsMin)
			}
		})
	}
}

// enterWithFailingCall fails the nth call once, and reports whether there were so many.
func enterWithFailingCall(t *testing.T, enter entrance, n int) bool {
	var failed string
	failNth := func(op vfs.Op, name string) error {
		n--
		if n != 0 {
			return nil
		}
		failed = fmt.Sprint(op, " ", name)
		return syscall.EIO
	}
	r := Play(t, Setup{Seed: 1, Traced: true}, func(s *Stage) {
		var watched *machine
		c, isDone := enter(s, func(m *machine) {
			watched = m
			m.setFailCall(failNth)
		})
		c.until("enter the quorum", healBound, func() string {
			if !isDone(c.image()) {
				return cmp.Or(c.allReady(), c.operator.missing(), "the metadata does not have the change")
			}
			return c.allReady()
		})
		watched.setFailCall(nil)
	})
	if r.Violation != nil {
		t.Errorf("after a failed %q: %v", failed, r.Violation)
	}
	_, later, isDenied := strings.Cut(strings.Join(r.Trace, "\n"), denial)
	if isDenied && !strings.Contains(later, "cluster was recovered without the majority") {
		t.Errorf("after a failed %q, a recovery took effect although its response denied that", failed)
	}
	return failed != ""
}

func (m *machine) setFailCall(fail func(vfs.Op, string) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failCall = fail
}

func hasActiveNodes(count int) func(*metadata.Image) bool {
	return func(im *metadata.Image) bool {
		active := 0
		for _, n := range im.Nodes {
			if n.State == metadata.NodeActive && !n.Lost {
				active++
			}
		}
		return active == count
	}
}

func asSeed(seeds, number int) entrance {
	return func(s *Stage, watch func(*machine)) (*cluster, func(*metadata.Image) bool) {
		c := s.root.addNeighbour("new", seeds)
		for i := range seeds {
			c.addMachine(i + 1)
		}
		watch(c.machine(number))
		for _, m := range c.all() {
			m.start()
		}
		return c, hasActiveNodes(seeds)
	}
}

func formed(s *Stage, seeds int) *cluster {
	c, _ := asSeed(seeds, 1)(s, func(*machine) {})
	c.until("form", formBound, c.allReady)
	return c
}

func added(s *Stage, watch func(*machine)) (*cluster, func(*metadata.Image) bool) {
	c := formed(s, 1)
	m := c.addMachine(0)
	watch(m)
	m.start()
	c.work.Go(func() { c.operator.add(m) })
	return c, hasActiveNodes(2)
}

func restarted(s *Stage, watch func(*machine)) (*cluster, func(*metadata.Image) bool) {
	c := formed(s, 3)
	m := c.machine(1)
	m.off(true)
	watch(m)
	m.on()
	return c, hasActiveNodes(3)
}

// recovered loses three of five voters. The operator asks the first machine, which then leads the recovery.
func recovered(number int) entrance {
	return func(s *Stage, watch func(*machine)) (*cluster, func(*metadata.Image) bool) {
		c := formed(s, 5)
		for _, m := range c.all()[2:] {
			Machine{m}.Retire()
		}
		watch(c.machine(number))
		c.work.Go(func() { c.operator.recoverCluster() })
		// A restart before the operator's next attempt shows what a denied one has left on the disk.
		c.work.Go(func() {
			if c.waitFor(healBound, func() bool { return strings.Contains(c.operator.missing(), denial) }) {
				c.machine(1).off(false)
				c.machine(1).on()
			}
		})
		return c, hasActiveNodes(2)
	}
}
