package schema

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/google/uuid"
)

// avroLogical converts between a logical type as people write it and the JSON of its base type.
type avroLogical interface {
	// format returns the text of a base value, unless the value has no text that parse would turn back into it.
	format(base any) (text string, ok bool)
	parse(value any) (base any, _ error)
}

// logicalOf returns nil for a logical type that is unknown or not valid. The specification says to ignore those.
func logicalOf(t *avroType) avroLogical {
	name, _ := t.properties.get("logicalType").(string)
	switch {
	case name == "decimal" && (t.kind == avroBytes || t.kind == avroFixed):
		return decimalOf(t)
	case name == "big-decimal" && t.kind == avroBytes:
		return avroBigDecimal{}
	case name == "uuid" && (t.kind == avroString || t.kind == avroFixed && t.size == len(uuid.UUID{})):
		return avroUUID{isFixed: t.kind == avroFixed}
	case name == "duration" && t.kind == avroFixed && t.size == durationBytes:
		return avroDuration{}
	}
	if time, ok := avroTimes[name]; ok && time.base == t.kind {
		return time
	}
	return nil
}

// baseValue returns a value in the JSON of the base type. An object that names the base type holds the base value
// unconverted. The reader prints values outside the logical type's range in that form.
func (t *avroType) baseValue(value any) (any, error) {
	if t.logical == nil {
		return value, nil
	}
	if o, _ := value.(object); len(o) == 1 && o[0].name == t.kind.String() {
		return o[0].value, nil
	}
	return t.logical.parse(value)
}

// isControl reports whether r is a character that nobody types into a value. Raw bytes in a string usually contain such
// characters.
func isControl(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }

// latin1 is the inverse of avroBytesOf.
func latin1(b []byte) string {
	runes := make([]rune, len(b))
	for i, c := range b {
		runes[i] = rune(c)
	}
	return string(runes)
}

// wholeProperty returns a property that is a non-negative whole number, or -1.
func wholeProperty(t *avroType, name string) int {
	number, _ := t.properties.get(name).(json.Number)
	n, err := strconv.ParseUint(string(number), 10, 31)
	if err != nil {
		return -1
	}
	return int(n)
}

type avroUUID struct{ isFixed bool }

var uuidPattern = regexp.MustCompile(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)

func (u avroUUID) format(base any) (string, bool) {
	if !u.isFixed {
		return base.(string), uuidPattern.MatchString(base.(string))
	}
	b, _ := avroBytesOf(base) // They were printed as bytes.
	return uuid.UUID(b).String(), true
}

func (u avroUUID) parse(value any) (any, error) {
	text, _ := value.(string)
	switch {
	case uuidPattern.MatchString(text) && u.isFixed:
		id := uuid.MustParse(text)
		return latin1(id[:]), nil
	case uuidPattern.MatchString(text), u.isFixed && isRaw(text):
		return text, nil
	}
	return nil, fmt.Errorf("got %s, expected a UUID such as 123e4567-e89b-42d3-a456-426614174000", excerpt(value))
}

// isRaw reports a string that stands for bytes, as in Avro's own JSON, and cannot have been typed as a value.
func isRaw(text string) bool {
	isForeign := func(r rune) bool { return r < ' ' || r > '~' }
	isOfAnAmount := func(r rune) bool { return unicode.In(r, unicode.Number, unicode.Sc) }
	return strings.ContainsFunc(text, isControl) ||
		strings.ContainsFunc(strings.TrimSpace(text), isForeign) && !strings.ContainsFunc(text, isOfAnAmount)
}
