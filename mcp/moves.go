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
			op: ops.Throttle.Entry, title: "Throttle moves", toolset: toolsetScaling,
			doc: "Set how fast each broker gives data to replicas that are not in sync. Without a rate each broker goes as fast as its producers allow, which is the default. cluster_moves shows the effect.",
			arguments: []argument{
				{name: "mib_per_second", kind: kindInteger, doc: "for each broker; 0: as fast as producers allow", max: 1 << 20, fallback: int64(0)},
			},
			read: readThrottle, next: then("cluster_moves", "see how fast moves are"),
		},
		{
			name: "replicas_verify", title: "Compare replicas", toolset: toolsetScaling, risk: ReadOnly, list: "partitions",
			doc:       "Compare the replicas of partitions by checksum, while they are written: before and after brokers join or leave. Lists what differs, what is unknown, and what to do; partitions whose replicas agree are only counted.",
			arguments: []argument{{name: "topic", kind: kindString, doc: "left out: all topics", pattern: patternTopic}},
			result:    messageSchema(&adminv1.VerifyReplicasResponse{}), run: verifyReplicas,
		},
	}
}

func readThrottle(in input, into any) error {
	throttle := into.(*ops.ThrottleInput)
	throttle.Mode = adminv1.MoveThrottle_AUTO
	if rate := in.number("mib_per_second"); rate > 0 {
		throttle.Mode, throttle.BytesPerSecond = adminv1.MoveThrottle_FIXED, rate<<20
	}
	return nil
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
	a, err := message(out, summary+ops.Obstacles(v.Uncompared))
	if err != nil {
		return nil, err
	}
	a.failed = v.Err()
	return a, nil
}
