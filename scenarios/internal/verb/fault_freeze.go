package verb

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type slowBrokerInputs struct {
	Broker  string        `json:"broker" required:"true" doc:"name or role of one broker or several"`
	Percent int64         `json:"percent" default:"80" min:"1" max:"99" doc:"share of the time that it is frozen"`
	Period  time.Duration `json:"period" default:"500ms" doc:"time from one freeze to the next, at least 10ms: short for a busy processor, seconds for pauses of a garbage collector"`
}

const slowPeriodMin = 10 * time.Millisecond

func init() {
	define(meta{
		name: "broker.pause", undo: "broker.unpause", core: true, note: "{broker}",
		needs: []setups.Ability{setups.AbilityPause}, risk: spec.Disruptive,
		doc: "Freeze a broker: it keeps its connections and does nothing. It counts as a disturbance until " +
			"broker.unpause.",
		command: "kill -STOP <pid of {broker}>",
	}, pauseBroker, nil)
	define(meta{
		name: "broker.unpause", main: "broker", note: undoNote, risk: spec.Additive,
		doc: "Thaw frozen brokers.", command: "kill -CONT <pid>",
	}, undo(faultPause), nil)
	define(meta{
		name: "broker.slow", undo: "broker.unslow", core: true, note: "{broker}",
		needs: []setups.Ability{setups.AbilityFreeze}, risk: spec.Disruptive,
		doc: "Freeze a broker again and again, so that it responds late but stays connected. The fault " +
			"survives its restarts. It counts as a disturbance until broker.unslow.",
		command: "<kill -STOP and kill -CONT the pid of {broker} every {period}, frozen for {percent} % of it>",
	}, slowBroker, nil)
	define(meta{
		name: "broker.unslow", main: "broker", note: undoNote, risk: spec.Additive,
		doc: "End broker.slow.", command: "kill -CONT <pid>",
	}, undo(faultSlowBroker), nil)
}

func pauseBroker(ctx context.Context, env *FaultEnv, in brokerInputs) (faultOutputs, error) {
	return onEachBroker(env.ClusterEnv, faultPause, in.Broker, func(f fault) error {
		return env.inflict(ctx, f, "", func() error {
			// The pause is listed by now. A thaw of broker.slow either is over, or will see it and do nothing.
			env.faults.freezing.Lock()
			defer env.faults.freezing.Unlock()
			return env.Cluster.Pause(f.broker)
		})
	})
}

func endPause(env *ClusterEnv, f fault) error {
	env.faults.freezing.Lock()
	defer env.faults.freezing.Unlock()
	staysFrozen := len(env.faults.besides(f, f.broker, faultPause)) > 0 || env.faults.frozen[f.broker] > 0
	if staysFrozen || !env.runs(f.broker) { // One that was killed is frozen no more.
		return nil
	}
	return unlessEnded(env.Cluster.Resume(f.broker))
}

func slowBroker(ctx context.Context, env *FaultEnv, in slowBrokerInputs) (faultOutputs, error) {
	freezer, ok := setups.As[setups.Freezer](env.Cluster)
	if !ok {
		return faultOutputs{}, &EnvironmentError{errors.New("this setup cannot slow a broker down: use the setup process")}
	}
	if in.Period < slowPeriodMin {
		return faultOutputs{}, fmt.Errorf("got a period of %s, expected at least %s", in.Period, slowPeriodMin)
	}
	frozenFor := in.Period * time.Duration(in.Percent) / 100
	detail := fmt.Sprintf("frozen for %s of every %s", frozenFor, in.Period)
	return onEachBroker(env.ClusterEnv, faultSlowBroker, in.Broker, func(f fault) error {
		lasts, cancel := context.WithCancel(context.WithoutCancel(ctx))
		var cycle sync.WaitGroup
		f.stop = func() {
			cancel()
			cycle.Wait()
		}
		return env.inflict(ctx, f, detail, func() error {
			err := holdFrozen(env.ClusterEnv, freezer, f.broker, +1)
			cycle.Go(func() {
				// Errors are those of a broker that is down for now. It is slow again when it is back.
				for {
					_ = sleep.For(lasts, frozenFor)
					_ = holdFrozen(env.ClusterEnv, freezer, f.broker, -1)
					if sleep.For(lasts, in.Period-frozenFor) != nil {
						return
					}
					_ = holdFrozen(env.ClusterEnv, freezer, f.broker, +1)
				}
			})
			return err
		})
	})
}

// holdFrozen takes (+1) or gives up (-1) a hold on a broker. It thaws when neither a hold nor a pause is left.
func holdFrozen(env *ClusterEnv, freezer setups.Freezer, name string, change int) error {
	env.faults.freezing.Lock()
	defer env.faults.freezing.Unlock()
	if env.faults.frozen == nil {
		env.faults.frozen = map[string]int{}
	}
	env.faults.frozen[name] += change
	isHeld := env.faults.frozen[name] > 0
	if !isHeld && env.faults.has(name, faultPause) {
		return nil
	}
	return freezer.Freeze(name, isHeld)
}
