package secret

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"
)

// A secret is hidden in any text from distinctBytesMin on, or from mixedBytesMin if it has letters and other
// characters. A shorter one could stand there by chance.
const (
	distinctBytesMin = 8
	mixedBytesMin    = 6
)

// commonPasswords are those of test databases. They are also ordinary words of a log.
var commonPasswords = []string{"postgres", "password"}

var (
	alphanumeric = regexp.MustCompile(`[A-Za-z0-9]+`)
	mixed        = regexp.MustCompile(`[A-Za-z][^A-Za-z]|[^A-Za-z][A-Za-z]`)
	// beforePassword matches the end of a text after which a password stands.
	beforePassword = regexp.MustCompile(
		`(?i)((` + secretName + `|bearer|basic)([\s"'\\=:,]|&#?\w+;|%3D)+|(://|-u |--user )'?[^\s/:@]*:)$`)
)

// beforeBytesMax is how far beforePassword looks back.
const beforeBytesMax = 96

// spelling finds one secret, however it is escaped.
type spelling struct {
	secret  string
	core    string // its longest part that no escaping changes, which rules most texts out quickly
	pattern *regexp.Regexp
}

func newSpelling(secret string) *spelling {
	s := &spelling{secret: secret}
	for _, part := range alphanumeric.FindAllString(secret, -1) {
		if len(part) > len(s.core) {
			s.core = part
		}
	}
	var pattern strings.Builder
	for _, r := range secret {
		pattern.WriteString(patternOf(r))
	}
	s.pattern = regexp.MustCompile(pattern.String())
	s.pattern.Longest()
	return s
}

// An escaping may escape the characters of the one before it, so these have several spellings too.
const (
	backslash = `(?:\\|%5[Cc])`
	semicolon = `(?:;|%3[Bb])`
	ampersand = `(?:&|%26|\\+u0026)(?:amp` + semicolon + `)*`
)

// entities are the names that HTML and XML have for characters, and letters are those that follow a backslash.
var (
	entities = map[rune]string{'"': "quot", '\'': "apos", '<': "lt", '>': "gt", '&': "amp"}
	letters  = map[rune]string{'\n': "n", '\r': "r", '\t': "t"}
)

// patternOf matches the spellings of a character.
func patternOf(r rune) string {
	switch {
	case alphanumeric.MatchString(string(r)):
		return string(r)
	case r == ' ': // A URL's query has a plus for it.
		return `(?:` + escapes(' ') + `|` + escapes('+') + `)`
	case r == '\'': // YAML doubles it, and a shell closes and opens its quotes around it.
		return `(?:` + escapes('\'') + `|` + escapes('"') + `)*` + escapes('\'')
	}
	return escapes(r)
}

// escapes matches a character itself and its escape sequences, after any number of backslashes.
func escapes(r rune) string {
	var percent, hex string
	for _, b := range []byte(string(r)) {
		percent += fmt.Sprintf(`%%(?:25)*%02x`, b)
		hex += fmt.Sprintf(`%s+x%02x`, backslash, b)
	}
	var units string
	for _, unit := range utf16.Encode([]rune{r}) {
		units += fmt.Sprintf(`%s+u%04x`, backslash, unit)
	}
	forms := []string{percent, hex, units, fmt.Sprintf(`%s+U%08x`, backslash, r)}
	forms = append(forms, fmt.Sprintf(`%s(?:#|%%23)(?:0*%d|x0*%x)%s`, ampersand, r, r, semicolon))
	if name, ok := entities[r]; ok {
		forms = append(forms, ampersand+name+semicolon)
	}
	if letter, ok := letters[r]; ok {
		forms = append(forms, backslash+`+`+letter)
	}
	return backslash + `*(?:` + regexp.QuoteMeta(string(r)) + `|(?i:` + strings.Join(forms, "|") + `))`
}

// isDistinct reports that the secret can be hidden wherever it stands.
func (s *spelling) isDistinct(spared []string) bool {
	isLong := len(s.secret) >= distinctBytesMin || len(s.secret) >= mixedBytesMin && mixed.MatchString(s.secret)
	isSpared := slices.ContainsFunc(spared, func(text string) bool { return strings.Contains(text, s.secret) })
	return isLong && !isSpared && !slices.Contains(commonPasswords, s.secret)
}

// standsAsPassword reports that a part of a text follows the name of a secret, and is not the start of a longer word.
func standsAsPassword(before, text string, from, to int) bool {
	isWhole := to == len(text) || !alphanumeric.MatchString(text[to:to+1])
	return isWhole && beforePassword.MatchString(before+text[max(0, from-beforeBytesMax):from])
}

// known returns what the Scrubber has learned so far.
func (s *Scrubber) known() (secrets []*spelling, spared []string) {
	if s == nil {
		return nil, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.secrets, s.spared
}

// mayBeIn is false for most texts that have no secret, and for none that has one.
func (s *Scrubber) mayBeIn(text string) bool {
	secrets, _ := s.known()
	return slices.ContainsFunc(secrets, func(secret *spelling) bool { return strings.Contains(text, secret.core) })
}

// spans returns where a text has secrets, in order. previous is the word or key before the text, or "".
func (s *Scrubber) spans(previous, text string) (merged [][]int) {
	var found [][]int
	secrets, spared := s.known()
	for _, secret := range secrets {
		if !strings.Contains(text, secret.core) {
			continue
		}
		isDistinct := secret.isDistinct(spared)
		for _, span := range secret.pattern.FindAllStringIndex(text, -1) {
			before := previous[max(0, len(previous)-beforeBytesMax):] + " "
			if isDistinct || standsAsPassword(before, text, span[0], span[1]) {
				found = append(found, span)
			}
		}
	}
	slices.SortFunc(found, func(a, b []int) int { return cmp.Compare(a[0], b[0]) })
	for _, span := range found {
		if last := len(merged) - 1; last >= 0 && span[0] < merged[last][1] { // Spans that overlap are one secret.
			merged[last][1] = max(merged[last][1], span[1])
		} else {
			merged = append(merged, span)
		}
	}
	return merged
}
