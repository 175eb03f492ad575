package schema

import (
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// wholeRange is the values of a type of whole numbers. bits does not count a sign.
type wholeRange struct {
	bits     int
	isSigned bool
}

var wholeRanges = map[protoreflect.Kind]wholeRange{
	protoreflect.BoolKind: {1, false}, protoreflect.EnumKind: {31, true},
	protoreflect.Int32Kind: {31, true}, protoreflect.Sint32Kind: {31, true}, protoreflect.Sfixed32Kind: {31, true},
	protoreflect.Int64Kind: {63, true}, protoreflect.Sint64Kind: {63, true}, protoreflect.Sfixed64Kind: {63, true},
	protoreflect.Uint32Kind: {32, false}, protoreflect.Fixed32Kind: {32, false},
	protoreflect.Uint64Kind: {64, false}, protoreflect.Fixed64Kind: {64, false},
}

func (r wholeRange) contains(other wholeRange) bool {
	return r.bits >= other.bits && (r.isSigned || !other.isSigned)
}

// values finds what the reader decodes without an error, and not as it was written. The fields have one encoding.
func (c *protoComparison) values(reader, writer protoreflect.FieldDescriptor) []difference {
	switch {
	case !wholeRanges[reader.Kind()].contains(wholeRanges[writer.Kind()]):
		return differ("FIELD_RANGE_NARROWED", "The number at path PATH in the READER lacks values of that in the WRITER",
			fieldType(reader)+" cannot read "+fieldType(writer))
	case writer.IsList() && !reader.IsList():
		return differ("FIELD_NO_LONGER_REPEATED",
			"The READER keeps one value of the field at path PATH, which is repeated in the WRITER", "")
	case hasOtherDefault(reader, writer):
		return differ("FIELD_DEFAULT_CHANGED",
			"The field at path PATH has another default in the READER than in the WRITER, which does not write it", "")
	case reader.Enum() != nil && writer.Enum() != nil:
		return c.enumValues(reader.Enum(), writer.Enum())
	}
	return nil
}

// hasOtherDefault compares the values of a field that is not in a record. An enum's default is its first value, unless
// the field names another.
func hasOtherDefault(reader, writer protoreflect.FieldDescriptor) bool {
	text := func(field protoreflect.FieldDescriptor) string {
		if field.Kind() == protoreflect.BytesKind {
			return string(field.Default().Bytes())
		}
		return field.Default().String()
	}
	mayDiffer := reader.HasDefault() || writer.HasDefault() || reader.Enum() != nil && writer.Enum() != nil
	isOmitted := !reader.IsList() && writer.Cardinality() == protoreflect.Optional
	return mayDiffer && isOmitted && text(reader) != text(writer)
}

// enumValues finds a number that stands for another value in the reader. A new name for a number is a renaming, unless
// the old or the new name also has another number, or the enum is another one.
func (c *protoComparison) enumValues(reader, writer protoreflect.EnumDescriptor) []difference {
	if !c.spend(writer.Values().Len()) {
		return nil
	}
	for old := range listed(writer.Values()) {
		value, namesake := reader.Values().ByNumber(old.Number()), reader.Values().ByName(old.Name())
		if value == nil || namesake != nil && namesake.Number() == old.Number() {
			continue
		}
		before := writer.Values().ByName(value.Name())
		isMoved := namesake != nil || before != nil && before.Number() != old.Number()
		if isMoved || reader.Name() != writer.Name() {
			return differ("ENUM_NUMBER_REUSED", "A number of the enum at path PATH has another meaning in the READER",
				fmt.Sprintf("%s would read as %s", old.Name(), value.Name()))
		}
	}
	return nil
}

// reusedNumber is the rule of enumValues for two fields with the same number.
func reusedNumber(reader, writer protoreflect.FieldDescriptor) []difference {
	isMoved := reader.ContainingMessage().Fields().ByName(writer.Name()) != nil ||
		writer.ContainingMessage().Fields().ByName(reader.Name()) != nil
	if reader.Name() == writer.Name() || !isMoved {
		return nil
	}
	return differ("FIELD_NUMBER_REUSED", "The number at path PATH is that of another field in the READER",
		fmt.Sprintf("%s would read as %s", writer.Name(), reader.Name()))
}
