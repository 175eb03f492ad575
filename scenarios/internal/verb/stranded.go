package verb

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// strandedWithin bounds the questions of Stranded.
const strandedWithin = 15 * time.Second

// Stranded is a partition that cannot serve however long it is waited for, since none of its replicas can.
type Stranded struct {
	Topic     string
	Partition int
	// IsWiped says that steps have deleted the data of every replica. Otherwise some are on brokers that do not run.
	IsWiped bool
}

// String says in one clause why the partition cannot serve.
func (s Stranded) String() string {
	if s.IsWiped {
		return fmt.Sprintf("every replica of %s/%d was on a broker that a step has wiped", s.Topic, s.Partition)
	}
	return fmt.Sprintf("no broker runs that has a replica of %s/%d", s.Topic, s.Partition)
}

// noteWiped remembers the node id of a broker whose data is deleted.
func (e *ClusterEnv) noteWiped(name string) {
	id, isKnown := e.knownID(name)
	if !isKnown {
		return // It was never a member, and so had no replica.
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.wiped = append(e.wiped, id)
}

// Stranded finds such a partition among some topics, as far as the cluster tells where their replicas are.
func (e *ClusterEnv) Stranded(ctx context.Context, topics []string) (Stranded, bool) {
	var down []int64
	for _, b := range e.Cluster.Brokers() {
		if id, isKnown := e.knownID(b.Name); isKnown && !b.Running {
			down = append(down, id)
		}
	}
	e.mu.Lock()
	wiped := slices.Clone(e.wiped)
	e.mu.Unlock()
	if len(down)+len(wiped) == 0 {
		return Stranded{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, strandedWithin)
	defer cancel()
	for _, topic := range topics {
		layout, _ := layoutOf(ctx, e, topic) // Without an answer nothing is known to be stranded.
		for i, p := range layout.partitions {
			// A wiped broker may have come back under its node id, and have copied the partition again.
			hasLeader := p.leader > 0 && !slices.Contains(down, p.leader)
			isWiped := func(id int64) bool { return slices.Contains(wiped, id) }
			canServe := func(id int64) bool { return !isWiped(id) && !slices.Contains(down, id) }
			if len(p.replicas) > 0 && !hasLeader && !slices.ContainsFunc(p.replicas, canServe) {
				return Stranded{topic, i, len(slices.DeleteFunc(p.replicas, isWiped)) == 0}, true
			}
		}
	}
	return Stranded{}, false
}

// knownID is the node id that a broker has or last had, if a step has learned it.
func (e *ClusterEnv) knownID(name string) (int64, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if id, isKnown := e.nodeIDs[name]; isKnown {
		return id, true
	}
	id, isKnown := e.formerIDs[name]
	return id, isKnown
}
