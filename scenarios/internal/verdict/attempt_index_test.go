package verdict

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

func TestTheIndexChangesNoWindow(t *testing.T) {
	outcomes := []history.Outcome{history.OK, history.OK, history.Failed, history.Unknown, history.Pending}
	for seed := range uint64(5000) {
		random := rand.New(rand.NewPCG(seed, 1))
		attempts := make([]attempt, random.IntN(30))
		var end int64
		for i := range attempts {
			end += random.Int64N(4)
			a := attempt{from: end - random.Int64N(12), to: end}
			if random.IntN(10) > 0 {
				outcome := outcomes[random.IntN(len(outcomes))]
				a.send = &history.Send{Call: a.from, Return: a.to, Outcome: outcome, Counted: random.IntN(10) == 0}
			}
			attempts[i] = a
		}
		start := random.Int64N(70) - 15
		want := Window{StartNS: start, EndNS: start + random.Int64N(15)}
		got := want
		wantLatencies := want.count(attempts, nil)
		gotLatencies := got.countIndexed(indexAttempts(attempts), nil)
		if got != want || !slices.Equal(gotLatencies, wantLatencies) {
			t.Fatalf("seed %d: got %+v with %v, expected %+v with %v", seed, got, gotLatencies, want, wantLatencies)
		}
	}
}
