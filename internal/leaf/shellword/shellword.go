// Package shellword converts between a list of words and a line of a POSIX shell.
package shellword

import (
	"errors"
	"regexp"
	"strings"

	"github.com/mattn/go-shellwords"
)

var plain = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// Quote returns a word in the form that any shell reads as that word. For a name from a client, which may hold control
// characters, use text.Word.
func Quote(word string) string {
	if plain.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// Join returns the line that a shell, or Split, reads as these words.
func Join(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = Quote(word)
	}
	return strings.Join(quoted, " ")
}

// The errors of Split.
var (
	ErrUnbalanced = errors.New("the command has an open quote, an unquoted parenthesis or a backslash at its end")
	ErrOperator   = errors.New("no shell reads this command, so | ; & < and > have no meaning")
)

// Split returns the words of one command. Quotes and backslashes keep a word together, and nothing is expanded.
func Split(line string) ([]string, error) {
	var parser shellwords.Parser
	words, err := parser.Parse(line)
	if err != nil {
		return nil, ErrUnbalanced
	}
	if parser.Position >= 0 { // The parser stops at the first operator.
		return nil, ErrOperator
	}
	return words, nil
}
