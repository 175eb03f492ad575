package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/setups/devcluster"
	"github.com/ister-mq/ister/setups/porttest"
)

// devProcess is an `ister dev` whose cluster is ready.
type devProcess struct {
	devInfo
	cmd       *exec.Cmd
	input     io.WriteCloser
	output    *bufio.Reader
	temporary string // its TMPDIR
}

// startDev runs a shell script in which $0 is ister, and reads the line that `ister dev -o json` prints.
func startDev(t *testing.T, script string, args ...string) *devProcess {
	t.Helper()
	d := &devProcess{temporary: t.TempDir()}
	d.cmd = exec.Command("/bin/sh", append([]string{"-c", script, os.Args[0]}, args...)...)
	d.cmd.Env, d.cmd.Stderr = append(os.Environ(), asIster+"=1", "TMPDIR="+d.temporary), os.Stderr
	platform.NewGroup(d.cmd)
	d.input, _ = d.cmd.StdinPipe() // Without pipes, the first read or write fails.
	stdout, _ := d.cmd.StdoutPipe()
	if err := d.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if d.cmd.ProcessState == nil {
			_ = platform.SignalGroup(d.cmd.Process.Pid, syscall.SIGTERM)
			_ = d.cmd.Wait()
		}
	})
	d.output = bufio.NewReader(stdout)
	d.read(t, &d.devInfo)
	return d
}

func (d *devProcess) read(t *testing.T, into any) {
	t.Helper()
	line, err := d.output.ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(line, into)
	}
	if err != nil {
		t.Fatalf("read %q: %v", line, err)
	}
}

// awaitNothingLeft waits until the brokers and the temporary directory are gone.
func (d *devProcess) awaitNothingLeft(t *testing.T) {
	t.Helper()
	(&crew{t: t}).until("the brokers and their data are gone", func() bool {
		left, _ := filepath.Glob(filepath.Join(d.temporary, "*"))
		for _, b := range d.Brokers {
			if platform.StartTime(b.PID) != "" {
				return false
			}
		}
		return len(left) == 0
	})
}

func TestDevLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	const itself, child = `exec "$0" dev --port 0 -o json`, `"$0" dev --port 0 -o json; exit`
	for name, end := range map[string]struct {
		script string
		signal syscall.Signal
		status int
	}{
		"Ctrl-C":              {itself, syscall.SIGINT, 0},
		"SIGKILL":             {itself, syscall.SIGKILL, -1},
		"death of its parent": {child, syscall.SIGKILL, -1},
	} {
		t.Run(name, func(t *testing.T) {
			d := startDev(t, end.script)
			if pid := d.Brokers[0].PID; platform.StartTime(pid) == "" || filepath.Dir(d.DataDir) != d.temporary {
				t.Fatalf("got %+v, expected a live broker with data in %s", d.devInfo, d.temporary)
			}
			if err := d.cmd.Process.Signal(end.signal); err != nil {
				t.Fatal(err)
			}
			d.awaitNothingLeft(t)
			if _ = d.cmd.Wait(); d.cmd.ProcessState.ExitCode() != end.status {
				t.Errorf("got %s, expected status %d", d.cmd.ProcessState, end.status)
			}
		})
	}
}

func TestDevAnswersEachCommandAndEndsWithItsInput(t *testing.T) {
	t.Parallel()
	address := porttest.Addresses(t, 1)[0]
	_, port, _ := net.SplitHostPort(address)
	d := startDev(t, `exec "$0" dev --control --port "$1" --topic orders:2`, port)
	if d.BootstrapServers != address {
		t.Errorf("got %s, expected %s", d.BootstrapServers, address)
	}
	for _, step := range []struct{ line, problem string }{
		{`{"op":"leader","topic":"orders","partition":1}` + "\r", ""},
		{`{"op":"leader","topic":"orders","partition":2}`, "has partitions 0 to 1"},
		{`{"op":"create_topic","topic":"orders","partitions":3}`, "exists with 2 partitions"},
		{`kill 1`, "expected one JSON object"},
		{`{"op":"kill","id":1}`, `unknown field "id"`},
		{`{"op":"pause","broker":1}`, `got op "pause"`},
		{`{"op":"kill"}`, "got broker 0"},
		{`{"op":"kill","broker":1}`, ""},
		{`{"op":"kill","broker":1}`, "does not run"},
		{`{"op":"create_topic","topic":"invoices"}`, "no majority"},
		{`{"op":"restart","broker":1}`, ""},
		{`{"op":"restart","broker":1}`, ""},
		{`{"op":"create_topic","topic":"invoices"}`, ""},
	} {
		if _, err := fmt.Fprintln(d.input, step.line); err != nil {
			t.Fatal(err)
		}
		var got devcluster.Response
		d.read(t, &got)
		if got.OK != (step.problem == "") || !strings.Contains(got.Error, step.problem) {
			t.Errorf("%s: got %+v, expected the error %q", step.line, got, step.problem)
		}
	}
	_ = d.input.Close()
	if err := d.cmd.Wait(); err != nil {
		t.Error(err)
	}
	d.awaitNothingLeft(t)
}

func TestDevContinuesOnAKeptDirectoryAtOtherPorts(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "kept data")
	const script = `exec "$0" dev --port 0 -o json --topic orders:1 --data-dir "$@"`
	connect := func(d *devProcess) *kgo.Client {
		client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(d.BootstrapServers, ",")...),
			kgo.ConsumeTopics("orders"), kgo.MetadataMinAge(100*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond))
		if err != nil {
			t.Fatal(err)
		}
		return client
	}
	first := startDev(t, script, dir, "--brokers=3")
	client := connect(first)
	err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("kept")}).FirstErr()
	client.Close()
	if err != nil {
		t.Fatal(err)
	}
	expectDevFails(t, 1, "is in use", "--port=0", "--data-dir", dir)
	_ = first.cmd.Process.Signal(os.Interrupt)
	if err := first.cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	expectDevFails(t, 2, "a cluster of 3, not of 1", "--port=0", "--data-dir", dir, "--brokers=1")

	second := startDev(t, script, dir)
	client = connect(second)
	defer client.Close()
	records := client.PollFetches(t.Context()).Records()
	if len(second.Brokers) != 3 || len(records) != 1 || string(records[0].Value) != "kept" {
		t.Errorf("got %d brokers and the records %v, expected 3 and the one that was written", len(second.Brokers), records)
	}
}

func TestDevExplainsMistakes(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = busy.Close() }()
	other := t.TempDir()
	if err := os.WriteFile(filepath.Join(other, "notes.txt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	expectDevFails(t, 1, "give another port", fmt.Sprint("--port=", busy.Addr().(*net.TCPAddr).Port))
	expectDevFails(t, 2, `such as "notes.txt"`, "--port=0", "--data-dir", other)
	expectDevFails(t, 2, "expected 1 to 7", "--brokers=8")
	expectDevFails(t, 2, "expected 1 to 65533", "--brokers=3", "--port=65535")
	expectDevFails(t, 2, "NAME:PARTITIONS", "--topic=orders:0")
	expectDevFails(t, 2, "such as --brokers 3", "3")
	expectDevFails(t, 2, "text or json", "-o", "yaml")
	expectDevFails(t, 2, "unknown flag: --log", "--", "--log")
	expectDevFails(t, 2, "--log-level", "--", "--log-level=loud")
	expectDevFails(t, 2, "set by the cluster itself", "--", "--join=false")
}

func expectDevFails(t *testing.T, status int, words string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], append([]string{"dev"}, args...)...)
	var stderr bytes.Buffer
	cmd.Env, cmd.Stderr = append(os.Environ(), asIster+"=1"), &stderr
	if _ = cmd.Run(); cmd.ProcessState.ExitCode() != status || !strings.Contains(stderr.String(), words) {
		t.Errorf("ister dev %q: %s, %q; expected status %d and %q", args, cmd.ProcessState, &stderr, status, words)
	}
}
