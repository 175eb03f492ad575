package report

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/history"
)

const hostileLog = "``` </details><script>alert(1)</script> | [x](y)"

// programRun is a run whose program commits first, and loses so many inputs when it is killed.
func programRun(t *testing.T, lost int) (*runfile.Run, fs.FS) {
	t.Helper()
	r := sample()
	r.Steps[2] = runfile.Step{ID: "verify", Stage: "two", Use: "app.verify", Status: runfile.StepOK, StartMS: 9000}
	r.Steps = append(r.Steps, runfile.Step{Stage: "two", Use: "topic.move", Status: runfile.StepSkipped, StartMS: 9000})
	at := func(ms int) time.Time { return r.StartedAt.Add(time.Duration(ms) * time.Millisecond) }
	in := func(offset int) effect.Position { return effect.Position{Topic: "orders", Offset: int64(offset)} }
	e := &effect.Evidence{
		Program: "app", Expect: effect.AtLeastOnce, Settled: true,
		Outputs:    []effect.Output{{Position: effect.Position{Topic: "invoices"}, ID: "0", At: at(5300)}},
		Deliveries: []effect.Delivery{{Position: in(0), Last: int64(lost), Copy: "app-1", At: at(5100)}},
		Commits:    []effect.Commit{{Position: in(lost + 1), Copy: "app-1", At: at(5200), Applied: true}},
		Faults: []effect.Fault{
			{Step: "expel", Kind: "expel", Class: effect.Interruption, Copy: "app-2", Start: at(3000), End: at(4000)},
			{
				Step: "kill", Kind: "kill-after-commit", Class: effect.Crash, Copy: "app-1", Start: at(5400), End: at(5400),
				Hit: "killed app-1",
			},
		},
		Log: []effect.LogLine{
			{Copy: "app-1", At: at(5250), Text: hostileLog}, {Copy: "app-1", At: at(5300), Text: "\x1b[2Jinvoice \xff"},
			{Copy: "app-2", At: at(5350), Text: "of another copy"},
		},
	}
	for i := range lost + 1 {
		e.Inputs = append(e.Inputs, effect.Input{
			Position: in(i), ID: strconv.Itoa(i), Key: "<b>k", At: at(5000), Outcome: effect.Acknowledged, Want: effect.One,
		})
	}
	var file bytes.Buffer
	if err := e.Encode(&file); err != nil {
		t.Fatal(err)
	}
	dir := fstest.MapFS{effect.FileName("verify"): {Data: file.Bytes()}}
	if err := Explain(r, nil, dir); err != nil {
		t.Fatal(err)
	}
	return r, dir
}

func mustHTML(t *testing.T, r *runfile.Run, dir fs.FS) []byte {
	t.Helper()
	data, err := HTML(r, nil, nil, dir)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestEveryReportOpensWithTheVerdictAndTheTimeline(t *testing.T) {
	r, dir := programRun(t, 2)
	var terminal bytes.Buffer
	NewTerminal(&terminal, false, false, false).Summary(r)
	opening, _, _ := strings.Cut(terminal.String(), "\none\n")
	golden(t, "program.txt", opening)
	opening, _, _ = strings.Cut(Markdown(r), "\n```\nFAIL")
	golden(t, "program.md", opening)

	junit, err := JUnit(r)
	var back junitSuites
	if err == nil {
		err = xml.Unmarshal(junit, &back)
	}
	if err != nil || back.Failures != 2 {
		t.Fatalf("%d failures, %v", back.Failures, err)
	}
	page := mustHTML(t, r, dir)
	if tags := parts(t, page); tags["b"] != strings.Count(string(page), "</span><b>") {
		t.Errorf("a key became markup: %v", tags)
	}
	for name, rest := range map[string]string{"junit": back.Suites[0].Cases[0].Failure.Text, "html": string(page)} {
		for _, want := range []string{
			"2 lost (ids 1, 2) after kill-after-commit", "expel", "2 violations", "id 1 (orders/0 offset 1) has no output",
			"app-1 committed orders/0 offset 3", `\x1b[2Jinvoice \xff`, "id 2 (",
		} {
			var found bool
			if _, rest, found = strings.Cut(rest, want); !found {
				t.Fatalf("%s: %q is missing, or out of order", name, want)
			}
		}
	}
}

func TestManyViolationsLeaveSmallReportsThatCountThem(t *testing.T) {
	r, dir := programRun(t, 5000)
	record, err := r.JSON()
	if err != nil || len(record) > 25_000 || len(r.Violations)+r.ViolationsOmitted != 5000 {
		t.Errorf("run.json has %d bytes, %d and %d violations: %v", len(record), len(r.Violations), r.ViolationsOmitted, err)
	}
	if page := mustHTML(t, r, dir); len(page) > 500_000 || !bytes.Contains(page, []byte("and 4800 more")) {
		t.Errorf("the page has %d bytes, or does not count what it omits", len(page))
	}
}

func TestDamagedEvidenceIsAnError(t *testing.T) {
	err := Explain(sample(), nil, fstest.MapFS{effect.FileName("verify"): {Data: []byte("cut")}})
	if err == nil || !strings.Contains(err.Error(), effect.FileName("verify")) {
		t.Errorf("got %v", err)
	}
}

func TestABrokersViolationHasTheNextFaultAndTheBrokersLogs(t *testing.T) {
	r := sample()
	slot := history.Slot{Topic: "t"}
	h := &history.History{
		Sends: []history.Send{{Slot: slot, Load: "l", UID: "u", Call: 2e9, Return: 3e9, Outcome: history.OK}},
		Reads: []history.Read{{ID: "r", Load: "l", Begin: 8e9, End: 9e9, Marks: []history.Mark{{Slot: slot}}}},
		Disturbances: []history.Disturbance{
			{Step: "start", Start: 1e9, End: 2e9}, {Step: "balance", Start: 5e9, End: 6e9},
		},
	}
	var text, json strings.Builder
	for second := range 20 {
		at := r.StartedAt.Add(time.Duration(second) * time.Second).Format(time.RFC3339Nano)
		_, _ = fmt.Fprintf(&text, "time=%s msg=%d\npanic: no time\n", at, second)
		_, _ = fmt.Fprintf(&json, `{"time":%q,"msg":%d}`+"\n", at, second)
	}
	dir := fstest.MapFS{"brokers/b1/log": {Data: []byte(text.String())}, "brokers/b2/log": {Data: []byte(json.String())}}
	if err := Explain(r, h, dir); err != nil || len(r.Violations) != 1 {
		t.Fatalf("%+v, %v", r.Violations, err)
	}
	v := r.Violations[0]
	if v.Kind != "acked_lost" || v.FaultStep != "balance" || v.Tied || len(v.History) != 2 {
		t.Errorf("%+v", v)
	}
	// The fault began 7 s into the run: 2 s to prepare, and 5 s of history.
	if len(v.Log) != 12 || v.Log[0].Text != "msg=5" || v.Log[11].Text != `{"msg":10}` || v.Log[11].Source != "b2" {
		t.Errorf("%+v", v.Log)
	}
}
