package cli

import (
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
	"sync"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/feature/records"
	"github.com/ister-mq/ister/internal/leaf/rawkafka"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// partitionsEvery is how often a consumer looks for partitions that were added. Somebody waits for their records.
const partitionsEvery = 5 * time.Second

// quietMax ends --until-end where the last offsets of a partition hold no record, as after compaction.
const quietMax = 5 * time.Second

// fetchWait is how long a broker without records takes to say so. It does that several times within quietMax.
const fetchWait = time.Second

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
	start := startAt(from)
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
	heard := &fetchAnswers{}
	refusals := &records.Refusals{}
	polling, stop := context.WithCancelCause(c.command.Context())
	defer stop(nil)
	options := []kgo.Opt{
		kgo.ConsumeStartOffset(start), kgo.ConsumeResetOffset(start), kgo.KeepControlRecords(), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.MetadataMaxAge(partitionsEvery), kgo.FetchMaxWait(fetchWait), kgo.WithHooks(heard, onRefusedLogin(stop)),
		kgo.WithLogger(refusals),
	}
	topic := t.topic.GetKafkaName()
	switch {
	case o.group != "":
		options = append(options, kgo.ConsumeTopics(topic), kgo.ConsumerGroup(text.Decode(o.group)), kgo.AutoCommitMarks())
	case o.partition >= 0:
		options = append(options, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {o.partition: start}}))
	default:
		options = append(options, kgo.ConsumeTopics(topic))
	}
	client, err := t.connect(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	p := &printer{client: client, topic: topic, heard: heard, refusals: refusals, left: o.count, decoder: decoder}
	p.print = func(r *kgo.Record, decoded [2]*records.Decoded) error {
		_, err := c.stdout.Write(formatter.AppendRecord(nil, withJSON(r, decoded)))
		return err
	}
	if c.output != formatTable {
		var line bytes.Buffer
		encoder := json.NewEncoder(&line)
		encoder.SetEscapeHTML(false)
		p.print = func(r *kgo.Record, decoded [2]*records.Decoded) error {
			line.Reset()
			if err := encoder.Encode(consumedOf(r).with(decoded[0], decoded[1])); err != nil {
				return err
			}
			_, err := c.stdout.Write(text.JSON(line.Bytes()))
			return err
		}
	}
	var unknownEnd error
	if o.untilEnd {
		p.patience = c.patience()
		// What is known to be committed is printed even if the command must fail for the rest.
		if p.ends, unknownEnd = endsOf(c.context, client, t.topic, o.partition); p.ends == nil {
			return unknownEnd
		}
	}
	err = cmp.Or(p.run(polling), unknownEnd)
	if cause := context.Cause(polling); isDenied(cause) {
		return cause
	}
	if o.group != "" {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(c.context), quietMax)
		defer cancel()
		if commitErr := client.CommitMarkedOffsets(ctx); err == nil && commitErr != nil {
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
	ends, err := endsOf(c.context, kafka, t.topic, o.partition)
	if err != nil {
		return err
	}
	end := slices.Max(append(slices.Collect(maps.Values(ends)), 0))
	if err := userinput.CheckOffset(from.Number, end, c.started); err != nil {
		return c.unreadable("--from", o.from, err)
	}
	return nil
}

// endsOf are the offsets at which there is nothing to print for now, by partition. Empty partitions are
// left out. If a leader cannot tell its end, the error may come with the ends of what is known to be committed.
func endsOf(ctx context.Context, client *kgo.Client, topic *adminv1.Topic, only int32) (map[int32]int64, error) {
	ends, err := records.AwaitEnds(ctx, func() (map[int32]int64, error) { return askEnds(ctx, client, topic, only) })
	if errors.Is(err, errEndUnknown) {
		return ends, notServed(err)
	}
	return ends, err
}

var errEndUnknown = errors.New("is not known")

// askEnds is one attempt of endsOf.
func askEnds(ctx context.Context, client *kgo.Client, topic *adminv1.Topic, only int32) (map[int32]int64, error) {
	admin := kadm.NewClient(client)
	name := topic.GetKafkaName()
	// Both calls give what they have when some partitions fail. Only those that are to be read matter.
	starts, startsErr := admin.ListStartOffsets(ctx, name)
	ends, endsErr := admin.ListCommittedOffsets(ctx, name)
	if err := errors.Join(startsErr, endsErr); isDenied(err) || errors.Is(err, context.Canceled) {
		return nil, err
	}
	out := map[int32]int64{}
	known := rawkafka.KnownEnds(ctx, client, name, starts, ends)
	var unknownTail error
	for partition := range topic.GetPartitionCount() {
		if only >= 0 && partition != only {
			continue
		}
		start, hasStart := starts.Lookup(name, partition)
		end, hasEnd := ends.Lookup(name, partition)
		if knownEnd, isKnown := known[partition]; isKnown {
			unknownTail = cmp.Or(unknownTail, fmt.Errorf(
				"whether partition %d has committed records from offset %d on %w: %w",
				partition, knownEnd.LastStable, errEndUnknown, end.Err))
			end = kadm.ListedOffset{Offset: knownEnd.LastStable}
		}
		if !hasStart || !hasEnd || start.Err != nil || end.Err != nil {
			cause := cmp.Or(start.Err, end.Err, startsErr, endsErr, errors.New("no broker lists it"))
			return nil, fmt.Errorf("the end of partition %d %w: %w", partition, errEndUnknown, cause)
		}
		if end.Offset > start.Offset {
			out[partition] = end.Offset
		}
	}
	return out, unknownTail
}

// printer prints records until there is a reason to stop.
type printer struct {
	topic    string
	heard    *fetchAnswers
	refusals *records.Refusals
	patience time.Duration // how long a leader may be silent while an end is awaited
	client   *kgo.Client
	decoder  *recordDecoder
	print    func(*kgo.Record, [2]*records.Decoded) error
	left     int             // records still to print; 0: no bound
	ends     map[int32]int64 // partitions that are not read to their end; nil: go on for ever
}

func (p *printer) run(ctx context.Context) error {
	for p.ends == nil || len(p.ends) > 0 {
		fetches, err := p.poll(ctx)
		if ctx.Err() != nil {
			return nil // an interrupt is how this command is ended
		}
		if err != nil {
			return err
		}
		for _, r := range fetches.Records() {
			if end, ok := p.ends[r.Partition]; ok && r.Offset+1 >= end {
				delete(p.ends, r.Partition)
			}
			if r.Attrs.IsControl() {
				continue
			}
			decoded, err := p.decoder.decode(ctx, r)
			if err != nil && ctx.Err() != nil {
				return nil
			} else if err != nil {
				return err
			}
			if err := p.print(r, decoded); err != nil {
				return fmt.Errorf("write the result: %w", err)
			}
			p.client.MarkCommitRecords(r)
			if p.left--; p.left == 0 {
				return nil
			}
		}
	}
	return nil
}

// poll waits for records. When an end is awaited and none come, a partition is at its end only if its leader still
// answers: silence says nothing about what is left.
func (p *printer) poll(ctx context.Context) (kgo.Fetches, error) {
	if p.ends == nil {
		fetches := p.client.PollFetches(ctx)
		return fetches, fetches.Err()
	}
	for waited := time.Duration(0); len(p.ends) > 0; waited += quietMax {
		if waited >= p.patience {
			first := slices.Min(slices.Collect(maps.Keys(p.ends)))
			err := fmt.Errorf("partition %d was not read to its end: its leader does not answer, or refuses", first)
			return nil, notServed(p.refusals.Explain(err))
		}
		began := time.Now()
		p.heard.take()
		bounded, cancel := context.WithTimeout(ctx, quietMax)
		fetches := p.client.PollFetches(bounded)
		cancel()
		if !errors.Is(fetches.Err0(), context.DeadlineExceeded) {
			return fetches, fetches.Err()
		}
		answers := p.heard.take()
		// An answer with an error says nothing about what is left. After one, the client leaves that partition out of
		// its fetches until it has new metadata, which can take as long as a whole round here.
		if p.refusals.CameSince(began.Add(-quietMax)) {
			continue
		}
		maps.DeleteFunc(p.ends, func(partition int32, _ int64) bool {
			leader, _, err := p.client.PartitionLeader(p.topic, partition)
			return err == nil && answers[leader] > 1 // The first answer may be to a fetch without this partition.
		})
	}
	return nil, nil
}

// onRefusedLogin is called when a broker refuses the client's login, as it does once a token has expired. The client
// would try again for ever, and tell no poll.
type onRefusedLogin func(error)

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (f onRefusedLogin) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if isDenied(err) {
		f(err)
	}
}

// fetchAnswers counts the fetches that each broker has answered.
type fetchAnswers struct {
	mu       sync.Mutex // guards byBroker
	byBroker map[int32]int
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (f *fetchAnswers) OnBrokerE2E(broker kgo.BrokerMetadata, key int16, exchange kgo.BrokerE2E) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byBroker != nil && key == kmsg.Fetch.Int16() && exchange.Err() == nil {
		f.byBroker[broker.NodeID]++
	}
}

// take returns the counts since it was last called.
func (f *fetchAnswers) take() map[int32]int {
	f.mu.Lock()
	defer f.mu.Unlock()
	taken := f.byBroker
	f.byBroker = map[int32]int{}
	return taken
}

// consumed is a record as JSON.
type consumed struct {
	Topic       string            `json:"topic"`
	Partition   int32             `json:"partition"`
	Offset      int64             `json:"offset"`
	Time        time.Time         `json:"time"`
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
	out := consumed{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Time: r.Timestamp.UTC()}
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
