package broker

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
)

// Each of these has a cluster of its own.
func TestLastCopiesOutlastFaultsOfTheStore(t *testing.T) {
	t.Parallel()
	runClusters(t, map[string]func(*testing.T){
		"a restore without manifests":  restoreWithoutManifests,
		"a move without the store":     moveWithoutTheStore,
		"an archived partition":        archivedPartition,
		"a takeover at level 3":        takeoverAtLevel3,
		"a copy while the store fails": copyWhileTheStoreFails,
	})
}

func restoreWithoutManifests(t *testing.T) {
	old := newTierCluster(t, 1, nil)
	whole, holed := old.tiered("whole"), old.tiered("holed")
	var stored int64
	for range 3 {
		stored, _ = whole.offload(20), holed.offload(20)
	}
	whole.deleteBefore(2)
	old.awaitDescribed("whole", "holed")
	old.nodes[0].kill()
	whole.harm("m", "removed")
	holed.harm("m", "removed")
	old.mustNot(os.Remove(holed.chunks()[0]))

	c := newTierCluster(t, 1, map[string]string{"remote-store": ""})
	c.store.dir = old.store.dir
	if printed := c.mustRun("store", "restore", c.store.dir, "--dry-run"); !strings.Contains(printed, " 2 to ") ||
		len(whole.objects("m/*")) > 0 {
		t.Fatalf("the dry run says %s, and leaves the manifests %v", printed, whole.objects("m/*"))
	}
	c.mustRun("store", "restore", c.store.dir)
	c.awaitFinding("STORE_DAMAGED")
	c.followAdvice()
	for _, p := range []*tieredTopic{whole, holed} {
		p.tierCluster, p.id.Topic = c, c.image().TopicByKafkaName(p.name).ID
		start, end := p.head()
		if start > 40 || end < stored || p == whole && start != 2 {
			t.Fatalf("%s has the offsets %d to %d, and the store had it up to %d", p.name, start, end, stored)
		}
		p.want = slices.DeleteFunc(p.want, func(r *kgo.Record) bool { return r.Offset >= end })
		p.goOnFrom(end)
	}
}

// expectCopiedByMove moves the only replica, which has all records.
func (p *tieredTopic) expectCopiedByMove() {
	p.t.Helper()
	p.moveTo(p.otherNode())
	p.expectOffset(listEarliestLocal, 0)
}

func moveWithoutTheStore(t *testing.T) {
	c := newTierCluster(t, 3, nil)
	known, sudden := c.keptTopic("known", 1), c.keptTopic("sudden", 1)
	c.mustNot(os.Rename(c.store.dir, filepath.Join(t.TempDir(), "gone")))
	sudden.expectCopiedByMove()
	known.expectCopiedByMove()
}

func archivedPartition(t *testing.T) {
	c := newTierCluster(t, 3, nil)
	archived, damaged := c.keptTopic("archived", 1), c.tiered("damaged")
	damaged.offload(30)
	rule, _ := always("get", storeDenies)
	c.store.rules.Store(c.image().StorePrefix(archived.id)+"c/", rule)
	archived.expectCopiedByMove()

	damaged.harm("c", "removed")
	c.awaitFinding("STORE_REFUSED")
	storedTopic{testCluster: c.testCluster}.awaitVerdict(c.nodes[c.leader(archived.name)].id(),
		adminv1.StoreCheck_DAMAGED)
}

// A cluster at level 3 writes no heartbeats, so its silence says nothing.
func takeoverAtLevel3(t *testing.T) {
	old := newTierCluster(t, 1, nil)
	p := old.tiered("live")
	p.offload(10)
	c := newTierCluster(t, 1, map[string]string{"remote-store": ""})
	old.restart(func() {
		for _, folder := range []string{"catalog", "heartbeat"} {
			old.mustNot(os.RemoveAll(filepath.Join(old.store.dir, folder)))
		}
		_, err := client.Service(c.admin, adminv1connect.NewStoreServiceClient).
			TakeOverStore(c.context(), &adminv1.TakeOverStoreRequest{Location: old.store.dir})
		if !client.IsReason(err, "STORE_IN_USE") {
			t.Errorf("the takeover of a store that describes no topic: %v", err)
		}
	})
	p.offload(10)
}

// The other brokers cannot read the original for a while, which does not mean that they have left it.
func copyWhileTheStoreFails(t *testing.T) {
	c := newTierCluster(t, 3, nil)
	c.keptTopic("kept", 3)
	odd, copied := c.nodes[2], t.TempDir()
	odd.stop(t)
	for _, folder := range []string{"owner", "topics"} {
		eventually(t, "the store is copied", func() bool { // Objects are deleted meanwhile.
			to := filepath.Join(copied, folder)
			return os.RemoveAll(to) == nil && os.CopyFS(to, os.DirFS(filepath.Join(c.store.dir, folder))) == nil
		})
	}
	rule, _ := always("get", storeRefuses)
	c.store.rules.Store(filepath.Join(c.store.dir, "owner"), rule)
	odd.config.RemoteStore = copied
	odd.start(t)
	odd.ready(t)
	eventually(t, "the broker has asked the others", func() bool {
		printed, _ := c.run("cluster", "health")
		return strings.Contains(printed, "has yet to find out whether the others see the same store: broker") ||
			c.image().Tier.Location == copied
	})
	if c.image().Tier.Location == copied {
		t.Error("the cluster has moved to the copy")
	}
}
