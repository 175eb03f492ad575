package verb

import (
	"context"
	"errors"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/setups"
)

// The runner sees no process of a cluster that it has attached to, and misses a quick restart in Kubernetes. There it
// goes by the registrations: each start of a broker of Ister gives it a new epoch. Of other systems it sees only
// whether their ports are still open.

const (
	// clusterLookMax bounds one look that the runner takes at the cluster for its own verdict.
	clusterLookMax = 10 * time.Second
	portLookMax    = time.Second
)

// remoteBroker is how a broker was when the cluster had started.
type remoteBroker struct {
	id    int64
	epoch int64 // 0: not known
}

// noteRemoteBrokers remembers the brokers that are up, where their processes cannot be watched.
func (e *ProcessEnv) noteRemoteBrokers(ctx context.Context) {
	_, isBorrowed := e.Cluster.(setups.Borrowed)
	_, isScheduled := setups.As[setups.Scheduled](e.Cluster)
	if !isBorrowed && !isScheduled {
		return
	}
	listed := registrations(ctx, e.ClusterEnv)
	e.firstPings = pingAll(ctx, e.ClusterEnv, e.running(), pingMax)
	e.remote = map[string]remoteBroker{}
	for _, b := range e.running() {
		id, _ := e.knownID(b.Name)
		if !listed[id].GetFenced() && !refusesConnections(ctx, b.Kafka) {
			e.remote[b.Name] = remoteBroker{id, listed[id].GetEpoch()}
		}
	}
}

// remoteExits compares those brokers with how they were.
func (e *ProcessEnv) remoteExits(ctx context.Context, command string) (found []Exit) {
	if len(e.remote) == 0 {
		return nil
	}
	listed := registrations(ctx, e.ClusterEnv)
	for _, b := range e.running() {
		e.exits.mu.Lock()
		wasTaken := e.exits.of(b.Name).wasTaken
		e.exits.mu.Unlock()
		before, wasUp := e.remote[b.Name]
		now := listed[before.id]
		isRemoved := listed != nil && now == nil
		switch {
		case !wasUp, isRemoved:
		case refusesConnections(ctx, b.Kafka):
			found = append(found, Exit{Broker: b.Name, What: "ended: nothing listens at " + b.Kafka, Command: command})
		case wasTaken:
		case before.epoch != 0 && now.GetEpoch() > before.epoch:
			found = append(found, Exit{Broker: b.Name, What: "at " + b.Kafka + " was restarted", Command: command})
		}
	}
	return found
}

// withoutUnregistered leaves out the brokers of Apache Kafka that its setup has stopped in order to remove them.
func withoutUnregistered(ctx context.Context, env *ClusterEnv, found []Exit) []Exit {
	if _, isForeign := setups.As[setups.Foreign](env.Cluster); !isForeign || len(found) == 0 {
		return found
	}
	listed := registrations(ctx, env)
	return slices.DeleteFunc(found, func(x Exit) bool {
		id, isKnown := env.knownID(x.Broker)
		return isKnown && listed != nil && listed[id] == nil
	})
}

// registrations are the brokers that the admin API lists, by node id. They are nil if it does not answer.
func registrations(ctx context.Context, env *ClusterEnv) map[int64]*adminv1.Broker {
	admin, err := env.Admin()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, clusterLookMax)
	defer cancel()
	response, err := admin.Brokers.ListBrokers(ctx, &adminv1.ListBrokersRequest{})
	if err != nil {
		return nil
	}
	listed := map[int64]*adminv1.Broker{}
	for _, b := range response.GetBrokers() {
		listed[int64(b.GetBrokerId())] = b
	}
	return listed
}

func refusesConnections(ctx context.Context, address string) bool {
	connection, err := (&net.Dialer{Timeout: portLookMax}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = connection.Close() // Nothing was written.
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}
