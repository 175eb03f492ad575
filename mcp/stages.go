package mcp

import (
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

// stageTools bring brokers in and out by stages.
func stageTools() []tool {
	return []tool{
		{
			op: ops.Preflight.Entry, title: "What stands in the way", toolset: toolsetScaling, list: "findings",
			doc: "Tell what stands in the way of a change of members, with the next action for each.",
		},
		{
			op: ops.Onboarding.Entry, title: "Share of a new broker", toolset: toolsetScaling,
			doc: "Tell how far a new broker has got its share, and plan the next batch of moves.",
			next: func(in input, r proto.Message) []step {
				if r.(*adminv1.Onboarding).GetBalanced() {
					return nil
				}
				return []step{in.onNode("cluster_onboard", "moves the next batch").with("max_moves", in.number("max_moves"))}
			},
		},
		{
			op: ops.Onboard.Entry, title: "Give a new broker more", toolset: toolsetScaling,
			doc: "Move the next batch of replicas to a new broker. Nothing is left to move once it has its share.",
			next: func(in input, _ proto.Message) []step {
				return []step{in.onNode("cluster_onboarding", "see how far it is")}
			},
		},
		{
			op: ops.ScaleInStatus.Entry, title: "Is a broker safe to remove", toolset: toolsetScaling,
			doc: "Tell what a broker still holds, what keeps it from being removed, and the next step.",
			next: func(in input, r proto.Message) []step {
				if r := r.(*adminv1.ScaleIn); r.GetRemoved() || !r.GetSafeToRemove() {
					return nil
				}
				return []step{in.onNode("cluster_scale_in", "removes it").with("step", "remove")}
			},
		},
		{
			op: ops.ScaleIn.Entry, title: "Take a broker out by stages", toolset: toolsetScaling,
			doc: "Take the next step of a broker's way out, or cancel it.",
			next: func(in input, r proto.Message) []step {
				if r.(*adminv1.ScaleIn).GetRemoved() {
					return nil
				}
				return []step{in.onNode("cluster_scale_in_status", "see how far it is")}
			},
		},
	}
}
