package mcp

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

func movesTools() []tool {
	return []tool{
		{
			name: "cluster_moves_throttle", title: "Throttle moves", toolset: toolsetScaling, risk: Additive, repeatable: true,
			doc: "Set how fast each broker gives data to replicas that are not in sync. Without a rate each broker goes as fast as its producers allow, which is the default. cluster_moves shows the effect.",
			arguments: []argument{
				{name: "mib_per_second", kind: kindInteger, doc: "for each broker; 0: as fast as producers allow", max: 1 << 20, fallback: int64(0)},
			},
			result: messageSchema(&adminv1.ThrottleMovesResponse{}), run: throttleMoves,
		},
		{
			name: "replicas_verify", title: "Compare replicas", toolset: toolsetScaling, risk: ReadOnly, list: "partitions",
			doc:       "Compare the replicas of partitions by checksum, while they are written: before and after brokers join or leave. Lists what differs, what is unknown, and what to do; partitions whose replicas agree are only counted.",
			arguments: []argument{{name: "topic", kind: kindString, doc: "left out: all topics", pattern: patternTopic}},
			result:    messageSchema(&adminv1.VerifyReplicasResponse{}), run: verifyReplicas,
		},
	}
}

func throttleMoves(ctx context.Context, s *Server, in input) (*answer, error) {
	request := &adminv1.ThrottleMovesRequest{Mode: adminv1.MoveThrottle_AUTO}
	summary := "Brokers give data to replicas that are not in sync as fast as their producers allow"
	if rate := in.number("mib_per_second"); rate > 0 {
		request.Mode, request.BytesPerSecond = adminv1.MoveThrottle_FIXED, rate<<20
		summary = fmt.Sprintf("Each broker gives at most %d MiB/s to replicas that are not in sync", rate)
	}
	r, err := s.admin.Operations.ThrottleMoves(ctx, request)
	if err != nil {
		return nil, err
	}
	return message(r, summary, step{"cluster_moves", map[string]any{}, "see how fast moves are"})
}

func verifyReplicas(ctx context.Context, s *Server, in input) (*answer, error) {
	all, err := s.admin.Verify(ctx, in.text("topic"), nil)
	if err != nil {
		return nil, err
	}
	v := ops.Verified(all)
	out := &adminv1.VerifyReplicasResponse{Partitions: v.Problems, Findings: all.GetFindings(), Metadata: v.Metadata}
	summary := fmt.Sprintf("%s compared: %d agree, %d differ, %d unknown",
		plural.Count(v.Compared, "partition"), v.Compared-v.Differing-v.Unknown, v.Differing, v.Unknown)
	if forked := v.Metadata.GetDiffering(); len(forked) > 0 {
		summary += fmt.Sprintf("; the metadata of brokers %v differs", forked)
	}
	a, err := message(out, summary+obstaclesOf(v.Uncompared))
	if err != nil {
		return nil, err
	}
	a.failed = v.Err()
	return a, nil
}
