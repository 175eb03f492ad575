package kafkaops

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// rewriteAfter is how long a write may stay unseen before it is sent again.
	rewriteAfter = time.Second
	// lagMax is the age from which a write that one read has shown, and a later one lacks, counts as taken away. Until
	// then the later read may have come from a broker that lags.
	lagMax = 2 * time.Second
)

// write is a value that this call has sent, with any outcome. It is nil for a deletion.
type write struct {
	value *string
	at    time.Time
	// isSeen says that a read has shown it since.
	isSeen bool
	// failure is the error of the request, if that may pass.
	failure error
}

// change is a config to write, with the setting that the journal needs first.
type change struct {
	setting
	value *string
	// isRestore: the setting leaves the journal once the value is written.
	isRestore bool
	// isVoid: a restore that has nothing to write, since the topic is gone or is another one.
	isVoid bool
	// isLoss: the value was there, and somebody has taken it away.
	isLoss bool
}

// want is a config as a move needs it. For a list, value has only the entries that are needed.
type want struct {
	configKey
	value string
}

// throttleOf bounds a copy as kafka-reassign-partitions.sh does: each replica that may be the source as a leader, and
// each new one as a follower. A broker that is down gets its rate when it is back.
func throttleOf(v *View, m Move, rate int64) (wants []want) {
	if len(adding(m)) == 0 {
		return nil
	}
	for _, id := range slices.Concat(m.From, adding(m)) {
		list := leaderReplicas
		if !slices.Contains(m.From, id) {
			list = followerReplicas
		}
		wants = append(wants, want{configKey{resource{Topic: m.Topic}, list}, fmt.Sprintf("%d:%d", m.Index, id)})
		if v.isDown(id) {
			continue
		}
		for _, name := range []string{leaderRate, followerRate} {
			wants = append(wants, want{configKey{brokerResource(id), name}, strconv.FormatInt(rate, 10)})
		}
	}
	return wants
}

// wantsOf are all configs that the moves and the call need, each once.
func wantsOf(v *View, m *memory, moves []Move) (wants []want) {
	at := map[configKey]int{}
	for _, id := range m.cordons {
		if !m.isEnding() && !v.isDown(id) {
			wants = append(wants, want{configKey{brokerResource(id), cordonedDirs}, everything})
		}
	}
	for _, move := range moves {
		for _, w := range throttleOf(v, move, m.rate) {
			i, isThere := at[w.configKey]
			switch {
			case !isThere:
				at[w.configKey], wants = len(wants), append(wants, w)
			case w.isList():
				wants[i].value += "," + w.value
			}
		}
	}
	return wants
}

// value is nil for a config that the resource itself does not have.
func (f facts) value(key configKey) (value *string, isKnown bool) {
	own, isKnown := f.configs[key.resource]
	if text, isSet := own[key.Name]; isSet {
		value = &text
	}
	return value, isKnown
}

func (m *memory) setting(key configKey) (setting, bool) {
	return xslices.Find(m.settings, func(s setting) bool { return s.configKey == key })
}

// isInPlace needs both the read and our last write to have what is wanted: the read may be older than that write.
func (m *memory) isInPlace(w want, now *string) bool {
	if s, isOurs := m.setting(w.configKey); isOurs && s.isLowered(now, w.value) {
		return true
	}
	last, hasWritten := m.writes[w.configKey]
	return w.covers(now, w.value) && (!hasWritten || w.covers(last.value, w.value))
}

// throttleState is how the throttle of one move stands.
type throttleState struct {
	// isMissing says that a read has shown a part of it gone. An earlier rate of ours is still a throttle.
	isMissing bool
	// pending is why it is not known to be as wanted, and refused why it never will be.
	pending, refused *cause
}

func inspectThrottle(f facts, m *memory, move Move) (state throttleState) {
	var hasFailed bool
	for _, w := range throttleOf(f.View, move, m.rate) {
		now, isKnown := f.value(w.configKey)
		if !isKnown {
			state.pending = f.causeOfUnread(w.resource)
			continue
		}
		if m.isInPlace(w, now) {
			continue
		}
		if err := m.refused[w.configKey]; err != nil {
			state.refused = causeOf(w.resource.String(), err)
		}
		s, _ := m.setting(w.configKey)
		isEarlierRate := !w.isList() && now != nil && slices.Contains(s.Ours, *now)
		state.isMissing = state.isMissing || !isEarlierRate && !w.covers(now, w.value)
		if failure := m.writes[w.configKey].failure; failure != nil {
			state.pending = causeOf(w.resource.String(), failure)
			hasFailed = true
		} else if !hasFailed {
			state.pending = lastingCause(reasonConflict, w.resource.String(), "its "+w.Name+" does not stay as it is set",
				"pause what manages that config, such as a topic operator, and repeat the command")
		}
	}
	return state
}

func (f facts) causeOfUnread(on resource) *cause {
	if err := f.unread[on]; err != nil {
		return causeOf(on.String(), err)
	}
	return lastingCause(reasonUnreachable, on.String(), "it is down",
		"start it, and then repeat the command or run `ister kafka cancel`")
}

// reconcile lists the configs to write, so that the moves are throttled and nothing else is. isWaiting says that a call
// that ends should ask again, since a resource has not answered.
func reconcile(f facts, m *memory, moves []Move) (changes []change, isWaiting bool) {
	isWanted := map[configKey]bool{}
	for _, w := range wantsOf(f.View, m, moves) {
		isWanted[w.configKey] = true
		if c, isDue := changeFor(f, m, w); isDue {
			changes = append(changes, c)
		}
	}
	for _, s := range m.settings {
		// A rate alone throttles nothing, so it stays until the end. A list is cut at once, since Kafka counts the
		// ordinary replication of a listed partition towards the throttle.
		isDue := !isWanted[s.configKey] && (s.isList() || m.isEnding())
		if !isDue || m.unrestorable[s.configKey] != nil {
			continue
		}
		now, isKnown := f.value(s.configKey)
		if !isKnown {
			isWaiting = isWaiting || m.isEnding() && isTransientError(f.unread[s.resource]) && f.now.Sub(m.endingSince) < grace
			continue
		}
		if m.mayHaveCrossed(f, s) {
			isWaiting = isWaiting || m.isEnding()
			continue
		}
		c := change{setting: s, isRestore: true}
		id, exists := f.TopicIDs[s.Topic]
		if f.isAnotherTopic(s.Topic, s.TopicID) {
			c.setting = s.onAnotherTopic(id, now)
		}
		// The former value is written even if the read shows it: the read may be older than our change.
		c.value, c.isVoid = c.restored(now), s.isList() && (!exists || len(c.Ours) == 0)
		changes = append(changes, c)
	}
	return changes, isWaiting
}

// mayHaveCrossed reports that our last write may have reached a new topic of the same name, and that the read may be
// too old to show it.
func (m *memory) mayHaveCrossed(f facts, s setting) bool {
	return f.isAnotherTopic(s.Topic, s.TopicID) && f.now.Sub(m.writes[s.configKey].at) < lagMax
}

// changeFor is the write that gives a config what is wanted, if one is due.
func changeFor(f facts, m *memory, w want) (c change, isDue bool) {
	now, isKnown := f.value(w.configKey)
	if !isKnown || m.refused[w.configKey] != nil {
		return c, false
	}
	s, isOurs := m.setting(w.configKey)
	isInPlace := m.isInPlace(w, now)
	if isInPlace && (!isOurs || !w.isList()) {
		return c, false
	}
	last, hasWritten := m.writes[w.configKey]
	if !isOurs {
		s = setting{configKey: w.configKey, Former: now}
		// A broker that lags still shows what we have taken back. Taken for the user's, that would stay for ever.
		if before, isRestored := m.restored[w.configKey]; isRestored && f.now.Sub(last.at) < grace {
			s = before
		}
	}
	if m.mayHaveCrossed(f, s) {
		return c, false
	}
	id := f.TopicIDs[w.Topic]
	if f.isAnotherTopic(w.Topic, s.TopicID) {
		s, last = s.onAnotherTopic(id, now), write{}
	}
	s.TopicID = id
	value, s := s.with(now, w.value)
	if isInPlace && isSameSet(entries(now), entries(&value)) {
		return c, false
	}
	age := f.now.Sub(last.at)
	if hasWritten && isSameValue(last.value, &value) && !last.isSeen && age < rewriteAfter {
		return c, false
	}
	isLoss := last.isSeen && age >= lagMax && w.covers(last.value, w.value) && !isInPlace
	return change{setting: s, value: &value, isLoss: isLoss}, true
}
