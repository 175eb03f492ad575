package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/spelling"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Execute runs root, which is NewCommand's or a tree that holds it, with args,
// prints an error that comes out of it, and returns the exit status. An interrupt
// ends waits and calls in order.
func Execute(ctx context.Context, root *cobra.Command, args []string, stdout, stderr io.Writer) int {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	command, err := root.ExecuteContextC(ctx)
	if err == nil {
		return ExitOK
	}
	return PrintError(stderr, command, args, err)
}

// PrintError prints an error that command returned and gives the exit status. It
// is for callers that run a command tree by themselves.
func PrintError(stderr io.Writer, command *cobra.Command, args []string, err error) int {
	return writeError(stderr, err, errorFormat(command, args), command)
}

// errorFormat finds the wanted format also where the flags did not parse.
func errorFormat(command *cobra.Command, args []string) string {
	if command != nil {
		if f := command.Flag("output"); f != nil && f.Changed {
			return f.Value.String()
		}
	}
	for i, a := range args {
		if value, ok := strings.CutPrefix(a, "--output="); ok {
			return value
		}
		if value, ok := strings.CutPrefix(a, "-o"); ok && value != "" && !strings.HasPrefix(a, "--") {
			return strings.TrimPrefix(value, "=")
		}
		if (a == "--output" || a == "-o") && i+1 < len(args) {
			return args[i+1]
		}
	}
	return formatTable
}

// flagError names the nearest flag for an unknown one.
func flagError(command *cobra.Command, err error) error {
	out := &usageError{message: plainFlagError(err.Error()), command: command.CommandPath()}
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return out
	}
	if args := command.Flags().Args(); command.HasSubCommands() && len(args) > 0 {
		return group(command, args) // The flag is one of a command that there is not.
	}
	got := "--" + unknown.GetSpecifiedName()
	if unknown.GetSpecifiedShortnames() != "" {
		got = got[1:]
	}
	out.message = fmt.Sprintf("unknown flag %s of %q", got, command.CommandPath())
	if isKafkaAddressFlag(got) && command.Flag(flagname.Admin) != nil {
		out.advice = "this command uses a broker's admin port, not its Kafka port: give --admin-addr HOST:50051"
		return out
	}
	var names []string
	command.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, "--"+f.Name)
		}
	})
	if near := spelling.Nearest(got, names); near != "" {
		out.advice = "did you mean " + near + "?"
	} else {
		slices.Sort(names)
		out.advice = "expected one of " + strings.Join(names, ", ")
	}
	return out
}

// plainFlagError says what was expected where a library only says what failed.
func plainFlagError(message string) string {
	what, cause, ok := strings.Cut(message, " flag: ")
	switch {
	case !ok:
		return message
	case cause == "must be an integer":
		return what + " flag: expected a whole number up to 2147483647"
	case cause == "must be a non-negative integer":
		return what + " flag: expected a whole number of 0 or more"
	}
	return message
}

// group is the behaviour of a command that only holds others: help without
// arguments, and the nearest command for an unknown one.
func group(command *cobra.Command, args []string) error {
	if len(args) == 0 {
		return command.Help()
	}
	names := xslices.Map(xslices.Filter(command.Commands(), (*cobra.Command).IsAvailableCommand), (*cobra.Command).Name)
	out := &usageError{message: fmt.Sprintf("unknown command %q of %q", args[0], command.CommandPath()), command: command.CommandPath()}
	if line := equivalents[command.Name()+" "+args[0]]; line != "" {
		out.advice = "did you mean `" + line + "`?"
	} else if near := spelling.Nearest(args[0], names); near != "" {
		out.advice = fmt.Sprintf("did you mean %q?", command.CommandPath()+" "+near)
	} else {
		out.advice = "expected one of " + strings.Join(names, ", ")
	}
	return out
}

// noArguments refuses arguments, naming the flag that may have been meant.
func noArguments(command *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	out := &usageError{message: fmt.Sprintf("unexpected argument %q: %q takes none", args[0], command.CommandPath()), command: command.CommandPath()}
	if command.Flags().Lookup("node-addr") != nil {
		out.advice = fmt.Sprintf("did you mean --node-addr %s?", args[0])
	}
	if _, err := userinput.Duration(args[0]); err == nil && command.Flags().Changed("watch") {
		out.advice = fmt.Sprintf("did you mean --watch=%s?", args[0])
	}
	return out
}

// oneArgument wants exactly one argument.
func oneArgument(name, example string) cobra.PositionalArgs {
	return func(command *cobra.Command, args []string) error {
		switch {
		case len(args) == 0:
			return misuse(command, fmt.Sprintf("missing argument %s", name), fmt.Sprintf("give it, such as: %s %s", command.CommandPath(), example))
		case len(args) > 1:
			return &usageError{message: fmt.Sprintf("unexpected argument %q: %q takes one %s", args[1], command.CommandPath(), name), command: command.CommandPath()}
		}
		return nil
	}
}
