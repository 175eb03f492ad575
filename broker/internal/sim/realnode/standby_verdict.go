package realnode

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
)

// judgeStatus compares what a standby tells with what its source had acknowledged before it was asked.
func (l *ledger) judgeStatus(told *adminv1.Standby, before progress) {
	partitions, isKnown := told.GetPartitions(), false
	for i, p := range partitions {
		end := p.GetEndOffset().GetValue()
		l.locked(func() { l.claimed[int32(i)] = max(l.claimed[int32(i)], end) })
		if p.GetLacks() == nil && p.GetSourceEndOffset() == nil || p.GetEndOffset() == nil {
			continue
		}
		isKnown = true
		lacks := min(p.GetLacks().GetValue(), p.GetSourceEndOffset().GetValue()-end)
		if i < len(before.ends) && end+lacks < before.ends[i] {
			l.cluster.fail("standby-honest", "partition %d of the source had reached offset %d: %v",
				i, before.ends[i], told)
		}
		l.cluster.count("lags told", 1)
	}
	for i := len(partitions); isKnown && i < len(before.ends); i++ {
		if before.ends[i] > 0 {
			l.cluster.fail("standby-honest", "partition %d of the source has records, and is not listed: %v", i, told)
		}
	}
}

// positionsIn reads where a group is in the standby.
func positionsIn(ctx context.Context, client *kgo.Client, group string) (map[int32]kadm.OffsetResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	answer := kadm.NewClient(client).FetchManyOffsets(ctx, group)[group]
	return answer.Fetched[standbyTopic], errors.Join(answer.Err, answer.Fetched.Error())
}

// behindIn names a position that the standby has not reached.
func (p progress) behindIn(ctx context.Context, client *kgo.Client) string {
	for _, group := range []string{idleGroup, liveGroup} {
		if len(p.positions[group]) == 0 {
			continue
		}
		found, err := positionsIn(ctx, client, group)
		for partition, want := range p.positions[group] {
			if got, has := found[int32(partition)]; !has || got.At < want {
				return fmt.Sprintf("group %q is to reach offset %d in partition %d: %v (%v)",
					group, want, partition, found, err)
			}
		}
	}
	return ""
}

// judgePromoted writes a record to each partition of the promoted standby, reads up to it, and compares.
func (s *standby) judgePromoted() bool {
	c := s.to
	var ends []int64
	if !c.operator.do("write to "+standbyTopic, func(context.Context, string) (err error) {
		ends, err = s.seal()
		return err
	}) {
		return false
	}
	// A consumer keeps the first topic id that it is told, even that of an earlier standby from a node that lags.
	if !c.until("have all nodes know the standby", healBound, s.unknownTo) {
		return false
	}
	records, isRead := s.readPromoted(ends)
	if !isRead {
		return false
	}
	s.ledger.judgeRecords(records, ends)
	client := c.load.client()
	defer client.Close()
	for _, group := range []string{idleGroup, liveGroup} {
		var found map[int32]kadm.OffsetResponse
		if !c.operator.do(fmt.Sprintf("look at group %q", group), func(ctx context.Context, _ string) (err error) {
			found, err = positionsIn(ctx, client, group)
			return err
		}) {
			return false
		}
		s.ledger.judgePositions(group, found, ends)
	}
	return c.ctx.Err() == nil
}

// unknownTo names a node whose metadata has another topic under the name of the standby.
func (s *standby) unknownTo() string {
	newest := s.to.image().TopicByKafkaName(standbyTopic)
	for _, m := range s.to.all() {
		n := m.running()
		if n == nil || m.isRemoved() {
			continue
		}
		if t := n.Image().TopicByKafkaName(standbyTopic); t != nil && newest != nil && t.ID != newest.ID {
			return fmt.Sprintf("%v has the topic id %v", m, t.ID)
		}
	}
	return ""
}

// sealKey is the key of the records that are written after the promotion.
const sealKey = "seal"

// seal returns the offset of a new record in each partition.
func (s *standby) seal() ([]int64, error) {
	t := s.to.image().TopicByKafkaName(standbyTopic)
	if t == nil {
		return nil, errors.New("no node that runs knows the topic")
	}
	client := s.to.load.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.DisableIdempotentWrite(), kgo.ProduceRequestTimeout(requestTimeout))
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.to.ctx, callTimeout)
	defer cancel()
	var records []*kgo.Record
	for i := range t.Partitions {
		r := &kgo.Record{Topic: standbyTopic, Partition: int32(i), Key: []byte(sealKey), Value: []byte{}}
		records = append(records, r)
	}
	ends := make([]int64, len(records))
	err := client.ProduceSync(ctx, records...).FirstErr()
	for i, r := range records {
		ends[i] = r.Offset
	}
	return ends, err
}

// readPromoted reads without regard to transactions, so that an aborted record that has arrived shows.
func (s *standby) readPromoted(ends []int64) (records []*kgo.Record, isRead bool) {
	left := map[int32]kgo.Offset{}
	for i := range ends {
		left[int32(i)] = kgo.NewOffset().AtStart()
	}
	client := s.to.load.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{standbyTopic: left}))
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.to.ctx, operatorBound)
	defer cancel()
	isDone := make([]bool, len(ends))
	for slices.Contains(isDone, false) && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			records = append(records, r)
			isDone[r.Partition] = isDone[r.Partition] || r.Offset >= ends[r.Partition]
		})
	}
	if s.to.ctx.Err() == nil && ctx.Err() != nil {
		s.to.fail("live", "the promoted standby cannot be read up to the offsets %v", ends)
	}
	return records, ctx.Err() == nil
}

// judgeRecords demands that the standby has the committed records of the source up to where it said it was, and no
// others. ends are lowered to the first record that was written after the promotion.
func (l *ledger) judgeRecords(records []*kgo.Record, ends []int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fail := func(format string, args ...any) { l.cluster.fail("standby-equal", format, args...) }
	has := map[int]bool{}
	for _, r := range records {
		if string(r.Key) == sealKey {
			ends[r.Partition] = min(ends[r.Partition], r.Offset)
			continue
		}
		number := numberOf(r)
		where := fmt.Sprintf("offset %d of partition %d has %.20q", r.Offset, r.Partition, r.Value)
		if number < 0 || number >= len(l.entries) {
			fail("%s, which was never sent", where)
			return
		}
		e := l.entries[number]
		want := l.record(number, e)
		switch {
		case r.Partition != e.partition || !bytes.Equal(r.Key, want.Key) || !bytes.Equal(r.Value, want.Value) ||
			!r.Timestamp.Equal(e.at) || !reflect.DeepEqual(r.Headers, want.Headers):
			fail("%s, which is not what the source was sent", where)
		case has[number] || e.offset >= 0 && e.offset != r.Offset:
			fail("%s, which was acknowledged once, at offset %d", where, e.offset)
		case e.is(aborted):
			fail("%s, whose transaction did not commit", where)
		case l.plan.hasFilter && !filteredKeys.Match(r.Key):
			fail("%s, which the filter leaves out", where)
		case r.Offset > ends[r.Partition]:
			fail("%s, behind what a client wrote after the promotion", where)
		}
		has[number] = true
	}
	for partition, claimed := range l.claimed {
		if claimed > 0 && (int(partition) >= len(ends) || ends[partition] < claimed) {
			fail("partition %d was said to reach offset %d; the partitions end at %v", partition, claimed, ends)
		}
	}
	for number, e := range l.entries {
		isDue := e.offset >= 0 && e.is(committed) && int(e.partition) < len(ends) && e.offset < ends[e.partition]
		if isDue && !has[number] && !l.mayBeGone(number) {
			fail("record %d is missing at offset %d of partition %d, which ends at %d",
				number, e.offset, e.partition, ends[e.partition])
		}
	}
	l.cluster.count("records in standbys", len(has))
}

// mayBeGone reports that a filter, a deletion, retention or compaction may have taken a record. Under mu.
func (l *ledger) mayBeGone(number int) bool {
	e := l.entries[number]
	if l.plan.hasFilter && !filteredKeys.Match(l.record(number, e).Key) || e.offset < l.deleted[e.partition] {
		return true
	}
	behind := 0
	for i, other := range l.entries {
		if i == number || other.partition != e.partition || other.offset >= 0 && other.offset < e.offset {
			continue
		}
		behind++
		if l.plan.isCompacted && i%sourceKeys == number%sourceKeys && !other.is(aborted) {
			return true
		}
	}
	return l.plan.isRolling && behind > sourceRetained
}

// judgePositions demands that a group goes on where it was: not before what was known to have arrived, and not behind
// anything that it has committed at the source.
func (l *ledger) judgePositions(group string, found map[int32]kadm.OffsetResponse, ends []int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for partition, want := range l.promised[group] {
		if got, has := found[int32(partition)]; !has || got.At < want {
			l.cluster.fail("standby-groups", "group %q was at offset %d of partition %d: %v",
				group, want, partition, found)
		}
	}
	for partition, got := range found {
		if int(partition) >= min(len(ends), len(l.acked.ends)) ||
			got.At > min(ends[partition], l.acked.ends[partition]) || got.Metadata != l.name+commitMetadata {
			l.cluster.fail("standby-groups", "group %q has %+v; the standby ends at %v, the source at %v",
				group, got, ends, l.acked.ends)
		}
		l.cluster.count("positions in standbys", 1)
	}
}
