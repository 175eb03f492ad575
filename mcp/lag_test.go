package mcp

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
)

// groupAt is a stable group with one member. Each partition is a committed offset and a log end; -1 is none.
func groupAt(offsets ...int64) *adminv1.Group {
	member := &adminv1.GroupMember{MemberId: "m", ClientId: "app", ClientHost: "/h"}
	g := &adminv1.Group{State: "Stable", Members: []*adminv1.GroupMember{member}}
	for i := 0; i < len(offsets); i += 2 {
		p := &adminv1.GroupPosition{Topic: "t", Partition: int32(i / 2), MemberId: "m"}
		if offsets[i] >= 0 {
			p.Committed = wrapperspb.Int64(offsets[i])
		}
		if end := offsets[i+1]; end >= 0 {
			p.LogEnd, p.Lag = wrapperspb.Int64(end), wrapperspb.Int64(end-max(0, offsets[i]))
		}
		g.Positions = append(g.Positions, p)
	}
	return g
}

func TestReasonsForLag(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for _, c := range []struct {
		before, after *adminv1.Group
		change        func(*watchedGroup)
		codes, says   string
	}{
		{groupAt(9, 9), groupAt(9, 9), nil, "", ""},
		{groupAt(1, 9), groupAt(1, 9), func(w *watchedGroup) { w.after.Members = nil }, "NO_MEMBERS", "start its"},
		{groupAt(1, 9), groupAt(1, 9), func(w *watchedGroup) { w.after.State = "Assigning" },
			"REBALANCING", "Assigning"},
		{groupAt(1, 9), groupAt(1, 9), func(w *watchedGroup) { w.after.Generation = 3 }, "REBALANCING", "rose by 3"},
		{groupAt(1, -1, 9, 9), groupAt(1, -1, 9, 9), nil, "PARTITION_OFFLINE", "for t:0"},
		{groupAt(1, 9), groupAt(1, 9), func(w *watchedGroup) { w.after.Positions[0].MemberId = "" },
			"NOT_ASSIGNED", "t:0"},
		{groupAt(-1, 9, 4, 9), groupAt(-1, 9, 4, 20), nil, "NEVER_COMMITTED STALLED", "t:1 did not move in 10s"},
		{groupAt(4, 9, 0, 10), groupAt(4, 9, 100, 110), nil, "STALLED KEEPING_UP", `assigned to "app at h"`},
		{groupAt(4, 9), groupAt(4, 20), func(w *watchedGroup) {
			w.open = []*adminv1.Transaction{{
				TransactionalId: "pay", StartedAt: timestamppb.New(now.Add(-time.Minute)),
				Partitions: []*adminv1.TransactionPartition{{Topic: "t"}},
			}}
		}, "OPEN_TRANSACTION", `"pay" has been open for 1m0s`},
		{groupAt(0, 900), groupAt(300, 1000), nil, "CATCHING_UP", "caught up in 36s"},
		{groupAt(0, 900, 0, 900), groupAt(100, 1900, 100, 1900), nil,
			"TOO_SLOW", "200 records/s are produced and 20/s"},
		{groupAt(0, 900, 0, 5), groupAt(100, 1900, 10, 15), nil, "TOO_SLOW", "hot key"},
		{groupAt(0, 900), groupAt(100, 1900), nil, "TOO_SLOW", "add partitions"},
	} {
		w := &watchedGroup{before: c.before, after: c.after, watched: 10 * time.Second, now: now}
		if c.change != nil {
			c.change(w)
		}
		var codes []string
		reasons := w.reasons()
		for _, r := range reasons {
			codes = append(codes, r.Code)
		}
		if strings.Join(codes, " ") != c.codes || !strings.Contains(fmt.Sprint(reasons), c.says) {
			t.Errorf("expected %s with %q, got %v", c.codes, c.says, reasons)
		}
	}
}

func TestAWatchEndsEarlyOnlyForAGroupThatKeepsUp(t *testing.T) {
	t.Parallel()
	const watch, commitAfter = 6 * time.Second, 2 * time.Second
	for name, c := range map[string]struct {
		after *adminv1.Group
		takes time.Duration
	}{
		"without lag":             {groupAt(9, 9, 50, 50), commitAfter},
		"with new lag only":       {groupAt(20, 22, 60, 61), commitAfter},
		"stalled":                 {groupAt(4, 9, 10, 50), watch},
		"behind in one partition": {groupAt(900, 901, 40, 50), watch},
		"too slow":                {groupAt(10, 900, 51, 900), watch},
	} {
		synctest.Test(t, func(t *testing.T) {
			first, began := groupAt(4, 9, 10, 50), time.Now()
			w := &watchedGroup{before: first, after: first, now: began}
			err := w.awaitVerdict(t.Context(), watch, func() (*adminv1.Group, error) {
				if time.Since(began) < commitAfter {
					return nil, errors.New("the coordinator is moving")
				}
				return c.after, nil
			})
			if err != nil || w.watched != c.takes || w.after != c.after {
				t.Errorf("%s: watched for %v (error: %v), expected %v", name, w.watched, err, c.takes)
			}
		})
	}
}
