package report

import (
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
)

func summaryOfProgram(violations ...runfile.Violation) string {
	var out strings.Builder
	NewProgramView(NewTerminal(&out, false, false, false), ProgramPlan{}).Summary(&runfile.Run{
		ID: "r1", Verdict: runfile.Fail, Programs: []runfile.Program{{Summary: "summary"}}, Violations: violations,
	})
	return strings.Join(strings.Fields(out.String()), " ")
}

func TestAViolationWithoutAFaultNamesTheLikelySetting(t *testing.T) {
	for _, c := range []struct {
		violations []runfile.Violation
		want       string // "": no hint
	}{
		{[]runfile.Violation{{Kind: "lost"}}, "--where"},
		{[]runfile.Violation{{Kind: "duplicated"}}, "several outputs"},
		{[]runfile.Violation{{Kind: "aborted", Fault: "kill"}}, "isolation level read_committed"},
		{[]runfile.Violation{{Kind: "lost", Fault: "kill"}}, ""},
		{[]runfile.Violation{{Kind: "lost"}, {Kind: "lost", Fault: "kill"}}, ""},
		{[]runfile.Violation{{Kind: "reordered"}}, ""},
	} {
		got := summaryOfProgram(c.violations...)
		if _, hint, has := strings.Cut(got, "hint: "); has != (c.want != "") || !strings.Contains(hint, c.want) {
			t.Errorf("%+v: expected the hint %q in %q", c.violations, c.want, got)
		}
	}
}

func TestMoreViolationsAreListedByACommandOfIster(t *testing.T) {
	got := summaryOfProgram(slices.Repeat([]runfile.Violation{{Kind: "lost"}}, terminalViolationsMax+2)...)
	if want := "and 2 more: ister scenario verify r1"; !strings.Contains(got, want) {
		t.Errorf("%q lacks %q", got, want)
	}
}
