package text

import (
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// EncodeMessage applies Encode to the strings of a message at any depth, except secrets and map keys. What m shares
// with others, such as a map or an inner message, is not written to.
func EncodeMessage(m proto.Message) { MapMessage(m, Encode) }

// DecodeMessage undoes EncodeMessage.
func DecodeMessage(m proto.Message) { MapMessage(m, Decode) }

// RepairMessage encodes only what protobuf would refuse, so that a request can name a thing by its bytes as well as
// by its text.
func RepairMessage(m proto.Message) {
	MapMessage(m, func(s string) string {
		if utf8.ValidString(s) {
			return s
		}
		return Encode(s)
	})
}

// IsSecret reports a field that is passed on as it is, and never shown or written down.
func IsSecret(f protoreflect.FieldDescriptor) bool {
	name := string(f.Name())
	return f.Kind() == protoreflect.StringKind && !f.IsList() && !f.IsMap() &&
		(strings.Contains(name, "password") || strings.Contains(name, "secret") || name == "token")
}

// MapMessage replaces each string of a message, except secrets. It writes to nothing that the message shares.
func MapMessage(m proto.Message, f func(string) string) {
	isChanged := false
	eachString(m.ProtoReflect(), func(s string, _ func(protoreflect.Value)) { isChanged = isChanged || f(s) != s })
	if !isChanged {
		return
	}
	own := proto.Clone(m)
	eachString(own.ProtoReflect(), func(s string, set func(protoreflect.Value)) {
		set(protoreflect.ValueOfString(f(s)))
	})
	proto.Reset(m)
	proto.Merge(m, own)
}

func eachString(m protoreflect.Message, visit func(s string, set func(protoreflect.Value))) {
	one := func(v protoreflect.Value, set func(protoreflect.Value)) {
		switch v := v.Interface().(type) {
		case string:
			visit(v, set)
		case protoreflect.Message:
			eachString(v, visit)
		}
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Kind() != protoreflect.StringKind && f.Kind() != protoreflect.MessageKind, IsSecret(f):
		case f.IsList():
			for i := range v.List().Len() {
				one(v.List().Get(i), func(to protoreflect.Value) { v.List().Set(i, to) })
			}
		case f.IsMap():
			v.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
				one(value, func(to protoreflect.Value) { v.Map().Set(key, to) })
				return true
			})
		default:
			one(v, func(to protoreflect.Value) { m.Set(f, to) })
		}
		return true
	})
}
