package cli

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// partitionsEvery is how often a consumer looks for partitions that were added. Somebody waits for their records.
const partitionsEvery = 5 * time.Second

// fetchWait bounds how long a partition that was added or moved waits behind the fetch that is under way.
const fetchWait = time.Second

// commitWait bounds the last commit of a group's offsets.
const commitWait = 5 * time.Second

type consumeOptions struct {
	from      string
	group     string
	partition int32
	count     int
	untilEnd  bool
	format    string
	registry  string
	raw       bool
}

func (a *app) consumeCommand() *cobra.Command {
	var o consumeOptions
	c := &cobra.Command{
		Use: "consume TOPIC", Short: "Print the records of a topic, and go on with new ones",
		Long: `Print the records of a topic, and go on with new ones until interrupted.

--format says how a record is printed: %t topic, %p partition, %o offset, %k key, %v
value, %h{%k=%v } headers, %d{strftime[%F %T]} time, \t a tab. With --output json each record
is an object on a line of its own; what is no text is in base64, under key_base64 and
value_base64.

A key or a value in the wire format of a schema registry is printed as JSON, unless --raw is
given or the format is for exact bytes (%V, %v{hex}, %v at its end). --output json keeps the
bytes, and adds key_json, key_schema, value_json and value_schema.

With --until-end the exit status is 0 only if every committed record was printed that was there
at the start. The command waits for open transactions and slow brokers, and gives up when it
has made no progress for --timeout.

With --group the records are shared with the group's other members, and the group
commits its offsets, so that it resumes where this command stopped.`,
		Example: `  ister consume orders --until-end
  ister consume orders --from -10 --format '%p %o %k %v\n'
  ister consume orders --from 2026-01-31T12:00:00Z --output json | jq .value`,
		Args: oneArgument("TOPIC", "orders"),
	}
	c.Flags().StringVar(&o.from, "from", "earliest",
		"where to begin: earliest, latest, an offset, a date or time (UTC), an age (15m, 7d), or -N for the last N of each partition")
	c.Flags().StringVarP(&o.group, "group", "g", "", "read as a member of this consumer group; --from counts where it has committed nothing")
	c.Flags().Int32Var(&o.partition, "partition", -1, "read this partition only (default: all)")
	c.Flags().IntVarP(&o.count, "count", "n", 0, "end after so many records (default: no bound)")
	c.Flags().BoolVarP(&o.untilEnd, "until-end", "e", false, "end when everything was printed that is there now")
	c.Flags().StringVarP(&o.format, "format", "f", lineFormat, "how a record is printed")
	c.Flags().BoolVar(&o.raw, "raw", false, "do not decode keys and values by their schemas")
	addRegistryFlag(c.Flags(), &o.registry)
	c.RunE = a.run(func(c *call) error { return c.consume(o) })
	return c
}

func (c *call) consume(o consumeOptions) error {
	if o.count < 0 {
		return c.wrong("--count", strconv.Itoa(o.count), "0 or more")
	}
	if o.group != "" && (o.untilEnd || o.partition >= 0) {
		return c.misuse("--group goes with neither --partition nor --until-end: the group says who reads which partition", "leave one of them out; --count ends a member of a group")
	}
	from, err := userinput.ParsePosition(o.from, c.started, time.UTC)
	if err != nil {
		return c.unreadable("--from", o.from, orTime("earliest, latest, an offset, -N, an age such as 15m or 7d", err))
	}
	formatter, err := kgo.NewRecordFormatter(o.format)
	if err != nil {
		return c.wrong("--format", fmt.Sprintf("%q (%v)", o.format, err), "a layout such as '%p %o %v\\n'")
	}
	decoder, err := c.recordDecoder(o)
	if err != nil {
		return err
	}
	t, err := c.partitionTarget(c.args[0], o.partition)
	if err != nil {
		return err
	}
	if err := c.checkStart(t, o, from); err != nil {
		return err
	}
	if o.group != "" {
		c.announceKafkaChange() // It commits offsets.
	}
	p := &printer{
		left: o.count, decoder: decoder, format: c.recordFormat(formatter, strings.Contains(o.format, "%d")),
		out: bufio.NewWriterSize(c.stdout, pipeAtomicBytes), commits: o.group != "",
	}
	polling, stop := context.WithCancelCause(c.command.Context())
	defer stop(nil)
	if o.untilEnd {
		err = c.consumeUntilEnd(polling, t, o.partition, from, p, kgo.WithHooks(onRefusedLogin(stop)))
	} else {
		err = c.consumeOnward(polling, t, o, startAt(from), p, kgo.WithHooks(onRefusedLogin(stop)))
	}
	if cause := context.Cause(polling); isRefusedLogin(cause) {
		return cause
	}
	return err
}

// recordFormat gives a record in the layout of --format, or as JSON. The bytes are valid until the next record.
func (c *call) recordFormat(
	formatter *kgo.RecordFormatter, showsTime bool,
) func(*kgo.Record, [2]*records.Decoded) ([]byte, error) {
	if c.output == formatTable {
		hasWarned := false
		var line []byte
		return func(r *kgo.Record, decoded [2]*records.Decoded) ([]byte, error) {
			if at, note := records.TimeOf(r); showsTime && note != "" {
				r.Timestamp = at
				if !hasWarned {
					_, _ = fmt.Fprintf(c.stderr, "Warning: partition %d, offset %d: %s. --output json marks each such record.\n",
						r.Partition, r.Offset, note)
				}
				hasWarned = true
			}
			line = formatter.AppendRecord(line[:0], withJSON(r, decoded))
			return line, nil
		}
	}
	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false)
	return func(r *kgo.Record, decoded [2]*records.Decoded) ([]byte, error) {
		line.Reset()
		err := encoder.Encode(consumedOf(r).with(decoded[0], decoded[1]))
		return text.JSON(line.Bytes()), err
	}
}

// consumeUntilEnd prints what the topic holds now. It prints what it can even if it must fail for the rest.
func (c *call) consumeUntilEnd(
	ctx context.Context, t target, partition int32, from userinput.Position, p *printer, hooks kgo.Opt,
) error {
	kafka, err := t.connect(hooks)
	if err != nil {
		return err
	}
	defer kafka.Close()
	patience := c.patience()
	present, err := c.locate(kafka, t, partition, from)
	if err != nil {
		return err
	}
	present.Flush = p.flush
	err = present.Each(ctx, patience, func(r *kgo.Record) error { return p.take(ctx, r) })
	switch {
	case errors.Is(err, errCounted):
		return nil
	case errors.Is(err, records.ErrOpenTransaction):
		return client.Result{
			Extent: client.Unknown, Reason: "NOT_FINISHED", Subject: t.topic.GetName(),
			Message: err.Error(), Advice: records.OpenTransactionAdvice,
		}.Err()
	case errors.As(err, new(*records.UnreadError)):
		return orNotServed(err)
	}
	return err
}

// locate finds the offsets that are to be read.
func (c *call) locate(kafka *kgo.Client, t target, partition int32, from userinput.Position) (records.Present, error) {
	present, err := records.Locate(c.context, kafka, t.topic.GetKafkaName(), partition, from)
	if interrupt := c.command.Context().Err(); interrupt != nil { // The Kafka client may report it as anything.
		return present, interrupt
	}
	count := int(t.topic.GetPartitionCount())
	if err == nil && partition == records.AllPartitions && present.Partitions() < count {
		err = fmt.Errorf("a broker knows only %d of the topic's %d partitions yet", present.Partitions(), count)
	}
	return present, orNotServed(err)
}

// orNotServed blames the brokers for a failed read, unless it was refused or interrupted.
func orNotServed(err error) error {
	if err == nil || isDenied(err) || errors.Is(err, context.Canceled) {
		return err
	}
	return notServed(err)
}

// consumeOnward prints records as they come.
func (c *call) consumeOnward(
	ctx context.Context, t target, o consumeOptions, start kgo.Offset, p *printer, hooks kgo.Opt,
) error {
	refusals := &records.Refusals{}
	options := []kgo.Opt{
		kgo.ConsumeStartOffset(start), kgo.ConsumeResetOffset(start), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), kgo.MetadataMaxAge(partitionsEvery), kgo.FetchMaxWait(fetchWait),
		kgo.WithLogger(refusals), hooks,
	}
	topic := t.topic.GetKafkaName()
	switch {
	case o.group != "":
		group := text.Decode(o.group)
		options = append(options, kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group), kgo.AutoCommitMarks())
	case o.partition >= 0:
		options = append(options, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {o.partition: start}}))
	default:
		options = append(options, kgo.ConsumeTopics(topic))
	}
	kafka, err := t.connect(options...)
	if err != nil {
		return err
	}
	defer kafka.Close()
	err = p.poll(ctx, kafka)
	if isRefusedLogin(context.Cause(ctx)) {
		return err
	}
	if o.group != "" {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(c.context), commitWait)
		defer cancel()
		if commitErr := kafka.CommitMarkedOffsets(ctx); err == nil && commitErr != nil {
			err = fmt.Errorf("what was printed last may be read again, since the group's offsets were not committed: %w",
				refusals.Explain(commitErr))
		}
	}
	return err
}

// startAt is where a position of --from begins. A shift counts back from the end.
func startAt(p userinput.Position) kgo.Offset {
	offset := kgo.NewOffset()
	switch {
	case p.Kind == userinput.AtEarliest:
		return offset.AtStart()
	case p.Kind == userinput.AtLatest:
		return offset.AtEnd()
	case p.Kind == userinput.AtTime:
		return offset.AfterMilli(p.Time.UnixMilli())
	case p.Number < 0:
		return offset.AtEnd().Relative(p.Number)
	}
	return offset.At(p.Number)
}

// checkStart refuses a time that was given as a number, for which nothing would be printed.
func (c *call) checkStart(t target, o consumeOptions, from userinput.Position) error {
	if _, isTime := userinput.NumberAsTime(from.Number, c.started); !isTime {
		return nil
	}
	kafka, err := t.connect()
	if err != nil {
		return err
	}
	defer kafka.Close()
	present, err := c.locate(kafka, t, o.partition, from)
	if err != nil {
		return err
	}
	if err := userinput.CheckOffset(from.Number, present.Furthest(), c.started); err != nil {
		return c.unreadable("--from", o.from, err)
	}
	return nil
}

// errCounted ends a read that has printed as many records as --count says.
var errCounted = errors.New("enough records were printed")

// printer decodes, prints and counts records.
type printer struct {
	decoder *recordDecoder
	format  func(*kgo.Record, [2]*records.Decoded) ([]byte, error)
	out     *bufio.Writer // It is flushed before each wait for records.
	left    int           // records still to print; 0: no bound
	// commits says that a record's offset may be committed once it has been taken. It is then written at once.
	commits bool
}

// pipeAtomicBytes is the longest write to a pipe that Linux does not mix with the writes of other processes.
const pipeAtomicBytes = 4096

// print splits no record between two writes.
func (p *printer) print(r *kgo.Record, decoded [2]*records.Decoded) error {
	line, err := p.format(r, decoded)
	if err == nil && len(line) > p.out.Available() {
		err = p.out.Flush()
	}
	if err == nil {
		_, err = p.out.Write(line)
	}
	if err == nil && p.commits {
		err = p.out.Flush()
	}
	return err
}

func (p *printer) flush() error {
	if err := p.out.Flush(); err != nil {
		return fmt.Errorf("write the result: %w", err)
	}
	return nil
}

// take prints a record. After the last one that is wanted, it returns errCounted.
func (p *printer) take(ctx context.Context, r *kgo.Record) error {
	decoded, err := p.decoder.decode(ctx, r)
	if err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	if err := p.print(r, decoded); err != nil {
		return fmt.Errorf("write the result: %w", err)
	}
	if p.left--; p.left == 0 {
		return errCounted
	}
	return nil
}

// poll prints what a consumer gets. An interrupt is how that is ended, and no failure unless --count asks for more.
func (p *printer) poll(ctx context.Context, kafka *kgo.Client) error {
	for ctx.Err() == nil {
		fetches := kafka.PollFetches(ctx)
		err := fetches.Err()
		for got := fetches.RecordIter(); err == nil && !got.Done(); {
			if r := got.Next(); !r.Attrs.IsControl() {
				if err = p.take(ctx, r); err == nil || errors.Is(err, errCounted) {
					kafka.MarkCommitRecords(r)
				}
			}
		}
		err = cmp.Or(p.flush(), err)
		if errors.Is(err, errCounted) {
			return nil
		}
		if err != nil && !errors.Is(err, ctx.Err()) {
			return err
		}
	}
	if p.left > 0 {
		return fmt.Errorf("%d more records were to be printed: %w", p.left, ctx.Err())
	}
	return nil
}

// onRefusedLogin is called when a broker refuses the client's login, as it does once a token has expired. The client
// would try again for ever, and tell no poll.
type onRefusedLogin func(error)

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (f onRefusedLogin) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if isRefusedLogin(err) {
		f(err)
	}
}

// isRefusedLogin is also true where a broker takes no login of that kind, or none at all.
func isRefusedLogin(err error) bool {
	return isDenied(err) || errors.Is(err, kerr.UnsupportedSaslMechanism) || errors.Is(err, kerr.IllegalSaslState)
}

// consumed is a record as JSON.
type consumed struct {
	Topic       string            `json:"topic"`
	Partition   int32             `json:"partition"`
	Offset      int64             `json:"offset"`
	Time        time.Time         `json:"time"`
	TimeNote    string            `json:"time_note,omitempty"`
	Key         *string           `json:"key"`
	KeyBase64   []byte            `json:"key_base64,omitempty"`
	Value       *string           `json:"value"`
	ValueBase64 []byte            `json:"value_base64,omitempty"`
	Headers     map[string]string `json:"headers,omitempty"`
	// HeadersExact has all headers in order, where Headers cannot: a name is repeated, or a value is null or no text.
	HeadersExact []exactHeader `json:"headers_exact,omitempty"`

	// What the key and the value decode to, if they have a schema.
	KeyJSON     json.RawMessage `json:"key_json,omitempty"`
	KeySchema   *records.Label  `json:"key_schema,omitempty"`
	ValueJSON   json.RawMessage `json:"value_json,omitempty"`
	ValueSchema *records.Label  `json:"value_schema,omitempty"`
}

func (c consumed) with(key, value *records.Decoded) consumed {
	if key != nil {
		c.KeyJSON, c.KeySchema = key.JSON, &key.Schema
	}
	if value != nil {
		c.ValueJSON, c.ValueSchema = value.JSON, &value.Schema
	}
	return c
}

type exactHeader struct {
	Name  []byte `json:"name_base64"`
	Value []byte `json:"value_base64"`
}

// record is the inverse of consumedOf, for the key, the value and the headers.
func (c consumed) record() *kgo.Record {
	r := &kgo.Record{Key: c.KeyBase64, Value: c.ValueBase64}
	if c.Key != nil {
		r.Key = []byte(*c.Key)
	}
	if c.Value != nil {
		r.Value = []byte(*c.Value)
	}
	for _, h := range c.HeadersExact {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(h.Name), Value: h.Value})
	}
	if r.Headers == nil {
		for _, name := range slices.Sorted(maps.Keys(c.Headers)) {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(c.Headers[name])})
		}
	}
	return r
}

func consumedOf(r *kgo.Record) consumed {
	out := consumed{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset}
	out.Time, out.TimeNote = records.TimeOf(r)
	out.Key, out.KeyBase64 = textOr(r.Key)
	out.Value, out.ValueBase64 = textOr(r.Value)
	for _, h := range r.Headers {
		if out.Headers == nil {
			out.Headers = map[string]string{}
		}
		out.Headers[h.Key] = string(h.Value)
	}
	isNoText := func(h kgo.RecordHeader) bool {
		return h.Value == nil || !utf8.Valid(h.Value) || !utf8.ValidString(h.Key)
	}
	if len(out.Headers) < len(r.Headers) || slices.ContainsFunc(r.Headers, isNoText) {
		for _, h := range r.Headers {
			out.HeadersExact = append(out.HeadersExact, exactHeader{Name: []byte(h.Key), Value: h.Value})
		}
	}
	return out
}

// textOr gives bytes as text when they are some, and else as they are.
func textOr(b []byte) (*string, []byte) {
	if b == nil || !utf8.Valid(b) {
		return nil, b
	}
	text := string(b)
	return &text, nil
}
