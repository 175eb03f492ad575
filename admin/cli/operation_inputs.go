package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// subjects say how the CLI shows and completes what an input names.
var subjects = map[ops.Subject]struct {
	example  string
	complete func(context.Context, *client.Client) []string
}{
	ops.OfNode:        {"4", nodeIDs},
	ops.OfAddress:     {"10.0.0.4:50051", nil},
	ops.OfOperation:   {"op-17", liveOperations},
	ops.OfTopic:       {topicExample, topicNames},
	ops.OfNamespace:   {"payments", namespaceNames},
	ops.OfTransaction: {"billing-1", transactionalIDs},
	ops.OfGroup:       {groupExample, groupIDs},
}

// bindInputs has a command read its arguments and flags into in. If the command takes several names and runs once for
// each, it returns their input.
func (a *app) bindInputs(command *cobra.Command, inputs []ops.Input, in any) (several ops.Input) {
	var arguments, flags []ops.Input
	for _, input := range inputs {
		_, isOneNumber := input.Field(in).(*int32)
		_, isOneWord := input.Field(in).(*string)
		switch {
		case input.Arg != "" && input.Flag != "" && input.Of == ops.OfNode && isOneNumber: // See acceptPlainIDs.
			input.Doc += ", in place of ID"
			flags = append(flags, input)
		case strings.HasSuffix(input.Arg, "...") && isOneWord:
			several = input
		case input.Arg != "":
			arguments = append(arguments, input)
		case input.Flag != "":
			flags = append(flags, input)
		}
	}
	for _, input := range flags {
		a.addFlag(command, input, in)
	}
	command.Args = countArguments(arguments)
	if len(arguments) > 0 && subjects[arguments[0].Of].complete != nil {
		command.ValidArgsFunction = a.complete(subjects[arguments[0].Of].complete)
	}
	if several.Arg != "" {
		a.takeNames(command, nouns[several.Of])
	}
	command.PreRunE = func(_ *cobra.Command, words []string) error {
		return cmp.Or(readArguments(command, arguments, words, in), readFlags(command, flags, in))
	}
	return several
}

func (a *app) addFlag(command *cobra.Command, input ops.Input, in any) {
	flags, name, usage := command.Flags(), input.Flag, input.Doc
	switch field := input.Field(in).(type) {
	case *bool:
		flags.BoolVar(field, name, *field, usage)
	case *int32:
		if input.Of == ops.OfNode {
			flags.Var(idValue{field}, name, usage)
		} else {
			flags.Int32Var(field, name, *field, usage)
		}
	case *int64:
		flags.Int64Var(field, name, *field, usage)
	case *uint64:
		flags.Uint64Var(field, name, *field, usage)
	case *time.Duration:
		flags.DurationVar(field, name, *field, usage)
	case *string:
		if len(input.Enum) > 0 {
			flags.Var(choiceValue{field, input.Enum}, name, usage)
			_ = command.RegisterFlagCompletionFunc(name, words(input.Enum...))
		} else {
			flags.StringVar(field, name, *field, usage)
		}
	case *[]int32:
		flags.Int32SliceVar(field, name, nil, usage)
	case *[]string:
		if input.Of == ops.OfTopic { // A comma may part its partitions.
			flags.StringArrayVar(field, name, nil, usage)
		} else {
			flags.StringSliceVar(field, name, nil, usage)
		}
	case *map[string]string: // readFlags reads the pairs.
		flags.StringArray(name, nil, "a setting, key=value; can be repeated")
	}
	if complete := subjects[input.Of].complete; complete != nil {
		_ = command.RegisterFlagCompletionFunc(name, a.complete(complete))
	}
}

// countArguments wants one argument for each input, and any number for a last one such as ID....
func countArguments(inputs []ops.Input) cobra.PositionalArgs {
	if len(inputs) == 0 {
		return noArguments
	}
	names := strings.Join(xslices.Map(inputs, func(i ops.Input) string { return i.Arg }), " and one ")
	examples := xslices.Map(inputs, func(i ops.Input) string { return cmp.Or(subjects[i.Of].example, i.Arg) })
	return func(command *cobra.Command, words []string) error {
		path := command.CommandPath()
		switch n := len(words); {
		case n < len(inputs) && inputs[n].IsRequired:
			return misuse(command, "missing argument "+strings.TrimSuffix(inputs[n].Arg, "..."),
				fmt.Sprintf("give it, such as: %s %s", path, strings.Join(examples, " ")))
		case n > len(inputs) && !strings.Contains(names, "..."):
			return misuse(command, fmt.Sprintf("unexpected argument %q: %q takes one %s", words[len(inputs)], path, names), "")
		}
		return nil
	}
}

func readArguments(command *cobra.Command, inputs []ops.Input, words []string, in any) error {
	if len(inputs) == 0 {
		return nil
	}
	for i, word := range words {
		input := inputs[min(i, len(inputs)-1)]
		name := strings.Trim(input.Arg, "[.]")
		if err := input.Parse(in, word); err != nil {
			return misuse(command, fmt.Sprintf("%s %q: %v", name, word, err), "correct it")
		}
		if err := checkAddress(command, name, input, in); err != nil {
			return err
		}
	}
	return nil
}

// readFlags does what pflag has left to do.
func readFlags(command *cobra.Command, inputs []ops.Input, in any) (err error) {
	for _, input := range inputs {
		isGiven := command.Flags().Changed(input.Flag)
		config, isConfig := input.Field(in).(*map[string]string)
		period, isPeriod := input.Field(in).(*time.Duration)
		switch {
		case !isGiven && input.Arg != "":
			err = requireID(command, nil)
		case !isGiven && input.IsRequired:
			err = requireFlag(command, input.Flag, exampleFor(command, input))
		case !isGiven:
		case isConfig:
			pairs, _ := command.Flags().GetStringArray(input.Flag)
			*config, err = settings(command, pairs)
		case isPeriod && *period < time.Duration(input.Min)*time.Second:
			err = misuse(command, fmt.Sprintf("--%s: got %s, expected %ds or more", input.Flag, *period, input.Min),
				"give a time such as 30m or 24h")
		default:
			err = checkAddress(command, "--"+input.Flag, input, in)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkAddress refuses an input that is to be an admin address, and is none.
func checkAddress(command *cobra.Command, name string, input ops.Input, in any) error {
	if input.Of != ops.OfAddress {
		return nil
	}
	if _, err := client.ParseEndpoint(*input.Field(in).(*string)); err != nil {
		return misuse(command, name+": "+err.Error(),
			"give the admin address of the broker to add; `cluster members` lists those that wait")
	}
	return nil
}

// afterInputs has a command call read once it has read its inputs, and before it connects.
func afterInputs(command *cobra.Command, read func() error) {
	first := command.PreRunE
	command.PreRunE = func(_ *cobra.Command, words []string) error {
		if err := first(command, words); err != nil {
			return err
		}
		return read()
	}
}

// exampleFor is a value for an input's flag: that of the command's example, or else one for its subject.
func exampleFor(command *cobra.Command, input ops.Input) string {
	words := strings.Fields(command.Example)
	if at := slices.Index(words, "--"+input.Flag); at >= 0 && at+1 < len(words) {
		return words[at+1]
	}
	return cmp.Or(subjects[input.Of].example, strings.ToUpper(input.Flag))
}
