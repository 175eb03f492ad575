package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/perf"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// NewPerfCommand is the command `perf`. It takes the same flags for the cluster as `produce`.
func NewPerfCommand() *cobra.Command {
	a := &app{}
	root := newGroup("perf", "Measure the throughput and latency of any Kafka-compatible cluster",
		`Measure the throughput and latency of any Kafka-compatible cluster.

Each workload creates a topic of its own, warms up, measures, and deletes the topic and its
groups. Ctrl-C does the same early, and prints what was measured. No other topic is written
to, but the load is real: give --rate on a cluster that has other work, and for a long run
--config retention.bytes=1GiB.`,
		a.perfCommand(perf.Produce, "Write records in batches; latency is until the acknowledgement"),
		a.perfCommand(perf.Latency, "Write records on a schedule; latency is until they are consumed"),
		a.perfCommand(perf.Requests, "Write with one record in flight for each client"),
		a.perfCommand(perf.Transactions, "Commit one transaction after another with each client"),
		a.perfCommand(perf.Commits, "Commit offsets, one commit in flight for each client"),
		a.perfCommand(perf.Consume, "Read a backlog from its start, without a group"))
	root.Example = `  ister perf produce --record-size 100 --duration 30s
  ister perf latency --rate 20000 --output json
  ister perf requests --clients 64 --broker-addr kafka-1:9092
  ister perf consume --topic orders`
	root.SilenceErrors, root.SilenceUsage = true, true
	root.SetFlagErrorFunc(flagError)
	a.addFlags(root.PersistentFlags())
	root.PersistentFlags().Lookup("timeout").Usage = "how long the cluster may be silent, such as 90s (default 30s)"
	addBrokerFlags(root.PersistentFlags())
	addAliases(root)
	userinput.AdoptFlags(root)
	return root
}

type perfOptions struct {
	perf.Workload
	duration, warmUp time.Duration
	count            int64
	config           []string
	acks             string

	user, passwordFile, mechanism string
}

func (a *app) perfCommand(kind perf.Kind, short string) *cobra.Command {
	o := &perfOptions{Workload: perf.Default(kind), acks: "all", mechanism: "scram-sha-256"}
	c := &cobra.Command{
		Use: string(kind), Short: short, Args: noArguments,
		RunE: a.run(func(c *call) error { return c.perf(o, cmp.Or(a.timeout, defaultTimeout)) }),
	}
	o.addFlags(c.Flags())
	return c
}

func (o *perfOptions) addFlags(flags *pflag.FlagSet) {
	flags.StringVar(&o.Prefix, "prefix", o.Prefix, "how the names of the topic, groups and transactional ids begin")
	flags.IntVar(&o.Partitions, "partitions", o.Partitions, "partitions of the topic")
	flags.IntVar(&o.ReplicationFactor, "replication-factor", 0, "replicas of each partition (default: the cluster's)")
	flags.StringArrayVar(&o.config, "config", nil, "a setting of the topic, key=value; can be repeated")
	flags.IntVar(&o.Clients, "clients", o.Clients, "clients, each with its own connections")
	flags.Int64Var(&o.count, "count", 0, "stop after so many "+o.Kind.Unit())
	flags.StringVar(&o.user, "user", "", "log in to the Kafka port with this name, in place of a token")
	flags.StringVar(&o.passwordFile, "password-file", "", "file with the password of --user")
	flags.Var(choiceValue{&o.mechanism, []string{"scram-sha-256", "scram-sha-512", "plain"}},
		"sasl-mechanism", "how --user logs in")
	if o.Kind == perf.Consume {
		flags.DurationVar(&o.duration, "duration", 0, "read again and again for so long (default: once)")
		flags.StringVar(&o.Topic, "topic", "", "read this topic in place of a new one")
		flags.Int64Var(&o.Backlog, "backlog", o.Backlog, "records that are first written to the new topic")
	} else {
		flags.DurationVar(&o.duration, "duration", 0, "how long to measure (default 10s, unless --count is given)")
		flags.DurationVar(&o.warmUp, "warm-up", 2*time.Second, "how long the load runs before it is measured")
	}
	if o.Kind == perf.Commits {
		return
	}
	flags.Var(sizeValue{&o.RecordBytes}, "record-size", "size of a value, such as 100 or 4KiB")
	flags.IntVar(&o.Keys, "keys", 0, "give records so many different keys (default: no keys)")
	flags.Var(choiceValue{&o.Compression, slices.Sorted(maps.Keys(perf.Codecs))},
		"compression", "how batches are compressed; values are random letters")
	if o.Kind == perf.Transactions {
		flags.IntVar(&o.TransactionRecords, "records", o.TransactionRecords, "records in a transaction")
	} else if o.Kind != perf.Consume {
		flags.Var(choiceValue{&o.acks, []string{"all", "1"}}, "acks", "1 waits for the leader alone")
	}
	if o.Kind == perf.Produce || o.Kind == perf.Latency {
		flags.IntVar(&o.Rate, "rate", o.Rate, "records a second of all clients; 0: as many as the cluster takes")
		flags.Var(sizeValue{&o.BatchBytes}, "batch-size", "most bytes in a batch, as batch.size")
		flags.DurationVar(&o.Linger, "linger", o.Linger, "how long a batch waits to fill, as linger.ms")
	}
}

// sizeValue is a number of bytes, with or without a unit.
type sizeValue struct{ value *int }

func (v sizeValue) String() string { return fmt.Sprint(*cmp.Or(v.value, new(int))) }
func (v sizeValue) Type() string   { return "size" }

func (v sizeValue) Set(text string) error {
	n, err := userinput.Size(text)
	*v.value = int(min(n, math.MaxInt32))
	return err
}

// checkPerf completes the workload from the flags, and refuses what makes no sense.
func (c *call) checkPerf(o *perfOptions) (err error) {
	given := c.command.Flags().Changed
	switch {
	case given("duration") && o.duration <= 0:
		return c.wrong("--duration", o.duration.String(), "more than 0")
	case given("count") && o.count <= 0:
		return c.wrong("--count", fmt.Sprint(o.count), "1 or more")
	case o.warmUp < 0:
		return c.wrong("--warm-up", o.warmUp.String(), "0 or more")
	case given("topic") && o.Topic == "":
		return c.wrong("--topic", `""`, "the name of a topic")
	case (o.user == "") != (o.passwordFile == "") || given("sasl-mechanism") && o.user == "":
		return c.misuse("a login needs both --user and --password-file", "give both, or neither")
	}
	for _, name := range []string{
		"backlog", "partitions", "replication-factor", "config", "record-size", "keys", "compression", "prefix",
	} {
		if o.Topic != "" && given(name) {
			return c.misuse("--"+name+" is for a new topic, and --topic names one that exists", "leave one of them out")
		}
	}
	if o.duration == 0 && o.count == 0 && o.Kind != perf.Consume {
		o.duration = 10 * time.Second
	}
	if o.Config, err = settings(c.command, o.config); err != nil {
		return err
	}
	o.LeaderAck = o.acks == "1"
	if invalid, ok := errors.AsType[*perf.InvalidError](o.Check()); ok {
		return c.wrong("--"+invalid.Setting, invalid.Got, invalid.Expected)
	}
	return nil
}

func (c *call) perfTarget(o *perfOptions) (target, error) {
	brokers, err := c.kafka()
	if err != nil || o.user == "" {
		return brokers, err
	}
	password, err := userinput.ReadToken(o.passwordFile)
	if err != nil {
		return brokers, c.unreadable("--password-file", o.passwordFile, err)
	}
	brokers.login.SASL, err = kafkalogin.Password(o.mechanism, o.user, password)
	return brokers, err
}

func (c *call) perf(o *perfOptions, timeout time.Duration) error {
	if err := c.checkPerf(o); err != nil {
		return err
	}
	brokers, err := c.perfTarget(o)
	if err != nil {
		return err
	}
	probe, err := brokers.connect()
	if err != nil {
		return c.misuse(err.Error(), "give --"+flagname.Kafka+" as HOST:PORT")
	}
	probe.Close()
	c.announceKafkaChange()
	say := c.stderr
	if c.output != formatTable {
		say = io.Discard
	}
	if o.Kind == perf.Consume && o.Topic == "" {
		_, _ = fmt.Fprintf(say, "writing a backlog of %d records\n", o.Backlog)
	}
	ctx := c.command.Context() // --timeout bounds a silence, not the run.
	session, err := perf.Open(ctx, perf.Cluster{Connect: brokers.connect, Timeout: timeout}, o.Workload)
	if err != nil {
		return perfError(err)
	}
	err = c.measure(ctx, session, o, say)
	return perfError(errors.Join(err, session.Close(ctx)))
}

// measure prints what was measured, also when the run ends early.
func (c *call) measure(ctx context.Context, session *perf.Session, o *perfOptions, say io.Writer) error {
	o.Partitions, o.ReplicationFactor = session.Shape()
	_, _ = fmt.Fprintf(say, "topic %s: %s, replication factor %d; %s\n", session.Topic(),
		plural.Count(o.Partitions, "partition"), o.ReplicationFactor, plural.Count(o.Clients, "client"))
	progress := func(phase string) func(perf.Result) {
		return func(r perf.Result) {
			_, _ = fmt.Fprintf(say, "%s%s  %s\n", phase, throughput(o.Kind, r), latencies(r.Latency))
		}
	}
	if o.warmUp > 0 {
		limit := perf.Limit{Duration: o.warmUp, Progress: progress("warm-up: ")}
		if !c.command.Flags().Changed("warm-up") {
			limit.Count = o.count
		}
		if _, err := session.Measure(ctx, limit); err != nil {
			return err
		}
	}
	result, err := session.Measure(ctx, perf.Limit{Duration: o.duration, Count: o.count, Progress: progress("")})
	if err != nil && result.Count == 0 {
		return err
	}
	return errors.Join(err, c.printPlain(perfReportOf(o.Workload, result, err == nil), func(w io.Writer) {
		var f fields
		measured := fmt.Sprintf("%d %s in %.1f s", result.Count, o.Kind.Unit(), result.Elapsed.Seconds())
		if err != nil {
			measured += " (ended early)"
		}
		f.add("Measured", measured)
		f.add("Throughput", throughput(o.Kind, result))
		if result.Latency != nil {
			f.add("Latency", latencies(result.Latency))
		}
		if result.WorstMinute != nil {
			f.add("Worst minute", latencies(result.WorstMinute))
		}
		if err == nil && isBehind(o.Workload, result) {
			f.add("Note", fmt.Sprintf("the cluster or this client did not keep up with --rate %d", o.Rate))
		}
		f.print(w)
	}))
}

func isBehind(w perf.Workload, r perf.Result) bool { return r.PerSecond() < 0.95*float64(w.Rate) }

func throughput(kind perf.Kind, r perf.Result) string {
	out := fmt.Sprintf("%.0f %s/s", r.PerSecond(), kind.Unit())
	if kind != perf.Commits {
		out += fmt.Sprintf(", %s/s", size(int64(r.BytesPerSecond())))
	}
	return out
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

func latencies(p *perf.Percentiles) string {
	if p == nil {
		return ""
	}
	return fmt.Sprintf("p50 %.2f ms, p95 %.2f, p99 %.2f, p99.9 %.2f, max %.2f",
		milliseconds(p.P50), milliseconds(p.P95), milliseconds(p.P99), milliseconds(p.P999), milliseconds(p.Max))
}

// perfReport is the result as JSON.
type perfReport struct {
	Workload       perf.Workload      `json:"workload"`
	Complete       bool               `json:"complete"`
	Unit           string             `json:"unit"`
	Count          int64              `json:"count"`
	Bytes          int64              `json:"bytes"`
	Seconds        float64            `json:"seconds"`
	PerSecond      float64            `json:"per_second"`
	BytesPerSecond float64            `json:"bytes_per_second"`
	LatencyMillis  map[string]float64 `json:"latency_ms"` // null: nothing was timed
	// WorstMinuteMillis is left out of a run of less than a minute.
	WorstMinuteMillis map[string]float64 `json:"worst_minute_ms,omitempty"`
}

func perfReportOf(w perf.Workload, r perf.Result, isComplete bool) perfReport {
	if w.Topic != "" && r.Count > 0 {
		w.Backlog, w.RecordBytes = 0, int(r.Bytes/r.Count)
	}
	return perfReport{
		Workload: w, Complete: isComplete, Unit: w.Kind.Unit(), Count: r.Count, Bytes: r.Bytes,
		Seconds: r.Elapsed.Seconds(), PerSecond: r.PerSecond(), BytesPerSecond: r.BytesPerSecond(),
		LatencyMillis: percentilesOf(r.Latency), WorstMinuteMillis: percentilesOf(r.WorstMinute),
	}
}

func percentilesOf(p *perf.Percentiles) map[string]float64 {
	if p == nil {
		return nil
	}
	return map[string]float64{
		"p50": milliseconds(p.P50), "p95": milliseconds(p.P95), "p99": milliseconds(p.P99),
		"p999": milliseconds(p.P999), "max": milliseconds(p.Max),
	}
}

// perfError gives an error its exit status and advice.
func perfError(err error) error {
	if err == nil || isDenied(err) || errors.Is(err, context.Canceled) {
		return err
	}
	r := &client.Refusal{Message: strings.ReplaceAll(err.Error(), context.DeadlineExceeded.Error(), "the time ran out")}
	code, isCode := errors.AsType[*kerr.Error](err)
	switch {
	case errors.Is(err, perf.ErrEmpty):
		r.Kind, r.Reason = adminv1.Refusal_PRECONDITION, "TOPIC_EMPTY"
		r.Advice = "leave --topic out to have a backlog written"
	case errors.Is(err, perf.ErrOvertaken):
		r.Kind, r.Reason = adminv1.Refusal_UNAVAILABLE, "CONSUMER_OVERTAKEN"
		r.Advice = "lower --rate, or keep records longer with --config retention.ms=N and without compaction"
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		r.Kind, r.Reason = adminv1.Refusal_NOT_FOUND, "TOPIC_NOT_FOUND"
		r.Advice = "see which topics there are: `ister admin topics list`"
	case errors.Is(err, kerr.MessageTooLarge):
		r.Kind, r.Reason = adminv1.Refusal_INVALID, kerr.MessageTooLarge.Message
		r.Advice = "lower --record-size, or raise the topic's limit with --config max.message.bytes=N"
	case isCode && !code.Retriable:
		r.Kind, r.Reason = adminv1.Refusal_INVALID, code.Message
		r.Advice = "change the workload's flags, or the topic's settings with --config"
	default:
		r.Kind, r.Reason = adminv1.Refusal_UNAVAILABLE, "UNREACHABLE"
		r.Advice = "check that the brokers run, and whether their Kafka port needs --ca-file or a login (--command-config)"
	}
	return r
}
