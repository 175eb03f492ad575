//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/perf"
	"github.com/ister-mq/ister/cmd/internal/rig"
	"github.com/ister-mq/ister/internal/testkit/s3test"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/fault"
)

const (
	storeLatency = 50 * time.Millisecond
	// The rates of the load, in records of 1 KiB a second: while the cluster is filled, and from then on.
	fillRate, trickleRate = 50_000, 300
	// fillBatch records in a row go to one partition. If each record went to the next partition, 3,000 partitions would
	// get batches of two records.
	fillBatch = 64
	// Requests are counted for trickleFor, once the manifests that the fill has replaced are deleted.
	trickleAfter, trickleFor = 75 * time.Second, 20 * time.Second
)

// elasticFigures fills a tiered topic that has default settings, and adds a broker at once, under load. The store is S3
// behind a link with storeLatency.
func elasticFigures(partitions int) func(context.Context, *cluster) error {
	return func(ctx context.Context, like *cluster) error {
		return withS3(ctx, like, func(server *s3test.Server, _ string) error {
			var network fault.Network
			defer network.Close()
			network.Slow("store", setups.Link{Delay: storeLatency / 2})
			proxy, err := network.Listen("127.0.0.1:0", "store",
				func(context.Context) (string, error) { return server.Address(), nil },
				func(net.Conn) (string, bool) { return "broker", true })
			if err != nil {
				return err
			}
			location := strings.Replace(server.Location(), server.Address(), proxy.Address(), 1)
			c, err := start(ctx, rig.Options{Binary: like.Binary, Flags: []string{"--remote-store", location}})
			if err != nil {
				return err
			}
			defer c.stop()
			c.label = fmt.Sprintf("%s%d partitions: ", like.label, partitions)
			return tiered{cluster: c}.grow(ctx, partitions)
		})
	}
}

func (t tiered) grow(ctx context.Context, partitions int) error {
	if err := t.awaitStore(ctx); err != nil {
		return err
	}
	w := batches(1024)
	w.Partitions, w.Rate, w.Linger = partitions, fillRate, 200*time.Millisecond
	w.Config = map[string]string{"remote.storage.enable": "true"}
	_, err := withSession(ctx, t.endpoint, w, func(s *perf.Session) (none struct{}, _ error) {
		filled, err := s.Measure(ctx, perf.Limit{Count: int64(*elasticMB) * 1e6 / int64(w.RecordBytes), InARow: fillBatch})
		m, metricsErr := t.metrics(ctx)
		if err = errors.Join(err, metricsErr); err != nil {
			return none, err
		}
		t.row(fmt.Sprintf("%d MB written", *elasticMB), fmt.Sprintf("%.0f MB/s", filled.BytesPerSecond()/1e6),
			fmt.Sprintf("%.0f MB are not uploaded;", m["ister_remote_pending_bytes"]/1e6), m.requests(float64(filled.Bytes)))
		if err := t.join(ctx, s, partitions); err != nil {
			return none, err
		}
		return none, t.trickle(ctx, s)
	})
	return err
}

// join times a fourth broker from its start until it has nine tenths of an even share, and nothing moves.
func (t tiered) join(ctx context.Context, s *perf.Session, partitions int) error {
	ctx, cancel := context.WithTimeout(ctx, scaleBound)
	defer cancel()
	began, used, joined := time.Now(), t.cpu(), make(chan struct{})
	var took time.Duration
	var joinErr error
	go func() {
		defer close(joined)
		if joinErr = t.Join(ctx); joinErr == nil {
			_, joinErr = t.until(ctx, func(brokers []*adminv1.Broker) bool {
				return replicasOf(brokers, 4) >= 3*partitions/4*9/10 && settled(ctx, t.Admin)
			})
		}
		took = time.Since(began)
	}()
	load, err := s.Measure(ctx, perf.Limit{Stop: joined, Rate: trickleRate})
	<-joined
	if err = errors.Join(joinErr, err); err != nil {
		return err
	}
	m, err := scrape(ctx, t.Brokers()[3].Metrics)
	if err != nil {
		return err
	}
	t.row(fmt.Sprintf("a 4th broker has its share, at %d records/s", trickleRate), took.Round(lookEvery).String(), t.cpuSince(used),
		fmt.Sprintf("it has copied %.0f MB; the slowest write took %s",
			m["ister_replicate_bytes_total"]/1e6, load.Latency.Max.Round(time.Millisecond)))
	return nil
}

// trickle counts the requests of the busiest broker.
func (t tiered) trickle(ctx context.Context, s *perf.Session) error {
	var counts [2][]float64
	for i, length := range []time.Duration{trickleAfter, trickleFor} {
		if _, err := s.Measure(ctx, perf.Limit{Duration: length, Rate: trickleRate}); err != nil {
			return err
		}
		for _, b := range t.Brokers() {
			m, err := scrape(ctx, b.Metrics)
			if err != nil {
				return err
			}
			var n float64
			for _, operation := range operations {
				n += m.sum(requestsMetric, "operation", operation)
			}
			counts[i] = append(counts[i], n)
		}
	}
	var most float64
	for i := range counts[0] {
		most = max(most, (counts[1][i]-counts[0][i])/trickleFor.Seconds())
	}
	t.row(fmt.Sprintf("store requests at %d records/s", trickleRate), fmt.Sprintf("%.1f/s", most), "of the busiest broker")
	return nil
}
