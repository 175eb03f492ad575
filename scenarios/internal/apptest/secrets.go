package apptest

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// secretName matches the name of a variable, flag or setting that holds a secret, and not the name of its file.
const secretName = `[\w.-]*(?:password|passwd|passphrase|[_.-]pass|[_.-]pwd|secret|token|credentials?|` +
	`(?:api|access|secret|private)[_.-]?key|jaas[_.]config|user[_.]info)`

var (
	secretVariable = regexp.MustCompile(`(?i)^` + secretName + `$`)
	secretFlag     = regexp.MustCompile(`(?i)^-` + secretName + `$`)
	// secretAssignment takes the rest of its word, which is wrong only in a line for the shell.
	secretAssignment = regexp.MustCompile(`(?is)^(?:--env=)?` + secretName + `=(.+)`)
	// secretValues have the secret as their first group.
	secretValues = []*regexp.Regexp{
		regexp.MustCompile(`(?i)` + secretName + `"?\s*[=:]\s*"([^"]+)"`),
		regexp.MustCompile(`(?i)` + secretName + `\s*=\s*'([^']+)'`),
		regexp.MustCompile(`(?i)` + secretName + `=([^\s"'&;]+)`),
		regexp.MustCompile(`(?i)\s-` + secretName + `\s+([^\s"';-][^\s;]*)`), // in a line for the shell
		regexp.MustCompile(`(?i)\bBearer\s+([^\s"']+)`),
		regexp.MustCompile(`://[^\s/:@]*:([^\s/]+)@`),
	}
)

// inheritedBytesMin is the length from which a variable's value is looked for in any text. A shorter one could stand
// there by chance.
const inheritedBytesMin = 8

// scrubber replaces secrets by the names of variables. It goes by names and by the form of URLs, so it cannot find a
// secret that is given without either.
type scrubber struct {
	inherited [][2]string       // the environment's secrets as name and value, the longest first
	named     map[string]string // the variable of each secret that was found
	variables []string          // in the order of their first use
}

func newScrubber(environ []string) *scrubber {
	s := &scrubber{named: map[string]string{}}
	for _, entry := range environ {
		if name, value, _ := strings.Cut(entry, "="); value != "" && secretVariable.MatchString(name) {
			s.inherited, s.named[value] = append(s.inherited, [2]string{name, value}), name
		}
	}
	slices.SortStableFunc(s.inherited, func(a, b [2]string) int { return cmp.Compare(len(b[1]), len(a[1])) })
	return s
}

func marker(variable string) string { return "{{env:" + variable + "}}" }

// hide returns what stands for a secret.
func (s *scrubber) hide(secret string) string {
	if s.named[secret] == "" {
		s.named[secret] = fmt.Sprint("ISTER_SECRET_", len(s.variables)+1)
	}
	if !slices.Contains(s.variables, s.named[secret]) {
		s.variables = append(s.variables, s.named[secret])
	}
	return marker(s.named[secret])
}

func (s *scrubber) scrub(given []string) []string {
	clean := slices.Clone(given)
	for i, word := range given {
		if i > 0 && secretFlag.MatchString(given[i-1]) && word != "" && word[0] != '-' && !onlyAName.MatchString(word) {
			clean[i] = s.hide(word)
		} else {
			clean[i] = s.scrubWord(word, i == 0 && !strings.HasPrefix(word, "-"))
		}
	}
	return clean
}

func (s *scrubber) scrubWord(word string, isProgram bool) string {
	var spans [][]int
	patterns := secretValues
	if !isProgram {
		patterns = append([]*regexp.Regexp{secretAssignment}, patterns...)
	}
	for _, pattern := range patterns {
		if strings.HasPrefix(word, "--sasl-password=") { // It logs in to the test's own proxy, and nowhere else.
			break
		}
		for _, match := range pattern.FindAllStringSubmatchIndex(word, -1) {
			if secret := word[match[2]:match[3]]; !onlyAName.MatchString(secret) {
				spans = append(spans, match[2:4])
			}
		}
	}
	for _, variable := range s.inherited {
		if len(variable[1]) >= inheritedBytesMin {
			spans = append(spans, regexp.MustCompile(regexp.QuoteMeta(strings.ToValidUTF8(variable[1], "?"))).
				FindAllStringIndex(word, -1)...)
		}
	}
	slices.SortFunc(spans, func(a, b []int) int { return cmp.Compare(a[0], b[0]) })
	var clean strings.Builder
	done := 0
	for len(spans) > 0 {
		from, to := spans[0][0], spans[0][1]
		for ; len(spans) > 0 && spans[0][0] < to; spans = spans[1:] { // Spans that overlap are one secret.
			to = max(to, spans[0][1])
		}
		clean.WriteString(word[done:from] + s.hide(word[from:to]))
		done = to
	}
	return clean.String() + word[done:]
}

// onlyAName matches what the program's shell reads from its environment, and a placeholder of the test.
var onlyAName = regexp.MustCompile(`^(\$[A-Z_][A-Z0-9_]*|\$\{\w+\}|\{\{\s*\w+\s*\}\})$`)
