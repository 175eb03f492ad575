package node

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	rpc "connectrpc.com/connect"
	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// guard is a field of a request that decides whether it has an effect.
type guard struct {
	name  string
	field protoreflect.Name
	value func(*adminRig) any
	// hasEffect is false for a request that is refused for reason, or else is a dry run.
	hasEffect bool
	reason    string
}

func placementRevision(r *adminRig) any { return r.controller().Image().PlacementRevision }

// guards are tried with every method that has their field.
var guards = []guard{
	{name: "plain", hasEffect: true},
	{name: "dry run", field: "dry_run", value: func(*adminRig) any { return true }},
	{name: "fenced", field: "placement_revision", value: placementRevision, hasEffect: true},
	{name: "stale", field: "placement_revision", value: func(*adminRig) any { return 1 }, reason: "STALE_REVISION"},
}

// loss is one point at which a call is hit.
type loss struct {
	connection connectionFault
	// entry, unless 0, has the controller lost at the raft entry with this number since the call began.
	entry int
	// isReplicated says that a follower has that entry, which is then committed under the next controller.
	isReplicated bool
	// isResult has only the entry with the result of the request count.
	isResult bool
	// hangUp, if set, is called when the controller is lost.
	hangUp func()
}

func (l loss) String() string {
	switch {
	case l.entry == 0:
		names := [...]string{requestLost: "request lost", answerLost: "answer lost", answerWithheld: "answer withheld"}
		return names[l.connection]
	case l.isResult:
		return "controller lost before the result"
	case l.isReplicated:
		return fmt.Sprint("controller lost after entry ", l.entry)
	}
	return fmt.Sprint("controller lost before entry ", l.entry)
}

// entriesMax bounds the entries at which one call is hit.
const entriesMax = 6

func TestEveryChangeHasACase(t *testing.T) {
	t.Parallel()
	for name, method := range adminMethods() {
		hasCase := slices.ContainsFunc(changes, func(c change) bool { return c.method == name })
		if isChange := idempotencyOf(method) != rpc.IdempotencyNoSideEffects; isChange != hasCase {
			t.Errorf("%s has side effects: %t, and a case in changes_test.go: %t", name, isChange, hasCase)
		}
	}
}

// Each changing method, with each guard that it has, loses its request, its answer, or its controller before and after
// each raft entry that it writes. Every trial has a cluster of its own.
func TestEveryChangeHappensOnce(t *testing.T) {
	t.Parallel()
	for i, c := range changes {
		for _, g := range guards {
			if g.field != "" && (c.variant != "" || adminMethods()[c.method].Input().Fields().ByName(g.field) == nil) {
				continue
			}
			t.Run(c.name()+"/"+g.name, func(t *testing.T) {
				t.Parallel()
				// The trials take turns in whom they ask first, and in how the controller is lost.
				turn := i
				try := func(l loss) (wasHit bool) {
					turn++
					t.Run(l.String(), func(t *testing.T) {
						synctest.Test(t, func(t *testing.T) { wasHit = trial{c, g, l, turn}.run(t) })
					})
					return wasHit
				}
				try(loss{connection: answerLost})
				if !g.hasEffect || c.isNotRepeated {
					return
				}
				try(loss{connection: []connectionFault{requestLost, answerWithheld}[(i+len(g.field))%2]})
				for entry := 1; entry <= entriesMax && try(loss{entry: entry, isReplicated: true}); entry++ {
					if g.field == "" { // Without an effect, a guard meets what it met the first time.
						try(loss{entry: entry})
					}
				}
			})
		}
	}
}

type trial struct {
	change change
	guard  guard
	loss   loss
	turn   int
}

// run reports whether the call came as far as the point of the loss.
func (tr trial) run(t *testing.T) (wasHit bool) {
	c := tr.change
	r := newAdminRig(t, c.flags)
	request := c.prepared(r)
	if tr.guard.field != "" {
		request = withField(request, tr.guard.field, tr.guard.value(r))
	}
	if tr.guard.field == "placement_revision" && c.beforeFence != nil {
		c.beforeFence(r)
	}
	before, first := c.countEffects(r), r.controller()
	if tr.turn%2 == 0 {
		first = r.others(first)[0]
	}

	end := r.arm(tr.loss, tr.turn%4 < 2)
	answer, err := r.call(first, c.method, request, cmp.Or(c.timeout, 30*time.Second))
	wasHit = end()

	want := tr.judge(t, answer, err, wasHit)
	if got := c.countEffects(r) - before; got != want && !c.hasNoEffectToCount {
		t.Fatalf("the effect happened %d times, expected %d; the call gave %s, %v", got, want, answer, err)
	}
	if c.keepsNoReceipt || tr.guard.field == "dry_run" {
		return wasHit
	}
	// An attempt that was delayed arrives now, when the request would have its effect again.
	id := r.lastID
	if c.undo != nil && want == 1 {
		c.undo(r)
	}
	before = c.countEffects(r)
	again, againErr := r.send(r.controller(), c.method, request, "Ister-Request-Id", id)
	if refused := client.AsRefusal(err); refused != nil && !strings.Contains(fmt.Sprint(againErr), refused.Reason) {
		t.Errorf("the call was refused with %v, and a late attempt got %s, %v", err, again, againErr)
	} else if refused == nil && (againErr != nil || again != answer) {
		t.Errorf("the call got\n%s\nand a late attempt\n%s, %v", answer, again, againErr)
	}
	if got := c.countEffects(r) - before; got != 0 {
		t.Errorf("a late attempt had %d effects", got)
	}
	return wasHit
}

// judge checks the result of the call, and returns how often the effect has to have happened.
func (tr trial) judge(t *testing.T, answer string, err error, wasHit bool) (effects int) {
	c, g := tr.change, tr.guard
	reason := ""
	if refused := client.AsRefusal(err); refused != nil {
		reason = refused.Reason
	}
	isIdle := c.idleAfterLoss != "" && strings.Contains(answer, c.idleAfterLoss) && field(answer, "operation_id") == ""
	switch {
	case c.isNotRepeated && reason == client.ReasonOutcomeUnknown:
		return 0
	case c.mayBeRefused && wasHit && tr.loss.entry > 0 && reason != "" && reason != client.ReasonOutcomeUnknown:
		return 0
	case wasHit && isIdle:
		return 0
	case reason != g.reason || err != nil && reason == "":
		t.Fatalf("the call gave %s, %v; expected the reason %q", answer, err, g.reason)
	case !g.hasEffect:
		return 0
	case !strings.Contains(answer, c.answerHas):
		t.Errorf("the answer %s lacks %s", answer, c.answerHas)
	case !c.keepsNoReceipt && (field(answer, "already") != "" || field(answer, "attached") != ""):
		t.Errorf("the call took its own effect for that of another: %s", answer)
	}
	return 1
}

func withField(request string, name protoreflect.Name, value any) string {
	rest := strings.TrimPrefix(request, "{")
	if rest != "}" {
		rest = "," + rest
	}
	return fmt.Sprintf(`{"%s":%v%s`, name, value, rest)
}

// effectsInLog counts the batches that have a receipt and something else.
func effectsInLog(r *adminRig) int {
	return r.countBatches(func(records []metadata.Record) bool {
		return len(records) > 1 && hasRecord[*metadata.ReceiptKept](records)
	})
}

// arm has a loss hit the next call. The controller is cut off until another is elected, and is also killed if kills is
// set. end waits until it is back, and reports whether the call came as far as the loss.
func (r *adminRig) arm(l loss, kills bool) (end func() (wasHit bool)) {
	controller := r.controller()
	var outage sync.WaitGroup
	var indexes []uint64 // of the entries since the call began
	isHit := l.entry == 0
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nextChange = l.connection
	last := slices.Max(slices.Collect(maps.Keys(r.entries[controller])))
	r.onEntry = func(n *virtualNode, entry *raft.Log) {
		counts := !isBackground(entry) && (!l.isResult || bytes.Contains(entry.Data, []byte(`"final":true`)))
		if n == controller && entry.Index > last && counts {
			indexes = append(indexes, entry.Index)
		}
		// A learner's copy of an entry does not count for an election.
		isVoter := slices.Index(r.nodes, n) < 3
		isReached := len(indexes) >= l.entry && !isHit && entry.Index == indexes[l.entry-1]
		if !isReached || (n != controller) != l.isReplicated || !isVoter {
			return
		}
		isHit = true
		r.cut(controller)
		if l.hangUp != nil {
			l.hangUp()
		}
		outage.Go(func() { r.replace(controller, kills) })
	}
	return func() bool {
		r.mu.Lock()
		r.onEntry = nil
		r.mu.Unlock()
		outage.Wait()
		return isHit
	}
}

// isBackground reports an entry of the kinds that a cluster writes by itself, unless it has a receipt.
func isBackground(entry *raft.Log) bool {
	if entry.Type == raft.LogBarrier {
		return true
	}
	return backgroundRecord.Match(entry.Data) && !bytes.Contains(entry.Data, []byte(`"receipt_kept"`))
}

var backgroundRecord = regexp.MustCompile(
	`"t":"(partitions?_changed|move_changed|operation_changed|tier_clock_advanced)"`)

// replace waits until a controller that is cut off has a successor, and then brings it back.
func (r *adminRig) replace(old *virtualNode, kills bool) {
	if kills {
		old.kill()
	}
	governs := func(n *virtualNode) bool { return n.Node != nil && n.Governs() }
	// The others may be too few to elect one, as when the entry has made one of them a learner.
	for began := time.Now(); !slices.ContainsFunc(r.others(old), governs) && time.Since(began) < 10*time.Second; {
		time.Sleep(10 * time.Millisecond) // virtual
	}
	for _, other := range r.others(old) {
		r.network.Heal(old.host, other.host)
		r.network.Heal(other.host, old.host)
	}
	if kills {
		r.start(old)
	}
}
