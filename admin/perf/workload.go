package perf

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Kind says what the clients do, and so what is counted and timed.
type Kind string

// The kinds of workloads.
const (
	Produce      Kind = "produce"      // records in batches, until they are acknowledged
	Latency      Kind = "latency"      // the same, until a consumer has them
	Requests     Kind = "requests"     // one record in flight for each client
	Transactions Kind = "transactions" // from the first record to the commit
	Commits      Kind = "commits"      // offset commits, each client in a group of its own
	Consume      Kind = "consume"      // records that are already there, from the start; not timed
)

// Unit is what a kind counts.
func (k Kind) Unit() string {
	if k == Transactions || k == Commits {
		return string(k)
	}
	return "records"
}

// Workload describes load. Begin with Default.
type Workload struct {
	Kind Kind `json:"kind"`
	// Topic is an existing topic for Consume to read. Otherwise a topic is created, whose name begins with Prefix, as
	// do the groups and transactional ids.
	Topic  string `json:"topic,omitempty"`
	Prefix string `json:"prefix"`

	Partitions        int               `json:"partitions"`
	ReplicationFactor int               `json:"replication_factor,omitempty"` // 0: the cluster's default
	Config            map[string]string `json:"config,omitempty"`             // of the topic

	Clients     int `json:"clients"`
	RecordBytes int `json:"record_bytes"`   // of a value
	Keys        int `json:"keys,omitempty"` // how many different ones; 0: records have none
	// Rate is the records a second of all clients of Produce and Latency; 0: as many as the cluster takes.
	Rate        int           `json:"rate,omitempty"`
	BatchBytes  int           `json:"batch_bytes"`
	Linger      time.Duration `json:"linger_ns"`
	Compression string        `json:"compression"`
	LeaderAck   bool          `json:"leader_ack,omitempty"` // acks=1 without idempotence, in place of acks=all

	TransactionRecords int   `json:"transaction_records,omitempty"`
	Backlog            int64 `json:"backlog,omitempty"` // records that Consume first writes to its own topic
}

// Default is a kind's usual workload.
func Default(kind Kind) Workload {
	w := Workload{
		Kind: kind, Prefix: "ister-perf", Partitions: 6, Clients: 1,
		RecordBytes: 100, BatchBytes: 1_000_000, Compression: "none",
	}
	switch kind {
	case Produce:
		w.RecordBytes, w.Linger = 1024, 5*time.Millisecond
	case Latency:
		w.Partitions, w.Rate = 12, 2000
	case Transactions:
		w.Partitions, w.Clients, w.TransactionRecords = 3, 16, 9
	case Commits:
		w.Partitions, w.Clients = 1, 16
	case Consume:
		w.RecordBytes, w.Backlog, w.Linger = 1024, 500_000, 5*time.Millisecond
	case Requests:
	}
	return w
}

// Codecs are the values of Workload.Compression.
var Codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// InvalidError is a setting out of its bounds. Setting is spelled as the flag of `ister perf`.
type InvalidError struct{ Setting, Got, Expected string }

func (e *InvalidError) Error() string {
	return fmt.Sprintf("%s: got %s, expected %s", e.Setting, e.Got, e.Expected)
}

const (
	batchBytesMax = 64 << 20
	// batchOverhead is room for the headers of a batch and of its one record, and for a key.
	batchOverhead = 512
)

// Check returns an *InvalidError for the first setting that is out of its bounds.
func (w Workload) Check() error {
	type bound struct {
		setting          string
		got, least, most int64
	}
	bounds := []bound{
		{"partitions", int64(w.Partitions), 1, 100_000},
		{"replication-factor", int64(w.ReplicationFactor), 0, 1000},
		{"clients", int64(w.Clients), 1, 10_000},
		{"record-size", int64(w.RecordBytes), 0, batchBytesMax - batchOverhead},
		{"batch-size", int64(w.BatchBytes), batchOverhead, batchBytesMax},
		{"keys", int64(w.Keys), 0, 1 << 40},
		{"rate", int64(w.Rate), 0, 100_000_000},
	}
	switch {
	case w.Kind == Latency:
		bounds = append(bounds, bound{"record-size", int64(w.RecordBytes), stampBytes, batchBytesMax - batchOverhead})
	case w.Kind == Transactions:
		bounds = append(bounds, bound{"records", int64(w.TransactionRecords), 1, 100_000})
	case w.Kind == Consume && w.Topic == "":
		bounds = append(bounds, bound{"backlog", w.Backlog, 1, 1 << 40})
	}
	for _, b := range bounds {
		if b.got < b.least || b.got > b.most {
			return &InvalidError{b.setting, fmt.Sprint(b.got), fmt.Sprintf("%d to %d", b.least, b.most)}
		}
	}
	_, isCodec := Codecs[w.Compression]
	switch {
	case w.Linger < 0 || w.Linger > time.Second:
		return &InvalidError{"linger", w.Linger.String(), "0 to 1s"}
	case !isCodec:
		return &InvalidError{"compression", w.Compression, "none, gzip, snappy, lz4 or zstd"}
	case w.Topic != "" && w.Kind != Consume:
		return &InvalidError{"topic", w.Topic, "none: records are written only to a new topic"}
	}
	return nil
}

// bufferedBytes is what one producer holds at most, as buffer.memory of the Java client.
const bufferedBytes = 32 << 20

func (w Workload) producerOptions() []kgo.Opt {
	batch := max(w.BatchBytes, w.RecordBytes+batchOverhead) // A large record is a batch of its own.
	options := []kgo.Opt{
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(w.Linger),
		kgo.ProducerBatchMaxBytes(int32(batch)),
		kgo.ProducerBatchCompression(Codecs[w.Compression]),
		// The bound is in records, which is cheaper to keep. The client's own memory for each counts too.
		kgo.MaxBufferedRecords(max(bufferedBytes/(w.RecordBytes+200), w.TransactionRecords, 2)),
	}
	if w.LeaderAck {
		options = append(options, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	}
	return options
}
