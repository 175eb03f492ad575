package dataplane

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/replica"
	"github.com/ister-mq/ister/broker/internal/segment"
)

// auditInterval is the time between two audits on a running node.
const auditInterval = 10 * time.Minute

// fingerprint is what the loops read of a replica. It must not change while the replica is idle.
type fingerprint struct {
	assigned                  *metadata.Partition
	settings                  *settings
	log                       *segment.Log
	role                      replica.Role
	start, end, highWatermark model.Offset
	bytes                     int64
	times                     segment.AppendTimes
}

// fingerprint is called under mu, for a replica that works.
func (l *local) fingerprint() fingerprint {
	return fingerprint{
		assigned: l.assigned, settings: l.settings.Load(), log: l.log, role: l.replica.Role(),
		start: l.log.LogStart(), end: l.log.LogEnd(), highWatermark: l.replica.HighWatermark(),
		bytes: l.log.Bytes(), times: l.log.AppendTimes(),
	}
}

// Audit makes a full pass over the metadata and the replicas, and compares it with what the plane has made of the
// changes alone. An error is a bug. A replica that it names is assigned and activated again. Audit leaves out a replica
// whose lock is taken, and does nothing while an image is being carried out.
func (p *Plane) Audit() error { return p.reconciler.audit() }

func (r *reconciler) audit() error {
	if !r.working.TryLock() {
		return nil
	}
	defer r.working.Unlock()
	p, im := r.plane, r.done
	if im == nil || p.ctx.Err() != nil {
		return nil
	}
	self, _ := p.control.Self()
	var found []error
	placed, epochs := 0, replica.EligibleEpochs(im)
	for t := range im.Topics.Values() {
		s := settingsOf(t.On(self))
		for _, state := range t.Partitions {
			if !model.HasNode(state.Replicas, self) {
				continue
			}
			placed++
			if l := p.local(state.ID); l == nil {
				found = append(found, fmt.Errorf("%s is placed here, and has no replica", state.ID))
			} else if fault := l.compareWith(state, s, epochs); fault != "" {
				found = append(found, fmt.Errorf("the replica of %s %s", state.ID, fault))
				r.revisit(l)
			}
		}
	}
	if held := p.all.len(); held != placed {
		found = append(found, fmt.Errorf("%d replicas are held, and %d are placed here", held, placed))
	}
	if listed, want := len(r.listDeleted()), len(im.DeletedOn(self)); listed != want {
		found = append(found, fmt.Errorf("%d deleted topics are to be reported, and the image has %d", listed, want))
	}
	if p.ctx.Err() != nil {
		return nil // The logs may have been closed under the audit.
	}
	return errors.Join(found...)
}

// compareWith says how a replica differs from what a full pass would make of it, and is empty if it does not.
func (l *local) compareWith(state *metadata.Partition, s *settings, epochs map[model.NodeID]model.NodeEpoch) string {
	if !l.mu.TryLock() {
		return ""
	}
	defer l.mu.Unlock()
	switch {
	case l.awaitsAssignment:
		return ""
	case l.assigned != state:
		return "has missed a change of its partition"
	case !reflect.DeepEqual(l.settings.Load(), s):
		return "has missed a change of its settings"
	case l.activity.Load() != stateIdle:
		return ""
	}
	var fault string
	switch work := l.pendingWork(); {
	case work != "":
		fault = "is idle although " + work
	case l.fingerprint() != l.idleAs:
		fault = fmt.Sprintf("has changed while it was idle, from %+v to %+v", l.idleAs, l.fingerprint())
	case !l.replica.KnowsEpochs(state.Replicas, epochs):
		fault = "has missed a change of a node"
	case l.replica.Role() == replica.RoleFollower && !l.lanes.copies(l, state.Leader):
		fault = "does not fetch from its leader"
	}
	if l.activity.Load() != stateIdle {
		return "" // A log that fails in the background activates its replica without the lock.
	}
	return fault
}
