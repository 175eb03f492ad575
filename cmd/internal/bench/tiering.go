//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/ister-mq/ister/admin/perf"
	"github.com/ister-mq/ister/cmd/internal/rig"
	"github.com/ister-mq/ister/internal/objectstore"
	"github.com/ister-mq/ister/internal/testkit/s3test"
)

const (
	// tieredClientMemory is small enough that the cold readers ask for more.
	tieredClientMemory = "128MiB"
	tieredRate         = 20_000 // records of 1 KiB a second
	tieringWait        = 3 * time.Minute
)

// tiered is a cluster with a remote store.
type tiered struct {
	*cluster
	store    objectstore.Store
	storeDir string // has the store's files
}

func tieringInDirectory(ctx context.Context, like *cluster) error {
	dir := filepath.Join(like.dir, "store")
	defer rig.RemoveUnless(*keep, dir)
	return tieringFigures(ctx, like, "directory", dir, dir)
}

func tieringInS3(ctx context.Context, like *cluster) error {
	return withS3(ctx, like, func(server *s3test.Server, dir string) error {
		return tieringFigures(ctx, like, "S3", dir, server.Location())
	})
}

// withS3 runs a server while use does. Without rclone, that is left out unless -only asks for it.
func withS3(ctx context.Context, like *cluster, use func(server *s3test.Server, dir string) error) error {
	dir := filepath.Join(like.dir, "s3")
	defer rig.RemoveUnless(*keep, dir)
	server, err := s3test.New(ctx, s3test.Options{Dir: dir})
	if isNamed := flag.Lookup("only").Value.String() != ""; errors.Is(err, s3test.ErrNotInstalled) && !isNamed {
		like.row("S3: tiered storage", "left out", err.Error())
		return nil
	} else if err != nil {
		return err
	}
	defer server.Stop()
	for _, pair := range server.Env() { // This process reads the store too, and the brokers inherit them.
		name, value, _ := strings.Cut(pair, "=")
		if err := os.Setenv(name, value); err != nil {
			return err
		}
	}
	return use(server, dir)
}

// tieringFigures starts brokers with a store, reads from it, and compares producers with and without it.
func tieringFigures(ctx context.Context, like *cluster, kind, storeDir, location string) error {
	if like.label == "old: " {
		return nil // The other build may have no tiered storage, and the figures compare on with off.
	}
	store, err := objectstore.OpenBackups(location) // This kind reads into memory that it is given, so is faster.
	if err != nil {
		return err
	}
	c, err := start(ctx, rig.Options{Binary: like.Binary, Flags: []string{
		"--remote-store", location, "--client-memory-bytes", tieredClientMemory, "--retired-grace", "1s",
	}})
	if err != nil {
		return err
	}
	defer c.stop()
	c.label = kind + ": "
	t := tiered{cluster: c, store: store, storeDir: storeDir}
	if err := t.awaitStore(ctx); err != nil {
		return err
	}
	if err := t.coldFigures(ctx); err != nil {
		return err
	}
	return t.producerFigures(ctx)
}

// awaitStore waits until the cluster takes tiered topics, which is when all brokers have reached the store.
func (t tiered) awaitStore(ctx context.Context) error {
	client, err := t.kafka()
	if err != nil {
		return err
	}
	defer client.Close()
	config := map[string]*string{"remote.storage.enable": new("true")}
	var refusal error
	err = t.await(ctx, "the brokers to reach the store", func() (bool, error) {
		answers, err := kadm.NewClient(client).ValidateCreateTopics(ctx, 1, -1, config, "bench-tiered")
		refusal = cmp.Or(err, answers.Error())
		return refusal == nil, nil
	})
	return errors.Join(err, refusal)
}

// produced is one turn of a producer, and how the brokers' metrics changed during it.
type produced struct {
	measured
	change metrics
}

// producerFigures gives the rate of a producer that sends all it can, and the p99 of a producer at a fixed rate. The
// first producer's p99 would only be the length of its own queue.
func (t tiered) producerFigures(ctx context.Context) error {
	off, on, err := t.inTurns(ctx, batches(1024))
	if err != nil {
		return err
	}
	t.compareRow("produce 1 KiB, tiered", "%.0f MB/s", off, on, func(p produced) float64 {
		return p.BytesPerSecond() / 1e6
	})
	t.compareRow("  broker CPU for a GB", "%.2f s", off, on, func(p produced) float64 {
		return p.cpu.Seconds() / float64(p.Bytes) * 1e9
	})
	t.uploadRow(on)
	w := batches(1024)
	w.Rate, w.Linger = tieredRate, 0
	if off, on, err = t.inTurns(ctx, w); err != nil {
		return err
	}
	t.compareRow(fmt.Sprintf("p99 at %d records/s, tiered", tieredRate), "%.2f ms", off, on, func(p produced) float64 {
		return milliseconds(p.Latency.P99)
	})
	t.uploadRow(on)
	return nil
}

// inTurns runs a workload on a local topic and on a tiered one, -rounds times each. Who goes first alternates.
func (t tiered) inTurns(ctx context.Context, w perf.Workload) (off, on []produced, _ error) {
	for turn := range 2 * *rounds {
		isOn := (turn+1)/2%2 == 1
		w.Config = map[string]string{"remote.storage.enable": strconv.FormatBool(isOn)}
		one, err := withSession(ctx, t.endpoint, w, func(s *perf.Session) (produced, error) {
			return t.produce(ctx, s)
		})
		if err != nil {
			return nil, nil, err
		}
		if isOn {
			on = append(on, one)
		} else {
			off = append(off, one)
		}
	}
	return off, on, nil
}

// produce measures a turn after a lead-in, so that uploads are under way from its beginning.
func (t tiered) produce(ctx context.Context, s *perf.Session) (produced, error) {
	// The deletion of the last turn's topic must not run into this turn.
	err := t.await(ctx, "the last topic to leave the store", func() (bool, error) {
		left, err := t.store.List(ctx, "topics/")
		return len(left) == 0, err
	})
	if err != nil {
		return produced{}, err
	}
	syncDisk(t.dir)
	if _, err := s.Measure(ctx, perf.Limit{Duration: turnLength() / 2}); err != nil {
		return produced{}, err
	}
	before, beforeErr := t.metrics(ctx)
	cpu := t.cpu()
	result, err := s.Measure(ctx, perf.Limit{Duration: turnLength()})
	cpu = t.cpu() - cpu
	after, afterErr := t.metrics(ctx)
	return produced{measured{result, cpu}, after.minus(before)}, errors.Join(beforeErr, err, afterErr)
}

func (t tiered) await(ctx context.Context, what string, isDone func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, tieringWait)
	defer cancel()
	return poll(ctx, what, isDone)
}

// compareRow prints the medians of a figure, and the range of the change over the rounds.
func (t tiered) compareRow(name, format string, off, on []produced, of func(produced) float64) {
	var offs, ons, changes []float64
	for i := range on {
		offs, ons = append(offs, of(off[i])), append(ons, of(on[i]))
		changes = append(changes, 100*(ons[i]/offs[i]-1))
	}
	t.row(name, fmt.Sprintf(format, median(ons)), fmt.Sprintf("not tiered "+format+": %+.0f %% (%+.0f to %+.0f)",
		median(offs), 100*(median(ons)/median(offs)-1), slices.Min(changes), slices.Max(changes)))
}

// uploadRow says whether uploads kept up. If they did not, the producers' figures would look better than they are.
func (t tiered) uploadRow(turns []produced) {
	total, written := metrics{}, 0.0
	for _, one := range turns {
		total.add(one.change)
		written += float64(one.Bytes)
	}
	up := total.bytes("up")
	t.row("  uploaded meanwhile", fmt.Sprintf("%.0f %%", 100*up/written), total.requests(up))
}

// metrics are values by series, as /metrics spells them.
type metrics map[string]float64

// scrape reads the metrics of a broker that has a remote store.
func scrape(ctx context.Context, address string) (metrics, error) {
	out, err := readMetrics(ctx, address)
	if _, has := out["ister_remote_store_up"]; err == nil && !has {
		err = fmt.Errorf("the broker at %s has no metrics of a remote store", address)
	}
	return out, err
}

func readMetrics(ctx context.Context, address string) (metrics, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(response.Body)
	out := metrics{}
	for line := range strings.Lines(string(text)) {
		series, number, _ := strings.Cut(strings.TrimSpace(line), " ")
		if value, err := strconv.ParseFloat(number, 64); err == nil {
			out[series] = value
		}
	}
	return out, errors.Join(err, response.Body.Close())
}

// metrics are the sums over all brokers.
func (t tiered) metrics(ctx context.Context) (metrics, error) {
	total := metrics{}
	for _, b := range t.Brokers() {
		one, err := scrape(ctx, b.Metrics)
		if err != nil {
			return total, err
		}
		total.add(one)
	}
	return total, nil
}

func (m metrics) add(other metrics) {
	for series, value := range other {
		m[series] += value
	}
}

func (m metrics) minus(before metrics) metrics {
	out := metrics{}
	for series, value := range m {
		out[series] = value - before[series]
	}
	return out
}

// sum adds up the series of a metric that have a label.
func (m metrics) sum(name, label, value string) (total float64) {
	for series, n := range m {
		if strings.HasPrefix(series, name+"{") && strings.Contains(series, fmt.Sprintf("%s=%q", label, value)) {
			total += n
		}
	}
	return total
}

func (m metrics) bytes(direction string) float64 {
	return m.sum("ister_remote_bytes_total", "direction", direction)
}

const requestsMetric = "ister_remote_requests_total"

var operations = []string{"put", "get", "list", "delete"}

// requests describes the requests to the store for each GB of these bytes.
func (m metrics) requests(bytes float64) string {
	if bytes == 0 {
		return "too little to count requests"
	}
	var parts []string
	var failed float64
	for _, operation := range operations {
		parts = append(parts, fmt.Sprintf("%.0f %s", m.sum(requestsMetric, "operation", operation)/bytes*1e9, operation))
		failed += m.sum("ister_remote_errors_total", "operation", operation)
	}
	return fmt.Sprintf("requests for a GB: %s; %.0f failed", strings.Join(parts, ", "), failed)
}
