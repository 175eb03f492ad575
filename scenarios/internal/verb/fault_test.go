package verb

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/setups"
)

// hindrances is what a setup does to its brokers.
type hindrances struct {
	cuts   map[setups.Cut]bool
	links  map[string]setups.Link
	room   map[string]int64
	frozen map[string]bool
}

func noHindrances() hindrances {
	return hindrances{map[setups.Cut]bool{}, map[string]setups.Link{}, map[string]int64{}, map[string]bool{}}
}

// hinderedCluster has three brokers and notes their faults. Its Heal forgets as much as that of the real setups.
type hinderedCluster struct {
	setups.Cluster
	mu sync.Mutex
	hindrances
}

func (c *hinderedCluster) change(do func()) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
	return nil
}

func (c *hinderedCluster) Brokers() []setups.Broker {
	return []setups.Broker{{Name: "b1", Running: true}, {Name: "b2", Running: true}, {Name: "b3", Running: true}}
}

func (c *hinderedCluster) Can() []setups.Fault {
	return []setups.Fault{setups.FaultCutOff, setups.FaultSlow, setups.FaultFillDisk}
}

func (c *hinderedCluster) CutOff(ctx context.Context, name string) error {
	return c.Cut(ctx, setups.Cut{Broker: name, Direction: setups.Both})
}

func (c *hinderedCluster) Cut(_ context.Context, cut setups.Cut) error {
	return c.change(func() { c.cuts[cut] = true })
}

func (c *hinderedCluster) Slow(_ context.Context, name string, link setups.Link) error {
	return c.change(func() { c.links[name] = link })
}

func (c *hinderedCluster) Heal(_ context.Context, name string) error {
	return c.change(func() {
		delete(c.links, name)
		maps.DeleteFunc(c.cuts, func(cut setups.Cut, _ bool) bool { return cut.Broker == name || cut.Peer == name })
	})
}

func (c *hinderedCluster) FillDisk(_ context.Context, name string, leaveBytes int64) error {
	return c.change(func() { c.room[name] = leaveBytes })
}

func (c *hinderedCluster) FreeDisk(_ context.Context, name string) error {
	return c.change(func() { delete(c.room, name) })
}

func (c *hinderedCluster) Pause(name string) error  { return c.Freeze(name, true) }
func (c *hinderedCluster) Resume(name string) error { return c.Freeze(name, false) }

func (c *hinderedCluster) Freeze(name string, frozen bool) error {
	return c.change(func() {
		c.frozen[name] = true
		if !frozen {
			delete(c.frozen, name)
		}
	})
}

// atomicCluster also replaces its network in one step.
type atomicCluster struct{ *hinderedCluster }

func (c atomicCluster) SetNetwork(cuts []setups.Cut, links map[string]setups.Link) {
	c.cuts, c.links = map[setups.Cut]bool{}, links
	for _, cut := range cuts {
		c.cuts[cut] = true
	}
}

// tryStep runs a verb as the engine does.
func tryStep(ctx context.Context, env *Env, use string, with map[string]any) (map[string]any, error) {
	with, err := registry[use].Resolve(ctx, env, with)
	if err != nil {
		return nil, err
	}
	call, err := registry[use].NewCall(env, with)
	if err != nil {
		return nil, err
	}
	return call.Run(ctx)
}

func mustStep(t *testing.T, env *Env, use string, with map[string]any) map[string]any {
	t.Helper()
	out, err := tryStep(t.Context(), env, use, with)
	if err != nil {
		t.Fatalf("%s %v: %v", use, with, err)
	}
	return out
}

type drawnFault struct {
	use       string
	with, out map[string]any
}

func drawFault(r *rand.Rand) drawnFault {
	one := r.IntN(3)
	with := map[string]any{"broker": []string{fmt.Sprint("b", one+1), "all", "b1,b2"}[max(0, r.IntN(6)-3)]}
	use := []string{"network.cut_off", "network.cut_off", "network.slow", "disk.fill", "broker.pause"}[r.IntN(5)]
	switch {
	case use == "network.cut_off" && r.IntN(2) == 0:
		with["broker"], with["peer"] = fmt.Sprint("b", one+1), fmt.Sprint("b", (one+1)%3+1)
		with["direction"] = []string{"in", "out", "both", "port"}[r.IntN(4)]
	case use == "network.slow":
		with["delay"] = time.Duration(1+r.IntN(500)) * time.Millisecond
	case use == "disk.fill":
		with["leave_bytes"] = r.Int64N(1000)
	}
	return drawnFault{use: use, with: with}
}

// The rule: after any faults and the undoing of some, the setup is as if only the others had been done.
func TestUndoingOneFaultLeavesAllOthers(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		got := &hinderedCluster{hindrances: noHindrances()}
		env := NewEnv(Config{Cluster: got, Recorder: history.NewRecorder()})
		if seed%2 == 0 {
			env.Cluster = atomicCluster{got}
		}
		var lasting []drawnFault
		for range 12 {
			if len(lasting) == 0 || r.IntN(5) < 3 {
				f := drawFault(r)
				f.out = mustStep(t, env, f.use, f.with)
				lasting = append(lasting, f)
				continue
			}
			at := r.IntN(len(lasting))
			mustStep(t, env, registry[lasting[at].use].Undo, lasting[at].out)
			lasting = slices.Delete(lasting, at, at+1)

			want := &hinderedCluster{hindrances: noHindrances()}
			fresh := NewEnv(Config{Cluster: want, Recorder: history.NewRecorder()})
			for _, f := range lasting {
				mustStep(t, fresh, f.use, f.with)
			}
			if fmt.Sprint(got.hindrances) != fmt.Sprint(want.hindrances) {
				t.Fatalf("seed %d: with %v left:\n got %v\nwant %v", seed, lasting, got.hindrances, want.hindrances)
			}
		}
		env.Close()
		if fmt.Sprint(got.hindrances) != fmt.Sprint(noHindrances()) {
			t.Fatalf("seed %d: after the run: %v", seed, got.hindrances)
		}
	}
}

func TestARackThatIsCutOffKeepsItsOwnNetwork(t *testing.T) {
	cluster := &hinderedCluster{hindrances: noHindrances()}
	env := NewEnv(Config{Cluster: cluster, Recorder: history.NewRecorder()})
	env.racks = []string{"a", "b"}
	out := mustStep(t, env, "network.cut_off", map[string]any{"broker": "rack:a"})
	want := map[setups.Cut]bool{
		{Broker: "b1", Peer: "b2", Direction: setups.Both}: true, {Broker: "b3", Peer: "b2", Direction: setups.Both}: true,
	}
	if out["broker"] != "b1,b3" || !maps.Equal(cluster.cuts, want) {
		t.Errorf("%v has the cuts %v", out, cluster.cuts)
	}
}

func TestASlowBrokerIsFrozenForItsShareAndAPauseOutlastsThat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := &hinderedCluster{hindrances: noHindrances()}
		env := NewEnv(Config{Cluster: cluster, Recorder: history.NewRecorder()})
		expectShare := func(want int) {
			t.Helper()
			frozen := 0
			for range 100 {
				time.Sleep(10 * time.Millisecond)
				synctest.Wait()
				_ = cluster.change(func() { frozen += len(cluster.frozen) })
			}
			if frozen != want {
				t.Errorf("frozen for %d %% of the time, expected %d", frozen, want)
			}
		}
		b2 := map[string]any{"broker": "b2"}
		slowed := mustStep(t, env, "broker.slow", b2)
		expectShare(80)
		paused := mustStep(t, env, "broker.pause", b2)
		expectShare(100)
		mustStep(t, env, "broker.unpause", paused)
		expectShare(80)
		paused = mustStep(t, env, "broker.pause", b2)
		mustStep(t, env, "broker.unslow", slowed)
		expectShare(100)
		mustStep(t, env, "broker.unpause", paused)
		expectShare(0)
	})
}
