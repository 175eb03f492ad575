package secret

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// secretName matches the name of a variable, flag or setting that holds a secret, and not the name of its file.
const secretName = `[\w.-]*(?:password|passwd|passphrase|[_.-]pass|[_.-]pwd|secret|token|credentials?|` +
	`(?:api|access|secret|private|account)[_.-]?key|jaas[_.]config|user[_.]info)`

var (
	secretKey = regexp.MustCompile(`(?i)^` + secretName + `$`)
	// secretAssignment takes the rest of its word, which is wrong only in a line for the shell.
	secretAssignment = regexp.MustCompile(`(?is)^(?:--env=|--param=)?` + secretName + `=(.+)`)
	// secretSetting is a line of a properties, YAML or .env file.
	secretSetting = regexp.MustCompile(`(?im)^[ \t]*(?:export |- )?` + secretName + `[ \t]*[=:][ \t]*(\S.*)`)
	// secretValues have the secret as their first group.
	secretValues = []*regexp.Regexp{
		regexp.MustCompile(`(?i)` + secretName + `"?\s*[=:]\s*"([^"]+)"`),
		regexp.MustCompile(`(?i)` + secretName + `\s*=\s*'([^']+)'`),
		regexp.MustCompile(`(?i)` + secretName + `=([^\s"'&;]+)`),
		regexp.MustCompile(`(?i)^` + secretName + `: (\S+)$`), // an HTTP header
		regexp.MustCompile(`(?i)(?:\bBearer|\bAuthorization: (?:Basic|Token))\s+([^\s"']+)`),
		regexp.MustCompile(`://[^\s/:@]*:([^\s/]+)@`),
	}
	// login is the argument of curl's -u. That of docker has numbers.
	login = regexp.MustCompile(`^[^\s:]+:(.*\D.*)$`)
	// onlyAName matches what a shell reads from its environment or from a command, and a placeholder.
	onlyAName = regexp.MustCompile(`^(\$[A-Z_][A-Z0-9_]*|\$\{[^}]*\}|\$\([a-z]+( .*)?|\{\{.*\}\}|\*+)$`)
	// secretFile names a file that holds one secret, and settingsFile one that may have secrets among its settings.
	secretFile   = regexp.MustCompile(`(?i)^` + secretName + `[_.-]file$`)
	settingsFile = regexp.MustCompile(`(?i)(config|env.file|services|compose|\.properties|\.env|\.conf)$`)
	shellWord    = regexp.MustCompile(`(?s)(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|[^\s'"\\;&|])+`)
	shellQuoting = regexp.MustCompile(`(?s)'[^']*'|"(?:\\.|[^"\\])*"|\\.`)
	shellEscape  = regexp.MustCompile("\\\\([\\\\\"$`])")
)

// Scrubber knows the secrets of a run. It is safe for concurrent use, and nil hides nothing.
type Scrubber struct {
	mu        sync.Mutex
	secrets   []*spelling       // only appended to, so a copy of the slice may be read without mu
	spared    []string          // likewise
	variables map[string]string // the variable that stands for each secret
	used      []string          // variables, in the order of their first use
}

// New returns a Scrubber that knows the secrets of an environment, as os.Environ gives it.
func New(environ []string) *Scrubber {
	s := &Scrubber{variables: map[string]string{}}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		if secretKey.MatchString(name) {
			s.variables[value] = name
		}
		s.learnNamed(name, value)
		s.learnForms(value)
	}
	return s
}

type contextKey struct{}

// NewContext returns a context that carries the Scrubber of a run to its steps.
func NewContext(ctx context.Context, s *Scrubber) context.Context {
	return context.WithValue(ctx, contextKey{}, s)
}

// FromContext returns the Scrubber of the run, or a new one outside a run.
func FromContext(ctx context.Context) *Scrubber {
	if s, ok := ctx.Value(contextKey{}).(*Scrubber); ok {
		return s
	}
	return New(nil)
}

// Add learns a secret.
func (s *Scrubber) Add(secret string) {
	if s == nil || strings.TrimSpace(secret) == "" || onlyAName.MatchString(secret) {
		return
	}
	// A log is scrubbed line by line, and a program may print what it has decoded from a URL.
	forms := []string{secret}
	if decoded, err := url.PathUnescape(secret); err == nil {
		forms = append(forms, decoded)
	}
	for line := range strings.Lines(secret) {
		if line = strings.TrimSpace(line); len(line) >= distinctBytesMin {
			forms = append(forms, line)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, form := range forms {
		if !slices.ContainsFunc(s.secrets, func(known *spelling) bool { return known.secret == form }) {
			s.secrets = append(s.secrets, newSpelling(form))
		}
	}
}

// Spare marks a text, such as the run's directory, that must stay readable. A secret that is part of it is ordinary.
func (s *Scrubber) Spare(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spared = append(s.spared, text)
}

// Learn finds the secrets in a line for the shell, a list of flags, or decoded JSON or YAML.
func (s *Scrubber) Learn(value any) {
	switch value := value.(type) {
	case string:
		s.learnForms(value)
		s.Learn(splitShell(value))
	case []string:
		s.learnWords("", value)
	case []any:
		var words []string
		for _, item := range value {
			if word, isWord := item.(string); isWord {
				words = append(words, word)
			} else {
				s.Learn(item)
			}
		}
		s.Learn(words)
	case map[string]string:
		for name, item := range value {
			s.Learn(map[string]any{name: item})
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			switch item := value[name].(type) {
			case string, int, int64:
				s.learnNamed(name, fmt.Sprint(item))
			}
			s.Learn(value[name])
		}
	case nil, bool, int, int64, float64:
	default: // Lists and maps of other types are read as their JSON.
		var decoded any
		if data, err := json.Marshal(value); err == nil && json.Unmarshal(data, &decoded) == nil {
			s.Learn(decoded)
		}
	}
}

// LearnCommand finds the secrets in the words of a command. The first one may be a whole line for the shell.
func (s *Scrubber) LearnCommand(words []string) { s.learnWords(beforeLine, words) }

// beforeLine is the flag after which a shell takes a line.
const beforeLine = "-c"

func (s *Scrubber) learnWords(previous string, words []string) {
	for _, word := range words {
		s.learnArgument(previous, word)
		s.learnWord(word, previous == beforeLine)
		previous = word
	}
}

// learnArgument looks at a word that may be the value of the flag before it.
func (s *Scrubber) learnArgument(flag, word string) {
	if !strings.HasPrefix(flag, "-") || strings.HasPrefix(word, "--") {
		return
	}
	if found := login.FindStringSubmatch(word); found != nil && (flag == "-u" || flag == "--user") {
		s.Add(found[1])
	}
	isShortFlag := len(word) == 2 && word[0] == '-'
	if !isShortFlag {
		s.learnNamed(flag, word)
	}
}

// learnWord looks at one word of a command.
func (s *Scrubber) learnWord(word string, mayBeCommand bool) {
	s.learnForms(word)
	isLine := len(splitShell(word)) > 1
	isWholeCommand := mayBeCommand && isLine && !strings.HasPrefix(word, "-")
	if found := secretAssignment.FindStringSubmatch(word); found != nil && !isWholeCommand {
		s.Add(found[1])
	}
	if isLine {
		s.Learn(splitShell(word))
		return
	}
	// The value of a flag or a parameter may itself be an assignment.
	if name, value, isAssignment := strings.Cut(word, "="); isAssignment {
		s.learnFile(name, value)
		s.learnWord(value, false)
	} else if strings.Contains(word, ".") {
		s.learnFile("", word)
	}
}

// learnNamed looks at the value of a variable, flag or key.
func (s *Scrubber) learnNamed(name, value string) {
	if secretKey.MatchString(name) {
		s.Add(value)
	}
	s.learnFile(name, value)
}

// learnForms finds the secrets that a text itself marks as such.
func (s *Scrubber) learnForms(text string) {
	for _, pattern := range secretValues {
		for _, found := range pattern.FindAllStringSubmatch(text, -1) {
			s.Add(found[1])
		}
	}
}

// learnFile reads a file if its path, or the name under which it is given, promises secrets.
func (s *Scrubber) learnFile(name, path string) {
	isSecret := secretFile.MatchString(name)
	if !isSecret && !settingsFile.MatchString(name) && !settingsFile.MatchString(path) {
		return
	}
	// Reading a pipe would take its content from the program that it is meant for.
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || strings.HasPrefix(path, "/dev/") {
		return
	}
	content, err := userinput.ReadFile(path, userinput.FileBytesMax)
	if err != nil {
		return // Whoever needs the file reports that.
	}
	if isSecret {
		s.Add(strings.TrimSpace(string(content)))
		return
	}
	s.learnForms(string(content))
	for _, found := range secretSetting.FindAllStringSubmatch(string(content), -1) {
		s.Add(strings.Trim(found[1], "\"' \t\r"))
	}
}

// splitShell returns the words of a line for the shell, without their quotes.
func splitShell(line string) []string {
	words := shellWord.FindAllString(line, -1)
	for i, word := range words {
		words[i] = shellQuoting.ReplaceAllStringFunc(word, func(quoted string) string {
			switch quoted[0] {
			case '\'':
				return quoted[1 : len(quoted)-1]
			case '"':
				return shellEscape.ReplaceAllString(quoted[1:len(quoted)-1], "$1")
			}
			return quoted[1:]
		})
	}
	return words
}
