package cli

import (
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
)

const groupExample = "billing"

func (a *app) groupsCommand() *cobra.Command {
	return newGroup(
		"groups",
		"Consumer and share groups: their members, offsets and lag",
		`Consumer and share groups: their members, offsets and lag.

ID is the group.id that clients are configured with. One that is not UTF-8 or has control
characters is shown as a shell quotes it, such as $'gr\xfcn', and can be given so.`,
		a.groupsListCommand(),
		a.groupsDescribeCommand(),
		a.groupsLagCommand(),
		a.groupsResetCommand(),
		a.groupsAlterCommand(),
		a.groupsDeleteCommand(),
	)
}

func (a *app) groupsListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List groups of all types", Args: noArguments,
		RunE: a.run(func(c *call) error {
			return show(c, c.Groups.ListGroups, &adminv1.ListGroupsRequest{},
				func(w io.Writer, r *adminv1.ListGroupsResponse) {
					if len(r.GetGroups()) == 0 {
						fmt.Fprintln(w, "There are no groups.")
						return
					}
					t := newTable("GROUP", "TYPE", "STATE", "PROTOCOL TYPE")
					for _, g := range r.GetGroups() {
						t.row(shown(g.GetGroupId()), orDash(g.GetType()), g.GetState(), orDash(g.GetProtocolType()))
					}
					t.print(w)
				})
		}),
	}
}

func (a *app) groupsDescribeCommand() *cobra.Command {
	return a.takeNames(&cobra.Command{
		Use: "describe ID...", Short: "Show groups with their members, committed offsets and lag",
		RunE: a.run(func(c *call) error {
			return c.showGroups(printGroup)
		}),
	}, groupNoun)
}

// showGroups shows the groups that the arguments name.
func (c *call) showGroups(forPeople func(io.Writer, *adminv1.Group)) error {
	return c.forEachName(groupNoun, func(id string) (outcome, error) {
		r, err := c.Groups.DescribeGroup(c.context, &adminv1.DescribeGroupRequest{GroupId: id})
		return outcome{result: r.GetGroup(), forPeople: func(w io.Writer) { forPeople(w, r.GetGroup()) }}, err
	})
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
				return c.showGroups(printPositions)
			}
			r, err := c.Groups.ListGroups(c.context, &adminv1.ListGroupsRequest{})
			if err != nil {
				return err
			}
			for _, g := range r.GetGroups() {
				one, err := c.Groups.DescribeGroup(c.context, &adminv1.DescribeGroupRequest{GroupId: g.GetGroupId()})
				if err != nil && !client.IsReason(err, "GROUP_NOT_FOUND") { // It may have expired since the list.
					return err
				}
				g.Lag = one.GetGroup().GetLag()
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

func (a *app) groupsResetCommand() *cobra.Command {
	var request adminv1.ResetOffsetsRequest
	var to string
	c := &cobra.Command{
		Use: "reset-offsets ID", Short: "Reset the committed offsets of a group",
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
		Args: oneArgument("ID", groupExample), ValidArgsFunction: a.complete(groupIDs),
		PreRunE: required("to", "earliest"),
		RunE: a.run(func(c *call) error {
			if err := ops.SetResetTarget(&request, to, time.Now(), time.Local); err != nil {
				return c.unreadable("--to", to, orTime("earliest, latest, an offset, +N or -N", err))
			}
			request.GroupId = c.args[0]
			return show(c, c.Groups.ResetOffsets, &request, func(w io.Writer, r *adminv1.ResetOffsetsResponse) {
				printReset(w, shown(c.args[0]), r)
			})
		}),
	}
	c.Flags().StringVar(&to, "to", "", "the new offsets: earliest, latest, an offset, a time, +N or -N")
	c.Flags().StringArrayVar(&request.Topics, "topic", nil,
		"only this topic, or its partitions as in orders:0,2; can be repeated (default: all that the group committed for)")
	_ = c.RegisterFlagCompletionFunc("to", words("earliest", "latest"))
	_ = c.RegisterFlagCompletionFunc("topic", a.complete(topicNames))
	dryRunFlag(c, &request.DryRun)
	return c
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

func (a *app) groupsAlterCommand() *cobra.Command {
	var request adminv1.AlterGroupRequest
	c := &cobra.Command{
		Use: "alter ID", Short: "Change the configs of a group",
		Long: `Change the configs of a group.

The group need not exist yet. Most settings are for share groups: where they begin, for
how long records are locked, and what becomes of those that nobody accepts.`,
		Example: `  ister admin groups alter work --config share.auto.offset.reset=earliest
  ister admin groups alter work --config errors.deadletterqueue.topic.name=work.dead --delete-config share.isolation.level`,
		Args: oneArgument("ID", groupExample), ValidArgsFunction: a.complete(groupIDs),
		RunE: a.run(func(c *call) error {
			request.GroupId = c.args[0]
			return show(c, c.Groups.AlterGroup, &request, func(w io.Writer, r *adminv1.AlterGroupResponse) {
				printSettings(w, "Group "+shown(r.GetGroupId()), r.GetConfig(), r.GetDryRun())
			})
		}),
	}
	alterFlags(c, &request.Config, &request.DeleteConfig)
	dryRunFlag(c, &request.DryRun)
	return c
}

func (a *app) groupsDeleteCommand() *cobra.Command {
	var request adminv1.DeleteGroupRequest
	var isPrefix bool
	c := &cobra.Command{
		Use: "delete ID...", Short: "Delete empty groups and their committed offsets",
		Example: `  ister admin groups delete billing
  ister admin groups delete --prefix report- --dry-run`,
		RunE: a.run(func(c *call) error {
			if err := c.requireOneName("prefix", "it is the prefix"); err != nil {
				return err
			}
			if isPrefix {
				return c.deleteGroups(c.args[0], request.DryRun)
			}
			return c.forEachName(groupNoun, func(id string) (outcome, error) {
				request.GroupId = id
				return outcomeOf(c, c.Groups.DeleteGroup, &request, func(w io.Writer, r *adminv1.DeleteGroupResponse) {
					deleted(w, "group "+shown(r.GetGroupId()), r.GetDryRun())
				})
			})
		}),
	}
	c.Flags().BoolVar(&isPrefix, "prefix", false, "delete every group without members whose id begins with ID")
	dryRunFlag(c, &request.DryRun)
	return a.takeNames(c, groupNoun)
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
		_, err := c.Groups.DeleteGroup(c.context, &adminv1.DeleteGroupRequest{GroupId: g.GetGroupId(), DryRun: dryRun})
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
			deleted(w, "group "+shown(g.GetGroupId()), dryRun)
		}
		if inUse > 0 {
			fmt.Fprintf(w, "Left %s with members.\n", plural.Count(inUse, "group"))
		} else if len(gone.GetGroups()) == 0 {
			fmt.Fprintf(w, "No group id begins with %s.\n", shown(prefix))
		}
	})
}
