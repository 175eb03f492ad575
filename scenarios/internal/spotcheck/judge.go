package spotcheck

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// clockSlack is how far the clocks of this machine and the brokers may be apart.
const clockSlack = time.Minute

// rules are the settings by which a topic removes records. A bound of -1 is none, or is not in force.
type rules struct {
	isKnown, compacts           bool
	retentionMS, retentionBytes int64
	minISR                      int // 0 if it is not known
}

// mayExpire reports that the log start offset may have passed a record by these rules. Retention by size leaves at
// least retention.bytes in the log. Compaction does not move the log start offset.
func (r rules) mayExpire(s sample, p *partition, now time.Time) bool {
	isOld := r.retentionMS >= 0 && now.Add(clockSlack).UnixMilli()-s.timestampMS >= r.retentionMS
	isCrowdedOut := r.retentionBytes == 0 || r.retentionBytes > 0 && p.bytes != nil && *p.bytes >= r.retentionBytes
	return r.isKnown && (isOld || isCrowdedOut)
}

func hasSizeBound(before, after rules) bool {
	return max(before.retentionBytes, after.retentionBytes) > 0
}

// tally is what has become of the samples of a partition.
type tally struct {
	unread                   []sample // by offset
	expired, missing, differ []sample // below the log start; in the log's range but not there; another record is there
	same, total              int
}

// allSamples are sorted by offset.
func (p *partition) allSamples() []sample {
	all := slices.Concat(p.samples, p.pinned)
	if p.last != nil {
		all = append(all, *p.last)
	}
	slices.SortFunc(all, func(a, b sample) int {
		return cmp.Or(cmp.Compare(a.offset, b.offset), cmp.Compare(a.checksum, b.checksum))
	})
	return slices.Compact(all)
}

// isSameAs compares a sample with the record that is at its offset now.
func (s sample) isSameAs(found sample) bool {
	return s.timestampMS == found.timestampMS && (s.isMark || s.checksum == found.checksum)
}

// tallyOf sorts out the samples that the partition's offsets already decide. Those beyond its end need no verdict of
// their own: the end has gone back.
func tallyOf(p *partition) *tally {
	all := p.allSamples()
	t := &tally{total: len(all), differ: slices.Clone(p.changed)}
	for _, s := range all {
		if s.offset < p.start {
			t.expired = append(t.expired, s)
		} else if s.offset < p.end {
			t.unread = append(t.unread, s)
		}
	}
	return t
}

// check takes the records of a fetch, which are all that the log has up to next. It returns the next offset to fetch.
func (t *tally) check(found []sample, next int64) int64 {
	for ; len(t.unread) > 0 && t.unread[0].offset < next; t.unread = t.unread[1:] {
		s := t.unread[0]
		at, isThere := slices.BinarySearchFunc(found, s, func(a, b sample) int { return cmp.Compare(a.offset, b.offset) })
		switch {
		case !isThere:
			t.missing = append(t.missing, s)
		case !s.isSameAs(found[at]):
			t.differ = append(t.differ, s)
		default:
			t.same++
		}
	}
	if len(t.unread) == 0 {
		return done
	}
	return t.unread[0].offset
}

// judge decides about one partition. A loss that was seen outranks whatever else could not be.
func judge(p *partition, t *tally, before, after rules, now time.Time) Result {
	r := Result{Topic: p.topic, Partition: p.number, Moved: p.isMoved, Sampled: t.total, Same: t.same}
	r.Outcome, r.Why = explain(p, t, before, after, now)
	code, _ := errors.AsType[*kerr.Error](p.err)
	isDenied := code == kerr.TopicAuthorizationFailed
	// A changed record stays changed. All else that counts against a partition may pass.
	r.isFinal = len(t.differ) > 0 || r.Outcome != Lost && (!r.Outcome.isDoubt() || p.err == nil || isDenied)
	return r
}

func explain(p *partition, t *tally, before, after rules, now time.Time) (Outcome, string) {
	compacts := before.compacts || after.compacts
	isLastGone := slices.ContainsFunc(t.missing, func(s sample) bool { return s.isLasting && s.offset == p.end-1 })
	// Kafka Streams deletes from its repartition topics what it has processed.
	wasToStay := func(s sample) bool {
		return !before.mayExpire(s, p, now) && !strings.HasSuffix(p.topic, "-repartition")
	}
	isUnexplained := func(s sample) bool { return wasToStay(s) && !after.mayExpire(s, p, now) }
	switch {
	case len(t.differ) > 0:
		return Lost, fmt.Sprintf("offset %d holds another record than before", t.differ[0].offset)
	case p.hasOffsets && p.end < p.highest:
		return Lost, fmt.Sprintf("its end offset went back from %d to %d", p.highest, p.end)
	case len(t.missing) > 0 && (after.isKnown && !compacts || isLastGone):
		return Lost, fmt.Sprintf("the record at offset %d is gone, and neither retention nor compaction explains that",
			t.missing[len(t.missing)-1].offset)
	case !p.isListed && p.highest == p.start && p.highest >= 0 && t.total == 0:
		return EndOnly, "its topic was empty, and was deleted"
	case p.err != nil && (p.isMoved || !p.isListed || t.total > 0):
		return Unknown, unreadable(p.err)
	case p.err != nil:
		return NotRead, unreadable(p.err)
	case !p.hasBaseline && p.isMoved:
		return Unknown, "it could not be read before it moved: " + unreadable(p.firstErr)
	case !p.hasBaseline && p.isNew:
		return EndOnly, "it was created during the proof"
	case !p.hasBaseline:
		return NotRead, unreadable(p.firstErr)
	case len(t.missing) > 0 && !compacts:
		return Unknown, fmt.Sprintf("the record at offset %d is gone; to tell whether compaction removed it, "+
			"this login needs the ACL DescribeConfigs", t.missing[0].offset)
	case slices.ContainsFunc(t.expired, isUnexplained) && !after.isKnown:
		return Unknown, fmt.Sprintf("its log now starts at %d; to tell whether retention explains that, "+
			"this login needs the ACL DescribeConfigs", p.start)
	case slices.ContainsFunc(t.expired, isUnexplained) && hasSizeBound(before, after) && p.bytes == nil:
		return Unknown, fmt.Sprintf("its log now starts at %d; to tell whether retention.bytes explains that, "+
			"its leader has to tell the log's size, for which this login needs the ACL Describe on the cluster", p.start)
	case slices.ContainsFunc(t.expired, isUnexplained):
		return Unknown, fmt.Sprintf("its log now starts at %d, which retention does not explain: "+
			"somebody deleted records, or they are lost", p.start)
	case slices.ContainsFunc(t.expired, wasToStay) && before.isKnown:
		return Unknown, fmt.Sprintf("its log now starts at %d, and its retention was shortened during the proof; "+
			"if that is meant, leave the topic out of --compare", p.start)
	case p.fellTo != nil && p.witness.offset < p.start:
		return Unknown, fmt.Sprintf("its end offset went back to %d for a time, and the record that would show a loss "+
			"has expired since", *p.fellTo)
	case t.same == 0 && t.total > 0:
		return EndOnly, "retention or compaction has removed all samples"
	}
	return Same, ""
}

func unreadable(err error) string {
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return "this login lacks the ACL Read on the topic; grant it, or name only the other topics with --compare"
	}
	return fmt.Sprint(err)
}
