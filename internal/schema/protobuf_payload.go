package schema

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// messageOf reads the message indexes: their number, then the place of each message among those of its parent, all
// as zigzag varints. A single 0 stands for the file's first message.
func (f *protoFile) messageOf(body []byte) (m protoreflect.MessageDescriptor, rest []byte, err error) {
	r := avroReader{rest: body} // Avro's long is the same varint.
	count, err := r.long()
	if err != nil || count < 0 {
		return nil, nil, errors.New("the payload does not begin with message indexes")
	}
	messages := f.indexed().Messages()
	if count == 0 && messages.Len() > 0 {
		return messages.Get(0), r.rest, nil
	}
	for range max(count, 1) {
		at, err := r.choice(messages.Len(), "messages")
		if err != nil {
			return nil, nil, fmt.Errorf("message indexes: %w", err)
		}
		if m = messageAt(messages, at); m == nil {
			return nil, nil, fmt.Errorf("message indexes: the index %d names the entry of a map", at)
		}
		messages = m.Messages()
	}
	return m, r.rest, nil
}

// indexed returns the file whose messages the indexes count: a file with nothing but a public import stands for the
// imported file.
func (f *protoFile) indexed() protoreflect.FileDescriptor {
	file := f.descriptor
	for file.Messages().Len() == 0 && file.Imports().Len() == 1 && file.Imports().Get(0).IsPublic {
		file = file.Imports().Get(0).FileDescriptor
	}
	return file
}

// messageAt returns the message with an index, or nil. A record is never a map entry, so an index that names a map
// entry comes from a client that counts differently: it leaves the entries out or, if they come last here, puts them
// first.
func messageAt(messages protoreflect.MessageDescriptors, at int) protoreflect.MessageDescriptor {
	if m := messages.Get(at); !m.IsMapEntry() {
		return m
	}
	declared := slices.DeleteFunc(slices.Collect(listed(messages)), protoreflect.MessageDescriptor.IsMapEntry)
	if at >= len(declared) {
		at -= messages.Len() - len(declared)
	}
	if at < 0 {
		return nil
	}
	return declared[at]
}

// appendIndexed appends the index and the name of every message that a record can be.
func appendIndexed(dst []byte, messages protoreflect.MessageDescriptors) []byte {
	for m := range listed(messages) {
		if !m.IsMapEntry() {
			dst = append(appendIndexed(fmt.Appendf(dst, "%d %s{", m.Index(), m.Name()), m.Messages()), '}')
		}
	}
	return dst
}

func appendIndexes(dst []byte, m protoreflect.Descriptor) []byte {
	var indexes []int
	for ; m.Parent() != nil; m = m.Parent() {
		indexes = append(indexes, m.Index())
	}
	if slices.Equal(indexes, []int{0}) {
		return append(dst, 0)
	}
	dst = binary.AppendVarint(dst, int64(len(indexes)))
	for _, at := range slices.Backward(indexes) {
		dst = binary.AppendVarint(dst, int64(at))
	}
	return dst
}

func (f *protoFile) recordName(body []byte) string {
	m, _, err := f.messageOf(body)
	if err != nil {
		return ""
	}
	return string(m.FullName())
}

func (f *protoFile) validate(body []byte) error {
	m, rest, err := f.messageOf(body)
	if err != nil {
		return err
	}
	w := protoWalker{types: f.types}
	return w.message(m, rest, 1)
}

// Unset fields are printed with their defaults only if a payload's messages declare at most defaultsMax fields.
const defaultsMax = 100_000

func (f *protoFile) decode(body []byte) ([]byte, error) {
	m, rest, err := f.messageOf(body)
	if err != nil {
		return nil, err
	}
	w, value := protoWalker{types: f.types}, dynamicpb.NewMessage(m)
	if err := w.message(m, rest, 1); err != nil {
		return nil, err
	}
	if err := (proto.UnmarshalOptions{Resolver: f.types}).Unmarshal(rest, value); err != nil {
		return nil, err
	}
	printer := protojson.MarshalOptions{Resolver: f.types, UseProtoNames: true, EmitDefaultValues: w.fields <= defaultsMax}
	text, err := printer.Marshal(value)
	if err != nil {
		return nil, err
	}
	var compact bytes.Buffer // protojson adds spaces at random
	err = json.Compact(&compact, text)
	return compact.Bytes(), err
}

func (f *protoFile) encode(dst, text []byte, message string) ([]byte, error) {
	m, err := f.messageNamed(message)
	if err != nil {
		return nil, err
	}
	if err := checkJSON(text); err != nil {
		return nil, err
	}
	value := dynamicpb.NewMessage(m)
	if err := (protojson.UnmarshalOptions{Resolver: f.types}).Unmarshal(text, value); err != nil {
		return nil, fmt.Errorf("not a %s: %w", m.FullName(), err)
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(appendIndexes(dst, m), value)
}

// messageNamed finds a message of the file by its name, with or without the package.
func (f *protoFile) messageNamed(name string) (protoreflect.MessageDescriptor, error) {
	file := f.indexed()
	messages := file.Messages()
	if messages.Len() == 0 {
		return nil, errors.New("the schema has no message")
	}
	if name == "" {
		return messages.Get(0), nil
	}
	for _, full := range []string{strings.TrimPrefix(name, "."), string(file.Package()) + "." + name} {
		found, err := f.types.FindMessageByName(protoreflect.FullName(full))
		if err == nil && found.Descriptor().ParentFile() == file && !found.Descriptor().IsMapEntry() {
			return found.Descriptor(), nil
		}
	}
	var names []string
	for m := range listed(messages) {
		names = append(names, string(m.FullName()))
	}
	return nil, fmt.Errorf("message type: got %.100q, expected one of %.300s", name, strings.Join(names, ", "))
}

// protoWalker validates the wire encoding without building a message. It is stricter than a parser, which takes a field
// with the wrong wire type for an unknown field and so accepts most payloads of other schemas.
type protoWalker struct {
	types  *dynamicpb.Types
	fields int // declared by the messages that were met
}

func (w *protoWalker) message(m protoreflect.MessageDescriptor, b []byte, depth int) error {
	if depth > DepthMax {
		return errDepth
	}
	fields := m.Fields()
	w.fields += fields.Len()
	var required map[protowire.Number]bool
	var first, second []byte // the fields of an Any
	for len(b) > 0 {
		number, wire, tag := protowire.ConsumeTag(b)
		if tag < 0 || number > protowire.MaxValidNumber {
			return fmt.Errorf("%s: a field has an invalid tag", m.FullName())
		}
		size := protowire.ConsumeFieldValue(number, wire, b[tag:])
		if size < 0 {
			return fmt.Errorf("%s: field %d: %w", m.FullName(), number, protowire.ParseError(size))
		}
		value := b[tag : tag+size]
		b = b[tag+size:]
		field := fields.ByNumber(number)
		if field == nil {
			continue
		}
		switch wire {
		case protowire.BytesType:
			value, _ = protowire.ConsumeBytes(value)
		case protowire.StartGroupType:
			value, _ = protowire.ConsumeGroup(number, value)
		}
		if err := w.field(field, wire, value, depth); err != nil {
			return inField(string(field.Name()), err)
		}
		switch {
		case field.Cardinality() == protoreflect.Required:
			if required == nil {
				required = map[protowire.Number]bool{}
			}
			required[number] = true
		case number == 1:
			first = value
		case number == 2:
			second = value
		}
	}
	for i, numbers := 0, m.RequiredNumbers(); i < numbers.Len(); i++ {
		if !required[numbers.Get(i)] {
			return inField(string(fields.ByNumber(numbers.Get(i)).Name()), errors.New("it is required, and missing"))
		}
	}
	if m.FullName() == "google.protobuf.Any" {
		if packed, err := w.types.FindMessageByURL(string(first)); err == nil {
			return w.message(packed.Descriptor(), second, depth+1)
		}
	}
	return nil
}

func (w *protoWalker) field(field protoreflect.FieldDescriptor, wire protowire.Type, value []byte, depth int) error {
	kind := field.Kind()
	switch expected := wireTypeOf(kind); {
	case wire == protowire.BytesType && field.IsList() && expected != wire && expected != protowire.StartGroupType:
		for len(value) > 0 { // packed
			size := protowire.ConsumeFieldValue(1, expected, value)
			if size < 0 {
				return protowire.ParseError(size)
			}
			value = value[size:]
		}
	case wire != expected:
		return fmt.Errorf("got wire type %d, expected %d for %s", wire, expected, kind)
	case kind == protoreflect.MessageKind || kind == protoreflect.GroupKind:
		return w.message(field.Message(), value, depth+1)
	case kind == protoreflect.StringKind && !utf8.Valid(value) && field.Syntax() != protoreflect.Proto2:
		return errors.New("a string is not valid UTF-8")
	}
	return nil
}

func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch encodingOf(kind) {
	case protoreflect.Int32Kind, protoreflect.Sint32Kind:
		return protowire.VarintType
	case protoreflect.Fixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	}
	return protowire.BytesType
}
