package broker

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/health"
)

// Each of these has a cluster of its own.
func TestNoRecordIsGivenUpThatAReplicaHas(t *testing.T) {
	t.Parallel()
	runClusters(t, map[string]func(*testing.T){
		"objects are lost":    objectsAreLostUnderShortLeaders,
		"the store is lost":   storeIsLostUnderShortLeaders,
		"the replica is down": longReplicaIsDown,
	})
}

// ledByShort gives a topic with one replica a second one, which has only the upload backlog and leads. It returns
// the first replica.
func (p *tieredTopic) ledByShort() (long *testNode) {
	long = p.nodes[p.leader(p.name)]
	eventually(p.t, "a replica is added", func() bool {
		_, exit := p.run("topics", "set-replication", p.name, "2", "--wait")
		return exit == 0
	})
	p.moveTo(p.nodes[slices.IndexFunc(p.nodes, func(n *testNode) bool {
		return n != long && slices.Contains(p.replicas(p.name), n.id())
	})])
	if start := p.offset(listEarliestLocal); start < 50 {
		p.t.Fatalf("the new replica of %s starts at %d, want only the tail", p.name, start)
	}
	return long
}

func objectsAreLostUnderShortLeaders(t *testing.T) {
	c := newTierCluster(t, 3, nil)
	manifest, chunks, part := c.keptTopic("manifest", 1), c.keptTopic("chunks", 1), c.keptTopic("part", 1)
	part.set("local.retention.bytes", "0")
	part.awaitOnlyStored(50)
	part.keepMore("local.retention.bytes", "-2")
	part.awaitUploaded(part.write(30))
	manifest.ledByShort()
	chunks.ledByShort()
	start := part.segments(part.ledByShort())[0]
	manifest.harm("m", "removed")
	chunks.harm("c", "removed")
	part.harm("m", "removed")
	manifest.set("local.retention.bytes", "0") // The follower must keep its records nevertheless.
	c.awaitFinding("STORE_DAMAGED")
	c.followAdvice()
	manifest.expectAll()
	chunks.expectAll()
	part.expectOffset(listEarliest, start)
	part.expectFrom(start)
}

func storeIsLostUnderShortLeaders(t *testing.T) {
	c := newTierCluster(t, 3, nil)
	topics := []*tieredTopic{c.keptTopic("first", 1), c.keptTopic("second", 1)}
	for _, p := range topics {
		p.ledByShort()
	}
	token := c.image().Tier.Token
	c.mustNot(os.Rename(c.store.dir, filepath.Join(t.TempDir(), "gone"))) // in one step, since brokers write to it
	c.mustNot(os.MkdirAll(c.store.dir, 0o700))
	eventually(t, "the store is replaced", func() bool {
		_, exit := c.run("store", "replace", c.store.dir, "--accept-data-loss")
		return exit == 0 && c.image().Tier.Token != token
	})
	eventually(t, "the records are uploaded again", func() bool {
		findings, _ := c.storeFindings()
		for _, f := range findings {
			if strings.Contains(f.Remedy, "delete-records") {
				t.Fatalf("health advises: %s", f.Remedy)
			}
		}
		return len(topics[0].objects("m/*")) > 0 && len(topics[1].objects("m/*")) > 0
	})
	c.followAdvice()
	for _, p := range topics {
		p.expectAll()
	}
}

func longReplicaIsDown(t *testing.T) {
	c := newTierCluster(t, 3, nil)
	p := c.keptTopic("down", 1)
	long := p.ledByShort()
	long.stop(t)
	p.harm("m", "removed")
	eventually(t, "health asks for the broker", func() bool {
		findings, _ := c.storeFindings()
		return slices.ContainsFunc(findings, func(f health.Finding) bool {
			if strings.Contains(f.Remedy, "delete-records") {
				t.Fatalf("health advises: %s", f.Remedy)
			}
			return strings.Contains(f.Remedy, "start it")
		})
	})
	long.start(t)
	long.ready(t)
	c.followAdvice()
	p.expectAll()
}
