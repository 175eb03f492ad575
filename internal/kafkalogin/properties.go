package kafkalogin

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	javaproperties "github.com/magiconair/properties"
)

// properties holds the properties of a file, or the options of a JAAS line. It remembers which names were read, so that
// no security property is silently ignored.
type properties struct {
	values map[string]string
	used   map[string]bool
}

func newProperties() properties { return properties{map[string]string{}, map[string]bool{}} }

// The dialects differ in backslashes: Java reads them as escapes, and librdkafka's tools read them literally. A file is
// librdkafka's if it has a property that only librdkafka knows, and has neither a property that only Java knows nor PEM
// on continued lines.
var (
	onlyLibrdkafka = regexp.MustCompile(`(?m)^\s*(sasl\.(username|password|mechanisms|oauthbearer\.(method|client\.id))|` +
		`ssl\.(ca|certificate|key)\.(location|pem)|metadata\.broker\.list)\s*=`)
	onlyJava = regexp.MustCompile(`(?m)^\s*(sasl\.jaas\.config|ssl\.truststore\.|ssl\.keystore\.(type|key))|-----\s*\\\n`)
	// surrogatePair is how Java escapes a character beyond U+FFFF. An escaped backslash is matched only so that it is
	// skipped.
	surrogatePair = regexp.MustCompile(`\\\\|\\u([dD][89abAB][[:xdigit:]]{2})\\u([dD][c-fC-F][[:xdigit:]]{2})`)
)

func parseProperties(text []byte) (properties, error) {
	p := newProperties()
	if onlyLibrdkafka.Match(text) && !onlyJava.Match(text) {
		for line := range strings.Lines(string(text)) {
			if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok && !strings.HasPrefix(name, "#") {
				p.values[strings.TrimSpace(name)] = strings.TrimSpace(value)
			}
		}
		return p, nil
	}
	return parseJava(text)
}

func parseJava(text []byte) (properties, error) {
	p := newProperties()
	loader := javaproperties.Loader{Encoding: javaproperties.UTF8, DisableExpansion: true}
	if !utf8.Valid(text) {
		loader.Encoding = javaproperties.ISO_8859_1
	}
	loaded, err := loader.LoadBytes(append(surrogatePair.ReplaceAllFunc(text, joinSurrogates), "\n\n"...))
	if err != nil {
		return p, fmt.Errorf(`%w; a backslash is written \\ in a Java properties file`, err)
	}
	for name, value := range loaded.Map() {
		p.values[name] = strings.TrimSpace(value) // Kafka trims every value, passwords too.
	}
	return p, nil
}

func joinSurrogates(match []byte) []byte {
	pair := surrogatePair.FindSubmatch(match)
	if pair[1] == nil {
		return match
	}
	high, _ := strconv.ParseUint(string(pair[1]), 16, 16)
	low, _ := strconv.ParseUint(string(pair[2]), 16, 16)
	return utf8.AppendRune(nil, utf16.DecodeRune(rune(high), rune(low)))
}

// get is the first value that one of the names has, or "".
func (p properties) get(names ...string) (value string) {
	for _, name := range names {
		if p.used[name] = true; value == "" {
			value = p.values[name]
		}
	}
	return value
}

// ignore takes all properties with a prefix as used.
func (p properties) ignore(prefix string) {
	for name := range p.values {
		if strings.HasPrefix(name, prefix) {
			p.get(name)
		}
	}
}

// expect refuses a property that is set to anything but one of the given values, which are the values that this package
// implements.
func (p properties) expect(name string, values ...string) error {
	got := p.get(name)
	if got == "" || slices.ContainsFunc(values, func(v string) bool { return strings.EqualFold(v, got) }) {
		return nil
	}
	return wrong(name, got, strings.Join(values, " or "))
}

// wrong returns the error for a wrong value of a property that is not a secret. Only the first word is shown: a line
// that ends in a backslash by mistake pulls the next line into the value, and that line may hold a password.
func wrong(name, got, expected string) error {
	if end := strings.IndexAny(got, " =\t"); end >= 0 {
		got = got[:end] + "..."
	}
	return fmt.Errorf("%s: got %.120q, expected %s", name, got, expected)
}

// harmless matches what begins like a security property but changes nothing about who is trusted or who logs in:
// timing, settings of brokers and of Kerberos (which is refused by its mechanism), how Java reads and checks its own
// token, which implementation it uses, and the claims of an assertion (which is refused by its file or key).
var harmless = regexp.MustCompile(`^(sasl\.login\.(connect|read|refresh|retry)\.|sasl\.kerberos\.|` +
	`sasl\.(enabled\.mechanisms|mechanism\.(inter\.broker|controller)\.protocol)$|security\.inter\.broker\.protocol$|` +
	`sasl\.oauthbearer\.(header\.urlencode|(scope|sub)\.claim\.name|clock\.skew\.seconds)$|ssl\.client\.auth$|` +
	`sasl\.oauthbearer\.(jwks\.|expected\.|allow\.unverified\.|jwt\.validator\.class$)|` +
	`sasl\.oauthbearer\.assertion\.(algorithm$|claim\.)|` +
	`(security\.providers|ssl\.provider|ssl\.secure\.random\.implementation)$)`)

// checkAllUsed refuses the first property with one of the prefixes that is set and that was never read.
func (p properties) checkAllUsed(prefixes ...string) error {
	for _, name := range slices.Sorted(maps.Keys(p.values)) {
		hasPrefix := func(prefix string) bool { return strings.HasPrefix(strings.ToLower(name), prefix) }
		if !p.used[name] && p.values[name] != "" && slices.ContainsFunc(prefixes, hasPrefix) && !harmless.MatchString(name) {
			return fmt.Errorf("%s bears on security and is not supported with these settings: "+
				"correct its name, or remove it from a copy of the file", name)
		}
	}
	return nil
}

// looksSecured matches security properties even in the way that frameworks and environments spell them.
var looksSecured = regexp.MustCompile(`(?i)(^|[._"])(security[._]protocol|sasl[._]|ssl[._])`)

// checkNoSecurity is for a file without security.protocol. Kafka's clients would connect in plaintext, although
// whoever wrote such properties expects otherwise.
func (p properties) checkNoSecurity() error {
	for _, name := range slices.Sorted(maps.Keys(p.values)) {
		if looksSecured.MatchString(name) && !strings.HasPrefix(name, "schema.registry.") && name != "security.protocol" {
			return fmt.Errorf("%s is set, but security.protocol is not: expected one of %s, and Kafka's own names "+
				"without a prefix", name, strings.Join(protocols, ", "))
		}
	}
	return nil
}

func splitList(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}
