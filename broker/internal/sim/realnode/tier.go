package realnode

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const tierPart = "tier"

func init() { namedParts[tierPart] = func(l *load) activity { return l.cluster.tiering.open(l) } }

const (
	// archiveTopic keeps all its records. Retention or DeleteRecords takes those of trimmedTopic.
	archiveTopic, trimmedTopic = "archive", "trimmed"
	trimmedRetention           = 3 * time.Second
	trimmedBytes               = 48 << 10
	tieredSegmentBytes         = 16 << 10

	tieredPause = 200 * time.Millisecond // between two records of an idempotent producer
	// deletionPauseMax is the longest time between two DeleteRecords requests.
	deletionPauseMax = 4 * time.Second
	// outageRecords are more than a segment and a chunk. Each partition must take them while the store is away.
	outageRecords = 20
)

// tiering is the part that writes to tiered topics, whose segments and chunks are so small and whose local retention
// is so short that most records are only in the store.
type tiering struct {
	load    *load
	dice    *dice
	logs    []*tieredLog // archiveTopic first
	readers []*coldReader
	heads   *headWatcher
	work    sync.WaitGroup

	// outcomes are those of the transactions, by number. The goroutine of transact owns them until it has ended.
	outcomes []outcome
	// deletedPrefix begins the objects of the topic that a fault has deleted, no earlier than deletedAt.
	deletedPrefix string
	deletedAt     time.Time
}

// tieredConfig draws the settings of a tiered topic without retention.
func (t *tiering) tieredConfig() map[string]string {
	config := map[string]string{
		metadata.KeyRemoteStorage: "true", metadata.KeyRetentionMs: "-1",
		metadata.KeySegmentBytes: strconv.Itoa(tieredSegmentBytes),
	}
	switch t.dice.intN(4) {
	case 0:
		config[metadata.KeyLocalRetentionMs] = "1000"
	case 1:
		config[metadata.KeyLocalRetentionBytes] = strconv.Itoa(tieredSegmentBytes)
	default:
		config[metadata.KeyLocalRetentionBytes] = "1"
	}
	return config
}

// newTiering creates the tiered topics. It is nil when the run has ended first.
func newTiering(c *cluster) *tiering {
	t := &tiering{dice: &dice{random: rand.New(rand.NewPCG(c.setup.Seed, 0x71e2))}}
	add := func(l *tieredLog, copies int, config map[string]string) bool {
		maps.Copy(config, l.retentionConfig())
		t.logs = append(t.logs, l)
		return l.create(copies, config)
	}
	trimmed := newTieredLog(c, trimmedTopic)
	switch t.dice.intN(3) {
	case 0:
		trimmed.retention = trimmedRetention
	case 1:
		trimmed.retentionBytes = trimmedBytes
	}
	copies := min(3, c.plan.nodes)
	if !add(newTieredLog(c, archiveTopic), copies, t.tieredConfig()) || !add(trimmed, copies, t.tieredConfig()) {
		return nil
	}
	if c.plan.hasFault(shortLeaderKind) {
		config := t.tieredConfig()
		config[metadata.KeyMinISR] = "1"
		if !add(newTieredLog(c, fragileTopic), 2, config) {
			return nil
		}
	}
	t.heads = newHeadWatcher(c, t.logs)
	return t
}

func newTieredLog(c *cluster, topic string) *tieredLog {
	return &tieredLog{
		stream: &stream{topic: topic, last: time.Now()}, cluster: c,
		sentAt: map[cell]time.Time{}, cells: map[int64]cell{}, isShown: map[int64]bool{},
	}
}

func (l *tieredLog) retentionConfig() map[string]string {
	switch {
	case l.retention > 0:
		return map[string]string{metadata.KeyRetentionMs: strconv.FormatInt(l.retention.Milliseconds(), 10)}
	case l.retentionBytes > 0:
		return map[string]string{metadata.KeyRetentionBytes: strconv.Itoa(l.retentionBytes)}
	}
	return nil
}

// create makes the topic, and learns its id.
func (l *tieredLog) create(copies int, config map[string]string) bool {
	c := l.cluster
	if !c.operator.createReplicated(l.topic, 1, int32(copies), config) {
		return false
	}
	return c.until("know "+l.topic, healBound, func() string {
		topic := c.image().TopicByKafkaName(l.topic)
		if topic == nil {
			return "no node that runs does"
		}
		l.id = topic.Partitions[0].ID
		return ""
	})
}

// open makes the clients.
func (t *tiering) open(load *load) *tiering {
	t.load = load
	for _, l := range t.logs {
		l.producer = load.producer()
		t.readers = append(t.readers, &coldReader{log: l, client: load.client(), dice: t.dice, next: -1})
	}
	return t
}

// durable are the logs with as many replicas as any other topic has, which lose nothing and stay available.
func (t *tiering) durable() []*tieredLog { return t.logs[:2] }

func (t *tiering) begin() {
	for i, l := range t.logs {
		t.work.Go(func() { t.write(l) })
		t.work.Go(func() { t.readers[i].run(t.load) })
		if l.topic == fragileTopic {
			t.work.Go(func() { t.recoverWhenLeaderless(l) })
		}
	}
	if t.dice.intN(3) > 0 {
		t.work.Go(func() { t.transact(t.durable()) })
	}
	if l := t.logs[1]; l.retentionConfig() == nil || t.dice.intN(3) == 0 {
		t.work.Go(func() { t.deleteRecords(l) })
	}
}

func (t *tiering) write(l *tieredLog) {
	if !t.load.identified(l.stream) {
		return
	}
	for ; !t.load.isOver(); _ = sleep.For(t.load.cluster.ctx, tieredPause) {
		l.sendNext(1)
	}
}

// sendNext has the idempotent producer send records. The channel gets the answer to the last of them.
func (l *tieredLog) sendNext(count int) <-chan error {
	answered := make(chan error, 1)
	for i := range count {
		l.mu.Lock()
		l.sent++
		c := cell{idempotentWriter, l.sent}
		l.mu.Unlock()
		l.send(l.producer, c, func(_ int64, err error) {
			if i == count-1 {
				answered <- err
			}
		})
	}
	return answered
}

// takes reports whether each log acknowledges so many more records in time.
func takes(logs []*tieredLog, count int, when string) bool {
	for _, l := range logs {
		select {
		case err := <-l.sendNext(count):
			if err != nil && l.cluster.ctx.Err() == nil {
				l.cluster.fail("available", "%v did not take %d records %s: %v", l, count, when, err)
			}
		case <-l.cluster.ctx.Done():
		case <-time.After(availableBound):
			l.cluster.fail("available", "%v did not take %d records within %v %s", l, count, availableBound, when)
		}
	}
	return logs[0].cluster.ctx.Err() == nil
}

// deleteRecords deletes up to any offset, in the store or not, now and then.
func (t *tiering) deleteRecords(l *tieredLog) {
	c := t.load.cluster
	r := &coldReader{log: l, client: t.readers[0].client, dice: t.dice}
	for sleep.For(c.ctx, t.dice.upTo(deletionPauseMax)) == nil && !t.load.calm.Load() {
		broker, err := r.route()
		if err != nil {
			continue
		}
		l.mu.Lock()
		before := l.earliest + int64(t.dice.intN(int(max(l.end-l.earliest, 0))+1))
		l.deletedTo = max(l.deletedTo, before)
		l.mu.Unlock()
		request := kmsg.NewPtrDeleteRecordsRequest()
		request.TimeoutMillis = int32(requestTimeout.Milliseconds())
		request.Topics = []kmsg.DeleteRecordsRequestTopic{
			{Topic: l.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: before}}},
		}
		response, err := ask[*kmsg.DeleteRecordsResponse](c, broker, request, requestTimeout)
		if err != nil || kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode) != nil {
			continue
		}
		// The request has no epoch, so all that is known is that the answer is from none after the newest.
		if p := c.image().Partition(l.id); p != nil {
			start := max(before, response.Topics[0].Partitions[0].LowWatermark)
			l.noteGone(start, max(p.LeaderEpoch, r.epoch), "DeleteRecords")
			c.count("deletions of records", 1)
		}
	}
}

func (t *tiering) goesOn() bool { return true }

// rest ends with an outage of the store in a cluster that has no other fault. Uploads must catch up afterwards.
func (t *tiering) rest() {
	t.work.Wait()
	c := t.load.cluster
	if c.ctx.Err() != nil {
		return
	}
	heal := c.store.afflict(affliction{ailment: []ailment{refuses, hangs}[t.dice.intN(2)]})
	defer heal()
	takes(t.logs, outageRecords, "while the store was away")
}

func (t *tiering) judge() {
	c := t.load.cluster
	if !c.until("upload and delete", healBound, t.behind) {
		return
	}
	for _, r := range t.readers {
		if !r.readAll(true) {
			return
		}
		r.log.judgeOrder()
	}
	t.judgeTransactions()
	c.judgeObjects()
	c.until("settle again", healBound, c.settled)
}

// behind names what uploads, local retention and retention have still to do in a cluster that nobody writes to. So
// every run ends with records that only the store has.
func (t *tiering) behind() string {
	c := t.load.cluster
	im := c.image()
	for _, l := range t.logs {
		head := im.Head(l.id)
		if head == nil {
			return fmt.Sprintf("nothing of %v is in the store", l)
		}
		l.mu.Lock()
		end := model.Offset(l.end)
		l.mu.Unlock()
		// Retention and uploads go by segments, of which one is open. A segment is closed by the batch that fills it.
		const open = tieredSegmentBytes + batchBytes
		switch {
		case l.retention > 0 && head.Start < end:
			return fmt.Sprintf("%v begins at offset %d, and all up to %d is to expire", l, head.Start, end)
		case l.retentionBytes > 0 && head.Bytes > int64(l.retentionBytes+2*open):
			return fmt.Sprintf("%v has %d bytes stored, and retention.bytes is %d", l, head.Bytes, l.retentionBytes)
		case l.recordsFrom(int64(head.End))*tieredValueBytes > open:
			return fmt.Sprintf("%v is in the store up to offset %d of %d", l, head.End, end)
		}
	}
	for _, m := range c.all() {
		if n := m.running(); n != nil && !m.isRemoved() {
			for _, r := range n.Replicas() {
				if r.Partition == t.logs[0].id && r.LogStart == 0 && t.logs[0].recordsFrom(0) > 2*outageRecords {
					return fmt.Sprintf("%v has deleted nothing of %v", m, t.logs[0])
				}
			}
		}
	}
	return ""
}

// recordsFrom counts the records that are known from an offset on.
func (l *tieredLog) recordsFrom(offset int64) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for at, c := range l.cells {
		if at >= offset && c.writer != markerWriter {
			n++
		}
	}
	return n
}

func (t *tiering) close() {
	t.work.Wait()
	for _, r := range t.readers {
		r.log.producer.Close()
		r.client.Close()
	}
}

// streams are those for the invariant "available".
func (t *tiering) streams() (out []*stream) {
	if t != nil {
		for _, l := range t.durable() {
			out = append(out, l.stream)
		}
	}
	return out
}
