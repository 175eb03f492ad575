package command

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/scenarios/internal/app"
	"github.com/ister-mq/ister/scenarios/internal/apptest"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// startField is an input of app.start with the flag that gives it. The verb defines each once, for both.
type startField struct {
	spec.Field
	flag string
}

// withoutFlag are the inputs of app.start that `ister test` sets in another way.
var withoutFlag = []string{"app", "command", "stop_early", "stop_at_stall", "more_inputs", "more_outputs"}

func startFields() []startField {
	start, _ := verb.Lookup("app.start")
	var fields []startField
	for _, f := range start.Inputs.Fields {
		if !slices.Contains(withoutFlag, f.Name) {
			fields = append(fields, startField{f, flagOfSetting(f.Name)})
		}
	}
	return fields
}

func flagOfSetting(name string) string {
	if slices.Contains([]string{"topics", "more_inputs", "more_outputs"}, name) {
		return strings.TrimSuffix(strings.TrimPrefix(name, "more_"), "s")
	}
	return strings.ReplaceAll(name, "_", "-")
}

// overflowOf names the list that takes the second and later values of a flag whose own input takes one.
var overflowOf = map[string]string{"input": "more_inputs", "output": "more_outputs"}

// addStartFlags returns what each flag is stored in, by the name of its input.
func addStartFlags(flags *pflag.FlagSet) map[string]any {
	values := map[string]any{}
	for _, f := range startFields() {
		doc := f.Doc
		if len(f.Enum) > 0 {
			doc += ": " + spec.Choice(f.Enum)
		}
		switch kind := f.Type.Kind; {
		case kind == spec.KindList || overflowOf[f.Name] != "":
			values[f.Name] = flags.StringArray(f.flag, nil, doc+"; may be repeated")
		case kind == spec.KindBool:
			values[f.Name] = flags.Bool(f.flag, f.Default == true, doc)
		case kind == spec.KindInt:
			initial, _ := f.Default.(int64)
			values[f.Name] = flags.Int64(f.flag, initial, doc)
		case kind == spec.KindDuration:
			initial, _ := f.Default.(time.Duration)
			values[f.Name] = flags.Duration(f.flag, initial, doc)
		default:
			initial, _ := f.Default.(string)
			values[f.Name] = flags.String(f.flag, initial, doc)
		}
	}
	return values
}

// startInputs are the checked inputs of app.start: the command, and the flags that were given.
func startInputs(cmd *cobra.Command, values map[string]any, command []string) (map[string]any, error) {
	with := map[string]any{}
	if len(command) > 0 {
		with["command"] = anys(command)
	}
	texts := slices.Clone(command)
	for _, f := range startFields() {
		if !cmd.Flags().Changed(f.flag) {
			continue
		}
		switch value := values[f.Name].(type) {
		case *[]string:
			with[f.Name], texts = anys(*value), append(texts, *value...)
			if err := spill(with, f, *value); err != nil {
				return nil, err
			}
		case *bool:
			with[f.Name] = *value
		case *int64:
			with[f.Name] = *value
		case *time.Duration:
			with[f.Name] = *value
		case *string:
			if *value == "" {
				return nil, &usageError{fmt.Errorf("--%s is empty", f.flag), "give it a value, or leave it out"}
			}
			if f.Name == "postgres" { // In the flag itself, of which the command that repeats the test is made.
				*value = app.TakePasswords(*value)
			}
			if len(f.Enum) > 0 {
				if err := oneOf(f.flag, *value, f.Enum...); err != nil {
					return nil, err
				}
			}
			with[f.Name], texts = *value, append(texts, *value)
		}
		if err := f.CheckBounds(with[f.Name]); err != nil {
			return nil, &usageError{err: fmt.Errorf("--%s: %w", f.flag, err)}
		}
	}
	if i := slices.IndexFunc(texts, func(s string) bool { return !utf8.ValidString(s) }); i >= 0 {
		return nil, &usageError{fmt.Errorf("the argument %q is not UTF-8", texts[i]), "put it in a script"}
	}
	start, _ := verb.Lookup("app.start")
	with = start.WithKafkaNames(with)
	var mistake *app.SettingError
	switch err := verb.CheckApp(with); {
	case err == nil:
		return with, nil
	case !errors.As(err, &mistake):
		return nil, &usageError{err: err}
	case mistake.Setting == "command" && len(command) == 0:
		return nil, &usageError{mistake.Err,
			"give it after --, as in: ister test --input orders --output invoices -- python3 app.py"}
	case mistake.Setting == "command":
		return nil, &usageError{err: mistake.Err}
	}
	return nil, &usageError{fmt.Errorf("--%s: %w", flagOfSetting(mistake.Setting), mistake.Err), helpOf(cmd)}
}

// spill gives the first value of --input or --output to its own input, and the others to the list of overflowOf.
func spill(with map[string]any, f startField, values []string) error {
	more := overflowOf[f.Name]
	if more == "" {
		return nil
	}
	var distinct []string
	for _, value := range values {
		if value == "" {
			return &usageError{fmt.Errorf("--%s is empty", f.flag), "give it a value, or leave it out"}
		}
		if !slices.Contains(distinct, value) {
			distinct = append(distinct, value)
		}
	}
	if with[f.Name] = distinct[0]; len(distinct) > 1 {
		with[more] = anys(distinct[1:])
	}
	return nil
}

func anys(words []string) []any {
	list := make([]any, len(words))
	for i, word := range words {
		list[i] = word
	}
	return list
}

func valuesOfFlag(f *pflag.Flag) []string {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return list.GetSlice()
	}
	return []string{f.Value.String()}
}

// wordsOfFlag writes a flag that was given as a person would.
func wordsOfFlag(f *pflag.Flag) (words []string) {
	for _, value := range valuesOfFlag(f) {
		switch {
		case f.Value.Type() != "bool":
			words = append(words, "--"+f.Name, value)
		case value == "true":
			words = append(words, "--"+f.Name)
		default:
			words = append(words, "--"+f.Name+"=false")
		}
	}
	return words
}

// notInRepro are flags that do not change what is tested, and those that testRepro writes itself.
var notInRepro = []string{
	"seed", "faults", "format", "quiet", "progress", "no-color", "run-id", "detach", "supervisor", "no-shrink",
}

// testRepro is the command that repeats a test. A seed of 0 is left out. Unless faults is nil, they replace its plan.
func testRepro(cmd *cobra.Command, command []string, seed int64, faults []string) string {
	words, plan := []string{"ister", "test"}, strings.Join(valuesOfFlag(cmd.Flags().Lookup("faults")), ",")
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains(notInRepro, f.Name) && (faults == nil || f.Name != "explore" && f.Name != "budget") {
			words = append(words, wordsOfFlag(f)...)
		}
	})
	if faults != nil {
		plan = apptest.List(faults)
	}
	if plan != "default" {
		words = append(words, "--faults", plan)
	}
	if seed != 0 {
		words = append(words, "--seed", fmt.Sprint(seed))
	}
	if len(command) > 0 {
		words = append(append(words, "--"), command...)
	}
	return shellLine(words)
}

func shellLine(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = run.ShellWord(word)
	}
	return strings.Join(quoted, " ")
}
