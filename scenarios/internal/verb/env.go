package verb

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"sync"
	"time"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/setups"
)

// Config is what a run is given.
type Config struct {
	RunID   string
	Seed    int64
	Dir     string // of the run
	Brokers int    // how many form the cluster
	// Topics are those that the steps of this run create, as Kafka clients name
	// them, as far as their names are known before.
	Topics   []string
	Cluster  setups.Cluster
	Recorder *history.Recorder
	TLS      *tls.Config // of clients; nil: the brokers speak no TLS
	Token    string      // by which clients log in; "": they do not, or by their certificate
	// Given is the rest of that login: whether it may go without TLS, and the file that renews its token.
	Given client.Options
	// KafkaLogin, when not nil, is how Kafka clients log in, in place of TLS and Token.
	KafkaLogin *kafkalogin.Login
	// UpgradeBinary is the build to upgrade to; "" has the setup find one.
	UpgradeBinary string
	// Versions tells what ran, in the run's record. May be nil.
	Versions map[string]string
	// SlowsStore says that a step slows the remote store, which then has to be an S3 server behind a proxy.
	SlowsStore bool
	// StartsGroups says that a step starts consumer groups.
	StartsGroups bool
	// CountsBrokers says that a step needs to know how many brokers ran during a load.
	CountsBrokers bool
	// MayFold lets a long history be folded: see the function of that name.
	MayFold bool
	// Say reports progress within a step, in one short line.
	Say func(string)
}

// Env is all that the verbs of one run work on. A verb takes the smallest part of it that will do.
type Env struct {
	*ClusterEnv
	Processes *ProcessEnv
	Traffic   *TrafficEnv
	Faults    *FaultEnv
	Roles     *RoleEnv
	Changes   *ChangeEnv
}

// NewEnv begins a run.
func NewEnv(config Config) *Env {
	cluster := &ClusterEnv{Config: config}
	processes := &ProcessEnv{ClusterEnv: cluster}
	traffic := &TrafficEnv{ClusterEnv: cluster}
	return &Env{
		ClusterEnv: cluster,
		Processes:  processes,
		Traffic:    traffic,
		Faults:     &FaultEnv{ClusterEnv: cluster, Processes: processes, Traffic: traffic},
		Roles:      &RoleEnv{ClusterEnv: cluster},
		Changes:    &ChangeEnv{ClusterEnv: cluster},
	}
}

// ProcessEnv starts, ends and watches the processes of brokers.
type ProcessEnv struct {
	*ClusterEnv
	turn  sync.Mutex // held for each call to the setup; see inTurn
	exits exits

	// cluster.start, which runs alone, sets these.
	remote     map[string]remoteBroker // by name
	firstPings map[string]error        // of the remote brokers, by name
}

// FaultEnv is for a verb that acts on brokers and on the traffic at once, as a fault does that has to meet a send.
type FaultEnv struct {
	*ClusterEnv
	Processes *ProcessEnv
	Traffic   *TrafficEnv
}

// RoleEnv remembers which brokers the faults have found in each role.
type RoleEnv struct {
	*ClusterEnv
	mu      sync.Mutex
	victims map[role][][]string   // guarded by mu: the brokers that each fault found in a role, oldest first
	held    map[string][]heldRole // guarded by mu: the same by the id of the fault's record
}

// ChangeEnv tells what has changed in the cluster's metadata during the run from what had before.
type ChangeEnv struct {
	*ClusterEnv
	changes       changeBook
	mayHaveHealed func(node int32) bool // a fork before the run; nil: none has. cluster.start sets it.
}

// part is what a verb may take.
type part interface {
	*ClusterEnv | *ProcessEnv | *TrafficEnv | *FaultEnv | *Env
	Admin() (*client.Client, error)
}

// partOf gives a verb the part that its signature asks for.
func partOf[P part](env *Env) P {
	for _, one := range []any{env.ClusterEnv, env.Processes, env.Traffic, env.Faults} {
		if wanted, isWanted := one.(P); isWanted {
			return wanted
		}
	}
	return any(env).(P)
}

// withAdmin makes a verb of a function that works with the client that Admin gives at its start.
func withAdmin[P part, In, Out any](
	run func(context.Context, P, *client.Client, In) (Out, error),
) func(context.Context, P, In) (Out, error) {
	return func(ctx context.Context, env P, in In) (out Out, err error) {
		admin, err := env.Admin()
		if err != nil {
			return out, err
		}
		return run(ctx, env, admin, in)
	}
}

// Close ends the faults, the loads and Apache Kafka.
func (e *Env) Close() {
	e.closeResources()
	if e.epochs != nil {
		e.epochs.close()
		e.epochs = nil
	}
	e.Processes.undoFaults()
	e.Traffic.closeClients()
	e.closeAdmin()
}

// EnvironmentError is a failure of the machine or the start of the cluster, not
// of what the scenario tests.
type EnvironmentError struct{ Err error }

// Error implements error.
func (e *EnvironmentError) Error() string { return e.Err.Error() }

// Unwrap gives the cause.
func (e *EnvironmentError) Unwrap() error { return e.Err }

// poll repeats a look until it says done, fails for good, or ctx ends; then the
// last reason is told.
func poll(ctx context.Context, every time.Duration, look func() (done bool, waitingFor string, err error)) error {
	return sleep.Until(ctx, every, func() (string, error) {
		done, waitingFor, err := look()
		if done {
			return "", err
		}
		return cmp.Or(waitingFor, "it is not done"), err
	})
}

// late adds to an error that the time was up, if it was: on a busy machine such a failure
// proves nothing.
func late(ctx context.Context, err error) error {
	if ctx.Err() == nil {
		return err
	}
	return fmt.Errorf("%w: %w", err, ctx.Err())
}
