package cli

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Each operation of package ops that has a command gets it here: its arguments and flags from its inputs, and --wait
// if it can wait. The command prints the operation's summary, unless an init function has registered more below.

// rendering is what the CLI adds to an operation. Where it takes inputs as any, they are the operation's *In.
type rendering struct {
	print  func(w io.Writer, c *call, in any, r proto.Message)
	part   func(r proto.Message) proto.Message // what --output json prints; nil: the response
	exit   func(r proto.Message) error
	adjust func(a *app, command *cobra.Command, in any)
	forms  []form
}

// form is a command of an operation.
type form struct {
	ops.Info
	preset  func(in any)
	without []string // flags that it lacks
}

var renderings = map[*ops.Entry]*rendering{}

func renderingOf(op *ops.Entry) *rendering {
	if renderings[op] == nil {
		renderings[op] = &rendering{}
	}
	return renderings[op]
}

// prints registers how people see the response of an operation.
func prints[In any, Out proto.Message](op *ops.Op[In, Out], print func(io.Writer, Out)) {
	renderingOf(op.Entry).print = func(w io.Writer, _ *call, _ any, r proto.Message) { print(w, r.(Out)) }
}

// printsWith is prints for a rendering that needs the inputs, the report or the cluster.
func printsWith[In any, Out proto.Message](op *ops.Op[In, Out], print func(io.Writer, *call, In, Out)) {
	renderingOf(op.Entry).print = func(w io.Writer, c *call, in any, r proto.Message) { print(w, c, *in.(*In), r.(Out)) }
}

// printsPart is prints for a response whose result is one of its fields, also in JSON.
func printsPart[In any, Out, Part proto.Message](
	op *ops.Op[In, Out], part func(Out) Part, print func(io.Writer, Part),
) {
	prints(op, func(w io.Writer, r Out) { print(w, part(r)) })
	renderingOf(op.Entry).part = func(r proto.Message) proto.Message { return part(r.(Out)) }
}

// exitsWith registers the error of a command whose response answers a question with no, as that of a dry run may.
func exitsWith[In any, Out proto.Message](op *ops.Op[In, Out], exit func(Out) error) {
	renderingOf(op.Entry).exit = func(r proto.Message) error { return exit(r.(Out)) }
}

// adjusts registers a change to each command of an operation, such as a flag that is no input. in is what it sends.
func adjusts[In any, Out proto.Message](op *ops.Op[In, Out], adjust func(a *app, command *cobra.Command, in *In)) {
	renderingOf(op.Entry).adjust = func(a *app, command *cobra.Command, in any) { adjust(a, command, in.(*In)) }
}

// alsoAs registers a further command for an operation. preset, which may be nil, sets the inputs that its name implies.
func alsoAs[In any, Out proto.Message](op *ops.Op[In, Out], info ops.Info, preset func(*In), without ...string) {
	f := form{Info: info, without: without}
	if preset != nil {
		f.preset = func(in any) { preset(in.(*In)) }
	}
	renderingOf(op.Entry).forms = append(renderingOf(op.Entry).forms, f)
}

// addOperations adds the commands of all operations to a tree. It makes the groups that the tree lacks.
func (a *app) addOperations(root *cobra.Command) {
	commands := map[string]*cobra.Command{}
	for _, op := range ops.Table() {
		r := cmp.Or(renderings[op], &rendering{})
		for _, f := range append([]form{{Info: op.Info}}, r.forms...) {
			if f.Command != "" {
				commands[f.Path()] = a.derive(op, r, f)
			}
		}
	}
	for _, path := range slices.Sorted(maps.Keys(commands)) { // A command comes before those below it.
		parent, names := root, strings.Fields(path)
		for _, name := range names[:len(names)-1] {
			next, isThere := xslices.Find(parent.Commands(), func(c *cobra.Command) bool { return c.Name() == name })
			if !isThere {
				next = newGroup(name, capital(name), "")
				parent.AddCommand(next)
			}
			parent = next
		}
		parent.AddCommand(commands[path])
	}
}

func (a *app) derive(op *ops.Entry, r *rendering, f form) *cobra.Command {
	command := &cobra.Command{
		Use: f.Command[strings.LastIndex(f.Path(), " ")+1:], Short: f.Short, Long: f.Long, Example: f.Example,
	}
	in := op.NewInputs()
	if f.preset != nil {
		f.preset(in)
	}
	inputs := xslices.Filter(op.Inputs, func(i ops.Input) bool { return !slices.Contains(f.without, i.Flag) })
	several := a.bindInputs(command, inputs, in)
	if op.CanWait && !slices.Contains(f.without, "wait") {
		command.Flags().Bool("wait", false, "wait until it has ended, with progress; --timeout bounds the wait")
	}
	command.RunE = a.run(func(c *call) error {
		if several.Arg != "" {
			return c.performForEach(op, several, in)
		}
		o, err := c.perform(op, in)
		if o.result == nil {
			return err
		}
		return cmp.Or(c.print(o.result, o.forPeople), err)
	})
	if r.adjust != nil {
		r.adjust(a, command, in)
	}
	return command
}

// perform runs an operation. If it has begun something, the outcome has a result, also beside an error.
func (c *call) perform(op *ops.Entry, in any) (outcome, error) {
	report, err := op.Run(c.context, c.ops(), in, c.isSet("wait"))
	response := report.Response
	if response == nil {
		return outcome{}, err
	}
	c.report = report
	c.markFewerVoters(response)
	r := cmp.Or(renderings[op], &rendering{})
	o := outcome{result: response, forPeople: c.printSummary}
	if r.print != nil {
		o.forPeople = func(w io.Writer) { r.print(w, c, in, response) }
	}
	if r.part != nil {
		o.result = r.part(response)
	}
	if err = report.Err(err); err == nil && r.exit != nil {
		err = r.exit(response)
	}
	return o, err
}

// performForEach runs an operation once for each argument, which it gives as the input name.
func (c *call) performForEach(op *ops.Entry, name ops.Input, in any) error {
	if err := c.requireOneName("placement-revision", "each deletion changes the revision"); err != nil {
		return err
	}
	return c.forEachName(nouns[name.Of], func(word string) (outcome, error) {
		*name.Field(in).(*string) = word
		return c.perform(op, in)
	})
}

func (c *call) printSummary(w io.Writer) { _, _ = fmt.Fprintf(w, "%s.\n", c.report.Summary) }

// isSet reports whether the command has a switch of this name, and it is on.
func (c *call) isSet(flag string) bool {
	isOn, _ := c.command.Flags().GetBool(flag)
	return isOn
}
