package report

import (
	"bytes"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"io/fs"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ister-mq/ister/internal/leaf/invocation"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

// The bounds of tables.
const (
	failuresMax  = 30
	leftoversMax = 50
)

var (
	//go:embed page.tmpl
	pageText string
	//go:embed page.css
	pageStyle string
	//go:embed page.js
	pageScript string
)

var pageTemplate = template.Must(
	template.New("report").Funcs(template.FuncMap{"scenario": invocation.Scenario}).Parse(pageText))

// page is what the HTML report shows.
type page struct {
	Run  *runfile.Run
	Good bool
	// Contradicted: the record says pass, and the history holds violations.
	Contradicted bool

	*account
	Chart   timeline
	Moments *moments
	First   *moment // on which the page opens
	Log     pageLog

	Started  string
	Took     string
	Tiles    []tile
	Failures []reason
	Aspects  []pageAspect
	More     map[string]int // left out, by what

	Disturbed  []*disturbed
	Close      []*disturbed
	Rate, Wait template.HTML
	ByBroker   template.HTML
	Objectives []pageObjective

	Balances                 []*balanced
	Leaders, Replicas, Moves template.HTML

	Unanswered []Entry
	Unsampled  string
	Params     []pair
	Versions   []pair
}

type tile struct{ Label, Value, Note, Class string }

type pair struct{ Name, Value string }

type pageAspect struct {
	ID     string
	Passed int
	Total  int
	Checks []runfile.Check
}

// HTML renders a run, what its clients saw and the samples among its events as
// one page. It refers to nothing outside of itself, and can be read without its script. h may be
// nil: then there is nothing about the traffic. dir is the run's directory, or nil.
func HTML(r *runfile.Run, h *history.History, events []runfile.Event, dir fs.FS) ([]byte, error) {
	p := page{
		Run: r, Good: r.Verdict == runfile.Pass, Took: runTook(r), Started: r.StartedAt.UTC().Format("2 January 2006, 15:04:05 UTC"), More: map[string]int{},
		Params: pairs(r.Params), Versions: pairs(r.Versions),
	}
	p.Failures = bounded(plainReasons(r), failuresMax, p.More, "failures")
	for _, id := range aspectsOf(r) {
		p.Aspects = append(p.Aspects, aspectOf(r, id))
	}
	var samples []runfile.Event
	for _, e := range events {
		if e.Kind == runfile.Sampled && e.Sample != nil {
			samples = append(samples, e)
		}
	}
	if h == nil {
		h = &history.History{}
	}
	var err error
	if p.account, err = accountOf(r, h, dir, true); err != nil {
		return nil, err
	}
	loads := waitsOf(h)
	p.inspect(h, loads, samples, dir)
	p.traffic(h, loads)
	p.Objectives = objectivesOf(h, p.More)
	p.Balances = balances(r, samples, p.Disturbed)
	p.Leaders, p.Replicas, p.Moves = overTime(r, samples, marksOf(p.Disturbed))
	if p.Leaders == "" {
		p.Unsampled = whyUnsampled(samples)
	}
	if p.Contradicted = p.Good && len(p.Violations) > 0 && !allowsViolations(r); p.Contradicted {
		p.Good = false
	}
	p.Tiles = tiles(r, h, &p)
	var out bytes.Buffer
	if err := pageTemplate.Execute(&out, &p); err != nil {
		return nil, fmt.Errorf("render html: %w", err)
	}
	return out.Bytes(), nil
}

// bounded cuts a list, and notes how many were left out.
func bounded[T any](list []T, most int, more map[string]int, what string) []T {
	if len(list) <= most {
		return list
	}
	more[what] = len(list) - most
	return list[:most]
}

func aspectOf(r *runfile.Run, id string) pageAspect {
	a := pageAspect{ID: id}
	for _, c := range slices.Concat(r.Criteria, r.Guards, r.Skipped) {
		if c.Aspect != id {
			continue
		}
		c.Evidence = within(r, c.Evidence)
		a.Checks = append(a.Checks, c)
		if !c.Guard && c.Status != runfile.CheckSkipped {
			a.Total++
			if c.Status == runfile.CheckPass {
				a.Passed++
			}
		}
	}
	return a
}

// Status sums up the checks of an aspect. With a guard that is not met, or a criterion without a value, it has shown
// nothing.
func (a pageAspect) Status() runfile.CheckStatus {
	status := runfile.CheckSkipped
	for _, c := range a.Checks {
		switch {
		case c.Status == runfile.CheckFail && !c.Guard:
			return runfile.CheckFail
		case c.Status == runfile.CheckFail || c.Status == runfile.NotEvaluated:
			status = runfile.NotEvaluated
		case c.Status == runfile.CheckPass && status == runfile.CheckSkipped:
			status = runfile.CheckPass
		}
	}
	return status
}

// within is a file of the run's directory, told from there.
func within(r *runfile.Run, path string) string {
	if relative, err := filepath.Rel(r.Directory, path); err == nil && !strings.HasPrefix(relative, "..") {
		return relative
	}
	return path
}

// traffic fills in what the history tells.
func (p *page) traffic(h *history.History, loads []*verdict.Waits) {
	if len(h.Sends) == 0 {
		return
	}
	end := endOf(h)
	p.Disturbed = disturbances(h, loads, end)
	if left := len(h.Disturbances) - len(p.Disturbed); left > 0 {
		p.More["disturbances"] = left
	}
	drawClose(h, p.Disturbed)
	for _, d := range p.Disturbed {
		if d.Charts != nil {
			p.Close = append(p.Close, d)
		}
	}
	p.Rate, p.Wait = overview(h, end, marksOf(p.Disturbed))
	p.ByBroker = byBroker(h, end, marksOf(p.Disturbed))
	p.Unanswered, p.More["unanswered"] = unanswered(h)
}

// whyUnsampled is why the charts of balance are not there.
func whyUnsampled(samples []runfile.Event) string {
	for i := len(samples) - 1; i >= 0; i-- {
		if reason := samples[i].Sample.Unread["brokers"]; reason != "" {
			return "The cluster's balance was never read: " + reason + "."
		}
	}
	return "The run left no samples of the cluster: it ended before the first."
}

// inspect fills in the timeline, and what the page shows of each moment.
func (p *page) inspect(h *history.History, loads []*verdict.Waits, samples []runfile.Event, dir fs.FS) {
	gaps, leaders := gapsOf(h, loads), leadershipOf(p.Run, h, samples)
	p.Moments = momentsOf(p.Run, h, p.account, gaps)
	for _, m := range p.Moments.All() {
		m.Leaders = leaders.at(m)
	}
	p.First = p.Moments.first()
	p.Chart = timelineOf(h, p.account, p.Moments, gaps, leaders)
	p.Log = pageLogOf(p.Run, dir, p.Moments.All())
}

// allowsViolations reports a run whose file has waived what was found in some records, such as a loss that it expects.
func allowsViolations(r *runfile.Run) bool {
	return slices.ContainsFunc(r.Obligations, func(o runfile.Obligation) bool {
		return o.Kind == runfile.KindRecords && o.Severity() == runfile.Noted
	})
}

// tiles are the figures at the top.
func tiles(r *runfile.Run, h *history.History, p *page) []tile {
	passed, judged := r.Passed()
	all := []tile{{"criteria passed", fmt.Sprintf("%d of %d", passed, judged), "", classOf(passed == judged && passed > 0)}}
	if len(h.Sends) > 0 {
		folded := 0
		for _, s := range h.Spans {
			folded += int(s.Count)
		}
		acked, unknown := folded, 0
		for i := range h.Sends {
			switch h.Sends[i].Outcome {
			case history.OK:
				acked++
			case history.Unknown, history.Pending:
				unknown++
			}
		}
		violated, where := 0, "in "+plural.Count(len(h.Reads), "complete read")
		if len(p.OfBrokers) > 0 {
			violated, where = p.OfBrokers[0].Count, p.OfBrokers[0].Kind
		}
		all = append(all, tile{"records acknowledged", count(acked), fmt.Sprintf("%s sent, %s of unknown outcome", count(len(h.Sends)+folded), count(unknown)), ""},
			tile{"violations found", count(violated), where, classOf(violated == 0)})
		if violated > 0 && p.Good {
			all[2].Class, all[2].Note = "", "which the scenario allows"
		}
		if len(h.Reads) == 0 {
			all[2].Class, all[2].Value, all[2].Note = "", "not judged", "the history holds no complete read"
		}
	}
	for _, program := range p.Programs {
		all = append(all, programTiles(program)...)
	}
	all = slices.Insert(all, 1, figureTiles(r)...)
	if longest := p.Moments.Whole.Gap; longest != nil {
		all = append(all, tile{"longest produce gap", longest.Length(), "at " + longest.At(), ""})
	}
	if len(r.Leftovers) > 0 {
		all = append(all, tile{"left behind", count(len(r.Leftovers)), "by the cleanup", "bad"})
	}
	return all
}

func programTiles(p runfile.Program) []tile {
	violated := 0
	for _, n := range p.Counts {
		violated += n
	}
	return []tile{
		{"outputs of " + p.Name, count(p.Outputs), "for " + count(p.Inputs) + " inputs", ""},
		{"duplicates", count(p.Duplicates), count(p.Excused) + " allowed by " + p.Expect, ""},
		{"violations of " + p.Expect, count(violated), "", classOf(violated == 0)},
	}
}

func classOf(good bool) string {
	if good {
		return "good"
	}
	return "bad"
}

// count writes a number with its thousands apart.
func count(n int) string { return strings.ReplaceAll(humanize.Comma(int64(n)), ",", "\u202f") }

func pairs(values map[string]string) []pair {
	var all []pair
	for name, value := range values {
		all = append(all, pair{name, value})
	}
	sort.Slice(all, func(i, j int) bool { return all[i].Name < all[j].Name })
	return all
}

// Style is the page's style sheet.
func (*page) Style() template.CSS { return template.CSS(pageStyle) }

// Script is the page's script, which is the same for every run.
func (*page) Script() template.JS { return template.JS(pageScript) }

// Policy lets the browser run that script and no other, and load nothing.
func (*page) Policy() string {
	sum := sha256.Sum256([]byte(pageScript))
	return "default-src 'none'; style-src 'unsafe-inline'; img-src data:; script-src 'sha256-" +
		base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// NotJudged says what the verdict does not cover.
func (p *page) NotJudged() string { return strings.Join(notJudgedOf(p.Run), "; ") }

// Tone is the class that colors the verdict.
func (p *page) Tone() string {
	if colorOf(p.Run.Verdict) == yellow {
		return "warn"
	}
	return classOf(p.Good)
}

// Ended is when the run ended, for people.
func (p *page) Ended() string {
	if p.Run.EndedAt.IsZero() {
		return "not ended"
	}
	return p.Run.EndedAt.UTC().Format(time.RFC3339)
}

// Leftovers are what the cleanup left, as many as fit.
func (p *page) Leftovers() []string {
	return p.Run.Leftovers[:min(leftoversMax, len(p.Run.Leftovers))]
}

// Evidence is a file of the run's directory, told from there.
func (p *page) Evidence(path string) string { return within(p.Run, path) }

// meanings say in one sentence what a verdict tells.
var meanings = map[runfile.Verdict]string{
	runfile.Running:      "The run has not ended yet.",
	runfile.Pass:         "Every criterion was met.",
	runfile.Fail:         "At least one criterion was not met. The reasons are below.",
	runfile.Inconclusive: "The run proves nothing, neither good nor bad: something that had to happen for a fair test did not.",
	runfile.Environment:  "The run could not be done on this machine. This says nothing about the brokers.",
	runfile.StepError:    "A step failed, so the run ended before everything was judged.",
	runfile.Interrupted:  "The run was stopped before its end.",
}

// Meaning is the verdict in a sentence.
func (p *page) Meaning() string { return meanings[p.Run.Verdict] }

// Time is a moment of a history or a log, for people.
func (p *page) Time(ms *int64) string { return sinceFirstStep(p.Run, ms) }

// Cause says which fault came before a violation.
func (p *page) Cause(v runfile.Violation) string { return causeOf(v) }
