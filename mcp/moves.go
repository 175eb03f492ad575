package mcp

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/admin/adminv1"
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
	checks, out := all.GetPartitions(), &adminv1.VerifyReplicasResponse{Findings: all.GetFindings()}
	out.Metadata = all.GetMetadata()
	differing, unknown := 0, 0
	for _, check := range checks {
		differs := false
		for _, p := range check.GetProblems() {
			differs = differs || !p.GetUnknown()
		}
		switch {
		case differs:
			differing++
		case len(check.GetProblems()) > 0:
			unknown++
		default:
			continue
		}
		out.Partitions = append(out.Partitions, check)
	}
	summary := fmt.Sprintf("%s compared: %d agree, %d differ, %d unknown",
		plural(len(checks), "partition", "partitions"), len(checks)-differing-unknown, differing, unknown)
	if forked := out.GetMetadata().GetDiffering(); len(forked) > 0 {
		summary += fmt.Sprintf("; the metadata of brokers %v differs", forked)
	}
	return message(out, summary)
}
