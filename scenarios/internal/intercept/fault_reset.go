package intercept

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/effect"
)

// ForgetOffsets puts a consumer's auto.offset.reset to the test, as a restart before a partition's first commit does.
// At the start of a test both ends of a partition are the same, so the setting shows no effect there.
const ForgetOffsets Kind = "offset-fetch-no-offset"

// pileUpFor is how long inputs pile up for a copy that is about to find no offsets. Its heartbeats may wait meanwhile,
// so this is well below the shortest session timeout.
const pileUpFor = 1500 * time.Millisecond

var resets = []Row{{
	Kind: ForgetOffsets, Doc: "after an expulsion, OffsetFetch finds no offsets; SIGKILL unless the copy skips to the end",
	API: kmsg.OffsetFetch.Name(), Moment: After, Action: Kill, Effect: true, Class: effect.Crash,
	rank: 6, cost: 3 * rebalanceCost, awaits: awaitsDelivery, run: (*injection).forgetOffsets,
	need: need{"the program commits no offsets, or never asks for the end of a partition", mayStartAtLatest, hasInput},
}}

// mayStartAtLatest is also true of a client that lists both ends of a partition, as kafka-go and sarama do.
func mayStartAtLatest(e *Endpoint) bool {
	t := e.proxy.traits
	return needCommit.seen(e) && (t.StartsAtLatest() || t.asksLatest && needGroup.seen(e))
}

// forgetOffsets lets a copy choose its position as if its partitions had no commit yet. If it chooses the end, it goes
// on from there, and the verdict shows what that costs. From the start it would repeat what a partition without a
// commit cannot have, so it dies before it can fetch or commit from there.
func (in *injection) forgetOffsets(ctx context.Context) error {
	p := in.proxy
	if !read(p, func() bool { return p.anyCopy(needGroup.seen) }) {
		in.miss("the program begins at the latest offset, and is in no group from which it could be expelled")
		return nil
	}
	err := in.hideOffsets(ctx)
	in.outcome.IsMoot = in.outcome.Hit && len(in.outcome.Skipped) == 0 && p.Traits().StartsAtLatest()
	return err
}

func (in *injection) hideOffsets(ctx context.Context) error {
	p := in.proxy
	// Guarded by proxy.mu.
	var (
		isVictim  = func(*Endpoint) bool { return false }
		forgetful *Endpoint
		ends      = map[Partition]int64{} // as it was told first
	)
	offsets := in.trap(After, func(x *exchange) bool {
		if forgetful == nil && x.key() == kmsg.OffsetFetch && isVictim(x.copy()) {
			forgetful = x.copy()
		}
		if x.copy() != forgetful {
			return false
		}
		noteEnds(x, ends)
		return x.key() == kmsg.OffsetFetch
	})
	positions := in.trap(Before, func(x *exchange) bool { return x.copy() == forgetful && len(positionsIn(x)) > 0 })

	expulsion, err := in.nested(ctx, (*injection).expel, in.fault, in.deadline, func(hit *Endpoint) {
		p.update(func() {
			older, assignedAt := slices.Clone(p.endpoints), hit.assignedAt
			// Its process may exit at the expulsion. What it asks before its next assignment decides no position.
			isVictim = func(e *Endpoint) bool {
				return (e == hit || !slices.Contains(older, e)) && e.assignedAt.After(assignedAt) && len(e.assigned()) > 0
			}
		})
	})
	expulsion.Kind = in.fault.Kind
	in.outcome = expulsion
	if err != nil || !expulsion.Hit {
		return err
	}
	c := offsets.next(ctx, time.Now().Add(defaultWithin))
	if c == nil {
		in.outcome.Partial, in.outcome.Detail = true, expulsion.Detail+", but no OffsetFetch request followed"
		return nil
	}
	e := c.copy()
	forget := func(c *catch) decision {
		p.update(func() { dropOffsets(c.response.(*kmsg.OffsetFetchResponse), 0) })
		return decision{edited: true}
	}
	_ = sleep.For(ctx, pileUpFor) // Inject reports the end of ctx.
	c.decide(forget(c))
	defer offsets.decideAll(forget)() // A client may ask for each partition by itself.

	living, cancel := during(ctx, e)
	defer cancel()
	where, deadline := nowhere, time.Now().Add(defaultWithin)
	for where == nowhere {
		// All that was caught stays held, and is dropped with the copy.
		if c = positions.next(living, deadline); c == nil {
			break
		}
		where = read(p, func() beginning { return beginningIn(c.exchange, ends) })
	}
	p.update(func() { p.traits.beganAtEnd = p.traits.beganAtEnd || where == atEnd })
	delivered := read(p, func() map[Partition]int64 { return maps.Clone(p.delivered) }) // It grows once the copy goes on.
	skipped := func() []Span { return skippedBy(e, delivered, ends) }
	if where != atEnd || len(read(p, skipped)) == 0 {
		in.hit(e, expulsion.Spans, "%s found no committed offset, began %s, and was killed", e.name, where)
		return in.kill(ctx, e)
	}
	positions.close()
	// Each leader tells the ends of its own partitions, and some of them may be still to come.
	p.awaitFor(living, unseenFor, func() bool {
		return !slices.ContainsFunc(e.assigned(), func(at Partition) bool { return ends[at] <= 0 })
	})
	spans := read(p, skipped)
	in.hit(e, spans, "%s found no committed offset, began at the end, and skipped %s", e.name, describeSpans(spans))
	in.outcome.Skipped = spans
	return nil
}

// skippedBy returns the records of a copy's partitions between what was delivered and the ends. It runs under proxy.mu.
func skippedBy(e *Endpoint, delivered, ends map[Partition]int64) (skipped []Span) {
	for _, at := range e.assigned() {
		if from := delivered[at]; from < ends[at] {
			skipped = append(skipped, Span{Partition: at, From: from, To: ends[at]})
		}
	}
	return skipped
}

// beginning is where a consumer begins without a committed offset.
type beginning string

const (
	nowhere beginning = "nowhere"
	atStart beginning = "at the start"
	atEnd   beginning = "at the end"
)

// beginningIn returns nowhere for a request that may be left over from the former assignment. It runs under proxy.mu.
func beginningIn(x *exchange, ends map[Partition]int64) beginning {
	for at, offset := range positionsIn(x) {
		switch end := ends[at]; {
		case end > 0 && offset >= end:
			return atEnd
		case x.key() == kmsg.Fetch && (end > 0 || offset == 0):
			return atStart
		}
	}
	return nowhere
}

// noteEnds adds the ends of partitions that a ListOffsets response gives.
func noteEnds(x *exchange, ends map[Partition]int64) {
	const latest = -1
	response, isList := x.response.(*kmsg.ListOffsetsResponse)
	if !isList {
		return
	}
	asked := map[Partition]bool{}
	for _, t := range x.request.(*kmsg.ListOffsetsRequest).Topics {
		for _, part := range t.Partitions {
			asked[Partition{t.Topic, part.Partition}] = part.Timestamp == latest
		}
	}
	for _, t := range response.Topics {
		for _, part := range t.Partitions {
			if at := (Partition{t.Topic, part.Partition}); asked[at] && ends[at] <= 0 {
				ends[at] = part.Offset
			}
		}
	}
}

// positionsIn returns the offsets from which a request fetches a copy's assigned partitions, or which it commits. It
// runs under proxy.mu.
func positionsIn(x *exchange) map[Partition]int64 {
	e, positions := x.copy(), map[Partition]int64{}
	switch r := x.request.(type) {
	case *kmsg.FetchRequest:
		assigned := e.assigned()
		for _, t := range r.Topics {
			for _, part := range t.Partitions {
				if at := (Partition{e.proxy.topic(t.Topic, t.TopicID), part.Partition}); slices.Contains(assigned, at) {
					positions[at] = part.FetchOffset
				}
			}
		}
	case *kmsg.OffsetCommitRequest, *kmsg.TxnOffsetCommitRequest:
		for _, s := range x.spans {
			positions[s.Partition] = s.To
		}
	}
	return positions
}
