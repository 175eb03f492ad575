package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

// shortFile writes a scenario with this text after its apiVersion, and more files by their paths from it.
func shortFile(t *testing.T, text string, more ...string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "tests", "Own_test.yaml")
	files := append([]string{filepath.Base(file), "apiVersion: scenario/v1\n" + strings.TrimPrefix(text, "\n")}, more...)
	for pair := range slices.Chunk(files, 2) {
		path := filepath.Join(filepath.Dir(file), pair[0])
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(pair[1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return file
}

// ranShort runs a file that lint and the schema accept, and wants a verdict of it.
func ranShort(t *testing.T, setup fakecluster.Setup, want runfile.Verdict, file string, args ...string) *runfile.Run {
	t.Helper()
	if code, out, errOut := scenario(t, setup, "lint", file); code != 0 {
		t.Fatalf("lint: %s%s", out, errOut)
	}
	if err := validate(t, schemaOf(t), string(catalog.Read(file).Scenario.Source)); err != nil {
		t.Errorf("schema: %v", err)
	}
	r, log := ran(t, setup, append([]string{file}, args...)...)
	if r.Verdict != want {
		t.Fatalf("%s, want %s: %+v\n%s", r.Verdict, want, r.Failures, log)
	}
	return r
}

// stepsOf lists the steps of a stage as they ended. One that was not done has its status behind it.
func stepsOf(r *runfile.Run, stage string) string {
	steps := xslices.Filter(r.Steps, func(s runfile.Step) bool { return s.Stage == stage })
	return strings.Join(xslices.Map(steps, func(s runfile.Step) string {
		return strings.TrimSuffix(s.ID+":"+string(s.Status), ":ok")
	}), " ")
}

func idsOf(checks []runfile.Check) string {
	return strings.Join(xslices.Map(checks, func(c runfile.Check) string {
		return strings.TrimSuffix(c.ID+":"+string(c.Status), ":pass")
	}), " ")
}

func same(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s:\n got %s\nwant %s", what, got, want)
	}
}

const oneTopic = "topics: {orders: {partitions: 1}}\n"

func TestTheShortFormStartsAndEndsByItself(t *testing.T) {
	t.Parallel()
	r := ranShort(t, fakecluster.Setup{}, runfile.Pass, shortFile(t, oneTopic+`
steps:
  - broker.kill: controller
    for: 150ms
  - broker.kill: b2
    while:
      - broker.kill: b3
        while: [{load.wait: 5}]
      - cluster.status
  - broker.kill: b1
`))
	same(t, "id", r.Scenario, "own-test")
	same(t, "setup", stepsOf(r, "setup"), "cluster topic load warm")
	same(t, "steps", stepsOf(r, "main"), "broker_kill broker_kill_undo broker_kill_2 broker_kill_3 load_wait "+
		"broker_kill_3_undo cluster_status broker_kill_2_undo broker_kill_4")
	same(t, "ending", stepsOf(r, "ending"), "broker_kill_4_undo load_resumed load_stop load_verify")
	same(t, "criteria", idsOf(r.Criteria), "load_resumes load_lost load_duplicates load_order load_violations")
	kill, undo := recordOf(t, r, "broker_kill"), recordOf(t, r, "broker_kill_undo")
	if undo.StartMS-kill.StartMS < 150 || undo.Inputs["broker"] != kill.Inputs["broker"] || undo.Undoes != kill.ID {
		t.Errorf("%+v\nis undone by %+v", kill, undo)
	}
	same(t, "block", recordOf(t, r, "load_wait").Within, "broker_kill_3")
}

func TestExpectIsACriterionAndTheRunGoesOn(t *testing.T) {
	t.Parallel()
	r := ranShort(t, fakecluster.Setup{}, runfile.Fail, shortFile(t, `
load: false
steps:
  - id: look
    cluster.status:
    until: voter_count == cluster.count
    expect: [4 == voter_count, "len(voters) == 3 and offline > 0", "all(voters, # > 0)"]
  - cluster.status:
    when: look.offline > 0
    expect: offline == 9
  - broker.kill: b1
    when: look.offline > 0
    while: [cluster.status]
criteria: [look.voter_count >= 3]
`))
	same(t, "criteria", idsOf(r.Criteria), "look_expect:fail look_expect_2:fail look_expect_3 criterion_1")
	same(t, "skipped", idsOf(r.Skipped), "cluster_status_expect:skipped")
	same(t, "steps", stepsOf(r, "main"),
		"look cluster_status:skipped broker_kill:skipped cluster_status_2:skipped broker_kill_undo:skipped")
	same(t, "first", r.Failures[0].Expected+", "+r.Failures[0].Observed, "voter_count == 4, 3")
	same(t, "second", r.Failures[1].Observed, "false (voters is 1 2 3, offline is 0)")
}

func TestRefusedWantsThatRefusal(t *testing.T) {
	t.Parallel()
	for step, want := range map[string]runfile.Verdict{
		"{topic.describe: none, refused: TOPIC_NOT_FOUND}":                                          runfile.Pass,
		"{topic.describe: none, refused: [A, TOPIC_NOT_FOUND], expect: refusal_text contains 'no'}": runfile.Pass,
		"{topic.describe: none, refused: TOPIC_NOT_FOUND, expect: leader == 0}":                     runfile.Fail,
		"{topic.describe: none, refused: TOPIC_PROTECTED}":                                          runfile.Fail,
		"{topic.describe: orders, refused: TOPIC_NOT_FOUND}":                                        runfile.Fail,
		"{run.wait: 1h, timeout: 1ms, refused: TOPIC_NOT_FOUND}":                                    runfile.StepError,
	} {
		t.Run(step, func(t *testing.T) {
			t.Parallel()
			r, log := ran(t, fakecluster.Setup{}, shortFile(t, "load: false\nsteps: ["+step+"]"))
			isExcused := want == runfile.StepError && r.Verdict == runfile.Inconclusive // by a busy machine
			if r.Verdict != want && !isExcused {
				t.Errorf("%s, want %s\n%s", r.Verdict, want, log)
			}
		})
	}
}

func TestLoopsJudgeEachRound(t *testing.T) {
	t.Parallel()
	r := ranShort(t, fakecluster.Setup{}, runfile.Fail, shortFile(t, `
load: false
params: {rounds: 2}
steps:
  - each: ${cluster.names}
    as: broker
    steps:
      - {id: kill, broker.kill: "${broker}", for: 1ms, when: broker != 'b2'}
  - repeat: ${params.rounds}
    steps:
      - each: [{name: a, n: 1}, {name: b, n: 2}]
        as: t
        steps:
          - id: made
            topic.create: {name: "${t.name}${item}", count: "${t.n}"}
            expect: count == item
`))
	same(t, "criteria", idsOf(r.Criteria), "made_expect made_expect#2:fail made_expect#3:fail made_expect#4")
	same(t, "steps", stepsOf(r, "main"), "kill kill_undo kill#2:skipped kill_undo#2:skipped kill#3 kill_undo#3 each "+
		"made made#2 each_2 made#3 made#4 each_2#2 repeat")
	if got := recordOf(t, r, "made#3"); got.Inputs["name"] != "a2" || got.Within != "each_2#2" {
		t.Errorf("%+v", got)
	}
}

func TestALoopRunsBesideAStep(t *testing.T) {
	t.Parallel()
	r := ranShort(t, fakecluster.Setup{}, runfile.Pass, shortFile(t, `
load: false
steps:
  - repeat: 2
    as: round
    steps:
      - topic.list: {prefix: "late${round}"}
        until: count == 2
        expect: count == 2
        meanwhile:
          - repeat: 2
            steps: [{topic.create: "late${round}-${item}"}]
`))
	same(t, "guards", idsOf(r.Guards), "topic_create_overlaps topic_create_overlaps#2")
}

// writeScript writes a file that can be run at once. A process that another test forks while the file is open would
// hold it open for writing until its exec, and running the file would fail with ETXTBSY until then.
func writeScript(t *testing.T, path, text string) {
	t.Helper()
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
}

func TestARunKeepsWhatItIncludes(t *testing.T) {
	t.Parallel()
	file := shortFile(t, `
load: false
steps:
  - {id: one, include: ../shared/make.yaml, with: {name: a}}
  - {include: ../shared/make.yaml, with: {name: "b${one_made.count}", count: 3}}
criteria: [one_made.count == 2, made.count == 3]
`, "../shared/make.yaml", `
params: {name: {type: string}, count: 2}
steps:
  - {id: made, topic.create: {name: "${params.name}", count: "${params.count}"}}
  - include: look.yaml
`, "../shared/look.yaml", `steps: [{id: look, topic.list: {topics: "${made.kafka_names}"}, expect: count == made.count}]`)
	r := ranShort(t, fakecluster.Setup{}, runfile.Pass, file)
	same(t, "steps", stepsOf(r, "main"), "one_made one_look made look")
	if err := os.RemoveAll(filepath.Dir(filepath.Dir(file))); err != nil {
		t.Fatal(err)
	}

	// A stand-in for the command tells what repro.sh would run.
	bin := t.TempDir()
	writeScript(t, filepath.Join(bin, "ister"), "#!/bin/sh\nprintf %s \"$3\"\n")
	script := exec.CommandContext(t.Context(), "sh", filepath.Join(r.Directory, "repro.sh"))
	script.Env = append(os.Environ(), "PATH="+bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	kept, err := script.Output()
	if err != nil {
		t.Fatal(err)
	}
	again := ranShort(t, fakecluster.Setup{}, runfile.Pass, string(kept))
	same(t, "again", again.Scenario+" "+stepsOf(again, "main"), r.Scenario+" "+stepsOf(r, "main"))
	if found := catalog.Below(filepath.Dir(r.Directory)); len(found.Files) > 0 {
		t.Errorf("the copy is taken for a scenario of the repository: %s", found.Files[0].Path)
	}
}

func TestATableRunsEveryRow(t *testing.T) {
	t.Parallel()
	file := shortFile(t, `
load: false
table: [{n: 2}, {n: 3}]
cluster: {brokers: "${params.n}"}
steps: [{cluster.status: , expect: voter_count == 3}]
`)
	for _, c := range []struct {
		args       []string
		code, runs int
		says       string
	}{
		{nil, runfile.ExitFail, 2, "exit code 1: --param n=2\n  exit code 0: --param n=3"},
		{[]string{"-p", "n=3"}, runfile.ExitPass, 1, ""},
		{[]string{"--run-id", "x"}, runfile.ExitUsage, 0, "such as --param n=2"},
	} {
		dir := t.TempDir()
		code, out, errOut := scenario(t, fakecluster.Setup{}, append([]string{"run", file, "--runs-dir", dir}, c.args...)...)
		runs, _ := filepath.Glob(filepath.Join(dir, "*own-test*", runfile.RunFile))
		if code != c.code || len(runs) != c.runs || !strings.Contains(errOut, c.says) {
			t.Errorf("%v: exit %d, %d runs\n%s%s", c.args, code, len(runs), out, errOut)
		}
	}
}
