package report

import (
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
)

// The notes and errors of steps quote programs under test and brokers of any kind.
func TestForeignTextIsOnlyDisplayed(t *testing.T) {
	const foreign = "gr\xfcn\x1b[2J\u202e <img src=x> [a](b) \\|\n| forged |\n```\n# forged"
	step := runfile.Step{ID: "one", Status: runfile.StepFailed, Note: foreign, Error: foreign}
	page := Markdown(&runfile.Run{Steps: []runfile.Step{step}, Criteria: []runfile.Check{{Observed: foreign, Detail: foreign}}})
	for _, bad := range []string{"\xfc", "\x1b", "\u202e", " <img", " [a]", ` \\|`, "\n| forged", "\n# forged"} {
		if strings.Contains(page, bad) {
			t.Errorf("the page has %q:\n%s", bad, page)
		}
	}
	var out strings.Builder
	terminal := NewTerminal(&out, false, false, false)
	terminal.Event(runfile.Event{Kind: runfile.StepSays, Text: foreign})
	terminal.Event(runfile.Event{Kind: runfile.StepEnded, Step: &step})
	if !strings.Contains(out.String(), `gr\xfcn`) || strings.ContainsAny(out.String(), "\ufffd\x1b\u202e") {
		t.Errorf("the terminal got %q", out.String())
	}
}
