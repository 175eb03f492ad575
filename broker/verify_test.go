package broker

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// verify compares a topic of one partition.
func (c *testCluster) verify(topic string) *adminv1.PartitionCheck {
	c.t.Helper()
	checks, err := c.admin.VerifyReplicas(c.context(), "/default/"+topic, nil)
	if err != nil || len(checks) != 1 {
		c.t.Fatalf("%d checks of %s, %v", len(checks), topic, err)
	}
	return checks[0]
}

// Replicas are compared while they are written, also where they are compacted; one that holds
// another record is found, and one whose node is down is unknown.
func TestReplicasAreVerifiedWhileTheyAreWritten(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	c.mustCreate(&adminv1.CreateTopicRequest{
		Name: "/default/table", Partitions: 1, Config: map[string]string{"cleanup.policy": "compact"},
	})
	topic := c.topics(1)[0]
	producer := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	const needle = "a needle in the log"
	for i := range 200 {
		value := fmt.Sprint("value ", i)
		if i == 150 {
			value = needle
		}
		if err := producer.ProduceSync(c.context(), &kgo.Record{Topic: topic, Value: []byte(value)},
			&kgo.Record{Topic: "table", Key: fmt.Append(nil, i%7), Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	writer := c.startLoad([]string{topic})
	for range 3 {
		for _, name := range []string{topic, "table"} {
			check := c.verify(name)
			if len(check.GetAgreeing()) != 3 || len(check.GetProblems()) > 0 || check.GetToOffset() < 200 || check.GetByKey() != (name == "table") {
				t.Fatalf("%s: %v", name, check)
			}
		}
	}
	p := c.nodes[0].broker.Image().TopicByKafkaName(topic).Partitions[0]
	followers := model.WithoutNode(p.Replicas, p.Leader)
	spoilt := c.nodes[c.nodeOf(int32(followers[0]))]
	offset := spoil(t, filepath.Join(spoilt.config.DataDir, "logs", p.ID.String()), needle)
	check := c.verify(topic)
	close(writer.stop)
	writer.ended.Wait()
	writer.client.Close()
	if found := check.GetProblems(); len(found) != 1 || found[0].GetUnknown() || found[0].GetNodeId() != int32(followers[0]) ||
		found[0].GetFromOffset() != offset || len(check.GetAgreeing()) != 2 {
		t.Fatalf("node %d holds another record at offset %d: %v", followers[0], offset, check)
	}
	c.nodes[c.nodeOf(int32(followers[1]))].kill()
	eventually(t, "the node that is away is unknown, and not called different", func() bool {
		unknown := 0
		for _, found := range c.verify("table").GetProblems() {
			if !found.GetUnknown() {
				t.Fatalf("%v", found)
			}
			unknown++
		}
		return unknown == 1
	})
}

// spoil changes a record in a log's files, with a checksum that fits, and returns its offset.
func spoil(t *testing.T, dir, value string) int64 {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.log")) // Other files come and go.
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		at := bytes.Index(b, []byte(value))
		for from := at; from >= 0; from-- {
			h, err := record.Check(b[from:])
			if err != nil || from+h.Size() <= at {
				continue
			}
			batch := b[from : from+h.Size()]
			b[at]++
			record.Seal(batch)
			file, err := os.OpenFile(name, os.O_WRONLY, 0)
			if err == nil {
				_, err = file.WriteAt(batch, int64(from)) // others append meanwhile
			}
			if err = errors.Join(err, file.Close()); err != nil {
				t.Fatal(err)
			}
			return int64(h.BaseOffset)
		}
	}
	t.Fatalf("no file of %s has %q", dir, value)
	return 0
}
