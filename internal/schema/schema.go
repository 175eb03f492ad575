package schema

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// The limits on what is parsed. Anything beyond a limit is refused.
const (
	TextMaxBytes  = 1 << 20 // one schema
	TotalMaxBytes = 4 << 20 // a schema with all that it references
	ReferencesMax = 100     // direct and indirect
	DepthMax      = 256     // levels of nesting, in a schema's text and in a payload
	// jsonMaxBytes bounds the JSON of one payload, in which a few bytes can stand for long field names.
	jsonMaxBytes = 64 << 20
)

var (
	errDepth = fmt.Errorf("nested more than %d levels deep", DepthMax)
	errSteps = errors.New("the payload needs more work than its size allows")
)

// Type is a schema format, by its name in the REST API.
type Type string

// The formats.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// Types lists the formats in the order of GET /schemas/types.
var Types = []Type{JSON, Protobuf, Avro}

// ParseType reads a schemaType in any case. An empty string means Avro, as in the REST API.
func ParseType(s string) (Type, error) {
	switch t := Type(strings.ToUpper(s)); t {
	case "":
		return Avro, nil
	case Avro, Protobuf, JSON:
		return t, nil
	}
	return "", fmt.Errorf("schema type: got %.40q, expected AVRO, PROTOBUF or JSON", s)
}

// Source is a schema's text with its references, which the caller has looked up.
type Source struct {
	Type       Type
	Text       string
	References []Reference
}

// Reference is another schema under the name by which a text refers to it: an Avro type, a Protobuf import or a $ref.
type Reference struct {
	Name   string
	Source *Source
}

// Schema is a parsed schema. It is immutable and safe for concurrent use.
type Schema struct {
	kind     Type
	text     string
	identity string
	format   format
}

// format is what differs between Avro, Protobuf and JSON Schema.
type format interface {
	// texts returns the schema as a registry stores it, and a text that is equal for schemas that count as the same.
	texts() (stored, identity string)
	normalized() string
	// asSent returns a text that is the same for a source file and for what a serializer makes of it.
	asSent(normalize bool) string
	// formatted answers the format parameter of the REST API, if it knows the name.
	formatted(name string) (string, bool)
	// differences lists what keeps this schema from reading data of writer, which has the same format.
	differences(writer format) []difference
	validate(body []byte) error
	decode(body []byte) ([]byte, error)
	encode(dst, json []byte, message string) ([]byte, error)
	recordName(body []byte) string
}

// Parse parses a schema. Every error means that the schema, or one that it references, is invalid or beyond a limit.
func Parse(source Source) (*Schema, error) {
	kind, err := ParseType(string(source.Type))
	if err != nil {
		return nil, err
	}
	all := referenceList{seen: map[string]bool{}}
	if err := all.add(&source); err != nil {
		return nil, err
	}
	s := &Schema{kind: kind}
	switch kind {
	case Avro:
		s.format, err = parseAvro(source.Text, all.references)
	case Protobuf:
		s.format, err = parseProtobuf(source.Text, all.references)
	case JSON:
		s.format, err = parseJSONSchema(source.Text, all.references)
	}
	if err != nil {
		return nil, err
	}
	stored, identity := s.format.texts()
	// What is stored has to parse again, and printing can make a text longer.
	if size := max(len(stored), len(identity)); size > TextMaxBytes || all.bytes-len(source.Text)+size > TotalMaxBytes {
		return nil, fmt.Errorf("the schema has %d bytes when printed, expected at most %d, and %d with its references",
			size, TextMaxBytes, TotalMaxBytes)
	}
	sum := sha256.Sum256([]byte(identity))
	s.text, s.identity = stored, hex.EncodeToString(sum[:])
	return s, nil
}

// referenceList has the references of a schema, direct and indirect, each name once and after the references that it
// needs.
type referenceList struct {
	references []Reference
	seen       map[string]bool
	bytes      int
}

func (l *referenceList) add(source *Source) error {
	l.bytes += len(source.Text)
	switch {
	case len(source.Text) > TextMaxBytes:
		return fmt.Errorf("the schema has %d bytes, expected at most %d", len(source.Text), TextMaxBytes)
	case l.bytes > TotalMaxBytes:
		return fmt.Errorf("the schema and its references have more than %d bytes", TotalMaxBytes)
	case strings.TrimSpace(source.Text) == "":
		return errors.New("the schema is empty")
	case !utf8.ValidString(source.Text):
		return errors.New("the schema is not valid UTF-8")
	}
	for _, r := range source.References {
		if l.seen[r.Name] {
			continue
		}
		if l.seen[r.Name] = true; len(l.seen) > ReferencesMax {
			return fmt.Errorf("the schema has more than %d references, counting indirect ones", ReferencesMax)
		}
		if r.Source == nil {
			return fmt.Errorf("reference %.100q has no schema", r.Name)
		}
		if err := l.add(r.Source); err != nil {
			return err
		}
		l.references = append(l.references, r)
	}
	return nil
}

// Type returns the schema's format.
func (s *Schema) Type() Type { return s.kind }

// Text returns the schema as Confluent's registry stores it and gives it back. Parsing it gives the same Text.
func (s *Schema) Text() string { return s.text }

// Normalized returns the text for normalize=true, in which order and spelling without meaning are made uniform.
func (s *Schema) Normalized() string { return s.format.normalized() }

// Identity is equal for schemas of one Type that differ only in who printed them. It leaves out the references, and
// may change between releases, so it must not be stored.
func (s *Schema) Identity() string { return s.identity }

// Likeness has digests that are equal for a schema and for the forms in which serializers send it. Like Identity it
// must not be stored.
type Likeness struct {
	Plain, Normalized [sha256.Size]byte
	// Indexes is equal for Protobuf schemas in which the same message indexes name the same messages.
	Indexes [sha256.Size]byte
}

// Likeness prints the schema twice. For Avro it covers the references, and for the other formats it does not.
func (s *Schema) Likeness() Likeness {
	l := Likeness{
		Plain:      sha256.Sum256([]byte(s.format.asSent(false))),
		Normalized: sha256.Sum256([]byte(s.format.asSent(true))),
	}
	if file, ok := s.format.(*protoFile); ok {
		l.Indexes = sha256.Sum256(appendIndexed(nil, file.descriptor.Messages()))
	}
	return l
}

// Format returns the schema for the format parameter of the REST API: "serialized" gives Protobuf as a base64
// FileDescriptorProto, and "resolved" gives Avro with its references written out. Anything else gives Text.
func (s *Schema) Format(name string) string {
	if text, ok := s.format.formatted(strings.ToLower(name)); ok {
		return text
	}
	return s.text
}

// Split takes apart a key or a value in Confluent's wire format: a zero byte, the schema's id in four bytes, and the
// body. The body of Protobuf begins with the message indexes.
func Split(b []byte) (id int32, body []byte, ok bool) {
	if len(b) < 5 || b[0] != 0 {
		return 0, nil, false
	}
	return int32(binary.BigEndian.Uint32(b[1:])), b[5:], true
}

// AppendHeader appends what comes before the body in the wire format.
func AppendHeader(dst []byte, id int32) []byte {
	return binary.BigEndian.AppendUint32(append(dst, 0), uint32(id))
}

// Validate returns an error unless body is exactly one value of the schema. Its work is linear in the size of body.
func (s *Schema) Validate(body []byte) error { return s.format.validate(body) }

// Decode returns a body as JSON on one line, in a form that Encode takes.
func (s *Schema) Decode(body []byte) ([]byte, error) { return s.format.decode(body) }

// Encode appends the body for a JSON value. For Protobuf, message names the message type; "" is the file's first.
func (s *Schema) Encode(dst, json []byte, message string) ([]byte, error) {
	if err := s.CheckMessage(message); err != nil {
		return nil, err
	}
	return s.format.encode(dst, json, message)
}

// CheckMessage returns an error unless Encode takes this message type.
func (s *Schema) CheckMessage(message string) (err error) {
	if file, ok := s.format.(*protoFile); ok {
		_, err = file.messageNamed(message)
	} else if message != "" {
		err = fmt.Errorf("a message type is given, but the schema is %s and not PROTOBUF", s.kind)
	}
	return err
}

// IsString reports whether the schema's values are strings and nothing else.
func (s *Schema) IsString() bool {
	switch f := s.format.(type) {
	case *avroType:
		return f.kind == avroString || f.kind == avroEnum
	case *jsonSchema:
		return f.root.Types != nil && f.root.Types.String() == "[string]"
	}
	return false
}

// RecordName returns the full name of the Avro record or Protobuf message in body, or a JSON Schema's title.
// It is "" if there is none.
func (s *Schema) RecordName(body []byte) string { return s.format.recordName(body) }

// fieldError is an error in a payload, with the path of the field at which it was found.
type fieldError struct {
	path string
	err  error
}

func (e *fieldError) Error() string { return fmt.Sprintf("field %.200s: %v", e.path, e.err) }
func (e *fieldError) Unwrap() error { return e.err }

// inField puts name before the path of err.
func inField(name string, err error) error {
	name = name[:min(len(name), 200)]
	if inner, ok := err.(*fieldError); ok {
		return &fieldError{name + "." + inner.path[:min(len(inner.path), 200)], inner.err}
	}
	return &fieldError{name, err}
}
