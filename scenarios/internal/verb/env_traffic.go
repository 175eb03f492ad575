package verb

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/setups/apachekafka"
)

// TrafficEnv has the clients that write and read during a run.
type TrafficEnv struct {
	*ClusterEnv
	Timetable Timetable

	apache   *apachekafka.Cluster // nil until kafka.start
	removers removers

	mu        sync.Mutex
	inKafka   map[string]load.Bootstrap // guarded by mu: of the loads whose clients use apache, by id
	loads     []*load.Load              // guarded by mu, in order of their start
	armed     []*load.Load              // guarded by mu: released when the next disturbance begins
	deletions int                       // guarded by mu: the steps that have deleted topics
	streams   map[string]*load.Stream   // guarded by mu, by id
	groups    []*load.Group             // guarded by mu, in order of their start
	transfers []*load.Transfers         // guarded by mu, in order of their start
	shapes    map[string]load.Shape     // guarded by mu: of the traffic of mirrors, by topic
}

// BeginDisturbance records that the step disturbs the cluster from now on, and lets the loads go on that wait for
// that. It returns when every running load has a record under way. A kill may take less time than lies between two
// records, and would otherwise meet a send only by chance. The handle is the recorder's.
func (e *TrafficEnv) BeginDisturbance(ctx context.Context, use, detail string) (handle int, err error) {
	handle = e.Recorder.BeginDisturbance(stepOf(ctx), use, detail)
	e.mu.Lock()
	armed, loads := e.armed, slices.Clone(e.loads)
	e.armed = nil
	e.mu.Unlock()
	for _, l := range armed {
		err = errors.Join(err, l.Release(ctx))
	}
	for _, l := range loads {
		err = errors.Join(err, l.SendNow(ctx))
	}
	return handle, err
}

// OweSends has the loads send another record to each partition that a step was aimed at, even if they stop at once.
func (e *TrafficEnv) OweSends(aim Aim) {
	for _, l := range e.allLoads() {
		for _, slot := range aim.Partitions {
			l.Owe(slot)
		}
	}
}

func (e *TrafficEnv) addLoad(l *load.Load) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.loads = append(e.loads, l)
}

// closeClients ends the clients, and then the Apache Kafka that some of them use.
func (e *TrafficEnv) closeClients() {
	e.mu.Lock()
	loads, groups, transfers := e.loads, e.groups, e.transfers
	e.loads, e.groups, e.transfers = nil, nil, nil
	e.mu.Unlock()
	for _, g := range groups {
		g.Close()
	}
	for _, t := range transfers {
		t.Close()
	}
	for _, l := range loads {
		l.Close()
	}
	if e.apache != nil {
		e.apache.Close()
	}
}
