package operation

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

func TestBalancingWaitsForWhateverElseGoesOn(t *testing.T) {
	night := metadata.Balancing{Mode: metadata.BalancingOn, From: 22 * 60, Until: 6 * 60}
	day := metadata.Balancing{Mode: metadata.BalancingOn, From: 6 * 60, Until: 22 * 60}
	always := metadata.Balancing{Mode: metadata.BalancingOn}
	for _, c := range []struct {
		what string
		b    metadata.Balancing
		at   string
		with func(im *metadata.Image)
		want string
	}{
		{what: "always", b: always, at: "12:00"},
		{what: "over midnight, before it", b: night, at: "22:00"},
		{what: "over midnight, after it", b: night, at: "05:59"},
		{what: "over midnight, ended", b: night, at: "06:00", want: "it is 06:00 UTC"},
		{what: "over midnight, not yet", b: night, at: "21:59", want: "it is 21:59 UTC"},
		{what: "within a day", b: day, at: "06:00"},
		{what: "within a day, ended", b: day, at: "22:00", want: "it is 22:00 UTC"},
		{"a broker is down", always, "12:00", func(im *metadata.Image) { im.Nodes[2].Fenced = true }, "broker 2 is down"},
		{"one joins", always, "12:00", func(im *metadata.Image) { im.Nodes[2].State = metadata.NodeJoining }, "broker 2 is on its way in"},
		{"one gets its share", always, "12:00", func(im *metadata.Image) { im.Nodes[2].Goal = metadata.GoalShare }, "broker 2 is on its way in"},
		{"one leaves", always, "12:00", func(im *metadata.Image) { im.Nodes[2].Goal = metadata.GoalLeave }, "broker 2 is on its way out"},
		{"one is drained by hand", always, "12:00", func(im *metadata.Image) { im.Nodes[2].State = metadata.NodeDraining }, "broker 2 is on its way out"},
		{"one rests", always, "12:00", func(im *metadata.Image) { im.Nodes[2].State = metadata.NodeCordoned }, ""},
		{"an operation runs", always, "12:00", func(im *metadata.Image) {
			im.Operations[7] = &metadata.Operation{ID: 7, Kind: metadata.OpMoveTopic, State: metadata.OpRunning}
		}, ""},
		{"an operation is blocked", always, "12:00", func(im *metadata.Image) {
			im.Operations[7] = &metadata.Operation{ID: 7, Kind: metadata.OpMoveTopic, State: metadata.OpBlocked}
		}, ""},
		{"a replica is behind", always, "12:00", func(im *metadata.Image) {
			im.Topics.Get(model.TopicID{1}).Partitions[0].ISR = []model.NodeID{1}
		}, "1 partition without all replicas in sync"},
	} {
		im := metadata.Empty()
		im.Cluster, im.Balancing = "c", c.b
		for id := range model.NodeID(2) {
			im.Nodes[id+1] = &metadata.Node{ID: id + 1, State: metadata.NodeActive, Epoch: 1}
		}
		topic := &metadata.Topic{ID: model.TopicID{1}, Name: model.TopicName{Namespace: "default", Topic: "t"}, DesiredReplicas: 2}
		topic.Partitions = []*metadata.Partition{{ID: model.Partition{Topic: topic.ID}, Replicas: []model.NodeID{1, 2}, ISR: []model.NodeID{1, 2}, Leader: 1}}
		im.Topics = im.Topics.With(topic.ID, topic)
		if c.with != nil {
			c.with(im)
		}
		now, err := time.Parse("15:04", c.at)
		if err != nil {
			t.Fatal(err)
		}
		// The clock of the machine is in another zone.
		if got := BalancingWaits(im, now.In(time.FixedZone("", 5*3600))); got != c.want {
			t.Errorf("%s: waits for %q, expected %q", c.what, got, c.want)
		}
	}
}

// The first move copies already, the second has not begun. Only what the controller began by itself ends with its hours.
func TestRebalanceOfTheControllerBeginsNothingWhenItsHoursAreOver(t *testing.T) {
	noon := time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC)
	night := metadata.Balancing{Mode: metadata.BalancingOn, From: 22 * 60, Until: 6 * 60}
	for _, c := range []struct {
		what  string
		b     metadata.Balancing
		actor string
		moves int // the bound of the rebalance
		ended bool
	}{
		{"its hours are over", night, System, BalancingMoves, true},
		{"always", metadata.Balancing{Mode: metadata.BalancingOn}, System, BalancingMoves, false},
		{"no longer on", metadata.Balancing{}, System, BalancingMoves, true},
		{"a person asked", night, "anna", BalancingMoves, false},
		{"a share for a node that joined", night, System, 0, false},
		{"the same, switched off", metadata.Balancing{Mode: metadata.BalancingOff}, System, 0, true},
		{"switched off, a person asked", metadata.Balancing{Mode: metadata.BalancingOff}, "anna", 0, false},
	} {
		im := metadata.Empty()
		im.Cluster, im.Balancing = "c", c.b
		for id := range model.NodeID(3) {
			im.Nodes[id+1] = &metadata.Node{ID: id + 1, State: metadata.NodeActive, Epoch: 1}
		}
		topic := &metadata.Topic{ID: model.TopicID{1}, Name: model.TopicName{Namespace: "default", Topic: "t"}, DesiredReplicas: 1}
		op := &metadata.Operation{ID: 7, Kind: metadata.OpRebalance, State: metadata.OpRunning, Actor: c.actor, Key: RebalanceKey(c.moves)}
		for i, state := range []metadata.MoveState{metadata.MoveAdding, metadata.MovePlanned} {
			p := &metadata.Partition{ID: model.Partition{Topic: topic.ID, Index: int32(i)}, Replicas: []model.NodeID{1}, ISR: []model.NodeID{1}, Leader: 1}
			if state == metadata.MoveAdding {
				p.Replicas, p.Target, p.Adding = []model.NodeID{1, 2}, []model.NodeID{2}, []model.NodeID{2}
			}
			topic.Partitions = append(topic.Partitions, p)
			m := &metadata.Move{Partition: p.ID, From: []model.NodeID{1}, To: []model.NodeID{2}, Leader: 2, State: state}
			op.Moves = metadata.NewMoveList(append(op.Moves.Slice(), m)...)
		}
		im.Topics = im.Topics.With(topic.ID, topic)
		im.Operations[op.ID] = op
		want := metadata.MoveAdding
		if c.ended {
			want = metadata.MoveCancelled
		}
		steps := Step(im, Observations{Now: noon})
		if len(steps) != 1 {
			t.Errorf("%s: the steps are %+v", c.what, steps)
			continue
		}
		if m, ok := steps[0].(*metadata.AdvanceMove); !ok || m.Partition.Index != 1 || m.To != want {
			t.Errorf("%s: the step is %+v, expected the second move to be %s", c.what, steps[0], want)
		}
	}
}
