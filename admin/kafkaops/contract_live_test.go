//go:build jvm && unix

package kafkaops

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/setups/apachekafka"
)

var record = flag.Bool("rewrite", false, "record the answers of Kafka")

func TestKafkaAnswersAsRecorded(t *testing.T) {
	for _, r := range releases {
		t.Run(r.name, func(t *testing.T) {
			got := liveLab(t, r).play()
			if *record {
				if err := os.WriteFile(recordingOf(r), []byte(got), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			expectRecording(t, r, got)
		})
	}
}

func liveLab(t *testing.T, r release) *lab {
	ctx, dir := t.Context(), t.TempDir()
	version, metadataVersion, _ := strings.Cut(r.name, "-at-")
	jars := must(apachekafka.Find(ctx, apachekafka.Options{Version: version, Artifacts: []string{"kafka_2.13"}}))
	kafka := must(jars.Start(ctx, apachekafka.Config{
		Dir: dir, Nodes: 1, MetadataVersion: metadataVersion,
		Properties: map[string]string{
			"log.cleaner.dedupe.buffer.size": "4194304", "replica.high.watermark.checkpoint.interval.ms": "500",
		},
		NodeProperties: func(id int) map[string]string {
			own := map[string]string{"broker.rack": fmt.Sprint("r", id)}
			if id == 2 {
				own["log.dirs"] = filepath.Join(dir, "a") + "," + filepath.Join(dir, "b")
			}
			return own
		},
	}))
	t.Cleanup(kafka.Close)
	must(kafka.Join(ctx))
	must(kafka.Join(ctx))
	cluster := must(Open("", kafka.Addresses()[:1]))
	t.Cleanup(cluster.Close)
	l := &lab{t: t, wire: cluster.kafka}
	l.until("three brokers", func(v *View) bool { return len(v.Dirs) == 3 })
	l.fill = func(topic string) {
		producer := must(kgo.NewClient(kgo.SeedBrokers(kafka.Addresses()...),
			kgo.ProducerBatchCompression(kgo.NoCompression())))
		defer producer.Close()
		for range 40 {
			l.check(producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: make([]byte, 900_000)}).FirstErr())
		}
	}
	l.stop = func(broker int32) { l.check(kafka.Stop(ctx, int(broker))) }
	l.failDir = func(_ int32, path string) { // The next checkpoint finds a file in its place.
		l.check(cmp.Or(os.Rename(path, path+".gone"), os.WriteFile(path, nil, 0o600)))
	}
	return l
}
