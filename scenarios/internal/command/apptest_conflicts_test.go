package command

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/apptest"
)

// twoValues are values of a flag that differ from each other and from its default.
func twoValues(f *pflag.Flag) [2]string {
	if values, ok := map[string][2]string{
		"faults": {"expel", "restart"}, "expect": {"exactly-once", "minimal-duplicates"}, "env": {"A=1", "B=2"},
		"where": {"amount>7", "amount<90"}, "format": {"json", "text"}, "progress": {"plain", "ndjson"},
		"shard": {"1/2", "2/2"},
	}[f.Name]; ok {
		return values
	}
	switch f.Value.Type() {
	case "bool":
		return [2]string{"true", "false"}
	case "int", "int64":
		return [2]string{"7", "8"}
	case "duration":
		return [2]string{"7m", "8m"}
	}
	return [2]string{"first", "second"}
}

// Every flag is added to each command that prints all it would do. It must be refused, be warned of, or change what
// is printed.
func TestNoFlagOfATestIsDroppedInSilence(t *testing.T) {
	t.Parallel()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(2))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	addresses := [2]string(cluster.ListenAddrs())
	sample := filepath.Join(t.TempDir(), "sample.json") // It is checked faster than a template.
	if err := os.WriteFile(sample, []byte(`{"id":1,"amount":50}`), 0o600); err != nil {
		t.Fatal(err)
	}
	const printing = "--print-scenario --input a --output b "
	options := apptest.Bind(pflag.NewFlagSet("", pflag.ContinueOnError))
	for _, base := range []string{
		printing, printing + "--faults kill", printing + "--faults none", printing + "--faults kill --explore",
		printing + "--faults kill --broker-addr " + addresses[0], "--list-faults",
	} {
		with := func(flags ...string) (int, string) {
			args := append(strings.Fields(base), flags...)
			if base != "--list-faults" {
				args = append(args, "--sample", sample, "--", os.Args[0])
			}
			return isterTest(t, args...)
		}
		code, plain := with()
		if code != 0 {
			t.Fatalf("%s: exit code %d: %s", base, code, plain)
		}
		NewTestCommand().Flags().VisitAll(func(f *pflag.Flag) {
			values := twoValues(f)
			isInput := options.IsStartFlag(f.Name)
			switch {
			case isInput && base != printing && base != "--list-faults": // No plan leaves out an input of app.start.
				return
			case f.Name == flagname.Admin: // It would be asked what it can do.
				return
			case f.Name == flagname.Kafka:
				values = [2]string{addresses[1], addresses[0]}
			}
			first, second := "--"+f.Name+"="+values[0], "--"+f.Name+"="+values[1]
			isInBase := slices.Contains(strings.Fields(base), "--"+f.Name) && f.Value.Type() == "bool"
			code, once := with(first)
			mayBeIdle := f.Hidden || isInBase || slices.Contains(apptest.SwitchesOff, f.Name)
			if code != runfile.ExitUsage && once == plain && !mayBeIdle {
				t.Errorf("%s: %s has no effect", base, first)
			}
			if base != printing || f.Name == "print-scenario" { // Its second value would run the test.
				return
			}
			_, last := with(second)
			if code, twice := with(first, second); code != runfile.ExitUsage && (twice == once || twice == last) {
				t.Errorf("one of %s %s is dropped", first, second)
			}
			if _, isList := f.Value.(pflag.SliceValue); !isList {
				if _, same := with(first, first); same != once {
					t.Errorf("%s twice gives %s", first, same)
				}
			}
		})
	}
}

// A script may give its defaults first, and its caller's flags after them.
func TestTheLastValueOfAFlagCountsWithAWarning(t *testing.T) {
	t.Parallel()
	flags := "--print-scenario --input a --output b --brokers 1 --brokers 5 --use-existing-topics --"
	code, out := isterTest(t, append(strings.Fields(flags), os.Args[0])...)
	for _, says := range []string{"brokers: 5", "--brokers 1 has no effect", "--use-existing-topics has no effect"} {
		if code != 0 || !strings.Contains(out, says) {
			t.Errorf("exit code %d, expected 0 and %q: %s", code, says, out)
		}
	}
}
