//go:build unix

package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/setups/porttest"
)

const (
	benchBatch      = 500 // records of a request
	benchValueBytes = 100
	benchKeys       = 10_000
	benchCallers    = 6 // that produce, and as many that receive
)

// benchQueue is three nodes in this process, with a topic of six partitions and three replicas that are synced to disk.
type benchQueue struct {
	urls   []string
	client *http.Client
	turn   atomic.Int64
}

func startBenchQueue(b *testing.B, isOrdered bool) *benchQueue {
	must := func(_ any, err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	ports := porttest.Addresses(b, 3)
	brokers := make([]*Broker, len(ports))
	var started errgroup.Group
	for i := range brokers {
		values := map[string]string{
			"data-dir": b.TempDir(), "raft-addr": ports[i], "seed-nodes": strings.Join(ports, ","), "disk-reserve-bytes": "0",
			"broker-addr": "127.0.0.1:0", "admin-addr": "127.0.0.1:0", "http-addr": "127.0.0.1:0",
		}
		config, err := Load(Sources{Flag: func(name string) (string, bool) { v, ok := values[name]; return v, ok }})
		must(nil, err)
		started.Go(func() (err error) {
			if brokers[i], err = New(config, Options{Version: "test"}); err == nil {
				b.Cleanup(brokers[i].Kill)
			}
			return err
		})
	}
	must(nil, started.Wait())
	q := &benchQueue{client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 2 * benchCallers}}}
	for _, one := range brokers {
		eventually(b, "the node is ready", func() bool { ready, _ := one.Ready(); return ready })
		q.urls = append(q.urls, "http://"+one.Gateways().HTTP+"/v1/")
	}
	admin, err := client.New(client.Options{Endpoints: []string{brokers[0].Endpoints().Admin}})
	must(nil, err)
	defer admin.Close()
	must(admin.Groups.AlterGroup(b.Context(), &adminv1.AlterGroupRequest{
		GroupId: "g", Config: map[string]string{"share.key.ordering.enable": fmt.Sprint(isOrdered)},
	}))
	must(admin.Topics.CreateTopic(b.Context(), &adminv1.CreateTopicRequest{Name: "/default/t", Partitions: 6}))
	eventually(b, "the group has begun", func() bool {
		_, err := q.post(b.Context(), "groups/g/receive?topic=t", nil)
		return err == nil
	})
	return q
}

// post calls the nodes in turn.
func (q *benchQueue) post(ctx context.Context, path string, body []byte) ([]byte, error) {
	url := q.urls[int(q.turn.Add(1))%len(q.urls)] + path
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := q.client.Do(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	answer := make([]byte, resp.ContentLength)
	if _, err = io.ReadFull(resp.Body, answer); err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: status %d: %.300s", path, resp.StatusCode, answer)
	}
	return answer, err
}

func (q *benchQueue) produce(ctx context.Context, first, count int) error {
	body := []byte(`{"records":[`)
	for n := first; n < first+count; n++ {
		body = fmt.Appendf(body, `{"key":"k%d","value":"%0*d"},`, n%benchKeys, benchValueBytes, n)
	}
	_, err := q.post(ctx, "topics/t/produce-batch", append(body[:len(body)-1], "]}"...))
	return err
}

// consume receives and accepts once, and returns how many records.
func (q *benchQueue) consume(ctx context.Context) (int, error) {
	answer, err := q.post(ctx, fmt.Sprint("groups/g/receive?topic=t&wait=5s&max=", benchBatch), nil)
	parts := bytes.Split(answer, []byte(`"receipt":`))[1:]
	if err != nil || len(parts) == 0 {
		return 0, err
	}
	for i := range parts {
		parts[i], _, _ = bytes.Cut(parts[i], []byte(","))
	}
	_, err = q.post(ctx, "groups/g/acknowledge", fmt.Appendf(nil, `{"accept":[%s]}`, bytes.Join(parts, []byte(","))))
	return len(parts), err
}

func processCPU(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// One operation is a record that is produced, received and accepted over HTTP, each at any node. The CPU time covers
// all three nodes and the callers. Run it with -benchtime 500000x.
func BenchmarkHTTPQueue(b *testing.B) {
	for _, isOrdered := range []bool{false, true} {
		b.Run(fmt.Sprint("ordered=", isOrdered), func(b *testing.B) {
			q := startBenchQueue(b, isOrdered)
			callers, ctx := errgroup.WithContext(b.Context())
			errDone := errors.New("all records are accepted")
			var next, accepted atomic.Int64
			began := processCPU(b)
			b.ResetTimer()
			for range benchCallers {
				callers.Go(func() (err error) {
					for err == nil {
						first := int(next.Add(benchBatch)) - benchBatch
						if first >= b.N {
							break
						}
						err = q.produce(ctx, first, min(benchBatch, b.N-first))
					}
					return err
				})
				callers.Go(func() error {
					for {
						count, err := q.consume(ctx)
						if err != nil {
							return err
						}
						if accepted.Add(int64(count)) >= int64(b.N) {
							return errDone
						}
					}
				})
			}
			if err := callers.Wait(); !errors.Is(err, errDone) || accepted.Load() != int64(b.N) {
				b.Fatalf("%d of %d records were accepted: %v", accepted.Load(), b.N, err)
			}
			b.StopTimer()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "records/s")
			b.ReportMetric(float64(processCPU(b)-began)/float64(b.N), "cpu-ns/record")
		})
	}
}
