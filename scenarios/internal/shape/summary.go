package shape

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Summary sets the shape beside the cluster, with the factors, the notes and what is unknown. No line has a control
// character.
func (s *Shape) Summary() []string {
	var lines []string
	row := func(what string, cluster, scenario any, factor string) {
		line := fmt.Sprintf("%-14s %10v %10v", what, cluster, scenario)
		if factor != "" {
			line += "   " + factor
		}
		lines = append(lines, line)
	}
	size := func(bytes float64) string { return userinput.FormatSize(int64(bytes)) }
	was, is := s.original, totalsOf(s.Topics)
	row("", "cluster", "scenario", "factor")
	row("brokers", len(s.survey.Racks), s.Brokers, "")
	row("racks", countRacks(s.survey.Racks), countRacks(s.Racks), "")
	row("topics", len(s.survey.Topics), len(s.Topics), "")
	row("partitions", was.partitions, is.partitions, ratio(s.PartitionFactor))

	traffic := ratio(s.TrafficFactor)
	if was.recordsPerSecond == 0 {
		traffic = ""
	}
	row("records/s", s.marked(decimal(was.recordsPerSecond), guessedRate), decimal(is.recordsPerSecond), traffic)
	row("bytes/s", s.marked(size(was.bytesPerSecond), guessedRate, guessedSize), size(is.bytesPerSecond), traffic)
	row("stored bytes", s.marked(size(was.storedBytes), guessedStored), size(is.storedBytes), ratio(s.StoredFactor))
	row("groups", len(s.survey.Groups), len(s.GroupKinds), "")

	lines = append(lines, s.notes...)
	for _, unknown := range s.survey.Unknown {
		lines = append(lines, "Unknown: "+unknown+".")
	}
	return xslices.Map(lines, text.Line)
}

// marked puts a question mark behind a sum of which one of these figures is a guess.
func (s *Shape) marked(sum string, figures ...string) string {
	if xslices.Any(slices.Values(figures), func(figure string) bool { return s.original.guessed[figure] }) {
		return sum + "?"
	}
	return sum
}

func countRacks(racks []string) int {
	return xslices.Count(mostFrequent(racks), func(rack string) bool { return rack != "" })
}

// ratio is the scenario to the cluster, as on a map.
func ratio(factor float64) string {
	if factor < 1 {
		return decimal(1/factor) + ":1"
	}
	return "1:" + decimal(factor)
}

// decimal writes three significant digits, or the whole number if that has more, and never an exponent.
func decimal(n float64) string {
	if n >= 100 {
		return strconv.FormatFloat(math.Round(n), 'f', 0, 64)
	}
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(n, 'g', 3, 64), 64) // It has just been formatted.
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}
