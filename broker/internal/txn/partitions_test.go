package txn

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// namesakes is a transaction on a topic that is created again and again.
type namesakes struct {
	t      *testing.T
	state  *State
	caller Caller
	now    Partition // of the topic that has the name
	// isAdded: the name was added. isJoined: the present topic was added or written to.
	isAdded, isJoined bool
	// isByName: a caller has given no id.
	isByName bool
}

var namesakeSteps = map[rune]func(*namesakes){
	'a': func(n *namesakes) { n.add(n.now) },
	'A': func(n *namesakes) { n.add(n.now.withoutID()) },
	'w': func(n *namesakes) { n.write(n.now) },
	'W': func(n *namesakes) { n.write(n.now.withoutID()) },
	'f': (*namesakes).failOver,
	'r': func(n *namesakes) {
		n.now.TopicID[0]++
		n.isJoined = false
	},
}

func (n *namesakes) add(at Partition) {
	if _, _, err := n.state.Add(time.Unix(1, 0), n.caller, []Partition{at}); err != nil {
		n.t.Fatal(err)
	}
	n.isAdded, n.isJoined = true, true
	n.isByName = n.isByName || at.TopicID.IsZero()
}

func (n *namesakes) write(at Partition) {
	_, _, err := n.state.Verify(time.Unix(1, 0), n.caller, []Partition{at})
	if (err == nil) != n.isAdded {
		n.t.Fatalf("the name was added: %v, and a write gets %v", n.isAdded, err)
	}
	if err == nil {
		n.isJoined = true
		n.isByName = n.isByName || at.TopicID.IsZero()
	}
}

func (n *namesakes) failOver() {
	r := n.state.Snapshot(n.caller.ID)[0]
	next := New(DefaultLimits())
	if err := next.Replay(r); err != nil {
		n.t.Fatal(err)
	}
	n.state = next
}

func tryNamesakes(t *testing.T, steps string) {
	n := &namesakes{t: t, state: New(DefaultLimits()), caller: Caller{"x", Producer{ID: 7}}, now: named("t", 0)}
	copy(n.now.TopicID[:], "a topic id, long")
	first := InitRequest{ID: "x", Timeout: time.Minute, Known: NoProducer, Fresh: 7}
	if _, _, err := n.state.Init(time.Unix(1, 0), first); err != nil {
		t.Fatal(err)
	}
	for _, step := range steps {
		namesakeSteps[step](n)
	}
	if !n.isAdded {
		return
	}
	_, out, err := n.state.End(time.Unix(1, 0), EndRequest{Caller: n.caller, Commit: true})
	if err != nil {
		t.Fatal(err)
	}
	isElsewhere := func(at Partition) bool { return at != n.now && !at.TopicID.IsZero() }
	markers := len(slices.DeleteFunc(out.Endings[0].Partitions, isElsewhere))
	want := 0
	if n.isJoined || n.isByName {
		want = 1
	}
	_, isCovered := n.state.Covering(7, n.now)
	_, isNameCovered := n.state.Covering(7, n.now.withoutID())
	if markers != want || isCovered != (want == 1) || !isNameCovered {
		t.Fatalf("%s: %d markers, expected %d; covered by id: %v, by name: %v",
			steps, markers, want, isCovered, isNameCovered)
	}
}

// Every sequence of five steps is tried: add and write (in capitals without an id), fail over, recreate.
func TestOnlyTopicsThatJoinedGetAMarker(t *testing.T) {
	var extend func(steps string)
	extend = func(steps string) {
		if len(steps) == 5 {
			tryNamesakes(t, steps)
			return
		}
		for step := range namesakeSteps {
			extend(steps + string(step))
		}
	}
	extend("")
}

func TestEarlierReleasesExchangePartitionsByName(t *testing.T) {
	convert := func(from, to any) {
		encoded, err := json.Marshal(from)
		if err == nil {
			err = json.Unmarshal(encoded, to)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	sent := PartitionOf("t", model.Partition{Topic: model.TopicID{1}, Index: 2})
	var earlier model.TopicPartition
	var same, returned Partition
	convert(sent, &same)
	convert(sent, &earlier)
	convert(earlier, &returned)
	if same != sent || returned != named("t", 2) {
		t.Errorf("%v arrives as %v, and returns from an earlier release as %v", sent, same, returned)
	}
}
