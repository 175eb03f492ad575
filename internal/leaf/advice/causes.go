package advice

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Finding is what a check says of one object, such as "topic /default/orders" or "node 3".
type Finding struct{ Code, Object, Message, Remedy string }

// Cause stands for the findings that say the same of different objects.
type Cause struct {
	First   int    // index of the first of them
	Message string // its message, with a count of the others
}

// othersNamed is how many further objects a cause names.
const othersNamed = 2

var numbers = regexp.MustCompile(`\d+`)

// cause is a finding without the name of its object, and without numbers.
func (f Finding) cause() Finding {
	kind, name, _ := strings.Cut(f.Object, " ")
	general := func(sentence string) string {
		return numbers.ReplaceAllString(strings.ReplaceAll(sentence, name, ""), "")
	}
	out := Finding{Code: f.Code, Object: general(kind), Remedy: general(f.Remedy)}
	// Messages about topics differ in their grammar and their lists of replicas, so the remedy alone tells them apart.
	if isOneOfMany := kind == "topic" || kind == "partition"; !isOneOfMany || f.Remedy == "" {
		out.Message = general(f.Message)
	}
	return out
}

// Causes names each cause among the findings once, in their order.
func Causes(found []Finding) []Cause {
	var causes []Cause
	var others [][]string
	places := map[Finding]int{}
	for i, f := range found {
		cause := f.cause()
		if at, isKnown := places[cause]; isKnown && found[causes[at].First].Object != f.Object {
			others[at] = append(others[at], f.Object)
			continue
		}
		places[cause] = len(causes)
		causes = append(causes, Cause{First: i, Message: f.Message})
		others = append(others, nil)
	}
	for at, objects := range others {
		causes[at].Message += likewise(slices.Compact(objects))
	}
	return causes
}

func likewise(objects []string) string {
	if len(objects) == 0 {
		return ""
	}
	named := strings.Join(objects[:min(len(objects), othersNamed)], ", ")
	if len(objects) > othersNamed {
		named += ", ..."
	}
	return fmt.Sprintf(" (likewise %d more: %s)", len(objects), named)
}
