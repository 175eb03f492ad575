package schema

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	pb "google.golang.org/protobuf/types/descriptorpb"
)

// protoPrinter lays out a file as Confluent's registry does: without comments, and with the declarations of a scope
// grouped by kind. It prints linked and unlinked descriptors alike.
type protoPrinter struct {
	syntax       string
	sortsOptions bool
}

func printProto(file *pb.FileDescriptorProto, sortsOptions bool) string {
	p := protoPrinter{cmp.Or(file.GetSyntax(), "proto2"), sortsOptions}
	head := fmt.Sprintf("syntax = %q;\n", p.syntax)
	if p.syntax == "editions" {
		head = fmt.Sprintf("edition = %q;\n", strings.TrimPrefix(file.GetEdition().String(), "EDITION_"))
	}
	if file.GetPackage() != "" {
		head += "package " + file.GetPackage() + ";\n"
	}
	var imports, public strings.Builder
	for i, name := range file.Dependency {
		if slices.Contains(file.PublicDependency, int32(i)) {
			public.WriteString("import public " + quoteProto(name) + ";\n")
		} else {
			imports.WriteString("import " + quoteProto(name) + ";\n")
		}
	}
	scope := newProtoScope(file.MessageType)
	extends := p.extends(file.Extension, scope)
	return sections(head, imports.String()+public.String(), p.statements(file.Options),
		p.types(scope, file.EnumType), extends, each(file.Service, p.service))
}

// sections joins what is not empty, with empty lines between.
func sections(all ...string) string {
	return strings.Join(slices.DeleteFunc(all, func(s string) bool { return s == "" }), "\n")
}

func each[T any](items []T, text func(T) string) string {
	var b strings.Builder
	for _, item := range items {
		b.WriteString(text(item))
	}
	return b.String()
}

func block(head, body string) string {
	if body == "" {
		return head + " {}\n"
	}
	var b strings.Builder
	b.WriteString(head + " {\n")
	for line := range strings.Lines(body) {
		if line != "\n" {
			b.WriteString("  ")
		}
		b.WriteString(line)
	}
	return b.String() + "}\n"
}

// protoScope has the messages that are declared in a file or a message. Maps and groups remove their implicit messages
// from it.
type protoScope struct {
	messages []*pb.DescriptorProto
	places   map[string]int
	// entriesFrom is the index of the trailing run of map entries. Only those entries can be printed as map<>, since
	// earlier entries affect the message indexes of the messages after them.
	entriesFrom int
}

func newProtoScope(messages []*pb.DescriptorProto) *protoScope {
	s := &protoScope{messages: slices.Clone(messages), places: map[string]int{}}
	for i, m := range messages {
		s.places[m.GetName()] = i
	}
	return s
}

// find returns the place of the message that a field's type names, or -1.
func (s *protoScope) find(field *pb.FieldDescriptorProto) int {
	name := field.GetTypeName()
	if at, ok := s.places[name[strings.LastIndexByte(name, '.')+1:]]; ok && s.messages[at] != nil {
		return at
	}
	return -1
}

func (s *protoScope) take(at int) *pb.DescriptorProto {
	m := s.messages[at]
	s.messages[at] = nil
	return m
}

// isMap reports whether a field is a list of the entries at a place.
func (s *protoScope) isMap(field *pb.FieldDescriptorProto, at int) bool {
	if at < 0 || field.GetLabel() != pb.FieldDescriptorProto_LABEL_REPEATED {
		return false
	}
	entry := s.messages[at]
	isEntry := entry.GetOptions().GetMapEntry() || slices.Contains(optionsOf(entry.Options), "map_entry = true")
	return isEntry && len(entry.Field) == 2 &&
		strings.EqualFold(entry.GetName(), strings.ReplaceAll(field.GetName(), "_", "")+"entry")
}

func (p protoPrinter) types(scope *protoScope, enums []*pb.EnumDescriptorProto) string {
	return each(scope.messages, func(m *pb.DescriptorProto) string {
		if m == nil {
			return ""
		}
		return block("message "+m.GetName(), p.messageBody(m))
	}) + each(enums, p.enum)
}

func (p protoPrinter) messageBody(m *pb.DescriptorProto) string {
	scope, implicit := newProtoScope(m.NestedType), map[int]bool{}
	for _, field := range m.Field {
		if at := scope.find(field); scope.isMap(field, at) || field.GetType() == pb.FieldDescriptorProto_TYPE_GROUP {
			implicit[at] = true
		}
	}
	for scope.entriesFrom = len(m.NestedType); scope.entriesFrom > 0 && implicit[scope.entriesFrom-1]; {
		scope.entriesFrom--
	}
	var fields, oneofs strings.Builder
	members := make([]strings.Builder, len(m.OneofDecl))
	for _, field := range m.Field {
		if field.OneofIndex != nil && !field.GetProto3Optional() {
			members[field.GetOneofIndex()].WriteString(p.field(field, scope))
		} else {
			fields.WriteString(p.field(field, scope))
		}
	}
	for i, oneof := range m.OneofDecl {
		if members[i].Len() > 0 { // That of a proto3 optional field has none.
			oneofs.WriteString(block("oneof "+oneof.GetName(), sections(p.statements(oneof.Options), members[i].String())))
		}
	}
	reserved := each(m.ReservedRange, func(r *pb.DescriptorProto_ReservedRange) string {
		return "reserved " + numberRange(r.GetStart(), r.GetEnd()-1, int32(protowire.MaxValidNumber)) + ";\n"
	})
	ranges := each(m.ExtensionRange, func(r *pb.DescriptorProto_ExtensionRange) string {
		numbers := numberRange(r.GetStart(), r.GetEnd()-1, int32(protowire.MaxValidNumber))
		return "extensions " + numbers + p.brackets(optionsOf(r.Options)) + ";\n"
	})
	extends := p.extends(m.Extension, scope)
	return sections(reserved+each(m.ReservedName, p.reservedName), p.statements(m.Options), fields.String(),
		oneofs.String(), ranges, p.types(scope, m.EnumType), extends)
}

func numberRange(first, last, highest int32) string {
	switch last {
	case first:
		return strconv.Itoa(int(first))
	case highest:
		return fmt.Sprintf("%d to max", first)
	}
	return fmt.Sprintf("%d to %d", first, last)
}

func (p protoPrinter) reservedName(name string) string {
	if p.syntax != "editions" {
		name = quoteProto(name)
	}
	return "reserved " + name + ";\n"
}

func (p protoPrinter) field(f *pb.FieldDescriptorProto, scope *protoScope) string {
	label := ""
	if f.GetLabel() == pb.FieldDescriptorProto_LABEL_REPEATED || f.GetProto3Optional() ||
		p.syntax == "proto2" && f.OneofIndex == nil {
		label = strings.ToLower(strings.TrimPrefix(f.GetLabel().String(), "LABEL_")) + " "
	}
	number := fmt.Sprintf(" = %d%s", f.GetNumber(), p.brackets(fieldOptions(f)))
	switch at := scope.find(f); {
	case at >= 0 && f.GetType() == pb.FieldDescriptorProto_TYPE_GROUP && p.syntax == "proto2":
		group := scope.take(at)
		return block(label+"group "+group.GetName()+number, p.messageBody(group))
	case at >= scope.entriesFrom && scope.isMap(f, at):
		entry := scope.take(at)
		return fmt.Sprintf("map<%s, %s> %s%s;\n", typeName(entry.Field[0]), typeName(entry.Field[1]), f.GetName(), number)
	}
	return label + typeName(f) + " " + f.GetName() + number + ";\n"
}

func typeName(f *pb.FieldDescriptorProto) string {
	return cmp.Or(f.GetTypeName(), strings.ToLower(strings.TrimPrefix(f.GetType().String(), "TYPE_")))
}

func (p protoPrinter) extends(fields []*pb.FieldDescriptorProto, scope *protoScope) string {
	var all, body strings.Builder
	for i, field := range fields {
		body.WriteString(p.field(field, scope))
		if i+1 == len(fields) || fields[i+1].GetExtendee() != field.GetExtendee() {
			all.WriteString(block("extend "+field.GetExtendee(), body.String()))
			body.Reset()
		}
	}
	return all.String()
}

func (p protoPrinter) enum(e *pb.EnumDescriptorProto) string {
	reserved := each(e.ReservedRange, func(r *pb.EnumDescriptorProto_EnumReservedRange) string {
		return "reserved " + numberRange(r.GetStart(), r.GetEnd(), math.MaxInt32) + ";\n"
	})
	values := each(e.Value, func(v *pb.EnumValueDescriptorProto) string {
		return fmt.Sprintf("%s = %d%s;\n", v.GetName(), v.GetNumber(), p.brackets(optionsOf(v.Options)))
	})
	reserved += each(e.ReservedName, p.reservedName)
	return block("enum "+e.GetName(), sections(reserved, p.statements(e.Options)+values))
}

func (p protoPrinter) service(s *pb.ServiceDescriptorProto) string {
	stream := map[bool]string{true: "stream "}
	methods := each(s.Method, func(m *pb.MethodDescriptorProto) string {
		head := fmt.Sprintf("rpc %s (%s) returns (%s)", m.GetName(),
			stream[m.GetClientStreaming()]+m.GetInputType(), stream[m.GetServerStreaming()]+m.GetOutputType())
		if body := p.statements(m.Options); body != "" {
			return block(head, body)
		}
		return head + ";\n"
	})
	return block("service "+s.GetName(), sections(p.statements(s.Options), methods))
}

// sortedProto returns a copy with imports, fields, values and reservations in order. Messages keep their positions,
// which are their message indexes, and so does the first value of an enum, which is its default.
func sortedProto(file *pb.FileDescriptorProto) *pb.FileDescriptorProto {
	sorted := proto.CloneOf(file)
	slices.Sort(sorted.Dependency)
	for i, at := range file.PublicDependency {
		sorted.PublicDependency[i] = int32(slices.Index(sorted.Dependency, file.Dependency[at]))
	}
	sortDeclarations(sorted.MessageType, sorted.EnumType)
	return sorted
}

func sortBy[T any](items []T, key func(T) int32) {
	slices.SortStableFunc(items, func(a, b T) int { return cmp.Compare(key(a), key(b)) })
}

func sortDeclarations(messages []*pb.DescriptorProto, enums []*pb.EnumDescriptorProto) {
	for _, m := range messages {
		sortBy(m.Field, (*pb.FieldDescriptorProto).GetNumber)
		sortBy(m.ReservedRange, (*pb.DescriptorProto_ReservedRange).GetStart)
		sortBy(m.ExtensionRange, (*pb.DescriptorProto_ExtensionRange).GetStart)
		slices.Sort(m.ReservedName)
		sortDeclarations(m.NestedType, m.EnumType)
	}
	for _, e := range enums {
		sortBy(e.Value[1:], (*pb.EnumValueDescriptorProto).GetNumber)
		sortBy(e.ReservedRange, (*pb.EnumDescriptorProto_EnumReservedRange).GetStart)
		slices.Sort(e.ReservedName)
	}
}
