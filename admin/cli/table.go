package cli

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// maxColumns is the width that tables fit.
const maxColumns = 100

// ellipsis stands for what was cut from a cell.
const ellipsis = ".."

// table is printed with aligned columns.
type table struct {
	header []string
	rows   [][]string
}

func newTable(header ...string) *table { return &table{header: header} }

func (t *table) row(cells ...string) { t.rows = append(t.rows, xslices.Map(cells, oneLine)) }

// oneLine quotes a value that would break its line or drive a terminal.
func oneLine(value string) string {
	if text.Line(value) == value {
		return value
	}
	return text.Show(value)
}

// print writes the table. Where it is too wide, the widest columns are cut; the
// whole text is in the other output formats.
func (t *table) print(w io.Writer) {
	widths, least := make([]int, len(t.header)), xslices.Map(t.header, utf8.RuneCountInString)
	for _, row := range append([][]string{t.header}, t.rows...) {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
			least[i] = max(least[i], leastWidth(cell))
		}
	}
	if last := len(widths) - 1; t.header[last] == "" {
		fit(widths[:last], least) // A last column without a heading holds notes. They run over rather than cut a name.
	} else {
		fit(widths, least)
	}
	for _, row := range append([][]string{t.header}, t.rows...) {
		var line strings.Builder
		for i, cell := range row {
			if i > 0 {
				line.WriteString("  ")
			}
			fmt.Fprintf(&line, "%-*s", widths[i], cut(cell, widths[i]))
		}
		fmt.Fprintln(verbatim(w), strings.TrimRight(line.String(), " "))
	}
}

// fit narrows the widest column until the table fits, or until that column has its least width.
func fit(widths, least []int) {
	for {
		total, widest := 2*(len(widths)-1), 0
		for i, width := range widths {
			total += width
			if width > widths[widest] {
				widest = i
			}
		}
		if total <= maxColumns || widths[widest] <= least[widest] {
			return
		}
		widths[widest]--
	}
}

// podName matches the pod of a StatefulSet.
var podName = regexp.MustCompile(`-[0-9]+$`)

// figure matches a word that is a number, a percentage, a duration, a time or a list of ids.
var figure = regexp.MustCompile(`(^| )[-+~<>(]?\d[-\d.,:/%dhmsµTZ]*([KMGTP]i?B(/s)?)?\)?( |$)`)

// leastWidth is how far a cell may be cut. One with a figure stays whole, since a part of it would be another figure.
// An address keeps what tells it from its neighbours: its port, and all of an IP address or of a pod's name.
func leastWidth(cell string) int {
	const leastOfName = len(ellipsis) + 2
	if figure.MatchString(cell) {
		return utf8.RuneCountInString(cell)
	}
	host, port, isAddress := splitAddress(cell)
	if !isAddress {
		return leastOfName
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return len(cell)
	}
	if label, _, _ := strings.Cut(host, "."); podName.MatchString(label) {
		return len(label + ellipsis + ":" + port)
	}
	return leastOfName + len(ellipsis+":"+port)
}

func splitAddress(cell string) (host, port string, isAddress bool) {
	host, port, err := net.SplitHostPort(cell)
	isNumber := port != "" && strings.Trim(port, "0123456789") == ""
	return host, port, err == nil && isNumber && !strings.ContainsAny(host, " /") && len(port) <= 5
}

// cut keeps the end, which tells names apart better than the start. An address first loses its domain.
func cut(cell string, width int) string {
	runes := []rune(cell)
	if len(runes) <= width {
		return cell
	}
	if host, port, isAddress := splitAddress(cell); isAddress && strings.Contains(host, ".") {
		label, _, _ := strings.Cut(host, ".")
		end := ellipsis + ":" + port
		return cut(label, width-len(end)) + end
	}
	return ellipsis + string(runes[len(runes)-width+len(ellipsis):])
}

// fields prints "Name:  value" lines with the values aligned.
type fields struct {
	names, values []string
}

func (f *fields) add(name, value string) {
	f.names, f.values = append(f.names, oneLine(name)+":"), append(f.values, oneLine(value))
}

func (f *fields) print(w io.Writer) {
	width := 0
	for _, name := range f.names {
		width = max(width, len(name))
	}
	for i, name := range f.names {
		fmt.Fprintf(verbatim(w), "%-*s  %s\n", width, name, f.values[i])
	}
}
