package verb

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

const (
	// foldInterval is how often the length of the history is looked at.
	foldInterval = 100 * time.Millisecond
	// A run keeps every record until its loads have sent foldFrom. It is then folded after each foldEvery of a load.
	foldFrom, foldEvery = 200_000, 20_000
)

var (
	// foldedVerbs get the same results from a folded history as from the whole one, but for unfoldedVerbs, and for steps
	// with one of unfoldedInputs.
	foldedVerbs = []string{
		"admin.read", "broker.", "brokers.", "build.", "capture.", "chaos.kill", "cluster.", "connections.", "disk.",
		"epochs.", "health.", "load.", "metadata.", "network.", "replicas.", "run.", "topic.", "upgrade.",
	}
	unfoldedVerbs = []string{ObjectiveVerb, "load.traffic", "topic.delete"}
	// A span knows neither the age nor the producer of each record, and periods end only where disturbances begin or end.
	unfoldedInputs = []string{"config", "retention_bytes", "like", "producers", "skip"}
)

// MayFold reports that no step needs the single records of a history.
func MayFold(steps []*spec.Step) bool {
	return !slices.ContainsFunc(steps, func(step *spec.Step) bool {
		isGiven := func(input string) bool { return step.With[input] != nil }
		settings := slices.Collect(maps.Keys(step.With["settings"].Entries()))
		setsRetention := strings.Contains(strings.Join(settings, " "), "retention")
		return !isAmong(foldedVerbs, step.Use) || isAmong(unfoldedVerbs, step.Use) ||
			slices.ContainsFunc(unfoldedInputs, isGiven) || setsRetention
	})
}

// folding keeps the histories of loads short, until the end of the run.
type folding struct {
	turn sync.Mutex // held from a snapshot until its folding is applied

	mu   sync.Mutex
	ends map[*load.Load]func() // guarded by mu
}

// foldPlan says which sends of a load are folded, and when.
type foldPlan struct {
	since int64 // only sends after this instant
	from  int64 // not before all loads together have sent so many
	every int64
}

// sentMax is how far a load may get until the fold that is due at so many sends has ended.
func (p foldPlan) sentMax(due int64) int64 { return max(due+p.every, p.from) }

func (f *folding) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, end := range f.ends {
		end()
	}
}

// start replaces the plan of a load.
func (f *folding) start(recorder *history.Recorder, l *load.Load, plan foldPlan) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ends == nil {
		f.ends = map[*load.Load]func(){}
	}
	if end := f.ends[l]; end != nil {
		end()
	}
	ctx, cancel := context.WithCancel(context.Background())
	due := l.Sent() + plan.every
	l.SendAtMost(plan.sentMax(due)) // The first fold is the longest, so the bound has to hold before it too.
	var running sync.WaitGroup
	running.Go(func() { f.follow(ctx, recorder, l, plan, due) })
	f.ends[l] = func() {
		cancel()
		running.Wait()
	}
}

// follow folds once the load has sent due records, and again after each plan.every more. If this machine cannot fold as
// fast as the load would send, the load waits: it gets at most one such share ahead.
func (f *folding) follow(ctx context.Context, recorder *history.Recorder, l *load.Load, plan foldPlan, due int64) {
	defer l.SendAtMost(0)
	for range sleep.Every(ctx, foldInterval) {
		if recorder.Progress().Sent < plan.from {
			continue
		}
		if sent := l.Sent(); sent >= due {
			f.turn.Lock()
			left := recorder.Fold(verdict.Fold(recorder.Live(), l.ID(), plan.since))
			f.turn.Unlock()
			// What cannot be folded is gone through each time, so the time between two folds grows with it.
			due = sent + max(plan.every, int64(left)/2)
		}
		l.SendAtMost(plan.sentMax(due))
	}
}
