package mcp

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// lagReason is one cause of a group's lag, with what was seen of it.
type lagReason struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	Remedy  string `json:"remedy,omitempty"`
	next    *step
}

// watchedGroup is a group at two moments. They are the same where it has no members or no lag.
type watchedGroup struct {
	before, after *adminv1.Group
	watched       time.Duration
	now           time.Time
	open          []*adminv1.Transaction // throughout
	openErr       error                  // why they are not known
	byPartition   map[string]position    // of before; made on first use
}

const codeKeepingUp = "KEEPING_UP"

type position = *adminv1.GroupPosition

// reasons explains the lag, with the gravest cause first.
func (w *watchedGroup) reasons() []lagReason {
	g := w.after
	var out []lagReason
	if offline := w.where(func(p position) bool { return p.GetLogEnd() == nil }); len(offline) > 0 {
		out = append(out, lagReason{
			Code: "PARTITION_OFFLINE", Message: "no leader answers for " + partitionsIn(offline),
			Remedy: "bring their brokers back", next: &step{"diagnose_health", map[string]any{}, "names the brokers"},
		})
	}
	if ps := w.where(isBeyondEnd); len(ps) > 0 {
		out = append(out, lagReason{
			Code: "OFFSET_BEYOND_END",
			Message: "the committed offset is beyond the log end in " + partitionsIn(ps) +
				", so the consumer's auto.offset.reset decides what it reads there",
			Remedy: "start its consumers, or stop them and reset the group's offsets",
		})
	}
	if len(w.where(lags)) == 0 {
		return out
	}
	changes := g.GetGeneration() - w.before.GetGeneration()
	switch {
	case len(g.GetMembers()) == 0:
		return append(out, lagReason{
			Code: "NO_MEMBERS", Message: "the group has no members; " + w.lastCommit(g.GetPositions()),
			Remedy: "start its consumers; those that assign partitions themselves commit without being members",
		})
	case g.GetState() != "Stable" || changes > 1:
		return append(out, lagReason{
			Code: "REBALANCING",
			Message: fmt.Sprintf("the group is %s, and its generation rose by %d in %s",
				g.GetState(), changes, w.window()),
			Remedy: "if it goes on, look for members that restart or exceed max.poll.interval.ms",
		})
	}
	return slices.Concat(out, w.standstills(), w.pace())
}

// keepsUp reports that the group has committed, in every partition, all that was there at the first moment, and that
// nothing else is to be said of it.
func (w *watchedGroup) keepsUp() bool {
	hasOldLag := func(p position) bool {
		return lags(p) && p.GetCommitted().GetValue() < w.earlier(p).GetLogEnd().GetValue()
	}
	isTrouble := func(r lagReason) bool { return r.Code != codeKeepingUp }
	return !slices.ContainsFunc(w.after.GetPositions(), hasOldLag) && !slices.ContainsFunc(w.reasons(), isTrouble)
}

func isBeyondEnd(p position) bool {
	return p.GetLag() == nil && p.GetLogEnd() != nil && p.GetCommitted().GetValue() > p.GetLogEnd().GetValue()
}

func lags(p position) bool { return p.GetLag().GetValue() > 0 }

// isStill reports a partition that had lag at both moments, and no progress between them.
func (w *watchedGroup) isStill(p position) bool {
	was := w.earlier(p)
	return lags(p) && lags(was) && was.GetCommitted().GetValue() == p.GetCommitted().GetValue()
}

// standstills explains the partitions without progress, each by the first cause that fits.
func (w *watchedGroup) standstills() []lagReason {
	var out []lagReason
	still := w.where(w.isStill)
	take := func(fits func(position) bool) []position {
		taken := slices.DeleteFunc(slices.Clone(still), func(p position) bool { return !fits(p) })
		still = slices.DeleteFunc(still, fits)
		return taken
	}
	// The members of a share group own no partitions.
	if ps := take(func(p position) bool { return p.GetMemberId() == "" && w.after.GetType() != "share" }); len(ps) > 0 {
		out = append(out, lagReason{
			Code: "NOT_ASSIGNED", Message: "no member is assigned " + partitionsIn(ps),
			Remedy: "subscribe to the topic, or delete the group's offsets of a topic that it no longer reads",
		})
	}
	for _, t := range w.open {
		isHeld := func(p position) bool {
			return slices.ContainsFunc(t.GetPartitions(), func(in *adminv1.TransactionPartition) bool {
				return in.GetTopic() == p.GetTopic() && in.GetPartition() == p.GetPartition()
			})
		}
		if ps := take(isHeld); len(ps) > 0 {
			id := t.GetTransactionalId()
			out = append(out, lagReason{
				Code: "OPEN_TRANSACTION",
				Message: fmt.Sprintf("the transaction of %s has been open for %s in %s; "+
					"read_committed consumers wait for it",
					ops.QuotedName(id), w.now.Sub(t.GetStartedAt().AsTime()).Round(time.Second), partitionsIn(ps)),
				Remedy: "let its producer end it, or a person runs: ister admin transactions abort " +
					text.Word(abridge(text.Decode(id))),
			})
		}
	}
	if ps := take(func(p position) bool { return p.GetCommitted() == nil }); len(ps) > 0 {
		out = append(out, lagReason{
			Code:    "NEVER_COMMITTED",
			Message: "no offset was ever committed for " + partitionsIn(ps) + ", so all of it counts",
			Remedy:  "check that the consumer commits; with auto.offset.reset=latest it skips these records instead",
		})
	}
	if len(still) > 0 {
		out = append(out, w.stalled(still))
	}
	return out
}

func (w *watchedGroup) stalled(still []position) lagReason {
	p := still[0]
	r := lagReason{
		Code: "STALLED",
		Message: fmt.Sprintf("the committed offset of %s did not move in %s; %s",
			partitionsIn(still), w.window(), w.lastCommit(still)),
		Remedy: "read the consumer's log: it may hang, fail on the next record, be paused, or commit rarely",
		next: &step{"records_read", map[string]any{
			"name": p.GetTopic(), "partition": p.GetPartition(),
			"from": fmt.Sprint(p.GetCommitted().GetValue()), "limit": 1,
		}, "shows the record that it stands at"},
	}
	if reader := w.readerOf(p); reader != "" {
		r.Message += "; the first is assigned to " + strconv.Quote(reader)
	}
	if w.openErr != nil {
		r.Remedy += "; open transactions could not be checked: " + abridge(w.openErr.Error())
	}
	return r
}

// pace compares commits with writes in the partitions that make progress.
func (w *watchedGroup) pace() []lagReason {
	moving := w.where(func(p position) bool {
		return !w.isStill(p) && p.GetLag() != nil && w.earlier(p).GetLag() != nil
	})
	var written, lag, lagBefore int64
	for _, p := range moving {
		was := w.earlier(p)
		written += p.GetLogEnd().GetValue() - was.GetLogEnd().GetValue()
		lag, lagBefore = lag+p.GetLag().GetValue(), lagBefore+was.GetLag().GetValue()
	}
	if lag == 0 {
		return nil
	}
	consumed, seconds := written+lagBefore-lag, w.watched.Seconds()
	rates := fmt.Sprintf("%.0f records/s are produced and %.0f/s committed",
		float64(written)/seconds, float64(consumed)/seconds)
	var r lagReason
	switch {
	case lag <= min(written, consumed):
		return []lagReason{{Code: codeKeepingUp, Message: rates + "; the lag is younger than " + w.window()}}
	case lag < lagBefore:
		left := time.Duration(float64(lag)/float64(lagBefore-lag)*seconds+1) * time.Second
		r = lagReason{Code: "CATCHING_UP", Message: rates + "; at this pace it has caught up in " + left.String()}
	default:
		r = lagReason{Code: "TOO_SLOW", Message: rates + ", so the lag does not shrink"}
	}
	worst, members, partitions := moving[0], len(w.after.GetMembers()), len(w.after.GetPositions())
	switch {
	case len(moving) > 1 && worst.GetLag().GetValue() > lag*4/5:
		r.Remedy = "most of it is in " + partitionsIn(moving[:1]) +
			": look for a hot key, or at the member that reads it"
	case members >= partitions && w.after.GetType() != "share":
		r.Remedy = "each partition has a member of its own, so more would be idle: process faster, or add partitions"
	default:
		r.Remedy = fmt.Sprintf("%d partitions have %s: add consumers, or process faster",
			partitions, plural.Count(members, "member"))
	}
	return []lagReason{r}
}

// where lists the positions that fit, with the most lag first.
func (w *watchedGroup) where(fits func(position) bool) []position {
	out := slices.DeleteFunc(slices.Clone(w.after.GetPositions()), func(p position) bool { return !fits(p) })
	slices.SortStableFunc(out, func(a, b position) int { return worstFirst(known(a.GetLag()), known(b.GetLag())) })
	return out
}

// earlier is a partition's position at the first moment, or nil.
func (w *watchedGroup) earlier(p position) position {
	if w.byPartition == nil {
		w.byPartition = map[string]position{}
		for _, was := range w.before.GetPositions() {
			w.byPartition[partitionName(was)] = was
		}
	}
	return w.byPartition[partitionName(p)]
}

func (w *watchedGroup) readerOf(p position) string {
	for _, m := range w.after.GetMembers() {
		if m.GetMemberId() == p.GetMemberId() {
			return abridge(m.GetClientId()) + " at " + strings.TrimPrefix(m.GetClientHost(), "/")
		}
	}
	return ""
}

func (w *watchedGroup) window() string { return w.watched.Round(time.Second).String() }

func (w *watchedGroup) lastCommit(positions []position) string {
	var last time.Time
	for _, p := range positions {
		if at := p.GetCommittedAt(); at != nil && at.AsTime().After(last) {
			last = at.AsTime()
		}
	}
	if last.IsZero() {
		return "no time of a commit is known"
	}
	return "the last commit was " + max(0, w.now.Sub(last)).Round(time.Second).String() + " ago"
}

func partitionName(p position) string { return fmt.Sprint(p.GetTopic(), ":", p.GetPartition()) }

// partitionsIn names the first few partitions.
func partitionsIn(positions []position) string {
	const named = 3
	var names []string
	for _, p := range positions[:min(len(positions), named)] {
		names = append(names, partitionName(p))
	}
	if len(positions) > named {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), len(positions)-named)
	}
	return strings.Join(names, ", ")
}
