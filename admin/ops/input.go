package ops

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// Subject is what an input names. Front ends take their checks, completions and examples from it.
type Subject string

// The subjects.
const (
	OfNode        Subject = "node"      // an int32, or a []int32 of which an MCP tool takes one
	OfAddress     Subject = "address"   // a string: the admin address of a broker
	OfOperation   Subject = "operation" // a uint64, which people write as op-17
	OfTopic       Subject = "topic"
	OfNamespace   Subject = "namespace"
	OfGroup       Subject = "group"
	OfTransaction Subject = "transaction" // a transactional id
)

// Input is one field of an operation's inputs. Its type is a bool, string, int32, int64, uint64, time.Duration,
// []string, []int32, or a map[string]string of settings. Its tags say the rest:
//
//	doc       what it means. A field without one is only for Go callers and for a front end's own code.
//	arg       the command takes it as this argument, such as NAME. "NAME..." repeats the operation for each name.
//	flag      the command's flag, if that is not the field's name as in --max-moves; "-": none
//	name      its name in tools and verbs, if that is not the field's name as in max_moves; "-": none
//	of        its Subject
//	required  "true" if it must be given; an argument must, unless it is in brackets
//	default, enum, min, max   as for the inputs of a verb
//
// DryRun, PlacementRevision, Reason, Config and DeleteConfig mean the same in every operation, and need no tags.
type Input struct {
	Name, Flag, Arg, Doc string
	Of                   Subject
	IsRequired           bool
	Default              string
	Enum                 []string
	// Min and Max bound a number in tools and verbs, and a duration in seconds. A Max of 0 is no bound.
	Min, Max int64

	field int
}

// The fields that Run and Plan know.
const (
	dryRunField   = "DryRun"
	revisionField = "PlacementRevision"
)

var commonTags = map[string]reflect.StructTag{
	dryRunField:    `doc:"show what would be done, and change nothing"`,
	revisionField:  `name:"-" doc:"refuse unless the cluster is still at this placement revision"`,
	"Config":       `doc:"settings by their Kafka names, such as {\"retention.ms\": \"60000\"}"`,
	"DeleteConfig": `doc:"settings that go back to their defaults"`,
	"Reason":       `doc:"why, for the record"`,
}

// None is the inputs of an operation that has none.
type None struct{}

var wordStart = regexp.MustCompile(`([a-z0-9])([A-Z])`)

func inputsOf(t reflect.Type) (inputs []Input) {
	for i := range t.NumField() {
		field := t.Field(i)
		tag := cmp.Or(field.Tag, commonTags[field.Name])
		if tag.Get("doc") == "" {
			continue
		}
		name := strings.ToLower(wordStart.ReplaceAllString(field.Name, "${1}_$2"))
		in := Input{
			Name:    strings.TrimPrefix(cmp.Or(tag.Get("name"), name), "-"),
			Flag:    strings.TrimPrefix(cmp.Or(tag.Get("flag"), strings.ReplaceAll(name, "_", "-")), "-"),
			Arg:     tag.Get("arg"),
			Doc:     tag.Get("doc"),
			Of:      Subject(tag.Get("of")),
			Default: tag.Get("default"),
			Enum:    strings.FieldsFunc(tag.Get("enum"), func(r rune) bool { return r == '|' }),
			Min:     bound(tag.Get("min")),
			Max:     bound(tag.Get("max")),
			field:   i,
		}
		in.IsRequired = tag.Get("required") == "true" || in.Arg != "" && !strings.HasPrefix(in.Arg, "[")
		inputs = append(inputs, in)
	}
	return inputs
}

func bound(tag string) int64 {
	n, err := strconv.ParseInt(cmp.Or(tag, "0"), 10, 64)
	if err != nil {
		panic("ops: the bound " + tag + " is no number")
	}
	return n
}

// Field returns a pointer to this input in an operation's inputs.
func (i Input) Field(in any) any { return reflect.ValueOf(in).Elem().Field(i.field).Addr().Interface() }

// NewInputs returns a pointer to inputs that have their defaults.
func (e *Entry) NewInputs() any {
	in := reflect.New(e.inputType).Interface()
	for _, input := range e.Inputs {
		if input.Default == "" {
			continue
		}
		if err := input.Parse(in, input.Default); err != nil {
			panic(fmt.Sprintf("ops: the default of %s: %v", input.Name, err))
		}
	}
	return in
}

// Parse sets this input from a word that a person has typed. A list grows by one element.
func (i Input) Parse(in any, word string) (err error) {
	switch field := i.Field(in).(type) {
	case *string:
		*field = word
	case *[]string:
		*field = append(*field, word)
	case *bool:
		*field, err = userinput.Bool(word)
	case *time.Duration:
		*field, err = userinput.Duration(word)
	case *int64:
		*field, err = userinput.Int(word)
	case *int32:
		*field, err = i.parseInt32(word)
	case *[]int32:
		var n int32
		n, err = i.parseInt32(word)
		*field = append(*field, n)
	case *uint64:
		*field, err = strconv.ParseUint(strings.TrimPrefix(word, "op-"), 10, 64)
		if err != nil || *field == 0 {
			err = errors.New("expected op-N with N of 1 or more, as `cluster operations list` shows")
		}
	default:
		panic(fmt.Sprintf("ops: a %T is not read from one word", field))
	}
	return err
}

func (i Input) parseInt32(word string) (int32, error) {
	if i.Of == OfNode {
		return ParseNodeID(word)
	}
	n, err := userinput.Int(word)
	if err != nil || n < i.Min || n > math.MaxInt32 {
		return 0, fmt.Errorf("expected a whole number from %d to %d", i.Min, math.MaxInt32)
	}
	return int32(n), nil
}

// ParseNodeID reads the id of a broker.
func ParseNodeID(word string) (int32, error) {
	n, err := userinput.Int(word)
	if err != nil || n < 1 || n > math.MaxInt32 {
		return 0, fmt.Errorf("expected a node id from 1 to %d, as `cluster members` shows", math.MaxInt32)
	}
	return int32(n), nil
}

// Set sets this input from the value of a tool's argument or a verb's input, which they have checked.
func (i Input) Set(in, value any) error {
	switch value := value.(type) {
	case nil:
	case []string:
		*i.Field(in).(*[]string) = value
	case map[string]string:
		*i.Field(in).(*map[string]string) = value
	case int64:
		if field, isDuration := i.Field(in).(*time.Duration); isDuration {
			*field = time.Duration(value) * time.Second
		} else if value != 0 || i.Of != OfNode { // 0 is no broker.
			return i.Parse(in, fmt.Sprint(value))
		}
	default:
		return i.Parse(in, fmt.Sprint(value))
	}
	return nil
}

// fieldOf is a field of an operation's inputs. It is not valid if they lack it.
func fieldOf(in any, name string) reflect.Value { return reflect.ValueOf(in).Elem().FieldByName(name) }

// IsDryRun reports whether inputs ask for a dry run.
func IsDryRun(in any) bool {
	field := fieldOf(in, dryRunField)
	return field.IsValid() && field.Bool()
}

// clone copies inputs. The copy shares their lists and maps.
func clone(in any) any {
	from := reflect.ValueOf(in).Elem()
	to := reflect.New(from.Type())
	to.Elem().Set(from)
	return to.Interface()
}

// addressesIn lists the admin addresses among inputs.
func (e *Entry) addressesIn(in any) (addresses []string) {
	for _, input := range e.Inputs {
		if input.Of == OfAddress {
			addresses = append(addresses, *input.Field(in).(*string))
		}
	}
	return addresses
}
