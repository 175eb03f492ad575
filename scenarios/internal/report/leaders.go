package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/history"
)

// The bounds of what is shown of leaders.
const (
	brokersShownMax = 12
	changesShownMax = 5
	stretchesMax    = 1200 // on the timeline, of all brokers
)

// leadership is who led during a run. The controller's samples have the number of leaders on each broker, and the
// acknowledgements in the history have the leader of each partition under load.
type leadership struct {
	samples []timedSample
	brokers []string // at most brokersShownMax
	omitted int      // brokers
	changes []leaderChange
}

type timedSample struct {
	ms int64
	*runfile.Sample
}

// leaderChange is the first acknowledgement of a partition by another broker.
type leaderChange struct {
	ms                  int64
	Partition, From, To string
}

// At is when it was seen.
func (c leaderChange) At() string { return clock(c.ms) }

func leadershipOf(r *runfile.Run, h *history.History, samples []runfile.Event) *leadership {
	l := &leadership{}
	names, seen := map[int64]string{}, map[string]bool{}
	for _, e := range samples {
		if len(l.samples) == 0 && len(e.Sample.Brokers) == 0 {
			continue // the cluster has not begun
		}
		l.samples = append(l.samples, timedSample{max(0, e.MS-r.PreparedMS), e.Sample})
		for _, b := range e.Sample.Brokers {
			names[b.NodeID], seen[b.Name] = b.Name, true
		}
	}
	all := slices.SortedFunc(maps.Keys(seen), byName)
	l.brokers = all[:min(len(all), brokersShownMax)]
	l.omitted = len(all) - len(l.brokers)
	l.changes = leaderChanges(h, func(id int32) string { return cmp.Or(names[int64(id)], fmt.Sprint("node ", id)) })
	return l
}

func leaderChanges(h *history.History, nameOf func(int32) string) (changes []leaderChange) {
	var acks []*history.Send
	for i := range h.Sends {
		if s := &h.Sends[i]; s.Outcome == history.OK && s.Broker >= 0 {
			acks = append(acks, s)
		}
	}
	slices.SortStableFunc(acks, func(a, b *history.Send) int { return cmp.Compare(a.Return, b.Return) })
	newest := map[history.Slot]*history.Send{}
	for _, s := range acks {
		before := newest[s.Slot]
		if before != nil && s.Offset < before.Offset {
			continue // A late answer of the old leader is no change back.
		}
		if before != nil && before.Broker != s.Broker {
			changes = append(changes, leaderChange{s.Return / 1e6, nameOfSlot(s.Slot), nameOf(before.Broker), nameOf(s.Broker)})
		}
		newest[s.Slot] = s
	}
	return changes
}

// leadersAt is who led around a moment.
type leadersAt struct {
	Brokers        []string
	Rows           []leadersRow
	Changes        []leaderChange
	ChangesOmitted int
}

// leadersRow is one sample.
type leadersRow struct {
	At, Controller string
	Cells          []string // one for each broker; nil if the sample has none
	Unread         string   // why it has none
}

// at shows the last samples before a moment and before its end, and the first after its effects.
func (l *leadership) at(m *moment) leadersAt {
	var out leadersAt
	effects := m.effects()
	first := sort.Search(len(l.changes), func(i int) bool { return l.changes[i].ms >= effects.From })
	end := sort.Search(len(l.changes), func(i int) bool { return l.changes[i].ms > effects.To })
	out.Changes = l.changes[first:min(end, first+changesShownMax)]
	out.ChangesOmitted = end - first - len(out.Changes)
	if len(l.samples) == 0 {
		return out
	}
	after := func(ms int64) int {
		return sort.Search(len(l.samples), func(i int) bool { return l.samples[i].ms > ms })
	}
	chosen := slices.Compact([]int{max(0, after(m.From)-1), max(0, after(m.To)-1), min(len(l.samples)-1, after(effects.To))})
	for _, name := range l.brokers {
		if slices.ContainsFunc(chosen, func(i int) bool { return l.samples[i].leadersOf(name) != "" }) {
			out.Brokers = append(out.Brokers, name)
		}
	}
	for _, i := range chosen {
		s := l.samples[i]
		row := leadersRow{At: clock(s.ms), Controller: s.Controller}
		if s.Brokers == nil {
			row.Unread = oneLine(s.Unread["brokers"])
		} else {
			for _, name := range out.Brokers {
				row.Cells = append(row.Cells, s.leadersOf(name))
			}
		}
		out.Rows = append(out.Rows, row)
	}
	return out
}

func (s timedSample) broker(name string) *runfile.BrokerSample {
	for i := range s.Brokers {
		if s.Brokers[i].Name == name {
			return &s.Brokers[i]
		}
	}
	return nil
}

// leadersOf is how many partitions a broker led, for people; "" if it was no member.
func (s timedSample) leadersOf(name string) string {
	switch b := s.broker(name); {
	case b == nil:
		return ""
	case b.Fenced:
		return fmt.Sprint(b.Leaders, " fenced")
	case b.State != "":
		return fmt.Sprint(b.Leaders, " ", oneLine(b.State))
	default:
		return fmt.Sprint(b.Leaders)
	}
}

// stretches has for each broker the periods in which its number of leaders stayed the same. It leaves out samples
// until they are few enough.
func (l *leadership) stretches(end int64) [][]timelineBar {
	for every := 1; ; every *= 2 {
		var rows [][]timelineBar
		total := 0
		for _, name := range l.brokers {
			rows = append(rows, l.stretchesOf(name, every, end))
			total += len(rows[len(rows)-1])
		}
		if total <= stretchesMax {
			return rows
		}
	}
}

func (l *leadership) stretchesOf(name string, every int, end int64) (row []timelineBar) {
	isMember := false
	for i := 0; i < len(l.samples) && l.samples[i].ms < end; i += every {
		s := l.samples[i]
		next := timelineBar{period: period{s.ms, end}, Label: s.leadersOf(name)}
		if i+every < len(l.samples) {
			next.To = min(end, l.samples[i+every].ms)
		}
		b := s.broker(name)
		if s.Brokers != nil {
			isMember = b != nil
		}
		switch {
		case !isMember:
			continue
		case b == nil:
			next.Label, next.Class = "not read", "unread"
		case b.Fenced:
			next.Class = "problem"
		case b.Leaders > 0:
			next.Class = "leads"
		}
		if b != nil && s.Controller == name {
			next.Label += ", controller"
		}
		if n := len(row); n > 0 && row[n-1].Label == next.Label && row[n-1].To == next.From {
			row[n-1].To, row[n-1].Next = next.To, next.To
			continue
		}
		next.Next = next.To
		row = append(row, next)
	}
	return row
}
