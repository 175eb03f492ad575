package app

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/effect"
)

// Formats lists the formats that an output command may print.
var Formats = []string{"auto", "lines", "json", "csv"}

// extractor finds the id and the part of an output.
type extractor struct {
	id   place
	part *place // nil: outputs have none
	// named says that the user named the id's place. Otherwise the id is where the inputs have it, and a table without
	// that column has the id in its first one.
	named  bool
	format string
}

func (x extractor) record(r *kgo.Record) effect.Output {
	out := effect.Output{ID: x.id.read(r), Checksum: crc32.ChecksumIEEE(r.Value), Text: excerpt(string(r.Value))}
	if x.part != nil {
		out.Part = x.part.read(r)
	}
	return out
}

// rows reads what a command printed. The Offset of an output is its line, or its place in a JSON array.
func (x extractor) rows(printed []byte) ([]effect.Output, error) {
	format, trimmed := x.format, bytes.TrimSpace(printed)
	switch {
	case len(trimmed) == 0:
		return nil, nil
	case format != "auto":
	case trimmed[0] == '{' || trimmed[0] == '[':
		format = "json"
	case x.id.kind == inValue:
		format = "lines"
	default:
		format = "csv"
	}
	if format == "csv" {
		return x.table(printed)
	}
	if format == "lines" {
		x.id = place{kind: inValue}
	}
	values := slices.Collect(bytes.Lines(printed))
	if format == "json" {
		// If this fails, each line is read alone: one that a killed copy left unfinished is an output without an id.
		if whole, err := jsonSample(printed); err == nil {
			values = whole
		}
	}
	var outputs []effect.Output
	for i, value := range values {
		if value = bytes.TrimSpace(value); len(value) > 0 {
			out := x.record(&kgo.Record{Value: value})
			out.Offset, out.Truncated = int64(i+1), out.ID == "" && isTruncated(value)
			outputs = append(outputs, out)
		}
	}
	return outputs, nil
}

// isTruncated reports whether a line is the start of a JSON object.
func isTruncated(line []byte) bool {
	err := json.NewDecoder(bytes.NewReader(line)).Decode(new(json.RawMessage))
	return line[0] == '{' && errors.Is(err, io.ErrUnexpectedEOF)
}

// decoration matches the rule below the header of psql's tables, and the count after them.
var decoration = regexp.MustCompile(`^([-+]+|\(\d+ rows?\))$`)

// table reads columns that commas, tabs, bars or semicolons separate, with or without a header row.
func (x extractor) table(printed []byte) ([]effect.Output, error) {
	reader := csv.NewReader(bytes.NewReader(printed))
	reader.Comma, reader.FieldsPerRecord, reader.LazyQuotes = separatorOf(bytes.TrimSpace(printed)), -1, true
	var outputs []effect.Output
	var first []string
	var at columns
	for {
		row, err := reader.Read()
		if errors.Is(err, io.EOF) {
			return outputs, nil
		} else if err != nil {
			return nil, fmt.Errorf("it is not CSV: %w", err)
		}
		for i := range row {
			row[i] = strings.TrimSpace(row[i])
		}
		if len(row) == 1 && (row[0] == "" || decoration.MatchString(row[0])) {
			continue
		}
		if first == nil {
			first = row
			if at, err = x.columnsOf(row); err != nil {
				return nil, err
			}
		}
		if at.header && slices.Equal(row, first) { // Each copy may have written one.
			continue
		}
		line, _ := reader.FieldPos(0)
		out := effect.Output{ID: cell(row, at.id), Part: cell(row, at.part)}
		whole := strings.Join(row, string(reader.Comma))
		out.Offset, out.Checksum, out.Text = int64(line), crc32.ChecksumIEEE([]byte(whole)), excerpt(whole)
		outputs = append(outputs, out)
	}
}

// columns are indexes into a row; part is -1 without one.
type columns struct {
	id, part int
	header   bool
}

func (x extractor) columnsOf(first []string) (columns, error) {
	at := columns{part: -1}
	find := func(p place) (int, error) {
		if n, err := strconv.Atoi(p.name); err == nil && n > 0 {
			return n - 1, nil
		}
		i := slices.IndexFunc(first, func(name string) bool { return strings.EqualFold(name, p.name) })
		if i < 0 {
			return 0, fmt.Errorf("its first row names no column %s: %s; print a header row, or give the column's number",
				p.name, excerpt(strings.Join(first, ", ")))
		}
		at.header = true
		return i, nil
	}
	var err error
	if at.id, err = find(x.id); err != nil && x.named {
		return at, err
	}
	// Every id has a digit, so a first row without one in that column is a header.
	at.header = at.header || !strings.ContainsAny(cell(first, at.id), "0123456789")
	if err = nil; x.part != nil {
		at.part, err = find(*x.part)
	}
	return at, err
}

func cell(row []string, column int) string {
	if column < 0 || column >= len(row) {
		return ""
	}
	return row[column]
}

// documents reads what a command printed as rows that are compared: JSON, or columns that are named by their numbers.
func (x extractor) documents(printed []byte) []string {
	trimmed := bytes.TrimSpace(printed)
	isJSON := bytes.HasPrefix(trimmed, []byte("{")) || bytes.HasPrefix(trimmed, []byte("["))
	if values, err := jsonSample(trimmed); err == nil && (x.format == "json" || x.format == "auto" && isJSON) {
		return xslices.Map(values, func(value []byte) string { return string(value) })
	}
	var rows []string
	for line := range bytes.Lines(trimmed) {
		if line = bytes.TrimSpace(line); len(line) == 0 || decoration.Match(line) {
			continue
		}
		reader := csv.NewReader(bytes.NewReader(line))
		reader.Comma, reader.LazyQuotes = separatorOf(trimmed), true
		if cells, err := reader.Read(); err == nil && !isJSON && x.format != "lines" {
			object := map[string]any{}
			for i, cell := range cells {
				object[strconv.Itoa(i+1)] = strings.TrimSpace(cell)
			}
			line = encodeJSON(object)
		}
		rows = append(rows, string(line))
	}
	return rows
}
