// Package plural counts things in English sentences.
package plural

import (
	"fmt"

	"github.com/dustin/go-humanize/english"
)

// Count returns a number with its noun, such as "1 copy" or "2 copies". Unlike english.Plural it does not group the
// digits, so that scripts can read the number.
func Count[N ~int | ~int32 | ~int64](n N, noun string) string { return Phrase(n, noun, "") }

// Phrase is Count for words whose plural follows no rule, such as "record was" and "records were".
func Phrase[N ~int | ~int32 | ~int64](n N, one, many string) string {
	return fmt.Sprintf("%d %s", n, english.PluralWord(int(n), one, many))
}
