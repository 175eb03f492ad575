package dependency

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fakeCopy stands for a process and its Kafka endpoint. It notes what faults do to it.
type fakeCopy struct {
	mu         sync.Mutex
	isStarting bool
	done       []string
	// meanwhile runs while a fault waits for Kafka. It may be nil.
	meanwhile func()
}

func (f *fakeCopy) note(what string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.done = append(f.done, what)
	return nil
}

func (f *fakeCopy) Kill() error                  { return f.note("kill") }
func (f *fakeCopy) Freeze() error                { return f.note("freeze") }
func (f *fakeCopy) Thaw() error                  { return f.note("thaw") }
func (f *fakeCopy) Expire(context.Context) error { return f.note("expire") }

func (f *fakeCopy) Status() intercept.Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.isStarting {
		return intercept.Status{}
	}
	return intercept.Status{Delivered: 1}
}

func (f *fakeCopy) AwaitCommit(context.Context) bool {
	if f.meanwhile != nil {
		f.meanwhile()
	}
	return f.note("await") != nil
}

func (f *fakeCopy) Supersede(context.Context) (bool, error) {
	if f.meanwhile != nil {
		f.meanwhile()
	}
	return true, f.note("supersede")
}

// checkDone compares what a fault did to the copy with what its row says.
func (f *fakeCopy) checkDone(t *testing.T, r row) {
	t.Helper()
	var want []string
	switch {
	case r.Action == intercept.Kill && r.Effect:
		want = []string{"kill", "expire"}
	case r.Action == intercept.Kill:
		want = []string{"await", "kill", "expire"}
	case r.Action == intercept.Disturb:
		want = []string{"freeze", "supersede", "thaw"}
	}
	if !slices.Equal(f.done, want) {
		t.Errorf("the fault did %v to the copy, expected %v", f.done, want)
	}
}

func open(t *testing.T, config Config) (*Endpoint, *fakeCopy) {
	t.Helper()
	p, process := New(config), &fakeCopy{}
	t.Cleanup(p.Close)
	e, err := p.Open("copy 1", "127.0.0.1", process, process)
	check(t, err)
	return e, process
}

// arm returns once a fault waits for its moment. The function that it returns waits until the fault is over.
func arm(ctx context.Context, t *testing.T, p *Proxy, kind intercept.Kind) func() intercept.Outcome {
	t.Helper()
	outcome := make(chan intercept.Outcome, 1)
	go func() {
		out, err := p.Inject(ctx, intercept.Fault{Kind: kind})
		if err != nil && ctx.Err() == nil {
			t.Error(err)
		}
		outcome <- out
	}()
	for isArmed := false; !isArmed && len(outcome) == 0; runtime.Gosched() {
		p.update(func() { isArmed = len(p.traps) > 0 })
	}
	return func() intercept.Outcome { return <-outcome }
}

func kindsOf(cases []intercept.Case) (kinds []string) {
	for _, c := range cases {
		kinds = append(kinds, string(c.Kind))
	}
	return kinds
}
