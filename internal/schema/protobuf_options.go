package schema

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	pb "google.golang.org/protobuf/types/descriptorpb"
)

// protoOptions is any of the options messages of a descriptor, such as FieldOptions.
type protoOptions interface {
	proto.Message
	GetUninterpretedOption() []*pb.UninterpretedOption
}

const uninterpretedField = "uninterpreted_option"

// detachOptions takes some uninterpreted options out of a file, and returns a function that puts them back.
func detachOptions(file *pb.FileDescriptorProto, matches func(*pb.UninterpretedOption) bool) (restore func()) {
	detached := map[protoreflect.Message][]*pb.UninterpretedOption{}
	add := func(m protoreflect.Message, option *pb.UninterpretedOption) {
		list := m.Mutable(m.Descriptor().Fields().ByName(uninterpretedField)).List()
		list.Append(protoreflect.ValueOfMessage(option.ProtoReflect()))
	}
	var visit func(m protoreflect.Message)
	visit = func(m protoreflect.Message) {
		if options, ok := m.Interface().(protoOptions); ok {
			all := options.GetUninterpretedOption()
			m.Clear(m.Descriptor().Fields().ByName(uninterpretedField))
			for _, option := range all {
				if matches(option) {
					detached[m] = append(detached[m], option)
				} else {
					add(m, option)
				}
			}
			return
		}
		for field, value := range m.Range {
			if field.Message() != nil {
				for _, item := range itemsOf(field, value) {
					visit(item.Message())
				}
			}
		}
	}
	visit(file.ProtoReflect())
	return func() {
		for m, options := range detached {
			for _, option := range options {
				add(m, option)
			}
		}
	}
}

// itemsOf returns the items of a list, or the one value of a field that is not a list.
func itemsOf(field protoreflect.FieldDescriptor, value protoreflect.Value) []protoreflect.Value {
	if !field.IsList() {
		return []protoreflect.Value{value}
	}
	items := make([]protoreflect.Value, value.List().Len())
	for i := range items {
		items[i] = value.List().Get(i)
	}
	return items
}

// sortByName sorts "name = value" by name alone, since the values of a repeated option have an order.
func sortByName(options []string) {
	slices.SortStableFunc(options, func(a, b string) int {
		return strings.Compare(a[:strings.IndexByte(a, ' ')], b[:strings.IndexByte(b, ' ')])
	})
}

func (p protoPrinter) statements(options protoOptions) string {
	all := optionsOf(options)
	if p.sortsOptions {
		sortByName(all)
	}
	return each(all, func(option string) string { return "option " + option + ";\n" })
}

func (p protoPrinter) brackets(options []string) string {
	if p.sortsOptions {
		sortByName(options)
	}
	switch len(options) {
	case 0:
		return ""
	case 1:
		return " [" + options[0] + "]"
	}
	return " [\n  " + strings.Join(options, ",\n  ") + "\n]"
}

// fieldOptions adds the two options that a descriptor keeps in fields of their own.
func fieldOptions(f *pb.FieldDescriptorProto) []string {
	var options []string
	if f.DefaultValue != nil {
		value := f.GetDefaultValue()
		switch f.GetType() {
		case pb.FieldDescriptorProto_TYPE_STRING:
			value = quoteProto(value)
		case pb.FieldDescriptorProto_TYPE_BYTES: // escaped already
			value = `"` + value + `"`
		}
		options = append(options, "default = "+value)
	}
	if f.JsonName != nil && f.Extendee == nil && f.GetJsonName() != defaultJSONName(f.GetName()) {
		options = append(options, "json_name = "+quoteProto(f.GetJsonName()))
	}
	return append(options, optionsOf(f.Options)...)
}

func defaultJSONName(name string) string {
	words := strings.Split(name, "_")
	return words[0] + each(words[1:], func(word string) string {
		first := min(1, len(word))
		return strings.ToUpper(word[:first]) + word[first:]
	})
}

// optionsOf returns each option as "name = value": the interpreted options sorted by name, then the others as written.
func optionsOf(options protoOptions) []string {
	var all []string
	for field, value := range options.ProtoReflect().Range {
		name := string(field.Name())
		if field.IsExtension() {
			name = "(" + string(field.FullName()) + ")"
		}
		if name != uninterpretedField {
			for _, item := range itemsOf(field, value) {
				all = append(all, name+" = "+optionValue(field, item))
			}
		}
	}
	sortByName(all)
	for _, option := range options.GetUninterpretedOption() {
		var parts []string
		for _, part := range option.Name {
			if part.GetIsExtension() {
				parts = append(parts, "("+part.GetNamePart()+")")
			} else {
				parts = append(parts, part.GetNamePart())
			}
		}
		all = append(all, strings.Join(parts, ".")+" = "+writtenValue(option))
	}
	return all
}

func optionValue(field protoreflect.FieldDescriptor, value protoreflect.Value) string {
	switch field.Kind() {
	case protoreflect.StringKind:
		return quoteProto(value.String())
	case protoreflect.BytesKind:
		return quoteProto(string(value.Bytes()))
	case protoreflect.FloatKind:
		return protoFloat(value.Float(), 32)
	case protoreflect.DoubleKind:
		return protoFloat(value.Float(), 64)
	case protoreflect.EnumKind:
		if known := field.Enum().Values().ByNumber(value.Enum()); known != nil {
			return string(known.Name())
		}
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return messageLiteral(value.Message())
	}
	return value.String()
}

func messageLiteral(m protoreflect.Message) string {
	var members []string
	for field, value := range m.Range {
		var items []string
		if field.IsMap() {
			for key, item := range value.Map().Range {
				items = append(items, fmt.Sprintf("{ key: %s, value: %s }",
					optionValue(field.MapKey(), key.Value()), optionValue(field.MapValue(), item)))
			}
			slices.Sort(items)
		} else {
			for _, item := range itemsOf(field, value) {
				items = append(items, optionValue(field, item))
			}
		}
		text := strings.Join(items, ", ")
		if field.Cardinality() == protoreflect.Repeated {
			text = "[" + text + "]"
		}
		members = append(members, field.TextName()+": "+text)
	}
	slices.Sort(members)
	return braces(strings.Join(members, ", "))
}

func braces(body string) string {
	if body == "" {
		return "{ }"
	}
	return "{ " + body + " }"
}

func writtenValue(option *pb.UninterpretedOption) string {
	switch {
	case option.IdentifierValue != nil:
		return option.GetIdentifierValue()
	case option.PositiveIntValue != nil:
		return strconv.FormatUint(option.GetPositiveIntValue(), 10)
	case option.NegativeIntValue != nil:
		return strconv.FormatInt(option.GetNegativeIntValue(), 10)
	case option.DoubleValue != nil:
		return protoFloat(option.GetDoubleValue(), 64)
	case option.AggregateValue != nil:
		return braces(tightened([]byte(option.GetAggregateValue())))
	}
	return quoteProto(string(option.StringValue))
}

// tightened removes the spaces that people do not write from tokens that the parser has joined with spaces.
func tightened(tokens []byte) string {
	var out []byte
	for i := 0; i < len(tokens); i++ {
		switch c := tokens[i]; {
		case c == '"' || c == '\'':
			end := min(endOfString(tokens, i), len(tokens)-1)
			out, i = append(out, tokens[i:end+1]...), end
		case c != ' ':
			out = append(out, c)
		case i > 0 && i+1 < len(tokens) &&
			strings.IndexByte("[-./", tokens[i-1]) < 0 && strings.IndexByte(":,;]/", tokens[i+1]) < 0 &&
			!strings.HasPrefix(string(tokens[i+1:min(i+3, len(tokens))]), ". "):
			out = append(out, c)
		case i > 1 && tokens[i-1] == '.' && tokens[i-2] != ' ': // after a number such as "1."
			out = append(out, c)
		}
	}
	return string(out)
}

func protoFloat(f float64, bits int) string {
	switch {
	case math.IsNaN(f):
		return "nan"
	case math.IsInf(f, 1):
		return "inf"
	case math.IsInf(f, -1):
		return "-inf"
	case f == 0 && math.Signbit(f):
		return "-0.0"
	}
	return strconv.FormatFloat(f, 'g', -1, bits)
}

func quoteProto(s string) string {
	out := []byte{'"'}
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		if at := strings.IndexRune("\"\\\n\r\t", r); at >= 0 {
			out = append(out, '\\', `"\nrt`[at])
		} else if r < ' ' || r == 0x7f || r == utf8.RuneError {
			out, size = fmt.Appendf(out, `\%03o`, s[0]), 1
		} else {
			out = append(out, s[:size]...)
		}
		s = s[size:]
	}
	return string(append(out, '"'))
}
