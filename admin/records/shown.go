package records

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// IsText reports UTF-8 without control characters, other than tabs and line breaks. It does not ask whether a character
// is assigned, since new ones come faster than builds.
func IsText(b []byte) bool {
	isControl := func(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune("\t\n\r", r) }
	return utf8.Valid(b) && !bytes.ContainsFunc(b, isControl)
}

// textOrHex is bytes as a front end with Query.ShowsHex shows them.
func textOrHex(b []byte) []byte {
	if IsText(b) {
		return b
	}
	return hex.AppendEncode(nil, b)
}

// A timestamp between these two, taken as seconds, is in the years 2001 to 2103.
const likelySecondsMin, likelySecondsMax = 1_000_000_000, 4_200_000_000

// yearMax is the last year that RFC 3339, and so JSON, can show.
const yearMax = 9999

// TimeOf returns the time of a record in UTC. The note is for a timestamp that is no plausible number of milliseconds.
// A time in microseconds is returned as it was meant, and any other that is out of range as the zero time.
func TimeOf(r *kgo.Record) (_ time.Time, note string) {
	const expected = "Kafka expects milliseconds"
	switch stamp := r.Timestamp.UnixMilli(); {
	case stamp == -1:
		return r.Timestamp.UTC(), "the record has no timestamp"
	case stamp >= likelySecondsMin && stamp <= likelySecondsMax:
		return r.Timestamp.UTC(), fmt.Sprintf("the timestamp %d seems to be in seconds; %s", stamp, expected)
	case r.Timestamp.UTC().Year() >= 1 && r.Timestamp.UTC().Year() <= yearMax:
		return r.Timestamp.UTC(), ""
	case stamp >= likelySecondsMin*1e6 && stamp <= likelySecondsMax*1e6:
		return time.UnixMicro(stamp).UTC(), fmt.Sprintf("the timestamp %d seems to be in microseconds; %s", stamp, expected)
	}
	return time.Time{}, "the timestamp is out of range, as one in nanoseconds is; " + expected
}
