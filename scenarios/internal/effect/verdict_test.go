package effect

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// story makes evidence of steps that are a second apart. All inputs have one key and one partition, and an input's id
// is its offset.
//
//	in N [WANT]      N more inputs: aborted, unknown, none, optional, three or some
//	fetch COPY A B   offsets A to B are delivered
//	out COPY ID...   outputs, with an optional /PART; the copy "-" stands for a command's rows
//	commit COPY N [ERROR], assign COPY, log COPY TEXT, or CLASS COPY [ID...] for a fault whose step is CLASS@SECOND
func story(t *testing.T, expect Expectation, steps string) *Evidence {
	t.Helper()
	e := &Evidence{Program: "app", Expect: expect, Settled: true, Start: epoch}
	for second, step := range strings.Split(steps, ";") {
		at, words := epoch.Add(time.Duration(second)*time.Second), strings.Fields(step)
		number := func(i int) int64 {
			n, err := strconv.ParseInt(words[i], 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
		switch words[0] {
		case "in":
			for range number(1) {
				n := len(e.Inputs)
				in := Input{
					Position: Position{"in", 0, int64(n)}, ID: strconv.Itoa(n), Key: "k", At: at,
					Outcome: Acknowledged, Want: One,
				}
				wants := map[string]Want{"none": None, "optional": AtMostOne, "three": {3, 3}, "some": AtLeastOne}
				if want, ok := wants[last(words)]; ok {
					in.Want = want
				} else if len(words) > 2 {
					in.Outcome = Outcome(words[2])
				}
				e.Inputs = append(e.Inputs, in)
			}
		case "fetch":
			e.Deliveries = append(e.Deliveries, Delivery{Position{"in", 0, number(2)}, number(3), words[1], at})
		case "out":
			for _, word := range words[2:] {
				id, part, _ := strings.Cut(word, "/")
				out := Output{Position: Position{Offset: int64(len(e.Outputs))}, ID: id, Part: part}
				if words[1] != "-" {
					out.Topic, out.At = "out", at
					e.Writes = append(e.Writes, Write{out.Position, out.Offset, words[1], at})
				}
				e.Outputs = append(e.Outputs, out)
			}
		case "commit":
			failure := strings.Join(words[3:], " ")
			applied := failure == "" || failure == "no response"
			e.Commits = append(e.Commits, Commit{Position{"in", 0, number(2)}, words[1], at, applied, failure})
		case "assign":
			e.Assignments = append(e.Assignments, Assignment{Copy: words[1], At: at})
		case "log":
			e.Log = append(e.Log, LogLine{words[1], at, words[2]})
		case "exit":
			e.Faults = append(e.Faults, Fault{Kind: "exit", Class: Crash, Copy: words[1], Start: at, End: at})
		case "running":
			e.Settled = false
		case "ordered":
			e.Ordered = true
		default:
			name := fmt.Sprintf("%s@%d", words[0], second)
			e.Faults = append(e.Faults, Fault{
				Step: name, Kind: name, Class: Class(words[0]), Copy: strings.Trim(words[1], "-"), Start: at, End: at,
				IDs: append([]string(nil), words[2:]...),
			})
		}
	}
	return e
}

func mustJudge(t testing.TB, e *Evidence) *Verdict {
	t.Helper()
	v, err := Judge(e)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestStories(t *testing.T) {
	const least, minimal, exact = AtLeastOnce, MinimalDuplicates, ExactlyOnce
	for _, c := range []struct {
		name   string
		expect Expectation
		steps  string
		want   string // each violation with its fault, "~" marking one found by the clock; or the start of the doubt
	}{
		{"all is well", exact, "in 2; fetch a 0 1; out a 0 1; commit a 2", ""},
		{"committed and killed", least, "in 2; fetch a 0 1; commit a 2; out a 0; crash a", "lost 1 crash@4"},
		{"another copy's crash is not the cause", least,
			"in 2; fetch a 0 1; commit a 2; out a 0; crash b; crash a; crash b", "lost 1 crash@5"},
		{"the copy that committed lost it", least,
			"in 1; fetch a 0 0; crash a; fetch b 0 0; commit b 1; crash b", "lost 0 crash@5"},
		{"a fault before the previous output is not the cause", least,
			"in 2; fetch a 0 1; commit a 2; outage -; out a 0; crash a", "lost 1 crash@5"},
		{"a fault that names the id is the cause", least,
			"in 2; fetch a 0 1; rejection a 1; rejection a 0; commit a 2", "lost 0 rejection@3, lost 1 rejection@2"},
		{"lost without a fault", least, "in 2; fetch a 0 1; out a 1; commit a 2", "lost 0"},
		{"uncommitted is not lost", least, "in 3; fetch a 0 2; out a 0 2; commit a 1", "the program did not finish: 1 input"},
		{"a commit that was taken back", least, "in 1; commit a 1; commit a 0", "the program did not finish"},
		{"offsets kept elsewhere", least, "in 3; fetch a 0 2; crash a; out - 0 2", "lost 1 crash@2"},
		{"nothing is lost in progress", least, "in 2; out a 1; commit a 2; running", "the program had not finished"},
		{"an unknown input may have no output", exact, "in 1; in 2 unknown; out a 0 2; commit a 3", ""},
		{"no output at all", least, "in 2 optional; commit a 2", "none of the 2 inputs"},
		{"aborted and filtered", least, "in 1 aborted; in 1 none; out a 0 1", "aborted 0, filtered 1"},
		{"unknown ids", least, "in 1; outage -; out a 0 7 /x", "unknown_id 7 ~outage@1, unknown_id  ~outage@1"},
		{"a half-written row", least, "in 1; out - 0 7; running", "the program had not finished"},
		{"three of three", exact, "in 1 three; out a 0 0 0; commit a 1", ""},
		{"a repeat hides no loss", least, "in 1 three; out a 0/a 0/a 0/b; commit a 1", "lost 0"},
		{"a repeated part", exact, "in 1 some; out a 0/a 0/b 0/a; commit a 1", "duplicated 0"},
		{"outputs that cannot be told apart", exact, "in 1 some; out a 0 0; commit a 1", "duplicates cannot be told"},

		{"any duplicate is allowed", least, "in 1; fetch a 0 0; out a 0 0; commit a 1", ""},
		{"none is allowed", exact,
			"in 1; fetch a 0 0; out a 0; crash a; fetch b 0 0; out b 0; running", "duplicated 0 crash@3"},
		{"killed before the commit", minimal, "in 1; fetch a 0 0; out a 0; crash a; fetch b 0 0; out b 0; commit b 1", ""},
		{"killed after the commit", minimal,
			"in 1; fetch a 0 0; out a 0; commit a 1; crash a; fetch b 0 0; out b 0", "duplicated 0 crash@4"},
		{"a commit without a response", minimal,
			"in 1; fetch a 0 0; out a 0; interruption a; commit a 1 no response; out a 0", ""},
		{"... that nobody injected", minimal,
			"in 1; fetch a 0 0; out a 0; commit a 1 no response; out a 0", "id 0 has a duplicate that no injected"},
		{"a failed commit", minimal,
			"in 1; fetch a 0 0; out a 0; rebalance -; commit a 1 ILLEGAL_GENERATION; fetch b 0 0; out b 0; commit b 1", ""},
		{"a copy that overruns its poll interval", minimal,
			"in 1; fetch a 0 0; out a 0; commit a 1 UNKNOWN_MEMBER_ID; fetch b 0 0; out b 0; commit b 1",
			"duplicated 0 a failed commit"},
		{"a zombie that fetches after its expulsion", minimal,
			"interruption a; in 1; fetch b 0 0; out b 0; commit b 1; fetch a 0 0; out a 0", ""},
		{"a zombie that nobody injected", minimal,
			"assign a; in 1; fetch a 0 0; fetch b 0 0; out b 0; commit b 1; out a 0; commit a 1 FENCED",
			"id 0 has a duplicate that no injected"},
		{"... is not yet known as one", minimal,
			"assign a; in 1; fetch a 0 0; fetch b 0 0; out b 0; commit b 1; out a 0; running", "the program had not"},
		{"an exit that is noticed late", minimal,
			"in 1; fetch a 0 0; out a 0; produce-error a; fetch b 0 0; out b 0; commit b 1; exit a", ""},
		{"an exit without a fault", minimal,
			"in 1; fetch a 0 0; out a 0; exit a; fetch b 0 0; out b 0; commit b 1", "duplicated 0 exit"},
		{"a broker fault", minimal, "in 1; fetch a 0 0; out a 0; outage -; out a 0; commit a 1", ""},
		{"a clean rebalance after an old expulsion", minimal,
			"interruption a; assign a; in 1; fetch a 0 0; out a 0; rebalance -; fetch b 0 0; out b 0; commit b 1",
			"duplicated 0 rebalance@5"},
		{"another copy's crash is a clean rebalance", minimal,
			"in 1; fetch a 0 0; out a 0; crash c; fetch b 0 0; out b 0; commit b 1", "duplicated 0 crash@3"},
		{"a retry, whatever follows", minimal,
			"in 1; fetch a 0 0; out - 0; produce-error a; out - 0; crash a", "duplicated 0 produce-error@3"},
		{"a retry is certain once it is committed", minimal,
			"in 1; fetch a 0 0; out a 0; produce-error a; out a 0; commit a 1; running", "duplicated 0 produce-error@3"},
		{"without a proxy", exact, "in 1; outage -; out a 0; crash a; out a 0; outage -", "duplicated 0 ~crash@3"},

		{"a replay is in order", least, "ordered; in 3; out a 0 1; crash a; out a 0 1 2; commit a 3", ""},
		{"order is not asked for", least, "in 2; out a 1 0; commit a 2", ""},
		{"a retry that reorders", least,
			"ordered; in 3; fetch a 0 2; produce-error a; out a 2 0 1; running",
			"reordered 0 produce-error@3, reordered 1 produce-error@3"},
		{"starting over after a rejection", least,
			"ordered; in 2; fetch a 0 1; rejection a; out a 1; fetch a 0 1; out a 0 1; commit a 2", ""},
		{"retrying after a rejection", least,
			"ordered; in 2; fetch a 0 1; rejection a; out a 1 0; commit a 2", "reordered 0 rejection@3"},
		{"nothing to compare", least, "ordered; in 1; out a 0; commit a 1", "no two inputs"},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := mustJudge(t, story(t, c.expect, c.steps))
			var got []string
			for _, x := range v.Violations {
				line := string(x.Kind) + " " + x.ID
				if x.Fault != nil {
					line += map[bool]string{true: " ", false: " ~"}[x.Tied] + x.Fault.Kind
				}
				got = append(got, line)
			}
			if len(got) == 0 && c.want != "" && strings.HasPrefix(v.Doubt, c.want) {
				return
			}
			if strings.Join(got, ", ") != c.want || c.want == "" && v.Doubt != "" {
				t.Errorf("got %q with the doubt %q, want %q", got, v.Doubt, c.want)
			}
		})
	}
}

func TestAProgramInStagesIsExcusedAfterTheInputsCommit(t *testing.T) {
	e := story(t, MinimalDuplicates, "in 1; fetch a 0 0; commit a 1; out b 0; crash b; out a 0")
	if v := mustJudge(t, e); v.Counts[Duplicated] != 1 {
		t.Fatalf("in one stage: %s", v.Summary())
	}
	e.Deliveries = append(e.Deliveries, Delivery{Position: Position{Topic: "repartition"}, Copy: "b", At: epoch})
	if v := mustJudge(t, e); len(v.Violations) > 0 || v.Excused != 1 {
		t.Errorf("in two stages: %s", v.Summary())
	}
}

func TestOutputsOfOneKeyInTwoPartitionsHaveNoOrder(t *testing.T) {
	e := story(t, AtLeastOnce, "ordered; in 2; crash a; out a 1 0 0; commit a 2")
	e.Outputs[2].Partition = 1
	if v := mustJudge(t, e); len(v.Violations) > 0 || !strings.Contains(v.Doubt, "several partitions") {
		t.Errorf("got %s", v.Summary())
	}
}

func TestProgressIsCounted(t *testing.T) {
	v := mustJudge(t, story(t, AtLeastOnce, "in 5; out a 0 0 1; commit a 3; running"))
	got, want := []int{v.Complete, v.Missing, v.Overdue, v.Duplicates, v.Excused}, []int{2, 3, 1, 1, 1}
	if !slices.Equal(got, want) {
		t.Errorf("complete, missing, overdue, duplicates and excused are %v, want %v", got, want)
	}
}

func TestBadEvidenceIsAnError(t *testing.T) {
	for want, spoil := range map[string]func(*Evidence){
		"two inputs have the id 0": func(e *Evidence) { e.Inputs[1].ID = "0" },
		"has no id":                func(e *Evidence) { e.Inputs[1].ID = "" },
		"has the outcome":          func(e *Evidence) { e.Inputs[1].Outcome = "" },
		"wants from 2 to 1":        func(e *Evidence) { e.Inputs[1].Want = Want{2, 1} },
		"the expectation is":       func(e *Evidence) { e.Expect = "" },
		"has the class":            func(e *Evidence) { e.Faults[0].Class = "" },
	} {
		e := story(t, AtLeastOnce, "in 2; crash a")
		spoil(e)
		if _, err := Judge(e); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAViolationIsExplained(t *testing.T) {
	v := mustJudge(t, story(t, ExactlyOnce, "in 1; fetch a 0 0; log a working; log c idle; out a 0; commit a 1 FENCED; "+
		"crash a; fetch b 0 0; out b 0; log b done; commit b 1"))
	x := v.Violations[0]
	got := []string{v.Summary(), x.Message, fmt.Sprint(v.Blamed())}
	for _, m := range v.History(x) {
		got = append(got, fmt.Sprint(m.At.Sub(epoch), " ", m.Text))
	}
	for _, l := range v.Log(x) {
		got = append(got, l.Copy+": "+l.Text)
	}
	want := `1 duplicated (id 0) after crash@6
id 0 has 2 outputs instead of 1 (out/0 offset 0, out/0 offset 1): it was delivered to a, and again to b
[crash@6]
0s written to in/0 offset 0 with key k
1s fetched by a (offsets 0 to 0)
4s a wrote its output to out/0 offset 0
5s a failed to commit in/0 offset 1: FENCED
6s crash@6
7s fetched by b (offsets 0 to 0)
8s b wrote its output to out/0 offset 1
10s b committed in/0 offset 1
a: working
b: done`
	if got := strings.Join(got, "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestEvidenceSurvivesItsFile(t *testing.T) {
	e := story(t, ExactlyOnce, "ordered; in 2; assign a; fetch a 0 1; out a 0 \xff; crash a 1; commit a 2; log a \xfe\x1b")
	e.Committed = []Position{{"in", 0, 2}}
	var file bytes.Buffer
	if err := e.Encode(&file); err != nil {
		t.Fatal(err)
	}
	if got, err := Decode(bytes.NewReader(file.Bytes())); err != nil || !reflect.DeepEqual(got, e) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, e)
	}
	for n := range file.Len() {
		if _, err := Decode(bytes.NewReader(file.Bytes()[:n])); err == nil {
			t.Fatalf("%d of %d bytes were taken for the whole", n, file.Len())
		}
	}
}
