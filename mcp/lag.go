package mcp

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	lagName = "groups_lag"
	// lagRowsMax bounds the groups or partitions of a result: those with the most lag.
	lagRowsMax = 20
	// watchDefault is longer than the 5 s between the automatic commits of Kafka's clients.
	watchDefault = int64(6)
	// watchEvery is the time between two looks at a watched group.
	watchEvery = time.Second
	// transactionsMax bounds the open transactions that are looked at: the oldest.
	transactionsMax = 20
)

type groupLag struct {
	GroupID string `json:"group_id"`
	State   string `json:"state"`
	Members *int   `json:"members"`
	Lag     *int64 `json:"lag"`
}

type partitionLag struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed *int64 `json:"committed"`
	LogEnd    *int64 `json:"log_end"`
	Lag       *int64 `json:"lag"`
	Reader    string `json:"reader,omitempty" doc:"client id and host of the member"`
}

type lagReport struct {
	Groups     []groupLag     `json:"groups"`
	Reasons    []lagReason    `json:"reasons,omitempty" doc:"the gravest first"`
	Partitions []partitionLag `json:"partitions,omitempty"`
	LeftOut    int            `json:"left_out,omitempty" doc:"groups or partitions with less lag"`
}

func lagTools() []tool {
	return []tool{{
		name: lagName, title: "Consumer lag", toolset: toolsetDiagnose, risk: ReadOnly,
		doc: "List consumer groups with their lag. With group_id: why it lags, and its lag by partition.",
		arguments: []argument{
			{name: "group_id", kind: kindString, doc: "one group; left out: all", bytesMax: groupIDMax},
			{name: "watch_s", kind: kindInteger, doc: "seconds, at most", min: 1, max: 30, fallback: watchDefault},
		},
		result: typeSchema[lagReport](), run: reportLag,
	}}
}

func reportLag(ctx context.Context, s *Server, in input) (*answer, error) {
	if in.text("group_id") == "" {
		return s.lagOfAll(ctx)
	}
	return s.lagOfOne(ctx, in)
}

func known(n *wrapperspb.Int64Value) *int64 {
	if n == nil {
		return nil
	}
	return &n.Value
}

// worstFirst orders by lag. What is unknown comes first: it may be the most.
func worstFirst(a, b *int64) int {
	rank := func(n *int64) int64 { return *cmp.Or(n, new(int64(1<<63-1))) }
	return cmp.Compare(rank(b), rank(a))
}

func lagOf(g *adminv1.Group) groupLag {
	return groupLag{g.GetGroupId(), g.GetState(), new(len(g.GetMembers())), known(g.GetLag())}
}

func (g groupLag) String() string {
	name := "group " + ops.QuotedName(g.GroupID)
	if g.Lag == nil {
		return "the lag of " + name + " is not known"
	}
	return name + " lags by " + plural.Count(int(*g.Lag), "record")
}

func (s *Server) group(ctx context.Context, id string) (*adminv1.Group, error) {
	r, err := s.admin.Groups.DescribeGroup(ctx, &adminv1.DescribeGroupRequest{GroupId: id})
	return r.GetGroup(), err
}

func (s *Server) lagOfAll(ctx context.Context) (*answer, error) {
	listed, err := s.admin.Groups.ListGroups(ctx, &adminv1.ListGroupsRequest{})
	if err != nil {
		return nil, err
	}
	described, errs := ops.DescribeEach(ctx, s.admin, listed.GetGroups())
	rows := make([]groupLag, len(described))
	for i, g := range listed.GetGroups() {
		rows[i] = groupLag{GroupID: g.GetGroupId(), State: g.GetState()} // The call for this group says why.
		if errs[i] == nil {
			rows[i] = lagOf(described[i])
		}
	}
	slices.SortStableFunc(rows, func(a, b groupLag) int { return worstFirst(a.Lag, b.Lag) })
	shown := rows[:min(len(rows), lagRowsMax)]
	a := &answer{body: lagReport{Groups: shown, LeftOut: len(rows) - len(shown)}}
	a.summary = plural.Count(len(rows), "group")
	if hidden := listed.GetHidden(); hidden > 0 {
		a.summary += fmt.Sprintf(", and %d that this login may not describe", hidden)
	}
	for _, g := range rows[:min(len(rows), 3)] {
		if g.Lag == nil || *g.Lag > 0 {
			a.summary += "; " + g.String()
			a.next = append(a.next, step{lagName, map[string]any{"group_id": g.GroupID}, "says why"})
		}
	}
	return a, ctx.Err()
}

func (s *Server) lagOfOne(ctx context.Context, in input) (*answer, error) {
	seen, err := s.watchGroup(ctx, in.text("group_id"), time.Duration(in.number("watch_s"))*time.Second)
	if client.IsReason(err, "GROUP_NOT_FOUND") {
		f := failureOf(err, in)
		f.Fix = &fix{Tool: lagName, Args: map[string]any{}, Why: "lists the groups"}
		return nil, f
	} else if err != nil {
		return nil, err
	}
	out := lagReport{Groups: []groupLag{lagOf(seen.after)}, Reasons: seen.reasons()}
	for _, p := range seen.after.GetPositions() {
		out.Partitions = append(out.Partitions, partitionLag{
			p.GetTopic(), p.GetPartition(), known(p.GetCommitted()), known(p.GetLogEnd()), known(p.GetLag()),
			seen.readerOf(p),
		})
	}
	slices.SortStableFunc(out.Partitions, func(a, b partitionLag) int { return worstFirst(a.Lag, b.Lag) })
	out.LeftOut = max(0, len(out.Partitions)-lagRowsMax)
	out.Partitions = out.Partitions[:len(out.Partitions)-out.LeftOut]
	a := &answer{body: out, summary: out.Groups[0].String()}
	if len(out.Reasons) > 0 {
		a.summary += ": " + out.Reasons[0].Message
	}
	for _, r := range out.Reasons {
		if r.next != nil {
			a.next = append(a.next, *r.next)
		}
	}
	return a, nil
}

// watchGroup describes a group, and again after a while if its members could make progress.
func (s *Server) watchGroup(ctx context.Context, id string, watch time.Duration) (*watchedGroup, error) {
	first, err := s.group(ctx, id)
	seen := &watchedGroup{before: first, after: first, now: time.Now()}
	if err != nil || len(first.GetMembers()) == 0 || len(seen.where(lags)) == 0 {
		return seen, err
	}
	setProgress(ctx, "Watching the group's offsets")
	describeAgain := func() (*adminv1.Group, error) { return s.group(ctx, id) }
	if err := seen.awaitVerdict(ctx, watch, describeAgain); err != nil {
		return nil, err
	}
	seen.open, seen.openErr = s.openSince(ctx, seen.now.Add(-seen.watched))
	return seen, nil
}

// awaitVerdict looks at the group again until it keeps up, or the time is over. Any other verdict needs the whole time,
// since a commit may be yet to come.
func (w *watchedGroup) awaitVerdict(
	ctx context.Context, watch time.Duration, describeAgain func() (*adminv1.Group, error),
) error {
	for began := w.now; ; {
		if err := sleep.For(ctx, min(watchEvery, watch-w.watched)); err != nil {
			return err
		}
		g, err := describeAgain()
		w.watched, w.now = time.Since(began), time.Now()
		isOver := w.watched >= watch
		if err != nil && !isOver {
			continue // The last look decides.
		}
		w.after = g
		if isOver || w.keepsUp() {
			return err
		}
	}
}

// openSince describes the transactions that have been open since a time.
func (s *Server) openSince(ctx context.Context, since time.Time) ([]*adminv1.Transaction, error) {
	listed, err := s.admin.Transactions.ListTransactions(ctx, &adminv1.ListTransactionsRequest{})
	if err != nil {
		return nil, err
	}
	open := slices.DeleteFunc(listed.GetTransactions(), func(t *adminv1.Transaction) bool {
		return t.GetStartedAt() == nil || t.GetStartedAt().AsTime().After(since)
	})
	slices.SortFunc(open, func(a, b *adminv1.Transaction) int {
		return a.GetStartedAt().AsTime().Compare(b.GetStartedAt().AsTime())
	})
	open = open[:min(len(open), transactionsMax)]
	for i, t := range open {
		request := &adminv1.DescribeTransactionRequest{TransactionalId: t.GetTransactionalId()}
		described, err := s.admin.Transactions.DescribeTransaction(ctx, request)
		if err != nil {
			return nil, err
		}
		open[i] = described.GetTransaction()
	}
	return open, nil
}
