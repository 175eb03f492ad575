package secret

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Hidden stands for a secret in what is only read.
const Hidden = "*****"

// replace puts what standIn returns in the place of each secret.
func (s *Scrubber) replace(previous, text string, standIn func(from, to int) string) string {
	spans := s.spans(previous, text)
	if len(spans) == 0 {
		return text
	}
	var clean strings.Builder
	done := 0
	for _, span := range spans {
		clean.WriteString(text[done:span[0]] + standIn(span[0], span[1]))
		done = span[1]
	}
	return clean.String() + text[done:]
}

func hidden(_, _ int) string { return Hidden }

// Text returns a text without its secrets.
func (s *Scrubber) Text(text string) string { return s.replace("", text, hidden) }

// jsonString matches a string of JSON, with the colon that follows a key.
var jsonString = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*":?`)

// JSON returns JSON, or lines of it, without the secrets in its strings.
func (s *Scrubber) JSON(data []byte) []byte {
	if !s.mayBeIn(string(data)) {
		return data
	}
	previous := ""
	return jsonString.ReplaceAllFunc(data, func(quoted []byte) []byte {
		unquoted, isKey := bytes.CutSuffix(quoted, []byte(":"))
		var text string
		if err := json.Unmarshal(unquoted, &text); err != nil {
			return []byte(s.Text(string(quoted))) // The file only has the name of one in JSON.
		}
		clean := s.replace(previous, text, hidden)
		previous = text
		if isKey || clean == text {
			return quoted
		}
		encoded, _ := json.Marshal(clean) // A string always has an encoding.
		return encoded
	})
}

// Clean returns a value without secrets, by way of its JSON. That is a copy if it had any, and else the value itself.
func Clean[T any](s *Scrubber, value *T) (*T, error) {
	if secrets, _ := s.known(); len(secrets) == 0 {
		return value, nil
	}
	data, err := json.Marshal(value)
	if err != nil {
		return nil, fmt.Errorf("hide secrets: %w", err)
	}
	scrubbed := s.JSON(data)
	if bytes.Equal(scrubbed, data) {
		return value, nil
	}
	clean := new(T)
	if err := json.Unmarshal(scrubbed, clean); err != nil {
		return nil, fmt.Errorf("hide secrets: %w", err)
	}
	return clean, nil
}

// variable returns the name of the environment variable from which a secret is to be taken again.
func (s *Scrubber) variable(secret string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.variables[secret] == "" {
		s.variables[secret] = fmt.Sprint("ISTER_SECRET_", len(s.used)+1)
	}
	if !slices.Contains(s.used, s.variables[secret]) {
		s.used = append(s.used, s.variables[secret])
	}
	return s.variables[secret]
}

// Variables returns the variables that Words and Shell have used, in the order of their first use.
func (s *Scrubber) Variables() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.used)
}

// Marker stands for the value of a variable in what Words returns.
func Marker(variable string) string { return "{{env:" + variable + "}}" }

// Words returns the words of a command with a Marker for each secret.
func (s *Scrubber) Words(given []string) []string {
	clean := slices.Clone(given)
	previous := ""
	for i, word := range given {
		clean[i] = s.replace(previous, word, func(from, to int) string { return Marker(s.variable(word[from:to])) })
		previous = word
	}
	return clean
}

// Shell returns a command line that takes its secrets from the environment, and fails if one is not set. The line's
// words must be plain or in single quotes.
func (s *Scrubber) Shell(line string) string {
	return s.replace("", line, func(from, to int) string {
		name := s.variable(strings.ReplaceAll(line[from:to], `'\''`, `'`))
		return quoteAt(line, from) + `"${` + name + `:?}"` + quoteAt(line, to)
	})
}

// quoteAt returns a single quote if a place of a line is inside such quotes, and else "".
func quoteAt(line string, at int) string {
	isQuoted := false
	for i := 0; i < at; i++ {
		if line[i] == '\'' {
			isQuoted = !isQuoted
		} else if line[i] == '\\' && !isQuoted {
			i++
		}
	}
	if isQuoted {
		return "'"
	}
	return ""
}
