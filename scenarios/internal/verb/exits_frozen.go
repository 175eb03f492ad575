package verb

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
)

// A broker counts as frozen when so many pings in a row have timed out. One is not enough, since the runner itself may
// have been stopped during it.
const (
	silentPings = 2
	pingMax     = 5 * time.Second
)

// silentBrokers lists the brokers that run without a fault, and answer nothing.
func (e *ProcessEnv) silentBrokers(ctx context.Context) (found []Exit) {
	silent := xslices.Filter(soundBrokers(e.ClusterEnv), func(b setups.Broker) bool { return !isTimeout(e.firstPings[b.Name]) })
	for range silentPings {
		answers := pingAll(ctx, e.ClusterEnv, silent, pingMax)
		silent = slices.DeleteFunc(silent, func(b setups.Broker) bool { return !isTimeout(answers[b.Name]) })
	}
	if len(silent) == 0 || ctx.Err() != nil {
		return nil
	}
	if e.remote != nil { // The machine of a removed broker may be gone.
		listed := registrations(ctx, e.ClusterEnv)
		silent = slices.DeleteFunc(silent, func(b setups.Broker) bool {
			id, isKnown := e.knownID(b.Name)
			return isKnown && listed != nil && listed[id] == nil
		})
	}
	e.exits.mu.Lock()
	defer e.exits.mu.Unlock()
	for _, b := range silent {
		what := fmt.Sprintf("stopped answering: it was silent for %s at the end", silentPings*pingMax)
		found = append(found, Exit{Broker: b.Name, What: what, Command: e.exits.signaller(b.Name)})
	}
	return found
}

// lookForStopped notes brokers that a signal has stopped, before a verb hides that by ending them. It sends no ping,
// which would delay the verb.
func (e *ProcessEnv) lookForStopped(names []string) {
	// No fault freezes or thaws a broker under this lock, and each is listed for as long as it holds one frozen.
	e.faults.freezing.Lock()
	stopped := xslices.Filter(soundBrokers(e.ClusterEnv), func(b setups.Broker) bool {
		// Stopped holds for a process that has ended too, but that has no start time.
		return slices.Contains(names, b.Name) && b.PID != 0 && platform.Stopped(b.PID) && platform.StartTime(b.PID) != ""
	})
	e.faults.freezing.Unlock()
	e.exits.mu.Lock()
	defer e.exits.mu.Unlock()
	for _, b := range stopped {
		e.exits.found = append(e.exits.found, &Exit{Broker: b.Name, What: "was frozen", Command: e.exits.signaller(b.Name)})
	}
}

// soundBrokers lists the brokers that run without a fault.
func soundBrokers(env *ClusterEnv) []setups.Broker {
	return xslices.Filter(env.running(), func(b setups.Broker) bool { return !env.faults.has(b.Name, faultKinds...) })
}

// pingAll pings brokers side by side, and returns each result by name.
func pingAll(ctx context.Context, env *ClusterEnv, brokers []setups.Broker, within time.Duration) map[string]error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	errs := make([]error, len(brokers))
	var pings sync.WaitGroup
	for i, b := range brokers {
		pings.Go(func() { errs[i] = ping(ctx, env, b) })
	}
	pings.Wait()
	answers := map[string]error{}
	for i, b := range brokers {
		answers[b.Name] = errs[i]
	}
	return answers
}

// ping sends a broker a request that needs neither a quorum nor a disk.
func ping(ctx context.Context, env *ClusterEnv, b setups.Broker) error {
	if b.Admin != "" && !env.kafkaOnly() {
		admin, err := env.AdminOf(b.Name)
		if err != nil {
			return err
		}
		defer admin.Close()
		_, err = admin.NodeInfo(ctx)
		return err
	}
	only := env.bootstrap()
	only.Addresses = []string{b.Kafka}
	kafka, err := kgo.NewClient(append(only.Options(), kgo.ClientID("ister-scenario"))...)
	if err != nil {
		return err
	}
	defer kafka.Close()
	_, err = kafka.SeedBrokers()[0].Request(ctx, kmsg.NewPtrApiVersionsRequest())
	return err
}

// isTimeout tells silence from a refusal, which is a sign of life or of an exit.
func isTimeout(err error) bool {
	cause, ok := errors.AsType[net.Error](err)
	return ok && cause.Timeout() || errors.Is(err, context.DeadlineExceeded)
}
