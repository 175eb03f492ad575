package main

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/broker"
)

// startBroker runs a cluster of one and returns its admin address.
func startBroker(t *testing.T) string {
	t.Helper()
	settings := map[string]string{"data-dir": t.TempDir(), "broker-addr": "127.0.0.1:0", "admin-addr": "127.0.0.1:0", "raft-addr": "127.0.0.1:0"}
	config, err := broker.Load(broker.Sources{Flag: func(name string) (string, bool) { v, ok := settings[name]; return v, ok }})
	if err != nil {
		t.Fatal(err)
	}
	ready := make(chan struct{})
	b, err := broker.New(config, broker.Options{OnReady: func() { close(ready) }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Stop(); err != nil {
			t.Error(err)
		}
	})
	<-ready
	return b.Endpoints().Admin
}

// TestRecordsFromAShell writes and reads as people do at a prompt.
func TestRecordsFromAShell(t *testing.T) {
	t.Setenv("ISTER_ADMIN_ENDPOINT", startBroker(t))
	var longest string // a line longer than any buffer
	for range 5_000 {
		longest += "0123456789"
	}
	for _, c := range []struct {
		command, in string
		status      int
		want        string // in the output; or, with another status than 0, in the error
	}{
		{"admin topics create /default/orders --partitions 1", "", 0, "Created"},
		{"consume orders -e", "", 0, ""},
		{"produce orders", "a\nb\nlast without an end", 0, "Wrote 3 records to /default/orders."},
		{"produce /default/orders --format %k:%v\\n --header x=1 --compression zstd -o json", "k:v\nk2:v2\n", 0, `"records": 2`},
		{"produce orders", longest + "\n", 0, "Wrote 1 "},
		{"produce orders", "", 0, "Wrote 0 "},
		{"consume orders -e -n 5 --format %o:%k:%v;", "", 0, "0::a;1::b;2::last without an end;3:k:v;4:k2:v2;"},
		{"consume orders --from -1 -n 1", "", 0, longest + "\n"},
		{"consume orders --from 3 -n 1 -o json", "", 0, `"offset":3`},
		{"consume orders --group g -n 2", "", 0, "a\nb\n"},
		{"consume orders --group g -n 1", "", 0, "last without an end\n"},
		{"produce nowhere", "x\n", 3, "nowhere"},
		{"consume nowhere", "", 3, "nowhere"},
		{"produce orders --partition 7", "x\n", 2, "expected 0 to 0"},
		{"produce orders --header x", "x\n", 2, "expected name=value"},
		{"produce orders --compression best", "x\n", 2, "expected none, gzip"},
		{"produce orders --format %k:%v\\n", "no colon\n", 2, "does not fit --format"},
		{"consume orders --from yesterday", "", 2, "expected earliest"},
		{"consume orders --format %Q", "", 2, "--format"},
		{"admin topics create orders.v1", "", 0, "Created /default/orders.v1"},
		{"produce orders.v1 --format %k:%v\\n", "a:1\nno colon\nb:2\n", 2, "after 1 record was acknowledged: record 2"},
		{"consume orders.v1 -e --from 1h --format [%k]", "", 0, "[a]"},
		{"admin namespaces create shop", "", 0, "Created"},
		{"admin topics create /shop/orders --config max.message.bytes=3000000", "", 0, "Created"},
		{"produce shop.orders", strings.Repeat(longest, 40), 0, "Wrote 1 record to /shop/orders."},
		{"produce orders", strings.Repeat(longest, 40), 2, "--config max.message.bytes="},
		{"consume orders -e -n -1", "", 2, "--count"},
		{"consume orders -e --group g", "", 2, "--group"},
		{"admin topics alter orders --config retention.m=1", "", 2, "did you mean retention.ms?"},
		{"admin topics list --watch 5s", "", 2, "did you mean --watch=5s?"},
		{"admin cluster scale-in status", "", 2, "missing argument ID"},
		{"top -n -1", "", 2, "--looks"},
		{"consume", "", 2, "missing argument TOPIC"},
	} {
		var out, errOut bytes.Buffer
		root := newCommand()
		root.SetIn(strings.NewReader(c.in))
		status := cli.Execute(t.Context(), root, strings.Fields(c.command), &out, &errOut)
		got := out.String()
		if c.status != 0 {
			got = errOut.String()
		}
		if status != c.status || !strings.Contains(got, c.want) {
			t.Errorf("%s: status %d, expected %d; printed %.300q, expected %.300q; %s", c.command, status, c.status, got, c.want, errOut.String())
		}
		if strings.Contains(c.command, "json") && !json.Valid(out.Bytes()) {
			t.Errorf("%s: not JSON: %s", c.command, out.String())
		}
	}
}

func TestInterruptEndsAProducerThatWaitsForInput(t *testing.T) {
	c := newCrew(t, 1)
	c.do("ister admin topics create orders")
	input, keyboard := io.Pipe()
	defer keyboard.Close()
	root := newCommand()
	root.SetIn(input)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	ended := make(chan int, 1)
	go func() { ended <- cli.Execute(ctx, root, []string{"produce", "orders"}, io.Discard, io.Discard) }()
	if _, err := io.WriteString(keyboard, "hello\n"); err != nil {
		t.Fatal(err)
	}
	c.do("ister consume orders -n 1")
	interrupt()
	select {
	case status := <-ended:
		if status != cli.ExitInterrupted {
			t.Errorf("the status is %d", status)
		}
	case <-time.After(30 * time.Second):
		t.Error("it still waits for input")
	}
}

// The broker stops when the first record is printed. There are more records than a consumer fetches ahead.
func TestASilentBrokerIsNotTheEndOfATopic(t *testing.T) {
	c := newCrew(t, 1)
	c.do("ister admin topics create orders")
	root := newCommand()
	root.SetIn(strings.NewReader(strings.Repeat(strings.Repeat("x", 600_000)+"\n", 10)))
	if status := cli.Execute(t.Context(), root, []string{"produce", "orders"}, io.Discard, t.Output()); status != 0 {
		t.Fatalf("the status is %d", status)
	}
	c.do("ister consume orders -e --from latest")
	out := &onWord{word: "0;", do: c.brokers[0].stop}
	status := cli.Execute(t.Context(), newCommand(), strings.Fields("consume orders -e -f %o; --timeout 5s"), out, out)
	if status != cli.ExitUnavailable || !strings.Contains(out.text.String(), "not read to its end") {
		t.Errorf("status %d: %s", status, &out.text)
	}
}
