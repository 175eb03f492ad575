package ops

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// ResetInput says where a group's offsets go.
type ResetInput struct {
	GroupID string   `arg:"ID" of:"group" doc:"as groups_list gives it"`
	Topics  []string `flag:"topic" of:"topic" doc:"only this topic, or its partitions as in orders:0,2 (default: all)"`
	DryRun  bool

	To        userinput.Position
	ToAsTyped string // for the plan, since the time that an age stands for moves on
}

// Request is exported for the console, whose page sends it.
func (in ResetInput) Request() *adminv1.ResetOffsetsRequest {
	request := &adminv1.ResetOffsetsRequest{GroupId: in.GroupID, Topics: in.Topics, DryRun: in.DryRun}
	switch in.To.Kind {
	case userinput.AtEarliest:
		request.Target = &adminv1.ResetOffsetsRequest_ToEarliest{ToEarliest: true}
	case userinput.AtLatest:
		request.Target = &adminv1.ResetOffsetsRequest_ToLatest{ToLatest: true}
	case userinput.AtShift:
		request.Target = &adminv1.ResetOffsetsRequest_ShiftBy{ShiftBy: in.To.Number}
	case userinput.AtOffset:
		request.Target = &adminv1.ResetOffsetsRequest_ToOffset{ToOffset: in.To.Number}
	case userinput.AtTime:
		request.Target = &adminv1.ResetOffsetsRequest_ToTime{ToTime: timestamppb.New(in.To.Time)}
	}
	return request
}

// ResetOffsets changes where a group reads on.
var ResetOffsets = define(Op[ResetInput, *adminv1.ResetOffsetsResponse]{
	Info: Info{
		Command: "groups reset-offsets ID", Tool: "groups_reset_offsets", Risk: Destructive,
		Short: "Reset the committed offsets of a group",
		Long: `Reset the committed offsets of a group. Its consumers have to be stopped.

--to takes:
  earliest, latest      the first record there is, or the next to come
  1234                  an offset
  2026-07-01T12:00:00Z  a time: the first record at or after it
  15m, 7d               the time so long ago
  +100, -100            that many records further on, or back

An offset stays within what its partition holds. To undo a reset, set each partition to the
old offset that it has printed, with --topic TOPIC:PARTITION.`,
		Example: `  ister admin groups reset-offsets billing --to earliest --dry-run
  ister admin groups reset-offsets billing --to -100 --topic /default/orders
  ister admin groups reset-offsets billing --to 1234 --topic orders:0`,
	},
	Send: func(ctx context.Context, c Cluster, in ResetInput) (*adminv1.ResetOffsetsResponse, error) {
		return c.Groups.ResetOffsets(ctx, in.Request())
	},
	Plan: planReset,
	Summary: func(in ResetInput, r *adminv1.ResetOffsetsResponse) string {
		return fmt.Sprintf("Reset group %s in %s", QuotedName(in.GroupID), plural.Count(len(r.GetPositions()), "partition"))
	},
})

// planReset is bound to where the group is. Where it goes is only a note: latest moves on with every record.
func planReset(_ context.Context, _ Cluster, in ResetInput, dry *adminv1.ResetOffsetsResponse) (*Plan, error) {
	from, changes := []string{}, []string{}
	for _, p := range dry.GetPositions() {
		was := "nothing"
		if p.GetFrom() != nil {
			was = fmt.Sprint(p.GetFrom().GetValue())
		}
		from = append(from, fmt.Sprintln(p.GetTopic(), p.GetPartition(), was))
		changes = append(changes, fmt.Sprintf("%s %d: from %s to %d", p.GetTopic(), p.GetPartition(), was, p.GetTo()))
	}
	return &Plan{
		What: map[string]any{"resets_group": shownName(in.GroupID), "to": in.ToAsTyped, "offsets_hash": hashOf(from)},
		Note: map[string]any{"changes": changes},
		Summary: fmt.Sprintf("group %s is reset to %s in %s",
			QuotedName(in.GroupID), in.ToAsTyped, plural.Count(len(changes), "partition")),
	}, nil
}
