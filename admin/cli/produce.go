package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/term"
)

const lineFormat = `%v\n`

// The Kafka client takes no bound on a batch outside of these.
const (
	batchBytesMin = 512
	batchBytesMax = 64 << 20
)

var errMisfit = errors.New("does not fit --format")

// plainLine matches a format for one line of keys and values, without sizes or encodings.
var plainLine = regexp.MustCompile(`^(%[kv]|\\t|[^%\\{\n])*\\n$`)

type produceOptions struct {
	key         string
	headers     []string
	partition   int32
	format      string
	compression string
}

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

func (a *app) produceCommand() *cobra.Command {
	o := produceOptions{compression: "none"}
	c := &cobra.Command{
		Use: "produce TOPIC", Short: "Write records to a topic, one for each line of the input",
		Long: `Write records to a topic, one for each line of the input.

Each record is acknowledged by the brokers that count before the command ends. It is
written once, also when a broker fails meanwhile.

--format says how the input is read: %k is the key, %v the value, \t a tab. See
ister consume --help for what reads it back.`,
		Example: `  echo hello | ister produce orders
  ister produce orders --format '%k:%v\n' < pairs.txt
  ister produce orders --key 17 --header source=test < order.json --format '%v{json}'`,
		Args: oneArgument("TOPIC", "orders"),
	}
	c.Flags().StringVarP(&o.key, "key", "k", "", "key of every record")
	c.Flags().StringArrayVar(&o.headers, "header", nil, "a header of every record, name=value; can be repeated")
	c.Flags().Int32Var(&o.partition, "partition", -1, "write to this partition only (default: by key, or any)")
	c.Flags().StringVarP(&o.format, "format", "f", lineFormat, "how the input is read")
	c.Flags().Var(choiceValue{&o.compression, []string{"none", "gzip", "snappy", "lz4", "zstd"}}, "compression", "how batches are compressed")
	c.RunE = a.run(func(c *call) error { return c.produce(o) })
	return c
}

// produced is the result as JSON.
type produced struct {
	Topic   string `json:"topic"`
	Records int    `json:"records"`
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
	ctx, stop := context.WithCancelCause(c.command.Context())
	defer stop(nil)
	reader, err := kgo.NewRecordReader(&lastLine{in: interruptible(ctx, input)}, o.format)
	if err != nil {
		return c.wrong("--format", fmt.Sprintf("%q (%v)", o.format, err), "a layout such as '%k:%v\\n'")
	}
	t, err := c.target(c.args[0])
	if err != nil {
		return err
	}
	if err := c.checkPartition(t, o.partition); err != nil {
		return err
	}
	options := []kgo.Opt{kgo.DefaultProduceTopic(t.topic.GetKafkaName()), kgo.ProducerBatchCompression(codecs[o.compression]), kgo.RecordDeliveryTimeout(c.patience())}
	if most, err := strconv.Atoi(t.topic.GetConfig()["max.message.bytes"]); err == nil {
		options = append(options, kgo.ProducerBatchMaxBytes(int32(min(max(most, batchBytesMin), batchBytesMax))))
	}
	if o.partition >= 0 {
		options = append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	client, err := t.connect(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	written, err := send(ctx, stop, client, func() (*kgo.Record, error) {
		r, err := readRecord(reader, o.format)
		if err != nil {
			return nil, err
		}
		if o.key != "" {
			r.Key = []byte(o.key)
		}
		r.Headers = append(r.Headers, headers...)
		r.Partition = max(o.partition, 0)
		return r, nil
	})
	if err != nil {
		return c.stoppedAfter(written, t, err)
	}
	return c.printPlain(produced{Topic: t.topic.GetName(), Records: written}, func(w io.Writer) {
		fmt.Fprintf(w, "Wrote %s to %s.\n", plural(written, "record", "records"), t.topic.GetName())
	})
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

// readRecord reads the next record. The reader looks for a missing separator in the following lines too, and would
// make one record of them.
func readRecord(reader *kgo.RecordReader, format string) (*kgo.Record, error) {
	r, err := reader.ReadRecord()
	if err != nil {
		return nil, err
	}
	if (bytes.ContainsRune(r.Key, '\n') || bytes.ContainsRune(r.Value, '\n')) && plainLine.MatchString(format) {
		return nil, errors.New("a separator is missing")
	}
	return r, nil
}

// send writes all records that next gives, and returns how many were acknowledged. It calls stop for the first one
// that fails. When the input does not fit, all records before that place are still written.
func send(ctx context.Context, stop func(error), client *kgo.Client, next func() (*kgo.Record, error)) (int, error) {
	var written atomic.Int64
	var misfit error
	for number := 1; ctx.Err() == nil; number++ {
		r, err := next()
		if err != nil {
			if !errors.Is(err, io.EOF) {
				misfit = fmt.Errorf("record %d of the input %w: %w", number, errMisfit, err)
			}
			break
		}
		client.Produce(ctx, r, func(_ *kgo.Record, err error) {
			if err != nil {
				stop(err)
				return
			}
			written.Add(1)
		})
	}
	_ = client.Flush(ctx) // It fails only when ctx has ended, whose cause is returned.
	return int(written.Load()), cmp.Or(context.Cause(ctx), misfit)
}

// stoppedAfter says why not all records were written, and what helps.
func (c *call) stoppedAfter(written int, t target, err error) error {
	if interrupt := c.command.Context().Err(); interrupt != nil {
		err = interrupt
	}
	err = fmt.Errorf("stopped after %s acknowledged: %w", plural(written, "record was", "records were"), err)
	switch {
	case errors.Is(err, errMisfit):
		return &usageError{message: err.Error(), advice: "correct the input or --format, and go on from that record"}
	case errors.Is(err, kerr.MessageTooLarge):
		advice := "`topics alter " + t.topic.GetName() + " --config max.message.bytes=BYTES` allows larger records"
		return &usageError{message: err.Error(), advice: advice}
	case errors.Is(err, kgo.ErrRecordTimeout):
		return notServed(err)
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

// lastLine ends the last line of the input where nobody did, so that it is a record too.
type lastLine struct {
	in    io.Reader
	last  byte
	ended bool
}

// Read implements io.Reader.
func (l *lastLine) Read(b []byte) (int, error) {
	if l.ended || len(b) == 0 {
		return 0, io.EOF
	}
	n, err := l.in.Read(b)
	if n > 0 {
		l.last = b[n-1]
		return n, nil
	}
	if errors.Is(err, io.EOF) {
		l.ended = true
		if l.last != 0 && l.last != '\n' {
			b[0] = '\n'
			return 1, nil
		}
	}
	return n, err
}
