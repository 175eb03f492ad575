package kafkaops

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/runfile"
)

// slow has copies that take a minute under its throttle.
func (tr *trial) slow() Options {
	for i := range tr.Partitions {
		tr.Partitions[i].Bytes = 60 * mib
	}
	return Options{Throttle: mib}
}

// after has something happen to the model while a call runs.
func (tr *trial) after(d time.Duration, happen func()) {
	time.AfterFunc(d, func() {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		tr.change()
		tr.tampered = time.Now()
		happen()
	})
}

func (tr *trial) deleteLists() {
	for _, configs := range []map[configKey]string{tr.configs, tr.former} {
		maps.DeleteFunc(configs, func(key configKey, _ string) bool { return key.isList() && key.Topic != JournalTopic })
	}
}

func TestAThrottleThatIsTakenAwayIsSetAgainOrEndsTheCall(t *testing.T) {
	for losses, isStopped := range map[int]bool{1: false, lossesMax + 1: true} {
		try(t, decommission, func(tr *trial) {
			options := tr.slow()
			tr.deleteLists()
			for i := range losses {
				tr.after(time.Duration(i+1)*5*time.Second, tr.deleteLists)
			}
			tr.after(7*time.Second, func() {
				if ids := tr.unthrottled(); len(ids) > 0 || len(tr.moving) == 0 {
					t.Errorf("2 s after the loss, %d move, and %v have no throttle", len(tr.moving), ids)
				}
			})
			result, err := tr.cluster.Run(tr.t.Context(), tr.goal, options)
			if client.IsReason(err, reasonConflict) != isStopped ||
				!strings.Contains(fmt.Sprint(result.Findings), "was set again") {
				t.Errorf("after %d losses: got %v and %v", losses, err, result.Findings)
			}
			tr.expectClean()
		})
	}
}

func TestARateThatSomebodyLowersStays(t *testing.T) {
	try(t, rebalance, func(tr *trial) {
		key, options := configKey{brokerResource(3), followerRate}, tr.slow()
		tr.after(5*time.Second, func() { tr.configs[key], tr.former[key] = "900000", "900000" })
		tr.after(20*time.Second, func() {
			if tr.configs[key] != "900000" {
				t.Errorf("it is %s again", tr.configs[key])
			}
		})
		must(tr.cluster.Run(tr.t.Context(), tr.goal, options))
		tr.expectClean()
	})
}

func TestTheRateChangesWhileItRuns(t *testing.T) {
	try(t, decommission, func(tr *trial) {
		other, _ := tr.connect()
		if _, err := other.SetThrottle(tr.t.Context(), mib); !client.IsReason(err, "OPERATION_NOT_FOUND") {
			t.Errorf("without an operation: %v", err)
		}
		time.AfterFunc(5*time.Second, func() {
			status, err := other.SetThrottle(tr.t.Context(), 10*mib)
			if err != nil || !strings.HasSuffix(status.Command(), "--throttle 10MiB") {
				t.Errorf("got %q, %v", status.Command(), err)
			}
		})
		began := time.Now()
		must(tr.cluster.Run(tr.t.Context(), tr.goal, tr.slow()))
		if took := time.Since(began); took > 50*time.Second || tr.rates[len(tr.rates)-1] != fmt.Sprint(10*mib) {
			t.Errorf("it took %s, at the rates %v", took, tr.rates)
		}
		tr.expectClean()
	})
}

func TestACopyGoesToTheDiskThatHasRoomAndIsCancelledIfThatFills(t *testing.T) {
	for _, fills := range []bool{false, true} {
		try(t, decommission, func(tr *trial) {
			options := tr.slow()
			full, free := &disk{path: "/a", total: 1000 * mib}, &disk{path: "/b", total: 1000 * mib}
			tr.disks[1] = []*disk{free}
			tr.place()
			// Kafka would choose the one without partitions. Broker 1 is the only other one in the rack of broker 3.
			tr.disks[1], full.others = []*disk{full, free}, 840*mib
			if fills {
				tr.after(5*time.Second, func() { free.others = 880*mib - tr.used(free) })
			}
			_, err := tr.cluster.Run(tr.t.Context(), tr.goal, options)
			if client.IsReason(err, reasonPlacement) != fills || tr.used(full) != full.others || tr.used(free) > 900*mib {
				t.Errorf("it fills: %t; got %v, and %d and %d MiB", fills, err, tr.used(full)/mib, tr.used(free)/mib)
			}
			tr.expectClean()
		})
	}
}

func TestAFailedDiskIsNamed(t *testing.T) {
	try(t, decommission, func(tr *trial) {
		tr.disks[2] = append(tr.disks[2], &disk{path: "/broken", isFailed: true})
		result, err := tr.run()
		if !strings.Contains(fmt.Sprint(err), "/broken has failed") ||
			!strings.Contains(fmt.Sprint(result.Plan.Findings), "/broken") {
			t.Errorf("got %v and %v", err, result.Plan.Findings)
		}
	})
}

func TestOneTopicDoesNotBlockTheOthers(t *testing.T) {
	for want, spoil := range map[string]func(*trial){
		"no leader from which to copy its replica of z-0": func(tr *trial) { tr.setDown(3, true) },
		"POLICY_VIOLATION": func(tr *trial) { tr.guarded = []resource{{Topic: "z"}} },
	} {
		try(t, decommission, func(tr *trial) {
			tr.addPartition(first("z"), []int32{3}, 100)
			spoil(tr)
			time.Sleep(lag)
			_, err := tr.run()
			if !strings.Contains(fmt.Sprint(err), want) || !slices.Equal(tr.heldBy(3), []string{"z-0"}) {
				t.Errorf("got %v, and broker 3 holds %v; expected %s", err, tr.heldBy(3), want)
			}
		})
	}
}

func TestATopicThatIsMadeAgainGetsNothingOfTheOldOne(t *testing.T) {
	try(t, decommission, func(tr *trial) {
		options, key := tr.slow(), configKey{resource{Topic: "a"}, followerReplicas}
		tr.after(5*time.Second, func() {
			tr.dropTopic("a")
			tr.addPartition(first("a"), []int32{0, 1}, 0)
			maps.DeleteFunc(tr.former, func(key configKey, _ string) bool { return key.Topic == "a" })
			tr.configs[key], tr.former[key] = "0:1", "0:1"
		})
		must(tr.cluster.Run(tr.t.Context(), tr.goal, options))
		tr.expectClean()
	})
}

func TestAMoveThatCannotBeCancelledKeepsItsThrottle(t *testing.T) {
	try(t, decommission, func(tr *trial) {
		tr.addPartition(first("z"), []int32{3}, 0)
		ctx, interrupt := context.WithCancel(tr.t.Context())
		tr.after(5*time.Second, func() { tr.setDown(3, true) })
		time.AfterFunc(6*time.Second, interrupt)
		result, _ := tr.cluster.Run(ctx, tr.goal, tr.slow())
		if len(tr.moving) != 1 || len(tr.unthrottled()) > 0 ||
			!strings.Contains(fmt.Sprint(result.Findings), "cannot be cancelled") {
			t.Errorf("%d move, and the findings are %v", len(tr.moving), result.Findings)
		}
		tr.setDown(3, false)
		time.Sleep(lag)
		tr.cancel()
		tr.expectClean()
	})
}

func TestTheJournalIsSpreadOverTheRacksAndOutlastsItsBrokers(t *testing.T) {
	try(t, rebalance, func(tr *trial) {
		for i, rack := range []string{"x", "x", "x", "y"} {
			tr.Brokers[i].Rack = rack
		}
		var on []int32
		tr.after(5*time.Second, func() {
			on = find(tr.Partitions, first(JournalTopic)).Replicas
			_ = tr.kill()
			tr.setDown(on[1], true)
			tr.setDown(on[2], true)
		})
		_, _ = tr.cluster.Run(tr.t.Context(), tr.goal, tr.slow())
		cluster, _ := tr.connect()
		_, err := cluster.Cancel(tr.t.Context(), nil)
		if !slices.Contains(on, 3) || len(tr.moving) > 0 || !client.IsReason(err, reasonUnreachable) {
			t.Errorf("it is on %v; after cancel %d move: %v", on, len(tr.moving), err)
		}
	})
}

func TestACallWhoseJournalIsDeletedPutsEverythingBack(t *testing.T) {
	try(t, decommission, func(tr *trial) {
		tr.after(5*time.Second, func() { tr.dropTopic(JournalTopic) })
		if _, err := tr.cluster.Run(tr.t.Context(), tr.goal, tr.slow()); !errors.Is(err, errJournalLost) {
			t.Errorf("got %v", err)
		}
		tr.expectClean()
	})
}

// The entry is one of the first release, killed with one move under way and one not started. Its cordon was refused.
func TestAJournalOfTheFirstReleaseIsContinuedOrCancelled(t *testing.T) {
	const record = `{"format":1,"offset":0,"writer":"old","state":{"goal":{"kind":"decommission","broker_ids":[3]},` +
		`"call":{"throttle":1000,"batch":2,"prove":false},"batch":[{"topic":"a","partition":0,"from":[3,0],"to":[1,0]},` +
		`{"topic":"a","partition":1,"from":[2,3],"to":[2,1]}],"settings":[` +
		`{"broker":3,"name":"cordoned.log.dirs","former":null,"ours":["*"]},` +
		`{"topic":"a","name":"leader.replication.throttled.replicas","former":"0:1,1:2","ours":["0:1,1:2,0:3,0:0,1:3"]},` +
		`{"topic":"a","name":"follower.replication.throttled.replicas","former":null,"ours":["0:1,1:1"]},` +
		`{"broker":1,"name":"leader.replication.throttled.rate","former":"777","ours":["1000"]}]}}`
	for _, goesOn := range []bool{true, false} {
		try(t, decommission, func(tr *trial) {
			a := resource{Topic: "a"}
			tr.metadataVersion, tr.copyLooks, tr.tampered = 41, 30, time.Now()
			tr.former[configKey{a, leaderReplicas}] = "0:1,1:2"
			tr.configs[configKey{a, leaderReplicas}], tr.configs[configKey{a, followerReplicas}] = "0:1,1:2,0:3,0:0,1:3", "0:1,1:1"
			tr.configs[configKey{brokerResource(1), leaderRate}] = "1000"
			tr.addPartition(first(JournalTopic), []int32{0, 1, 2}, 0)
			tr.journal = [][]byte{[]byte(record)}
			tr.startMove(first("a"), []int32{1, 0})
			time.Sleep(lag)
			if !goesOn {
				tr.cancel()
			} else if result, err := tr.run(); err != nil || !result.Resumed || !result.SafeToRemove || result.Moved != 4 {
				t.Errorf("got %+v, %v", result, err)
			}
			tr.expectClean()
		})
	}
}

func TestAProofThatHasNotPassedStaysUntilItIsOverridden(t *testing.T) {
	for _, ending := range []string{"PROOF_FAILED", "PROOF_INCONCLUSIVE", "killed"} {
		try(t, decommission, func(tr *trial) {
			prover, want := &fakeProver{verdict: runfile.Inconclusive}, ending
			switch ending {
			case "PROOF_FAILED":
				prover.verdict = runfile.Fail
			case "killed":
				prover.atEnd, want = func() { _ = tr.kill() }, "PROOF_INCONCLUSIVE"
			}
			_, _ = tr.cluster.Run(tr.t.Context(), tr.goal, Options{Prover: prover})
			tr.cancel()
			tr.setDown(3, true)
			time.Sleep(lag)
			cluster, _ := tr.connect()
			for _, options := range []Options{{}, {Prover: &fakeProver{verdict: runfile.Pass}}} {
				result, err := cluster.Run(tr.t.Context(), tr.goal, options)
				if !client.IsReason(err, want) || result.SafeToRemove || len(tr.Brokers) != 4 {
					t.Errorf("%s: got %+v, %v", ending, result.Removal, err)
				}
			}
			if must(cluster.Plan(tr.t.Context(), tr.goal, Options{})).SafeToRemove ||
				len(must(cluster.Status(tr.t.Context())).Unproven) != 1 {
				t.Errorf("%s: the plan or the status hides it", ending)
			}
			must(cluster.OverrideProofs(tr.t.Context()))
			if result, err := cluster.Run(tr.t.Context(), tr.goal, Options{}); err != nil || len(result.Unregistered) != 1 {
				t.Errorf("%s, overridden: got %+v, %v", ending, result.Removal, err)
			}
			tr.expectClean()
		})
	}
}

func TestAStallIsBlamedOnItsCause(t *testing.T) {
	for want, spoil := range map[string]func(*trial){
		"raise it with `ister kafka throttle`": func(tr *trial) { tr.written = 2 * mib },
		"broker 1 fetches nothing":             func(tr *trial) { tr.unfetched = []int32{1} },
		"has not joined its ISR":               func(tr *trial) { tr.copyLooks = 1 << 30 },
		"cannot be followed": func(tr *trial) {
			tr.after(10*time.Second, func() { tr.silent, tr.unfetched = []int32{1}, []int32{1} })
		},
	} {
		try(t, decommission, func(tr *trial) {
			ctx, cancel := context.WithTimeout(tr.t.Context(), 140*time.Second)
			defer cancel()
			var last string
			options := tr.slow()
			options.Window, options.Tell = 1, func(line string) { last = line }
			spoil(tr)
			if _, _ = tr.cluster.Run(ctx, tr.goal, options); !strings.Contains(last, want) {
				t.Errorf("got %q, expected %q", last, want)
			}
		})
	}
}

func TestAdviceComesFromTheError(t *testing.T) {
	for err, want := range map[error]string{
		&net.OpError{Op: "dial", Err: errors.New("refused")}: "advertised.listeners",
		&net.DNSError{Name: "kafka-1"}:                       "check the name",
		&tls.CertificateVerificationError{Err: io.EOF}:       "truststore",
		fmt.Errorf("%w", tls.RecordHeaderError{}):            "security.protocol",
		kerr.NotController:                                   "quorum",
		kerr.NotEnoughReplicas:                               "start the brokers",
		errNoAnswer:                                          "frozen",
		io.EOF:                                               "closed the connection",
		errors.New("anything"):                               "see the logs",
	} {
		advice := client.AsRefusal(Worded(fmt.Errorf("ask: %w", err))).Advice
		if !strings.Contains(advice, want) || strings.Contains(advice, "security.protocol") != (want == "security.protocol") {
			t.Errorf("for %T: got %q, expected %q", err, advice, want)
		}
	}
}

// An HTTP server waits for the end of a line, and other servers answer in their own protocol.
func TestAdviceFitsAPortThatIsNotKafkas(t *testing.T) {
	for _, err := range []error{errNoAnswer, errors.New("invalid large response size"), tls.RecordHeaderError{}} {
		if advice := client.AsRefusal(Worded(err)).Advice; !strings.Contains(advice, "Kafka port") {
			t.Errorf("for %q: got %q, expected advice to check the port", err, advice)
		}
	}
}
