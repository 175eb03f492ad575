package broker

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/schema"
	"github.com/ister-mq/ister/setups/porttest"
)

// BenchmarkProduceWithValidation writes records of 100 bytes to three nodes with three replicas, by turns to a topic
// without validation and to a topic with validation, so that the machine's noise affects both. One op is one record to
// each.
func BenchmarkProduceWithValidation(b *testing.B) {
	admin, bootstrap := benchmarkCluster(b)
	for _, c := range []struct {
		depth, name string
		codec       kgo.CompressionCodec
	}{
		{"id", "none", kgo.NoCompression()}, {"id", "snappy", kgo.SnappyCompression()},
		{"id", "zstd", kgo.ZstdCompression()}, {"payload", "none", kgo.NoCompression()},
	} {
		topics := [2]string{"off-" + c.depth + c.name, c.depth + c.name}
		id, err := admin.Schemas().Register(b.Context(), topics[1]+"-value", client.Schema{Text: `"string"`}, false)
		for i, depth := range []string{"off", c.depth} {
			_, failed := admin.Topics.CreateTopic(b.Context(), &adminv1.CreateTopicRequest{
				Name: topics[i], Partitions: 6, Config: map[string]string{"value.schema.validation": depth},
			})
			err = cmp.Or(err, failed)
		}
		producer, failed := kgo.NewClient(kgo.SeedBrokers(bootstrap...), kgo.ProducerBatchCompression(c.codec),
			kgo.MaxBufferedRecords(benchmarkTurn))
		if err = cmp.Or(err, failed); err != nil {
			b.Fatal(err)
		}
		values := benchmarkValues(id)
		for _, topic := range topics { // Connections, leaders and the mirrors are there afterwards.
			produceAll(b, producer, topic, values, len(values))
		}
		b.Run(c.depth+"/"+c.name, func(b *testing.B) {
			var took [2]time.Duration
			for done, turn := 0, 0; done < b.N; done, turn = done+benchmarkTurn, turn+1 {
				for _, i := range []int{turn % 2, 1 - turn%2} {
					took[i] += produceAll(b, producer, topics[i], values, min(benchmarkTurn, b.N-done))
				}
			}
			b.ReportMetric(float64(b.N)/took[0].Seconds(), "off-records/s")
			b.ReportMetric(float64(b.N)/took[1].Seconds(), "on-records/s")
			b.ReportMetric(100*(1-took[0].Seconds()/took[1].Seconds()), "%-cost")
		})
		producer.Close()
	}
}

// benchmarkTurn is how many records go to one topic before the other has its turn.
const benchmarkTurn = 50_000

// benchmarkValues are Avro strings that compress to about half.
func benchmarkValues(id int32) [][]byte {
	random, values := rand.New(rand.NewPCG(1, 1)), make([][]byte, 10_000)
	for i := range values {
		values[i] = fmt.Appendf(append(schema.AppendHeader(nil, id), 0xba, 1), "%016x%016x%061d",
			random.Uint64(), random.Uint64(), i)
	}
	return values
}

func produceAll(b *testing.B, producer *kgo.Client, topic string, values [][]byte, n int) time.Duration {
	began, answers := time.Now(), kgo.AbortingFirstErrPromise(producer)
	for i := range n {
		producer.Produce(context.Background(), &kgo.Record{Topic: topic, Value: values[i%len(values)]}, answers.Promise())
	}
	if err := cmp.Or(producer.Flush(b.Context()), answers.Err()); err != nil {
		b.Fatal(err)
	}
	return time.Since(began)
}

func benchmarkCluster(b *testing.B) (_ *client.Client, bootstrap []string) {
	ports, dir := porttest.Addresses(b, 9), b.TempDir()
	ready := make(chan struct{}, 3)
	for i := range 3 {
		own := []string{ports[i], ports[3+i], ports[6+i]}
		node, err := New(testConfig(b, dir, i+1, own, map[string]string{"seed-nodes": strings.Join(ports[6:], ",")}),
			Options{OnReady: func() { ready <- struct{}{} }})
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(node.Kill)
	}
	for range 3 {
		select {
		case <-ready:
		case <-time.After(time.Minute):
			b.Fatal("the nodes are not ready")
		}
	}
	admin, err := client.New(client.Options{Endpoints: ports[3:6]})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(admin.Close)
	return admin, ports[:3]
}
