package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/term"

	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

const lineFormat = `%v\n`

// The Kafka client takes no bound on a batch outside of these.
const (
	batchBytesMin = 512
	batchBytesMax = 64 << 20
)

// Kafka's default of max.message.bytes, and what a batch takes besides its records.
const (
	usualBatchBytes  = 1_048_588
	batchHeaderBytes = 61
)

// bufferedBytesMax bounds the records that were read and wait for their acknowledgement.
const bufferedBytesMax = 2 * batchBytesMax

var (
	errMisfit = errors.New("does not fit --format")
	errNoKey  = errors.New("has no key, which a compacted topic needs")
)

type produceOptions struct {
	key         string
	headers     []string
	partition   int32
	format      string
	compression string
	tombstone   bool
	raw         bool
	registry    string
	schemas     [2]schemaChoice // of the key and the value
}

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

func (a *app) produceCommand() *cobra.Command {
	o := produceOptions{compression: "none"}
	c := &cobra.Command{
		Use: "produce TOPIC", Short: "Write records to a topic, one for each line of the input",
		Long: `Write records to a topic, one for each line of the input.

The producer uses acks=all and is idempotent: each record is acknowledged before the
command ends, and is written once, also when a broker fails meanwhile.

--format says how the input is read: %k is the key, %v the value, \t a tab. --format json
reads what ister consume --output json prints, with headers, null values and binary data.

The input is text: a byte order mark and the \r of CRLF are dropped, UTF-16 becomes UTF-8,
and blank lines are skipped. --raw keeps every byte, as does a format with sizes (%V) or
without a separator (%v). An empty value stays empty. A null value, which deletes its key
from a compacted topic, takes --tombstone or a format without %v.

With --value-schema each value is JSON, and is written in the wire format of that Avro, Protobuf
or JSON Schema; latest is the newest version of the subject TOPIC-value. --key-schema is alike.`,
		Example: `  echo hello | ister produce orders
  ister produce orders --format '%k:%v\n' < pairs.txt
  ister produce orders --key 17 --header source=test < order.json --format '%v{json}'
  echo anna: | ister produce customers --format '%k:%v\n' --tombstone
  echo '{"id": 17}' | ister produce orders --value-schema latest
  ister consume orders --until-end --output json | ister produce copy --format json`,
		Args: oneArgument("TOPIC", "orders"),
	}
	c.Flags().StringVarP(&o.key, "key", "k", "", "key of every record")
	c.Flags().StringArrayVar(&o.headers, "header", nil, "a header of every record, name=value; can be repeated")
	c.Flags().Int32Var(&o.partition, "partition", -1, "write to this partition only (default: by key, or any)")
	c.Flags().StringVarP(&o.format, "format", "f", lineFormat, "how the input is read")
	c.Flags().Var(choiceValue{&o.compression, []string{"none", "gzip", "snappy", "lz4", "zstd"}}, "compression", "compression codec of the record batches")
	c.Flags().BoolVarP(&o.tombstone, "tombstone", "Z", false, "write an empty value, also a blank line, as null")
	c.Flags().BoolVar(&o.raw, "raw", false, "keep a byte order mark and \\r, and write a blank line as an empty value")
	addSchemaFlags(c.Flags(), &o.schemas)
	addRegistryFlag(c.Flags(), &o.registry)
	c.RunE = a.run(func(c *call) error { return c.produce(o) })
	return c
}

// produced is the result as JSON.
type produced struct {
	Topic   string `json:"topic"`
	Records int    `json:"records"`
	Skipped int    `json:"blank_lines_skipped,omitempty"`
}

func (c *call) produce(o produceOptions) error {
	headers, err := c.headers(o.headers)
	if err != nil {
		return err
	}
	input := c.command.InOrStdin()
	if f, ok := input.(interface{ Fd() uintptr }); ok && term.IsTerminal(int(f.Fd())) {
		fmt.Fprintln(c.stderr, "Write a record on each line; end with Ctrl-D.")
	}
	reading, stopReading := context.WithCancel(c.command.Context())
	defer stopReading()
	records, err := newRecordInput(interruptible(reading, input), o)
	if err != nil {
		return c.wrong("--format", fmt.Sprintf("%q (%v)", o.format, err), "a layout such as '%k:%v\\n'")
	}
	t, err := c.partitionTarget(c.args[0], o.partition)
	if err != nil {
		return err
	}
	c.announceKafkaChange()
	encoders, err := c.recordEncoders(t, o)
	if err != nil {
		return err
	}
	var d delivery
	client, err := c.producer(t, o, kgo.WithLogger(&d.refusals))
	if err != nil {
		return err
	}
	defer client.Close()
	judge := recordJudge(t)
	err = d.send(c.command.Context(), client, func() (*kgo.Record, inputPosition, error) {
		r, err := records.next()
		if err == io.EOF {
			return nil, records.last, err
		}
		if err != nil {
			return nil, records.last, fmt.Errorf("%s %w: %w", records.last, errMisfit, err)
		}
		if o.key != "" {
			r.Key = []byte(o.key)
		}
		r.Headers = append(r.Headers, headers...)
		r.Partition = max(o.partition, 0)
		if err := cmp.Or(encoders.encode(r), judge(r)); err != nil {
			return nil, records.last, fmt.Errorf("%s %w", records.last, err)
		}
		return r, records.last, nil
	}, stopReading)
	if err != nil {
		return c.stopped(&d, t, err)
	}
	result := produced{Topic: t.topic.GetName(), Skipped: records.skipped}
	result.Records, _ = d.account()
	if result.Skipped > 0 {
		_, _ = fmt.Fprintf(c.stderr, "Skipped %s.\n", plural.Count(result.Skipped, "blank line"))
	}
	return c.printPlain(result, func(w io.Writer) {
		fmt.Fprintf(w, "Wrote %s to %s.\n", plural.Count(result.Records, "record"), t.topic.GetName())
	})
}

// producer connects a client that writes each record at most once.
func (c *call) producer(t target, o produceOptions, logger kgo.Opt) (*kgo.Client, error) {
	options := []kgo.Opt{
		kgo.DefaultProduceTopic(t.topic.GetKafkaName()), kgo.ProducerBatchCompression(codecs[o.compression]),
		kgo.RecordDeliveryTimeout(c.patience()), kgo.ProducerBatchMaxBytes(int32(batchBytesOf(t))),
		kgo.MaxBufferedBytes(bufferedBytesMax), logger,
	}
	if o.partition >= 0 {
		options = append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	// A record on its way to a dead broker has to time out too. It is reported as unknown, and never sent again.
	client, err := t.connect(append(options, kgo.AllowIdempotentProduceCancellation())...)
	if err != nil || !t.isKafkaOnly || hasProducerID(c.context, client) {
		return client, err
	}
	client.Close()
	_, _ = fmt.Fprintln(c.stderr, "Warning: the brokers give no producer id, so a write that fails is not tried again.")
	return t.connect(append(options, kgo.DisableIdempotentWrite(), kgo.RecordRetries(0))...)
}

func batchBytesOf(t target) int {
	most, err := strconv.Atoi(t.topic.GetConfig()["max.message.bytes"])
	if err != nil {
		return usualBatchBytes
	}
	return min(max(most, batchBytesMin), batchBytesMax)
}

// recordJudge refuses what the topic is sure to refuse. Sent, such a record would fail together with the good ones
// of its batch, and while later ones are written.
func recordJudge(t target) func(*kgo.Record) error {
	most, needsKey := batchBytesOf(t), strings.Contains(records.Setting(t.topic, "cleanup.policy"), "compact")
	areSettingsHidden := !t.isKafkaOnly && t.topic.GetMinInsyncReplicas() == 0
	return func(r *kgo.Record) error {
		bytes := len(r.Key) + len(r.Value)
		for _, h := range r.Headers {
			bytes += len(h.Key) + len(h.Value)
		}
		if batchHeaderBytes+bytes > most && areSettingsHidden {
			return fmt.Errorf("has %d bytes, and a batch may have %d unless describe-configs on the topic shows more: %w",
				bytes, most, kerr.MessageTooLarge)
		}
		if batchHeaderBytes+bytes > most {
			return fmt.Errorf("has %d bytes, and a batch may have %d: %w", bytes, most, kerr.MessageTooLarge)
		}
		if needsKey && r.Key == nil {
			return errNoKey
		}
		return nil
	}
}

// patience is how long a record may wait for its acknowledgement.
func (c *call) patience() time.Duration {
	deadline, _ := c.context.Deadline()
	return max(time.Until(deadline), time.Second)
}

// interruptible is the input, with reads that end when ctx does. Nothing can end a read of a terminal, so the
// goroutine that waits in one ends with the input or with the process.
func interruptible(ctx context.Context, input io.Reader) io.Reader {
	out, in := io.Pipe()
	context.AfterFunc(ctx, func() { in.CloseWithError(ctx.Err()) })
	go func() {
		_, err := io.Copy(in, input)
		in.CloseWithError(err)
	}()
	return out
}

// stopped says why not all records were written, which were, and what helps.
func (c *call) stopped(d *delivery, t target, err error) error {
	if interrupt := c.command.Context().Err(); interrupt != nil {
		err = interrupt
	}
	written, others := d.account()
	err = fmt.Errorf("stopped after %s acknowledged: %w (%s)", plural.Phrase(written, "record was", "records were"), err, others)
	switch {
	case errors.Is(err, userinput.ErrContent):
		return &usageError{message: err.Error(), advice: "save the input as UTF-8, or keep its bytes with --raw"}
	case errors.Is(err, errMisfit):
		return &usageError{message: err.Error(), advice: "correct the input or --format, and go on from that record"}
	case errors.Is(err, records.ErrMisfit):
		return &usageError{message: err.Error(), advice: "correct its JSON, and go on from that record"}
	case errors.Is(err, kerr.InvalidRecord) && validates(t):
		advice := "the topic validates records: write JSON with --value-schema latest, or --key-schema for keys"
		return &usageError{message: err.Error(), advice: advice}
	case errors.Is(err, kerr.InvalidRecord):
		const mayLackKey = true
		return &usageError{message: err.Error(), advice: records.WhyInvalid(t.topic, mayLackKey)}
	case errors.Is(err, errNoKey):
		return &usageError{message: err.Error(), advice: "give it one with --key or --format, and go on from that record"}
	case errors.Is(err, kerr.MessageTooLarge):
		advice := "`topics alter " + t.topic.GetName() + " --config max.message.bytes=BYTES` allows larger records"
		return &usageError{message: err.Error(), advice: advice}
	case errors.Is(err, kgo.ErrRecordTimeout), errors.Is(err, kgo.ErrRecordRetries):
		return notServed(d.refusals.Explain(err))
	}
	return err
}

func (c *call) headers(pairs []string) ([]kgo.RecordHeader, error) {
	var out []kgo.RecordHeader
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		if !ok || name == "" {
			return nil, c.wrong("--header", fmt.Sprintf("%q", pair), "name=value")
		}
		out = append(out, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return out, nil
}
