//go:build unix

package command

import (
	"bufio"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

// The variables that make the test binary a driver: its role, and how it treats the record at faultyOffset.
const (
	driverRole   = "TEST_DRIVER_ROLE"
	driverFault  = "TEST_DRIVER_FAULT"
	faultyOffset = 7
)

// TestDriverProcess is no test of its own: it is the program that the tests below put in place of python3.
func TestDriverProcess(t *testing.T) {
	role, fault := os.Getenv(driverRole), os.Getenv(driverFault)
	if role == "" {
		t.Skip("runs only as a driver")
	}
	unhex := func(text string) []byte {
		data, _ := hex.DecodeString(text) // The runner has encoded it.
		return data
	}
	var options []kgo.Opt
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() && lines.Text() != "start" {
		switch words := strings.Fields(lines.Text()); {
		case words[1] == "bootstrap.servers":
			options = append(options, kgo.SeedBrokers(strings.Split(string(unhex(words[2])), ",")...))
		case words[0] == "partition" && role == "consume":
			options = append(options, kgo.ConsumeTopics(words[1]))
		}
	}
	client, err := kgo.NewClient(append(options, kgo.ProducerLinger(0), kgo.MetadataMinAge(10*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Println("ready a test's client")
	for role == "consume" {
		client.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) {
			switch {
			case r.Offset == faultyOffset && fault == "skip":
			case r.Offset == faultyOffset && fault == "crash":
				fmt.Fprintln(os.Stderr, "out of memory")
				os.Exit(9)
			default:
				fmt.Printf("read %s %d %d %x %x\n", r.Topic, r.Partition, r.Offset, r.Key, r.Value)
			}
		})
	}
	for n := 0; lines.Scan(); n++ {
		words := strings.Fields(lines.Text())
		if n == faultyOffset && fault == "drop" {
			fmt.Println("ack", words[1], 0, n)
			continue
		}
		record := &kgo.Record{Topic: words[2], Key: unhex(words[3]), Value: unhex(words[4])}
		client.Produce(t.Context(), record, func(r *kgo.Record, err error) {
			if err != nil {
				fmt.Println("error", words[1], err)
			} else {
				fmt.Println("ack", words[1], r.Partition, r.Offset)
			}
		})
	}
}

// toolchains gives the test an empty cache, and returns a directory that is first on its PATH.
func toolchains(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"HOME", "XDG_CACHE_HOME"} {
		t.Setenv(name, dir)
	}
	t.Setenv("JAVA_HOME", "")
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	return dir
}

func TestTheVerdictJudgesAForeignClient(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	python := fmt.Sprintf("#!/bin/sh\n[ \"$1\" = -c ] || %s=$2 exec '%s' -test.run='^TestDriverProcess$'\n",
		driverRole, self)
	if err := os.WriteFile(filepath.Join(toolchains(t), "python3"), []byte(python), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		fault string
		exit  int
		want  string
	}{
		{"none", runfile.ExitPass, "client: a test's client"},
		{"drop", runfile.ExitFail, "verify_move.acked_missing == 0"},
		{"skip", runfile.ExitFail, "verify_move.delivery_errors == 0"},
		{"crash", runfile.ExitStep, "the python client (consume) ended: exit status 9"},
	} {
		t.Run(c.fault, func(t *testing.T) {
			t.Setenv(driverFault, c.fault)
			r, log := ran(t, fakecluster.Setup{}, "broker-scaling", "--aspect", "reliable-topic-move",
				"--client", "python",
				"-p", "topics=4", "-p", "messages=80", "-p", "move_rate=200", "-p", anyGap)
			told := fmt.Sprintf("%+v", r.Failures)
			if c.exit == runfile.ExitPass {
				told = fmt.Sprintf("%+v", r.Criteria)
			}
			if r.ExitCode != c.exit || !strings.Contains(told, c.want) {
				t.Errorf("exit %d, want %d and %q in %s\n%s", r.ExitCode, c.exit, c.want, told, log)
			}
		})
	}
}

func TestAClientThatCannotBeUsedIsRefusedBeforeTheRun(t *testing.T) {
	t.Setenv("PATH", toolchains(t))
	for _, c := range []struct {
		args string
		exit int
		want string
	}{
		{"broker-scaling --client rust", runfile.ExitEnvironment, "no cargo on the PATH: install Rust"},
		{"broker-scaling -p client=java", runfile.ExitEnvironment, "install Java 17 or newer"},
		{"broker-scaling --client pyton", runfile.ExitUsage, "python"},
		{"broker-scaling --client=", runfile.ExitUsage, "--client"},
		{"broker-scaling --client java -p client=rust", runfile.ExitUsage, "both given"},
		{"broker-scaling --client java --aspect scale-up", runfile.ExitUsage, "add --aspect reliable-topic-move"},
		{"broker-scaling --client java --aspect nope", runfile.ExitUsage, "scale-down"},
		{"kill-and-recover --client java", runfile.ExitUsage, "has no parameter client"},
	} {
		runs := filepath.Join(t.TempDir(), "runs")
		args := append([]string{"run", "--runs-dir", runs}, strings.Fields(c.args)...)
		code, _, errOut := scenario(t, fakecluster.Setup{}, args...)
		if left, _ := os.ReadDir(runs); code != c.exit || !strings.Contains(errOut, c.want) || len(left) > 0 {
			t.Errorf("%s: exit %d, want %d and %q; runs: %v\n%s", c.args, code, c.exit, c.want, left, errOut)
		}
	}
}
