package verb

import (
	"regexp"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// variant is the command of a verb when an input changes what the verb does, beyond a flag.
type variant struct {
	input   string
	value   string // that selects it; "" is any that is set
	pattern string
}

var variants = map[string]variant{
	"topic.create": {
		input:   "like",
		pattern: "ister admin topics create {name}<each of {like}> --partitions <those of that topic>",
	},
	"cluster.onboard": {
		input: "batches",
		pattern: "for i in $(seq {batches}); do " +
			"ister admin cluster onboarding advance {node_id} --max-moves {max_moves} --wait; done",
	},
	"cluster.scale_in": {
		input: "step", value: "advance",
		pattern: "ister admin cluster scale-in advance {node_id} --max-moves {max_moves} --wait; " +
			"<again until it is empty>",
	},
}

// pattern is the command pattern that fits the inputs. An expression, whose value only a run knows, selects no variant.
func (v *Verb) pattern(value func(string) (string, bool)) string {
	other, exists := variants[v.Name]
	if !exists {
		return v.Command
	}
	text, given := value(other.input)
	set := given && text != "" && text != "0" && !strings.HasPrefix(text, "${")
	if set && (other.value == "" || other.value == text) {
		return other.pattern
	}
	return v.Command
}

// asWords turns a list in the scenario's notation, [a, b], into the words of a command line.
func (v *Verb) asWords(value func(string) (string, bool)) func(string) (string, bool) {
	return func(name string) (string, bool) {
		text, given := value(name)
		if f, _ := v.Inputs.Field(name); f.Type.Kind == spec.KindList && strings.HasPrefix(text, "[") {
			text = strings.ReplaceAll(strings.TrimSuffix(text[1:], "]"), ", ", " ")
		}
		if f, _ := v.Inputs.Field(name); f.Type.Kind == spec.KindCurve && strings.Contains(text, "at=") {
			text = "a curve of"
		}
		if name == "config" {
			text = strings.ReplaceAll(text, " ", " --config ")
		}
		if v.takesKafkaName(name) {
			text = strings.Join(xslices.Map(strings.Split(text, " "), names.KafkaTopic), " ")
		}
		return text, given
	}
}

var loopOfOne = regexp.MustCompile(`for i in \$\(seq 1\); do (.*?)(?:;|( &)) done`)

// unrolled replaces a loop that runs once by its body. Its $i goes, since verbs number names only from a count of 2.
func unrolled(line string) string {
	return loopOfOne.ReplaceAllStringFunc(line, func(loop string) string {
		return strings.ReplaceAll(loopOfOne.ReplaceAllString(loop, "$1$2"), "$i", "")
	})
}
