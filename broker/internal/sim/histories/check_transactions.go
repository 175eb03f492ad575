package histories

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// transaction is the model of one. Its records are pending until it is known to be committed.
type transaction struct {
	number int
	site   *site
	id     string
	// isOpen says that it has records, and that its producer is still at it.
	isOpen  bool
	outcome transactionOutcome
	// parts are its records, each with the log that it was sent to.
	parts []transactionPart
	// isVisible is what was seen of it in each copy: see copyOf.
	isVisible map[string]bool
}

type transactionPart struct {
	log   *log
	entry *entry
}

type transactionOutcome int

const (
	// uncommitted is a transaction whose producer has not asked to commit it, or that was found to be aborted.
	uncommitted transactionOutcome = iota
	// inDoubt is one whose producer has asked, and was not told that it is committed.
	inDoubt
	committed
)

func (x *transaction) add(p partition, e *entry) {
	e.transaction, e.lineage = x, p.topic.lineage
	x.parts = append(x.parts, transactionPart{p.log(), e})
}

// commit has the logs owe the transaction's records.
func (x *transaction) commit() {
	x.outcome = committed
	for _, part := range x.parts {
		if part.log.claims[part.entry] == pending {
			part.log.claims[part.entry] = required
		}
	}
}

// isUncommitted reports a record that no reader of committed records may get.
func (e *entry) isUncommitted() bool {
	return e.transaction != nil && e.transaction.outcome == uncommitted
}

// copyOf names the backups by which a record has come into a topic. It is empty for the topic that it was sent to.
// A backup shows one moment, so a transaction is whole in all topics with the same name of a copy.
func copyOf(e *entry, t *topic) string { return strings.TrimPrefix(t.lineage, e.lineage) }

// judgeVisible is for a record of a transaction that a reader of committed records has got.
func (h *history) judgeVisible(p partition, e *entry) {
	x := e.transaction
	isVisible, isKnown := x.isVisible[copyOf(e, p.topic)]
	switch {
	case isKnown && !isVisible:
		h.failf(p.site, "transactions-whole", "%v has %v, and other records of its transaction are missing", p, e)
	case x.outcome == uncommitted:
		h.failf(p.site, "only-written", "%v has %v, whose transaction was not committed", p, e)
	case x.outcome == inDoubt:
		x.commit()
	}
	x.isVisible[copyOf(e, p.topic)] = true
}

// judgeHidden is for a record of a transaction that was missing when a partition was read to its end.
func (h *history) judgeHidden(p partition, e *entry, c contents) {
	t := p.topic
	// A standby copies each partition at its own pace.
	if t.wasStandby || t.isUnknown || e.wasReleased || e.offset < c.start {
		return
	}
	if t.wasCompacted && (e.value == nil || p.log().mayBeOverwritten(e)) {
		return
	}
	x, name := e.transaction, copyOf(e, t)
	if x.isVisible[name] {
		h.failf(p.site, "transactions-whole", "%v lacks %v, and other records of its transaction were read", p, e)
	}
	x.isVisible[name] = false
	if name == "" && x.outcome == inDoubt {
		x.outcome = uncommitted
	}
}

// checkTransactionalOffsets waits until no offset of a transaction is pending, and fails for one that counts although
// its transaction was not committed. checkGroups finds those that are missing.
func (h *history) checkTransactionalOffsets(s *site) {
	request := kmsg.NewPtrOffsetFetchRequest()
	request.RequireStable = true
	request.Groups = []kmsg.OffsetFetchRequestGroup{{Group: transfersGroup, MemberEpoch: -1}}
	if problem := h.within(readBound, func() string {
		app := h.connect(s) // An older client may still try a coordinator whose machine is gone.
		defer app.client.Close()
		response, err := ask[*kmsg.OffsetFetchResponse](h, app.client, request)
		if err == nil {
			err = h.judgeTransactionalOffsets(s, response.Groups[0])
		}
		if err != nil {
			return err.Error()
		}
		return ""
	}); problem != "" {
		h.failf(s, "health-true", "the cluster is healthy, but for %v group %s has no stable offsets: %s",
			readBound, transfersGroup, problem)
	}
}

func (h *history) judgeTransactionalOffsets(s *site, group kmsg.OffsetFetchResponseGroup) error {
	for _, t := range group.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("partition %d of %s: %w", p.Partition, t.Topic, err)
			}
			if p.Metadata == nil {
				continue
			}
			number, err := strconv.Atoi(*p.Metadata)
			if err == nil && h.traffic.transactions[number].outcome == uncommitted {
				h.failf(s, "transactions-whole", "group %s is at offset %d of %s-%d by a transaction that was aborted",
					transfersGroup, p.Offset, t.Topic, p.Partition)
			}
		}
	}
	return kerr.ErrorForCode(group.ErrorCode)
}

// loseDecisions is for a site whose transaction coordinators lose records. A transaction that was committed may
// not have all its markers yet.
func (h *history) loseDecisions(s *site) {
	for _, t := range s.topics {
		t.release(func(e *entry) bool { return e.transaction != nil && e.markedBefore == 0 })
	}
	h.forgetPositions(s, transfersGroup)
}
