package broker

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

func TestTieredTopics(t *testing.T) {
	t.Parallel()
	newTierCluster(t, 3, withHTTP).together(map[string]func(tierCluster){
		"switched on and off":          tierCluster.switchedOnAndOff,
		"settings that are refused":    tierCluster.refusedSettings,
		"offsets":                      tierCluster.offsetsInTheStore,
		"records are deleted":          tierCluster.deletedRecords,
		"a deleted topic is purged":    tierCluster.deletedTopic,
		"a failing store gives no gap": tierCluster.failingReads,
		"other kinds of readers":       tierCluster.otherReaders,
		"an outage closes no segments": tierCluster.segmentsInAnOutage,
	})
}

func (c tierCluster) switchedOnAndOff() {
	p := c.create(&adminv1.CreateTopicRequest{Name: "switched", Partitions: 1})
	p.write(50)
	p.expectOffset(listLatestTiered, -1)
	p.set(tieredSettings...)
	p.offload(1)
	p.expectAll()

	if err := p.alter("remote.storage.enable", "false"); !errors.Is(err, kerr.InvalidConfig) {
		c.t.Fatalf("switched off without remote.log.delete.on.disable: %v", err)
	}
	p.keepMore("remote.log.copy.disable", "true", "local.retention.bytes", "-2")
	end := p.write(40)
	p.expectAll()

	p.set("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
	eventually(c.t, "the store is emptied", func() bool { return len(p.objects("*/*")) == 0 })
	start := p.offset(listEarliest)
	if start <= 50 || start > end-40 {
		c.t.Errorf("the topic starts at %d, want what was local: from 51 to %d", start, end-40)
	}
	p.expectOffset(listLatestTiered, -1)
	p.expectFetchError(start-1, kerr.OffsetOutOfRange)
	p.expectFrom(start)

	p.set(append([]string{"remote.log.copy.disable", "false"}, tieredSettings...)...)
	p.offload(10)
	p.expectFrom(p.offset(listEarliest))
	if again := p.offset(listEarliest); again > end-40 {
		c.t.Errorf("switched on again, the topic starts at %d, want at most %d", again, end-40)
	}
}

func (c tierCluster) refusedSettings() {
	p := c.tiered("refusals", "retention.ms", "3600000", "retention.bytes", "1000000")
	for _, settings := range [][]string{
		{"cleanup.policy", "compact"},
		{"cleanup.policy", "compact,delete"},
		{"local.retention.ms", "3600001"},
		{"local.retention.ms", "-1"},
		{"local.retention.bytes", "1000001"},
		{"local.retention.bytes", "-1"},
		{"retention.bytes", "0"},
		{"remote.log.copy.disable", "true"}, // Local retention would delete what is never uploaded.
	} {
		err := p.alter(settings...)
		if !errors.Is(err, kerr.InvalidConfig) || !strings.Contains(err.Error(), settings[0]) {
			c.t.Errorf("%v: got %v, want INVALID_CONFIG with the setting's name", settings, err)
		}
	}
	config := map[string]*string{"cleanup.policy": new("compact"), "remote.storage.enable": new("true")}
	_, err := kadm.NewClient(p.producer).CreateTopic(c.context(), 1, -1, config, "compacted")
	if !errors.Is(err, kerr.InvalidConfig) {
		c.t.Errorf("a compacted topic was created as a tiered one: %v", err)
	}
}

func (c tierCluster) offsetsInTheStore() {
	p := c.tiered("offsets")
	p.expectOffset(listEarliestLocal, 0)
	p.expectOffset(listLatestTiered, -1)
	began := time.Now().Add(-time.Hour).UnixMilli()
	records := p.records(80)
	for i, r := range records {
		r.Timestamp = time.UnixMilli(began + 10*int64(i))
	}
	records[31].Timestamp = time.UnixMilli(began + 5000)
	p.send(p.producer, records[:40]...)
	p.awaitUploaded(20)
	p.moveTo(p.otherNode())
	p.send(p.producer, records[40:]...)
	p.awaitOnlyStored(60)

	p.expectOffset(listLatest, 80)
	p.expectOffset(listMaxTimestamp, 31)
	byTime := map[int64]int64{-1: 0, 0: 0, 1: 1, 170: 17, 295: 30, 301: 31, 790: 31, 5000: 31, 5001: -1}
	for after, want := range byTime {
		p.expectOffset(began+after, want)
	}
	read, _, err := p.fetch(17)
	c.mustNot(err)
	if got := p.list(began + 165); got.Timestamp != began+170 || got.LeaderEpoch != read[0].LeaderEpoch {
		c.t.Errorf("the look-up gives %+v, want the time %d and leader epoch %d", got, began+170, read[0].LeaderEpoch)
	}
	p.expectOffset(listEarliest, 0)
	eventually(c.t, "the tiered offsets are those of the head", func() bool {
		_, end := p.head()
		return p.offset(listLatestTiered) == end-1 && p.offset(listPendingUpload) == end
	})
}

func (c tierCluster) deletedRecords() {
	p := c.tiered("deleted-records")
	p.offload(60)
	chunks := p.chunks()
	for _, start := range []int64{1, 32} { // in the first batch, and some chunks on
		p.deleteBefore(start)
		p.expectOffset(listEarliest, start)
		p.expectOffset(0, start)
		p.expectFetchError(start-1, kerr.OffsetOutOfRange)
		p.expectFrom(start)
	}
	eventually(c.t, "chunks are deleted", func() bool {
		now := p.chunks()
		return slices.ContainsFunc(chunks, func(name string) bool { return !slices.Contains(now, name) })
	})
	p.moveTo(p.otherNode())
	p.expectOffset(listEarliest, 32)
	p.expectFrom(32)

	// Beyond the store, and while it takes nothing.
	rule, _ := always("put", storeRefuses)
	p.fail(rule)
	start := p.write(30) - 2
	p.deleteBefore(start)
	p.expectOffset(listEarliest, start)
	p.expectFetchError(40, kerr.OffsetOutOfRange)
	p.heal()
	p.offload(30)
	p.awaitGone(chunks)
	p.moveTo(p.otherNode())
	p.expectOffset(listEarliest, start)
	p.expectFrom(start)
}

func (c tierCluster) deletedTopic() {
	old := c.tiered("reborn")
	old.offload(30)
	old.producer.Close()
	rule, refused := always("delete", storeRefuses)
	old.fail(rule)
	c.mustChange("TOPIC_NOT_FOUND", func() error {
		return ignoreResult(c.admin.Topics.DeleteTopic(c.context(), &adminv1.DeleteTopicRequest{Name: old.name}))
	})
	c.awaitImages("the topic is gone", func(im *metadata.Image) bool { return im.TopicByKafkaName(old.name) == nil })
	before := refused.Load()
	p := c.tiered(old.name)
	p.sent = old.sent
	p.offload(30)
	eventually(c.t, "the purge fails", func() bool { return refused.Load() > before })
	old.heal()
	eventually(c.t, "the old topic is purged", func() bool { return len(old.objects("*/*")) == 0 })
	c.awaitImages("the purge is forgotten", func(im *metadata.Image) bool {
		return !strings.Contains(strings.Join(im.Tier.Purges, " "), old.id.Topic.String())
	})
	p.expectAll()
}

func (c tierCluster) failingReads() {
	p := c.tiered("failing")
	p.offload(60)
	for _, fault := range []storeFault{storeRefuses, storeDamages} {
		rule, _ := always("get", fault)
		p.fail(rule)
		p.expectFetchError(0, kerr.KafkaStorageError)
		p.expectFrom(p.write(1) - 1)
	}
	p.heal()

	// A chunk is missing for a while. A consumer waits for it.
	chunks := p.chunks()
	lost := chunks[slices.IndexFunc(chunks, func(path string) bool {
		data, err := os.ReadFile(path)
		return err == nil && bytes.Contains(data, p.want[30].Value)
	})]
	aside := c.t.TempDir() + "/chunk"
	c.mustNot(os.Rename(lost, aside))
	consumer := p.consumer(0)
	p.expectFetchError(30, kerr.KafkaStorageError)
	c.mustNot(os.Rename(aside, lost))
	p.expectOf(consumer, p.want)
}

// Local retention closes segments so that they are uploaded. That is no use while the store takes none.
func (c tierCluster) segmentsInAnOutage() {
	p := c.tiered("outage", "local.retention.bytes", "0")
	rule, refused := always("put", storeRefuses)
	p.fail(rule)
	for tries := range int64(3) {
		p.write(1)
		eventually(c.t, "an upload fails", func() bool { return refused.Load() > tries })
	}
	if segments := p.segments(c.nodes[c.leader(p.name)]); len(segments) > 2 {
		c.t.Errorf("the leader has the segments %v, want one that waits and the active one", segments)
	}
	p.heal()
	p.awaitOnlyStored(3)
	p.expectAll()
}

func (c tierCluster) otherReaders() {
	p := c.tiered("readers")
	end := p.offload(40) + 20
	c.together(map[string]func(tierCluster){
		"consumers in each rack": func(c tierCluster) {
			own := *p
			own.tierCluster = c
			for _, n := range c.nodes {
				own.expectOf(own.consumer(0, kgo.Rack(n.config.Rack)), p.want)
			}
		},
		"a consumer that waits for many bytes": func(c tierCluster) {
			own := *p
			own.tierCluster = c
			consumer := own.consumer(0, kgo.FetchMinBytes(1<<20), kgo.FetchMaxWait(time.Minute))
			own.compare(consumer.PollRecords(c.context(), 1).Records(), p.want[:1])
		},
		"a share group": func(c tierCluster) {
			sharers := c.startSharers("sharers", p.name, 1)
			defer func() { c.t.Logf("it got %d of %d records", sharers.seen(), len(p.want)) }()
			eventually(c.t, "it gets every record", func() bool { return sharers.seen() == len(p.want) })
		},
		"HTTP": func(c tierCluster) {
			for i, r := range (httpCaller{t: c.t, node: c.nodes[0]}).receive(p.name, len(p.want)) {
				if r.Offset != int64(i) || *r.Value != string(p.want[i].Value) {
					c.t.Fatalf("record %d is %.8q at offset %d", i, *r.Value, r.Offset)
				}
			}
		},
		"a standby": func(c tierCluster) {
			c.mustFollow(&adminv1.FollowTopicRequest{Name: "/default/copy", Source: &adminv1.Source{Topic: p.name}})
			c.arrived("copy", end)
			(&tieredTopic{tierCluster: c, name: "copy", want: p.want}).expectFrom(0)
		},
	})
}
