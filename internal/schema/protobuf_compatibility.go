package schema

import (
	"fmt"
	"iter"
	"slices"
	"strconv"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// protoComparison decides as Confluent's registry does. Messages are matched by name, and fields by number. Fields,
// enums and their values may come and go, and a field may change within the types that share its encoding.
// Unlike that registry, it also demands that values read as they were written.
type protoComparison struct {
	comparison[protoreflect.Descriptor]
	reader, writer protoreflect.FileDescriptor
}

func (f *protoFile) differences(writer format) []difference {
	c := &protoComparison{reader: f.indexed(), writer: writer.(*protoFile).indexed()}
	c.rules = func(reader, writer protoreflect.Descriptor) []difference {
		if message, ok := reader.(protoreflect.MessageDescriptor); ok {
			return c.message(message, writer.(protoreflect.MessageDescriptor))
		}
		return c.file()
	}
	return c.run(c.reader, c.writer)
}

// listed ranges over one of protoreflect's lists.
func listed[T any](list interface {
	Len() int
	Get(int) T
}) iter.Seq[T] {
	return func(yield func(T) bool) {
		for i := 0; i < list.Len() && yield(list.Get(i)); i++ {
		}
	}
}

func (c *protoComparison) file() (found []difference) {
	if c.reader.Package() != c.writer.Package() {
		found = differ("PACKAGE_CHANGED", "The package of the READER is not that of the WRITER",
			fmt.Sprintf("'%s' and '%s'", c.reader.Package(), c.writer.Package()))
	}
	return append(found, c.messages(c.reader.Messages(), c.writer.Messages())...)
}

func (c *protoComparison) messages(readers, writers protoreflect.MessageDescriptors) (found []difference) {
	for writer := range listed(writers) {
		name := string(writer.Name())
		switch reader := readers.ByName(writer.Name()); {
		case writer.IsMapEntry(): // It is compared with its field.
		case reader == nil:
			found = append(found, under(name, differ("MESSAGE_REMOVED",
				"The READER lacks the message at path PATH in the WRITER", ""))...)
		default:
			found = append(found, under(name, c.compare(reader, writer))...)
		}
	}
	return found
}

func (c *protoComparison) message(reader, writer protoreflect.MessageDescriptor) (found []difference) {
	if !c.spend(reader.Fields().Len() + writer.Fields().Len() + writer.Messages().Len()) {
		return nil
	}
	at := func(field protoreflect.FieldDescriptor, differences []difference) {
		found = append(found, under(strconv.Itoa(int(field.Number())), differences)...)
	}
	for old := range listed(writer.Fields()) {
		if field := reader.Fields().ByNumber(old.Number()); field != nil {
			at(old, append(c.field(field, old), reusedNumber(field, old)...))
		} else if old.Cardinality() == protoreflect.Required {
			at(old, differ("REQUIRED_FIELD_REMOVED", "The READER lacks the required field at path PATH in the WRITER", ""))
		}
	}
	for field := range listed(reader.Fields()) {
		old := writer.Fields().ByNumber(field.Number())
		if field.Cardinality() == protoreflect.Required && (old == nil || old.Cardinality() != protoreflect.Required) {
			at(field, differ("REQUIRED_FIELD_ADDED",
				"The READER requires the field at path PATH, and the WRITER may omit it", ""))
		}
	}
	for oneof := range listed(writer.Oneofs()) {
		found = append(found, under(string(oneof.Name()), removedFromOneof(reader, oneof))...)
	}
	for oneof := range listed(reader.Oneofs()) {
		found = append(found, under(string(oneof.Name()), joinedInOneof(oneof, writer))...)
	}
	return append(found, c.messages(reader.Messages(), writer.Messages())...)
}

// removedFromOneof finds the members of the writer's oneof that the reader would see as an unset oneof. Removing the
// whole oneof is allowed, as removing a field is.
func removedFromOneof(reader protoreflect.MessageDescriptor, oneof protoreflect.OneofDescriptor) (found []difference) {
	for field := range listed(oneof.Fields()) {
		if reader.Fields().ByNumber(field.Number()) == nil {
			found = append(found, under(strconv.Itoa(int(field.Number())), differ("ONEOF_FIELD_REMOVED",
				"The READER lacks the field of a oneof at path PATH in the WRITER", ""))...)
		}
	}
	if oneof.IsSynthetic() || len(found) == oneof.Fields().Len() && reader.Oneofs().ByName(oneof.Name()) == nil {
		return nil
	}
	return found
}

// joinedInOneof finds where the reader would keep one value of several that the writer may set. The names of oneofs
// are not in a record, so only the members count.
func joinedInOneof(oneof protoreflect.OneofDescriptor, writer protoreflect.MessageDescriptor) []difference {
	loose, origins := 0, map[protoreflect.OneofDescriptor]bool{}
	for field := range listed(oneof.Fields()) {
		switch old := writer.Fields().ByNumber(field.Number()); {
		case old == nil:
		case old.ContainingOneof() == nil || old.ContainingOneof().IsSynthetic():
			loose++
		default:
			origins[old.ContainingOneof()] = true
		}
	}
	switch {
	case loose > 1:
		return differ("MULTIPLE_FIELDS_MOVED_TO_ONEOF",
			"The oneof at path PATH in the READER has several fields that are outside a oneof in the WRITER", "")
	case loose+len(origins) > 1:
		return differ("FIELD_MOVED_TO_EXISTING_ONEOF",
			"The oneof at path PATH in the READER joins fields that the WRITER may set together", "")
	}
	return nil
}

// encodingOf returns the first of the scalar types that can stand for each other.
func encodingOf(kind protoreflect.Kind) protoreflect.Kind {
	switch kind {
	case protoreflect.Int64Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.BoolKind,
		protoreflect.EnumKind:
		return protoreflect.Int32Kind
	case protoreflect.Sint64Kind:
		return protoreflect.Sint32Kind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	case protoreflect.BytesKind:
		return protoreflect.StringKind
	}
	return kind
}

func (c *protoComparison) field(reader, writer protoreflect.FieldDescriptor) []difference {
	both := func() string { return fieldType(reader) + " cannot read " + fieldType(writer) }
	switch encoding := encodingOf(reader.Kind()); {
	case reader.IsMap() && writer.IsMap():
		return append(c.field(reader.MapKey(), writer.MapKey()), c.field(reader.MapValue(), writer.MapValue())...)
	case reader.IsMap() || writer.IsMap() || (reader.Message() == nil) != (writer.Message() == nil) ||
		reader.Message() != nil && reader.Kind() != writer.Kind():
		return differ("FIELD_KIND_CHANGED",
			"The field at path PATH is of another kind (scalar, map or message) in the READER than in the WRITER", both())
	case reader.Message() != nil:
		return slices.Concat(c.namedType(reader.Message(), writer.Message(), both), c.values(reader, writer))
	case encoding != encodingOf(writer.Kind()):
		return differ("FIELD_SCALAR_KIND_CHANGED",
			"The scalar field at path PATH has another encoding in the READER than in the WRITER", both())
	case encoding != protoreflect.StringKind && reader.Cardinality() != writer.Cardinality() && hasLabel(writer) &&
		(hasLabel(reader) || writer.IsList()):
		return differ("FIELD_NUMERIC_LABEL_CHANGED",
			"The numeric field at path PATH has another label in the READER than in the WRITER",
			fmt.Sprintf("%s cannot read %s", reader.Cardinality(), writer.Cardinality()))
	}
	return c.values(reader, writer)
}

func (c *protoComparison) namedType(reader, writer protoreflect.MessageDescriptor, both func() string) []difference {
	switch {
	case reader.FullName() != writer.FullName():
		return differ("FIELD_NAMED_TYPE_CHANGED",
			"The field at path PATH has another message type in the READER than in the WRITER", both())
	case reader.ParentFile() == c.reader && writer.ParentFile() == c.writer:
		return nil // It is compared where it is declared.
	}
	return c.compare(reader, writer) // An import may have changed.
}

func hasLabel(field protoreflect.FieldDescriptor) bool {
	return field.HasOptionalKeyword() || field.Cardinality() != protoreflect.Optional
}

func fieldType(field protoreflect.FieldDescriptor) string {
	switch {
	case field.IsMap():
		return "a map"
	case field.Message() != nil:
		return string(field.Message().FullName())
	}
	return field.Kind().String()
}
