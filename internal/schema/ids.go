package schema

import (
	"math"
	"slices"
	"strings"
)

const (
	// likelyIDMax is far above the ids of a registry that has counted from 1.
	likelyIDMax = 1 << 24
	// reach is how many ids a registry is taken to give out at most.
	reach = 100_000
	// IDGap is how many ids a registry skips above an id of another registry. That one may have given out more, which
	// applications still have cached.
	IDGap = 10_000
	// numberBytes is the size of a long or a double.
	numberBytes = 8
)

// IsLikelyID reports whether a number that Split found in a record of unknown format could be an id of a registry that
// has counted from 1. Any binary value that begins with a zero byte looks as if it had an id.
func IsLikelyID(id int32) bool { return id > 0 && id < likelyIDMax }

// IsWithinReach reports whether a registry has to skip an id that records name, given the next id that it has. It does
// not skip to an id that it will never get to, since binary values would then use up its ids.
func IsWithinReach(id, next int32) bool {
	return id > 0 && int64(id) < int64(max(next, likelyIDMax))+reach
}

// NextIDAfter is the next id of a registry that leaves an id and the IDGap after it to another registry.
func NextIDAfter(id int32) int32 { return int32(min(int64(id)+IDGap, math.MaxInt32)) }

// The headers that can carry a record's schema ids instead of the first bytes of its key and value.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// Mention is a key, value or header that begins as if it named a schema.
type Mention struct {
	ID       int32
	IsKey    bool
	isHeader bool
	size     int
	body     []byte
}

// EachMention calls look for each of a record's key, value, KeyHeader and ValueHeader that seems to name a schema.
func EachMention(key, value, keyHeader, valueHeader []byte, look func(Mention)) {
	for i, field := range [...][]byte{key, value, keyHeader, valueHeader} {
		if id, body, hasID := Split(field); hasID && id > 0 {
			look(Mention{ID: id, IsKey: i%2 == 0, isHeader: i >= 2, size: len(field), body: body})
		}
	}
}

// IsReal tells a schema id from binary data that only looks like one. candidate returns a schema that has the id, or
// nil. isWriters says that it is from the registry of the record's producer, so that a real record is valid by it.
func (m Mention) IsReal(candidate func() *Schema, isWriters bool) bool {
	isNumber := m.size == numberBytes
	switch {
	case m.isHeader:
		return true
	case m.IsKey && isNumber: // Among many numbers, some are valid by any small schema.
		return false
	case !m.IsKey && !isNumber && !isWriters:
		return true
	}
	s := candidate()
	return s != nil && s.Validate(m.body) == nil
}

// IsOfOtherTopic reports whether a subject is named after a topic, and after none of these.
func IsOfOtherTopic(subject string, topics ...string) bool {
	name, isKey := strings.CutSuffix(subject, "-key")
	if isKey {
		return !slices.Contains(topics, name)
	}
	name, isValue := strings.CutSuffix(subject, "-value")
	return isValue && !slices.Contains(topics, name)
}

// ClashAdvice says what to do about records of a topic that name an id which a subject of another topic has here.
func ClashAdvice(topic, subject string) string {
	return "if the records were written with that schema, register it under the subject " + topic + "-value too. " +
		"Otherwise use another cluster; or, if no record here needs the subject, run ister admin schemas delete " +
		subject + " and repeat that with --permanent"
}
