package kafkaops

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// next is a call by a new process.
func (tr *trial) next(goal Goal) (*Result, error) {
	time.Sleep(2 * lag)
	cluster, _ := tr.connect()
	return cluster.Run(tr.t.Context(), goal, Options{})
}

func leave(brokers ...int32) Goal { return Goal{Kind: Decommission, Brokers: brokers} }

func TestNoPlanFillsAnEmptiedBrokerUntilItIsUncordoned(t *testing.T) {
	for _, emptied := range []int32{3, 5} { // Broker 5 has never had a replica.
		tryReleases(t, func(tr *trial) {
			tr.addBroker(4, "r1", 1<<40)
			tr.addBroker(5, "r1", 1<<40)
			file := filepath.Join(tr.t.TempDir(), "plan.json")
			filling := Goal{Kind: Decommission, Brokers: []int32{1}, Receivers: []int32{5}}
			if err := must(tr.cluster.Plan(tr.t.Context(), filling, Options{})).Plan.Save(file); err != nil {
				tr.t.Fatal(err)
			}
			must(tr.next(leave(emptied)))
			tr.cancel()
			if emptied == 5 {
				for _, goal := range []Goal{must(LoadGoal(file)), filling} {
					if _, err := tr.next(goal); !strings.Contains(fmt.Sprint(err), "nothing was changed") {
						tr.t.Fatalf("%s: got %v", goal, err)
					}
				}
			}
			for _, goal := range []Goal{rebalance, leave(1), rebalance} {
				found := fmt.Sprint(must(tr.next(goal)).Plan.Findings)
				if held := tr.heldBy(emptied); len(held) > 0 || !strings.Contains(found, fmt.Sprint("uncordon ", emptied)) {
					tr.t.Fatalf("after %s, broker %d holds %v; the findings are %s", goal, emptied, held, found)
				}
			}
			for _, id := range []int32{1, emptied} {
				if err := tr.cluster.SetCordon(tr.t.Context(), id, false); err != nil {
					tr.t.Fatal(err)
				}
			}
			must(tr.next(rebalance))
			if len(tr.heldBy(emptied)) == 0 || tr.view().hasJournal() {
				tr.t.Errorf("after the uncordon, the partitions are %v", tr.Partitions)
			}
		})
	}
}

func TestTheIdOfAnUnregisteredBrokerIsForgotten(t *testing.T) {
	tryReleases(t, func(tr *trial) {
		must(tr.run())
		tr.setDown(3, true)
		result := must(tr.next(tr.goal))
		if !slices.Equal(result.Unregistered, []int32{3}) || tr.view().hasJournal() {
			tr.t.Errorf("got %+v, and the partitions %v", result.Removal, tr.Partitions)
		}
	})
}

// The journal that remembers broker 3 has a replica on each of the other three.
func TestTheJournalKeepsNoBrokerFromLeaving(t *testing.T) {
	tryReleases(t, func(tr *trial) {
		must(tr.run())
		result, err := tr.next(leave(2))
		if held := slices.Concat(tr.heldBy(2), tr.heldBy(3)); err != nil || !result.SafeToRemove || len(held) > 0 {
			tr.t.Errorf("got %v, and the brokers hold %v", err, held)
		}
	})
}
