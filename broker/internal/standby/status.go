package standby

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/adminapi"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// statusTimeout bounds StandbyStatus. Admin clients wait five seconds for an answer.
const statusTimeout = 3500 * time.Millisecond

// probe is what the source says of one partition when it is asked.
type probe struct {
	// err is why the source did not report its end offset. The other fields are then zero.
	err error
	end model.Offset
	// stable is end unless a transaction is known to be open.
	stable model.Offset
	// kept is the first offset that the source keeps by its settings, where that lies before the standby's log start.
	kept *model.Offset
}

// StandbyStatus implements adminapi.Standbys. It asks the source directly, so that the status is right even if copying
// is stuck. The standby's offsets are read before the source's, so that the lag is never underestimated.
func (s *Standbys) StandbyStatus(ctx context.Context, t *metadata.Topic) adminapi.StandbyStatus {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var reports []report
	var gathered sync.WaitGroup
	gathered.Go(func() { reports = s.gather(ctx, t) })
	var found layout
	from, err := s.open(t.Follows)
	if err == nil {
		defer from.close()
		found, err = lookUp(ctx, from, t.Follows.ID)
	}
	gathered.Wait()
	if err == nil && areOthers(knownID(t, reports), found.id) {
		err = errReplaced
	}
	for i := len(reports); err == nil && i < len(found.leaders); i++ {
		reports = append(reports, report{
			Partition: int32(i), End: new(model.Offset), Problem: "the standby does not have this partition yet",
		})
	}
	probes := make([]probe, len(reports))
	byLeader := map[model.NodeID][]int32{}
	for i := range probes {
		if leader := found.leaderOf(int32(i)); err == nil && leader != model.NoNode {
			byLeader[leader] = append(byLeader[leader], int32(i))
		} else {
			probes[i].err = cmp.Or(err, error(errNoLeader))
		}
	}
	var asked sync.WaitGroup
	for leader, partitions := range byLeader {
		p := prober{from: from, id: found.id, leader: leader, reports: reports, probes: probes}
		asked.Go(func() { p.run(ctx, t, partitions) })
	}
	asked.Wait()
	return statusOf(reports, probes)
}

// prober fills the probes of the partitions that one node of the source leads.
type prober struct {
	from    source
	id      model.TopicID
	leader  model.NodeID
	reports []report
	probes  []probe
}

// each asks for an offset of some partitions.
func (p prober) each(ctx context.Context, q query, take func(partition int32, got listed)) {
	if len(q.partitions) == 0 {
		return
	}
	for i, got := range p.from.listOffsets(ctx, p.id, p.leader, q) {
		take(q.partitions[i], got)
	}
}

func (p prober) run(ctx context.Context, t *metadata.Topic, partitions []int32) {
	var behind, cut, shorter []int32
	p.each(ctx, query{partitions, dataapi.TimestampLatest, plantStableEnd}, func(i int32, got listed) {
		if p.probes[i].err = got.err; got.err != nil {
			return
		}
		p.probes[i].end, p.probes[i].stable = got.offset, got.offset
		r := p.reports[i]
		if r.End != nil && *r.End < got.offset {
			behind = append(behind, i)
		}
		if r.Start != nil && *r.Start > 0 {
			cut = append(cut, i)
		}
	})
	p.each(ctx, query{behind, dataapi.TimestampLatest, true}, func(i int32, got listed) {
		if got.err == nil {
			p.probes[i].stable = min(got.offset, p.probes[i].end)
		}
	})
	p.each(ctx, query{cut, dataapi.TimestampEarliest, false}, func(i int32, got listed) {
		if got.err != nil {
			p.probes[i] = probe{err: got.err}
		} else if got.offset < *p.reports[i].Start {
			p.probes[i].kept, shorter = &got.offset, append(shorter, i)
		}
	})
	if len(shorter) == 0 {
		return
	}
	// Two topics with the same retention delete at different moments, since their segments end at different offsets. If
	// any lookup here fails, every record that the source has counts as a record that the standby should have.
	settings, err := p.from.settings(ctx)
	if err != nil {
		return
	}
	since, isKept := keptSince(t, settings, time.Now())
	if !isKept {
		for _, i := range shorter {
			p.probes[i].kept = nil
		}
		return
	}
	p.each(ctx, query{shorter, since, false}, func(i int32, got listed) {
		if got.err == nil {
			if p.probes[i].kept = &got.offset; got.offset < 0 {
				p.probes[i].kept = nil
			}
		}
	})
}

// statusOf puts together what the standby and the source have said of each partition.
func statusOf(reports []report, probes []probe) adminapi.StandbyStatus {
	out := adminapi.StandbyStatus{IsSourceLost: true, IsSourceDeleted: true, GroupsProblem: reports[0].GroupsProblem}
	for i, r := range reports {
		p := probes[i]
		one := adminapi.StandbyPartition{
			Partition: r.Partition, Start: r.Start, End: r.End, LastSourceEnd: r.Known, Seen: r.Seen, Behind: r.Behind,
			Missed: r.Missed, Problem: r.Problem, IsStopped: r.IsStopped, SourceStart: r.SourceStart,
		}
		if out.SchemasProblem == "" || r.HasSchemaClash {
			out.SchemasProblem, out.HasSchemaClash = r.SchemasProblem, r.HasSchemaClash
		}
		out.IsSourceDeleted = out.IsSourceDeleted && isDeleted(p.err)
		out.IsSourceLost = out.IsSourceLost && isLost(p.err)
		switch {
		case p.err == errReplaced:
			one.Problem = p.err.Error()
		case p.err != nil:
			one.Problem = cmp.Or(r.Problem, p.err.Error())
		case r.IsStopped: // The same offsets are other records, so their difference says nothing.
			one.LastSourceEnd = &p.end
		case r.End != nil && (p.end < *r.End || p.end == *r.End && p.end > 0 && r.IsUnchecked):
			one.LastSourceEnd = &p.end
			one.Problem = cmp.Or(r.Problem, "the last records here have not been compared with the source yet")
		default:
			one.SourceEnd = &p.end
			if p.stable < p.end {
				one.OpenTransaction = &p.stable
			}
			if p.kept != nil {
				one.Expired = max(0, int64(*r.Start-*p.kept))
			}
		}
		out.Partitions = append(out.Partitions, one)
	}
	return out
}
