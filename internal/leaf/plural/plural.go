// Package plural counts and lists things in English sentences.
package plural

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize/english"
)

// Count returns a number with its noun, such as "1 copy" or "2 copies". Unlike english.Plural it does not group the
// digits, so that scripts can read the number.
func Count[N ~int | ~int32 | ~int64](n N, noun string) string { return Phrase(n, noun, "") }

// Phrase is Count for words whose plural follows no rule, such as "record was" and "records were".
func Phrase[N ~int | ~int32 | ~int64](n N, one, many string) string {
	return fmt.Sprintf("%d %s", n, english.PluralWord(int(n), one, many))
}

// Few lists the first names, and counts the others: "a, b and 3 more".
func Few(names []string, shown int) string {
	if more := len(names) - shown; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), more)
	}
	return strings.Join(names, ", ")
}
