package report

import (
	"encoding/xml"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/runfile"
)

type junitSuites struct {
	XMLName  xml.Name     `xml:"testsuites"`
	Tests    int          `xml:"tests,attr"`
	Failures int          `xml:"failures,attr"`
	Errors   int          `xml:"errors,attr"`
	Time     string       `xml:"time,attr"`
	Suites   []junitSuite `xml:"testsuite"`
}

type junitSuite struct {
	Name       string          `xml:"name,attr"`
	Tests      int             `xml:"tests,attr"`
	Failures   int             `xml:"failures,attr"`
	Errors     int             `xml:"errors,attr"`
	Time       string          `xml:"time,attr"`
	Timestamp  string          `xml:"timestamp,attr"`
	Properties []junitProperty `xml:"properties>property"`
	Cases      []junitCase     `xml:"testcase"`
	Out        string          `xml:"system-out,omitempty"`
}

type junitProperty struct {
	Name  string `xml:"name,attr"`
	Value string `xml:"value,attr"`
}

type junitCase struct {
	Class   string        `xml:"classname,attr"`
	Name    string        `xml:"name,attr"`
	Time    string        `xml:"time,attr"`
	Failure *junitProblem `xml:"failure,omitempty"`
	Error   *junitProblem `xml:"error,omitempty"`
	Skipped *junitProblem `xml:"skipped,omitempty"`
	Out     string        `xml:"system-out,omitempty"`
}

type junitProblem struct {
	Type    string `xml:"type,attr"`
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

// JUnit renders a run: the suite is scenario and setup, a test case is a
// criterion. What is inconclusive is an error, never skipped, since many
// readers show a skipped case as good.
func JUnit(r *runfile.Run) ([]byte, error) { return junitFile(r.TookMS, junitSuiteOf(r)) }

func junitSuiteOf(r *runfile.Run) junitSuite {
	suite := junitSuite{
		Name: r.Scenario + "/" + r.Setup, Time: seconds(r.TookMS), Timestamp: r.StartedAt.UTC().Format(time.RFC3339),
		Properties: []junitProperty{{"run_id", r.ID}, {"seed", fmt.Sprint(r.Seed)}, {"verdict", string(r.Verdict)}, {"repro", r.Repro}},
	}
	suite.Out = junitOpening(r)
	if len(r.Violations) > 0 && r.Verdict == runfile.Fail {
		// Most readers show only a failure's own text, so the violations are a case, and the first.
		summary := strings.Join(headlines(r), "; ")
		problem := &junitProblem{"violations", summary, suite.Out + "\nrepro: " + r.Repro}
		suite.Cases = append(suite.Cases, junitCase{Class: r.Scenario + ".run", Name: "violations", Time: "0", Failure: problem})
		suite.Failures, suite.Out = 1, ""
	}
	for _, c := range r.Criteria {
		tc := junitCase{Class: r.Scenario + "." + c.Aspect, Name: c.ID + ": " + c.Title, Time: "0", Out: "observed " + c.Observed + ", want " + c.Op + " " + c.Expected}
		if c.Detail != "" {
			tc.Out += "\n" + c.Detail
		}
		switch c.Status {
		case runfile.CheckFail:
			tc.Failure = &junitProblem{"criterion", checkSentence(r, c), "evidence: " + c.Evidence + "\nrepro: " + r.Repro}
			suite.Failures++
		case runfile.NotEvaluated:
			tc.Error = &junitProblem{"not evaluated", "a value that this criterion needs was never computed", "evidence: " + c.Evidence + "\nrepro: " + r.Repro}
			suite.Errors++
		}
		suite.Cases = append(suite.Cases, tc)
	}
	for _, c := range r.Skipped {
		skipped := &junitProblem{Type: "feature", Message: c.Detail}
		suite.Cases = append(suite.Cases, junitCase{Class: r.Scenario + "." + c.Aspect, Name: c.ID + ": " + c.Title, Time: "0", Skipped: skipped})
	}
	for _, g := range r.Guards {
		if g.Status == runfile.CheckPass {
			continue
		}
		suite.broken(r, g.Aspect, "guard "+g.ID+": "+g.Title, 0, junitProblem{
			"inconclusive", checkSentence(r, g) + ": the run did not test what it was meant to", "evidence: " + g.Evidence + "\nrepro: " + r.Repro,
		})
	}
	for _, s := range r.Steps {
		if s.Status == runfile.StepFailed {
			suite.broken(r, s.Stage, "step "+s.ID, s.TookMS, junitProblem{"step", firstLine(s.Error), s.Error + "\nevidence: " + strings.Join(evidenceOf(r, s), ", ") + "\nrepro: " + r.Repro})
		}
	}
	// What did not pass must not look as if it had: a machine that could not run it,
	// an interrupt, and what the cleanup left are no criteria.
	if r.Exit() != runfile.ExitPass && suite.Failures+suite.Errors == 0 {
		problem := junitProblem{string(r.Verdict), fmt.Sprintf("exit code %d", r.Exit()), "repro: " + r.Repro}
		if len(r.Leftovers) > 0 {
			problem.Message = "left behind: " + strings.Join(r.Leftovers, ", ")
		}
		if len(r.Failures) > 0 {
			problem.Message = r.Failures[0].Message
			problem.Text = strings.Join(reasonLines(r), "\n")
		}
		suite.broken(r, "run", "run", r.TookMS, problem)
	}
	suite.Tests = len(suite.Cases)
	return suite
}

func junitFile(tookMS int64, suites ...junitSuite) ([]byte, error) {
	all := junitSuites{Time: seconds(tookMS), Suites: suites}
	for _, suite := range suites {
		all.Tests += suite.Tests
		all.Failures += suite.Failures
		all.Errors += suite.Errors
	}
	data, err := xml.MarshalIndent(all, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("render junit: %w", err)
	}
	return append([]byte(xml.Header), append(data, '\n')...), nil
}

// broken adds a case that is an error.
func (s *junitSuite) broken(r *runfile.Run, class, name string, tookMS int64, problem junitProblem) {
	s.Cases = append(s.Cases, junitCase{Class: r.Scenario + "." + class, Name: name, Time: seconds(tookMS), Error: &problem})
	s.Errors++
}

// evidenceOf is where to look after a step that failed.
func evidenceOf(r *runfile.Run, s runfile.Step) []string {
	for _, f := range r.Failures {
		if strings.HasPrefix(f.Message, "step "+s.ID+" ") {
			return f.Evidence
		}
	}
	return []string{r.Directory}
}

func seconds(ms int64) string { return fmt.Sprintf("%.3f", float64(ms)/1000) }

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// Markdown renders a run as a page.
func Markdown(r *runfile.Run) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# %s: %s\n\n", r.Scenario, strings.ToUpper(string(r.Verdict)))
	fmt.Fprintf(&b, "%s\n\n", text.Markdown(r.Title))
	for _, headline := range append(headlines(r), r.Notes...) {
		fmt.Fprintf(&b, "**%s**\n\n", text.Markdown(headline))
	}
	for _, f := range figureTiles(r) {
		fmt.Fprintf(&b, "%s: **%s** (%s)\n\n", f.Label, text.Markdown(f.Value), text.Markdown(f.Note))
	}
	if gap := gapLine(r); gap != "" {
		b.WriteString(text.Markdown(gap) + "\n\n")
	}
	fmt.Fprintf(&b, "Run `%s`, setup %s, seed %d, %s, started %s.\n", r.ID, r.Setup, r.Seed, runTook(r),
		r.StartedAt.UTC().Format(time.RFC3339))
	markdownOpening(&b, r)
	if lines := reasonLines(r); len(lines) > 0 {
		b.WriteString(fenced(lines))
	}
	for _, aspect := range aspectsOf(r) {
		fmt.Fprintf(&b, "\n## %s\n\n| | criterion | observed | want |\n|---|---|---|---|\n", aspect)
		for _, c := range slices.Concat(r.Criteria, r.Guards, r.Skipped) {
			if c.Aspect != aspect {
				continue
			}
			title := c.Title
			if c.Guard {
				title = "guard: " + title
			}
			observed := text.Markdown(c.Observed)
			if c.Detail != "" {
				observed += "<br>" + text.Markdown(c.Detail)
			}
			fmt.Fprintf(&b, "| %s | %s | %s | %s %s |\n", c.Status, text.Markdown(title), observed, cell(c.Op), cell(c.Expected))
		}
	}
	b.WriteString("\n## Steps\n\n| stage | step | took | result |\n|---|---|---|---|\n")
	for i := range r.Steps {
		s := &r.Steps[i]
		if s.OffByDefault {
			continue
		}
		result := string(s.Status)
		if s.Note != "" {
			result += ": " + s.Note
		}
		if s.Error != "" {
			result += ": " + firstLine(s.Error)
		}
		fmt.Fprintf(&b, "| %s | %s (`%s`) | %.1f s | %s |\n", s.Stage, s.ID, s.Use, float64(s.TookMS)/1000, text.Markdown(result))
	}
	if strings.ContainsAny(r.Repro, "`\r\n") { // a user's command line can hold anything
		return b.String() + "\nAgain:\n" + fenced([]string{r.Repro})
	}
	fmt.Fprintf(&b, "\nAgain: `%s`\n", text.Line(r.Repro))
	return b.String()
}

func cell(text string) string { return strings.ReplaceAll(text, "|", "\\|") }
