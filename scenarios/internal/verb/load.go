package verb

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/driver"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

type loadStartInputs struct {
	ID       string     `json:"id" default:"load" doc:"name of the load in the history"`
	Topics   []string   `json:"topics" doc:"topics, which other loads may use too; default: all that the run has created"`
	Rate     spec.Curve `json:"rate" default:"30" min:"0" max:"100000" doc:"records per second on each topic, or points such as [{at: 0s, rate: 10}, {at: 1m, rate: 40}] between which it changes linearly; a mirror gets the rate and the sizes of its topic"`
	Messages int64      `json:"messages" default:"0" min:"0" doc:"records over all topics; 0: until stopped"`
	Keys     int64      `json:"keys" default:"8" min:"1" max:"100000" doc:"keys per topic, and one more for each partition that would get none"`
	Size     int64      `json:"size" default:"100" min:"1" max:"1000000" doc:"bytes per record"`
	Large    int64      `json:"large" default:"0" min:"0" max:"1000000" doc:"first write this many records of 64 KiB to each topic, so that a move takes time"`
	HoldAt   []int64    `json:"hold_at" doc:"counts of records after which the producer waits for a load.release"`
	Consume  bool       `json:"consume" default:"true" doc:"also consume the records as they arrive"`
	Only     string     `json:"only" doc:"the only broker that the clients can reach, as in a network partition; they give a record up after 3s; default: all"`

	PerTopic map[string]topicTraffic `json:"per_topic" doc:"by topic name: weight multiplies the rate, size replaces the load's, and stored_bytes are written before the load begins"`

	Producers int64 `json:"producers" default:"1" min:"1" max:"200" doc:"clients that share the rate. Each of several holds up to 1 MiB without an answer, and is passed over while it does"`

	Client string `json:"client" default:"franz-go" enum:"franz-go|librdkafka|java|go|python|rust" doc:"library of the producer and of the live consumer; librdkafka needs Python's confluent-kafka, and java a JDK. go means franz-go, python means librdkafka, and rust is librdkafka through the crate rdkafka"`

	Acks        string `json:"acks" default:"all" enum:"all|1" doc:"1: the leader acknowledges alone, without idempotence; a lost record still counts as a violation"`
	Idempotent  bool   `json:"idempotent" default:"true" doc:"false: retries may repeat and reorder records, which is counted but is not a violation"`
	Compression string `json:"compression" enum:"none|gzip|snappy|lz4|zstd" doc:"compression codec; with one, half of each record is compressible; default: the client's"`

	Settings map[string]string `json:"settings" doc:"settings of the producer by Kafka's names: linger.ms, batch.size, request.timeout.ms and delivery.timeout.ms"`

	Protocol string `json:"protocol" default:"kafka" enum:"kafka|http|mqtt" doc:"the producer's protocol; http and mqtt need cluster.gateways, and mqtt also the rule TOPIC/#=TOPIC"`

	InKafka bool `json:"in_kafka" doc:"its clients, groups and processors use the Apache Kafka of kafka.start"`
}

type loadOutputs struct {
	ID     string `json:"id" doc:"name of the load"`
	Topics int64  `json:"topics" doc:"how many topics"`
	Rate   int64  `json:"rate" doc:"records per second on all topics together at the start, rounded"`
	Client string `json:"client" doc:"the client library that it uses"`
}

type loadInputs struct {
	Load string `json:"load" doc:"name of the load; default: the only one, or the one called load"`
}

type loadReleaseInputs struct {
	Load            string `json:"load" doc:"name of the load; default: the only one, or the one called load"`
	WithDisturbance bool   `json:"with_disturbance" default:"false" doc:"release it when the next disturbing step begins, so that its sends are in flight then"`
}

type loadCounts struct {
	Sent   int64   `json:"sent" doc:"records given to the client"`
	Acked  int64   `json:"acked" doc:"records acknowledged"`
	TookMS float64 `json:"took_ms" doc:"time waited"`
}

type loadStopOutputs struct {
	loadCounts
	sendErrors
}

type loadVerifyInputs struct {
	Load string `json:"load" doc:"name of the load; default: the only one, or the one called load"`

	Moment int64 `json:"restored_to_ns" min:"0" doc:"moment_ns of a restored backup: logs may end anywhere after it"`

	Stall time.Duration `json:"stall" default:"0s" doc:"give up when no record has come for so long; 0: only at the step's timeout"`

	GapsFrom spec.StepID `json:"gaps_from" doc:"produce_gap_ms counts from the start of this step; default: from the start of the load"`
}

type verifyOutputs struct {
	Sent            int64   `json:"sent" doc:"records sent"`
	Acked           int64   `json:"acked" doc:"acknowledged"`
	Failed          int64   `json:"failed" doc:"sends that failed for certain"`
	Unknown         int64   `json:"unknown" doc:"sends with an unknown outcome"`
	UnknownVisible  int64   `json:"unknown_visible" doc:"sends with an unknown outcome that are in the log"`
	InLog           int64   `json:"in_log" doc:"records read from the log"`
	Received        int64   `json:"received" doc:"deliveries to the live consumer"`
	Partitions      int64   `json:"partitions" doc:"partitions read"`
	Offsets         string  `json:"offsets" doc:"offsets read, 0..199 for one partition without gaps"`
	AckedMissing    int64   `json:"acked_missing" doc:"acknowledged records that are not in the log"`
	OffsetErrors    int64   `json:"offset_errors" doc:"records that are not at their acknowledged offset, and offsets that were acknowledged twice"`
	OffsetGaps      int64   `json:"offset_gaps" doc:"gaps in the offsets"`
	Duplicates      int64   `json:"duplicates" doc:"records twice in the log by the broker's fault"`
	ClientRepeats   int64   `json:"client_duplicates" doc:"records that the client sent again in a new producer epoch, or without idempotence"`
	Reordered       int64   `json:"reordered" doc:"records that retries without idempotence put out of order, which is not a violation"`
	Foreign         int64   `json:"phantom_or_corrupt" doc:"records that nobody sent, or with other bytes"`
	FailedVisible   int64   `json:"failed_visible" doc:"sends that failed for certain, but are in the log"`
	OrderBreaks     int64   `json:"order_breaks" doc:"records that are out of order by producer, key, real time or leader epoch"`
	Disagreements   int64   `json:"disagreements" doc:"times that two readers saw different records, or a record that was read is gone"`
	DeliveryErrors  int64   `json:"delivery_errors" doc:"skips and losses at the live consumer"`
	Violations      int64   `json:"violations" doc:"all violations together, except what idempotent: false allows"`
	FirstViolation  string  `json:"first_violation" doc:"the most severe violation, in words"`
	BaselineRecords int64   `json:"baseline_records" doc:"acknowledged before the first disturbance"`
	BaselineP99MS   float64 `json:"baseline_p99_ms" doc:"p99_ms before it"`
	GapMS           float64 `json:"produce_gap_ms" doc:"longest time in which a partition had a send in flight and acknowledged nothing"`
	P50MS           float64 `json:"p50_ms" doc:"median time from when a record was due to its acknowledgement"`
	P99MS           float64 `json:"p99_ms" doc:"99th percentile of it"`
	P999MS          float64 `json:"p999_ms" doc:"99.9th percentile of it"`
	sendErrors

	AtLeast []string `json:"at_least" doc:"outputs that are only lower bounds, as a gap was still open or none was seen; upper bounds on them fail"`

	Unhindered []string `json:"unhindered" doc:"outputs that a busy machine does not excuse, since brokers went on refusing sends"`
}

type duringInputs struct {
	Load   string        `json:"load" doc:"name of the load; default: the only one, or the one called load"`
	Step   spec.StepID   `json:"step" doc:"the step that disturbed the cluster; default: from the start of the last disturbance, which may be a rebalance or an admin change, until now"`
	Settle time.Duration `json:"settle" default:"5s" doc:"how long after the step gaps still count"`
	Within time.Duration `json:"within" default:"30s" doc:"how long to wait after that for open gaps to end"`
	Skip   time.Duration `json:"skip" default:"0s" doc:"how much time at the start of the step is left out"`

	WholeRun bool `json:"whole_run" default:"false" doc:"measure from the start of the run until now, in place of a step"`

	GapsFrom spec.StepID `json:"gaps_from" doc:"for a change of several steps: the two gaps count from the start of this earlier one"`
}

type duringOutputs struct {
	InFlight     int64   `json:"in_flight" doc:"sends that were in flight at some time during the step"`
	Acked        int64   `json:"acked" doc:"acknowledged during the step"`
	AckedBefore  int64   `json:"acked_before" doc:"acknowledged before it"`
	AckedAfter   int64   `json:"acked_after" doc:"begun after it and acknowledged"`
	Errors       int64   `json:"errors" doc:"sends that ended without an acknowledgement"`
	ProduceGapMS float64 `json:"produce_gap_ms" doc:"longest time in which a partition had a send in flight and acknowledged nothing"`
	ConsumeGapMS float64 `json:"consume_gap_ms" doc:"longest time from an acknowledgement to the delivery"`
	P99MS        float64 `json:"p99_ms" doc:"99th percentile of the time from when a record was due to its acknowledgement"`
	LastedMS     float64 `json:"lasted_ms" doc:"how long the disturbance lasted"`

	SlowestShare *float64 `json:"slowest_share" doc:"acknowledged for the slowest producer, as a share of the mean; no value with one producer, or if nothing was acknowledged"`
	SentP99MS    *float64 `json:"sent_p99_ms" doc:"p99_ms from when a producer took each record, without the time in which all were passed over; no value with one producer"`
	sendErrors

	AtLeast []string `json:"at_least" doc:"outputs that are only lower bounds, as a gap was still open or none was seen; upper bounds on them fail"`

	Unhindered []string `json:"unhindered" doc:"outputs that a busy machine does not excuse, since brokers went on refusing sends"`
}

func init() {
	define(meta{
		name: "load.start", risk: spec.Additive,
		doc:     "Produce records at a steady rate or along a curve, with a consumer that reads them as they arrive.",
		command: "<a Kafka client producing {rate} records/s to each of {topics}>",
		core:    true, main: "topics",
	}, loadStart, nil)
	define(meta{
		name: "load.release", risk: spec.Additive, doc: "Let the producer pass its next hold_at.", command: "<let the producer go on>",
	}, loadRelease, nil)
	define(meta{
		name: "load.stop", risk: spec.Additive, doc: "Stop sending and wait for the outstanding answers.", command: "<stop the producer>",
		note: "acked {acked}, sent {sent}",
	}, loadStop, nil)
	define(meta{
		name: "load.verify", risk: spec.ReadOnly,
		doc: "Read a load's topics to their ends, and check for lost, duplicated and reordered records. A load " +
			"that runs goes on.",
		command: "<read every topic from the beginning and compare>",
		note:    "acked {acked}, in log {in_log}, violations {violations}",
		done: noViolations("first_violation", lossDuplicatesOrder, "offset_errors", "offset_gaps", "client_duplicates",
			"phantom_or_corrupt", "failed_visible", "disagreements", "delivery_errors"),
	}, loadVerify, nil)
	define(meta{
		name: "load.during", risk: spec.ReadOnly,
		doc: "Measure a load's gaps, errors and latency during an earlier step. It waits until the settle time is " +
			"over and every gap that began by then has ended. A fault that is still active is measured only up to " +
			"now, so put a wait before this step.",
		command: "<look at the producer's log>",
		note:    "in flight {in_flight}, produce gap ms {produce_gap_ms}",
		core:    true, main: "step",
	}, loadDuring, nil)
}

func loadStart(ctx context.Context, env *TrafficEnv, in loadStartInputs) (loadOutputs, error) {
	if _, err := env.load(in.ID); err == nil {
		return loadOutputs{}, fmt.Errorf("a load %s runs already: give this one another id", in.ID)
	}
	gateway, err := gatewayOf(env.ClusterEnv, in)
	if err != nil {
		return loadOutputs{}, err
	}
	isTuned := in.Acks == "1" || !in.Idempotent || in.Compression != "" || len(in.Settings) > 0
	if isTuned && gateway != nil {
		return loadOutputs{}, fmt.Errorf("acks, idempotent, compression and settings are for a Kafka producer: "+
			"leave them out with the protocol %s", in.Protocol)
	}
	settings := map[string]int64{}
	for name, text := range in.Settings {
		if settings[name], err = load.ParseSetting(name, text); err != nil {
			return loadOutputs{}, err
		}
	}
	isOwnClient := gateway == nil && driver.LanguageOf(in.Client) == driver.Builtin
	if in.Producers > 1 && (!isOwnClient || in.Only != "") {
		return loadOutputs{}, fmt.Errorf("got %d producers, expected 1 with only, another client or another protocol: "+
			"leave out one of them", in.Producers)
	}
	only := ""
	if in.Only != "" {
		b, err := env.broker(in.Only)
		if err != nil {
			return loadOutputs{}, err
		}
		only = b.Kafka
	}
	if in.InKafka {
		bootstrap, err := env.kafkaBootstrap()
		if err != nil {
			return loadOutputs{}, err
		}
		if only != "" {
			return loadOutputs{}, fmt.Errorf("only names %s, which is no node of Kafka: leave out only or in_kafka", in.Only)
		}
		env.mu.Lock()
		if env.inKafka == nil {
			env.inKafka = map[string]load.Bootstrap{}
		}
		env.inKafka[in.ID] = bootstrap
		env.mu.Unlock()
	}
	program, err := driverOf(ctx, env.ClusterEnv, in)
	if err != nil {
		return loadOutputs{}, err
	}
	if len(in.Topics) == 0 {
		if in.Topics, err = createdTopics(ctx, env.ClusterEnv, env.bootstrapFor(in.ID)); err != nil {
			return loadOutputs{}, err
		}
	}
	shapes, err := loadShapes(env, in)
	if err != nil {
		return loadOutputs{}, err
	}
	if env.CountsBrokers {
		counter, err := counterFor(env, in)
		if err != nil {
			return loadOutputs{}, err
		}
		owned[brokerCounts](env.ClusterEnv).start(ctx, in.ID, counter, env.Recorder.Now)
	}
	env.Timetable.noteStart(clientKey{load: in.ID}, env.Recorder.Now())
	l, err := load.Start(ctx, load.Config{
		ID: in.ID, Only: only, Bootstrap: env.bootstrapFor(in.ID), Topics: in.Topics, Shapes: shapes, Messages: in.Messages, Keys: int(in.Keys), Large: in.Large,
		Holds: in.HoldAt, Consume: in.Consume, Driver: program, RunDir: env.Dir, Gateway: gateway,
		LeaderOnly: in.Acks == "1", NoIdempotence: in.Acks == "1" || !in.Idempotent, Compression: in.Compression,
		Curve:    curveOf(in.Rate),
		Settings: settings, Producers: int(in.Producers), Frame: owned[schemaWriters](env.ClusterEnv).frame,
	}, env.Recorder)
	if err != nil {
		return loadOutputs{}, fmt.Errorf("start load %s: %w", in.ID, err)
	}
	env.addLoad(l)
	if env.MayFold && l.Followed() {
		owned[folding](env.ClusterEnv).start(env.Recorder, l, foldPlan{from: foldFrom, every: foldEvery})
	}
	return loadOutputs{ID: in.ID, Topics: int64(len(in.Topics)), Rate: wholeRate(l), Client: l.Library()}, nil
}

// driverOf is the program that runs a load's clients; nil for the runner's own.
func driverOf(ctx context.Context, env *ClusterEnv, in loadStartInputs) (*driver.Program, error) {
	switch {
	case driver.LanguageOf(in.Client) == driver.Builtin:
		return nil, nil
	case in.Only != "":
		return nil, fmt.Errorf("only does not go with the client %s: leave out one of them", in.Client)
	}
	program, err := driver.Prepare(ctx, in.Client, env.Say)
	if err != nil {
		return nil, &EnvironmentError{err}
	}
	return program, nil
}

func loadRelease(ctx context.Context, env *TrafficEnv, in loadReleaseInputs) (loadCounts, error) {
	l, err := env.load(in.Load)
	if err != nil {
		return loadCounts{}, err
	}
	if in.WithDisturbance {
		env.mu.Lock()
		env.armed = append(env.armed, l)
		env.mu.Unlock()
	} else {
		err = l.Release(ctx)
	}
	return loadCounts{Sent: l.Sent(), Acked: l.Acked()}, err
}

func loadStop(ctx context.Context, env *TrafficEnv, in loadInputs) (loadStopOutputs, error) {
	l, err := env.load(in.Load)
	if err != nil {
		return loadStopOutputs{}, err
	}
	start := time.Now()
	err = l.Stop(ctx)
	met, _ := sendErrorsOf(l, 0, math.MaxInt64)
	return loadStopOutputs{loadCounts{Sent: l.Sent(), Acked: l.Acked(), TookMS: since(start)}, met}, err
}

// verifyWithin is how long load.verify waits for the answers to the sends that a running load has in flight.
const verifyWithin = 2 * time.Second

func loadVerify(ctx context.Context, env *TrafficEnv, in loadVerifyInputs) (verifyOutputs, error) {
	l, err := env.load(in.Load)
	if err != nil {
		return verifyOutputs{}, err
	}
	in.Load = l.ID()
	if l.IsStopped() {
		awaitGroups(ctx, env, l)
	}
	read, err := l.ReadSteadily(ctx, env.bootstrapFor(in.Load), in.Moment, in.Stall)
	if err != nil {
		return verifyOutputs{}, err
	}
	h := env.Recorder.Live()
	v, err := verdict.Judge(h, in.Load, read)
	if err != nil {
		return verifyOutputs{}, err
	}
	out := verifyOutputs{
		Sent: int64(v.Sent), Acked: int64(v.Acked), Failed: int64(v.Failed), Unknown: int64(v.Unknown), UnknownVisible: int64(v.UnknownVisible),
		InLog: int64(v.InLog), Received: int64(v.Received), Partitions: int64(v.Partitions), Violations: int64(v.Violations()), Offsets: extents(v),
	}
	sum := counter(v)
	out.AckedMissing = sum(verdict.AckedLost)
	out.OffsetErrors = sum(verdict.OffsetMismatch, verdict.OffsetReused)
	out.OffsetGaps = sum(verdict.OffsetGap)
	out.Duplicates = sum(verdict.LogDuplicate)
	out.ClientRepeats = sum(verdict.ClientDuplicate) + int64(v.Repeated)
	out.Reordered = int64(v.Reordered)
	out.Foreign = sum(verdict.Phantom, verdict.Corrupt)
	out.FailedVisible = sum(verdict.FailedVisible)
	out.OrderBreaks = sum(verdict.ProducerOrder, verdict.KeyOrder, verdict.RealTimeOrder, verdict.EpochRegress, verdict.StaleEpochAck)
	out.Disagreements = sum(verdict.Divergence, verdict.HighWatermarkBack)
	out.DeliveryErrors = sum(verdict.ConsumerSkip, verdict.DeliveryDuplicate, verdict.AckedRedelivered, verdict.NotRedelivered, verdict.NeverDelivered)
	if len(v.Findings) > 0 {
		out.FirstViolation = fmt.Sprintf("%s: %s", v.Findings[0].Check, v.Findings[0].Message)
	}
	baseline := verdict.Baseline(h, in.Load)
	out.BaselineRecords, out.BaselineP99MS = int64(baseline.Acked), tenth(baseline.P99MS)
	untilNow := window{end: h.Until, within: verifyWithin, gapsFrom: env.Timetable.turnOf(in.GapsFrom)}
	whole, err := observeWindow(ctx, env, in.Load, untilNow)
	if err != nil {
		return out, err
	}
	out.Unhindered = refusedOutputs(l, whole)
	var partial lowerBounds
	out.sendErrors, partial = sendErrorsOf(l, 0, math.MaxInt64)
	out.AtLeast = partial.with(baseline.Latency, "baseline_p99_ms").
		with(whole.Produce, "produce_gap_ms").with(whole.Latency, "p50_ms", "p99_ms", "p999_ms")
	out.GapMS, out.P50MS, out.P99MS, out.P999MS = tenth(whole.ProduceGapMS), tenth(whole.P50MS), tenth(whole.P99MS), tenth(whole.P999MS)
	return out, nil
}

// extents is the range of one partition, or how many partitions have how many
// records.
func extents(v *verdict.Verdict) string {
	if len(v.Extent) == 1 {
		for _, extent := range v.Extent {
			return extent
		}
	}
	gaps := 0
	for _, extent := range v.Extent {
		if strings.Contains(extent, ",") {
			gaps++
		}
	}
	return fmt.Sprintf("%d records on %d partitions, %d with gaps", v.InLog, v.Partitions, gaps)
}

func loadDuring(ctx context.Context, env *TrafficEnv, in duringInputs) (duringOutputs, error) {
	// The entries of transactions are measured like a load, by the id of transactions.start. Of a name that nothing
	// has, no wait is seen, so its times are lower bounds that meet no criterion.
	l, err := env.load(in.Load)
	if err == nil {
		in.Load = l.ID()
	} else if in.Load == "" {
		return duringOutputs{}, err
	}
	during, err := windowOf(env.ClusterEnv, string(in.Step), in.Settle, in.Within)
	if err != nil {
		return duringOutputs{}, err
	}
	if in.WholeRun && in.Step != "" {
		return duringOutputs{}, errors.New("whole_run does not go with step: leave out one of them")
	} else if in.WholeRun {
		during.start = 0
	}
	lasted := float64(during.end-during.start) / 1e6
	during.start += int64(in.Skip)
	during.gapsFrom = env.Timetable.turnOf(in.GapsFrom)
	w, err := observeWindow(ctx, env, in.Load, during)
	atLeast := lowerBounds{}.with(w.Produce, "produce_gap_ms").with(w.Consume, "consume_gap_ms").with(w.Latency, "p99_ms")
	if during.lasts {
		atLeast = append(atLeast, "lasted_ms")
	}
	var slowest, sentP99 *float64
	if l != nil && l.Producers() > 1 {
		share, isKnown := verdict.SlowestShare(env.Recorder.Live(), in.Load, l.Producers(), during.start, during.end)
		if isKnown {
			slowest = new(math.Floor(share*1000) / 1000)
		}
		sent := verdict.ObserveSent(env.Recorder.Live(), in.Load, during.start, during.end)
		sentP99 = new(tenth(sent.P99MS))
		atLeast = atLeast.with(sent.Latency, "sent_p99_ms")
	}
	var met sendErrors
	if l != nil {
		var partial []string
		met, partial = sendErrorsOf(l, during.start, during.end+int64(during.settle))
		atLeast, err = append(atLeast, partial...), errors.Join(err, l.Err())
		stoppedBefore := l.IsStopped() && w.InFlight == 0 && w.AckedAfter == 0
		if stoppedBefore || env.Timetable.startedAfter(clientKey{load: in.Load}, during) {
			atLeast = append(atLeast, "errors", "refused_sends", "given_up", "produce_gap_ms", "consume_gap_ms", "p99_ms")
			atLeast = slices.Compact(slices.Sorted(slices.Values(atLeast)))
		}
	}
	return duringOutputs{
		InFlight: int64(w.InFlight), Acked: int64(w.Acked), AckedBefore: int64(w.AckedBefore), AckedAfter: int64(w.AckedAfter), Errors: int64(w.Errors),
		ProduceGapMS: tenth(w.ProduceGapMS), ConsumeGapMS: tenth(w.ConsumeGapMS), P99MS: tenth(w.P99MS), LastedMS: tenth(lasted),
		SlowestShare: slowest, SentP99MS: sentP99,
		sendErrors: met, AtLeast: atLeast, Unhindered: refusedOutputs(l, w),
	}, err
}

// counter gives a function that sums up how often checks of a verdict were violated.
func counter(v *verdict.Verdict) func(...verdict.Check) int64 {
	return func(checks ...verdict.Check) (sum int64) {
		for _, c := range checks {
			sum += int64(v.Counts[c])
		}
		return sum
	}
}
