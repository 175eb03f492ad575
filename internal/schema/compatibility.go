package schema

import (
	"fmt"
	"slices"
	"strings"
)

// Level is a compatibility level.
type Level string

// The levels. Backward means that the new schema reads old data, and Forward that the old schema reads new data.
const (
	None               Level = "NONE"
	Backward           Level = "BACKWARD"
	BackwardTransitive Level = "BACKWARD_TRANSITIVE"
	Forward            Level = "FORWARD"
	ForwardTransitive  Level = "FORWARD_TRANSITIVE"
	Full               Level = "FULL"
	FullTransitive     Level = "FULL_TRANSITIVE"
)

// Levels lists all levels.
var Levels = []Level{None, Backward, BackwardTransitive, Forward, ForwardTransitive, Full, FullTransitive}

// ParseLevel reads a level in any case.
func ParseLevel(s string) (Level, error) {
	if level := Level(strings.ToUpper(s)); slices.Contains(Levels, level) {
		return level, nil
	}
	return "", fmt.Errorf("compatibility level: got %.40q, expected one of %v", s, Levels)
}

// IsTransitive reports whether the level compares with all earlier versions, and not only with the latest.
func (l Level) IsTransitive() bool { return strings.HasSuffix(string(l), "_TRANSITIVE") }

// Version is a schema with its version number in a subject.
type Version struct {
	Number int
	Schema *Schema
}

// Check returns why next may not follow the earlier versions, which are oldest first, or nothing if it may. The
// messages have the shape of Confluent's verbose messages, and are about the newest version that next is incompatible
// with.
func Check(level Level, next *Schema, earlier []Version) []string {
	if level == None {
		return nil
	}
	if !level.IsTransitive() {
		earlier = earlier[max(0, len(earlier)-1):]
	}
	for _, old := range slices.Backward(earlier) {
		var messages []string
		if level != Forward && level != ForwardTransitive {
			messages = cannotRead(next, old.Schema, "new", "old")
		}
		if level != Backward && level != BackwardTransitive {
			messages = append(messages, cannotRead(old.Schema, next, "old", "new")...)
		}
		if len(messages) > 0 {
			return append(slices.Compact(messages),
				fmt.Sprintf("{oldSchemaVersion: %d}", old.Number),
				fmt.Sprintf("{oldSchema: '%s'}", old.Schema.text),
				fmt.Sprintf("{validateFields: 'false', compatibility: '%s'}", level))
		}
	}
	return nil
}

func cannotRead(reader, writer *Schema, readerName, writerName string) []string {
	if reader.kind != writer.kind {
		return []string{"Incompatible because of different schema type"}
	}
	var messages []string
	for _, d := range reader.format.differences(writer.format) {
		path := "#" + d.path
		if reader.kind == Avro {
			path = d.path
		}
		if d.path == "" {
			path += "/"
		}
		text := strings.NewReplacer("READER", readerName+" schema", "WRITER", writerName+" schema", "PATH", "'"+path+"'").
			Replace(d.description)
		if reader.kind == Avro {
			const shape = "{errorType:'%s', description:'%s', additionalInfo:'%s'}"
			messages = append(messages, fmt.Sprintf(shape, d.code, text, d.detail))
			continue
		}
		if d.detail != "" {
			text += ": " + d.detail
		}
		messages = append(messages, fmt.Sprintf(`{errorType:"%s", description:"%s"}`, d.code, text))
	}
	return messages
}

// difference is one reason why a reader's schema cannot read a writer's data.
type difference struct {
	code        string // Confluent's errorType
	description string // with the placeholders READER, WRITER and PATH
	detail      string
	path        string // below the pair of types that was compared
}

func differ(code, description, detail string) []difference {
	return []difference{{code: code, description: description, detail: detail[:min(len(detail), detailMaxBytes)]}}
}

// under returns the differences with a step put before their paths.
func under(step string, differences []difference) []difference {
	differences = slices.Clone(differences)
	for i := range differences {
		path := "/" + step[:min(len(step), detailMaxBytes)] + differences[i].path
		differences[i].path = path[:min(len(path), detailMaxBytes)]
	}
	return differences
}

const (
	// differencesMax bounds what is reported for one pair of schemas, and detailMaxBytes each path and detail.
	differencesMax = 50
	detailMaxBytes = 1000
	// comparisonStepsMax and comparisonDepthMax bound the work on one pair of schemas.
	comparisonStepsMax = 1_000_000
	comparisonDepthMax = 4 * DepthMax
)

// comparison compares two graphs of types, which may have cycles, and remembers the result for each pair.
//
// A pair that is met again while it is being compared is assumed to be compatible. If it turns out not to be, every
// success since its comparison began may depend on that assumption, and is forgotten. A failure never depends on an
// assumption.
type comparison[T comparable] struct {
	rules     func(reader, writer T) []difference
	results   map[[2]T][]difference
	successes [][2]T // the pairs in results without differences, in the order in which they began
	steps     int
	depth     int
}

// run compares two roots. A comparison that is beyond the limits has failed.
func (c *comparison[T]) run(reader, writer T) []difference {
	c.results = map[[2]T][]difference{}
	found := c.compare(reader, writer)
	if c.steps > comparisonStepsMax {
		return differ("TOO_COMPLEX", "The READER and the WRITER need too many steps to be compared", "")
	}
	return found
}

// spend counts work, and reports whether the comparison may go on.
func (c *comparison[T]) spend(steps int) bool {
	c.steps += steps
	return c.steps <= comparisonStepsMax
}

func (c *comparison[T]) compare(reader, writer T) []difference {
	if c.depth > comparisonDepthMax {
		c.spend(comparisonStepsMax)
	}
	pair := [2]T{reader, writer}
	found, isKnown := c.results[pair]
	if !c.spend(1 + len(found)) {
		return nil
	}
	if isKnown {
		return found
	}
	begin := len(c.successes)
	c.results[pair], c.successes = nil, append(c.successes, pair)
	c.depth++
	found = c.rules(reader, writer)
	c.depth--
	if len(found) == 0 {
		return nil
	}
	for _, assumed := range c.successes[begin:] {
		delete(c.results, assumed)
	}
	found = slices.Clone(found[:min(len(found), differencesMax)])
	c.results[pair], c.successes = found, c.successes[:begin]
	return found
}
