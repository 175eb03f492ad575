package app

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// played is the values in each partition after a program has finished inputs at a random pace.
func played(t *testing.T, c Config, pace uint64) map[intercept.Partition][]string {
	t.Helper()
	return playedTo(t, intercept.Traits{Consumes: true, ReadCommitted: true}, c, pace)
}

func playedTo(t *testing.T, program intercept.Traits, c Config, pace uint64) map[intercept.Partition][]string {
	t.Helper()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, "orders", "payments"))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	options := []kgo.Opt{kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner())}
	client, err := kgo.NewClient(options...)
	if err != nil {
		t.Fatal(err)
	}
	tape, _, err := valid(c).compile()
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]int{"orders": 3, "payments": 3}
	tape.load(counts)
	f := &feeder{tape: tape, client: client, options: options, ledger: newLedger(counts), script: script{turns: 150}}
	f.traits = func() intercept.Traits { return program }
	defer f.close()
	f.resume()
	random := rand.New(rand.NewPCG(pace, 0))
	for !f.isPlayed() {
		if err := errors.Join(f.burst(t.Context(), random.IntN(30)), client.Flush(t.Context())); err != nil {
			t.Fatal(err)
		}
		at := intercept.Partition{Topic: []string{"orders", "payments"}[random.IntN(2)], Index: random.Int32N(3)}
		f.ledger.observe(intercept.Event{Kind: intercept.Committed, Spans: []intercept.Span{{Partition: at, To: f.ledger.ends()[at]}}})
	}
	values := map[intercept.Partition][]string{}
	for _, in := range f.ledger.snapshot(nil).Inputs {
		at := intercept.Partition{Topic: in.Topic, Index: in.Partition}
		values[at] = append(values[at], fmt.Sprint(in.Offset, in.Value, in.Outcome))
	}
	return values
}

func TestASeedFixesTheInputsOfEachPartition(t *testing.T) {
	for _, expect := range []effect.Expectation{effect.AtLeastOnce, effect.ExactlyOnce, effect.SameResult} {
		c := Config{Seed: 7, Expect: expect, Comparison: Comparison{TimeStep: time.Second}, Streams: Streams{
			MoreInputs: []string{"payments"}, TemplateFor: []string{`payments={"id":{{id}},"paid":{{amount}}}`},
			Poison: []string{"{{{id}}"}, Slow: []string{`{"id":{{id}},"slow":true}`},
		}}
		first, second := played(t, c, 1), played(t, c, 2)
		if len(first) != 6 || !maps.EqualFunc(first, second, slices.Equal) {
			t.Errorf("%s: at one pace the inputs are %v, at another %v", expect, first, second)
		}
		for _, text := range []string{"paid", "slow", "{46"} {
			if !strings.Contains(fmt.Sprint(first), text) {
				t.Errorf("%s: no input has %s", expect, text)
			}
		}
	}
}

// An input wants no output only where its condition is false however the program reads it.
func TestAConditionIsDecidedOrRefused(t *testing.T) {
	texts := []string{`"1,200.00"`, `"$1200"`, `"1 200"`, `"1.200,00"`, `"1'200"`, `"1200 €"`, `"12%"`, `[1200]`, `{"a":1}`}
	for _, op := range []string{">", ">=", "<", "<=", "==", "!="} {
		values := slices.Clone(texts)
		if op[0] == '<' || op[0] == '>' {
			values = append(values, `"NaN"`, `""`, `true`, `"many"`, `"0x10"`)
		}
		for _, value := range values {
			sample := file(t, "a.json", []byte(`[{"id":1,"amount":40},{"id":2,"amount":50},{"id":3,"amount":60},`+
				`{"id":4,"amount":`+value+`}]`))
			err := valid(Config{Sample: sample, Where: []string{"amount" + op + "50"}}).Check()
			if wrong, ok := errors.AsType[*SettingError](err); !ok || wrong.Setting != "where" ||
				!strings.Contains(err.Error(), "record 4") {
				t.Errorf("amount%s50 on %s: %v", op, value, err)
			}
		}
		if err := valid(Config{Where: []string{"amount" + op + "1,000"}}).Check(); err == nil {
			t.Errorf("amount%s1,000 is taken", op)
		}
	}
}

func TestALogHasNoColoursAndEndsWithItsError(t *testing.T) {
	l, err := newCopyLog("copy 1", file(t, "log", nil))
	if err != nil {
		t.Fatal(err)
	}
	l.addChunk(nil, []byte("\x1b[31mERROR\x1b[39m \x1b]8;;x\x07no price list\n"))
	for i := range 30 {
		l.addChunk(nil, fmt.Appendf(nil, "\tat Billing.failure(Billing.java:%d)\n", i))
	}
	if ending := l.ending(); !strings.Contains(ending, "| ERROR no price list\n") || l.close() != nil {
		t.Error(ending)
	}
}

// A program that is slower than the rate leaves the feeder with ever more inputs that were drawn and not written.
func TestTheLastInputsDoNotGrowWithHowFarAProgramIsBehind(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	options := []kgo.Opt{kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner())}
	for _, behind := range []int{0, 30, 300, 3000} {
		client, err := kgo.NewClient(options...)
		if err != nil {
			t.Fatal(err)
		}
		tape, _, err := valid(Config{Streams: Streams{Slow: []string{`{"id":"{{id}}"}`}}}).compile()
		if err != nil {
			t.Fatal(err)
		}
		counts := map[string]int{"orders": 3}
		tape.load(counts)
		f := &feeder{tape: tape, client: client, options: options, ledger: newLedger(counts)}
		f.traits = func() intercept.Traits { return intercept.Traits{} }
		f.resume()
		err = f.burst(t.Context(), behind)
		if err == nil {
			_, err = f.playTo(t.Context(), tape.least())
		}
		f.close()
		if n := f.ledger.tally().inputs; err != nil || n < tape.least() || n > tape.least()+3*(windowMin+1) {
			t.Errorf("%d inputs behind, it got %d, expected about %d: %v", behind, n, tape.least(), err)
		}
	}
}
