package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const severalHelp = `With several names each is tried, and the exit status is 0 only if all were done. JSON and
YAML then have a list "results", with the name and the result or error of each.`

// outcome is what a command has made of one of its names.
type outcome struct {
	result    proto.Message // nil if there is no such thing
	forPeople func(io.Writer)
	skipped   string // the reason of the refusal that --if-exists or --if-not-exists has excused
}

// nameResult is an outcome as JSON.
type nameResult struct {
	Name    string          `json:"name"`
	Result  json.RawMessage `json:"result,omitempty"`
	Skipped string          `json:"skipped,omitempty"`
	Error   *report         `json:"error,omitempty"`
}

// partialError says that a command has failed for some of its names. Each failure has been printed.
type partialError struct {
	message string
	cause   error // decides the exit status
}

func (e *partialError) Error() string { return e.message }

// noun is what the arguments of a command name.
type noun struct {
	name     string
	notFound string // the reason that --if-exists excuses
}

var (
	topicNoun = noun{"topic", "TOPIC_NOT_FOUND"}
	groupNoun = noun{"group", "GROUP_NOT_FOUND"}
)

var nouns = map[ops.Subject]noun{ops.OfTopic: topicNoun, ops.OfGroup: groupNoun}

// takeNames has a command take one or more names, which it completes from the cluster.
func (a *app) takeNames(c *cobra.Command, of noun) *cobra.Command {
	argument, example, complete := "NAME", topicExample, a.complete(topicNames)
	if of == groupNoun {
		argument, example, complete = "ID", groupExample, a.complete(groupIDs)
	}
	c.Long = cmp.Or(c.Long, c.Short+".") + "\n\n" + severalHelp
	c.Args = func(command *cobra.Command, args []string) error {
		if len(args) <= 1 {
			return oneArgument(argument, example)(command, args)
		}
		// A stray word, such as a second setting without its --config, is found before anything is changed.
		for _, name := range args {
			if _, err := names.ParseTopic(name, nil); err != nil && of == topicNoun {
				return misuse(command, err.Error(), "correct it; nothing was changed")
			}
		}
		return nil
	}
	if c.Name() == "create" {
		return c
	}
	c.Flags().Bool("if-exists", false, "skip a "+of.name+" that does not exist, instead of failing")
	c.ValidArgsFunction = func(command *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		return complete(command, nil, prefix)
	}
	return c
}

// requireOneName refuses a flag that cannot count for several names.
func (c *call) requireOneName(flag, why string) error {
	if len(c.args) == 1 || !c.command.Flags().Changed(flag) {
		return nil
	}
	return c.misuse(fmt.Sprintf("--%s: got %d names, expected one: %s", flag, len(c.args), why),
		"run the command once for each")
}

// forEachName does a command for each of its arguments, in their order, and prints the outcomes.
func (c *call) forEachName(of noun, do func(name string) (outcome, error)) error {
	if c.isSet("if-exists") {
		do = skipMissing(of, do)
	}
	if len(c.args) > 1 {
		return c.forSeveralNames(of, do)
	}
	o, err := do(c.args[0])
	switch {
	case err != nil:
		return err
	case o.skipped == "":
		return c.print(o.result, o.forPeople)
	}
	// The keys of a result stay where programs look for them.
	fields := map[string]any{"name": c.args[0]}
	if o.result != nil {
		clear(fields)
		if err := json.Unmarshal(messageJSON(o.result), &fields); err != nil {
			return fmt.Errorf("encode the result: %w", err)
		}
	}
	fields["skipped"] = o.skipped
	return c.printAs(o.forPeople, func() ([]byte, error) { return json.Marshal(fields) })
}

func skipMissing(of noun, do func(string) (outcome, error)) func(string) (outcome, error) {
	return func(name string) (outcome, error) {
		o, err := do(name)
		if !client.IsReason(err, of.notFound) {
			return o, err
		}
		return outcome{skipped: of.notFound, forPeople: func(w io.Writer) {
			_, _ = fmt.Fprintf(verbatim(w), "Skipped %s %s, which does not exist.\n", of.name, shown(name))
		}}, nil
	}
}

func (c *call) forSeveralNames(of noun, do func(name string) (outcome, error)) error {
	var results []nameResult
	var failed []string
	var cause, fatal error
	for _, name := range distinct(of, c.args) {
		o, err := outcome{}, fatal
		if fatal == nil {
			o, err = do(name)
		}
		one := nameResult{Name: text.Encode(text.Decode(name)), Skipped: o.skipped}
		switch {
		case err != nil:
			one.Error, failed, cause = new(reportOf(err)), append(failed, shown(name)), cmp.Or(cause, err)
			if fatal != nil {
				one.Error.Message = "not tried: " + one.Error.Message
			} else if c.output == formatTable {
				writeError(c.stderr, err, formatTable, c.command)
			}
			if !isAboutOneName(err) {
				fatal = err
			}
		case c.output == formatTable:
			if c.command.Name() == "describe" && len(results) > len(failed) {
				_, _ = fmt.Fprintln(c.stdout)
			}
			if err := c.print(nil, o.forPeople); err != nil {
				return err
			}
		case o.result != nil:
			one.Result = messageJSON(o.result)
		}
		results = append(results, one)
	}
	err := c.printAs(func(io.Writer) {}, func() ([]byte, error) { return json.Marshal(map[string]any{"results": results}) })
	if err != nil || len(failed) == 0 {
		return err
	}
	return &partialError{cause: cmp.Or(fatal, cause), message: fmt.Sprintf("%s failed for %d of %d %ss: %s",
		c.command.Name(), len(failed), len(results), of.name, strings.Join(failed, ", "))}
}

// distinct leaves out a name that was given before. For a topic, orders and /default/orders are one name.
func distinct(of noun, given []string) []string {
	seen := map[string]bool{}
	return xslices.Filter(given, func(name string) bool {
		if of == topicNoun {
			name = names.FullTopic(name)
		}
		isNew := !seen[name]
		seen[name] = true
		return isNew
	})
}

// isAboutOneName reports whether the next name may fare better. It would not with a cluster that does not answer.
func isAboutOneName(err error) bool {
	r := client.AsRefusal(err)
	return r != nil && slices.Contains([]adminv1.Refusal_Kind{
		adminv1.Refusal_INVALID, adminv1.Refusal_NOT_FOUND, adminv1.Refusal_EXISTS, adminv1.Refusal_PRECONDITION,
		adminv1.Refusal_DENIED,
	}, r.Kind)
}

func messageJSON(m proto.Message) json.RawMessage {
	raw, _ := protojson.MarshalOptions{UseProtoNames: true, EmitUnpopulated: true}.Marshal(m) // It was decoded before.
	return raw
}
