package histories

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// readBound is how long a partition of a healthy cluster may refuse writes or reads, and a standby may lag.
const readBound = 30 * time.Second

// checkAll brings every site to health, and compares all that can be read with the model.
func (h *history) checkAll() {
	h.stage.Sayf("operator: checks")
	for _, s := range h.sites {
		h.endOutages(s) // A standby is healthy only once its source is back.
	}
	for _, s := range h.sites {
		h.settle(s)
		h.auditReplicas(s)
	}
	h.hushed(func() {
		done := map[*topic]bool{}
		for _, s := range h.sites {
			for _, t := range s.topics {
				h.checkTopic(s, t, done)
			}
			h.checkGroups(s)
			h.checkHealthIsTrue(s)
		}
	})
	h.stage.Count("checks", 1)
}

// auditReplicas has each broker compare its replicas with a full pass over its metadata.
func (h *history) auditReplicas(s *site) {
	for _, m := range s.up() {
		if n := m.Node(); n != nil {
			if err := n.AuditReplicas(); err != nil {
				h.failf(s, "no-change-missed", "on broker %d: %v", m.id, err)
			}
		}
	}
}

// checkTopic checks a topic after its source.
func (h *history) checkTopic(s *site, t *topic, done map[*topic]bool) {
	if done[t] {
		return
	}
	done[t] = true
	if source := t.source(); source != nil && slices.Contains(h.sites, t.follows.site) {
		h.checkTopic(t.follows.site, source, done)
		h.waitForStandby(s, t)
	}
	for _, p := range s.partitions() {
		if p.topic == t {
			h.checkPartition(p)
		}
	}
	t.isUnknown = false
	h.checkQueue(s, t)
	h.checkSchemas(s, t)
	h.coverage.cross(t.touched)
}

// waitForStandby waits until a standby has what its source has.
func (h *history) waitForStandby(s *site, t *topic) {
	source := t.source()
	if source == nil || t.follows.isDetached || t.follows.isHeldBack {
		return
	}
	h.copyFromSource(t)
	isHeld := false
	for _, original := range t.follows.site.partitions() {
		if original.topic != source {
			continue
		}
		p, from, due := partition{s, t, original.index}, original.log(), int64(0)
		for e := range p.log().claims {
			if from.claims[e] == required && e.offset >= from.start {
				due = max(due, e.offset+1)
			}
		}
		if lacks := h.within(readBound, func() string {
			end, err := h.listOffset(p.leader(), p, latest, false)
			if err != nil || end < due {
				return fmt.Sprintf("ends at offset %d (error: %v), and its source at %d", end, err, due)
			}
			return ""
		}); lacks != "" {
			if isHeld = h.isHeldForSchemas(s, t); isHeld {
				break
			}
			h.failf(s, "health-true", "the cluster is healthy, but after %v the standby %v %s", readBound, p, lacks)
		}
	}
	if !isHeld {
		h.requireSource(t)
	}
}

// isHeldForSchemas reports that a standby copies no further, since a schema id of its source means another schema here.
func (h *history) isHeldForSchemas(s *site, t *topic) bool {
	return strings.Contains(h.admin(s, "topics", "standby", t.name.String()).stdout, "the next records are not copied")
}

func (h *history) checkPartition(p partition) {
	var c contents
	isWritten := false
	if problem := h.within(readBound, func() string {
		var err error
		if !isWritten {
			err = h.write(p, 1, 0)
			if err != nil && !errors.Is(err, kerr.InvalidRecord) { // The topic may validate by a schema.
				return "takes no write: " + err.Error()
			}
			if err := h.repeatEachProducer(p); err != nil {
				return "takes no batch again: " + err.Error()
			}
			isWritten = true
		}
		if c, err = h.readAll(p); err != nil {
			return "cannot be read: " + err.Error()
		}
		return ""
	}); problem != "" {
		h.failf(p.site, "health-true", "the cluster is healthy, but for %v %v %s", readBound, p, problem)
	}
	h.reconcile(p.site) // Retention has had time to work.
	h.judgeRecords(p, c)
	h.checkReadAPIs(p, c)
}

// judgeRecords compares a partition's contents with its model. Afterwards the model owes exactly what was read.
func (h *history) judgeRecords(p partition, c contents) {
	l, s := p.log(), p.site
	if c.start < l.start {
		h.failf(s, "deleted-gone", "%v begins at offset %d, after a client was told %d", p, c.start, l.start)
	}
	if c.end < l.end {
		h.failf(s, "offsets-monotone", "%v ends at offset %d, after a client was told %d", p, c.end, l.end)
	}
	seen := map[*entry]bool{}
	for _, r := range c.committed {
		seen[h.judgeRecord(p, r)] = true
	}
	h.judgeMarkers(p, c)
	for _, e := range l.ever {
		switch {
		case seen[e]:
			l.claims[e] = required
		case l.claims[e] == required && (!p.topic.wasCompacted || !h.isCompactedAway(p, e, seen)):
			h.failf(s, "acked-kept", "%v lacks %v, and has the offsets %d to %d", p, e, c.start, c.end)
		case e.offset == unknownOffset:
		case e.offset < c.start, !p.topic.wasCompacted && (e.offset < c.end || p.topic.follows == nil):
			delete(l.claims, e)
		}
		isOriginal := e.transaction != nil && !p.topic.wasStandby && copyOf(e, p.topic) == ""
		if seen[e] && isOriginal && e.markedBefore == 0 {
			e.markedBefore = c.end
		}
		if !seen[e] && e.transaction != nil {
			h.judgeHidden(p, e, c)
		}
	}
	l.start, l.end = c.start, c.end
	h.stage.Count("records compared", len(c.committed))
}

// judgeRecord judges one record that a reader of committed records has got, and returns its model.
func (h *history) judgeRecord(p partition, r *kgo.Record) *entry {
	l, s, e := p.log(), p.site, h.entryOf(r)
	switch {
	case e == nil || string(r.Key) != e.key || !bytes.Equal(r.Value, e.value) || (r.Value == nil) != (e.value == nil):
		h.failf(s, "only-written", "%v has at offset %d a record that nobody wrote", p, r.Offset)
	case e.offset != unknownOffset && e.offset != r.Offset:
		h.failf(s, "written-once", "%v has %v at offset %d", p, e, r.Offset)
	case l.claims[e] != 0, e.isUncommitted():
	case p.topic.isUnknown:
		l.add(e, released)
	case slices.Contains(l.ever, e):
		h.failf(s, "deleted-gone", "%v has %v again, which was gone", p, e)
	case e.mayStrayTo == p.topic.name:
		l.add(e, released)
	default:
		h.failf(s, "only-written", "%v has %v, which is held back, filtered or another log's", p, e)
	}
	if e.transaction != nil {
		h.judgeVisible(p, e)
	}
	e.offset = r.Offset
	if l.claims[e] == pending {
		l.claims[e] = required
	}
	return e
}

// isCompactedAway reports whether compaction may have taken a record. It fails for a key that has outlived its tombstone.
func (h *history) isCompactedAway(p partition, e *entry, seen map[*entry]bool) bool {
	if p.log().mayBeOverwritten(e) {
		return true
	}
	isKeptValue := func(other *entry) bool { return seen[other] && other.value != nil }
	older, isThere := xslices.Find(p.log().othersOfKey(e), isKeptValue)
	if isThere && e.value == nil {
		h.failf(p.site, "deleted-gone", "%v has %v, and not its tombstone, %v", p, older, e)
	}
	return e.value == nil
}

// judgeMarkers fails if an old client, which shows control records as records, gets one from a log that no transaction
// has touched.
func (h *history) judgeMarkers(p partition, c contents) {
	marker, isThere := xslices.Find(c.all, func(r *kgo.Record) bool { return r.Attrs.IsControl() })
	leader := p.leader()
	if !isThere || leader == nil || p.topic.touched[transactions] || p.topic.isUnknown {
		return
	}
	old := h.newClient([]string{leader.Config().BrokerAddr}, append(p.site.login, kgo.MaxVersions(kversion.V2_0_0()))...)
	defer old.Close()
	var got contents
	err := h.fetchFrom(old, p.from(marker.Offset), &got)
	if err == nil && slices.ContainsFunc(got.all, func(r *kgo.Record) bool { return r.Attrs.IsControl() }) {
		h.failf(p.site, "only-written", "%v has a control record at offset %d, and no transactions", p, marker.Offset)
	}
}

// checkGroups holds the positions of groups, and their lag.
func (h *history) checkGroups(s *site) {
	judged := slices.Clone(groups)
	if h.has(members) {
		judged = append(judged, membersGroup)
	}
	if h.has(transactions) {
		h.checkTransactionalOffsets(s)
		judged = append(judged, transfersGroup)
	}
	for _, group := range judged {
		var said adminv1.Group
		o := h.admin(s, "groups", "describe", group, "--output", "json")
		if o.isUncertain() {
			h.failf(s, "health-true", "the cluster is healthy, but group %s cannot be described: %s",
				group, oneLine(o.stderr))
		}
		o.decode(&said)
		for _, p := range s.partitions() {
			position, _ := xslices.Find(said.GetPositions(), func(at *adminv1.GroupPosition) bool {
				return at.GetTopic() == p.topic.name.String() && at.GetPartition() == p.index
			})
			l, at := p.log(), int64(unknownOffset)
			if position.GetCommitted() != nil {
				at = position.GetCommitted().GetValue()
			}
			if least, has := l.positions[group]; has && at < least {
				h.failf(s, "positions-monotone", "group %s is at offset %d of %v, and was at %d", group, at, p, least)
			}
			if p.topic.follows == nil {
				l.positions[group] = at
			}
			if lag, kept := position.GetLag().GetValue(), position.GetLogEnd().GetValue()-l.start; lag > max(kept, 0) {
				h.failf(s, "lag-true", "group %s has a lag of %d in %v, which has %d offsets", group, lag, p, kept)
			}
		}
	}
}

// checkSchemas fails if the id in a record has come to mean another schema.
func (h *history) checkSchemas(s *site, t *topic) {
	if t.follows != nil || t.isWarned || s.areSchemasLost {
		return
	}
	used := map[string]*schema{}
	for _, l := range t.logs {
		for e, c := range l.claims {
			if c == required && e.schema != nil {
				used[e.schema.field] = e.schema
			}
		}
	}
	for _, field := range slices.Sorted(maps.Keys(used)) {
		o := h.admin(s, "schemas", "get", "--id", fmt.Sprint(used[field].id))
		if o.isDone() && !strings.Contains(o.stdout, `"`+field+`"`) {
			h.failf(s, "meaning-kept", "records of %v have the field %s, and their schema id %d now means %s",
				t.name, field, used[field].id, oneLine(o.stdout))
		}
	}
}
