package adminapi

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/verify"
)

const (
	// verifyFor is how long one request goes on to the next partitions.
	verifyFor = 5 * time.Second
	// Partitions are compared together up to so many of them, and so many bytes.
	verifiedTogether = 512
	verifiedBytes    = 64 << 20
	// storedBytesMin is what a partition in the remote store counts for at least, since each takes requests.
	storedBytesMin = 1 << 20
)

// Comparison is a partition to be compared from an offset on, and what was found.
type Comparison struct {
	Partition model.Partition
	From      model.Offset
	Result    verify.Result
	Stale     bool // it changed all the time, so that nothing is known
	Gone      bool // it was deleted meanwhile
	// StoredFrom is From for the records in the remote store, and Stored the result; nil: none are left to read.
	StoredFrom model.Offset
	Stored     *verify.Stored
}

// rest is where the comparison of a long log goes on, unless it has ended. The replicas and the remote store are each
// gone through at their own pace.
func (c Comparison) rest(topic string) (at checkpoint, hasMore bool) {
	at = checkpoint{topic, c.Partition.Index, max(c.From, c.Result.To), c.StoredFrom}
	hasMore = c.Result.More && !c.Stale
	switch {
	case c.Stored == nil:
	case c.Stored.More:
		at.stored, hasMore = c.Stored.To, true
	default:
		at.stored = math.MaxInt64 // It was read to its end, or cannot be read.
	}
	return at, hasMore && !c.Gone
}

// checkpoint is where a comparison goes on.
type checkpoint struct {
	topic  string
	index  int32
	offset model.Offset
	stored model.Offset // the offset in the remote store
}

func (c checkpoint) String() string {
	if c.stored == 0 {
		return fmt.Sprintf("%s %d %d", c.topic, c.index, c.offset)
	}
	return fmt.Sprintf("%s %d %d %d", c.topic, c.index, c.offset, c.stored)
}

func readCheckpoint(text string) (c checkpoint, err error) {
	if text == "" {
		return c, nil
	}
	n, _ := fmt.Sscanf(text, "%s %d %d %d", &c.topic, &c.index, &c.offset, &c.stored)
	if n < 3 || c.index < 0 || c.offset < 0 || c.stored < 0 {
		return c, invalid("after", text, "what next was in the response before")
	}
	return c, nil
}

// VerifyReplicas compares replicas until its time is over.
func (s operationsService) VerifyReplicas(ctx context.Context, request *adminv1.VerifyReplicasRequest) (*adminv1.VerifyReplicasResponse, error) {
	at, err := readCheckpoint(request.GetAfter())
	if err != nil {
		return nil, err
	}
	only := "" // a topic's full name
	if request.GetTopic() != "" {
		t, err := s.topic(request.GetTopic())
		if err != nil {
			return nil, err
		}
		only = t.Name.String()
	}
	out := &adminv1.VerifyReplicasResponse{}
	sizes := s.backend.World().Bytes
	for started := s.now(); s.now().Sub(started) < verifyFor && ctx.Err() == nil; {
		im := s.backend.Image()
		comparisons, next := nextComparisons(im, only, at, sizes)
		if len(comparisons) == 0 {
			if only == "" {
				s.verifyStore(ctx, out)
				s.verifyMetadata(ctx, out)
			}
			return out, ctx.Err()
		}
		s.backend.Verify(ctx, comparisons)
		for _, c := range comparisons {
			t := im.Topics.Get(c.Partition.Topic)
			if !c.Gone {
				out.Partitions = append(out.Partitions, partitionCheck(t, c))
			}
			if rest, hasMore := c.rest(t.Name.String()); hasMore {
				next = rest
				break // It is the last one, unless its size was not known.
			}
		}
		at = next
	}
	out.Next = at.String()
	return out, ctx.Err()
}

// nextComparisons are partitions from a checkpoint on, and the checkpoint behind them. A long log
// comes last, since it may have to be gone on with.
func nextComparisons(im *metadata.Image, only string, at checkpoint, sizes map[model.Partition]int64) (out []Comparison, next checkpoint) {
	var bytes int64
	for _, t := range im.SortedTopics() {
		name := t.Name.String()
		if only != "" && name != only || name < at.topic {
			continue
		}
		for _, p := range t.Partitions {
			if name == at.topic && p.ID.Index < at.index {
				continue
			}
			c := Comparison{Partition: p.ID}
			if name == at.topic && p.ID.Index == at.index {
				c.From, c.StoredFrom = at.offset, at.stored
			}
			out = append(out, c)
			next = checkpoint{name, p.ID.Index + 1, 0, 0}
			if stored := storedBytes(im, p.ID); stored > 0 {
				bytes += max(stored, storedBytesMin)
			}
			if bytes += sizes[p.ID]; bytes >= verifiedBytes || len(out) == verifiedTogether {
				return out, next
			}
		}
	}
	return out, next
}

func partitionCheck(t *metadata.Topic, c Comparison) *adminv1.PartitionCheck {
	r := c.Result
	out := &adminv1.PartitionCheck{
		Topic: t.Name.String(), Partition: c.Partition.Index, LeaderId: int32(r.Leader), FromOffset: int64(r.From), ToOffset: int64(r.To),
		Bytes: r.Bytes, ByKey: r.ByKey, Agreeing: ids(r.Agree),
	}
	object := refusal.OfPartition(t.Name, c.Partition.Index)
	problem := func(p verify.Problem) {
		severity := placement.SeverityError
		if !p.Known() {
			severity = placement.SeverityWarning
		}
		out.Problems = append(out.Problems, &adminv1.ReplicaProblem{
			NodeId: int32(p.Node), Unknown: !p.Known(), FromOffset: int64(p.From), ToOffset: int64(p.To),
			Finding: finding(*new(refusal.Findings).Add(severity, p.Code, object, p.Message, p.Remedy)),
		})
	}
	if c.Stored != nil {
		if c.Stored.From < c.Stored.To {
			out.Stored = &adminv1.StoredRange{
				FromOffset: int64(c.Stored.From), ToOffset: int64(c.Stored.To), Bytes: c.Stored.Bytes,
			}
		}
		for _, p := range c.Stored.Problems {
			problem(p)
		}
	}
	if c.Stale {
		out.Agreeing, out.ToOffset = nil, out.FromOffset
		problem(verify.Problem{Code: refusal.StaleRevision, Node: r.Leader, Message: "records were deleted or compacted faster than they could be compared", Remedy: "verify the topic again"})
		return out
	}
	for _, p := range r.Problems {
		problem(p)
	}
	return out
}
