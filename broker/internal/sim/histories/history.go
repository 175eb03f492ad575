package histories

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/internal/sim/realnode"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	stepCount, longStepCount = 14, 60
	// checkOneIn is after one in how many steps all outages end, and the clusters are compared with the model.
	checkOneIn = 5
	// gapMax is the longest time between two steps.
	gapMax = 1500 * time.Millisecond
	poll   = 100 * time.Millisecond
)

// history is one run.
//
// The operator and the clients are goroutines that take turns: only the one that holds the turn touches the history and
// its model, and it gives the turn up while it waits (see yield). A violation ends each of them at its next wait.
type history struct {
	stage *realnode.Stage
	ctx   context.Context // ends with the history
	setup realnode.Setup
	dir   string // for files that commands read
	turn  chan struct{}
	all   sync.WaitGroup

	// dice belong to the step under way, so that taking a step away leaves the others as they were.
	dice     *rand.Rand
	features []feature
	taken    []string // one line for each step so far
	depth    int      // how many steps are under way, one within the other

	sites   []*site
	records []*entry // every one that was sent, by its number
	backups []*savedBackup
	names   int // how many were given out

	traffic  traffic
	coverage coverage
	parsed   map[string]invocation // by the words of the command line
}

// Run draws the history of a seed, plays it, and judges it.
func Run(t *testing.T, setup realnode.Setup) realnode.Result {
	for _, name := range []string{client.TokenVariable, client.CAVariable, client.CertificateVariable} {
		t.Setenv(name, "") // Commands must not take the credentials of whoever runs the simulation.
	}
	h := &history{setup: setup, dir: t.TempDir(), coverage: coverage{}, parsed: map[string]invocation{}}
	r := realnode.Play(t, setup, h.play)
	r.Faults, r.Covered = h.taken, h.coverage.list()
	return r
}

func (h *history) play(stage *realnode.Stage) {
	ctx, cancel := context.WithCancel(stage.Context())
	h.stage, h.ctx, h.turn = stage, ctx, make(chan struct{}, 1)
	h.spawn(func() {
		defer cancel()
		h.operate()
	})
	h.all.Wait()
	for _, s := range h.sites {
		s.close()
	}
}

// operate is the operator's life.
func (h *history) operate() {
	h.roll(0)
	h.drawFeatures()
	h.beginTraffic()
	first := h.newSite(pick(h, []int{1, 1, 2, 3, 3, 3, 3, 3, 4, 4, 4, 5, 6, 7}), h.has(tiering))
	if h.has(shortages) && h.oneIn(2) {
		h.duringShortage(first, func() { h.furnish(first) })
	}
	if len(first.topics) == 0 {
		h.furnish(first)
	}
	count := stepCount
	if h.setup.Long {
		count = longStepCount
	}
	for number := 1; number <= count; number++ {
		if h.setup.Keep != nil && !slices.Contains(h.setup.Keep, number) {
			continue
		}
		h.roll(number)
		h.sleep(h.upTo(gapMax))
		isChecked := h.oneIn(checkOneIn)
		h.taken = append(h.taken, fmt.Sprintf("#%d", number))
		h.takeStep(h.pickSite(), func(*step) bool { return true })
		for _, s := range h.sites {
			h.noteLastReplicas(s)
			h.checkControllerComes(s)
			h.checkWritesResume(s)
			h.checkLargeWritesResume(s)
		}
		if isChecked {
			h.checkAll()
		}
	}
	h.roll(count + 1)
	h.checkAll()
	h.cashIn()
	h.checkAll()
	for _, s := range h.sites {
		h.checkStoreIsSwept(s)
	}
}

// cashIn ends a history by using what it has made, so that no fault stays hidden in a follower, a standby or a backup.
func (h *history) cashIn() {
	h.stage.Sayf("operator: changes every leader, promotes every standby, and restores a backup")
	for _, s := range h.sites {
		for _, t := range s.topics {
			if t.follows != nil {
				h.may(s, "topics", "promote", t.name.String(), "--accept-data-loss")
			}
			if len(s.machines) > 1 {
				h.admin(s, "topics", "move", t.name.String(), "--wait") // It is refused for a single replica.
			}
		}
	}
	if len(h.backups) > 0 {
		h.restoreAnew(h.backups[len(h.backups)-1])
	}
}

// spawn runs work beside the caller, in turns with it.
func (h *history) spawn(work func()) {
	h.all.Go(func() {
		h.turn <- struct{}{}
		defer func() { <-h.turn }()
		work()
	})
}

// inTurn runs work in turns with the others, from within a wait. It returns when work has ended in any way.
func (h *history) inTurn(work func()) {
	ended := make(chan struct{})
	h.spawn(func() {
		defer close(ended)
		work()
	})
	<-ended
}

// inParallel does work for all items at once, in turns, and returns when all are done.
func inParallel[T any](h *history, items []T, work func(T)) {
	left := len(items)
	for _, item := range items {
		h.spawn(func() {
			work(item)
			left--
		})
	}
	for left > 0 {
		h.sleep(poll)
	}
}

// yield lets others have the turn while wait runs, which must not touch the history. Once the history is over, it ends
// the calling goroutine.
func (h *history) yield(wait func()) {
	<-h.turn
	wait()
	h.turn <- struct{}{}
	if h.ctx.Err() != nil {
		runtime.Goexit()
	}
}

// failf reports a broken invariant, and does not return.
func (h *history) failf(s *site, invariant, format string, args ...any) {
	s.Fail(invariant, "%s: %s", s.name, fmt.Sprintf(format, args...))
	runtime.Goexit()
}

func (h *history) sleep(d time.Duration) {
	h.yield(func() { _ = sleep.For(h.ctx, d) }) // yield looks at the context.
}

// within polls until nothing is missing, or the bound has passed. It returns what was missing last.
func (h *history) within(bound time.Duration, missing func() string) string {
	for end := time.Now().Add(bound); ; h.sleep(poll) {
		if last := missing(); last == "" || time.Now().After(end) {
			return last
		}
	}
}

// roll gives a step its dice.
func (h *history) roll(number int) {
	h.dice = rand.New(rand.NewPCG(h.setup.Seed, 0x415700+uint64(number)))
}

func (h *history) oneIn(n int) bool { return h.dice.IntN(n) == 0 }

func (h *history) upTo(most time.Duration) time.Duration {
	return time.Duration(h.dice.Int64N(int64(most)))
}

// pick draws one, or the zero value from an empty list.
func pick[T any](h *history, from []T) (one T) {
	if n := h.dice.Uint32(); len(from) > 0 {
		one = from[int(n)%len(from)]
	}
	return one
}

// newName is one that the history has not used yet.
func (h *history) newName(prefix string) string {
	h.names++
	return fmt.Sprint(prefix, h.names)
}
