package metadata

import (
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func TestMarksOfASourceAreFewAndInOrder(t *testing.T) {
	const delayMs = 100
	for _, step := range []int64{0, 1, 10, 500, -3} {
		var marks []SourceMark
		for i := range int64(200) {
			before := slices.Clone(marks)
			last := SourceMark{AtMs: 1e6 + i*step, End: model.Offset(i % 50)} // The source loses records at times.
			next := withMark(marks, last, delayMs)
			isOrdered := slices.IsSortedFunc(next, func(a, b SourceMark) int {
				return int(min(a.AtMs-b.AtMs, int64(a.End-b.End)))
			})
			keepsTooOld := len(next) > 2 && last.AtMs-next[1].AtMs >= delayMs
			if !slices.Equal(marks, before) || !isOrdered || keepsTooOld || len(next) > sourceMarksMax ||
				next[len(next)-1] != last {
				t.Fatalf("step %d: %v and %v gave %v", step, before, last, next)
			}
			marks = next
		}
	}
}

func TestCompactionStopsAreCountedFromLevel4On(t *testing.T) {
	for level, want := range map[Level]int32{Level3: 0, Level4: 2} {
		im := formed(t, level, NewNode{ID: 1, Levels: Supported})
		im.Nodes[1].Fenced = false
		env := Env{Now: time.Unix(1e9, 0), NewUUID: func() [16]byte { return [16]byte{1} }}
		commands := []Command{&CreateTopic{Name: model.TopicName{Namespace: "default", Topic: "t"}, Partitions: 1}}
		for _, policy := range []string{"compact", "compact,delete", "delete", "delete", "compact", "delete"} {
			commands = append(commands, &AlterTopic{ID: env.NewUUID(), Set: map[string]string{KeyCleanup: policy}})
		}
		for _, c := range commands {
			d, err := Decide(im, c, env)
			if err != nil {
				t.Fatal(err)
			}
			im, _ = im.Apply(Batch{Base: im.Revision, Records: d.Records})
		}
		if got := im.Topics.Get(env.NewUUID()).CompactionStops; got != want {
			t.Errorf("level %d: got %d, expected %d", level, got, want)
		}
	}
}

func TestStandbyTakesOverWhatItsSourceIs(t *testing.T) {
	im := formed(t, Level2, NewNode{ID: 1, Levels: Supported})
	im.Nodes[1].Fenced = false
	uuids := byte(0)
	env := Env{Now: time.Unix(1e9, 0), NewUUID: func() [16]byte { uuids++; return [16]byte{uuids} }}
	do := func(c Command) {
		t.Helper()
		d, err := Decide(im, c, env)
		if err != nil {
			t.Fatal(err)
		}
		im, _ = im.Apply(Batch{Base: im.Revision, Records: d.Records})
	}
	name := func(s string) model.TopicName { return model.TopicName{Namespace: "default", Topic: s} }
	config := map[string]string{KeyCleanup: CleanupCompact, KeyRestoring: "true", KeyRetentionMs: "5"}
	do(&CreateTopic{Name: name("orders"), Partitions: 3, Config: config})

	create := func(s Source) *CreateTopic {
		return &CreateTopic{Name: name("copy"), Follows: &s, Config: map[string]string{KeyRetentionMs: "7"}}
	}
	for _, c := range []struct {
		source Source
		want   refusal.Reason
	}{
		{Source{Topic: "nothing"}, refusal.TopicNotFound},
		{Source{}, refusal.InvalidName},
		{Source{Topic: "orders", DelayMs: -1}, refusal.InvalidArgument},
		{Source{Topic: "orders", Keys: "("}, refusal.InvalidPattern},
	} {
		if _, err := Decide(im, create(c.source), env); !refusal.Is(err, c.want) {
			t.Errorf("%+v: %v, want %s", c.source, err, c.want)
		}
	}
	do(create(Source{Topic: "orders"}))
	copied := im.Topic(name("copy"))
	if len(copied.Partitions) != 3 || !copied.Compacts() || copied.Restoring() || copied.Config[KeyRetentionMs] != "7" {
		t.Errorf("the standby is %+v", copied)
	}
	// Only with its source does it get more partitions, until it is promoted.
	more := &AddPartitions{ID: copied.ID, Partitions: 4}
	if _, err := Decide(im, more, env); !refusal.Is(err, refusal.TopicProtected) {
		t.Error("more partitions than the source:", err)
	}
	do(&AddPartitions{ID: copied.ID, Partitions: 4, AsSource: true})
	do(&PromoteTopic{ID: copied.ID})
	if copied = im.Topic(name("copy")); copied.Follows != nil || len(copied.Partitions) != 4 {
		t.Errorf("promoted: %+v", copied)
	}
	do(&AddPartitions{ID: copied.ID, Partitions: 5})
}

func TestStandbyIsNotLostWithItsSource(t *testing.T) {
	im := formed(t, Level2, NewNode{ID: 1, Rack: "a"}, NewNode{ID: 2, Rack: "a"}, NewNode{ID: 3, Rack: "b"}, NewNode{ID: 4, Rack: "b"})
	id := model.TopicID{1}
	source := &Topic{ID: id, Name: model.TopicName{Namespace: "default", Topic: "orders"}, Partitions: []*Partition{
		{ID: model.Partition{Topic: id}, Replicas: []model.NodeID{1}, ISR: []model.NodeID{1}},
	}}
	im, _ = im.Apply(Batch{Base: im.Revision, Records: []Record{&TopicCreated{Topic: source}}})
	for wanted, want := range map[int][]model.NodeID{2: {3, 4}, 3: {2, 3, 4}, 4: {1, 2, 3, 4}} {
		var got []model.NodeID
		for _, n := range im.apart(im.SortedNodes(), &Source{Topic: "orders"}, wanted) {
			got = append(got, n.ID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%d copies may go to %v, want %v", wanted, got, want)
		}
	}
}

func TestStandbyKeepsTheFirstIDOfItsSource(t *testing.T) {
	im := formed(t, LevelNewest, NewNode{ID: 1, Levels: Supported})
	im.Nodes[1].Fenced = false
	uuids := byte(0)
	env := Env{Now: time.Unix(1e9, 0), NewUUID: func() [16]byte { uuids++; return [16]byte{uuids} }}
	do := func(c Command) error {
		d, err := Decide(im, c, env)
		im, _ = im.Apply(Batch{Base: im.Revision, Records: d.Records})
		return err
	}
	create := func(name string, follows *Source) *Topic {
		full := model.TopicName{Namespace: "default", Topic: name}
		if err := do(&CreateTopic{Name: full, Follows: follows}); err != nil {
			t.Fatal(err)
		}
		return im.Topic(full)
	}
	source := create("orders", nil)
	near, far := create("near", &Source{Topic: "orders"}), create("far", &Source{Topic: "orders", Cluster: "east"})
	if err := do(&IdentifySource{ID: far.ID, SourceID: model.TopicID{7}}); err != nil {
		t.Fatal(err)
	}
	if err := do(&IdentifySource{ID: far.ID, SourceID: model.TopicID{8}}); err != nil {
		t.Fatal(err)
	}
	if got := im.Topics.Get(far.ID).Follows.ID; got != (model.TopicID{7}) || near.Follows.ID != source.ID {
		t.Errorf("the sources are %v and %v", got, near.Follows.ID)
	}
}

// The rule: a standby that kept all that its source kept does so after any change of the source, and never keeps less.
func TestAStandbyKeepsUpWithItsSource(t *testing.T) {
	values := []string{"1000", "604800000", "2592000000", "-1"} // Each keeps more than the one before.
	for _, key := range []string{KeyRetentionMs, KeyRetentionBytes} {
		for trial := range len(values) * len(values) * len(values) {
			was, own, now := trial%4, trial/4%4, trial/16
			im := formed(t, Level3, NewNode{ID: 1, Levels: Supported})
			im.Nodes[1].Fenced = false
			uuids := byte(0)
			env := Env{Now: time.Unix(1e9, 0), NewUUID: func() [16]byte { uuids++; return [16]byte{uuids} }}
			name := func(s string) model.TopicName { return model.TopicName{Namespace: "default", Topic: s} }
			config := func(i int) map[string]string { return map[string]string{key: values[i]} }
			for _, c := range []Command{
				&CreateTopic{Name: name("orders"), Partitions: 1, Config: config(was)},
				&CreateTopic{Name: name("copy"), Follows: &Source{Topic: "orders"}, Config: config(own)},
				&CreateTopic{Name: name("second"), Follows: &Source{Topic: "copy"}},
				&AlterTopic{Name: name("orders"), Set: config(now)},
			} {
				d, err := Decide(im, c, env)
				if err != nil {
					t.Fatal(err)
				}
				im, _ = im.Apply(Batch{Base: im.Revision, Records: d.Records})
			}
			want := own
			if own >= was {
				want = max(own, now)
			}
			for _, standby := range []string{"copy", "second"} {
				if got := im.Topic(name(standby)).Config[key]; got != values[want] {
					t.Errorf("%s of the source goes from %s to %s, and of %s from %s to %s",
						key, values[was], values[now], standby, values[own], got)
				}
			}
		}
	}
}

func TestAStandbyStopsCompactingWithItsSource(t *testing.T) {
	im := formed(t, Level4, NewNode{ID: 1, Levels: Supported})
	im.Nodes[1].Fenced = false
	uuids := byte(0)
	env := Env{Now: time.Unix(1e9, 0), NewUUID: func() [16]byte { uuids++; return [16]byte{uuids} }}
	name := func(s string) model.TopicName { return model.TopicName{Namespace: "default", Topic: s} }
	for _, c := range []Command{
		&CreateTopic{Name: name("orders"), Partitions: 1, Config: map[string]string{KeyCleanup: CleanupCompact}},
		&CreateTopic{Name: name("copy"), Follows: &Source{Topic: "orders"}},
		&AlterTopic{Name: name("orders"), Set: map[string]string{KeyCleanup: CleanupDelete}},
	} {
		d, err := Decide(im, c, env)
		if err != nil {
			t.Fatal(err)
		}
		im, _ = im.Apply(Batch{Base: im.Revision, Records: d.Records})
	}
	if copied := im.Topic(name("copy")); copied.Compacts() || copied.RetentionMs() != -1 {
		t.Errorf("the standby has the settings %v", copied.Config)
	}
}
