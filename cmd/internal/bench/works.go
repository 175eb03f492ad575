//go:build linux

package main

import (
	"context"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/perf"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// work is something that every system is measured in.
type work struct {
	name    string // for -only
	title   string
	figures []figure
	run     func(context.Context, turn) ([]float64, error) // returns a value for each figure

	comparesFlush  bool          // flush.messages=1 gets a turn too
	isHeadline     bool          // its rounds go before those of others
	isWarmUp       bool          // it is part of the warm-up, where its values tell whether a system gets faster
	isOnce         bool          // it has one round
	isLast         bool          // it follows all rounds of the others
	changesBrokers bool          // it kills or adds one
	isLong         bool          // it runs only if -only names it
	isSweep        bool          // its first figures are the p99 at each of sweepRates
	needsJava      bool          // also without -kafka
	settles        time.Duration // how long the brokers may stay busy after it, if longer than usual
}

// turn is one system's time with a work.
type turn struct {
	*system
	length time.Duration // of the measurement
	leadIn time.Duration // of the same load before it
	in     *comparison
}

func (t turn) isWarmUp() bool { return t.leadIn == 0 }

// figure is a number that a work yields.
type figure struct {
	label, unit string
	isRate      bool    // more is better
	goal        float64 // how many times better than Kafka as shipped Ister is to be; 0: none
	most        float64 // what Ister's value is not to exceed; 0: nothing
	least       float64 // what Ister's value is to reach; 0: nothing
	isNone      bool    // it counts events, of which Ister is to have none
	overAlone   bool    // it is shown as a multiple of the small topic's p99 alone
	of          func(measured) float64
}

// unmeasured is the value of a figure that a turn has not measured. It sorts above all others, as the p99 beyond
// saturation would.
var unmeasured = math.Inf(1)

func (f figure) aiming(goal float64) figure { f.goal = goal; return f }
func (f figure) atMost(most float64) figure { f.most = most; return f }

func (f figure) isCPU() bool { return strings.Contains(f.label, "CPU") }

func (f figure) isLatency() bool {
	return f.label == p50.label || strings.HasPrefix(f.label, p99.label)
}

// measured is a result, and the processor time of the brokers for it.
type measured struct {
	perf.Result
	cpu time.Duration
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

var (
	rate    = figure{label: "rate", unit: "/s", isRate: true, of: measured.PerSecond}
	cpuEach = figure{label: "broker CPU each", unit: " µs", of: func(m measured) float64 {
		return m.cpu.Seconds() * 1e6 / float64(m.Count)
	}}
	cores = figure{label: "CPU of all brokers", unit: " cores"}
	p50   = figure{label: "p50", unit: " ms", of: func(m measured) float64 { return milliseconds(m.Latency.P50) }}
	p99   = figure{label: "p99", unit: " ms", of: func(m measured) float64 { return milliseconds(m.Latency.P99) }}
)

// coresAt is for the whole rate, so that brokers which fall behind it do not look cheap.
func coresAt(rate float64) figure {
	f := cores
	f.of = func(m measured) float64 { return m.cpu.Seconds() / float64(m.Count) * rate }
	return f
}

func batches(recordBytes int) perf.Workload {
	w := perf.Default(perf.Produce)
	w.RecordBytes = recordBytes
	return w
}

func requests(clients int) perf.Workload {
	w := perf.Default(perf.Requests)
	w.Clients, w.Partitions = clients, min(clients, w.Partitions)
	return w
}

func paced(rate, partitions int) perf.Workload {
	w := perf.Default(perf.Latency)
	w.Rate, w.Partitions = rate, partitions
	return w
}

// works are in the order of the table.
func works() []*work {
	return []*work{
		sweep(4), sweep(50), counts(), overload(),
		headline("produce-100", "records of 100 B in batches", batches(100), rate, cpuEach.aiming(5)),
		headline("produce-1k", "records of 1 KiB in batches", batches(1024), rate, cpuEach.aiming(3)),
		headline("requests-1", "one client, one record in flight", requests(1), rate.aiming(4), cpuEach),
		headline("requests-64", "64 clients, one record in flight each", requests(64), rate.aiming(5), cpuEach),
		headline("paced-20k", "20,000 records/s, 12 partitions, end to end", paced(20_000, 12),
			p50.aiming(10), p99.aiming(10), coresAt(20_000)),
		headline("paced-2k", "2,000 records/s, 12 partitions, end to end", paced(2000, 12),
			p50, p99, coresAt(2000).atMost(0.5)),
		headline("transactions", "transactions of 9 records, 16 clients", perf.Default(perf.Transactions),
			rate.aiming(15), cpuEach),
		headline("commits", "offset commits, 16 clients", perf.Default(perf.Commits), rate.aiming(10), cpuEach),
		{
			name: "java", title: "Java's ProducerPerformance, 1 KiB", figures: []figure{rate.aiming(3), cpuEach},
			run: producerPerformance, comparesFlush: true, needsJava: true,
		},
		load("consume", "100 B in batches, with a consumer", paced(0, 6), rate, cpuEach),
		{
			name: "backlog", title: "reading a backlog of 1 KiB records", figures: []figure{rate, cpuEach},
			run: readBacklog, isWarmUp: true,
		},
		{
			name: "tls", title: "1 KiB in batches, clients with TLS", figures: []figure{rate, cpuEach},
			run: produceWithTLS, isWarmUp: true,
		},
		load(smallAlone, "a small topic alone: 500 records/s, end to end", smallTopic(), p99, coresAt(500)),
		beside("flood", "a flood", flood),
		beside("read", "a backlog read", rereadBacklog),
		beside("move", "a move", move),
		beside("compaction", "compaction", compaction),
		beside("delete", "deleting a large topic", deletion),
		// After the small topic, which would feel the removal of so many logs.
		{
			name: "partitions", title: "100 B in batches, 1,000 partitions",
			figures: []figure{rate, cpuEach, {label: "from creation to a record in each", unit: " s"}},
			run:     manyPartitions, comparesFlush: true, settles: 20 * time.Second,
		},
		{
			name: "start", title: "three new brokers", figures: []figure{{label: "until they serve", unit: " s"}},
			run:    func(_ context.Context, t turn) ([]float64, error) { return []float64{t.startTook.Seconds()}, nil },
			isOnce: true, isLast: true,
		},
		{
			name: "memory", title: "the largest broker, after all of the above",
			figures: []figure{{label: "peak memory", unit: " MiB", goal: 5}, {label: "memory", unit: " MiB"}},
			run:     func(_ context.Context, t turn) ([]float64, error) { return t.memory() },
			isOnce:  true, isLast: true,
		},
		{name: "rest", title: "no load", figures: []figure{cores}, run: rest, isOnce: true, isLast: true},
		{
			name: "gap", title: "kill -9 of a leader",
			figures: []figure{{label: "longest wait of a producer", unit: " ms"}, {label: "restart", unit: " s"}},
			run:     killLeader, isLast: true, changesBrokers: true,
		},
		{
			name: "add-broker", title: "a fourth broker, 300 partitions of 1 MiB",
			figures: []figure{{label: "until it is listed", unit: " s"}, {label: "until it has its share", unit: " s"}},
			run:     addBroker, isOnce: true, isLast: true, changesBrokers: true,
		},
		scaleTopics(), scaleJoin(),
	}
}

// load is a work that runs one workload.
func load(name, title string, workload perf.Workload, figures ...figure) *work {
	return &work{name: name, title: title, figures: figures, run: func(ctx context.Context, t turn) ([]float64, error) {
		return t.figures(ctx, t.endpoint, workload, figures...)
	}}
}

func headline(name, title string, workload perf.Workload, figures ...figure) *work {
	w := load(name, title, workload, figures...)
	w.comparesFlush, w.isHeadline, w.isWarmUp = true, true, true
	return w
}

func (t turn) figures(ctx context.Context, at endpoint, w perf.Workload, of ...figure) ([]float64, error) {
	return withSession(ctx, at, w, func(s *perf.Session) ([]float64, error) { return t.measure(ctx, s, of...) })
}

func (t turn) measure(ctx context.Context, session *perf.Session, of ...figure) ([]float64, error) {
	if t.leadIn > 0 {
		if _, err := session.Measure(ctx, perf.Limit{Duration: t.leadIn}); err != nil {
			return nil, err
		}
	}
	before := t.cpu()
	result, err := session.Measure(ctx, perf.Limit{Duration: t.length})
	if err != nil {
		return nil, err
	}
	return measured{result, t.cpu() - before}.values(of...)
}

func (m measured) values(of ...figure) ([]float64, error) {
	if m.Count == 0 {
		return nil, errors.New("nothing was done in the time: give more -seconds")
	}
	values := make([]float64, len(of))
	for i, f := range of {
		values[i] = f.of(m)
	}
	return values, nil
}

// backlog is a topic of -backlog-mib.
func backlog() perf.Workload {
	w := perf.Default(perf.Consume)
	w.Backlog = int64(*backlogMiB) << 20 / int64(w.RecordBytes)
	return w
}

func readBacklog(ctx context.Context, t turn) ([]float64, error) {
	w := backlog()
	if t.isWarmUp() { // A warm-up is better spent reading.
		w.Backlog /= 8
	}
	return withSession(ctx, t.endpoint, w, func(session *perf.Session) ([]float64, error) {
		syncDisk(t.dir)
		return t.measure(ctx, session, rate, cpuEach)
	})
}

func produceWithTLS(ctx context.Context, t turn) ([]float64, error) {
	return t.figures(ctx, t.secure, batches(1024), rate, cpuEach)
}

func manyPartitions(ctx context.Context, t turn) ([]float64, error) {
	w, began := batches(100), time.Now()
	w.Partitions = 1000
	return withSession(ctx, t.endpoint, w, func(session *perf.Session) ([]float64, error) {
		created := time.Since(began)
		values, err := t.measure(ctx, session, rate, cpuEach)
		return append(values, created.Seconds()), err
	})
}

// rest shows what a cluster takes from the others while it waits for its turn.
func rest(ctx context.Context, t turn) ([]float64, error) {
	before, began := t.cpu(), time.Now()
	if err := sleep.For(ctx, t.length); err != nil {
		return nil, err
	}
	return []float64{(t.cpu() - before).Seconds() / time.Since(began).Seconds()}, nil
}
