package report

import (
	"cmp"
	"io/fs"
	"regexp"
	"slices"
	"sort"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
)

// The bounds of the brokers' logs in the page.
const (
	pageLogLinesMax = 2000
	problemLinesMax = 200 // around one problem
	momentLinesMin  = 3   // around any other moment, while there is room
)

// pageLog is the logs of all brokers by time. Of long logs it has the lines around the moments.
type pageLog struct {
	Lines   []*pageLine
	Omitted int
}

type pageLine struct {
	MS           int64
	Broker, Text string
	IsComplaint  bool

	hasTime bool // else it has that of the line before it, as the lines of a panic do
	isKept  bool
}

// At is the time of the line, if it has one.
func (l *pageLine) At() string {
	if !l.hasTime {
		return ""
	}
	return clock(l.MS)
}

var complaint = regexp.MustCompile(`^(level=|\{"level":")?(WARN|ERROR|FATAL|panic:)`)

// pageLogOf reads the logs twice, so that only the text of the lines that it keeps is in memory. dir may be nil.
func pageLogOf(r *runfile.Run, dir fs.FS, all []*moment) pageLog {
	began := r.StartedAt.Add(time.Duration(r.PreparedMS) * time.Millisecond)
	byLog := map[string][]*pageLine{}
	var lines []*pageLine
	for _, name := range logNames(dir) {
		ms := int64(0)
		eachLine(dir, name, func(l brokerLine) {
			if !l.at.IsZero() {
				ms = max(0, l.at.Sub(began).Milliseconds())
			}
			byLog[name] = append(byLog[name], &pageLine{
				MS: ms, hasTime: !l.at.IsZero(), IsComplaint: complaint.MatchString(l.text),
			})
		})
		lines = append(lines, byLog[name]...)
	}
	slices.SortStableFunc(lines, func(a, b *pageLine) int { return cmp.Compare(a.MS, b.MS) })
	chooseLines(lines, all)
	for name, rest := range byLog {
		eachLine(dir, name, func(l brokerLine) {
			if len(rest) == 0 {
				return // The broker of a kept cluster has written more.
			}
			if rest[0].isKept {
				rest[0].Broker, rest[0].Text = oneLine(l.broker), oneLine(l.text)
			}
			rest = rest[1:]
		})
	}
	total := len(lines)
	lines = slices.DeleteFunc(lines, func(l *pageLine) bool { return !l.isKept })
	return pageLog{Lines: lines, Omitted: total - len(lines)}
}

// chooseLines marks the lines that the page has room for: first those around problems, and around each moment first
// the complaints.
func chooseLines(lines []*pageLine, all []*moment) {
	room := pageLogLinesMax
	keep := func(candidates []*pageLine, most int) {
		for _, onlyComplaints := range []bool{true, false} {
			for _, l := range candidates {
				if room == 0 || most == 0 {
					return
				}
				if !l.isKept && (l.IsComplaint || !onlyComplaints) {
					l.isKept, room, most = true, room-1, most-1
				}
			}
		}
	}
	from := func(ms int64) int { return sort.Search(len(lines), func(i int) bool { return lines[i].MS >= ms }) }
	keepAround := func(m *moment, most int) {
		view := m.View()
		keep(lines[from(m.From):from(view.To+1)], most)
		before := slices.Clone(lines[from(view.From):from(m.From)])
		slices.Reverse(before)
		keep(before, most/4)
	}
	problems := slices.DeleteFunc(slices.Clone(all), func(m *moment) bool { return !m.IsProblem })
	for _, m := range problems {
		keepAround(m, max(momentLinesMin, min(problemLinesMax, pageLogLinesMax/2/len(problems))))
	}
	share := max(momentLinesMin, room/len(all)*4/5)
	for _, m := range all {
		keepAround(m, share)
	}
	keep(lines, room)
}
