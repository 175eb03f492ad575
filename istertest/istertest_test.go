package istertest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/istertest"
)

func connect(t testing.TB, addrs []string, options ...kgo.Opt) (context.Context, *kgo.Client) {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx, client
}

func produce(t testing.TB, addrs []string, value string) {
	t.Helper()
	ctx, client := connect(t, addrs)
	defer client.Close()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// expectRecords reads the topic orders from its start, in a group.
func expectRecords(t testing.TB, addrs []string, want ...string) {
	t.Helper()
	ctx, client := connect(t, addrs, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	defer client.Close()
	var got []string
	for len(got) < len(want) && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, want) {
		t.Fatalf("read %q, expected %q", got, want)
	}
}

func TestCutOffBrokerIsSilentToClientsAndLosesItsLeadership(t *testing.T) {
	t.Parallel()
	cluster := istertest.Start(t, istertest.Brokers(3))
	cluster.CreateTopic(t, "orders", 1)
	cut := cluster.Leader(t, "orders", 0)
	itself, others := cluster.Addrs()[cut-1:cut], slices.Delete(cluster.Addrs(), cut-1, cut)
	cluster.CutOff(t, cut)

	ctx, client := connect(t, itself)
	defer client.Close()
	answered := make(chan error, 1)
	go func() { _, err := kadm.NewClient(client).ListBrokers(ctx); answered <- err }()
	if leader := cluster.Leader(t, "orders", 0); leader == cut {
		t.Fatalf("broker %d still leads while it is cut off", cut)
	}
	select {
	case err := <-answered:
		t.Fatalf("a request to the cut-off broker ended (%v), expected it to stall", err)
	default:
	}

	cluster.Heal(t, cut)
	if err := <-answered; err != nil {
		t.Fatalf("the stalled request failed after the broker was healed: %v", err)
	}
	produce(t, others, "after")
	expectRecords(t, itself, "after")
}

func TestWholeClusterComesBackOneBrokerAtATime(t *testing.T) {
	t.Parallel()
	cluster := istertest.Start(t, istertest.Brokers(3), istertest.Topic("orders", 1))
	addrs := cluster.Addrs()
	produce(t, addrs, "kept")
	for id := 1; id <= 3; id++ {
		cluster.Kill(t, id)
		expectRefused(t, addrs[id-1])
	}
	for id := 1; id <= 3; id++ {
		cluster.Restart(t, id)
	}
	expectRecords(t, addrs, "kept")
}

func expectRefused(t *testing.T, addr string) {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err == nil {
		_ = conn.Close()
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("dial %s: got %v, expected a refusal", addr, err)
	}
}

func TestCleanupLeavesNoBrokerAndNoFile(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	var admin string
	t.Run("with a cluster", func(t *testing.T) { admin = istertest.Start(t).AdminAddr() })
	expectRefused(t, admin)
	if left, _ := filepath.Glob(filepath.Join(temporary, "*")); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
}

func TestBadOptionsAreExplained(t *testing.T) {
	t.Parallel()
	for want, option := range map[string]istertest.Option{
		"got 0 brokers, expected 1 to 7":   istertest.Brokers(0),
		`create topic "no spaces"`:         istertest.Topic("no spaces", 1),
		"got -2 partitions":                istertest.Topic("orders", -2),
		"unknown flag: --no-such-flag":     istertest.BrokerFlags("--no-such-flag"),
		"--data-dir is set by the cluster": istertest.BrokerFlags("--data-dir=elsewhere"),
		"no such file":                     istertest.Binary(filepath.Join(os.TempDir(), "no", "ister")),
	} {
		cluster, err := istertest.New(t.Context(), option)
		if err == nil {
			err = cluster.Close()
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, expected an error with %q", err, want)
		}
	}
}

// BenchmarkReady measures from the call until a client has created a topic, produced a record, joined a group and read
// that record. The metric start-ms is the call alone. ISTER_BIN names a binary to measure in place of the test's own.
func BenchmarkReady(b *testing.B) {
	for _, brokers := range []int{1, 3} {
		b.Run(fmt.Sprintf("brokers=%d", brokers), func(b *testing.B) {
			var starts, totals []time.Duration
			for b.Loop() {
				start, total := timeToReady(b, brokers)
				starts, totals = append(starts, start), append(totals, total)
			}
			median := func(all []time.Duration) float64 {
				slices.Sort(all)
				return float64(all[len(all)/2].Milliseconds())
			}
			b.ReportMetric(0, "ns/op") // It would include the shutdown.
			b.ReportMetric(median(starts), "start-ms")
			b.ReportMetric(median(totals), "ready-ms")
			b.ReportMetric(float64(slices.Max(totals).Milliseconds()), "slowest-ms")
		})
	}
}

func timeToReady(b *testing.B, brokers int) (start, total time.Duration) {
	began := time.Now()
	cluster, err := istertest.New(b.Context(), istertest.Brokers(brokers), istertest.Binary(os.Getenv("ISTER_BIN")))
	if err != nil {
		b.Fatal(err)
	}
	defer func() {
		if err := cluster.Close(); err != nil {
			b.Error(err)
		}
	}()
	start = time.Since(began)
	ctx, client := connect(b, cluster.Addrs())
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 1, -1, nil, "orders"); err != nil {
		b.Fatal(err)
	}
	produce(b, cluster.Addrs(), "first")
	expectRecords(b, cluster.Addrs(), "first")
	return start, time.Since(began)
}
