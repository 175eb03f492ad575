package ops

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/parallel"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// ListGroups lists the groups.
var ListGroups = define(Op[None, *adminv1.ListGroupsResponse]{
	Info: Info{Command: "groups list", Tool: "groups_list", Risk: ReadOnly, Short: "List groups of all types"},
	Send: func(ctx context.Context, c Cluster, _ None) (*adminv1.ListGroupsResponse, error) {
		return c.Groups.ListGroups(ctx, &adminv1.ListGroupsRequest{})
	},
	Summary: func(_ None, r *adminv1.ListGroupsResponse) string { return plural.Count(len(r.GetGroups()), "group") },
})

// GroupInput names a group.
type GroupInput struct {
	GroupID string `arg:"ID..." of:"group" doc:"as groups_list gives it"`
}

// DescribeGroup reads a group.
var DescribeGroup = define(Op[GroupInput, *adminv1.DescribeGroupResponse]{
	Info: Info{
		Command: "groups describe ID...", Tool: "groups_describe", Risk: ReadOnly,
		Short: "Show groups with their members, committed offsets and lag",
	},
	Send: func(ctx context.Context, c Cluster, in GroupInput) (*adminv1.DescribeGroupResponse, error) {
		return c.Groups.DescribeGroup(ctx, &adminv1.DescribeGroupRequest{GroupId: in.GroupID})
	},
	Summary: func(in GroupInput, r *adminv1.DescribeGroupResponse) string {
		g, lag := r.GetGroup(), "not known"
		if g.GetLag() != nil {
			lag = plural.Count(g.GetLag().GetValue(), "record")
		}
		return fmt.Sprintf("Group %s is %s with %s; its lag is %s",
			QuotedName(in.GroupID), g.GetState(), plural.Count(len(g.GetMembers()), "member"), lag)
	},
})

// describersMax bounds the groups that are described at once.
const describersMax = 8

// DescribeEach describes listed groups, some at a time. A group is nil where its error is not.
func DescribeEach(ctx context.Context, c *client.Client, listed []*adminv1.Group) ([]*adminv1.Group, []error) {
	groups, errs := make([]*adminv1.Group, len(listed)), make([]error, len(listed))
	parallel.Each(describersMax, len(listed), func(i int) {
		r, err := DescribeGroup.Send(ctx, Cluster{Client: c}, GroupInput{GroupID: listed[i].GetGroupId()})
		groups[i], errs[i] = r.GetGroup(), err
	})
	return groups, errs
}

// shownName is a name that a client has chosen, at a length that fits a plan.
func shownName(name string) string { return abridge(text.Show(text.Decode(name)), 120) }

// QuotedName is such a name in a sentence. The quotes tell an agent that it is data, whatever it says.
func QuotedName(name string) string { return strconv.Quote(shownName(name)) }

// AlterGroupInput changes the settings of a group.
type AlterGroupInput struct {
	GroupID      string `arg:"ID" of:"group" doc:"the group"`
	Config       map[string]string
	DeleteConfig []string
	DryRun       bool
}

// AlterGroup changes the settings of a group.
var AlterGroup = define(Op[AlterGroupInput, *adminv1.AlterGroupResponse]{
	Info: Info{
		Command: "groups alter ID", Risk: Destructive,
		Short: "Change the configs of a group",
		Long: `Change the configs of a group.

The group need not exist yet. Most settings are for share groups: where they begin, for
how long records are locked, and what becomes of those that nobody accepts.`,
		Example: `  ister admin groups alter work --config share.auto.offset.reset=earliest
  ister admin groups alter work --config errors.deadletterqueue.topic.name=work.dead
  ister admin groups alter work --delete-config share.isolation.level`,
	},
	Send: func(ctx context.Context, c Cluster, in AlterGroupInput) (*adminv1.AlterGroupResponse, error) {
		return c.Groups.AlterGroup(ctx, &adminv1.AlterGroupRequest{
			GroupId: in.GroupID, Config: in.Config, DeleteConfig: in.DeleteConfig, DryRun: in.DryRun,
		})
	},
})

// DeleteGroupInput names a group without members.
type DeleteGroupInput struct {
	GroupID string `arg:"ID..." of:"group" doc:"as groups_list gives it"`
	DryRun  bool
}

// DeleteGroup deletes a group.
var DeleteGroup = define(Op[DeleteGroupInput, *adminv1.DeleteGroupResponse]{
	Info: Info{
		Command: "groups delete ID...", Tool: "groups_delete", Risk: Destructive,
		Short: "Delete empty groups and their committed offsets",
		Example: `  ister admin groups delete billing
  ister admin groups delete --prefix report- --dry-run`,
	},
	Send: func(ctx context.Context, c Cluster, in DeleteGroupInput) (*adminv1.DeleteGroupResponse, error) {
		return c.Groups.DeleteGroup(ctx, &adminv1.DeleteGroupRequest{GroupId: in.GroupID, DryRun: in.DryRun})
	},
	Plan: planGroupDeletion,
	Summary: func(in DeleteGroupInput, _ *adminv1.DeleteGroupResponse) string {
		return Deleted("group "+QuotedName(in.GroupID), in.DryRun)
	},
})

// planGroupDeletion no longer holds once the group has committed other offsets: somebody uses it.
func planGroupDeletion(
	ctx context.Context, c Cluster, in DeleteGroupInput, _ *adminv1.DeleteGroupResponse,
) (*Plan, error) {
	r, err := DescribeGroup.Send(ctx, c, GroupInput{in.GroupID})
	if err != nil {
		return nil, err
	}
	committed := xslices.Map(r.GetGroup().GetPositions(), func(p *adminv1.GroupPosition) string {
		return fmt.Sprintln(p.GetTopic(), p.GetPartition(), p.GetCommitted().GetValue())
	})
	return &Plan{
		What: map[string]any{"deletes_group": shownName(in.GroupID), "offsets_hash": hashOf(committed)},
		Summary: fmt.Sprintf("group %s is deleted with its offsets in %s",
			QuotedName(in.GroupID), plural.Count(len(committed), "partition")),
	}, nil
}

// hashOf identifies a set of lines.
func hashOf(lines []string) string {
	sum := sha256.Sum256([]byte(strings.Join(slices.Sorted(slices.Values(lines)), "")))
	return fmt.Sprintf("%x", sum[:8])
}
