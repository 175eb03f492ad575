package verb

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/load"
)

// The test holds the turn, so that the first fold never ends while the load runs.
func TestALoadWaitsForItsFirstFold(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	recorder := history.NewRecorder()
	l, err := load.Start(t.Context(), load.Config{
		ID: "l", Bootstrap: load.Bootstrap{Addresses: cluster.ListenAddrs()}, Topics: []string{"t"}, Keys: 1,
		Shapes: []load.Shape{{Rate: 100_000, Sizes: []int{20}}}, Holds: []int64{1}, Consume: true,
	}, recorder)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	var f folding
	defer f.close()
	f.turn.Lock()
	defer f.turn.Unlock()
	plan := foldPlan{from: 1000, every: 100}
	f.start(recorder, l, plan)
	if err := l.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := l.WaitAcked(t.Context(), plan.from); err != nil {
		t.Fatal(err)
	}
	if sent := l.Sent(); sent != plan.from {
		t.Errorf("%d records were sent before the first fold, want %d", sent, plan.from)
	}
}
