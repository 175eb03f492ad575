package realnode

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// These tests are about the simulator itself. Each has a situation in which it could blame a sound cluster.

// onCluster runs a script on a cluster that has formed. The script must not call t.Fatal.
func onCluster(t *testing.T, nodes int, script func(*cluster)) {
	t.Helper()
	r := Play(t, Setup{Seed: 1}, func(s *Stage) {
		c := s.NewCluster("sound", nodes, 0).cluster
		for range nodes {
			c.addMachine(0).start()
		}
		if c.until("form", formBound, c.allReady) {
			script(c)
		}
	})
	if r.Violation != nil {
		t.Fatal(r.Violation)
	}
}

func TestOnlyTheListingOfASweepOwesADeletion(t *testing.T) {
	const name = storedTopics + "id/0/c/stray"
	for prefix, isSweep := range map[string]bool{"topics/id/0/c/": false, "topics/id/0/": true} {
		store := newRemoteStore(&cluster{})
		store.data[name] = nil
		store.unlisted[name] = time.Now()
		listed, err := remoteAccess{store, 1, func() bool { return false }}.List(t.Context(), prefix)
		if isOwed := len(store.unlisted) == 0; err != nil || len(listed) != 1 || isOwed != isSweep {
			t.Errorf("%s: listed %v, %v; the deletion is owed: %t", prefix, listed, err, isOwed)
		}
	}
}

func TestMetadataOfAProcessWithoutPowerDoesNotCount(t *testing.T) {
	onCluster(t, 1, func(c *cluster) {
		m := c.machine(1)
		m.mu.Lock()
		m.process.isDark = true // It runs on, as it does for a moment after a power cut.
		m.mu.Unlock()
		if c.operator.createTopic("late", 1, nil) && m.newestImage().TopicByKafkaName("late") != nil {
			t.Error("the topic counts as committed")
		}
	})
}

func TestMachineThatJoinsDuringAChangeOfAddressesGetsTheNewSeeds(t *testing.T) {
	onCluster(t, 1, func(c *cluster) {
		first := c.machine(1)
		var joined *machine
		end := first.process.end
		first.process.end = func() {
			joined = c.addMachine(0)
			joined.start()
			end()
		}
		changeAddresses(c, fault{})()
		if got := joined.config.SeedNodes; !slices.Equal(got, []string{first.raftAddress()}) {
			t.Errorf("its seed nodes are %v, want %s", got, first.raftAddress())
		}
	})
}

func TestDiskIsReplacedOnlyOnceItsProcessHasStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stopping := &process{ended: make(chan struct{})}
		m := &machine{processes: []*process{stopping}}
		go m.loseDisk()
		synctest.Wait()
		wasEarly := m.config.Join
		close(stopping.ended)
		synctest.Wait()
		if wasEarly || !m.config.Join {
			t.Errorf("replaced before the stop: %t, and after it: %t", wasEarly, m.config.Join)
		}
	})
}

func TestKillForNewAddressesLosesAgesAsAnyKillDoes(t *testing.T) {
	const inOrder = 1 << 16
	younger := func(name string, seed uint64) time.Duration {
		f := fault{kind: &kind{name: name}, length: time.Minute, seed: seed}
		a := &ageing{load: &load{cluster: &cluster{plan: plan{faults: []fault{f}}}}}
		_, tolerance := a.tolerance()
		return tolerance
	}
	if got, want := younger("new-addresses", 0), younger("kill", 0); got != want {
		t.Errorf("after a kill the tolerance is %v, want %v", got, want)
	}
	if got := younger("new-addresses", inOrder); got != ageSlack {
		t.Errorf("after an orderly stop the tolerance is %v, want %v", got, ageSlack)
	}
}

func TestCompactedReplicasAreComparedWithoutAbortedRecords(t *testing.T) {
	for _, commits := range []bool{true, false} {
		log, _, err := segment.Open(segment.Config{FS: vfs.NewMemory(), Dir: "/table", Now: time.Now})
		if err != nil {
			t.Fatal(err)
		}
		options := record.BuildOptions{Transactional: true, Producer: &record.Producer{ID: 7}}
		for _, batch := range []record.Checked{
			record.BuildChecked(options, record.Rec{Key: []byte("key"), Value: []byte("value")}),
			record.BuildMarker(record.Marker{Producer: 7, Commit: commits}, 0),
		} {
			if _, _, err := log.AppendLeader(batch, 0); err != nil {
				t.Fatal(err)
			}
		}
		// An empty table has the checksum 0.
		if sum, err := tableCRC(log, 0, log.LogEnd()); err != nil || (sum != 0) != commits {
			t.Errorf("committed: %t; got the checksum %x, %v", commits, sum, err)
		}
	}
}

func TestBackupMayLackOnlyTopicsThatTheOperatorHasDeleted(t *testing.T) {
	onCluster(t, 1, func(c *cluster) {
		c.operator.createTopic("gone", 1, nil)
		c.operator.deleteTopic("gone")
		for leftOut, want := range map[string]bool{
			"topic /default/gone, which was deleted": true,
			"topic /default/kept, which was deleted": false,
			"topic /default/gone":                    false,
		} {
			if got := c.operator.explains(leftOut); got != want {
				t.Errorf("%s: excused: %t, want %t", leftOut, got, want)
			}
		}
	})
}

func TestNodeThatKnowsAnEarlierStandbyIsWaitedFor(t *testing.T) {
	onCluster(t, 3, func(c *cluster) {
		s, lagging := &standby{to: c}, c.machine(3)
		c.operator.createReplicated(standbyTopic, 1, 1, nil)
		c.until("spread the topic", healBound, func() string {
			if lagging.running().Image().TopicByKafkaName(standbyTopic) == nil {
				return "the third node lacks it"
			}
			return ""
		})
		heal := cutOff(c, fault{target: lagging.number})
		c.operator.deleteTopic(standbyTopic)
		c.operator.createReplicated(standbyTopic, 1, 1, nil)
		if s.unknownTo() == "" {
			t.Error("the node with the earlier topic id is not named")
		}
		heal()
		c.until("have all nodes know the standby", healBound, s.unknownTo)
	})
}

func TestStopThatProlongsACrashLosesAgesToo(t *testing.T) {
	younger := func(faults ...fault) time.Duration {
		_, tolerance := (&ageing{load: &load{cluster: &cluster{plan: plan{faults: faults}}}}).tolerance()
		return tolerance
	}
	during := func(name string, from, to time.Duration) fault {
		return fault{kind: &kind{name: name}, at: from * time.Second, length: (to - from) * time.Second, target: 1}
	}
	crash, elsewhere := during("power", 10, 20), during("stop", 15, 50)
	elsewhere.target = 2
	for _, c := range []struct {
		stops []fault
		more  time.Duration
	}{
		{[]fault{during("stop", 12, 18), during("stop", 21, 30), during("stop", 1, 9)}, 0},
		{[]fault{during("stop", 15, 50)}, 30 * time.Second},
		{[]fault{elsewhere}, 0},
		{[]fault{elsewhere, during("power-all", 10, 20)}, 40*time.Second + ageSlack},
		{[]fault{during("stop", 45, 60), during("stop", 15, 50)}, 40 * time.Second},
	} {
		if got := younger(append(c.stops, crash)...) - younger(crash); got != c.more {
			t.Errorf("%v add %v to the tolerance, want %v", c.stops, got, c.more)
		}
	}
}

func TestUnsureHeadMayNameAManifestThatANewerOneHasReplaced(t *testing.T) {
	const prefix = storedTopics + "id/0/"
	head := &metadata.Head{Generation: 6, Manifest: "m/000000000006-3-x", Unsure: true}
	listing := func(chunk string) []byte {
		return []byte(`ISTM{"start":5,"chunks":[{"name":"` + chunk + `","start":0,"end":9,"bytes":3}]}....`)
	}
	whole, broken := listing("c/whole"), listing("c/gone")
	for _, c := range []struct {
		store      string
		objects    map[string][]byte
		isReplaced bool
	}{
		{"a newer manifest", map[string][]byte{prefix + "m/000000000007-3-y": whole}, true},
		{"a rival", map[string][]byte{prefix + "m/000000000006-3-y": whole}, false},
		{"another partition's", map[string][]byte{storedTopics + "id/1/m/000000000007-3-y": whole}, false},
		{"a newer one that lacks a chunk", map[string][]byte{prefix + "m/000000000007-3-y": broken}, false},
		{"a newest one that lacks a chunk", map[string][]byte{
			prefix + "m/000000000007-9-y": whole, prefix + "m/000000000007-10-y": broken,
		}, false},
	} {
		c.objects[prefix+"c/whole"] = []byte("abc")
		if got := isOutrun(c.objects, prefix, head); got != c.isReplaced {
			t.Errorf("with %s in the store: %t, want %t", c.store, got, c.isReplaced)
		}
		if isOutrun(c.objects, prefix, &metadata.Head{Generation: head.Generation, Manifest: head.Manifest}) {
			t.Errorf("with %s in the store, a head that is sure needs no manifest", c.store)
		}
	}
}

func TestCutReplicaWaitsForAMemberThatOnlyTheControllerReaches(t *testing.T) {
	onCluster(t, 3, func(c *cluster) {
		machines := c.all()
		cut, longer := machines[0], machines[1]
		cutID, _ := cut.running().Self()
		longerID, _ := longer.running().Self()
		im, p := c.image(), &metadata.Partition{ISR: []model.NodeID{longerID}, Eligible: []model.NodeID{cutID}}
		const withoutLonger = 0b101
		if hasAbsentMember(im, p, cut, machines, withoutLonger) {
			t.Error("a member that the cut replica reaches counts as absent")
		}
		defer c.cutLinks([][2]*machine{{cut, longer}})()
		if !hasAbsentMember(im, p, cut, machines, withoutLonger) {
			t.Error("a member that the cut replica cannot copy from counts as present")
		}
	})
}

func TestLearnerDoesNotLetAVoterGoWhereADiskIsLost(t *testing.T) {
	onCluster(t, 3, func(c *cluster) {
		o := c.operator
		o.members = 3
		c.plan.faults = []fault{{kind: &kind{name: "disk-lost"}}}
		joinByToken(c, fault{})
		if !c.until("have the learner join", formBound, c.allReady) {
			return
		}
		if !o.leave() || o.mayDemote(true) {
			t.Error("of three voters and a learner, one may leave, but no voter may be demoted")
		}
		if !o.try(promote, o.nodeID(c.machine(4))) || !o.mayDemote(true) {
			t.Error("one of four voters may not be demoted")
		}
	})
}
