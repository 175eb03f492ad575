package report

import (
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
)

// cellOf is a cell whose runs are the recorded runs of broker-scaling in these directories.
func cellOf(t *testing.T, setup string, dirs ...string) runfile.Cell {
	t.Helper()
	cell := runfile.Cell{Scenario: "broker-scaling", Setup: setup, Planned: max(1, len(dirs))}
	for _, dir := range dirs {
		r, err := runfile.LoadRun("testdata/" + dir)
		if err != nil {
			t.Fatal(err)
		}
		ended := runfile.CellRun{ID: dir, ExitCode: r.ExitCode, Summary: Brief(r)}
		for _, aspect := range r.Aspects {
			ended.Parts = append(ended.Parts, PartResult(r, aspect))
		}
		cell.Runs = append(cell.Runs, ended)
	}
	return cell
}

func TestASuiteHasARowForEachPartAndTellsAFailureOnce(t *testing.T) {
	t.Parallel()
	suite := &runfile.Run{Cells: []runfile.Cell{
		cellOf(t, "process", "recorded"), cellOf(t, "container", "recorded", "recorded-failed"), cellOf(t, "compose"),
	}}
	var got string
	for _, row := range gridOf(suite).Rows {
		got += "\n" + row.Title
		for _, cell := range row.Cells {
			got += ", " + cell.Status
		}
	}
	const want = `
broker-scaling, pass, fail, not run
scale-up, pass, fail, not run
scale-down, pass, not run, not run
reliable-topic-move, pass, not run, not run`
	if got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
	page, err := SuiteHTML(suite)
	if err != nil {
		t.Fatal(err)
	}
	for _, shown := range []string{string(page), SuiteMarkdown(suite)} {
		for words, times := range map[string]int{
			"CV 0.3333": 1, "offsets 0..199": 1, "got 0.3333, expected less than 0.25": 1, "balance": 0, "scale-up/cv": 0,
		} {
			body := shown[max(0, strings.Index(shown, "<body>")):]
			if n := strings.Count(body, words); n != times {
				t.Errorf("%q is there %d times, want %d:\n%s", words, n, times, body)
			}
		}
	}
}

func TestEveryReportHasTheLongestGapAndTheOwnTopics(t *testing.T) {
	t.Parallel()
	r := &runfile.Run{
		Verdict: runfile.Pass, LongestGap: &runfile.Gap{MS: 4000, Partition: "orders/3", Open: true},
		Steps:    []runfile.Step{{ID: "even", Outputs: map[string]any{"vector": "b1 9, b2 10", "own_vector": "b1 3, b2 3"}}},
		Criteria: []runfile.Check{{Aspect: "up", Metric: "even.cv", Status: runfile.CheckPass}},
	}
	var screen, listing strings.Builder
	(&Terminal{out: &screen, width: 80}).screen(r)
	(&Terminal{out: &listing, width: 80}).Listing(r)
	for _, shown := range []string{screen.String(), listing.String(), Markdown(r), junitOpening(r), Brief(r)} {
		if !strings.Contains(shown, "longest produce gap: at least 4") {
			t.Errorf("no gap in:\n%s", shown)
		}
	}
	for _, shown := range []string{screen.String(), Markdown(r), strings.Join(PartResult(r, "up").Figures, " ")} {
		if !strings.Contains(shown, "9, 10; own topics: b1 3, b2 3") {
			t.Errorf("no own topics in:\n%s", shown)
		}
	}
}
