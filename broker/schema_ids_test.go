package broker

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/client"
)

// idTrial is a record of the topic "orders" that names a schema id, and the cluster that it is copied to.
type idTrial struct {
	id int32
	// subject has the schema at the source. If it is empty, only a registry elsewhere has it.
	subject string
	// isTaken gives the id to another schema in the new cluster. Otherwise it is the next one there.
	isTaken bool
}

func (c *testCluster) importSchema(subject string, id int32, s client.Schema) {
	c.t.Helper()
	s.Subject, s.Version, s.ID = subject, 1, id
	export := client.SchemaExport{Versions: []client.Schema{s}}
	c.mustNot(ignoreResult(c.admin.Schemas().Import(c.context(), export, false)))
}

func restoreOrders(only []string, what backup.What) func(from, to tierCluster) {
	return func(from, to tierCluster) {
		store, _ := newStore(from.t)
		made, err := backup.Create(from.context(), from.backupOptions(store), only)
		from.mustNot(err)
		_, err = backup.Restore(to.context(), to.backupOptions(store), made.Manifest, what)
		if !client.IsReason(err, client.ReasonSchemaConflict) {
			to.mustNot(err)
		}
	}
}

// waysToCopy each bring the topic to another cluster, or refuse to.
var waysToCopy = []struct {
	name string
	copy func(from, to tierCluster)
}{
	{"a full backup", restoreOrders(nil, backup.What{})},
	{"some topics of a backup", restoreOrders(nil, backup.What{Topics: []string{"orders"}})},
	{"a backup of one topic", restoreOrders([]string{"orders"}, backup.What{})},
	{"a standby", func(from, to tierCluster) {
		source := &adminv1.Source{Topic: "orders", Cluster: strings.Join(from.bootstrap(), ",")}
		to.mustFollow(&adminv1.FollowTopicRequest{Name: "orders", Source: source})
		eventually(to.t, "the record arrives, or is held back for its id", func() bool {
			r, err := to.admin.Topics.GetStandby(to.context(), &adminv1.GetStandbyRequest{Name: "orders"})
			to.mustNot(err)
			p := r.GetStandby().GetPartitions()[0]
			return p.GetEndOffset().GetValue() > 0 || strings.Contains(p.GetProblem(), "weather-value")
		})
		to.mustRun("topics", "promote", "orders", "--accept-data-loss")
	}},
	{"the remote store", func(from, to tierCluster) {
		from.mustRun("topics", "alter", "orders",
			"--config", "remote.storage.enable=true", "--config", "local.retention.ms=1")
		eventually(from.t, "the record is uploaded", func() bool {
			im := from.image()
			head := im.Head(im.TopicByKafkaName("orders").Partitions[0].ID)
			return head != nil && !head.IsEmpty()
		})
		from.awaitDescribed("orders")
		from.nodes[0].kill()
		printed, exit := to.run("store", "restore", from.store.dir)
		if exit != 0 && !strings.Contains(printed, "weather-value") {
			to.t.Fatalf("the restore ends with %d: %s", exit, printed)
		}
	}},
}

// The rule: an id that stored records name never gets another meaning. A copy is made unless the id is taken.
func TestNoCopyGivesASchemaIDAnotherMeaning(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	firstIDs := []int32{1, 1 << 24, 1_000_100_000} // The last begins a range after the loss of a registry.
	for w, way := range waysToCopy {
		for s, subject := range []string{"orders-value", "other-value", ""} {
			for taken := range 2 {
				id := firstIDs[(w+s+taken)%len(firstIDs)] + random.Int32N(50)
				trial := idTrial{id: id, subject: subject, isTaken: taken == 1}
				t.Run(fmt.Sprintf("%s %+v", way.name, trial), func(t *testing.T) {
					t.Parallel()
					trial.run(t, way.copy)
				})
			}
		}
	}
}

func (trial idTrial) run(t *testing.T, copyTopic func(from, to tierCluster)) {
	from, to := newTierCluster(t, 1, nil), newTierCluster(t, 1, map[string]string{"remote-store": ""})
	meant := numbered(1)
	if trial.subject != "" {
		from.importSchema(trial.subject, trial.id, meant)
	}
	from.createTopic("orders")
	from.produceAll(&kgo.Record{Topic: "orders", Value: withID(trial.id)})
	if trial.isTaken {
		to.importSchema("weather-value", trial.id, numbered(2))
	} else {
		to.mustNot(ignoreResult(to.admin.Schemas().Import(to.context(), client.SchemaExport{NextID: trial.id}, false)))
	}

	copyTopic(from, to)
	isCopied := to.image().TopicByKafkaName("orders") != nil && to.endOf("orders") > 0
	if isCopied == trial.isTaken {
		t.Fatalf("the record is copied: %v", isCopied)
	}
	if !isCopied {
		return
	}
	to.register("first-value", numbered(3))
	if got, err := to.admin.Schemas().ByID(to.context(), trial.id); err == nil && got.Text != meant.Text {
		t.Errorf("the id stands for %s", got.Text)
	}
}
