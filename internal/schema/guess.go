package schema

import (
	"path/filepath"
	"slices"
	"strings"
)

// GuessType tells the format of a schema by the name of its file, which may be "", or else by its text. A text that is
// valid in both Avro and JSON Schema, such as {"type":"string"}, counts as Avro.
func GuessType(file, text string) Type {
	switch strings.ToLower(filepath.Ext(file)) {
	case ".avsc":
		return Avro
	case ".proto":
		return Protobuf
	}
	bare := withoutComments(text)
	tree, err := parseTree(bare)
	switch {
	case err == nil && isJSONSchema(tree):
		return JSON
	case err == nil:
		return Avro
	case !strings.ContainsAny(strings.TrimSpace(string(bare) + "{")[:1], `{["`) && !strings.EqualFold(filepath.Ext(file),
		".json"):
		return Protobuf
	case strings.Contains(text, `"$schema"`) || strings.Contains(text, `"properties"`):
		return JSON // Either parser refuses it, and this one in the right words.
	}
	return Avro
}

// jsonKeywords are the keywords of JSON Schema that constrain a value. Avro would keep them as properties without
// meaning.
var jsonKeywords = strings.Fields(`$schema $id $ref $defs definitions enum const format pattern minLength maxLength
	minItems maxItems uniqueItems contains prefixItems additionalItems properties allOf anyOf oneOf not if`)

func isJSONSchema(tree any) bool {
	if items, isArray := tree.([]any); isArray {
		return slices.ContainsFunc(items, isJSONSchema)
	}
	o, isObject := tree.(object)
	if !isObject {
		return tree == true || tree == false
	}
	switch kind, _ := o.get("type").(string); {
	case kind == "" || kind == "object" || kind == "integer" || kind == "number":
		return o.get("fields") == nil && o.get("symbols") == nil
	case kind != "string" && kind != "array" && kind != "boolean" && kind != "null" || o.get("logicalType") != nil:
		return false
	case slices.ContainsFunc(o, func(m member) bool { return slices.Contains(jsonKeywords, m.name) }):
		return true
	case kind == "array":
		return o.get("items") == nil || isJSONSchema(o.get("items"))
	}
	return false
}
