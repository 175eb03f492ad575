package histories

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The twin of a partition is a plain list of the records that were read from it. Every read API has to answer as that
// list does, whether the partition is plain, tiered, restored or a standby.

// checkReadAPIs asks every read API of a partition some questions.
func (h *history) checkReadAPIs(p partition, c contents) {
	questions := []func(partition, contents) error{
		h.askOutside, h.askInside, h.askInTransaction, h.askInRack, h.askByTime, h.askMaxTimestamp, h.askEpochs,
	}
	for _, question := range questions {
		var wrong error
		if problem := h.within(readBound, func() string {
			if wrong = question(p, c); wrong == nil {
				return ""
			}
			again, err := h.readAll(p)
			if err == nil && again.isSame(c) && errors.As(wrong, new(wrongAnswer)) {
				h.failf(p.site, "twin-equal", "%v with the offsets %d to %d: %v", p, c.start, c.end, wrong)
			}
			if err == nil {
				c = again
			}
			return wrong.Error()
		}); problem != "" {
			h.failf(p.site, "twin-equal", "%v gives no right answer for %v: %s", p, readBound, problem)
		}
	}
}

// wrongAnswer is an answer that the twin would not give. Other errors may pass.
type wrongAnswer struct{ error }

func wrongf(format string, args ...any) error { return wrongAnswer{fmt.Errorf(format, args...)} }

func (h *history) askOutside(p partition, c contents) error {
	if c.start == 0 {
		return nil
	}
	err := h.fetch(p.from(c.start-1), &contents{})
	if err == nil {
		return wrongf("a fetch before the earliest offset is answered")
	}
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return nil
	}
	return err
}

func (h *history) askInside(p partition, c contents) error {
	return h.askFrom(p, c, pick(h, c.committed))
}

// askInTransaction begins to read at some record of a transaction, or at a marker.
func (h *history) askInTransaction(p partition, c contents) error {
	return h.askFrom(p, c, pick(h, xslices.Filter(c.all, func(r *kgo.Record) bool { return r.Attrs.IsTransactional() })))
}

// askFrom fetches once from the offset of a record on, unless that is nil.
func (h *history) askFrom(p partition, c contents, first *kgo.Record) error {
	if first == nil {
		return nil
	}
	var got contents
	reader := p.from(first.Offset)
	if err := h.fetch(reader, &got); err != nil {
		return err
	}
	if reader.at == first.Offset {
		return errors.New("a fetch brings no record")
	}
	isAsked := func(r *kgo.Record) bool { return first.Offset <= r.Offset && r.Offset < min(reader.at, c.end) }
	isSame := func(a, b *kgo.Record) bool { return h.entryOf(a) == h.entryOf(b) && a.Timestamp.Equal(b.Timestamp) }
	have, want := xslices.Filter(got.committed, isAsked), xslices.Filter(c.committed, isAsked)
	if !slices.EqualFunc(have, want, isSame) {
		return wrongf("a fetch at offset %d gives %v, expected %v",
			first.Offset, xslices.Map(have, h.entryOf), xslices.Map(want, h.entryOf))
	}
	return nil
}

// askInRack reads as a consumer with client.rack does. It leaves out compacted topics, whose replicas differ.
func (h *history) askInRack(p partition, c contents) error {
	first, rack := pick(h, c.committed), pick(h, p.site.racks)
	if first == nil || rack == "" || p.topic.wasCompacted {
		return nil
	}
	var got contents
	reader := p.from(first.Offset)
	reader.rack = rack
	err := h.fetch(reader, &got)
	if err == nil && reader.follower != nil {
		err = h.fetch(reader, &got)
	}
	if err == nil && reader.at == first.Offset {
		err = fmt.Errorf("a fetch in rack %s at offset %d brings no record", rack, first.Offset)
	}
	if err == nil {
		h.judgeFetch(reader, first.Offset, got.committed)
	}
	return err
}

// askByTime allows a marker as the answer, as Kafka gives one, and the record behind it too.
func (h *history) askByTime(p partition, c contents) error {
	some := pick(h, c.committed)
	if some == nil {
		return nil
	}
	isLate := func(r *kgo.Record) bool { return !r.Timestamp.Before(some.Timestamp) }
	first := c.all[slices.IndexFunc(c.all, func(r *kgo.Record) bool { return isLate(r) && !r.Attrs.IsControl() })]
	got, err := h.listOffset(p.leader(), p, some.Timestamp.UnixMilli(), false)
	isFit := func(r *kgo.Record) bool { return r.Offset == got && got <= first.Offset && isLate(r) }
	if err == nil && !slices.ContainsFunc(c.all, isFit) {
		return wrongf("a search for the time of offset %d gives offset %d, expected %d", some.Offset, got, first.Offset)
	}
	return err
}

func (h *history) askMaxTimestamp(p partition, c contents) error {
	data := slices.DeleteFunc(slices.Clone(c.all), func(r *kgo.Record) bool { return r.Attrs.IsControl() })
	if len(data) == 0 {
		return nil
	}
	want := slices.MaxFunc(data, func(a, b *kgo.Record) int { return a.Timestamp.Compare(b.Timestamp) })
	got, err := h.listOffset(p.leader(), p, maxTimestamp, false)
	isFit := func(r *kgo.Record) bool { return r.Offset == got && !r.Timestamp.Before(want.Timestamp) }
	if err == nil && !slices.ContainsFunc(c.all, isFit) {
		return wrongf("the largest timestamp is said to be at offset %d, expected %d", got, want.Offset)
	}
	return err
}

// askEpochs asks where each leader epoch of the records ends. A consumer that is told too little believes that the log
// was truncated, and one that is told too much misses a truncation.
func (h *history) askEpochs(p partition, c contents) error {
	for i, r := range c.all {
		most := c.end
		if i+1 < len(c.all) {
			next := c.all[i+1]
			if next.LeaderEpoch == r.LeaderEpoch {
				continue
			}
			if next.LeaderEpoch < r.LeaderEpoch {
				return wrongf("the leader epoch goes from %d back to %d at offset %d",
					r.LeaderEpoch, next.LeaderEpoch, next.Offset)
			}
			most = next.Offset
		}
		asked := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		asked.Partition, asked.LeaderEpoch = p.index, r.LeaderEpoch
		request := kmsg.NewPtrOffsetForLeaderEpochRequest()
		request.ReplicaID, request.Topics = -1, []kmsg.OffsetForLeaderEpochRequestTopic{{
			Topic: p.topic.name.Kafka(), Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{asked},
		}}
		response, err := askLeader[*kmsg.OffsetForLeaderEpochResponse](h, p, request)
		if err != nil {
			return err
		}
		got := response.Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
			return err
		}
		// The leader's own epoch ends where its log does, as in Kafka, and a standby copies while clients are still.
		// Once those records are committed, the caller sees that the twin is out of date, and asks again.
		if got.EndOffset > c.end {
			h.awaitLatest(p, got.EndOffset)
		}
		if got.LeaderEpoch != r.LeaderEpoch || got.EndOffset <= r.Offset || got.EndOffset > most {
			return wrongf("OffsetForLeaderEpoch(%d) gives epoch %d and offset %d, expected an offset from %d to %d",
				r.LeaderEpoch, got.LeaderEpoch, got.EndOffset, r.Offset+1, most)
		}
	}
	return nil
}

// awaitLatest fails unless the latest offset of a partition reaches the end that its leader has given for an epoch.
func (h *history) awaitLatest(p partition, end int64) {
	if problem := h.within(readBound, func() string {
		if got, err := h.listOffset(p.leader(), p, latest, false); err != nil || got < end {
			return fmt.Sprintf("%d (error: %v)", got, err)
		}
		return ""
	}); problem != "" {
		h.failf(p.site, "twin-equal", "OffsetForLeaderEpoch gives offset %d for %v, whose latest offset after %v is %s",
			end, p, readBound, problem)
	}
}
