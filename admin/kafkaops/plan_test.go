package kafkaops

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/planner"
)

// viewToPlan has five brokers with 100 GB each. The topics logs, orders and pay are on the first three, in three racks.
func viewToPlan() *View {
	v := &View{ClusterID: "ours", TopicIDs: map[string]string{}, Dirs: map[int32][]LogDir{}}
	for id := range int32(5) {
		free := int64(88e9 + 12e9*min(1, int64(id)/3))
		v.Brokers = append(v.Brokers, planner.Broker{ID: id, Rack: fmt.Sprint("r", id%3), DiskBytes: 100e9, DiskBytesAvail: free})
		v.Dirs[id] = []LogDir{{TotalBytes: 100e9, UsableBytes: free}}
	}
	for _, topic := range []string{"logs", "orders", "pay"} {
		v.TopicIDs[topic] = "id of " + topic
		for i := range int32(6) {
			on := []int32{i % 3, (i + 1) % 3}
			v.Partitions = append(v.Partitions, planner.Partition{
				PartitionID: partitionID{Topic: topic, Index: i}, Leader: on[0], Replicas: on, ISR: on, Bytes: 1e9,
			})
		}
	}
	return v
}

// planned is the plan, and its error and findings as text.
func planned(v *View, goal Goal) (*Plan, string) {
	plan, err := makePlan(v, goal, state{})
	if err != nil {
		return &Plan{}, err.Error()
	}
	return plan, fmt.Sprint(plan.Findings)
}

func TestAPlanKeepsToItsScope(t *testing.T) {
	for _, c := range []struct {
		goal       Goal
		topics, to string
		says       string
	}{
		{goal: Goal{Kind: Rebalance}, topics: "[logs orders pay]", to: "[3 4]"},
		{goal: Goal{Kind: Rebalance, Topics: []string{"o*", "pay"}}, topics: "[orders pay]", to: "[3 4]"},
		{goal: Goal{Kind: Rebalance, Topics: []string{"*s"}, Excluded: []string{"logs"}}, topics: "[orders]", to: "[3 4]"},
		{goal: Goal{Kind: Rebalance, Excluded: []string{"pay"}, Receivers: []int32{4}}, topics: "[logs orders]", to: "[4]"},
		{goal: Goal{Kind: Decommission, Brokers: []int32{0}, Receivers: []int32{3}}, topics: "[logs orders pay]", to: "[3]"},
		{goal: Goal{Kind: Rebalance, Excluded: []string{"log"}}, says: `no topic matches "log"`},
		{goal: Goal{Kind: Rebalance, Topics: []string{"["}}, says: "no topic matches"},
		{goal: Goal{Kind: Rebalance, Receivers: []int32{9}}, says: "broker 9 is not registered"},
		{goal: Goal{Kind: Decommission, Brokers: []int32{0}, Receivers: []int32{0}}, says: "also in --to"},
		{goal: Goal{Kind: Decommission, Brokers: []int32{0}, Receivers: []int32{4}}, says: "no broker of --to"},
	} {
		v := viewToPlan()
		v.Partitions[0].Leader, v.Partitions[17].Leader = v.Partitions[0].Replicas[1], v.Partitions[17].Replicas[1]
		plan, said := planned(v, c.goal)
		topics, to := []string{}, []int32{}
		for _, m := range plan.Moves {
			topics, to = append(topics, m.Topic), append(to, adding(m)...)
		}
		slices.Sort(topics)
		slices.Sort(to)
		got := fmt.Sprint(slices.Compact(topics), slices.Compact(to))
		if !strings.Contains(said, c.says) || c.says == "" && got != c.topics+" "+c.to {
			t.Errorf("%s: got %s, %s", c.goal, got, said)
		}
	}
}

func TestAPlanShowsEachBrokerBeforeAndAfter(t *testing.T) {
	v := viewToPlan()
	delete(v.Dirs, 4)
	plan, _ := planned(v, Goal{Kind: Decommission, Brokers: []int32{0}, Receivers: []int32{3}})
	emptied, filled, unknown := plan.Brokers[0], plan.Brokers[3], plan.Brokers[4]
	got := fmt.Sprint(emptied.Before.Bytes, *emptied.Before.DiskPercent, emptied.After.Bytes, *emptied.After.DiskPercent,
		filled.BytesIn, *filled.After.DiskPercent, unknown.After.DiskPercent, unknown.After.Traffic)
	if want := "12000000000 12 0 0 12000000000 12 <nil> <nil>"; got != want {
		t.Errorf("got %s, expected %s", got, want)
	}
}

func TestALostTopicDoesNotBlockTheRepairOfOthers(t *testing.T) {
	v := viewToPlan()
	v.Brokers[0].Down = true
	for i, p := range v.Partitions {
		v.Partitions[i].ISR = without(p.ISR, []int32{0})
		v.Partitions[i].Leader = v.Partitions[i].ISR[0]
	}
	v.Partitions = append(v.Partitions,
		planner.Partition{PartitionID: partitionID{Topic: "scratch"}, Leader: -1, Replicas: []int32{0}})
	plan, said := planned(v, Goal{Kind: Decommission, Brokers: []int32{0}})
	if plan.ReplicaMoves != 12 || Blocked("", plan.Findings) != nil || !strings.Contains(said, "keeps scratch-0") {
		t.Errorf("got %d moves, %s", plan.ReplicaMoves, said)
	}
}

func TestAPlanKnowsRacksAndDirectoriesForWhatTheyAre(t *testing.T) {
	for says, change := range map[string]func(*View){
		"broker 3 it has no rack": func(v *View) { v.Brokers[3].Rack = "" },
		"broker 3 was passed over": func(v *View) { // Together they have room for a replica.
			v.Dirs[3] = slices.Repeat([]LogDir{{TotalBytes: 10e9, UsableBytes: 2.4e9}}, 10)
		},
	} {
		v := viewToPlan()
		change(v)
		plan, said := planned(v, Goal{Kind: Rebalance})
		if !strings.Contains(said, says) || plan.Brokers[3].BytesIn > 0 || plan.Brokers[4].BytesIn == 0 {
			t.Errorf("%s: got %+v, %s", says, plan.Brokers, said)
		}
	}
}

func TestASavedPlanRunsAsItIsOrNotAtAll(t *testing.T) {
	made, _ := planned(viewToPlan(), Goal{Kind: Decommission, Brokers: []int32{0}, Receivers: []int32{3}})
	file := filepath.Join(t.TempDir(), "plan.json")
	if err := made.Save(file); err != nil {
		t.Fatal(err)
	}
	saved, _ := os.ReadFile(file)
	first := made.file.Partitions[0].move()
	line := fmt.Sprintf(`"partition":0,"replicas":[%d,%d]`, first.To[0], first.To[1])
	onto := func(replicas string) [2]string { return [2]string{line, `"partition":0,"replicas":` + replicas} }
	for name, c := range map[string]struct {
		change func(*View)
		edit   [2]string
		moves  int
		says   string
	}{
		"as it is":           {moves: 12},
		"half done":          {change: func(v *View) { v.Cluster = applied(v.Cluster, made.Moves[:5]) }, moves: 7},
		"a deleted topic":    {change: func(v *View) { v.Partitions = v.Partitions[6:] }, moves: 8, says: "do not exist"},
		"another cluster":    {change: func(v *View) { v.ClusterID = "theirs" }, says: "this is theirs"},
		"a topic made again": {change: func(v *View) { v.TopicIDs["pay"] = "new" }, says: "made again"},
		"a moved partition":  {change: func(v *View) { v.Partitions[0].Replicas = []int32{4, 2} }, says: "other replicas"},
		"a new replica":      {change: func(v *View) { v.Partitions[1].Replicas = []int32{1, 0} }, says: "leaves it a replica"},
		"a dead target":      {change: func(v *View) { v.Brokers[3].Down = true }, says: "down or unknown"},
		"a fuller disk":      {change: func(v *View) { v.Dirs[3][0].UsableBytes = 20e9 }, says: "beyond 85 %"},
		"an edit":            {edit: onto("[1,2]"), moves: 12},
		"one rack":           {edit: onto("[1,4]"), says: "fewer racks"},
		"an unknown broker":  {edit: onto("[1,9]"), says: "down or unknown"},
		"a broker twice":     {edit: onto("[1,1]"), says: "each broker once"},
		"fewer replicas":     {edit: onto("[1]"), says: "expected 2 as before"},
		"a directory":        {edit: onto(`[1,2],"log_dirs":["any","/b"]`), says: "log_dirs"},
		"a partition twice":  {edit: [2]string{`"partition":2`, `"partition":0`}, says: "twice"},
		"no number":          {edit: [2]string{`"partition":0,`, ``}, says: "entry 1"},
		"Kafka's own file":   {edit: [2]string{`"cluster_id"`, `"other"`}, says: "no cluster_id"},
		"a stray comma":      {edit: [2]string{`"version": 1,`, `"version": 1,,`}, says: "line 2"},
	} {
		t.Run(name, func(t *testing.T) {
			v, file := viewToPlan(), filepath.Join(t.TempDir(), "edited.json")
			if c.change != nil {
				c.change(v)
			}
			if err := os.WriteFile(file, []byte(strings.Replace(string(saved), c.edit[0], c.edit[1], 1)), 0o600); err != nil {
				t.Fatal(err)
			}
			moves := 0
			goal, err := LoadGoal(file)
			said := fmt.Sprint(err)
			if err == nil {
				var plan *Plan
				if plan, said = planned(v, goal); Blocked("", plan.Findings) == nil {
					moves = len(plan.Moves)
				}
			}
			if moves != c.moves || !strings.Contains(said, c.says) {
				t.Errorf("got %d moves that can run, and %s", moves, said)
			}
		})
	}
}

// The rule: whatever its timestamps say, and however little of it is kept, a steady log is measured at its rate.
func TestTrafficIsMeasuredAsItIsWritten(t *testing.T) {
	const perSecond, recordBytes = 50, 100
	for name, log := range map[string]struct {
		kept, local time.Duration // how old its first record is, and the first on the broker
		skew        time.Duration // of the timestamps
	}{
		"a day":           {kept: 24 * time.Hour},
		"half an hour":    {kept: 30 * time.Minute},
		"a minute":        {kept: time.Minute},
		"tiered":          {kept: 240 * time.Hour, local: 2 * time.Hour},
		"old events":      {kept: 24 * time.Hour, skew: -48 * time.Hour},
		"a clock is fast": {kept: 24 * time.Hour, skew: 3 * time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			zero := time.Now().Add(-1000 * time.Hour)
			offsetAt := func(at time.Time) int64 { return int64(at.Sub(zero).Seconds() * perSecond) }
			start, local := offsetAt(time.Now().Add(-log.kept)), offsetAt(time.Now().Add(-log.kept))
			if log.local > 0 {
				local = offsetAt(time.Now().Add(-log.local))
			}
			busy := planner.Partition{PartitionID: partitionID{Topic: "busy"}, Bytes: (offsetAt(time.Now()) - local) * recordBytes}
			silent := planner.Partition{PartitionID: partitionID{Topic: "silent"}, Bytes: 1}
			list := func(_ context.Context, _ []planner.Partition, at int64) (map[partitionID]int64, error) {
				end := offsetAt(time.Now())
				offset, isSpecial := map[int64]int64{atLogEnd: end, atLogStart: start, atLocalLogStart: local}[at]
				if !isSpecial {
					if offset = max(start, offsetAt(time.UnixMilli(at).Add(-log.skew))); offset >= end {
						offset = -1
					}
				}
				return map[partitionID]int64{busy.PartitionID: offset}, nil
			}
			facts, err := measureTraffic(t.Context(), list, []planner.Partition{busy, silent})
			part := float64(facts.rates[busy.PartitionID]) / perSecond / recordBytes
			isGuessed := fmt.Sprint(facts.unknown) == "[silent-0]" && facts.rates[silent.PartitionID] > 0
			if err != nil || part < 0.98 || part > 1.02 || !isGuessed {
				t.Errorf("%s: got %+v, %v", name, facts, err)
			}
		})
	}
}
