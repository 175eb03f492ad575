package broker

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/setups/porttest"
)

// Each of these has a cluster of its own.
func TestTieringAcrossStarts(t *testing.T) {
	t.Parallel()
	runClusters(t, map[string]func(*testing.T){
		"a restart keeps the earliest offset":       restartKeepsTheEarliestOffset,
		"a recovered topic keeps what is stored":    recoveredTopicKeepsTheStore,
		"a recovered cluster finds newer manifests": recoveredClusterFindsManifests,
		"a restored volume finds newer manifests":   restoredVolumeFindsManifests,
		"a deposed leader's manifest is ignored":    deposedManifestReplacesNoRecord,
		"a wrong store is refused":                  wrongStoreIsRefused,
		"a cluster gets a store":                    clusterGetsAStore,
	})
}

// https://github.com/apache/kafka/pull/14301
func restartKeepsTheEarliestOffset(t *testing.T) {
	c := newTierCluster(t, 1, nil)
	node := c.nodes[0]
	p := c.tiered("restarted")
	p.offload(40)
	p.deleteBefore(5)
	for _, end := range []func(){func() { node.stop(t) }, node.kill} {
		p.write(30) // The node ends among uploads.
		end()
		node.start(t)
		node.ready(t)
		p.expectOffset(listEarliest, 5)
		p.expectFrom(5)
	}
	p.offload(1)
	p.expectFrom(5)
}

// The only replica that is left ends before the store does. https://github.com/apache/kafka/pull/14787
func recoveredTopicKeepsTheStore(t *testing.T) {
	c := newTierCluster(t, 3, nil)
	p := c.create(&adminv1.CreateTopicRequest{Name: "short", Partitions: 1, ReplicationFactor: 2},
		append(slices.Clone(tieredSettings), "min.insync.replicas", "1")...)
	p.write(10)
	replicas := c.replicas(p.name)
	leader, short := c.nodes[c.nodeOf(replicas[0])], c.nodes[c.nodeOf(replicas[1])]
	p.moveTo(leader)
	short.stop(t)
	p.offload(60)
	leader.stop(t)
	short.start(t)
	short.ready(t)
	request := &adminv1.RecoverTopicRequest{Name: p.name, AcceptDataLoss: true}
	eventually(t, "the short replica leads", func() bool {
		_, _ = c.admin.Topics.RecoverTopic(c.context(), request) // It is refused until the loss is seen.
		return c.leader(p.name) == slices.Index(c.nodes, short)
	})
	p.goOnAfterLoss(70)

	leader.start(t) // Its last records have other values now.
	leader.ready(t)
	c.inSync([]string{p.name})
	p.moveTo(leader)
	p.expectAll()
}

// goOnAfterLoss checks a partition that may have lost the records that were only local: those in the store stay, and
// their offsets are not given out again.
func (p *tieredTopic) goOnAfterLoss(stored int64) {
	p.t.Helper()
	p.producer.Close()
	p.producer = p.newProducer()
	want := p.want
	p.want = nil
	first := p.write(1) - 1
	if first < stored {
		p.t.Fatalf("offset %d is given out again, though the store has the offsets below %d", first, stored)
	}
	p.want = append(slices.DeleteFunc(want, func(r *kgo.Record) bool { return r.Offset >= first }), p.want...)
	p.offload(30)
	p.expectAll()
}

// The survivor was away while the others uploaded, and deleted the manifest that its metadata name.
func recoveredClusterFindsManifests(t *testing.T) {
	c := newTierCluster(t, 3, nil)
	p := c.tiered("behind")
	p.offload(30)
	survivor := c.nodes[0]
	old := c.image().Head(p.id).Manifest
	survivor.kill()
	stored := p.offload(60)
	eventually(t, "the old manifest is deleted", func() bool { return len(p.objects(old)) == 0 })
	c.nodes[1].kill()
	c.nodes[2].kill()

	survivor.start(t)
	alone := tierCluster{&testCluster{t: t, nodes: c.nodes[:1]}, c.store}
	alone.finish()
	var plan *adminv1.RecoverClusterResponse
	var err error
	eventually(t, "the loss is seen", func() bool {
		plan, err = alone.admin.Cluster.RecoverCluster(c.context(), &adminv1.RecoverClusterRequest{DryRun: true})
		return err == nil && len(plan.Lost) == 2
	})
	request := &adminv1.RecoverClusterRequest{Confirmation: plan.Confirmation, AcceptDataLoss: true}
	_, err = alone.admin.Cluster.RecoverCluster(c.context(), request)
	c.mustNot(err)
	survivor.ready(t)
	p.tierCluster = alone
	p.set("min.insync.replicas", "1")
	alone.awaitImages("the survivor leads", func(im *metadata.Image) bool {
		return int32(im.Partition(p.id).Leader) == survivor.id()
	})
	p.goOnAfterLoss(stored)
}

// The data directory goes back to a volume snapshot, and the metadata with it. The store does not.
func restoredVolumeFindsManifests(t *testing.T) {
	c := newTierCluster(t, 1, nil)
	node, snapshot := c.nodes[0], t.TempDir()
	dir := node.config.DataDir
	p := c.tiered("rolled-back")
	p.offload(30)
	node.stop(t)
	old := p.objects("m/*")
	c.mustNot(os.CopyFS(snapshot, os.DirFS(dir)))
	node.start(t)
	node.ready(t)
	stored := p.offload(60)
	p.awaitGone(old)
	node.kill()

	c.mustNot(errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(snapshot)),
		os.WriteFile(filepath.Join(dir, "restored"), nil, 0o600)))
	node.start(t)
	node.ready(t)
	p.goOnAfterLoss(stored)
}

// A leader uploads a manifest and never commits it. The partition loses those records, and a later leader gives their
// offsets to other records. Then the head is searched for. A snapshot stands in for the unclean election.
func deposedManifestReplacesNoRecord(t *testing.T) {
	c := newTierCluster(t, 1, nil)
	p := c.tiered("deposed")
	p.offload(30)
	refuses, _ := always("put", storeRefuses)
	p.fail(refuses)
	restore := c.snapshot()
	kept, before := slices.Clone(p.want), p.objects("*/*")
	p.write(60)
	losesAnswer, _ := always("put", storeLosesAnswer)
	c.store.rules.Store("/m/", losesAnswer)
	p.heal()
	isNew := func(path string) bool { return !slices.Contains(before, path) }
	eventually(t, "a manifest is uploaded", func() bool { return slices.ContainsFunc(p.objects("m/0*"), isNew) })
	stale := map[string][]byte{}
	c.restart(func() {
		c.store.rules.Delete("/m/")
		p.fail(refuses)
		for _, path := range p.objects("*/*") {
			if isNew(path) {
				data, err := os.ReadFile(path)
				c.mustNot(errors.Join(err, os.Remove(path)))
				stale[path] = data
			}
		}
	})
	restore()
	c.restart(func() {}) // The deposed leader's epoch was the first after the snapshot.
	p.producer.Close()
	p.want, p.producer = kept, p.newProducer()
	p.write(60)

	c.restart(func() {
		for path, data := range stale {
			c.mustNot(os.WriteFile(path, data, 0o600))
		}
		c.mustNot(os.WriteFile(filepath.Join(c.nodes[0].config.DataDir, "restored"), nil, 0o600))
	})
	p.heal()
	p.offload(1)
	p.expectAll()
}

// expectRefusedStart starts a node that must end by itself, and say why. A node goes on when the others are too slow to
// say whether they reach the store, so it is started again then.
func expectRefusedStart(t *testing.T, config Config, says string) {
	t.Helper()
	var err error
	eventually(t, "the node ends", func() bool {
		var b *Broker
		if b, err = New(config, Options{}); err == nil {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			err = b.Wait(ctx)
			b.Kill()
		}
		return err != nil && ExitStatus(err) != ExitAddressInUse
	})
	if !strings.Contains(err.Error(), says) {
		t.Errorf("the node ended with %v, want %q", err, says)
	}
}

func wrongStoreIsRefused(t *testing.T) {
	c := newTierCluster(t, 1, nil)
	p := c.tiered("owned")
	p.offload(20)
	other := testConfig(t, t.TempDir(), 1, porttest.Addresses(t, 3), pairs("remote-store", c.store.dir))
	expectRefusedStart(t, other, "another cluster")
	p.expectAll()

	// The directory of a joining node is not the one that the others have.
	token, err := c.admin.Cluster.CreateJoinToken(c.context(), &adminv1.CreateJoinTokenRequest{})
	c.mustNot(err)
	file := t.TempDir() + "/token"
	c.mustNot(os.WriteFile(file, []byte(token.Token), 0o600))
	joiner := testConfig(t, t.TempDir(), 2, porttest.Addresses(t, 3), pairs("remote-store", t.TempDir(),
		"seed-nodes", c.nodes[0].config.RaftAddr, "auto-join", "true", "join-token-file", file))
	expectRefusedStart(t, joiner, "not the store that the cluster uses")
}

// A cluster gets its store at a restart. Then a setting of the brokers decides for new topics.
func clusterGetsAStore(t *testing.T) {
	c := newTierCluster(t, 1, map[string]string{"remote-store": ""})
	node := c.nodes[0]
	old := c.create(&adminv1.CreateTopicRequest{Name: "old", Partitions: 1})
	err := old.alter("remote.storage.enable", "true")
	if !errors.Is(err, kerr.InvalidConfig) || !strings.Contains(err.Error(), "--remote-store") {
		t.Errorf("tiered without a store: %v", err)
	}
	node.stop(t)
	node.config.RemoteStore = c.store.dir
	node.start(t)
	node.ready(t)
	c.awaitStore()

	c.configureBrokers(0, pairs("log.remote.storage.enable", "true", "log.local.retention.bytes", "1"))
	p := c.create(&adminv1.CreateTopicRequest{Name: "new", Partitions: 1})
	c.create(&adminv1.CreateTopicRequest{Name: "compacted", Partitions: 1}, "cleanup.policy", "compact")
	c.create(&adminv1.CreateTopicRequest{Name: "local", Partitions: 1}, "remote.storage.enable", "false")
	p.offload(30)
	c.setPosition("readers", p.name, 1, "")
	c.configureBrokers(0, pairs("log.remote.storage.enable", "false"))
	for _, name := range []string{"old", "new", "compacted", "local", "__consumer_offsets"} {
		if got := c.image().TopicByKafkaName(name).Tiered(); got != (name == "new") {
			t.Errorf("topic %s is tiered: %v", name, got)
		}
	}

	// The cluster knows the location from now on.
	node.stop(t)
	node.config.RemoteStore = ""
	node.start(t)
	node.ready(t)
	p.expectAll()
}
