package mcp

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// The cluster writes its advice for a terminal, with commands in backquotes. An agent has no terminal, so each command
// becomes the tool that does the same, or is marked as a person's.

// commandTools are the tools of commands. One that is not here is called like its command, with _ between the words.
var commandTools = func() map[string]string {
	tools := map[string]string{
		"cluster health": "diagnose_health", "brokers remove": ops.Decommission.Tool, "verify": "replicas_verify",
	}
	for _, op := range ops.Table() {
		if op.Command != "" && op.Tool != "" {
			tools[op.Path()] = op.Tool
		}
	}
	return tools
}()

// flagArguments are the flags whose argument is not called like them.
var flagArguments = map[string]string{"with": "node_addr", "to": "to_broker_id"}

const (
	byPerson = " (a person runs that)"
	// byConsent follows a step that may lose records.
	byConsent = " (that may lose data: ask a person first)"
)

var bareFlag = regexp.MustCompile(`(?:^| )--[a-z]`)

// inTools rewrites the commands in a sentence of the cluster.
func (s *Server) inTools(sentence string) string {
	return advice.Rewrite(sentence, func(code advice.Code) string {
		switch call := s.toolFor(code.Command); {
		case call != "":
			return call
		case code.Command != nil:
			return "`ister admin " + code.Line + "`" + byPerson
		case strings.HasPrefix(code.Line+" ", "ister "):
			return code.Marked + byPerson
		}
		return code.Marked
	})
}

// adviceInTools is inTools for advice, with the steps that came with it. Advice may also name a flag without its
// command.
func (s *Server) adviceInTools(sentences string, steps ...advice.Step) string {
	out := advice.Of(sentences, steps).Render(func(step advice.Step) string {
		if step.LosesData {
			return s.inTools(step.Says) + byConsent
		}
		return s.inTools(step.Says)
	})
	if bareFlag.MatchString(advice.Prose(out)) {
		return strings.TrimSuffix(out, ".") + " (flags are for a person at a terminal)"
	}
	return out
}

// takeSteps removes the steps from an object of a result that has advice. An agent gets them in that advice.
func takeSteps(object map[string]any) (steps advice.Advice) {
	if object["remedy"] == nil && object["advice"] == nil {
		return nil
	}
	if raw, err := json.Marshal(object["steps"]); err == nil && json.Unmarshal(raw, &steps) == nil {
		delete(object, "steps")
	}
	return steps
}

// toolFor is a command line as a tool with its arguments, or "" where no tool that can be offered does all of it.
func (s *Server) toolFor(words []string) string {
	for n := min(len(words), 3); n > 0; n-- {
		path := strings.Join(words[:n], " ")
		name, isRenamed := commandTools[path]
		if !isRenamed {
			name = strings.NewReplacer(" ", "_", "-", "_").Replace(path)
		}
		t := s.find(name)
		if t == nil || !t.isAdmin() {
			continue
		}
		arguments, fits := argumentsFor(t, words[n:])
		call := s.offered(step{Tool: name})
		switch {
		case !fits || call == nil:
			return ""
		case call.Tool != name:
			return fmt.Sprintf("`%s%s` (after toolsets_enable with %s)", name, arguments, t.toolset)
		}
		return "`" + name + arguments + "`"
	}
	return ""
}

// argumentsFor writes the rest of a command line as " name=value" for each argument of a tool.
func argumentsFor(t *tool, words []string) (out string, fits bool) {
	required := slices.DeleteFunc(slices.Clone(t.arguments), func(a argument) bool {
		return !a.required && a.name != "node_addr" // The command demands the address.
	})
	for len(words) > 0 {
		word := words[0]
		words = words[1:]
		flag, isFlag := strings.CutPrefix(word, "--")
		name, isRenamed := flagArguments[flag]
		if !isRenamed {
			name = strings.ReplaceAll(flag, "-", "_")
		}
		i := slices.IndexFunc(t.arguments, func(a argument) bool { return a.name == name })
		switch {
		case word == "--wait", word == "--dry-run" && t.planned(): // The tool says how to wait, and plans first.
		case !isFlag && len(required) > 0:
			out, required = out+" "+required[0].name+"="+advice.Line([]string{word}), required[1:]
		case !isFlag || i < 0:
			return "", false
		case t.arguments[i].kind == kindBoolean:
			out += " " + name + "=true"
		case len(words) == 0:
			out += " " + name
		default:
			out, words = out+" "+name+"="+advice.Line(words[:1]), words[1:]
		}
	}
	return out, true
}

// reword applies inTools to the sentences of a result, at any depth. Settings and records are data.
func (s *Server) reword(value any) {
	switch v := value.(type) {
	case []any:
		for _, inner := range v {
			s.reword(inner)
		}
	case map[string]any:
		steps := takeSteps(v)
		for name, inner := range v {
			sentence, isText := inner.(string)
			switch {
			case name == "records" || name == "config" || name == "args":
			case !isText:
				s.reword(inner)
			case name == "remedy" || name == "advice":
				v[name] = s.adviceInTools(sentence, steps...)
			case name == "message" || name == "summary":
				v[name] = s.inTools(sentence)
			}
		}
	}
}

// rewordFailure is reword for the failure of an admin tool. It also quotes what a client named and the call repeats.
func (s *Server) rewordFailure(f *failure, in input) {
	for _, argument := range []string{"group_id", "subject"} {
		if name := in.text(argument); name != "" {
			f.Message = withQuoted(f.Message, name)
		}
	}
	f.Message, f.Advice = s.inTools(f.Message), s.adviceInTools(f.Advice, f.steps...)
	if f.Kind != "" { // A refusal expects what it advises.
		f.Expected = s.adviceInTools(f.Expected, f.steps...)
	}
	for i, b := range f.Blockers {
		f.Blockers[i].Message, f.Blockers[i].Remedy = s.inTools(b.Message), s.adviceInTools(b.Remedy, b.steps...)
	}
}

// withQuoted quotes a name of several words in a sentence, unless it stands in quotes there.
func withQuoted(sentence, name string) string {
	shown := text.Show(text.Decode(name))
	if !strings.Contains(shown, " ") || strings.Contains(sentence, strconv.Quote(text.Decode(name))) {
		return sentence
	}
	return strings.ReplaceAll(sentence, shown, ops.QuotedName(name))
}
