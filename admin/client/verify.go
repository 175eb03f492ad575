package client

import (
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// verifyTimeout bounds one part of a comparison: the brokers read their logs for it.
const verifyTimeout = time.Minute

// VerifyReplicas compares the replicas of a topic, or of all when topic is empty, and
// returns one check for each partition. The function progress, which may be nil, gets
// the checks so far after each part.
func (c *Client) VerifyReplicas(ctx context.Context, topic string, progress func([]*adminv1.PartitionCheck)) ([]*adminv1.PartitionCheck, error) {
	all, err := c.Verify(ctx, topic, progress)
	return all.GetPartitions(), err
}

// Verify is VerifyReplicas, and also returns the findings that are about no partition. After an error the response has
// what was compared until then.
func (c *Client) Verify(
	ctx context.Context, topic string, progress func([]*adminv1.PartitionCheck),
) (*adminv1.VerifyReplicasResponse, error) {
	all := &adminv1.VerifyReplicasResponse{}
	for after := ""; ; {
		r, err := c.patient.VerifyReplicas(ctx, &adminv1.VerifyReplicasRequest{Topic: topic, After: after})
		if err != nil {
			return all, err
		}
		for _, part := range r.GetPartitions() {
			all.Partitions = appendCheck(all.Partitions, part)
		}
		all.Findings = append(all.Findings, r.GetFindings()...)
		all.Metadata = r.GetMetadata()
		if progress != nil {
			progress(all.Partitions)
		}
		if after = r.GetNext(); after == "" {
			return all, nil
		}
	}
}

// appendCheck adds a check, or joins it with the one before when both are of one long log.
func appendCheck(all []*adminv1.PartitionCheck, part *adminv1.PartitionCheck) []*adminv1.PartitionCheck {
	if len(all) == 0 {
		return append(all, part)
	}
	last := all[len(all)-1]
	if last.GetTopic() != part.GetTopic() || last.GetPartition() != part.GetPartition() {
		return append(all, part)
	}
	last.ToOffset, last.Bytes = part.GetToOffset(), last.GetBytes()+part.GetBytes()
	if last.GetStored() == nil {
		last.Stored = part.GetStored()
	} else if more := part.GetStored(); more != nil {
		last.Stored.ToOffset, last.Stored.Bytes = more.GetToOffset(), last.GetStored().GetBytes()+more.GetBytes()
	}
	last.Agreeing = xslices.Filter(last.GetAgreeing(), func(id int32) bool { // in every part
		return slices.Contains(part.GetAgreeing(), id)
	})
	for _, p := range part.GetProblems() {
		if !sameProblem(last.GetProblems(), p) {
			last.Problems = append(last.Problems, p)
		}
	}
	return all
}

// sameProblem reports that a replica is unknown for the same reason as in an earlier part.
func sameProblem(known []*adminv1.ReplicaProblem, p *adminv1.ReplicaProblem) bool {
	return slices.ContainsFunc(known, func(k *adminv1.ReplicaProblem) bool {
		return k.GetNodeId() == p.GetNodeId() && k.GetFinding().GetCode() == p.GetFinding().GetCode() && p.GetUnknown()
	})
}
