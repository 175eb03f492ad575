package report

import (
	"bufio"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"time"
)

// How many lines of each broker's log are shown before and after a moment.
const (
	brokerLinesBefore = 3
	brokerLinesAfter  = 3
	brokerLinesMax    = 24 // of all brokers
	brokerLineMax     = 1 << 20
)

type brokerLine struct {
	at           time.Time
	broker, text string
}

// logTime finds the time of a line in either format of log/slog.
var logTime = regexp.MustCompile(`time=(\S+) |"time":"([^"]+)",`)

// brokerLogs returns for each moment the lines around it, by time. A zero moment has none. A log that cannot be read,
// as that of an attached cluster, is left out: it explains a verdict, and is no part of it.
func brokerLogs(dir fs.FS, moments []time.Time) [][]brokerLine {
	if dir == nil || len(moments) == 0 {
		return nil
	}
	found := make([][]brokerLine, len(moments))
	names, _ := fs.Glob(dir, "brokers/*/log") // the only error is a bad pattern
	for _, name := range names {
		for i, lines := range linesAround(dir, name, moments) {
			found[i] = append(found[i], lines...)
		}
	}
	for i, lines := range found {
		slices.SortStableFunc(lines, func(a, b brokerLine) int {
			return int(a.at.Sub(moments[i]).Abs().Milliseconds() - b.at.Sub(moments[i]).Abs().Milliseconds())
		})
		found[i] = lines[:min(len(lines), brokerLinesMax)]
		slices.SortStableFunc(found[i], func(a, b brokerLine) int { return a.at.Compare(b.at) })
	}
	return found
}

// linesAround reads one log, once.
func linesAround(dir fs.FS, name string, moments []time.Time) [][]brokerLine {
	file, err := dir.Open(name)
	if err != nil {
		return nil
	}
	defer func() { _ = file.Close() }()
	found, after := make([][]brokerLine, len(moments)), make([]int, len(moments))
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, brokerLineMax)
	for lines.Scan() {
		match := logTime.FindStringSubmatchIndex(lines.Text())
		if match == nil {
			continue
		}
		at, err := time.Parse(time.RFC3339Nano, string(logTime.ExpandString(nil, "$1$2", lines.Text(), match)))
		if err != nil {
			continue
		}
		line := brokerLine{at, path.Base(path.Dir(name)), lines.Text()[:match[0]] + lines.Text()[match[1]:]}
		for i, moment := range moments {
			switch {
			case moment.IsZero() || after[i] == brokerLinesAfter:
			case after[i] > 0 || at.After(moment):
				found[i], after[i] = append(found[i], line), after[i]+1
			default:
				found[i] = append(found[i][max(0, len(found[i])-brokerLinesBefore+1):], line)
			}
		}
	}
	return found
}
