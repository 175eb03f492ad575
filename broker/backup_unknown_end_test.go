package broker

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/client"
)

// A leader restarts below min ISR with a record that is not committed, so it cannot tell its latest offset.
func TestBackupSavesWhatIsKnownToBeCommitted(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	c.createTopic("orders", "a")
	c.mustCreate(&adminv1.CreateTopicRequest{Name: "/default/logs", ReplicationFactor: 2})
	c.writeNumbers("logs", 0, 10)
	leader, replicas := c.nodes[c.leader("logs")], c.replicas("logs")
	for _, n := range c.nodes {
		if n != leader && slices.Contains(replicas, n.id()) {
			n.stop(t)
		}
	}
	weak := c.eagerClient(kgo.DefaultProduceTopic("logs"),
		kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	c.mustNot(weak.ProduceSync(c.context(), kgo.StringRecord("weak")).FirstErr())
	leader.stop(t)
	leader.start(t)
	leader.ready(t)

	store, _ := newStore(t)
	made, err := backup.Create(c.context(), c.backupOptions(store), nil)
	c.mustNot(err)
	if !client.IsReason(made.Refusal(), backup.ReasonIncomplete) {
		t.Errorf("got %v, expected that the backup is called incomplete", made.Refusal())
	}
	m := made.Manifest
	if m.Offsets() != 11 {
		t.Errorf("the backup has %d offsets, expected the 11 committed ones", m.Offsets())
	}
	if m.Whole || m.Consistent || len(m.LeftOut) != 1 || !strings.Contains(m.LeftOut[0], "logs") {
		t.Errorf("the backup is whole: %v, consistent: %v, and lacks %q", m.Whole, m.Consistent, m.LeftOut)
	}
}
