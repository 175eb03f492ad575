package report

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/ister-mq/ister/internal/runfile"
)

func screenOf(r *runfile.Run, width, height int, color bool) string {
	var out strings.Builder
	terminal := NewTerminal(&out, true, color, false)
	terminal.width, terminal.height = width, height
	terminal.Summary(r)
	return out.String()
}

func TestScreenGoldens(t *testing.T) {
	passed, _, _ := recorded(t, "recorded")
	failed, _, _ := recorded(t, "recorded-failed")
	program, _ := programRun(t, 2)
	skipping := sample()
	skipping.Criteria, skipping.Guards, skipping.Failures = skipping.Criteria[:1], nil, nil
	skipping.Skipped = []runfile.Check{
		{Aspect: "two", ID: "voters", Status: runfile.CheckSkipped, Detail: "it has no voters"},
	}
	skipping.Verdict = runfile.Pass
	expecting := sample()
	expecting.Criteria, expecting.Guards = expecting.Criteria[1:2], nil
	expecting.Criteria[0].Title, expecting.Aspects = "during: gap < 2000", []string{"two"}
	empty := &runfile.Run{
		ID: "1", Scenario: "empty", Verdict: runfile.Inconclusive, Repro: "scenario run empty", Directory: "runs/1",
		Notes: []string{"The scenario judges nothing."},
	}
	var all strings.Builder
	for _, r := range []*runfile.Run{passed, failed, sample(), program, skipping, expecting, empty} {
		_, _ = fmt.Fprintf(&all, "%s\n%s", strings.Repeat("=", 80), screenOf(r, 80, 24, false))
	}
	golden(t, "screen.txt", all.String())
}

// Of any number of aspects and checks with any text, the screen fits, and shows or counts each that failed.
func TestScreenFitsAndHidesNoFailure(t *testing.T) {
	statuses := []runfile.CheckStatus{runfile.CheckPass, runfile.CheckFail, runfile.NotEvaluated}
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		words := func() string { return strings.Repeat("wörd\x1b[2J\n", random.IntN(40)) }
		r, failed := sample(), 0
		r.Criteria, r.Guards, r.Failures, r.Title = nil, nil, nil, words()
		for i := range random.IntN(60) {
			c := runfile.Check{
				Aspect: fmt.Sprint("aspect", random.IntN(1+int(seed%30))), ID: fmt.Sprint(i), Title: words(), Op: "<",
				Observed: words(), Expected: words(), Detail: words(), Status: statuses[random.IntN(1+int(seed%3))],
			}
			if c.Status == runfile.CheckFail {
				c.Title = "broken " + c.Title
				failed++
			}
			r.Criteria = append(r.Criteria, c)
		}
		var findings runfile.Findings
		for _, c := range slices.Concat(r.Criteria, r.Guards) {
			findings.Add(c.Severity(), runfile.About{}, "")
		}
		r.Verdict = findings.Verdict()
		got := screenOf(r, 80, 24, false)
		lines := strings.Split(strings.TrimSuffix(got, "\n"), "\n")
		if len(lines) > 24-promptLines {
			t.Fatalf("seed %d: %d lines:\n%s", seed, len(lines), got)
		}
		counted := 0
		for _, l := range lines {
			if utf8.RuneCountInString(l) > 80 || strings.Contains(l, "\x1b") {
				t.Fatalf("seed %d: %q", seed, l)
			}
			_, _ = fmt.Sscanf(strings.TrimSpace(l), "and %d more", &counted)
		}
		if shown := strings.Count(got, "broken"); shown+counted != failed || failed > 0 && shown == 0 {
			t.Fatalf("seed %d: %d failed, %d are shown and %d counted:\n%s", seed, failed, shown, counted, got)
		}
		if colored := screenOf(r, 80, 24, true); escapes.ReplaceAllString(colored, "") != got {
			t.Fatalf("seed %d: colors change the text:\n%s", seed, colored)
		}
	}
}
