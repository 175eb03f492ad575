package verb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type slowDiskInputs struct {
	Broker string        `json:"broker" required:"true" doc:"name or role of one broker or several"`
	Delay  time.Duration `json:"delay" default:"200ms" doc:"added to each sync, at least 1ms; a delay longer than the fault is a stalled disk"`
}

const syncDelayMin = time.Millisecond

func init() {
	define(meta{
		name: "disk.slow", undo: "disk.unslow", core: true, note: "{broker}",
		needs: []setups.Ability{setups.AbilitySlowDisk}, risk: spec.Disruptive,
		doc: "Delay each sync of a broker, as a slow disk does. Reads and buffered writes keep their speed. The fault " +
			"survives its restarts. It counts as a disturbance until disk.unslow.",
		command: "<delay each fsync, fdatasync and msync of {broker} by {delay}, as strace -e inject does>",
	}, slowDisk, nil)
	define(meta{
		name: "disk.unslow", main: "broker", note: undoNote, risk: spec.Additive,
		doc: "End disk.slow, also for the syncs that are waiting.", command: "<end the delay>",
	}, undo(faultSlowDisk), nil)
}

// idleDisks has, by the number of a disk.slow that has ended, whether it has delayed no sync.
type idleDisks struct{ byFault sync.Map }

func (*idleDisks) close() {}

func slowDisk(ctx context.Context, env *FaultEnv, in slowDiskInputs) (faultOutputs, error) {
	delayer, ok := setups.As[setups.SyncDelayer](env.Cluster)
	if !ok {
		return faultOutputs{}, &EnvironmentError{errors.New("this setup cannot slow a disk: use the setup process")}
	}
	if in.Delay < syncDelayMin {
		return faultOutputs{}, fmt.Errorf("got a delay of %s, expected at least %s", in.Delay, syncDelayMin)
	}
	return onEachBroker(env.ClusterEnv, faultSlowDisk, in.Broker, func(f fault) error {
		before := delayer.DelayedSyncs(f.broker)
		f.syncDelay = in.Delay
		f.hasDelayed = func() bool { return delayer.DelayedSyncs(f.broker) > before }
		return env.inflict(ctx, f, fmt.Sprintf("each sync %s late", in.Delay), func() error {
			return delayer.DelaySyncs(f.broker, longestDelay(env.faults.of(f.broker, faultSlowDisk)))
		})
	})
}

func longestDelay(slow []fault) (longest time.Duration) {
	for _, f := range slow {
		longest = max(longest, f.syncDelay)
	}
	return longest
}

func endSlowDisk(env *ClusterEnv, f fault) error {
	if idle := &owned[idleDisks](env).byFault; f.hasDelayed() {
		idle.Store(f.number, false)
	} else {
		idle.LoadOrStore(f.number, true) // Another broker of the same step may have synced.
	}
	delayer, _ := setups.As[setups.SyncDelayer](env.Cluster)
	return delayer.DelaySyncs(f.broker, longestDelay(env.faults.besides(f, f.broker, faultSlowDisk)))
}

// DelayedNoSync reports that the fault with a number is a disk.slow which has had no effect on any of its brokers.
func (e *ClusterEnv) DelayedNoSync(number int64) bool {
	lasting := slices.DeleteFunc(e.faults.of("", faultSlowDisk), func(f fault) bool { return f.number != number })
	if slices.ContainsFunc(lasting, func(f fault) bool { return f.hasDelayed() }) {
		return false
	}
	if wasIdle, hasEnded := owned[idleDisks](e).byFault.Load(number); hasEnded {
		return wasIdle.(bool)
	}
	return len(lasting) > 0
}
