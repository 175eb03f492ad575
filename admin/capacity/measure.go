package capacity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// sampleRecords is how many records say how large they are.
	sampleRecords = 2000
	sampleWait    = 5 * time.Second
	// unmeasured is what a byte takes on disk where no record was ever written: batches have headers.
	unmeasured = 1.1
	// batchHeaderBytes is what Kafka's format puts before the records of a batch.
	batchHeaderBytes = 61
	// The segments of a topic without settings of its own are closed at this size or age.
	defaultSegmentBytes = 256 << 20
	defaultSegmentTime  = 7 * 24 * time.Hour
)

// Measured is what a running cluster says.
type Measured struct {
	Brokers int     `json:"brokers"`
	Disk    int64   `json:"disk_bytes"` // of the smallest
	Topic   string  `json:"topic,omitempty"`
	Records int     `json:"records_sampled"`
	Bytes   float64 `json:"record_bytes"` // of an average record, as applications see it
	// StoredPerByte is how many bytes on disk a byte of a record takes, indexes left out.
	StoredPerByte float64 `json:"stored_per_byte"`
	// Overhead is the part of a stored record that does not grow with it: its framing, and its share of batch headers.
	Overhead float64 `json:"overhead_bytes_per_record"`
	// SegmentBytes and SegmentMs are the settings of the topic.
	SegmentBytes int64 `json:"segment_bytes"`
	SegmentMs    int64 `json:"segment_ms"`
}

// StoredPerByteOf is StoredPerByte for records of another size that compress as well; 0 is the measured size.
func (m Measured) StoredPerByteOf(recordBytes float64) float64 {
	if recordBytes == 0 || m.Bytes == 0 {
		return m.StoredPerByte
	}
	return m.StoredPerByte - m.Overhead/m.Bytes + m.Overhead/recordBytes
}

// Measure looks at the disks, and reads the newest records of a topic; "" takes the largest one.
// connect makes a client of the cluster.
func Measure(ctx context.Context, connect func(...kgo.Opt) (*kgo.Client, error), topic string) (Measured, error) {
	client, err := connect()
	if err != nil {
		return Measured{}, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	topics, err := admin.ListTopics(ctx) // without those that the cluster keeps for itself
	if err != nil {
		return Measured{}, fmt.Errorf("list topics: %w", err)
	}
	dirs, err := admin.DescribeAllLogDirs(ctx, nil)
	if err != nil {
		return Measured{}, fmt.Errorf("ask the brokers for their disks: %w", err)
	}
	out := Measured{Brokers: len(dirs), StoredPerByte: unmeasured}
	out.SegmentBytes, out.SegmentMs = defaultSegmentBytes, defaultSegmentTime.Milliseconds()
	sizes := map[string]map[int32]int64{} // of the largest copy of each partition
	dirs.Each(func(d kadm.DescribedLogDir) {
		if d.TotalBytes > 0 && (out.Disk == 0 || d.TotalBytes < out.Disk) {
			out.Disk = d.TotalBytes
		}
		d.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			if sizes[p.Topic] == nil {
				sizes[p.Topic] = map[int32]int64{}
			}
			sizes[p.Topic][p.Partition] = max(sizes[p.Topic][p.Partition], p.Size)
		})
	})
	out.Topic = topic
	if topic == "" {
		out.Topic = largest(topics, sizes)
	} else if !topics.Has(topic) {
		return Measured{}, fmt.Errorf("there is no topic %s", topic)
	}
	if out.Topic == "" {
		return out, nil
	}
	err = errors.Join(out.readSegments(ctx, admin), out.sample(ctx, admin, connect))
	return out, err
}

// Racks returns the rack of each live broker in sorted order, with "" for none.
func Racks(ctx context.Context, connect func(...kgo.Opt) (*kgo.Client, error)) ([]string, error) {
	client, err := connect()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	brokers, err := kadm.NewClient(client).ListBrokers(ctx)
	if err != nil {
		return nil, fmt.Errorf("ask the brokers for their racks: %w", err)
	}
	racks := make([]string, len(brokers))
	for i, b := range brokers {
		if b.Rack != nil {
			racks[i] = *b.Rack
		}
	}
	slices.Sort(racks)
	return racks, nil
}

// readSegments reads at which size and age the topic closes its segments.
func (m *Measured) readSegments(ctx context.Context, admin *kadm.Client) error {
	all, err := admin.DescribeTopicConfigs(ctx, m.Topic)
	found, missing := all.On(m.Topic, nil)
	if err := cmp.Or(err, missing, found.Err); err != nil {
		return fmt.Errorf("read the settings of topic %s: %w", m.Topic, err)
	}
	wanted := map[string]*int64{"segment.bytes": &m.SegmentBytes, "segment.ms": &m.SegmentMs}
	for _, c := range found.Configs {
		if into := wanted[c.Key]; into != nil {
			if *into, err = strconv.ParseInt(c.MaybeValue(), 10, 64); err != nil {
				return fmt.Errorf("read %s of topic %s: %w", c.Key, m.Topic, err)
			}
		}
	}
	return nil
}

func largest(topics kadm.TopicDetails, sizes map[string]map[int32]int64) string {
	found, most := "", int64(0)
	for _, t := range topics.Sorted() {
		var size int64
		for _, n := range sizes[t.Topic] {
			size += n
		}
		if size > most {
			found, most = t.Topic, size
		}
	}
	return found
}

// batchTotals adds up the batches that a client reads, which are as they lie on disk. The size of a log divided by its
// offsets would not do: after compaction or a filter, most offsets have no record.
type batchTotals struct{ batches, records, packed, unpacked atomic.Int64 }

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (t *batchTotals) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, batch kgo.FetchBatchMetrics) {
	t.batches.Add(1)
	t.records.Add(int64(batch.NumRecords))
	t.packed.Add(int64(batch.CompressedBytes))
	t.unpacked.Add(int64(batch.UncompressedBytes))
}

// sample reads the newest records of each partition, and compares them with what their batches take.
func (m *Measured) sample(ctx context.Context, admin *kadm.Client, connect func(...kgo.Opt) (*kgo.Client, error)) error {
	starts, err1 := admin.ListStartOffsets(ctx, m.Topic)
	ends, err2 := admin.ListEndOffsets(ctx, m.Topic)
	if err := errors.Join(err1, err2, starts.Error(), ends.Error()); err != nil {
		return fmt.Errorf("look at topic %s: %w", m.Topic, err)
	}
	from, left := map[int32]kgo.Offset{}, int64(0)
	ends.Each(func(end kadm.ListedOffset) {
		start, _ := starts.Lookup(m.Topic, end.Partition)
		if n := min(end.Offset-start.Offset, max(1, sampleRecords/int64(len(ends[m.Topic])))); n > 0 {
			from[end.Partition], left = kgo.NewOffset().At(end.Offset-n), left+n
		}
	})
	if left == 0 {
		return nil
	}
	var read batchTotals
	reader, err := connect(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{m.Topic: from}),
		kgo.WithHooks(&read), kgo.KeepControlRecords())
	if err != nil {
		return err
	}
	defer reader.Close()
	ctx, cancel := context.WithTimeout(ctx, sampleWait) // compaction leaves offsets without a record
	defer cancel()
	bytes, markers := 0, 0
	for int64(m.Records+markers) < left && ctx.Err() == nil {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if r.Attrs.IsControl() {
				markers++
				return
			}
			m.Records++
			bytes += len(r.Key) + len(r.Value)
			for _, h := range r.Headers {
				bytes += len(h.Key) + len(h.Value)
			}
		})
	}
	if bytes == 0 {
		return nil
	}
	m.Bytes = float64(bytes) / float64(m.Records)
	// The markers of transactions take room, and are no records.
	records := float64(read.records.Load()) * float64(m.Records) / float64(m.Records+markers)
	stored := float64(read.packed.Load()+read.batches.Load()*batchHeaderBytes) / records
	compression := float64(read.packed.Load()) / float64(read.unpacked.Load())
	m.StoredPerByte, m.Overhead = stored/m.Bytes, max(0, stored-compression*m.Bytes)
	return nil
}
