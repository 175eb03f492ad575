package report

import (
	"regexp"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
)

func TestALostRecordCountsOnceHoweverOftenItIsRead(t *testing.T) {
	r, h, _ := recorded(t, "recorded")
	r.Verdict = runfile.Fail
	lose(h)
	again := h.Reads[len(h.Reads)-1]
	again.ID = "again"
	h.Reads = append(h.Reads, again)
	if err := Explain(r, h, nil); err != nil {
		t.Fatal(err)
	}
	figures := regexp.MustCompile(`\d+ violations?`).FindAllString(Markdown(r), -1)
	if len(figures) != 1 || figures[0] != "1 violation" {
		t.Errorf("got %q", figures)
	}
}

func TestTheTopOfAPageHasTheCVAndTheGapOfTheWholeRun(t *testing.T) {
	r, h, events := recorded(t, "recorded")
	r.Criteria = append(r.Criteria, runfile.Check{Aspect: "up", Metric: "b.cv", Observed: "0.0625", Status: "pass"})
	r.Steps = append(r.Steps, runfile.Step{ID: "unasked", Status: runfile.StepSkipped, OffByDefault: true})
	h.Disturbances = nil
	page, err := HTML(r, h, events, nil)
	if err != nil {
		t.Fatal(err)
	}
	top, _, _ := strings.Cut(string(page), "</header>")
	longest := longestGap(gapsOf(h, waitsOf(h)), period{0, h.End()})
	for _, figure := range []string{"0.0625", longest.Length()} {
		if !strings.Contains(top, "<b>"+figure+"</b>") {
			t.Errorf("the top lacks %s", figure)
		}
	}
	if strings.Contains(string(page)+Markdown(r), "unasked") {
		t.Error("a step that a default skips has a row")
	}
}

func TestTheTerminalHasNoLineForAStepThatADefaultSkips(t *testing.T) {
	var out strings.Builder
	var view View
	e := runfile.Event{Kind: runfile.StepEnded, Step: &runfile.Step{Status: runfile.StepSkipped, OffByDefault: true}}
	NewTerminal(&out, false, false, false).Event(e)
	view.Take(e)
	if out.Len() > 0 || len(view.stage().steps) > 0 {
		t.Errorf("got %q and %v", out.String(), view.stage().steps)
	}
}

func TestAnInconclusiveRunDoesNotSayFail(t *testing.T) {
	var out strings.Builder
	r := &runfile.Run{Verdict: runfile.Inconclusive, Failures: []runfile.Failure{{Message: "a change has not ended"}}}
	NewTerminal(&out, false, false, false).Listing(r)
	if told := out.String() + Markdown(r); strings.Contains(told, "FAIL") {
		t.Error(told)
	}
}
