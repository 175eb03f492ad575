package realnode

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/segment"
)

// compactedTopic has a table that its producer writes all over again.
const compactedTopic = "latest"

const (
	tableKeys    = 17
	deletedEvery = 5 // one record of so many deletes its key
)

func keyOf(number int) string { return strconv.Itoa(number * number % tableKeys) }

// keyedRecord makes a record one of the table. One that deletes has its number in a header.
func keyedRecord(r *kgo.Record, number int) *kgo.Record {
	r.Key = []byte(keyOf(number))
	if number%deletedEvery == 0 {
		r.Value, r.Headers = nil, []kgo.RecordHeader{{Key: "number", Value: []byte(strconv.Itoa(number))}}
	}
	return r
}

// compareTable compares what a reader finds with the last acknowledged record of each key. Records
// whose outcome nobody knows may have come after it.
func (l *load) compareTable(s *stream, records []*kgo.Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := l.cluster
	newest := map[string]int{} // the number of the last record that was acknowledged, by key
	for _, number := range s.acked {
		newest[keyOf(number)] = max(newest[keyOf(number)], number)
	}
	unknown := map[string]int{} // and of those without an answer
	known := map[int]bool{}
	for _, number := range s.acked {
		known[number] = true
	}
	for number := range s.sent {
		if !known[number] {
			unknown[keyOf(number)] = number
		}
	}
	found, last := map[string]int{}, int64(-1)
	for _, r := range records {
		number := numberOf(r)
		if told, ok := s.acked[r.Offset]; r.Offset <= last || ok && told != number || string(r.Key) != keyOf(number) {
			c.fail("last-value-kept", "offset %d of %v, after %d, has record %d, and %d was acknowledged there", r.Offset, s, last, number, told)
			return
		}
		found[string(r.Key)], last = number, r.Offset
	}
	for key, number := range newest {
		got, ok := found[key]
		isGone := !ok && (number%deletedEvery == 0 || unknown[key] > number)
		if !isGone && got < number || !ok && !isGone {
			c.fail("last-value-kept", "the last record of key %s of %v is %d (found: %v), and %d was acknowledged", key, s, got, ok, number)
			return
		}
	}
	c.mu.Lock()
	c.counts.Consumed += len(s.read)
	c.mu.Unlock()
}

// countingRecords are the records before an offset, without markers and without those that a marker aborts.
func countingRecords(log *segment.Log, to model.Offset) ([]record.Rec, error) {
	var all []record.Rec
	open, aborted := map[model.ProducerID][]record.Rec{}, map[model.Offset]bool{}
	for at := log.LogStart(); at < min(to, log.LogEnd()); {
		b, err := log.Read(at, 1, to, true)
		if err != nil {
			return nil, err
		}
		h, _, err := record.Parse(b)
		if err != nil {
			return nil, err
		}
		at = h.NextOffset()
		if marker, isMarker := record.ReadMarker(h, b); isMarker {
			for _, r := range open[h.ProducerID] {
				aborted[r.Offset] = !marker.Commit
			}
			delete(open, h.ProducerID)
			continue
		}
		records, err := record.Decode(b, 64<<20)
		if err != nil {
			return nil, err
		}
		all = append(all, records...)
		if h.IsTransactional() {
			open[h.ProducerID] = append(open[h.ProducerID], records...)
		}
	}
	return slices.DeleteFunc(all, func(r record.Rec) bool { return aborted[r.Offset] }), nil
}

// tableCRC is the checksum of the last record of each key before an offset. Deleted keys and aborted records do not
// count, since only some replicas may have compacted them away.
func tableCRC(log *segment.Log, _, to model.Offset) (uint32, error) {
	records, err := countingRecords(log, to)
	if err != nil {
		return 0, err
	}
	table := map[string]string{}
	for _, r := range records {
		table[string(r.Key)] = fmt.Sprint(r.Offset, string(r.Value))
		if r.Value == nil {
			delete(table, string(r.Key))
		}
	}
	sum := uint32(0)
	for _, key := range slices.Sorted(maps.Keys(table)) {
		sum = crc32.Update(sum, crc32.IEEETable, []byte(key+" "+table[key]+"\n"))
	}
	return sum, nil
}
