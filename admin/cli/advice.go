package cli

import (
	"bytes"
	"encoding/json"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/flagname"
	"github.com/ister-mq/ister/internal/text"
)

// doubleQuoted matches a string as JSON and %q write it.
const doubleQuoted = `"(?:[^"\\\n]|\\.)*"`

// adminCommand finds a command of this tree in a sentence. The cluster writes them short, such as
// `cluster members`, since it does not know how it is asked. It also matches quotations, without the group: what is in
// them is somebody's name, whatever it looks like.
var adminCommand = regexp.MustCompile(doubleQuoted + `|\$'(?:[^'\\\n]|\\.)*'|` +
	"`(?:ister admin )?((?:cluster|brokers|topics|namespaces|groups|" +
	"transactions|backup|verify|context|users|roles|acls|quotas|access|tokens|audit|config|" +
	"log-level|capacity) [^`\n]*)`")

// typed makes the commands in sentences such that they work when they are typed: with the name of the program, and
// with the flags that said how to reach the cluster and who asks. Nothing in the result drives a terminal.
func typed(sentences []byte, command *cobra.Command) []byte {
	return []byte(text.Lines(withProgram(string(sentences), command)))
}

func withProgram(sentences string, command *cobra.Command) string {
	if !strings.Contains(sentences, "`") {
		return sentences
	}
	where, given := "", []string(nil)
	if command != nil {
		given = command.Flags().Args()
		for _, name := range []string{flagname.Admin, "context", "ca-file", "certificate-file", "token-file"} {
			if f := command.Flag(name); f != nil && f.Changed {
				where += " --" + name + " " + text.Word(f.Value.String())
			}
		}
	}
	return adminCommand.ReplaceAllStringFunc(sentences, func(found string) string {
		short := adminCommand.FindStringSubmatch(found)[1]
		isOfArgument := func(argument string) bool { return strings.Contains(text.Decode(argument), found) }
		if short == "" || slices.ContainsFunc(given, isOfArgument) {
			return found
		}
		return "`ister admin " + short + where + "`"
	})
}

// adviceKeys are the fields of results that hold our own sentences. All others may hold what clients chose.
var adviceKeys = []string{
	"advice", "error", "message", "next", "next_command", "not_ready_reasons", "offline_reason", "problem", "reason",
	"remedy", "says", "waits_for", "why", "why_not",
}

// jsonString matches a string of a JSON document, with the colon if it is a key.
var jsonString = regexp.MustCompile(doubleQuoted + `:?`)

// typedJSON is typed for the advice in a JSON document.
func typedJSON(document []byte, command *cobra.Command) []byte {
	if !bytes.Contains(document, []byte("`")) {
		return document
	}
	isAdvice := false
	return jsonString.ReplaceAllFunc(document, func(literal []byte) []byte {
		if key, isKey := bytes.CutSuffix(literal, []byte(`":`)); isKey {
			isAdvice = slices.Contains(adviceKeys, string(key[1:]))
			return literal
		}
		var sentence string
		if !isAdvice || json.Unmarshal(literal, &sentence) != nil {
			return literal
		}
		var out bytes.Buffer
		encoder := json.NewEncoder(&out)
		encoder.SetEscapeHTML(false)
		_ = encoder.Encode(withProgram(sentence, command)) // A string can always be encoded.
		return bytes.TrimSpace(out.Bytes())
	})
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
