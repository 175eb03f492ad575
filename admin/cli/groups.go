package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

const groupExample = "billing"

func (a *app) groupsCommand() *cobra.Command {
	return newGroup(
		"groups",
		"Consumer and share groups: their members, offsets and lag",
		`Consumer and share groups: their members, offsets and lag.

ID is the group.id that clients are configured with. One that is not UTF-8 or has control
characters is shown as a shell quotes it, such as $'gr\xfcn', and can be given so.`,
		a.groupsLagCommand(),
	)
}

func init() {
	prints(ops.ListGroups, printGroups)
	printsPart(ops.DescribeGroup, (*adminv1.DescribeGroupResponse).GetGroup, printGroup)
	adjusts(ops.ResetOffsets, adjustReset)
	printsWith(ops.ResetOffsets, func(w io.Writer, _ *call, in ops.ResetInput, r *adminv1.ResetOffsetsResponse) {
		printReset(w, shown(in.GroupID), r)
	})
	adjusts(ops.AlterGroup, func(_ *app, c *cobra.Command, in *ops.AlterGroupInput) {
		requireSetting(c, &in.Config, &in.DeleteConfig)
	})
	prints(ops.AlterGroup, func(w io.Writer, r *adminv1.AlterGroupResponse) {
		printSettings(w, "Group "+shown(r.GetGroupId()), r.GetConfig(), r.GetDryRun())
	})
	adjusts(ops.DeleteGroup, adjustGroupDeletion)
	prints(ops.DeleteGroup, func(w io.Writer, r *adminv1.DeleteGroupResponse) {
		printDeletedGroup(w, r.GetGroupId(), r.GetDryRun())
	})
}

func printGroups(w io.Writer, r *adminv1.ListGroupsResponse) {
	if len(r.GetGroups()) == 0 {
		fmt.Fprintln(w, "There are no groups.")
		return
	}
	t := newTable("GROUP", "TYPE", "STATE", "PROTOCOL TYPE")
	for _, g := range r.GetGroups() {
		t.row(shown(g.GetGroupId()), orDash(g.GetType()), g.GetState(), orDash(g.GetProtocolType()))
	}
	t.print(w)
}

func printGroup(w io.Writer, g *adminv1.Group) {
	var f fields
	f.add("Group", shown(g.GetGroupId()))
	f.add("Type", orDash(g.GetType()))
	f.add("State", g.GetState())
	f.add("Protocol", orDash(strings.TrimSpace(g.GetProtocolType()+" "+g.GetProtocol())))
	f.add("Generation", number(g.GetGeneration()))
	f.add("Coordinator", idOrNone(g.GetCoordinator()))
	f.add("Lag", knownNumber(g.GetLag()))
	for _, key := range slices.Sorted(maps.Keys(g.GetConfig())) {
		f.add(key, g.GetConfig()[key])
	}
	f.print(w)
	if len(g.GetMembers()) > 0 {
		fmt.Fprintln(w)
		t := newTable("MEMBER", "INSTANCE", "CLIENT", "HOST", "PARTITIONS")
		for _, m := range g.GetMembers() {
			t.row(
				m.GetMemberId(),
				orDash(m.GetInstanceId()),
				orDash(m.GetClientId()),
				strings.TrimPrefix(m.GetClientHost(), "/"),
				number(m.GetPartitions()),
			)
		}
		t.print(w)
	}
	if len(g.GetPositions()) > 0 {
		fmt.Fprintln(w)
		printPositions(w, g)
	}
}

func printPositions(w io.Writer, g *adminv1.Group) {
	t := newTable("TOPIC", "PARTITION", "COMMITTED", "LOG END", "LAG", "COMMITTED AT", "MEMBER")
	for _, p := range g.GetPositions() {
		t.row(
			p.GetTopic(),
			number(p.GetPartition()),
			knownNumber(p.GetCommitted()),
			knownNumber(p.GetLogEnd()),
			knownNumber(p.GetLag()),
			moment(p.GetCommittedAt()),
			orDash(p.GetMemberId()),
		)
	}
	t.print(w)
}

func (a *app) groupsLagCommand() *cobra.Command {
	return &cobra.Command{
		Use: "lag [ID]", Short: "Show the consumer lag of groups",
		Long: `Show the consumer lag of groups.

With an ID by partition, without one the sum for each group. Every partition of the topics
that a group reads counts; one without a committed offset counts from the start of its log.
Records that were deleted do not count. A dash is what is not known: the lag in a partition
without a leader, or after a commit beyond the end of its log.`,
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: a.complete(groupIDs),
		RunE: a.run(func(c *call) error {
			if len(c.args) == 1 {
				r, err := ops.DescribeGroup.Call(c.context, c.Client, ops.GroupInput{GroupID: c.args[0]})
				if err != nil {
					return err
				}
				return c.print(r.GetGroup(), func(w io.Writer) { printPositions(w, r.GetGroup()) })
			}
			r, err := c.Groups.ListGroups(c.context, &adminv1.ListGroupsRequest{})
			if err != nil {
				return err
			}
			described, errs := ops.DescribeEach(c.context, c.Client, r.GetGroups())
			for i, g := range r.GetGroups() {
				hasExpired := client.IsReason(errs[i], "GROUP_NOT_FOUND") // since the list
				if errs[i] != nil && !hasExpired {
					return errs[i]
				}
				g.Lag = described[i].GetLag()
			}
			return c.print(r, func(w io.Writer) {
				t := newTable("GROUP", "STATE", "LAG")
				for _, g := range r.GetGroups() {
					t.row(shown(g.GetGroupId()), g.GetState(), knownNumber(g.GetLag()))
				}
				t.print(w)
			})
		}),
	}
}

func adjustReset(_ *app, c *cobra.Command, in *ops.ResetInput) {
	to := c.Flags().String("to", "", "the new offsets: earliest, latest, an offset, a time, +N or -N")
	_ = c.RegisterFlagCompletionFunc("to", words("earliest", "latest"))
	afterInputs(c, func() (err error) {
		if in.To, err = userinput.ParsePosition(*to, time.Now(), time.Local); err != nil {
			err = unreadable(c, "--to", *to, orTime("earliest, latest, an offset, +N or -N", err))
		}
		return cmp.Or(requireFlag(c, "to", "earliest"), err)
	})
}

func printReset(w io.Writer, id string, r *adminv1.ResetOffsetsResponse) {
	if len(r.GetPositions()) == 0 {
		fmt.Fprintf(w, "Group %s has no committed offsets; name topics with --topic.\n", id)
		return
	}
	verb := "resumes"
	if r.GetDryRun() {
		verb = "would resume"
	}
	fmt.Fprintf(w, "Group %s %s from:\n\n", id, verb)
	t := newTable("TOPIC", "PARTITION", "OLD OFFSET", "NEW OFFSET")
	for _, p := range r.GetPositions() {
		t.row(p.GetTopic(), number(p.GetPartition()), knownNumber(p.GetFrom()), strconv.FormatInt(p.GetTo(), 10))
	}
	t.print(w)
}

// adjustGroupDeletion gives groups delete --prefix.
func adjustGroupDeletion(a *app, command *cobra.Command, in *ops.DeleteGroupInput) {
	isPrefix := command.Flags().Bool("prefix", false, "delete every group without members whose id begins with ID")
	byID := command.RunE
	byPrefix := a.run(func(c *call) error {
		if err := c.requireOneName("prefix", "it is the prefix"); err != nil {
			return err
		}
		return c.deleteGroups(c.args[0], in.DryRun)
	})
	command.RunE = func(_ *cobra.Command, args []string) error {
		if *isPrefix {
			return byPrefix(command, args)
		}
		return byID(command, args)
	}
}

func printDeletedGroup(w io.Writer, id string, isDryRun bool) {
	fmt.Fprintf(w, "%s.\n", ops.Deleted("group "+shown(id), isDryRun))
}

// deleteGroups deletes the groups without members whose ids begin with a prefix, and lists them.
func (c *call) deleteGroups(prefix string, dryRun bool) error {
	if prefix == "" { // It is more likely a variable that was not set than a wish to delete all groups.
		return c.unreadable("ID", prefix, errors.New("expected the beginning of group ids, such as report-"))
	}
	all, err := c.Groups.ListGroups(c.context, &adminv1.ListGroupsRequest{})
	if err != nil {
		return err
	}
	gone, inUse := &adminv1.ListGroupsResponse{}, 0
	for _, g := range all.GetGroups() {
		if !strings.HasPrefix(text.Decode(g.GetGroupId()), text.Decode(prefix)) {
			continue
		}
		_, err := ops.DeleteGroup.Call(c.context, c.Client, ops.DeleteGroupInput{GroupID: g.GetGroupId(), DryRun: dryRun})
		switch {
		case err == nil:
			gone.Groups = append(gone.Groups, g)
		case client.IsReason(err, "GROUP_NOT_EMPTY"):
			inUse++
		case !client.IsReason(err, "GROUP_NOT_FOUND"): // It may have expired since the list.
			return err
		}
	}
	return c.print(gone, func(w io.Writer) {
		for _, g := range gone.GetGroups() {
			printDeletedGroup(w, g.GetGroupId(), dryRun)
		}
		if inUse > 0 {
			fmt.Fprintf(w, "Left %s with members.\n", plural.Count(inUse, "group"))
		} else if len(gone.GetGroups()) == 0 {
			fmt.Fprintf(w, "No group id begins with %s.\n", shown(prefix))
		}
	})
}
