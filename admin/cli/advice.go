package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/practice"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// jsonString is the length of the JSON string with which s begins, or 0.
func jsonString(s string) int {
	if !strings.HasPrefix(s, `"`) {
		return 0
	}
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case '"':
			return i + 1
		case '\\':
			i++
		}
	}
	return 0
}

// asksCluster reports whether a command asks the cluster as others do. The name of a group alone is not one.
func asksCluster(command []string) bool {
	return len(command) > 1 && command[0] != "login" && command[0] != "logout"
}

// typed makes the commands in sentences such that they work when they are typed: with the name of the program, and
// with the flags that said how to reach the cluster and who asks. Nothing in the result drives a terminal.
func typed(sentences []byte, command *cobra.Command) []byte {
	return []byte(text.Lines(withProgram(string(sentences), command)))
}

// advising is standard error for sentences with commands in them. Each write must hold its commands whole.
func (c *call) advising() io.Writer { return typedWriter{c.stderr, c.command} }

type typedWriter struct {
	out     io.Writer
	command *cobra.Command
}

// Write implements io.Writer.
func (w typedWriter) Write(sentences []byte) (int, error) {
	_, err := w.out.Write(typed(sentences, w.command))
	return len(sentences), err
}

// connectionFlags are the flags of a command line that said how to reach the cluster and who asks.
func connectionFlags(command *cobra.Command) (where string) {
	if command == nil {
		return ""
	}
	for _, name := range []string{flagname.Admin, "context", "ca-file", "certificate-file", "token-file"} {
		if f := command.Flag(name); f != nil && f.Changed {
			where += " --" + name + " " + text.Word(f.Value.String())
		}
	}
	if isPractice, _ := command.Flags().GetBool(practice.Flag); isPractice { // Only the binary's tree has the flag.
		where += " --" + practice.Flag
	}
	return where
}

// withProgram renders the markup of advice. The cluster writes commands short and in backquotes, such as
// `cluster members`, since it does not know how it is asked. Quotations stay as they are: what is in them is somebody's
// name, whatever it looks like.
func withProgram(sentences string, command *cobra.Command) string {
	if !strings.Contains(sentences, "`") {
		return sentences
	}
	where, given := connectionFlags(command), []string(nil)
	if command != nil {
		given = command.Flags().Args()
	}
	return advice.Rewrite(sentences, func(code advice.Code) string {
		isOfArgument := func(argument string) bool { return strings.Contains(text.Decode(argument), code.Marked) }
		switch {
		case !asksCluster(code.Command) || slices.ContainsFunc(given, isOfArgument):
			return code.Marked
		case slices.Contains(code.Command, "--"+flagname.Admin): // It is meant for another broker.
			return "`ister admin " + code.Line + "`"
		}
		return "`ister admin " + code.Line + where + "`"
	})
}

// Advice is what PrintError advises for an error, as a value: the steps of its blockers, and its own.
func Advice(err error) advice.Advice {
	r := reportOf(err)
	if len(r.Blockers) <= 1 {
		return r.Steps
	}
	var steps advice.Advice
	for _, b := range r.Blockers {
		steps = append(steps, b.Steps...)
	}
	if r.Advice == r.Blockers[0].Remedy {
		return steps
	}
	return append(steps, r.Steps...)
}

// stepsOf is nil for advice that is nothing but words.
func stepsOf(sentences string, sent []*adminv1.Step) advice.Advice {
	if steps := advice.Read(sentences, sent); !steps.IsPlain() {
		return steps
	}
	return nil
}

// nextCommands are the commands for the next actions of refusals. %s stands for the subject of the action.
var nextCommands = map[adminv1.NextAction_Action]string{
	adminv1.NextAction_ADD:             "brokers add ADDRESS --wait",
	adminv1.NextAction_ACTIVATE:        "brokers activate --broker-id %s",
	adminv1.NextAction_UNCORDON:        "brokers uncordon --broker-id %s",
	adminv1.NextAction_DRAIN:           "brokers unload --broker-id %s --wait",
	adminv1.NextAction_DECOMMISSION:    "brokers remove %s --wait",
	adminv1.NextAction_REPLACE:         "brokers replace %s --with ADDRESS --wait",
	adminv1.NextAction_SHOW_OPERATION:  "cluster operations show %s",
	adminv1.NextAction_SHOW_TOPIC:      "topics describe %s",
	adminv1.NextAction_SHOW_GROUP:      "groups describe %s",
	adminv1.NextAction_LIST_OPERATIONS: "cluster operations list",
	adminv1.NextAction_LIST_TOPICS:     "topics list",
	adminv1.NextAction_LIST_GROUPS:     "groups list",
	adminv1.NextAction_LIST_BROKERS:    "brokers list",
}

// nextCommand is a next action as a command line that reaches the cluster as command did. It is "" for an action that
// this release does not know, or that lacks its subject.
func nextCommand(next *adminv1.NextAction, command *cobra.Command) string {
	on := next.GetOn()
	subject := cmp.Or(on.GetTopic(), text.Decode(on.GetGroupId()))
	if on.GetBrokerId() != 0 {
		subject = number(on.GetBrokerId())
	} else if on.GetOperationId() != 0 {
		subject = ops.OperationName(on.GetOperationId())
	}
	line, where := nextCommands[next.GetAction()], connectionFlags(command)
	switch {
	case line == "" || subject == "" && strings.Contains(line, "%s"):
		return ""
	case strings.HasPrefix(subject, "-"): // A group may have a name that looks like a flag.
		if verb, isLast := strings.CutSuffix(line, " %s"); isLast {
			return "ister admin " + verb + where + " -- " + text.Word(subject)
		}
	}
	return "ister admin " + strings.Replace(line, "%s", text.Word(subject), 1) + where
}

// adviceKeys are the fields of results that hold our own sentences. All others may hold what clients chose.
var adviceKeys = []string{
	"advice", "error", "message", "next", "next_command", "not_ready_reasons", "offline_reason", "problem", "reason",
	"remedy", "says", "waits_for", "why", "why_not",
}

// typedJSON is typed for the advice in a JSON document.
func typedJSON(document []byte, command *cobra.Command) []byte {
	if !bytes.Contains(document, []byte("`")) {
		return document
	}
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	for rest, isAdvice := string(document), false; rest != ""; {
		n := max(jsonString(rest), 1)
		token, sentence := rest[:n], ""
		if rest = rest[n:]; strings.HasPrefix(rest, ":") {
			isAdvice = slices.Contains(adviceKeys, strings.Trim(token, `"`))
		} else if isAdvice && n > 1 && json.Unmarshal([]byte(token), &sentence) == nil {
			_ = encoder.Encode(withProgram(sentence, command)) // A string can always be encoded.
			out.Truncate(out.Len() - 1)                        // Encode ends with a line break.
			continue
		}
		out.WriteString(token)
	}
	return out.Bytes()
}

// page is a result for people. Sentences that are written to it go through typed; tables and fields, which hold names,
// go past that to verbatim(page).
type page struct {
	command   *cobra.Command
	sentences bytes.Buffer // written since the last call of verbatim
	out       bytes.Buffer
}

// Write implements io.Writer.
func (p *page) Write(b []byte) (int, error) { return p.sentences.Write(b) }

func (p *page) flush() *bytes.Buffer {
	p.out.Write(typed(p.sentences.Bytes(), p.command))
	p.sentences.Reset()
	return &p.out
}

// verbatim returns a writer for the next lines of w in which nothing is rewritten. They must be safe for a terminal.
func verbatim(w io.Writer) io.Writer {
	if p, ok := w.(*page); ok {
		return p.flush()
	}
	return w
}

// shown is an id of the admin API, or one that was typed, as people see it and can type it.
func shown(id string) string { return text.Show(text.Decode(id)) }
