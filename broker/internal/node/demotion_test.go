package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

func TestDemotionLastsOrSaysThatItWillNot(t *testing.T) {
	for i := range 12 {
		wanted, hasSpare, isController := []int{0, 3, 5}[i%3], i/3%2 == 1, i/6 == 1
		t.Run(fmt.Sprintf("%d wanted, spare %t, controller %t", wanted, hasSpare, isController), func(t *testing.T) {
			withAdminRig(t, nil, func(t *testing.T, r *adminRig) {
				if hasSpare {
					activeNode(r)
				}
				r.do("SetVoters", `{"voters":%d}`, wanted)
				id := follower(r)[0].(model.NodeID)
				if isController {
					id = controllerID(r)[0].(model.NodeID)
				}
				dryRun := r.do("DemoteNode", `{"node_id":%d,"dry_run":true}`, id)
				answer, err := r.call(r.controller(), "DemoteNode", fmt.Sprintf(`{"node_id":%d}`, id), time.Minute)
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(10 * time.Second) // virtual
				voters := r.controller().control.Voters()
				isUndone := slices.Contains(voters, id)
				if isUndone && hasSpare {
					t.Errorf("the voters are %v, though node 4 could vote for node %d", voters, id)
				}
				for _, said := range []string{dryRun, answer} {
					if strings.Contains(said, "DEMOTION_TEMPORARY") != isUndone {
						t.Errorf("the voters are %v after %s", voters, said)
					}
					if !isUndone && strings.Contains(said, "QUORUM_SMALL") != (len(voters) < 3) {
						t.Errorf("%d voters are left after %s", len(voters), said)
					}
				}
			})
		})
	}
}

// Only the controller reaches the spare broker, which therefore does not pass the gates of a promotion.
func TestUnfitLearnerDoesNotBlockADemotion(t *testing.T) {
	withAdminRig(t, nil, func(t *testing.T, r *adminRig) {
		id, followers := follower(r)[0], r.others(r.controller())
		activeNode(r)
		r.do("SetVoters", `{"voters":3}`)
		for _, n := range followers {
			r.network.Cut(n.host, fourthHost)
		}
		answer, err := r.call(r.controller(), "DemoteNode", fmt.Sprintf(`{"node_id":%d}`, id), time.Minute)
		if err != nil || !strings.Contains(answer, "DEMOTION_TEMPORARY") {
			t.Errorf("got %s, %v", answer, err)
		}
	})
}
