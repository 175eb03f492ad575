package controlplane

import (
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/awake"
)

// deskTerm is a term without a quorum, to judge with.
func deskTerm() *controllerTerm {
	p := &Plane{machine: newMachine(metadata.Supported, func(*Error) {}), store: &identityStore{}, log: testLog("desk")}
	p.peer = peer.New(peer.Config{})
	term := &controllerTerm{plane: p, queue: make(chan *request, queueSize), done: make(chan struct{}), contacts: map[model.NodeID]*contact{}}
	term.answered = func(quorum.Member) time.Time { return time.Time{} }
	commit(p.machine, term, &metadata.FormCluster{Cluster: "c", Nodes: []metadata.NewNode{{ID: 1, Incarnation: "i"}}})
	return term
}

func ask1(cmd metadata.Command) *request { return &request{cmd: cmd, reply: make(chan outcome, 1)} }

func commit(m *machine, term *controllerTerm, commands ...metadata.Command) []any {
	var requests []*request
	for _, c := range commands {
		requests = append(requests, ask1(c))
	}
	_, entry, err := term.judge(requests)
	if err != nil {
		panic(err)
	}
	return m.Apply([]quorum.Entry{{Index: 1, Data: entry}})
}

func TestCommandsThatWaitTogetherAreOneEntry(t *testing.T) {
	term := deskTerm()
	before := term.plane.Image().Revision
	requests := []*request{
		ask1(&metadata.CreateNamespace{Name: "a"}),
		ask1(&metadata.CreateNamespace{Name: "a"}), // rests on the first, which is not committed yet
		ask1(&metadata.CreateNamespace{Name: "b"}),
	}
	verdicts, entry, err := term.judge(requests)
	if err != nil {
		t.Fatal(err)
	}
	if !refusal.Is(verdicts[1].outcome.err, refusal.NamespaceExists) {
		t.Errorf("the second was judged on an old image: %v", verdicts[1].outcome.err)
	}
	if term.plane.Image().Revision != before {
		t.Error("judging changed the image")
	}
	applied := term.plane.machine.Apply([]quorum.Entry{{Data: entry}})[0].([]bool)
	if len(applied) != 2 || !applied[0] || !applied[1] || term.plane.Image().Revision != before+2 {
		t.Errorf("applied %v, revision %d, want two batches from %d", applied, term.plane.Image().Revision, before)
	}
	// The same entry again, as after a restore, changes nothing.
	applied = term.plane.machine.Apply([]quorum.Entry{{Data: entry}})[0].([]bool)
	if applied[0] || applied[1] || term.plane.Image().Revision != before+2 {
		t.Errorf("a stale entry was applied: %v", applied)
	}
}

// An entry whose commit has timed out may be committed all the same, before one that was decided without it.
func TestNoBatchOfAStaleEntryIsApplied(t *testing.T) {
	term := deskTerm()
	_, entry, err := term.judge([]*request{
		ask1(&metadata.CreateNamespace{Name: "a"}), ask1(&metadata.CreateNamespace{Name: "b"}),
	})
	if err != nil {
		t.Fatal(err)
	}
	commit(term.plane.machine, term, &metadata.CreateNamespace{Name: "late"})
	if applied := term.plane.machine.Apply([]quorum.Entry{{Data: entry}})[0].([]bool); applied[0] || applied[1] {
		t.Errorf("applied %v, though both commands are decided again", applied)
	}
}

func TestFailedEntryTakesDownWhatRestsOnIt(t *testing.T) {
	term := deskTerm()
	requests := []*request{
		ask1(&metadata.DeleteNamespace{Name: "none"}),   // a refusal on committed state
		ask1(&metadata.CreateNamespace{Name: "a"}),      // written
		ask1(&metadata.CreateNamespace{Name: "a"}),      // a refusal that rests on it
		ask1(&metadata.DeleteNamespace{Name: "nobody"}), // another one after it
	}
	verdicts, _, err := term.judge(requests)
	if err != nil {
		t.Fatal(err)
	}
	term.fail(verdicts, quorum.ErrOutcomeUnknown)
	want := []refusal.Reason{refusal.NamespaceNotFound, refusal.OutcomeUnknown, refusal.OutcomeUnknown, refusal.OutcomeUnknown}
	for i, r := range requests {
		if out := <-r.reply; !refusal.Is(out.err, want[i]) {
			t.Errorf("command %d: %v, want %s", i, out.err, want[i])
		}
	}
	verdicts, _, _ = term.judge([]*request{ask1(&metadata.CreateNamespace{Name: "a"})})
	term.fail(verdicts, quorum.ErrNotController)
	if out := <-verdicts[0].request.reply; !refusal.Is(out.err, refusal.NotController) {
		t.Errorf("nothing was written: %v, want NOT_CONTROLLER", out.err)
	}
}

func TestOversizedChangeIsRefusedAlone(t *testing.T) {
	term := deskTerm()
	huge := &metadata.SetNodeState{ID: 1, State: metadata.NodeCordoned, Reason: strings.Repeat("x", quorum.EntrySizeMax+1)}
	if _, _, err := term.judge([]*request{ask1(huge)}); !refusal.Is(err, refusal.InvalidArgument) {
		t.Errorf("got %v", err)
	}
}

func TestFullQueueRefuses(t *testing.T) {
	term := deskTerm()
	for range queueSize {
		term.queue <- ask1(&metadata.CreateNamespace{Name: "a"})
	}
	if out := term.submit(t.Context(), &metadata.CreateNamespace{Name: "b"}); !refusal.Is(out.err, refusal.Overloaded) {
		t.Errorf("got %v", out.err)
	}
}

// TestLookFencesByLeaseAndByDeath walks the cases of one look at a contact.
func TestLookFencesByLeaseAndByDeath(t *testing.T) {
	now := time.Now()
	n := &metadata.Node{ID: 2, Incarnation: "i2", Epoch: 5}
	for name, c := range map[string]struct {
		fenced  bool
		contact contact
		want    string
	}{
		"heard lately":                       {false, contact{heard: now, epoch: 5, revision: 5}, ""},
		"silent":                             {false, contact{heard: now.Add(-2 * time.Second), epoch: 5, revision: 5}, "fence"},
		"process gone":                       {false, contact{heard: now, epoch: 5, revision: 5, gone: true}, "fence"},
		"port refused":                       {false, contact{heard: now, epoch: 5, revision: 5, gone: true}, ""},
		"never heard, looked for a minute":   {false, contact{since: now.Add(-time.Minute)}, "fence"},
		"never heard, just added":            {false, contact{since: now}, ""},
		"fenced and back":                    {true, contact{heard: now, followed: now, epoch: 5, revision: 5}, "unfence"},
		"fenced and back, but not reached":   {true, contact{heard: now, epoch: 5, revision: 5}, ""},
		"fenced, has not seen its own epoch": {true, contact{heard: now, epoch: 5, revision: 4}, ""},
		"fenced, older process":              {true, contact{heard: now, epoch: 4, revision: 9}, ""},
		"fenced and silent":                  {true, contact{heard: now.Add(-time.Second), epoch: 5, revision: 5}, ""},
		"being decided":                      {false, contact{since: now, gone: true, changed: true}, ""},
	} {
		term := deskTerm()
		term.plane.timing = Timing{}.withDefaults()
		term.plane.timing.Heartbeat = time.Hour // no probe
		term.self = 1
		node := *n
		node.Fenced = c.fenced
		held := c.contact
		term.contacts[2] = &held
		if name == "process gone" {
			term.plane.closedLifelines.Store(registration{n.ID, n.Epoch}, nothing{})
		}
		term.look(t.Context(), &node)
		got := ""
		if held.changed && !c.contact.changed {
			r := <-term.queue
			r.reply <- outcome{}
			switch cmd := r.cmd.(type) {
			case *metadata.FenceNode:
				got = "fence"
			case *metadata.UnfenceNode:
				got = "unfence"
			default:
				t.Errorf("%s: %T", name, cmd)
			}
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestFaultOfALinkIsTheNodesOnlyWhileMostLinksAreWhole(t *testing.T) {
	const lease, long = time.Second, time.Minute
	most, few := links{unfenced: 3, whole: 2}, links{unfenced: 3, whole: 1}
	for name, c := range map[string]struct {
		all    links
		node   link
		fenced bool
	}{
		"both directions are well":                   {most, link{}, false},
		"no sign of life":                            {most, link{silent: long, mute: long}, true},
		"no sign of life of any node":                {few, link{silent: long, mute: long}, true},
		"it does not reach the controller":           {most, link{silent: long}, true},
		"most nodes do not reach the controller":     {few, link{silent: long}, false},
		"the controller does not reach it":           {most, link{mute: long}, true},
		"the controller does not reach most of them": {few, link{mute: long}, false},
	} {
		if got := c.all.faultOf(c.node, lease); got != "" != c.fenced {
			t.Errorf("%s: fenced because %q, expected fenced to be %v", name, got, c.fenced)
		}
	}
	for heard, deaf := range map[int]bool{1: true, 2: true, 3: false} {
		if got := (links{voters: 4, heard: heard}).deaf(); got != deaf {
			t.Errorf("heard by %d of 4 voters: deaf is %v", heard, got)
		}
	}
}

// TestSilenceOfANewMemberIsUnknownForALease: a node that was just added had no time
// to say anything, however long the term has lasted. A promotion waits for it.
func TestSilenceOfANewMemberIsUnknownForALease(t *testing.T) {
	term := deskTerm()
	term.plane.timing = Timing{}.withDefaults()
	added := time.Now()
	if known, _, _, _ := term.judgeMember(4, quorum.Status{}, added); known {
		t.Error("a node is judged before it could say anything")
	}
	late := added.Add(2 * term.plane.timing.Lease)
	for now := added; now.Before(late); now = now.Add(awake.Interval) {
		term.awake.TickAt(now)
	}
	if known, alive, silent, _ := term.judgeMember(4, quorum.Status{}, late); !known || alive || silent < term.plane.timing.Lease {
		t.Errorf("after a lease of silence: known %v, alive %v, silent %v", known, alive, silent)
	}
	term.contact(4).gone = true
	if known, alive, _, _ := term.judgeMember(4, quorum.Status{}, added); !known || alive {
		t.Errorf("its process is gone: known %v, alive %v", known, alive)
	}
}

// A leader that nobody reaches loses all its followers. Were it allowed to take them out of the ISR before it is fenced,
// no other node could lead.
func TestLeaderThatCannotBeReachedKeepsItsISR(t *testing.T) {
	term := deskTerm()
	term.plane.timing = Timing{}.withDefaults()
	term.self = 1
	commit(term.plane.machine, term, &metadata.AddNode{Node: metadata.NewNode{Levels: metadata.Supported,
		Incarnation: "i2", Endpoints: metadata.Endpoints{Kafka: "k:2", Admin: "a:2", Raft: "r:2"},
	}})
	shrink := &metadata.AlterISR{Leader: 2}
	term.contact(2).since = time.Now().Add(-time.Minute)
	if err := term.unreached(shrink); !refusal.Is(err, refusal.NodeUnreachable) {
		t.Errorf("the leader does not answer: got %v", err)
	}
	term.answered = func(quorum.Member) time.Time { return time.Now() }
	if err := term.unreached(shrink); err != nil {
		t.Errorf("the leader answers: got %v", err)
	}
	term.links = links{voters: 3, heard: 1}
	if err := term.unreached(&metadata.AlterISR{Leader: 1}); !refusal.Is(err, refusal.NodeUnreachable) {
		t.Errorf("nobody reaches this node, which leads: got %v", err)
	}
}
