package main

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var twoCodes = regexp.MustCompile(`[A-Z_]{8,}: [A-Z_]{8,}: `)

func TestPerfFromAShell(t *testing.T) {
	t.Setenv("ISTER_ADMIN_ENDPOINT", startBroker(t))
	other, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.EnableSASL(),
		kfake.Superuser("SCRAM-SHA-512", "anna", "secret"))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	login := " --user anna --sasl-mechanism scram-sha-512 --password-file " + password
	const brief = " --warm-up 0 --count 20 --clients 2"
	for _, c := range []struct {
		command string
		status  int
		want    string // in the output; or, with another status than 0, in the error
	}{
		{"perf produce --record-size 2KiB --compression zstd -o json" + brief, 0, `"bytes": 40960`},
		{"perf latency" + brief, 0, "p99"},
		{"perf requests --acks 1" + brief, 0, "20 records in"},
		{"perf transactions" + brief, 0, "20 transactions in"},
		{"perf commits" + brief, 0, "20 commits in"},
		{"perf consume --backlog 30", 0, "30 records in"},
		{"perf requests --broker-addr " + other.ListenAddrs()[0] + login + brief, 0, "20 records in"},
		{"perf consume --topic absent", 3, "topic absent"},
		{"perf consume --topic absent", 3, "topics list"},
		{"perf produce --config retention.byte=1", 2, `: setting "retention.byte"`},
		{"perf produce --replication-factor 9", 2, "INVALID_REPLICATION_FACTOR"},
		{"perf produce --record-size 2MiB", 2, "MESSAGE_TOO_LARGE"},
		{"perf produce --record-size 2MiB", 2, "--config max.message.bytes="},
		{"perf latency --record-size 4", 2, "--record-size: got 4, expected 8 to"},
		{"perf produce --topic orders", 2, "--topic"},
		{"perf latenzy", 2, `did you mean "ister perf latency"`},
	} {
		var stdout, stderr bytes.Buffer
		status, got := run(t.Context(), strings.Fields(c.command), &stdout, &stderr), &stdout
		if status != 0 {
			got = &stderr
		}
		if status != c.status || !strings.Contains(got.String(), c.want) || twoCodes.MatchString(got.String()) {
			t.Errorf("%s: got %d, expected %d and %q:\n%s%s", c.command, status, c.status, c.want, &stdout, &stderr)
		}
	}
	for _, what := range []string{"topics", "groups"} {
		var out bytes.Buffer
		status := run(t.Context(), []string{"admin", what, "list"}, &out, &out)
		if status != 0 || strings.Contains(out.String(), "ister-perf") {
			t.Errorf("%s are left, or cannot be listed:\n%s", what, &out)
		}
	}
}

func TestACountBoundsTheWarmUpToo(t *testing.T) {
	for _, kind := range []string{"produce", "latency", "requests"} {
		cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cluster.Close)
		var records atomic.Int32
		cluster.ControlKey(int16(kmsg.Produce), func(request kmsg.Request) (kmsg.Response, error, bool) {
			for _, topic := range request.(*kmsg.ProduceRequest).Topics {
				for _, partition := range topic.Partitions {
					var batch kmsg.RecordBatch
					if err := batch.ReadFrom(partition.Records); err != nil {
						t.Error(err)
					}
					records.Add(batch.NumRecords)
				}
			}
			return nil, nil, false
		})
		var out bytes.Buffer
		command := "perf " + kind + " --count 10 --clients 1 --partitions 1 --broker-addr " + cluster.ListenAddrs()[0]
		// One record opens the connection.
		if status := run(t.Context(), strings.Fields(command), &out, &out); status != 0 || records.Load() != 21 {
			t.Errorf("%s: got status %d and %d records, expected 0 and 21:\n%s", command, status, records.Load(), &out)
		}
	}
}
