package verb

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/setups"
)

// crowded has no machine for any broker.
type crowded struct{ setups.Cluster }

func (crowded) Brokers() []setups.Broker { return []setups.Broker{{Name: "b1"}} }

func (crowded) Schedule(context.Context, string) error { return context.DeadlineExceeded }

func (c crowded) Start(ctx context.Context, name string) (*setups.Exit, error) {
	return nil, c.Schedule(ctx, name)
}

func TestBrokerThatNeverBeganHasNotRefusedToServe(t *testing.T) {
	out, err := brokerRestart(t.Context(), NewEnv(Config{Cluster: crowded{}}).Faults, restartInputs{Broker: "b1"})
	if _, ok := errors.AsType[*EnvironmentError](err); !ok {
		t.Errorf("got %+v, %v, want an error of the environment", out, err)
	}
}

// crashing has a broker that panics when it is asked to stop.
type crashing struct{ setups.Cluster }

func (crashing) Brokers() []setups.Broker { return []setups.Broker{{Name: "b1", Running: true}} }

func (crashing) Stop(context.Context, string, time.Duration) (setups.Exit, error) {
	return setups.Exit{Code: 2}, nil
}

func TestBrokerThatCrashesWhenItIsStoppedIsNoticed(t *testing.T) {
	env := NewEnv(Config{Cluster: crashing{}, Dir: t.TempDir()})
	if err := env.Processes.shutDown(t.Context(), []string{"b1"}); err == nil || !strings.Contains(err.Error(), "exit code 2") {
		t.Errorf("before a restart: %v", err)
	}
	if out, err := clusterStop(t.Context(), env.Processes, wholeStopInputs{}); err != nil || out.Unclean != 1 {
		t.Errorf("cluster.stop: %+v, %v", out, err)
	}
}

func TestALearnerBeyondTheWantedVotersIsInSync(t *testing.T) {
	for wanted, want := range map[int64]bool{0: false, 3: true, 5: false} {
		now := statusOutputs{Brokers: []int64{1, 2, 3, 4}, ActiveCount: 4, VoterCount: 3, WantedVoters: wanted}
		if got, _, _ := settled(now); got != want {
			t.Errorf("3 voters of 4 brokers, %d wanted: in sync is %t", wanted, got)
		}
	}
}
