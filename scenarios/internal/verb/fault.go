package verb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
)

type faultOutputs struct {
	Broker string `json:"broker" doc:"name of the broker, or comma-separated names"`
	Fault  int64  `json:"fault" doc:"an id with which a later step can undo just this fault"`
}

type undoInputs struct {
	Broker string `json:"broker" doc:"name or role of one broker or several; default: every one that has the fault"`
	Fault  int64  `json:"fault" min:"0" doc:"the output fault of an earlier step, to undo only that fault; default: all of that kind"`
}

type undoOutputs struct {
	Brokers  []string `json:"brokers" doc:"names of the brokers that had the fault"`
	Count    int64    `json:"count" doc:"how many"`
	LastedMS float64  `json:"lasted_ms" doc:"how long the longest lasted"`
}

// undoNote is the note of every verb with undoOutputs.
const undoNote = "{brokers}, lasted ms {lasted_ms}"

// kind is what hinders a broker, until it is undone.
type kind string

const (
	faultCut         kind = "network.cut_off"
	faultSlow        kind = "network.slow"
	faultDisk        kind = "disk.fill"
	faultSlowDisk    kind = "disk.slow"
	faultPause       kind = "broker.pause"
	faultSlowBroker  kind = "broker.slow"
	faultConnections kind = "connections.fill"
	faultSlowStore   kind = "store.slow"
)

var faultKinds = []kind{
	faultCut, faultSlow, faultDisk, faultSlowDisk, faultPause, faultSlowBroker, faultConnections, faultSlowStore,
}

// fault is one that lasts on one broker. It keeps what it did, so that it can stay when another one ends.
type fault struct {
	kind     kind
	broker   string
	number   int64 // shared by the faults of one step
	recorded int   // its disturbance in the history, which tells it from every other
	since    time.Time

	cuts       []setups.Cut // of faultCut
	link       setups.Link  // of faultSlow and faultSlowStore
	leaveBytes int64        // of faultDisk
	stop       func()       // ends the kinds that this process itself keeps up

	syncDelay  time.Duration // of faultSlowDisk
	hasDelayed func() bool   // of faultSlowDisk: a sync has met it
}

// faults are those that last, so that they can be undone and their brokers be
// left alone.
type faults struct {
	mu     sync.Mutex
	lasts  []fault // guarded by mu, oldest first
	number int64   // guarded by mu: of the latest step

	// freezing is held for each freezing and thawing, and is taken before mu.
	freezing sync.Mutex
	frozen   map[string]int // guarded by freezing: how many faultSlowBroker hold a broker frozen now
}

// has reports whether a broker has a fault of one of the kinds.
func (f *faults) has(broker string, kinds ...kind) bool {
	return broker != "" && len(f.of(broker, kinds...)) > 0
}

// isolates reports whether a broker is frozen, or hears nothing of any other.
func (f *faults) isolates(broker string) bool {
	whole := setups.Cut{Broker: broker, Direction: setups.Both}
	return slices.ContainsFunc(f.of(broker, faultPause, faultCut), func(x fault) bool {
		return x.kind == faultPause || slices.Contains(x.cuts, whole)
	})
}

// of lists the faults of the kinds, of one broker or ("") of all.
func (f *faults) of(broker string, kinds ...kind) []fault {
	f.mu.Lock()
	defer f.mu.Unlock()
	return xslices.Filter(f.lasts, func(x fault) bool {
		return slices.Contains(kinds, x.kind) && (broker == "" || broker == x.broker)
	})
}

// besides is of without one fault.
func (f *faults) besides(one fault, broker string, kinds ...kind) []fault {
	return xslices.Filter(f.of(broker, kinds...), func(x fault) bool { return x.recorded != one.recorded })
}

func (f *faults) nextNumber() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.number++
	return f.number
}

// inflict does a fault and records that it lasts. What fails may have been done in part, so it counts as lasting.
func (e *FaultEnv) inflict(ctx context.Context, f fault, detail string, do func() error) error {
	var err error
	f.recorded, err = e.Traffic.BeginDisturbance(ctx, string(f.kind), strings.TrimSpace(f.broker+" "+detail))
	return errors.Join(err, e.Processes.hitInTurn(ctx, func() error {
		f.since = time.Now()
		e.faults.mu.Lock()
		e.faults.lasts = append(e.faults.lasts, f)
		e.faults.mu.Unlock()
		return do()
	}))
}

// onEachBroker gives every broker of an input a fault of one number. hit completes the fault and inflicts it.
func onEachBroker(env *ClusterEnv, k kind, input string, hit func(f fault) error) (faultOutputs, error) {
	names, err := env.brokersNamed(input)
	if err != nil {
		return faultOutputs{}, err
	}
	out := faultOutputs{Broker: input, Fault: env.faults.nextNumber()}
	for _, name := range names {
		if err := hit(fault{kind: k, broker: name, number: out.Fault}); err != nil {
			return out, err
		}
	}
	return out, nil
}

// means reports whether a fault is one of those that are to end. Healing a broker also ends cuts of others from it.
func (in undoInputs) means(f fault) bool {
	if in.Fault != 0 {
		return f.number == in.Fault
	}
	names := splitBrokers(in.Broker)
	isPeer := len(f.cuts) == 1 && slices.Contains(names, f.cuts[0].Peer)
	return len(names) == 0 || slices.Contains(names, f.broker) || isPeer
}

// undo is the verb that ends faults of some kinds. It tries all of them; one that
// cannot be ended goes on, and is tried again by the next.
func undo(kinds ...kind) func(context.Context, *ProcessEnv, undoInputs) (undoOutputs, error) {
	return func(ctx context.Context, env *ProcessEnv, in undoInputs) (undoOutputs, error) {
		out := undoOutputs{Brokers: []string{}}
		if in.Broker != "" {
			if _, err := env.brokersNamed(in.Broker); err != nil {
				return out, err
			}
		}
		var errs []error
		for _, f := range xslices.Filter(env.faults.of("", kinds...), in.means) {
			if err := env.end(ctx, f); err != nil {
				errs = append(errs, fmt.Errorf("end %s of %s: %w", f.kind, f.broker, err))
				continue
			}
			out.LastedMS = max(out.LastedMS, since(f.since))
			if !slices.Contains(out.Brokers, f.broker) {
				out.Brokers = append(out.Brokers, f.broker)
			}
		}
		out.Count = int64(len(out.Brokers))
		return out, errors.Join(errs...)
	}
}

// end undoes one fault, and leaves every other as it is. The list changes within the turn, so that it always tells the
// next one who has the turn what the setup is doing.
func (e *ProcessEnv) end(ctx context.Context, f fault) error {
	return e.inTurn(ctx, func() (err error) {
		switch f.kind {
		case faultCut, faultSlow:
			err = endOnNetwork(ctx, e.ClusterEnv, f)
		case faultDisk:
			err = endOnDisk(ctx, e.ClusterEnv, f)
		case faultSlowDisk:
			err = endSlowDisk(e.ClusterEnv, f)
		case faultPause:
			err = endPause(e.ClusterEnv, f)
		case faultSlowStore, faultSlowBroker, faultConnections:
			f.stop()
		}
		if err != nil {
			return err
		}
		e.Recorder.EndDisturbance(f.recorded)
		e.faults.mu.Lock()
		defer e.faults.mu.Unlock()
		e.faults.lasts = slices.DeleteFunc(e.faults.lasts, func(x fault) bool { return x.recorded == f.recorded })
		return nil
	})
}

// undoMax bounds the undoing of faults at the end of a run.
const undoMax = 20 * time.Second

// undoFaults ends every fault that still lasts: brokers that are frozen or cut
// off do not end in order.
func (e *ProcessEnv) undoFaults() {
	ctx, cancel := context.WithTimeout(context.Background(), undoMax)
	defer cancel()
	for _, f := range e.faults.of("", faultKinds...) {
		if err := e.end(ctx, f); err != nil && e.Say != nil {
			e.Say(fmt.Sprintf("%s of %s was not undone: %v", f.kind, f.broker, err))
		}
	}
}

// ableTo is the cluster's faults, when it has the one that is meant.
func ableTo(env *ClusterEnv, f setups.Fault) (setups.Faults, error) {
	able, ok := env.Cluster.(setups.Faults)
	if !ok || !slices.Contains(able.Can(), f) {
		return nil, &EnvironmentError{fmt.Errorf("this cluster was started without what %s needs: give the scenario `cluster: {links: true}` or `disk: 384MiB`, or use another setup", f)}
	}
	return able, nil
}
