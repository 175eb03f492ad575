package broker

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/internal/dataplane"
)

// storedTopic is a cluster of four with one tiered partition, of which several chunks are in a directory store.
type storedTopic struct {
	*testCluster
	dir string
}

func newStoredTopic(t *testing.T) storedTopic {
	dir := filepath.Join(t.TempDir(), "store")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	c := storedTopic{(&testCluster{t: t}).form(4, map[string]string{"remote-store": dir}), dir}
	tierCluster{testCluster: c.testCluster}.awaitStore()
	c.mustCreate(&adminv1.CreateTopicRequest{
		Name: "orders", Config: map[string]string{"remote.storage.enable": "true", "segment.bytes": "1048576"},
	})
	producer, err := kgo.NewClient(kgo.SeedBrokers(c.bootstrap()...), kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	for range 14 {
		value := make([]byte, 300<<10)
		_, _ = rand.Read(value)
		if err := producer.ProduceSync(c.context(), &kgo.Record{Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "all but the tail is in the store", func() bool {
		p := c.partition()
		pending := p.GetStored().GetPendingBytes()
		return p.GetBytes().GetValue() > 4<<20 && pending != nil && pending.GetValue() < 1<<20
	})
	return c
}

func (c storedTopic) partition() *adminv1.Partition {
	r, err := c.admin.Topics.DescribeTopic(c.context(), &adminv1.DescribeTopicRequest{Name: "orders"})
	if err != nil {
		c.t.Fatal(err)
	}
	return r.GetTopic().GetPartitions()[0]
}

func (c storedTopic) verify() *adminv1.PartitionCheck {
	checks, err := c.admin.VerifyReplicas(c.context(), "orders", nil)
	if err != nil || len(checks) != 1 {
		c.t.Fatalf("verify: %v, %v", checks, err)
	}
	return checks[0]
}

func (c storedTopic) awaitVerdict(broker int32, want adminv1.StoreCheck_Verdict) {
	eventually(c.t, "the certificate says "+want.String(), func() bool {
		request := &adminv1.GetDrainCertificateRequest{BrokerId: broker}
		r, err := c.admin.Brokers.GetDrainCertificate(c.context(), request)
		return err == nil && r.GetCertificate().GetStore().GetVerdict() == want
	})
}

func (c storedTopic) rename(from, to string) {
	if err := os.Rename(from, to); err != nil {
		c.t.Fatal(err)
	}
}

func TestPlansCertificatesAndVerifyCoverTheStore(t *testing.T) {
	t.Parallel()
	c := newStoredTopic(t)
	before := c.partition()
	leaving, stored := before.GetLeader(), before.GetStored()
	unload, err := c.admin.Brokers.Unload(c.context(), &adminv1.UnloadRequest{BrokerId: leaving})
	plan := unload.GetPlan()
	if err != nil || plan.GetBytesStored() != stored.GetBytes() || plan.GetBytesMoved() >= 1<<20 {
		t.Fatalf("the plan for %v: %v, %v", stored, plan, err)
	}
	c.wait(unload.GetOperation())
	c.awaitVerdict(leaving, adminv1.StoreCheck_COMPLETE)
	eventually(t, "replicas with different starts agree", func() bool {
		check := c.verify()
		return len(check.GetProblems()) == 0 && len(check.GetAgreeing()) == 3 && check.GetFromOffset() > 0 &&
			check.GetStored().GetFromOffset() == 0 && check.GetStored().GetToOffset() >= stored.GetEndOffset()
	})

	// An object is lost that no replica has a copy of. The broker's disk may have the last copy.
	_, err = c.admin.Topics.AlterTopic(c.context(), &adminv1.AlterTopicRequest{
		Name: "orders", Config: map[string]string{"local.retention.bytes": "1"},
	})
	c.mustNot(err)
	eventually(t, "no replica has the first chunk", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *testNode) bool {
			return slices.ContainsFunc(n.broker.Replicas(), func(r dataplane.ReplicaState) bool {
				return r.LogStart == 0 && r.LogEnd > 0
			})
		})
	})
	chunks, err := filepath.Glob(filepath.Join(c.dir, "topics", "*", "0", "c", "*"))
	if err != nil || len(chunks) == 0 {
		t.Fatalf("chunks: %v, %v", chunks, err)
	}
	c.rename(chunks[0], c.dir+".chunk")
	c.awaitVerdict(leaving, adminv1.StoreCheck_DAMAGED)
	_, err = c.admin.Cluster.RemoveNode(c.context(), &adminv1.RemoveNodeRequest{NodeId: leaving})
	if !client.IsReason(err, "STORE_DAMAGED") {
		t.Errorf("a removal while the store is damaged: %v", err)
	}
	if !slices.ContainsFunc(c.verify().GetProblems(), func(p *adminv1.ReplicaProblem) bool {
		return p.GetFinding().GetCode() == "STORE_DAMAGED" && !p.GetUnknown() && p.GetFromOffset() < p.GetToOffset()
	}) {
		t.Errorf("verify does not name the damage: %v", c.verify())
	}
	c.rename(c.dir+".chunk", chunks[0])

	// The whole store is away: nothing is known, and scaling goes on.
	c.rename(c.dir, c.dir+".away")
	c.awaitVerdict(leaving, adminv1.StoreCheck_UNCHECKED)
	if problems := c.verify().GetProblems(); len(problems) != 1 || !problems[0].GetUnknown() {
		t.Errorf("verify without the store: %v", problems)
	}
	eventually(t, "the broker is removed", func() bool {
		r, err := c.admin.Cluster.RemoveNode(c.context(), &adminv1.RemoveNodeRequest{NodeId: leaving})
		return err == nil && r.GetRemoved()
	})
}
