package schema

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// SubjectMaxBytes bounds the name of a subject.
const SubjectMaxBytes = 512

// CheckSubject returns an error if no subject can have this name.
func CheckSubject(subject string) error {
	switch {
	case subject == "" || len(subject) > SubjectMaxBytes || !utf8.ValidString(subject) ||
		strings.ContainsFunc(subject, unicode.IsControl):
		return fmt.Errorf("expected 1 to %d bytes of UTF-8 without control characters", SubjectMaxBytes)
	case subject == "__GLOBAL" || subject == "__EMPTY":
		return errors.New("the name is reserved")
	case strings.HasPrefix(subject, ":."):
		return errors.New("it names a context, and this registry has only the default one")
	}
	return nil
}
