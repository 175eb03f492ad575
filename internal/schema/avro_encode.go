package schema

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// avroWriter turns JSON into Avro's binary encoding. It takes a union's value with or without the object that names
// its type, and gives a missing field its default.
type avroWriter struct {
	out []byte
	// steps is how many more values may be tried. Unions are tried branch by branch, and defaults can nest.
	steps int
	// inDefault counts the defaults that are being written. A default gives a logical type in the form of its base
	// type.
	inDefault int
}

func (t *avroType) encode(dst, text []byte, _ string) ([]byte, error) {
	tree, err := parseTree(text)
	if err != nil {
		return nil, err
	}
	if t.kind == avroBytes { // Confluent's serializers write plain bytes without their length.
		if tree, err = t.baseValue(tree); err != nil {
			return nil, err
		}
		b, err := avroBytesOf(tree)
		return append(dst, b...), err
	}
	w := avroWriter{out: dst, steps: 100_000 + 16*len(text)}
	if err := w.value(t, tree, 0); err != nil {
		return nil, err
	}
	// Defaults can turn a small text into a payload that exceeds the reader's limits.
	return w.out, t.validate(w.out[len(dst):])
}

func (w *avroWriter) value(t *avroType, tree any, depth int) error {
	w.steps--
	if w.steps < 0 || len(w.out) > jsonMaxBytes {
		return errSteps
	}
	if depth > DepthMax {
		return errDepth
	}
	if w.inDefault == 0 {
		var err error
		if tree, err = t.baseValue(tree); err != nil {
			return err
		}
	}
	switch t.kind {
	case avroUnion:
		return w.union(t, tree, depth)
	case avroBytes, avroFixed:
		return w.bytes(t, tree)
	}
	switch v := tree.(type) {
	case object:
		if t.kind == avroRecord {
			return w.record(t, v, depth)
		}
		if t.kind == avroMap {
			return w.block(t, v, depth)
		}
	case []any:
		if t.kind == avroArray {
			items := make(object, len(v))
			for i, item := range v {
				items[i].value = item
			}
			return w.block(t, items, depth)
		}
	default:
		if w.scalar(t, tree) {
			return nil
		}
	}
	if t.kind == avroEnum {
		return fmt.Errorf("got %s, expected one of %.200s", excerpt(tree), strings.Join(t.symbols, ", "))
	}
	return fmt.Errorf("got %s, expected %s", excerpt(tree), t.label())
}

// scalar reports whether the value is of the type, and writes it if so.
func (w *avroWriter) scalar(t *avroType, tree any) bool {
	number, _ := tree.(json.Number)
	text, isText := tree.(string)
	switch t.kind {
	case avroNull:
		return tree == nil
	case avroBoolean:
		if tree == true {
			w.out = append(w.out, 1)
		} else {
			w.out = append(w.out, 0)
		}
		return tree == true || tree == false
	case avroInt, avroLong:
		n, err := number.Int64()
		w.out = binary.AppendVarint(w.out, n)
		return err == nil && (t.kind == avroLong || n == int64(int32(n)))
	case avroFloat, avroDouble:
		if text == "NaN" || text == "Infinity" || text == "-Infinity" {
			number = json.Number(text)
		}
		if t.kind == avroFloat {
			f, err := strconv.ParseFloat(string(number), 32)
			w.out = binary.LittleEndian.AppendUint32(w.out, math.Float32bits(float32(f)))
			return err == nil
		}
		f, err := number.Float64()
		w.out = binary.LittleEndian.AppendUint64(w.out, math.Float64bits(f))
		return err == nil
	case avroString:
		w.text(text)
		return isText
	case avroEnum:
		at, ok := t.index[text]
		w.long(at)
		return ok
	}
	return false
}

func (w *avroWriter) long(n int) { w.out = binary.AppendVarint(w.out, int64(n)) }

func (w *avroWriter) text(s string) {
	w.long(len(s))
	w.out = append(w.out, s...)
}

func avroBytesOf(tree any) ([]byte, error) {
	text, ok := tree.(string)
	b := make([]byte, 0, len(text))
	for _, r := range text {
		b, ok = append(b, byte(r)), ok && r <= 0xff
	}
	if !ok {
		return nil, fmt.Errorf(`got %s, expected bytes: a string of \u0000 to \u00ff`, excerpt(tree))
	}
	return b, nil
}

func (w *avroWriter) bytes(t *avroType, tree any) error {
	b, err := avroBytesOf(tree)
	if t.kind == avroBytes {
		w.long(len(b))
	} else if err == nil && len(b) != t.size {
		err = fmt.Errorf("got %d bytes, expected %d", len(b), t.size)
	}
	w.out = append(w.out, b...)
	return err
}

// union first tries the form that the reader prints, so that what was decoded is encoded as it was.
func (w *avroWriter) union(t *avroType, tree any, depth int) error {
	type attempt struct {
		branch int
		value  any
	}
	var bare, labelled []attempt
	o, _ := tree.(object)
	for i, branch := range t.branches {
		if len(o) == 1 && (o[0].name == branch.label() || o[0].name != "" && o[0].name == branch.name.simple) {
			labelled = append(labelled, attempt{i, o[0].value})
		}
		if (branch.kind == avroNull) == (tree == nil) {
			bare = append(bare, attempt{i, tree})
		}
	}
	w.steps -= len(t.branches) / 16
	attempts := append(labelled, bare...)
	if t.isOptional() {
		attempts = append(bare, labelled...)
		if len(labelled) > 0 && t.branches[labelled[0].branch].logical != nil { // The object is the branch's name.
			attempts = labelled
		}
	}
	start := len(w.out)
	var telling error // of the only branch that can have been meant
	for _, a := range attempts {
		w.out = w.out[:start]
		w.long(a.branch)
		err := w.value(t.branches[a.branch], a.value, depth)
		if err == nil || errors.Is(err, errSteps) {
			return err
		}
		if len(attempts) == 1 || len(labelled) > 0 && a.branch == labelled[0].branch && (telling == nil || t.isOptional()) {
			telling = err
		}
	}
	if telling != nil {
		return telling
	}
	var labels []string
	for _, branch := range t.branches[:min(len(t.branches), 10)] {
		labels = append(labels, branch.label())
	}
	return fmt.Errorf("got %s, which fits no branch of the union of %s", excerpt(tree), strings.Join(labels, ", "))
}

func (w *avroWriter) record(t *avroType, o object, depth int) error {
	w.steps -= len(t.fields) / 16
	given := make([]*member, len(t.fields))
	for i, m := range o {
		at, ok := t.index[m.name]
		if !ok {
			return inField(m.name, fmt.Errorf("%s has no such field", t.name))
		}
		given[at] = &o[i]
	}
	for i, field := range t.fields {
		var err error
		if given[i] != nil {
			err = w.value(field.of, given[i].value, depth+1)
		} else {
			err = w.missing(field, depth+1)
		}
		if err != nil {
			return inField(field.name, err)
		}
	}
	return nil
}

func (w *avroWriter) missing(field avroField, depth int) error {
	if !field.hasDefault && !field.of.isOptional() {
		return errors.New("it is missing, and has no default")
	}
	w.inDefault++
	err := w.value(field.of, field.javaDefault(), depth)
	w.inDefault--
	if err != nil && w.inDefault == 0 {
		return fmt.Errorf("it is missing, and its default does not fit: %w", err)
	}
	return err
}

// block writes a map, or an array whose items are members without names.
func (w *avroWriter) block(t *avroType, items object, depth int) error {
	if len(items) > 0 {
		w.long(len(items))
	}
	for i, item := range items {
		if t.kind == avroMap {
			w.text(item.name)
		}
		if err := w.value(t.element, item.value, depth+1); err != nil {
			if t.kind == avroArray {
				item.name = strconv.Itoa(i)
			}
			return inField(item.name, err)
		}
	}
	w.long(0)
	return nil
}
