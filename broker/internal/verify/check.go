package verify

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

const (
	// SumsMax is the most checksums that one question asks for. Where two differ, the
	// range between them is asked for again, in so many parts.
	SumsMax = 64
	// startsMax bounds how often a comparison begins anew since records were deleted
	// under it.
	startsMax = 5
)

// Check is the comparison of one partition: ask Question, hand the answers to Take,
// until Question gives nil; then Result says what was found.
type Check struct {
	partition *metadata.Partition
	result    Result
	question  *Question
	compared  []model.NodeID
	// refining is the place in result.Problems of the difference that is being
	// narrowed down; -1: the whole range is asked for.
	refining int
	// widths are how many offsets the first part that differs has, by the place of the
	// difference in result.Problems.
	widths map[int]int64
	// parts is how many checksums a question asks for. Each costs a replica a search and a read of its own, and nearly
	// all replicas agree. So it is 1 until a difference has been seen, and then SumsMax.
	parts  int64
	starts int
	stale  bool
}

// Begin starts to compare a partition with what its nodes said of their replicas.
// Offsets below from have been compared before. A log of more than bytesMax is
// compared in parts, unless it is compacted: the topic says so, or a replica is.
func Begin(p *metadata.Partition, compacted bool, extents map[model.NodeID]Extent, from model.Offset, bytesMax int64) *Check {
	c := &Check{
		partition: p, refining: -1, widths: map[int]int64{}, parts: 1,
		result: Result{Partition: p.ID, Leader: p.Leader, ByKey: compacted},
	}
	leader, led := extents[p.Leader]
	led = led && leader.Fault == ""
	from, to := max(from, leader.Start), leader.HighWatermark
	for _, id := range p.Replicas {
		e, answered := extents[id]
		switch {
		case !answered:
			c.unknown(id, refusal.NodeUnreachable, "did not answer in time", "start the node, or wait until it answers, then verify again")
		case e.IsIncomplete && led:
			c.unknown(id, refusal.NotInSync, "has lost records and is copied anew: "+e.Fault,
				"wait until it has caught up, then verify again")
		case e.IsIncomplete:
			c.incomplete(id, e.Fault)
		case e.Fault != "":
			c.unreadable(id, e.Fault)
		case !led:
			c.unknown(id, refusal.NotLeader, "cannot be judged, since no leader says what is committed", "see `cluster health`")
		case !model.HasNode(p.ISR, id):
			c.unknown(id, refusal.NotInSync, "is not in sync yet", "wait until it has caught up, then verify again")
		default:
			c.compared = append(c.compared, id)
			from, to = max(from, e.Start), min(to, e.End)
			c.result.ByKey = c.result.ByKey || e.CleanTo > 0
		}
	}
	to = max(from, to)
	if size := int64(leader.End - leader.Start); leader.Bytes > bytesMax && size > 0 && !c.result.ByKey {
		part := max(1, model.Offset(float64(size)*float64(bytesMax)/float64(leader.Bytes)))
		if from+part < to {
			to, c.result.More = from+part, true
		}
	}
	c.result.From, c.result.To = from, to
	if size := int64(leader.End - leader.Start); size > 0 {
		c.result.Bytes = int64(float64(leader.Bytes) * float64(to-from) / float64(size))
	}
	c.ask(from, to)
	return c
}

// Question is what to ask the nodes Asked next; nil when the comparison has ended.
func (c *Check) Question() *Question { return c.question }

// Asked are the nodes that the question is for.
func (c *Check) Asked() []model.NodeID { return c.compared }

// Stale reports that the replicas changed under the comparison, so that it has to
// begin anew with what the nodes say then.
func (c *Check) Stale() bool { return c.stale }

// Result is what was found, once there is no question left.
func (c *Check) Result() Result {
	c.word()
	out := c.result
	out.Agree = slices.DeleteFunc(slices.Clone(c.compared), func(id model.NodeID) bool {
		return slices.ContainsFunc(out.Problems, func(p Problem) bool { return p.Node == id })
	})
	return out
}

func (c *Check) ask(from, to model.Offset) {
	c.question = nil
	// A replica that has no other to be compared with is read all the same, since that finds damage.
	if from < to && len(c.compared) > 0 {
		step := (int64(to-from) + c.parts - 1) / c.parts
		c.question = &Question{Partition: c.partition.ID, From: from, To: to, Step: step, ByKey: c.result.ByKey}
	}
}

func (c *Check) unknown(id model.NodeID, code refusal.Reason, why, remedy string) {
	c.result.Problems = append(c.result.Problems, Problem{Code: code, Node: id, Message: fmt.Sprintf("the replica on node %d %s", id, why), Remedy: remedy})
}

func (c *Check) unreadable(id model.NodeID, fault string) {
	if fault == NotOpen {
		c.unknown(id, refusal.NodeNotReady, "is not open at present", "wait a moment, then verify again")
		return
	}
	c.result.Problems = append(c.result.Problems, Problem{
		Code: ReplicaUnreadable, Node: id, Message: fmt.Sprintf("the replica on node %d cannot be read: %s", id, fault), Remedy: c.remedy(id),
	})
}

// incomplete notes a replica that has lost committed records, and has no leader to copy them from.
func (c *Check) incomplete(id model.NodeID, fault string) {
	c.result.Problems = append(c.result.Problems, Problem{
		Code: ReplicaUnreadable, Node: id,
		Message: fmt.Sprintf("the replica on node %d has lost committed records: %s", id, fault),
		Remedy: fmt.Sprintf("start the brokers that hold other replicas, or put the files back and restart broker %d; "+
			"failing that, `topics recover` goes on with the records that are left", id),
	})
}

// remedy has the damaged copy made anew from a sound one, which needs a broker without a replica.
func (c *Check) remedy(id model.NodeID) string {
	if len(c.partition.Replicas) == 1 {
		return fmt.Sprintf("it is the only replica: after an error of the file system, remove its cause and restart broker %d; "+
			"if a file is damaged, put it back from a copy and restart the broker, "+
			"or give up the damaged records: stop the broker, remove the segment's .index file, start it, "+
			"and run `topics recover`", id)
	}
	return fmt.Sprintf("run `brokers unload --broker-id %d`, which makes a new copy on a broker that holds none (add one first if there is none); then check the disk of node %d", id, id)
}

// Take judges the answers to the question. A node without one did not answer in time.
func (c *Check) Take(answers map[model.NodeID]Answer) {
	q := *c.question
	start, cleaned := q.From, model.Offset(0)
	for _, id := range slices.Clone(c.compared) {
		a, answered := answers[id]
		switch {
		case a.Unable != "":
			c.unknown(id, refusal.UnknownHealth, "cannot be compared: "+a.Unable, "nothing has to be done; its bytes are checked whenever they are read")
		case !answered || a.Fault == "" && len(a.Sums) != q.Sums():
			c.unknown(id, refusal.NodeUnreachable, "did not answer in time", "wait until the node answers, then verify again")
		case a.Fault != "":
			c.unreadable(id, a.Fault)
		default:
			start, cleaned = max(start, a.Start), max(cleaned, a.CleanTo)
			continue
		}
		c.compared = model.WithoutNode(c.compared, id)
	}
	switch {
	case len(c.compared) < 2: // Nothing is left to compare.
		c.question = nil
	case cleaned > 0 && !q.ByKey, cleaned > q.To:
		c.stale, c.question = true, nil // compacted meanwhile, perhaps with later records
	case start > q.From && c.refining < 0:
		c.again(start)
	default:
		c.compare(q, answers)
	}
}

// again asks for the rest of a range whose first records were deleted meanwhile.
func (c *Check) again(start model.Offset) {
	if c.starts++; c.starts > startsMax {
		c.stale, c.question = true, nil
		return
	}
	c.result.From = min(start, c.result.To)
	c.ask(c.result.From, c.result.To)
}

func (c *Check) compare(q Question, answers map[model.NodeID]Answer) {
	isUnequal := func(id model.NodeID) bool { return !slices.Equal(answers[id].Sums, answers[c.compared[0]].Sums) }
	if c.parts == 1 && slices.ContainsFunc(c.compared, isUnequal) {
		// One checksum gets no vote: replicas that differ in different places would each have their own.
		c.parts = SumsMax
		c.ask(q.From, q.To)
		return
	}
	for _, id := range c.compared {
		from, to, differs, isTied := c.difference(q, answers, id)
		switch {
		case c.refining >= 0:
			if differs && c.result.Problems[c.refining].Node == id {
				c.result.Problems[c.refining].From = from
			}
		case differs:
			c.widths[len(c.result.Problems)] = q.Step
			c.result.Problems = append(c.result.Problems, Problem{Code: ReplicasDiffer, Node: id, From: from, To: to, Remedy: c.remedy(id)})
		case isTied:
			c.unknown(id, refusal.UnknownHealth,
				"holds other records than another replica, and neither a majority nor the leader says which is right",
				"keep the data directories of all replicas, mend what is reported of the leader, then verify again")
		}
	}
	if c.refining >= 0 {
		c.widths[c.refining] = q.Step
	}
	c.narrow()
}

// narrow asks again about the first part that differs of one replica, until the first
// offset that differs is known; then about the next replica.
func (c *Check) narrow() {
	c.question, c.refining = nil, -1
	for i, p := range c.result.Problems {
		if width := c.widths[i]; width > 1 && !c.result.ByKey {
			c.refining = i
			c.ask(p.From, min(p.To, p.From+model.Offset(width)))
			return
		}
	}
}

// difference is the range in which a replica differs from what most hold. isTied reports a part in which it is one of
// several that may be right.
func (c *Check) difference(
	q Question, answers map[model.NodeID]Answer, id model.NodeID,
) (from, to model.Offset, differs, isTied bool) {
	for i := range q.Sums() {
		if winners := c.winners(answers, i); slices.Contains(winners, answers[id].Sums[i]) {
			isTied = isTied || len(winners) > 1
			continue
		}
		if !differs {
			from, differs = q.From+model.Offset(int64(i)*q.Step), true
		}
		to = min(q.To, q.From+model.Offset(int64(i+1)*q.Step))
	}
	return from, to, differs, isTied
}

// winners are the checksums of a part that most replicas have, in no order. If the leader's is one of them, the leader
// is taken to be right.
func (c *Check) winners(answers map[model.NodeID]Answer, part int) (sums []uint64) {
	votes, most := map[uint64]int{}, 0
	for _, id := range c.compared {
		sum := answers[id].Sums[part]
		votes[sum]++
		most = max(most, votes[sum])
	}
	if leader := c.partition.Leader; model.HasNode(c.compared, leader) && votes[answers[leader].Sums[part]] == most {
		return []uint64{answers[leader].Sums[part]}
	}
	for sum, n := range votes {
		if n == most {
			sums = append(sums, sum)
		}
	}
	return sums
}

// word says in a sentence what each difference is.
func (c *Check) word() {
	for i := range c.result.Problems {
		p := &c.result.Problems[i]
		if p.Code != ReplicasDiffer {
			continue
		}
		what := "other records than the other replicas"
		if len(c.compared) == 2 {
			what = "other records than the leader, and no third replica says which is right"
		}
		p.Message = fmt.Sprintf("the replica on node %d holds %s, from offset %d on and before %d", p.Node, what, p.From, p.To)
	}
}
