//go:build unix

package broker

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/setups/porttest"
)

// BenchmarkMQTT makes 1,000 connections publish 100 bytes with QoS 1 at three nodes, to 6 partitions with 3 replicas.
// Nodes and clients share this process, so the CPU time covers them all.
//
//	go test ./broker -run '^$' -bench MQTT -benchtime 200000x
func BenchmarkMQTT(b *testing.B) {
	const connections = 1000
	nodes := benchmarkNodes(b, 3)
	kafka, err := kgo.NewClient(kgo.SeedBrokers(nodes[0].Endpoints().Kafka))
	if err != nil {
		b.Fatal(err)
	}
	defer kafka.Close()
	topics := kadm.NewClient(kafka)
	if _, err := topics.CreateTopic(b.Context(), 6, 3, nil, "readings"); err != nil {
		b.Fatal(err)
	}
	devices := make([]*device, connections)
	for i := range devices {
		devices[i] = dialMQTT(b, nodes[i%len(nodes)], nil).connect311()
		devices[i].must(devices[i].conn.SetDeadline(time.Time{}))
	}
	sent := int64(0)
	for _, inFlight := range []int{1, 10} {
		b.Run(fmt.Sprint("in-flight=", inFlight), func(b *testing.B) {
			sent += int64(b.N)
			publishFromAll(b, devices, inFlight)
		})
	}
	ends, err := topics.ListEndOffsets(b.Context(), "readings")
	ends.Each(func(end kadm.ListedOffset) { sent -= end.Offset })
	if err != nil || sent != 0 {
		b.Errorf("%d messages more were acknowledged than the topic has (%v)", sent, err)
	}
}

// publishFromAll makes each device send some messages and wait for their acknowledgements, until b.N are sent.
func publishFromAll(b *testing.B, devices []*device, inFlight int) {
	var left atomic.Int64
	left.Store(int64(b.N))
	waits := make([][]time.Duration, len(devices))
	var all sync.WaitGroup
	before := processTime(b)
	for i, d := range devices {
		all.Go(func() {
			var out bytes.Buffer
			for id := range inFlight {
				_, _ = publish311(byte(id+1), fmt.Sprint("sensors/", i), strings.Repeat("x", 100)).WriteTo(&out)
			}
			acks := make([]byte, 4*inFlight)
			for {
				n := min(inFlight, int(left.Add(-int64(inFlight)))+inFlight)
				if n <= 0 {
					return
				}
				began := time.Now()
				_, err := d.conn.Write(out.Bytes()[:out.Len()/inFlight*n])
				if err == nil {
					_, err = io.ReadFull(d.in, acks[:4*n])
				}
				if err != nil {
					b.Error(err)
					return
				}
				waits[i] = append(waits[i], time.Since(began))
			}
		})
	}
	all.Wait()
	b.StopTimer()
	if sorted := slices.Sorted(slices.Values(slices.Concat(waits...))); len(sorted) > 0 {
		b.ReportMetric(sorted[len(sorted)*99/100].Seconds()*1000, "p99-ms")
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "messages/s")
	b.ReportMetric(float64((processTime(b)-before).Microseconds())/float64(b.N), "cpu-µs/message")
}

func processTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func benchmarkNodes(b *testing.B, n int) (nodes []*Broker) {
	dir, seeds := b.TempDir(), porttest.Addresses(b, n)
	for i, raft := range seeds {
		values := map[string]string{
			"data-dir": filepath.Join(dir, fmt.Sprint(i)), "raft-addr": raft, "seed-nodes": strings.Join(seeds, ","),
			"broker-addr": "0", "admin-addr": "0", "mqtt-addr": "0", "mqtt-rules": "sensors/+=readings",
		}
		config, err := Load(Sources{Flag: func(name string) (string, bool) { v, ok := values[name]; return v, ok }})
		if err != nil {
			b.Fatal(err)
		}
		node, err := New(config, Options{})
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(node.Kill)
		nodes = append(nodes, node)
	}
	began := time.Now()
	for range sleep.Every(b.Context(), 10*time.Millisecond) {
		if !slices.ContainsFunc(nodes, func(node *Broker) bool { isReady, _ := node.Ready(); return !isReady }) {
			break
		}
		if time.Since(began) > time.Minute {
			b.Fatal("the nodes are not ready")
		}
	}
	return nodes
}
