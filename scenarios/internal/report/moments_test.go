package report

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"golang.org/x/net/html"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

// evidence is all that a page is made of.
type evidence struct {
	run     *runfile.Run
	history *history.History
	samples []runfile.Event
	dir     fstest.MapFS
}

// outageRun lasts a minute. b1 leads orders/0 and is down from 20 s to 30 s. Nothing is acknowledged from 20 s to
// 23 s, which fails a criterion, and then b2 leads. Each broker logs a line a second.
func outageRun() evidence {
	r := sample()
	step := func(id, use string, at, took int64) runfile.Step {
		return runfile.Step{
			ID: id, Stage: "one", Use: use, Title: "Do " + id, Status: runfile.StepOK, StartMS: r.PreparedMS + at, TookMS: took,
		}
	}
	inner, undo := step("wait", "load.wait", 20_010, 9000), step("back", "broker.restart", 29_010, 990)
	inner.Within, undo.Undoes, undo.Implicit = "kill", "kill", true
	inner.Title, inner.Inputs = "Wait for the load.", map[string]any{"broker": "b2"}
	look := step("look", "load.during", 59_000, 1000)
	look.Inputs = map[string]any{"step": "kill"}
	r.Steps = []runfile.Step{
		step("start", "cluster.start", 0, 1000), inner, step("kill", "broker.kill", 20_000, 10), undo,
		step("calm", "load.wait", 45_000, 2000), look,
	}
	r.Aspects, r.Guards = []string{"two"}, nil
	r.Criteria = []runfile.Check{{Aspect: "two", ID: "gap", Metric: "look.produce_gap_ms", Status: runfile.CheckFail}}
	e := evidence{run: r, history: &history.History{}, dir: fstest.MapFS{}}
	for ms := int64(1000); ms < 60_000; ms += 100 {
		s := history.Send{
			Slot: history.Slot{Topic: "orders"}, Load: "l", UID: fmt.Sprint(ms), Outcome: history.OK, Offset: ms, Broker: 1,
			Call: ms * 1e6, Return: (ms + 5) * 1e6,
		}
		leaders := []runfile.BrokerSample{{Name: "b1", NodeID: 1, Leaders: 1}, {Name: "b2", NodeID: 2}}
		if ms >= 20_000 {
			s.Broker, s.Return = 2, max(s.Return, 23e9)
		}
		if ms >= 23_000 {
			leaders[0].Leaders, leaders[0].Fenced, leaders[1].Leaders = 0, ms < 30_000, 1
		}
		e.history.Sends = append(e.history.Sends, s)
		if ms%1000 == 500 {
			sample := &runfile.Sample{Brokers: leaders, Controller: "b2", Moves: new(int64(0))}
			e.samples = append(e.samples, runfile.Event{Kind: runfile.Sampled, MS: r.PreparedMS + ms, Sample: sample})
		}
	}
	e.log(1000)
	return e
}

// log gives each broker a line every so many ms.
func (e evidence) log(every int64) {
	for _, broker := range []string{"b1", "b2"} {
		var log strings.Builder
		for ms := int64(0); ms < 60_000; ms += every {
			at := e.run.StartedAt.Add(time.Duration(e.run.PreparedMS+ms) * time.Millisecond)
			_, _ = fmt.Fprintf(&log, "time=%s level=INFO msg=%s@%d.\n", at.Format(time.RFC3339Nano), broker, ms)
		}
		e.dir["brokers/"+broker+"/log"] = &fstest.MapFile{Data: []byte(log.String())}
	}
}

func (e evidence) page(t *testing.T) []byte {
	t.Helper()
	data, err := HTML(e.run, e.history, e.samples, e.dir)
	if err != nil {
		t.Fatal(err)
	}
	parts(t, data)
	return data
}

var tagPattern = regexp.MustCompile(`<[^>]*>`)

// momentIn is the opening tag of a moment, and its words.
func momentIn(page []byte, anchor string) string {
	_, rest, _ := strings.Cut(string(page), `<article id="`+anchor+`"`)
	rest, _, _ = strings.Cut(rest, "</article>")
	return strings.Join(strings.Fields(html.UnescapeString(tagPattern.ReplaceAllString(rest, " "))), " ")
}

func TestThePageOpensOnTheFaultThatAFailedCriterionMeasured(t *testing.T) {
	page := outageRun().page(t)
	for anchor, wants := range map[string][]string{
		"step-kill": {
			`class="moment first" data-from="20000" data-to="30000"`, "3.0 s on orders/0 20.00 s to 23.00 s",
			"b1 b2 19.50 s 1 0 controller b2 29.50 s 0 fenced 1 controller b2 32.50 s 0 1", "23.00 s orders/0 b1 → b2",
		},
		"step-calm": {`class="moment" `, "5 ms on orders/0"},
		"step-wait": {"load.wait b2 at 20.01 s", "Wait for the load."},
		"step-back": {"undoes kill · added by the runner"},
	} {
		for _, want := range wants {
			if got := momentIn(page, anchor); !strings.Contains(got, want) {
				t.Errorf("%s lacks %q: %s", anchor, want, got)
			}
		}
	}
}

// The end of a fault is known from a step that undoes it, from the history, or from a restart of its broker.
func TestAFaultLastsUntilItHasEnded(t *testing.T) {
	for want, change := range map[string]func(e evidence){
		"20010": func(evidence) {},
		"30000": func(e evidence) {
			e.run.Steps[2].Inputs, e.run.Steps[3].Inputs = map[string]any{"broker": "b1"}, map[string]any{"broker": "b1"}
		},
		"25000": func(e evidence) {
			e.history.Disturbances = []history.Disturbance{{Step: "kill", Start: 20e9, End: 25e9}}
		},
		"60000": func(e evidence) { e.history.Disturbances = []history.Disturbance{{Step: "kill", Start: 20e9}} },
	} {
		e := outageRun()
		e.run.Steps[3].Undoes = ""
		change(e)
		if got := momentIn(e.page(t), "step-kill"); !strings.Contains(got, `data-to="`+want+`"`) {
			t.Errorf("expected it to end at %s: %s", want, got)
		}
	}
}

func TestALeaderThatWasNotReadIsNotShownAsNone(t *testing.T) {
	e := outageRun()
	for _, s := range e.samples[20:30] {
		*s.Sample = runfile.Sample{Unread: map[string]string{"brokers": "no answer"}}
	}
	if got := momentIn(e.page(t), "step-kill"); !strings.Contains(got, "29.50 s not read: no answer") {
		t.Error(got)
	}
}

// The page and the criteria measure a gap with different code, and must agree for any period.
func TestTheGapOfAMomentIsThatOfTheVerdict(t *testing.T) {
	_, h, _ := recorded(t, "recorded")
	loads := waitsOf(h)
	gaps, random := gapsOf(h, loads), rand.New(rand.NewPCG(1, 1))
	for range 50 {
		from := random.Int64N(h.End() / 1e6)
		p := period{from, from + random.Int64N(500)}
		want, got := 0.0, 0.0
		for _, load := range loads {
			if w := load.Window(p.From*1e6, (p.To+1)*1e6-1, 0); w.Produce != verdict.Unmeasured {
				want = max(want, w.ProduceGapMS)
			}
		}
		if g := longestGap(gaps, p); g != nil {
			got = g.ms
		}
		if got != want {
			t.Errorf("%v: %v ms, expected %v", p, got, want)
		}
	}
}

func TestOfLongLogsThePageHasTheLinesOfTheProblem(t *testing.T) {
	e := outageRun()
	e.log(10)
	panicked := "time=" + e.run.StartedAt.Add(29*time.Second).Format(time.RFC3339) + " level=WARN msg=late\npanic: why\n"
	kafka := e.run.StartedAt.Add(27*time.Second).Local().Format("[2006-01-02 15:04:05,000]") + " ERROR of Kafka\n"
	e.dir["brokers/b3/log"], e.dir["brokers/b4/log"] = &fstest.MapFile{Data: []byte(panicked)}, &fstest.MapFile{Data: []byte(kafka)}
	page := string(e.page(t))
	if lines := strings.Count(page, "<li data-at"); lines != pageLogLinesMax {
		t.Errorf("%d lines", lines)
	}
	for _, want := range []string{
		"b1@20000.", "b2@20500.", "b1@19990.", "b1@45000.", "msg=late", "10003 more are in",
		`"27000" class="complaint"><span></span><span>b3</span><span>panic: why`,
		"25.00 s</span><span>b4</span><span>ERROR of Kafka",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("%q is not there", want)
		}
	}
}

// Every text of a run is somebody's: none becomes markup, an anchor of another, or a second script.
func TestNoTextOfARunBecomesMarkup(t *testing.T) {
	const hostile = `"'></script></style><script>alert(1)</script><img src=x onerror=alert(1)>{{.}}`
	e := outageRun()
	e.run.Notes, e.run.Title = []string{hostile}, hostile
	for i := range e.run.Steps {
		s := &e.run.Steps[i]
		s.ID, s.Stage, s.Title, s.Note, s.Error, s.Command = hostile, hostile, hostile, hostile, hostile, hostile
		s.Within, s.Use, s.Outputs = hostile, hostile, map[string]any{hostile: hostile}
	}
	for i := range e.history.Sends {
		e.history.Sends[i].Topic = hostile
	}
	for _, s := range e.samples {
		s.Sample.Controller, s.Sample.Brokers[0].Name = hostile, hostile
	}
	e.dir["brokers/b3/log"] = &fstest.MapFile{Data: []byte(hostile)}
	if tags := parts(t, e.page(t)); tags["img"] > 0 || tags["style"] != 1 {
		t.Errorf("%v", tags)
	}
}

// A check on the whole load is read by a step long after its gap, and other faults have shorter ones.
func TestAFailedGapLinksToTheFaultInWhichItLay(t *testing.T) {
	e := outageRun()
	look := &e.run.Steps[5]
	look.Use, look.Inputs, look.Outputs = "load.verify", nil, map[string]any{"produce_gap_ms": 3000.0}
	if got := momentIn(e.page(t), "step-kill"); !strings.Contains(got, `class="moment first"`) {
		t.Errorf("the page does not open on the kill: %s", got)
	}
}

func TestAChangeThatOneSampleHasSeenIsDrawn(t *testing.T) {
	for seed := range uint64(20) {
		draw := rand.New(rand.NewPCG(seed, 0))
		samples := make([]runfile.Event, 10*samplesDrawn+draw.IntN(1000))
		brief := draw.IntN(len(samples))
		for i := range samples {
			brokers := []runfile.BrokerSample{{Name: "b1", Leaders: 2}}
			if i == brief {
				brokers = []runfile.BrokerSample{{Name: "b1", Leaders: 1}, {Name: "b2", Leaders: 1, State: "draining"}}
			}
			samples[i] = runfile.Event{MS: int64(i), Sample: &runfile.Sample{Brokers: brokers}}
		}
		if !slices.ContainsFunc(changesOf(samples), func(e runfile.Event) bool { return e.MS == int64(brief) }) {
			t.Errorf("seed %d: the charts miss sample %d", seed, brief)
		}
		lanes := leadershipOf(&runfile.Run{}, &history.History{}, samples).stretches(int64(len(samples)))
		if len(lanes) != 2 || len(lanes[1]) != 1 || lanes[1][0].Label != "1 draining" {
			t.Errorf("seed %d: the lanes are %v", seed, lanes)
		}
	}
}
