package schema

import (
	"strings"

	"google.golang.org/protobuf/types/descriptorpb"
)

// renameMapEntries gives the entry of each map the name that protoc gives it, which Go's library insists on. Without a
// generated class, Confluent's Java library names the entry of a field tags "tagsEntry" instead.
func renameMapEntries(messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		scope := newProtoScope(m.NestedType)
		for _, field := range m.Field {
			if at := scope.find(field); scope.isMap(field, at) {
				entry, name := m.NestedType[at], mapEntryName(field.GetName())
				field.TypeName = new(strings.TrimSuffix(field.GetTypeName(), entry.GetName()) + name)
				entry.Name = &name
			}
		}
		renameMapEntries(m.NestedType)
	}
}

// mapEntryName is protoc's name for the entries of a field: MyTagsEntry for my_tags.
func mapEntryName(field string) string {
	var name strings.Builder
	for word := range strings.SplitSeq(field, "_") {
		if word != "" {
			name.WriteString(strings.ToUpper(word[:1]) + word[1:])
		}
	}
	return name.String() + "Entry"
}
