package schema

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
)

const (
	decimalType  = `{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`
	durationType = `{"type":"fixed","name":"F","size":12,"logicalType":"duration"}`
)

func timeType(name string) string {
	return fmt.Sprintf(`{"type":"%s","logicalType":%q}`, avroTimes[name].base, name)
}

func inRecord(of string) string { return record(`{"name":"a","type":` + of + `}`) }

// drawLogical returns every logical type that Java converts, each with a text for it.
func drawLogical(random *rand.Rand) map[string]string {
	digits := func(most int) (text string) {
		for range 1 + random.IntN(most) {
			text += fmt.Sprint(random.IntN(10))
		}
		return text
	}
	decimal := func() string {
		return []string{"", "-"}[random.IntN(2)] + digits(9) + []string{"", "." + digits(3), "e-1", "E+2"}[random.IntN(4)]
	}
	var id uuid.UUID
	binary.BigEndian.PutUint64(id[random.IntN(9):], random.Uint64())
	texts := map[string]string{
		decimalType: decimal(), `{"type":"bytes","logicalType":"big-decimal"}`: decimal(),
		`{"type":"fixed","name":"F","size":8,"logicalType":"decimal","precision":18}`: decimal(),
		`{"type":"fixed","name":"F","size":16,"logicalType":"uuid"}`:                  id.String(),
		`{"type":"string","logicalType":"uuid"}`:                                      id.String(),
	}
	for _, name := range slices.Sorted(maps.Keys(avroTimes)) {
		of, at := avroTimes[name], time.Unix(random.Int64N(8e9)-3e9, random.Int64N(1e9)).UTC()
		if of.unit == time.Nanosecond && at.Unix() < 0 { // Java 1.12.1 converts these to a time that is a second off.
			at = at.AddDate(100, 0, 0)
		}
		texts[timeType(name)] = at.Truncate(of.unit).In(time.FixedZone("", 1800*random.IntN(3))).Format(of.layout)
	}
	return texts
}

func TestLogicalTypesAreWrittenAsJavaWritesThem(t *testing.T) {
	var questions []string
	for random := rand.New(rand.NewPCG(1, 2)); len(questions) < 1400; {
		texts := drawLogical(random)
		for _, of := range slices.Sorted(maps.Keys(texts)) {
			questions = append(questions, "value\t"+of+"\t"+texts[of])
		}
	}
	for i, want := range askJava(t, "avro_values.txt", questions)[:len(questions)] {
		parts := strings.Split(questions[i], "\t")
		body, err := mustParse(t, Avro, inRecord(parts[1])).Encode(nil, fmt.Appendf(nil, `{"a":%q}`, parts[2]), "")
		if got := hex.EncodeToString(body); err != nil && want != "invalid" || err == nil && got != want {
			t.Errorf("%s as %s: got %s, %v; Java has %s", parts[2], parts[1], got, err, want)
		}
	}
}

// Whatever is printed of a logical type, even of bytes that are not a valid value, is written back as it was.
func TestLogicalTypesAreTakenBackAsPrinted(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for _, of := range append(slices.Sorted(maps.Keys(drawLogical(random))), durationType) {
		base := mustParse(t, Avro, inRecord(of)).format.(*avroType).fields[0].of
		for prefix, shape := range map[string]string{"": of, "\x02": `["null",` + of + "]",
			"\x04": `["null","double",` + of + "]"} {
			s := mustParse(t, Avro, inRecord(shape))
			for range 200 {
				body := append([]byte(prefix), drawBaseValue(random, base)...)
				text, err := s.Decode(body)
				if err != nil {
					t.Fatalf("%q as %s: %v", body, shape, err)
				}
				if again, err := s.Encode(nil, text, ""); string(again) != string(body) {
					t.Fatalf("%q as %s is printed as %s, and written back as %q, %v", body, shape, text, again, err)
				}
			}
		}
	}
}

func drawBaseValue(random *rand.Rand, t *avroType) []byte {
	switch t.kind {
	case avroInt:
		return binary.AppendVarint(nil, int64(int32(random.Uint32())>>random.IntN(32)))
	case avroLong:
		return binary.AppendVarint(nil, int64(random.Uint64())>>random.IntN(64))
	}
	b := make([]byte, max(t.size, random.IntN(7)))
	for i := range b {
		if b[i] = "1.a\x02\n\xe2"[random.IntN(6)]; t.kind == avroString {
			b[i] &= 0x7f
		}
	}
	if t.kind == avroFixed {
		return b
	}
	return append(binary.AppendVarint(nil, int64(len(b))), b...)
}

func TestLogicalValues(t *testing.T) {
	millis, local := timeType("timestamp-millis"), timeType("local-timestamp-millis")
	for _, c := range []struct{ of, given, want string }{
		{decimalType, `12.5`, `"12.50"`},
		{decimalType, `"-.05"`, `"-0.05"`},
		{decimalType, `"\u0004\u00e2"`, `"12.50"`},
		{`["null",` + decimalType + `]`, `{"bytes":"12.50"}`, `"12.50"`},
		{`["null",` + decimalType + `]`, `{"bytes":"\u0004\u00e2"}`, `"12.50"`},
		{`["null",` + decimalType + `]`, `{"bytes":"12,50"}`, "expected a decimal"},
		{decimalType + `,"default":"1"`, "", `"0.49"`},
		{decimalType, `"12.505"`, "7 digits before the point and 2 after it"},
		{decimalType, `"12,50 £"`, "expected a decimal"},
		{decimalType, `"1\n"`, "expected a decimal"},
		{decimalType, `"N/A"`, "expected a decimal"},
		{decimalType, `"½"`, "expected a decimal"},
		{decimalType, `" \t"`, "expected a decimal"},
		{decimalType, `"£"`, "expected a decimal"},
		{decimalType, `""`, "expected a decimal"},
		{decimalType, `null`, "expected a decimal"},
		{`{"type":"bytes","logicalType":"decimal","precision":1,"scale":2}`, `"12.50"`, `"12.50"`},
		{millis, `1769862600000`, `"2026-01-31T12:30:00Z"`},
		{millis, `"2026-01-31 13:30+01:00"`, `"2026-01-31T12:30:00Z"`},
		{millis, `1769862600000000`, "milliseconds since 1970 within the years"},
		{millis, `"2026-01-31T12:30:00"`, "with its zone"},
		{millis, `"2026-01-31T12:30:00.0001Z"`, "expected a time"},
		{local, `"2026-01-31T12:30:00Z"`, "without a zone"},
		{timeType("date"), `20260131`, "expected a date"},
		{timeType("date"), `"2026-01-31T12:00"`, "expected a date"},
		{timeType("time-millis"), `"9:30"`, `"09:30:00"`},
		{timeType("time-millis"), `86400000`, "expected a time of day"},
		{`{"type":"string","logicalType":"uuid"}`, `"order-1"`, "expected a UUID"},
		{durationType, `"P1Y1WT1M0.5S"`, `"P12M7DT60.500S"`},
		{durationType, `"twelve bytes"`, "expected a duration"},
	} {
		s, given := mustParse(t, Avro, inRecord(c.of)), `{"a":`+c.given+`}`
		if c.given == "" {
			given = "{}"
		}
		body, err := s.Encode(nil, []byte(given), "")
		if c.want[0] != '"' {
			wantError(t, err, c.want)
		} else if got, _ := s.Decode(body); string(got) != `{"a":`+c.want+`}` {
			t.Errorf("%s as %s: got %s, %v; expected %s", c.given, c.of, got, err, c.want)
		}
	}
	if body := roundTrip(t, mustParse(t, Avro, decimalType), `"12.50"`); string(body) != "\x04\xe2" {
		t.Errorf("a decimal by itself is written as %q", body)
	}
}
