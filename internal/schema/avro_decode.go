package schema

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"
)

var errShort = errors.New("the payload ends too early")

// avroReader walks Avro's binary encoding. It allocates nothing unless it prints or fails.
//
// It prints Avro's JSON encoding, except that the value of a union of null and one other type is not wrapped in an
// object that names the type, and that logical types are printed as people write them.
type avroReader struct {
	rest   []byte
	prints bool
	out    []byte
	// steps is how many more values may be read. Nulls and empty records take no bytes, so a short payload can claim
	// any number of them.
	steps int
}

func (t *avroType) validate(body []byte) error {
	r := avroReader{rest: body}
	return r.all(t)
}

func (t *avroType) decode(body []byte) ([]byte, error) {
	r := avroReader{rest: body, prints: true}
	if err := r.all(t); err != nil {
		return nil, err
	}
	return r.out, nil
}

func (r *avroReader) all(t *avroType) error {
	if t.kind == avroBytes { // Confluent's serializers write plain bytes without their length.
		r.printBytes(r.rest)
		r.printLogical(t, 0)
		return nil
	}
	r.steps = 1024 + 16*len(r.rest)
	if err := r.value(t, 0); err != nil {
		return err
	}
	if len(r.rest) > 0 {
		return fmt.Errorf("%d bytes follow the value", len(r.rest))
	}
	return nil
}

func (r *avroReader) value(t *avroType, depth int) error {
	r.steps--
	if r.steps < 0 || len(r.out) > jsonMaxBytes {
		return errSteps
	}
	if depth > DepthMax {
		return errDepth
	}
	start := len(r.out)
	err := r.baseValue(t, depth)
	if t.logical != nil && err == nil {
		r.printLogical(t, start)
	}
	return err
}

// printLogical replaces the value of the base type that was printed at start.
func (r *avroReader) printLogical(t *avroType, start int) {
	if !r.prints || t.logical == nil {
		return
	}
	base := string(r.out[start:])
	var value any = json.Number(base)
	if base[0] == '"' {
		_ = json.Unmarshal(r.out[start:], &value) // It was printed as JSON.
	}
	if text, ok := t.logical.format(value); ok {
		r.out = appendQuoted(r.out[:start], text)
	} else {
		r.out = fmt.Appendf(r.out[:start], `{"%s":%s}`, t.kind, base)
	}
}

func (r *avroReader) baseValue(t *avroType, depth int) error {
	switch t.kind {
	case avroNull:
		r.print("null")
	case avroBoolean:
		b, err := r.take(1)
		if err != nil {
			return err
		}
		if b[0] > 1 {
			return fmt.Errorf("got the byte %d, expected a boolean", b[0])
		}
		r.print(strconv.FormatBool(b[0] == 1))
	case avroInt, avroLong:
		n, err := r.long()
		if t.kind == avroInt && n != int64(int32(n)) {
			return fmt.Errorf("got %d, expected an int of 32 bits", n)
		}
		if r.prints {
			r.out = strconv.AppendInt(r.out, n, 10)
		}
		return err
	case avroFloat, avroDouble:
		return r.float(t.kind)
	case avroString:
		return r.text()
	case avroBytes, avroFixed:
		return r.bytes(t)
	case avroEnum:
		at, err := r.choice(len(t.symbols), "symbols")
		if err != nil {
			return err
		}
		r.printQuoted(t.symbols[at], "")
	case avroUnion:
		return r.union(t, depth)
	case avroRecord:
		return r.record(t, depth)
	case avroArray, avroMap:
		return r.blocks(t, depth)
	}
	return nil
}

func (r *avroReader) long() (int64, error) {
	n, size := binary.Varint(r.rest)
	if size == 0 {
		return 0, errShort
	}
	if size < 0 {
		return 0, errors.New("a number has more than 64 bits")
	}
	r.rest = r.rest[size:]
	return n, nil
}

func (r *avroReader) take(size int64) ([]byte, error) {
	if size < 0 || size > int64(len(r.rest)) {
		return nil, fmt.Errorf("a value of %d bytes is expected where %d are left", size, len(r.rest))
	}
	b := r.rest[:size]
	r.rest = r.rest[size:]
	return b, nil
}

func (r *avroReader) sized() ([]byte, error) {
	size, err := r.long()
	if err != nil {
		return nil, err
	}
	return r.take(size)
}

// choice reads the index of one of count things.
func (r *avroReader) choice(count int, things string) (int, error) {
	at, err := r.long()
	if err == nil && (at < 0 || at >= int64(count)) {
		err = fmt.Errorf("got the index %d, expected one of %d %s", at, count, things)
	}
	return int(at), err
}

func (r *avroReader) float(kind avroKind) error {
	bits := 64
	if kind == avroFloat {
		bits = 32
	}
	b, err := r.take(int64(bits / 8))
	if err != nil || !r.prints {
		return err
	}
	f := float64(math.Float32frombits(binary.LittleEndian.Uint32(b)))
	if kind == avroDouble {
		f = math.Float64frombits(binary.LittleEndian.Uint64(b))
	}
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		r.print(`"NaN"`)
	case math.IsInf(f, 1):
		r.print(`"Infinity"`)
	case math.IsInf(f, -1):
		r.print(`"-Infinity"`)
	case size != 0 && size < 1e-6 || size >= 1e21:
		r.out = strconv.AppendFloat(r.out, f, 'e', -1, bits)
	default:
		r.out = strconv.AppendFloat(r.out, f, 'f', -1, bits)
	}
	return nil
}

func (r *avroReader) text() error {
	b, err := r.sized()
	if !utf8.Valid(b) {
		return errors.New("a string is not valid UTF-8")
	}
	if r.prints {
		r.out = appendQuoted(r.out, string(b))
	}
	return err
}

func (r *avroReader) bytes(t *avroType) (err error) {
	var b []byte
	if t.kind == avroFixed {
		b, err = r.take(int64(t.size))
	} else {
		b, err = r.sized()
	}
	r.printBytes(b)
	return err
}

// isOptional reports whether a union is null or one other type, so that a value needs no label.
func (t *avroType) isOptional() bool {
	return len(t.branches) == 2 && (t.branches[0].kind == avroNull || t.branches[1].kind == avroNull)
}

func (r *avroReader) union(t *avroType, depth int) error {
	at, err := r.choice(len(t.branches), "branches of a union")
	if err != nil {
		return err
	}
	branch := t.branches[at]
	if branch.kind == avroNull || t.isOptional() {
		start := len(r.out)
		err := r.value(branch, depth)
		if err == nil && r.prints && branch.logical != nil && r.out[start] == '{' {
			// The object that names the union's branch goes outside, around the object that names the base type.
			r.out = fmt.Appendf(r.out[:start], `{%s:%s}`, appendQuoted(nil, branch.label()), string(r.out[start:]))
		}
		return err
	}
	if r.prints {
		r.print("{")
		r.printQuoted(branch.label(), ":")
	}
	err = r.value(branch, depth+1)
	r.print("}")
	return err
}

func (r *avroReader) record(t *avroType, depth int) error {
	if depth >= DepthMax {
		return errDepth
	}
	r.print("{")
	for i := range t.fields {
		field := &t.fields[i]
		r.printQuoted(field.name, ":")
		if err := r.value(field.of, depth+1); err != nil {
			return inField(field.name, err)
		}
		r.print(",")
	}
	r.printEnd('}')
	return nil
}

// blocks reads an array or a map.
func (r *avroReader) blocks(t *avroType, depth int) error {
	if depth >= DepthMax {
		return errDepth
	}
	brackets := "[]"
	if t.kind == avroMap {
		brackets = "{}"
	}
	r.print(brackets[:1])
	for {
		count, err := r.long()
		if count < 0 { // The block's size in bytes follows.
			count = -max(count, -math.MaxInt64)
			_, err = r.long()
		}
		if err != nil || count == 0 {
			r.printEnd(brackets[1])
			return err
		}
		for range count {
			if t.kind == avroMap {
				if err := r.text(); err != nil {
					return err
				}
				r.print(":")
			}
			if err := r.value(t.element, depth+1); err != nil {
				return err
			}
			r.print(",")
		}
	}
}

func (r *avroReader) print(s string) {
	if r.prints {
		r.out = append(r.out, s...)
	}
}

func (r *avroReader) printQuoted(s, suffix string) {
	if r.prints {
		r.out = append(appendQuoted(r.out, s), suffix...)
	}
}

func (r *avroReader) printEnd(bracket byte) {
	if r.prints {
		r.out = closeList(r.out, bracket)
	}
}

// printBytes prints each byte as the code point of the same number.
func (r *avroReader) printBytes(b []byte) {
	if !r.prints {
		return
	}
	const digits = "0123456789abcdef"
	r.out = append(r.out, '"')
	for _, c := range b {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			r.out = append(r.out, '\\', 'u', '0', '0', digits[c>>4], digits[c&15])
		} else {
			r.out = append(r.out, c)
		}
	}
	r.out = append(r.out, '"')
}
