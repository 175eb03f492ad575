package access

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Kafka names the holder of a certificate by the whole subject, in the form of RFC 2253: User:CN=anna,O=Example. Here
// the holder is the user of the common name: User:anna. So that an ACL which is copied from Kafka protects, a deny for
// a subject also counts for that user. An allow for a subject does not, since it would extend to every other subject
// with that common name, and to the user's password.
//
// Such a deny never takes the management of access from a user with the role admin. It may have been stored while it had
// no effect, and that user may be the only one who can remove it.

// subjectStart matches the first attribute type of a distinguished name. OpenSSL writes a slash before it.
var subjectStart = regexp.MustCompile(`(?i)^[ /]*(CN|OU?|L|ST?|C|DC|UID|STREET|E|EMAILADDRESS|SERIALNUMBER|T|TITLE|` +
	`SN|SURNAME|GN|GIVENNAME|INITIALS|GENERATION|DNQ|DNQUALIFIER|(OID\.)?\d+(\.\d+)+) *=`)

// subjectAttribute matches TYPE=VALUE and the separator after it. The value is quoted, or has escapes.
var subjectAttribute = regexp.MustCompile(`(?s)([^=,;+]+)= *("(?:\\.|[^"\\])*"|(?:\\.|[^,;+\\])*?) *(?:[,;+]|$)`)

// subjectEscape matches an escaped byte or character in a value.
var subjectEscape = regexp.MustCompile(`(?s)\\([[:xdigit:]]{2}|.)`)

// isSubject reports whether the principal is written as the subject of a certificate.
func (p Principal) isSubject() bool {
	return p.Type == TypeUser && strings.Contains(p.Name, "=") && subjectStart.MatchString(p.Name)
}

// holder returns the user whom a certificate with this subject stands for. It is false if the principal is no subject,
// or has no common name that could be a user's.
func (p Principal) holder() (Principal, bool) {
	if !p.isSubject() {
		return Principal{}, false
	}
	// Of several common names crypto/x509 takes the last in the certificate, which RFC 2253 writes first.
	for _, attribute := range subjectAttribute.FindAllStringSubmatch(p.Name, -1) {
		if !strings.EqualFold(strings.TrimSpace(attribute[1]), "CN") {
			continue
		}
		isBinary := strings.HasPrefix(attribute[2], "#")
		name := unescapeValue(attribute[2])
		return User(name), !isBinary && name != "" && name != Everybody
	}
	return Principal{}, false
}

func unescapeValue(value string) string {
	if len(value) > 1 && value[0] == '"' && value[len(value)-1] == '"' {
		value = value[1 : len(value)-1]
	}
	return subjectEscape.ReplaceAllStringFunc(value, func(escape string) string {
		if b, err := hex.DecodeString(escape[1:]); err == nil {
			return string(b)
		}
		return escape[1:]
	})
}

// places lists where the index has a rule: under its principal, and a deny for a subject under its holder too.
func (r Rule) places() []place {
	out := []place{{r.Principal, r.Resource, r.Pattern}}
	if r.Effect != Deny {
		return out
	}
	if holder, isKnown := r.Principal.holder(); isKnown {
		out = append(out, place{holder, r.Resource, r.Pattern})
	}
	return out
}

func (s *State) hasAdminRole(p Principal) bool {
	u := s.Users[p.Name]
	return p.Type == TypeUser && u != nil && slices.Contains(u.Roles, AdminRole)
}

// Holder returns who a client is that Kafka would call p. That is p, unless p is a subject and no user has that very
// name. A certificate without a common name stands for nobody.
func (s *State) Holder(p Principal) Principal {
	if !p.isSubject() || s.Users[p.Name] != nil {
		return p
	}
	if holder, isKnown := p.holder(); isKnown {
		return holder
	}
	return Anonymous
}

// SubjectFlaw finds a rule for a subject that has no effect on the certificate with that subject.
func (s *State) SubjectFlaw(r Rule) Flaw {
	if !r.Principal.isSubject() || s.Users[r.Principal.Name] != nil {
		return Flaw{}
	}
	const why = "a certificate is the user of its common name, not of its subject"
	holder, isKnown := r.Principal.holder()
	switch {
	case !isKnown:
		return Flaw{why + ", and this subject has no CN that names a user", "write User:COMMON-NAME", true}
	case r.Effect == Deny:
		return Flaw{}
	}
	return Flaw{why, fmt.Sprintf("write %s, which covers every certificate with that common name", holder), true}
}
