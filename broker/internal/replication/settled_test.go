package replication

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Random events drive a leader. Whenever it calls itself settled, no later time may give it anything to do.
func TestTimeChangesNothingForASettledLeader(t *testing.T) {
	t.Parallel()
	draw, settled := rand.New(rand.NewPCG(1, 2)), 0
	seldom := func() []model.NodeID { // a follower, one time in five
		if id := model.NodeID(2 + draw.IntN(10)); id <= 3 {
			return []model.NodeID{id}
		}
		return nil
	}
	for range 5000 {
		all := []model.NodeID{1, 2, 3}
		a := Assignment{
			Replicas: all, ISR: all[:1+draw.IntN(3)], MinISR: 1 + draw.IntN(2),
			Suspects: seldom(), Broken: seldom(), Stalled: seldom(),
			Eligible: map[model.NodeID]model.NodeEpoch{1: 1, 2: 1, 3: model.NodeEpoch(draw.IntN(3))},
		}
		now, end := time.Unix(1000, 0), model.Offset(1)
		l := NewLeader(1, time.Second, a, end, end, model.Offset(draw.IntN(2)), now)
		for range 20 {
			now = now.Add(time.Duration(draw.IntN(800)) * time.Millisecond)
			switch follower := all[1+draw.IntN(2)]; draw.IntN(8) {
			case 0:
				end++
				l.Appended(end, now)
			case 1:
				l.Counted(end, now)
			default:
				l.Fetched(follower, model.NodeEpoch(1+draw.IntN(2)), end-model.Offset(draw.IntN(2)), now)
			}
			if !l.IsSettled() {
				continue
			}
			settled++
			for _, at := range []time.Time{now, now.Add(2 * time.Second), now.Add(time.Hour)} {
				if _, proposes := l.Propose(at); proposes || l.Tick(at) {
					t.Fatalf("settled, and has work after %v: %s", at.Sub(now), l.Describe(at))
				}
			}
		}
	}
	if settled < 1000 {
		t.Errorf("only %d states were settled", settled)
	}
}
