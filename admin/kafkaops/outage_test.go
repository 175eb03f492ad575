package kafkaops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/admin/client"
)

// tryReleases runs a decommission on each release of Kafka.
func tryReleases(t *testing.T, body func(*trial)) {
	for _, r := range releases {
		t.Run(r.name, func(t *testing.T) {
			try(t, decommission, func(tr *trial) {
				tr.release = r
				body(tr)
			})
		})
	}
}

func TestABrokerThatDiesWithTheOnlyReplicaGetsItsConfigsBack(t *testing.T) {
	repeat := func(tr *trial) { must(tr.run()) }
	for _, end := range []func(*trial){(*trial).cancel, repeat} {
		tryReleases(t, func(tr *trial) {
			tr.addPartition(first("z"), []int32{3}, 0)
			tr.after(5*time.Second, func() { tr.setDown(3, true) })
			if _, err := tr.cluster.Run(tr.t.Context(), tr.goal, tr.slow()); err == nil {
				tr.t.Fatal("it has succeeded")
			}
			tr.setDown(3, false)
			time.Sleep(lag)
			end(tr)
			tr.expectClean()
		})
	}
}

func TestAMoveThatWaitsForABrokerThatIsDownIsGivenUp(t *testing.T) {
	tryReleases(t, func(tr *trial) {
		tr.setDown(2, true)
		time.Sleep(lag)
		ctx, cancel := context.WithTimeout(tr.t.Context(), 10*time.Minute)
		defer cancel()
		options := tr.slow()
		options.Batch = 1
		tr.addBroker(4, "r1", 1<<40)
		began := time.Now()
		_, err := tr.cluster.Run(ctx, tr.goal, options)
		if ctx.Err() != nil || tr.needsWholeISR() && !strings.Contains(fmt.Sprint(err), "broker 2") {
			tr.t.Fatalf("after %s: %v", time.Since(began), err)
		}
		// Two moves keep a replica on broker 2. What the first has shown spares the copy of the second.
		if took := time.Since(began); tr.needsWholeISR() && took > 4*time.Minute {
			tr.t.Errorf("it took %s", took)
		}
		if held := tr.heldBy(3); len(held) > 2 {
			tr.t.Errorf("the other moves were held up: broker 3 has %v", held)
		}
		tr.expectClean()
	})
}

func TestAMoveThatWaitsForASilentBrokerIsGivenUp(t *testing.T) {
	tryReleases(t, func(tr *trial) {
		tr.place()
		tr.after(time.Second, func() {
			tr.setFailed(tr.disks[2][0], true)
			tr.silent = []int32{2}
		})
		tr.addBroker(4, "r1", 1<<40)
		options := tr.slow()
		ctx, cancel := context.WithTimeout(tr.t.Context(), 10*time.Minute)
		defer cancel()
		_, err := tr.cluster.Run(ctx, tr.goal, options)
		if ctx.Err() != nil || !strings.Contains(fmt.Sprint(err), "broker 2") {
			tr.t.Fatalf("got %v", err)
		}
		tr.expectClean()
	})
}

func TestAMoveOfAnotherToolThatCannotEndIsNotWaitedFor(t *testing.T) {
	for _, isDown := range []bool{false, true} {
		tryReleases(t, func(tr *trial) {
			tr.startMove(partitionID{Topic: "c", Index: 1}, []int32{0, 3}).isForeign = true
			tr.setDown(3, isDown)
			time.Sleep(lag)
			_, err := tr.run()
			r := client.AsRefusal(err)
			if r == nil || strings.Contains(r.Advice, "--cancel") != isDown || strings.Contains(r.Message, "broker 3") != isDown {
				tr.t.Errorf("down %t: got %+v", isDown, r)
			}
		})
	}
}

func TestADecommissionWarnsThatNewTopicsMayLandOnABrokerWithoutACordon(t *testing.T) {
	tryReleases(t, func(tr *trial) {
		result := must(tr.run())
		found := slices.Concat(result.Plan.Findings, result.Findings)
		isWarned := slices.ContainsFunc(found, func(f Finding) bool {
			return f.Object == "broker 3" && strings.Contains(f.Remedy, "before you make topics")
		})
		if isWarned == tr.isCordoned(3) {
			tr.t.Errorf("the findings are %v", found)
		}
	})
}

func TestABrokerThatIsNotRegisteredIsNotCalledSafe(t *testing.T) {
	tryReleases(t, func(tr *trial) {
		result, err := tr.cluster.Run(tr.t.Context(), Goal{Kind: Decommission, Brokers: []int32{33}}, Options{})
		if !client.IsReason(err, "NODE_NOT_FOUND") || result != nil && result.Removal != nil && result.SafeToRemove {
			tr.t.Errorf("got %+v, %v", result, err)
		}
	})
}

func TestASlowdownDoesNotStarveACopy(t *testing.T) {
	for _, written := range []int64{mib / 16, mib / 8, mib / 5} {
		try(t, decommission, func(tr *trial) {
			options := tr.slow()
			options.Window, options.Suffers = 1, func() bool { return true }
			options.Tell = func(line string) {
				if strings.Contains(line, "does not gain") {
					t.Errorf("at %d B/s: %s", written, line)
				}
			}
			tr.written = written
			for i := range tr.Partitions {
				tr.Partitions[i].Bytes = 10 * mib
			}
			ctx, cancel := context.WithTimeout(tr.t.Context(), 5*time.Minute)
			defer cancel()
			if _, err := tr.cluster.Run(ctx, tr.goal, options); err != nil {
				t.Errorf("at %d B/s: %v", written, err)
			}
		})
	}
}
