package broker

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/health"
)

// Each of these has a cluster of its own.
func TestWhatIsAbsentOrUnknownIsNoAnswer(t *testing.T) {
	t.Parallel()
	runClusters(t, map[string]func(*testing.T){
		"lost segments leave the store alone": lostSegmentsLeaveTheStore,
		"objects without a topic are named":   orphansAreNamedAndKept,
		"a silent store is not called absent": silentStoreIsNotAbsent,
		"an unfinished audit is no result":    unfinishedAuditIsNoResult,
	})
}

// A broker loses files up to an offset that the store does not have yet, and is asked to lead.
func lostSegmentsLeaveTheStore(t *testing.T) {
	c := newTierCluster(t, 3, nil)
	p := c.keptTopic("lost", 3)
	p.keepMore("remote.log.copy.disable", "true")
	chunks := p.chunks()
	p.write(80)
	harmed := p.otherNode()
	harmed.stop(t)
	bases := p.segments(harmed)
	for _, base := range bases[:len(bases)-2] {
		dir := filepath.Join(harmed.config.DataDir, "logs", fmt.Sprintf("%s-0", p.id.Topic))
		c.mustNot(os.Remove(filepath.Join(dir, fmt.Sprintf("%020d.log", base))))
	}
	harmed.start(t)
	harmed.ready(t)
	c.inSync([]string{p.name})
	epoch := c.image().Partition(p.id).LeaderEpoch
	eventually(t, "it has led", func() bool {
		_, _ = c.admin.Topics.MoveTopic(c.context(), &adminv1.MoveTopicRequest{Name: p.name, ToBrokerId: harmed.id()})
		return c.image().Partition(p.id).LeaderEpoch > epoch
	})
	p.set("remote.log.copy.disable", "false")
	p.awaitUploaded(p.write(20))
	p.expectAll()
	if left := p.chunks(); slices.ContainsFunc(chunks, func(name string) bool { return !slices.Contains(left, name) }) {
		t.Errorf("the store had the chunks %v, and has %v", chunks, left)
	}
}

// What was uploaded at format level 3 has no description, so only its objects show a topic that a snapshot lacks.
func orphansAreNamedAndKept(t *testing.T) {
	c := newTierCluster(t, 1, nil)
	known := c.tiered("known")
	known.offload(10)
	restore := c.snapshot()
	forgotten := c.tiered("forgotten")
	forgotten.offload(10)
	forgotten.producer.Close()
	chunks := forgotten.chunks()
	restore()
	c.restart(func() { c.mustNot(os.RemoveAll(filepath.Join(c.store.dir, "catalog"))) })
	eventually(t, "health names the objects, and no others", func() bool {
		findings, _ := c.storeFindings()
		return len(findings) == 1 && slices.ContainsFunc(findings, func(f health.Finding) bool {
			return f.Code == "STORE_UNKNOWN_TOPIC" && strings.Contains(f.Message, forgotten.id.Topic.String())
		})
	})
	if left := forgotten.chunks(); len(left) < len(chunks) {
		t.Fatalf("%d of %d chunks are left, though nobody has asked for their deletion", len(left), len(chunks))
	}
	c.followAdvice()
	forgotten.awaitGone(chunks)
	known.expectAll()
}

// The listing takes longer than health waits for it.
func unfinishedAuditIsNoResult(t *testing.T) {
	c := newTierCluster(t, 1, nil)
	c.tiered("known").offload(10)
	restore := c.snapshot()
	forgotten := c.tiered("forgotten")
	forgotten.offload(10)
	forgotten.producer.Close()
	restore()
	listed := make(chan struct{})
	list := sync.OnceFunc(func() { close(listed) })
	defer list()
	c.store.rules.Store("catalog/", storeRule(func(operation string, _ []byte) storeFault {
		if operation == "list" {
			<-listed
		}
		return storeWorks
	}))
	eventually(t, "the status says that it lacks the audit", func() bool {
		status, _ := c.admin.Cluster.GetStatus(c.context(), &adminv1.GetStatusRequest{CheckStore: true})
		return status.GetRemoteStore().GetLacksAudit()
	})
	if findings, isKnown := c.storeFindings(); isKnown {
		t.Errorf("health claims to know the store: %v", findings)
	}

	// The listing ends only after verify has had an answer without it.
	verified, err := c.admin.Verify(c.context(), "", func([]*adminv1.PartitionCheck) { list() })
	isNamed := slices.ContainsFunc(verified.GetFindings(), func(f *adminv1.Finding) bool {
		return f.GetCode() == "STORE_UNKNOWN_TOPIC" && strings.Contains(f.GetMessage(), forgotten.id.Topic.String())
	})
	if err != nil || !isNamed {
		t.Errorf("verify finds %v, %v", verified.GetFindings(), err)
	}
	c.awaitFinding("STORE_UNKNOWN_TOPIC")
}

func silentStoreIsNotAbsent(t *testing.T) {
	c := newTierCluster(t, 1, map[string]string{"remote-store": ""})
	node := c.nodes[0]
	p := c.create(&adminv1.CreateTopicRequest{Name: "early", Partitions: 1})
	answers := make(chan struct{})
	answer := sync.OnceFunc(func() { close(answers) })
	defer answer()
	c.store.rules.Store("owner/", storeRule(func(string, []byte) storeFault {
		<-answers
		return storeWorks
	}))
	node.stop(t)
	node.config.RemoteStore = c.store.dir
	node.start(t)
	node.ready(t)

	printed, exit := c.run("topics", "alter", "early", "--config", "remote.storage.enable=true")
	if exit == 0 || strings.Contains(printed, "--remote-store") || !strings.Contains(printed, "has not answered") {
		t.Errorf("before the store's first answer, the change ends with %d: %s", exit, printed)
	}
	if findings, isKnown := c.storeFindings(); isKnown || len(findings) > 0 {
		t.Errorf("before the store's first answer, health knows %v", findings)
	}
	answer()
	c.mustNot(p.alter("remote.storage.enable", "true"))
}
