package kafkaops

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// configure writes configs, after the journal has what they were. A resource that fails does not hold up the others.
func (r *run) configure(ctx context.Context, f facts, changes []change) error {
	before := r.settings
	for _, c := range changes {
		r.forget(func(s setting) bool { return s.configKey == c.configKey })
		r.settings = append(r.settings, c.setting)
	}
	if err := r.save(ctx); err != nil {
		return err
	}
	if lost, isLost := xslices.Find(changes, func(c change) bool { return c.isLoss }); isLost {
		r.losses++
		r.warn(reasonConflict, lost.resource.String(), "somebody has taken its "+lost.Name+" away, and it was set again",
			"pause what manages throttles, such as a topic operator, while partitions move")
	}
	var failure error
	for _, group := range inRequests(changes) {
		values := map[string]*string{}
		_, hasWritten := r.writes[group[0].configKey]
		for _, c := range group {
			if c.isVoid {
				delete(r.writes, c.configKey)
				continue
			}
			values[c.Name] = c.value
			r.writes[c.configKey] = write{value: c.value, at: time.Now()}
		}
		err := r.kafka.configure(ctx, group[0].resource, values)
		if isTransientError(err) {
			failure = cmp.Or(failure, err)
			for name := range values {
				key := configKey{group[0].resource, name}
				failed := r.writes[key]
				failed.failure = err
				r.writes[key] = failed
			}
			continue
		}
		for _, c := range group {
			wasKnown := slices.ContainsFunc(before, func(s setting) bool { return s.configKey == c.configKey })
			now, _ := f.value(c.configKey)
			switch {
			case c.isRestore && err != nil && !hasWritten && isSameValue(now, c.value):
				r.settle(c, nil) // The journal had a step that Kafka never took.
			case c.isRestore:
				r.settle(c, err)
			case err != nil:
				r.noteRefusal(c, err, wasKnown)
			}
		}
	}
	return failure
}

// inRequests groups the changes that go into one request. Kafka takes or refuses a request as a whole, so a cordon and
// a restore do not share one with a throttle.
func inRequests(changes []change) (groups [][]change) {
	for _, c := range changes {
		at := slices.IndexFunc(groups, func(group []change) bool {
			first := group[0]
			isCordon := first.Name == cordonedDirs || c.Name == cordonedDirs
			return first.resource == c.resource && first.isRestore == c.isRestore && !isCordon
		})
		if at < 0 {
			at, groups = len(groups), append(groups, nil)
		}
		groups[at] = append(groups[at], c)
	}
	return groups
}

// noteRefusal goes on without a config that Kafka will not set. Moves that need it are given up by the next round.
func (r *run) noteRefusal(c change, err error, wasKnown bool) {
	r.refused[c.configKey] = err
	if !wasKnown { // No earlier write can have changed it, so there is nothing to put back.
		r.forget(func(s setting) bool { return s.configKey == c.configKey })
		delete(r.writes, c.configKey)
	}
	if c.Name == cordonedDirs {
		r.warn("NODE_STATE_CONFLICT", c.resource.String(), "it is emptied without a cordon: "+causeOf("", err).Message,
			withoutCordon)
	}
}

// settle takes a setting out of the journal once it is put back, or once Kafka has said that it never will be. Only one
// that a user with more ACLs could put back stays.
func (r *run) settle(c change, refusal error) {
	switch {
	case client.IsReason(refusal, reasonDenied):
		r.unrestorable[c.configKey] = refusal
		return
	case refusal != nil:
		why := causeOf(c.resource.String(), refusal)
		r.refused[c.configKey] = refusal
		r.found.add(SeverityError, why.Code, why.Object, "it keeps our "+c.Name+": "+why.Message,
			"once Kafka allows it, run `"+c.command(c.value)+"`")
	}
	c.Former = c.value
	r.restored[c.configKey] = c.setting
	r.forget(func(s setting) bool { return s.configKey == c.configKey })
}

// forget leaves settings as they are now.
func (r *run) forget(isChosen func(setting) bool) {
	r.settings = slices.DeleteFunc(slices.Clone(r.settings), isChosen)
}
