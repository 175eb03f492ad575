package group

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

// joining reads "left", repartitions it, and joins the result with "right" into a store.
func joining() *Topology {
	return &Topology{Subtopologies: []Subtopology{
		{ID: "0", Sources: []string{"left"}, RepartitionSinks: []string{"keyed"}},
		{
			ID: "1", Sources: []string{"right"}, RepartitionSources: []InternalTopic{{Name: "keyed"}},
			Changelogs:   []InternalTopic{{Name: "store"}},
			Copartitions: []Copartition{{Sources: []int16{0}, RepartitionSources: []int16{0}}},
		},
	}}
}

func TestCheckRefusesWhatCannotRun(t *testing.T) {
	if err := joining().Check(); err != nil {
		t.Fatal(err)
	}
	for want, spoil := range map[string]func(first, second *Subtopology){
		"two subtopologies":  func(_, second *Subtopology) { second.ID = "0" },
		"reads no topic":     func(first, _ *Subtopology) { first.Sources = nil },
		"expected 0":         func(_, second *Subtopology) { second.Changelogs[0].Partitions = 3 },
		"asks for -1":        func(_, second *Subtopology) { second.RepartitionSources[0].Partitions = -1 },
		"does not read":      func(_, second *Subtopology) { second.Copartitions[0].Sources[0] = 1 },
		"keeps for itself":   func(_, second *Subtopology) { second.Changelogs[0].Name = "__consumer_offsets" },
		"not a valid name":   func(first, _ *Subtopology) { first.Sources[0] = "a b" },
		"nothing writes to":  func(first, _ *Subtopology) { first.RepartitionSinks = nil },
		"at most 1000 and 1": func(first, _ *Subtopology) { first.Sources = make([]string, topologyTopicsMax) },
		"part of a loop": func(first, second *Subtopology) {
			first.Sources, first.RepartitionSources = nil, second.RepartitionSources
		},
	} {
		topology := joining()
		spoil(&topology.Subtopologies[0], &topology.Subtopologies[1])
		if err := topology.Check(); !refusal.Is(err, refusal.InvalidTopology) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a refusal with %q", err, want)
		}
	}
}

func TestPlanDerivesTopicsAndTasks(t *testing.T) {
	type topics = map[string]int32
	unjoined := func(t *Topology) { t.Subtopologies[1].Copartitions = nil }
	fixed := func(t *Topology) { t.Subtopologies[1].RepartitionSources[0].Partitions = 5 }
	reversed := func(t *Topology) { // The writer of a repartition topic comes after its reader.
		t.Subtopologies = []Subtopology{
			{ID: "0", RepartitionSources: []InternalTopic{{Name: "b"}}},
			{ID: "1", RepartitionSources: []InternalTopic{{Name: "a"}}, RepartitionSinks: []string{"b"}},
			{ID: "2", Sources: []string{"left", "right"}, RepartitionSinks: []string{"a"}},
		}
	}
	for _, c := range []struct {
		name   string
		change func(*Topology)
		has    topics
		want   string
	}{
		{"a source is missing", nil, topics{"left": 2}, "status 1"},
		{"a join sets the size", nil, topics{"left": 2, "right": 3}, "status 3 keyed=3 store=3"},
		{"the writer sets the size", unjoined, topics{"left": 2, "right": 3}, "status 3 keyed=2 store=3"},
		{"one is created", nil, topics{"left": 2, "right": 3, "keyed": 3}, "status 3 store=3"},
		{"ready", nil, topics{"left": 2, "right": 3, "keyed": 3, "store": 3}, "map[0:2 1:3]"},
		{"a source has grown", nil, topics{"left": 2, "right": 4, "keyed": 3, "store": 3}, "status 2"},
		{"a changelog is too small", nil, topics{"left": 2, "right": 3, "keyed": 3, "store": 1}, "status 2"},
		{"a fixed size does not fit the join", fixed, topics{"left": 2, "right": 3}, "status 2"},
		{"a fixed size fits", fixed, topics{"left": 2, "right": 5}, "status 3 keyed=5 store=5"},
		{"a chain", reversed, topics{"left": 2, "right": 3}, "status 3 a=3 b=3"},
		{"too many tasks", nil, topics{"left": tasksMax, "right": 1}, "status 2"},
	} {
		topology := joining()
		if c.change != nil {
			c.change(topology)
		}
		p := topology.plan(func(topic string) int32 { return c.has[topic] })
		got := fmt.Sprint(p.Tasks)
		if !p.IsReady() {
			got = fmt.Sprint("status ", p.Problem.Code)
		}
		for _, topic := range p.Missing {
			got += fmt.Sprintf(" %s=%d", topic.Name, topic.Partitions)
		}
		if got != c.want {
			t.Errorf("%s: got %s (%v), want %s", c.name, got, p.Problem, c.want)
		}
	}
}
