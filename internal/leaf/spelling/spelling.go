// Package spelling finds the word that somebody meant to type.
package spelling

import (
	"cmp"
	"strings"

	"github.com/hbollon/go-edlib"
)

const (
	// typosMax bounds how far a long word may be from its suggestion. Otherwise a third of a word may be wrong.
	typosMax = 4
	// wordBytesMax bounds the work, since clients choose the word.
	wordBytesMax = 128
)

// Nearest returns the known word that a mistyped one probably stands for, or "". A typo is a letter that is missing,
// extra, wrong, or swapped with its neighbour. Case does not count, and of equally near words the first wins. If none
// is near, a word that begins with the typed one will do.
func Nearest(word string, known []string) string {
	if len(word) > wordBytesMax {
		return ""
	}
	word = strings.ToLower(word)
	letters := len(strings.TrimLeft(word, "-")) // The dashes of a flag are always right.
	nearest, least := "", min(typosMax, max(1, (letters+1)/3))+1
	completion := ""
	for _, candidate := range known {
		lower := strings.ToLower(candidate)
		if typos := edlib.OSADamerauLevenshteinDistance(word, lower); typos < least {
			nearest, least = candidate, typos
		}
		if completion == "" && letters > 1 && strings.HasPrefix(lower, word) {
			completion = candidate
		}
	}
	return cmp.Or(nearest, completion)
}
