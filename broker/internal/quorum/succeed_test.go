package quorum

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/ister-mq/ister/setups/porttest"
)

// Two of three members are gone. The third goes on alone with everything that it held, in a place of its
// own; what it had before stays as it was.
func TestOneMemberSucceedsTheQuorum(t *testing.T) {
	c := startCluster(t, 3)
	leader := c.leader()
	for i := range 20 {
		if _, _, err := leader.Propose(t.Context(), []byte(fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
		if i == 10 {
			if err := leader.Snapshot(); err != nil {
				t.Fatal(err)
			}
		}
	}
	reach, term := leader.Reach(), leader.Status().Term
	held := newCounter()
	if err := leader.Replay(held); err != nil || len(held.data) != 20 {
		t.Fatalf("replayed %d entries of 20: %v", len(held.data), err)
	}
	for _, n := range c.nodes {
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}
	next := filepath.Join(leader.dir, "2-01020304")
	s := Succession{From: leader.dir, To: next, Self: leader.member, Machine: newCounter(), Logger: quiet()}
	if err := Succeed(s); err != nil {
		t.Fatal(err)
	}
	alone := startNode(t, leader.member.Node, next, porttest.Address(t))
	eventually(t, "it leads alone", alone.Leading)
	if _, _, err := alone.Propose(t.Context(), []byte("after")); err != nil {
		t.Fatal(err)
	}
	alone.machine.wait(21)
	if got := string(alone.machine.data[19]) + string(alone.machine.data[20]); got != "19after" {
		t.Errorf("it goes on with %q", got)
	}
	if alone.Status().Term <= term || alone.Reach().Compare(reach) <= 0 || alone.Reach().Index <= reach.Index {
		t.Errorf("it is at %+v in term %d, the old quorum was at %+v in term %d", alone.Reach(), alone.Status().Term, reach, term)
	}
	old := startNode(t, leader.member.Node, leader.dir, leader.member.Address)
	if m, err := old.Members(); err != nil || m.Voters() != 3 || old.Reach() != reach {
		t.Errorf("the old state has %d voters and reaches %+v: %v", m.Voters(), old.Reach(), err)
	}
}
