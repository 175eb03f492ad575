package schema

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// avroTime is a count of units since 1970, or for a time of day since midnight.
type avroTime struct {
	base   avroKind
	unit   time.Duration
	layout string
}

const (
	layoutClock   = "15:04:05.999999999"
	layoutLocal   = time.DateOnly + "T" + layoutClock
	layoutInstant = time.RFC3339Nano
	day           = 24 * time.Hour
)

var avroTimes = map[string]avroTime{
	"date":                   {avroInt, day, time.DateOnly},
	"time-millis":            {avroInt, time.Millisecond, layoutClock},
	"time-micros":            {avroLong, time.Microsecond, layoutClock},
	"timestamp-millis":       {avroLong, time.Millisecond, layoutInstant},
	"timestamp-micros":       {avroLong, time.Microsecond, layoutInstant},
	"timestamp-nanos":        {avroLong, time.Nanosecond, layoutInstant},
	"local-timestamp-millis": {avroLong, time.Millisecond, layoutLocal},
	"local-timestamp-micros": {avroLong, time.Microsecond, layoutLocal},
	"local-timestamp-nanos":  {avroLong, time.Nanosecond, layoutLocal},
}

// format handles the years 1 to 9999. A number outside them is usually in another unit, or a date such as 20260131.
func (t avroTime) format(base any) (string, bool) {
	n, err := base.(json.Number).Int64()
	const first, last = -62135596800, 253402300799 // in seconds
	seconds, nanoseconds := new(big.Int).DivMod(new(big.Int).Mul(big.NewInt(n), big.NewInt(int64(t.unit))),
		big.NewInt(int64(time.Second)), new(big.Int))
	if err != nil || !seconds.IsInt64() || seconds.Int64() < first || seconds.Int64() > last ||
		t.layout == layoutClock && (n < 0 || n >= int64(day/t.unit)) {
		return "", false
	}
	return time.Unix(seconds.Int64(), nanoseconds.Int64()).UTC().Format(t.layout), true
}

func (t avroTime) parse(value any) (any, error) {
	base := value
	if text, ok := value.(string); ok {
		base = t.parseText(text)
	}
	if _, isNumber := base.(json.Number); isNumber {
		if _, ok := t.format(base); ok {
			return base, nil
		}
	}
	units := map[time.Duration]string{day: "days", time.Millisecond: "milliseconds", time.Microsecond: "microseconds",
		time.Nanosecond: "nanoseconds"}[t.unit]
	example := time.Date(2026, 1, 31, 12, 30, 0, 123456789, time.UTC).Truncate(t.unit).Format(t.layout)
	switch t.layout {
	case layoutClock:
		return nil, fmt.Errorf("got %s, expected a time of day such as %q, or %s since midnight", excerpt(value), example,
			units)
	case layoutInstant:
		example = fmt.Sprintf("a time with its zone, such as %q", example)
	case layoutLocal:
		example = fmt.Sprintf("a time without a zone, such as %q", example)
	default:
		example = fmt.Sprintf("a date such as %q", example)
	}
	return nil, fmt.Errorf("got %s, expected %s, or %s since 1970 within the years 1 to 9999", excerpt(value), example,
		units)
}

// parseText returns nil for a time that would lose something: its zone, or digits that are finer than the unit.
func (t avroTime) parseText(text string) any {
	if t.layout == layoutClock {
		text = "1970-01-01T" + text
	}
	at, err := userinput.Time(text, time.UTC)
	elsewhere, _ := userinput.Time(text, time.FixedZone("", 3600))
	if hasZone := at.Equal(elsewhere); err != nil || hasZone != (t.layout == layoutInstant) {
		return nil
	}
	n := new(big.Int).Mul(big.NewInt(at.Unix()), big.NewInt(int64(time.Second)))
	n, lost := n.QuoRem(n.Add(n, big.NewInt(int64(at.Nanosecond()))), big.NewInt(int64(t.unit)), new(big.Int))
	if lost.Sign() != 0 {
		return nil
	}
	return json.Number(n.String())
}

// avroDuration is months, days and milliseconds, each in four bytes with the least significant first.
type avroDuration struct{}

const durationBytes = 12

func (avroDuration) format(base any) (string, bool) {
	b, _ := avroBytesOf(base) // They were printed as bytes.
	part := func(i int) uint32 { return binary.LittleEndian.Uint32(b[4*i:]) }
	return fmt.Sprintf("P%dM%dDT%d.%03dS", part(0), part(1), part(2)/1000, part(2)%1000), true
}

var isoDuration = regexp.MustCompile(strings.ReplaceAll(
	`^P(?:#Y)?(?:#M)?(?:#W)?(?:#D)?(?:T(?:#H)?(?:#M)?(?:#(?:\.([0-9]{1,3}))?S)?)?$`, "#", "([0-9]{1,10})"))

func (avroDuration) parse(value any) (any, error) {
	text, _ := value.(string)
	if isRaw(text) {
		return text, nil
	}
	if parts := isoDuration.FindStringSubmatch(text); parts != nil && strings.ContainsAny(text, "0123456789") {
		parts[8] = (parts[8] + "000")[:3]
		n := func(i int) uint64 {
			n, _ := strconv.ParseUint(parts[i], 10, 64) // None is 0.
			return n
		}
		months, days, milliseconds := 12*n(1)+n(2), 7*n(3)+n(4), 3_600_000*n(5)+60_000*n(6)+1000*n(7)+n(8)
		if max(months, days, milliseconds) <= math.MaxUint32 {
			var b []byte
			for _, part := range []uint64{months, days, milliseconds} {
				b = binary.LittleEndian.AppendUint32(b, uint32(part))
			}
			return latin1(b), nil
		}
	}
	return nil, fmt.Errorf(`got %s, expected a duration in whole milliseconds such as "P1M2DT3.5S"`, excerpt(value))
}
