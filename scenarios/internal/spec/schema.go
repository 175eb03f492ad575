package spec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// SchemaID is the address of the published JSON Schema.
const SchemaID = "https://raw.githubusercontent.com/ister-mq/ister/main/scenarios/schema/scenario.v1.json"

// object is one JSON Schema. encoding/json writes its keys sorted, so that the
// same format gives the same bytes.
type object map[string]any

// The patterns of scalars. A value that is an expression stands for any type.
const (
	expressionPattern = `\$\{.+\}`
	durationPattern   = `^(([0-9]+(\.[0-9]+)? ?(ns|us|µs|ms|s|m|h|d|w|(sec|second|min|minute|hour|day|week)s?) ?)+|P[0-9.WDTHMS]+)$`
	intPattern        = `^-?[0-9]+$`
	floatPattern      = `^-?[0-9]+(\.[0-9]+)?$`
)

// Schema is the JSON Schema (draft 2020-12) of scenario files that use the given
// verbs. It accepts what Parse accepts, apart from unusual spellings of scalars
// (+5, .5s). It cannot resolve references and knows no uniqueness: a file that
// it accepts may still have problems.
func Schema(verbs Verbs) ([]byte, error) {
	names := slices.Sorted(slices.Values(verbs.Names()))
	root := mapping(scenarioKeys, object{
		"apiVersion":  object{"const": APIVersion, "description": "version of the format"},
		"id":          named(scenarioID.String(), "name of the scenario"),
		"title":       text("what it shows, in one line"),
		"description": text("what happens"),
		"risk":        object{"enum": Risks, "description": "how much it may change, at the most"},
		"setups":      object{"type": "array", "minItems": 1, "items": object{"enum": Setups}, "description": "the setups that it runs on; the first is the default"},
		"deadline":    duration(deadlineDefault, "bound on the whole run, cleanup excluded"),
		"cluster": mapping(clusterKeys, object{
			"brokers":  object{"anyOf": []object{count("a number"), expressionSchema()}, "default": brokersDefault, "description": "brokers that form the cluster, at most 256"},
			"racks":    inputSchema(Field{Type: listType(stringType), Doc: "the rack of each broker"}),
			"settings": inputSchema(Field{Type: Type{Kind: KindMap}, Doc: "settings of every broker, by name"}),
			"tls":      object{"enum": []any{true, false, "true", "false"}, "default": false, "description": "brokers and clients speak TLS on every port, as with --secure"},
			"links":    object{"enum": []any{true, false, "true", "false"}, "default": false, "description": "traffic between the brokers can be cut off and slowed down; it goes through a proxy when a step of the run does so"},
			"disk":     object{"type": "string", "pattern": sizePattern, "description": "size of a file system of its own for each broker's data, in memory, when a step of the run fills it; such as 384MiB"},
		}),
		"params": object{"type": "object", "propertyNames": object{"pattern": stepID.String()}, "additionalProperties": definition("param"), "description": "what a run may set with --param"},
		"table": object{"type": "array", "minItems": 1, "description": "rows of parameters: one run for each",
			"items": object{"type": "object", "additionalProperties": text("the value in this run")}},
		"topics":   topicsSchema(verbs),
		"load":     loadSchema(verbs),
		"steps":    list("step", 0, "what is done, in order, on a cluster with topics and a load that start by themselves"),
		"guards":   list("check", 0, "unmet: the run proves nothing and is inconclusive"),
		"criteria": list("check", 1, "unmet: the run fails"),
		"setup":    list("step", 0, "steps before the first aspect"),
		"aspects": object{"type": "array", "minItems": 1, "description": "parts that can be run and judged alone",
			"items": object{"anyOf": []object{definition("aspect"), definition("included_scenario")}}},
		"on_failure": list("step", 0, "steps after a failure, while the cluster is still there"),
		"always":     list("step", 0, "steps at the end of every run, however it ended"),
	})
	root["$schema"], root["$id"], root["title"] = "https://json-schema.org/draft/2020-12/schema", SchemaID, "Scenario, format "+APIVersion
	root["oneOf"] = []object{requiring("steps"), requiring("aspects")}
	defs := stepDefinitions(names, verbs)
	defs["param"], defs["aspect"] = paramSchema(), aspectSchema()
	defs["included_scenario"] = includedScenarioSchema()
	defs["until"], defs["check"] = untilSchema(), checkSchema()
	root["$defs"] = defs
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(root); err != nil {
		return nil, fmt.Errorf("write schema: %w", err)
	}
	return out.Bytes(), nil
}

// mapping is an object with exactly the given keys. Keys without a property, and
// properties without a key, are a bug of this package.
func mapping(keys []string, properties object) object {
	required := []string{}
	for _, key := range keys {
		name, needed := strings.CutSuffix(key, "!")
		if properties[name] == nil {
			panic("spec: key " + name + " has no schema")
		}
		if needed {
			required = append(required, name)
		}
	}
	if len(properties) != len(keys) {
		panic(fmt.Sprintf("spec: %d keys, %d schemas", len(keys), len(properties)))
	}
	return object{"type": "object", "additionalProperties": false, "required": required, "properties": properties}
}

func requiring(keys ...string) object { return object{"required": keys} }

func expressionSchema() object { return object{"type": "string", "pattern": expressionPattern} }

func conditionSchema(doc string) object {
	return object{"type": []string{"string", "boolean"}, "description": doc + `, such as status == "healthy"`}
}

// orCondition lets a condition in text stand in place of a mapping, which has `that` or else the keys of a comparison.
func orCondition(keys object, left string) object {
	keys["type"] = []string{"object", "string", "boolean"}
	keys["if"] = object{"type": "object"}
	keys["then"] = object{"oneOf": []object{requiring("that"), requiring(left, "op", "value")}}
	return keys
}

func definition(name string) object { return object{"$ref": "#/$defs/" + name} }

func list(def string, least int, doc string) object {
	out := object{"type": "array", "items": definition(def), "description": doc}
	if least > 0 {
		out["minItems"] = least
	}
	return out
}

// text is any scalar that reads as text.
func text(doc string) object {
	return object{"type": []string{"string", "number", "boolean"}, "description": doc}
}

func named(pattern, doc string) object {
	return object{"type": "string", "pattern": pattern, "description": doc}
}

func duration(fallback time.Duration, doc string) object {
	return object{"type": "string", "pattern": durationPattern, "default": fallback.String(), "description": doc + "; such as 200ms or 5s"}
}

func count(doc string) object {
	return object{"anyOf": []object{{"type": "integer", "minimum": 1}, {"type": "string", "pattern": `^[0-9]+$`}}, "description": doc}
}

func paramSchema() object {
	out := mapping(paramKeys, object{
		"type": object{"enum": paramTypes}, "default": object{"type": []string{"string", "number", "boolean"}, "description": "its value unless a run sets another"},
		"min": literalSchema(Field{Type: Type{Kind: KindInt}}), "max": literalSchema(Field{Type: Type{Kind: KindInt}}),
		"enum": object{"type": "array", "items": text("an allowed value")}, "doc": text("what it is, with its unit"),
	})
	var typed []object
	for _, kind := range paramTypes {
		typed = append(typed, object{
			"if":   object{"properties": object{"type": object{"const": kind}}, "required": []string{"type"}},
			"then": object{"properties": object{"default": literalSchema(Field{Type: Type{Kind: Kind(kind)}})}},
		})
	}
	out["allOf"] = typed
	return object{"anyOf": []object{out, text("its default, which gives it its type")}}
}

func aspectSchema() object {
	return mapping(aspectKeys, object{
		"id": named(scenarioID.String(), "name of the aspect, for --aspect"), "title": text("what holds afterwards, in one line"), "description": text("what happens"),
		"needs": object{"type": "array", "items": object{"type": "string"}, "description": "earlier aspects whose steps run before"},
		"steps": list("step", 0, "what is done, in order"), "guards": list("check", 0, "unmet: the run proves nothing and is inconclusive"),
		"criteria": list("check", 1, "unmet: the run fails"),
	})
}

func includedScenarioSchema() object {
	return mapping(includedScenarioKeys, object{
		"include": named(scenarioID.String()+`|\.ya?ml$`, "a shipped scenario by its name, or a file by its path"),
		"judged": object{"enum": []any{true, false, "true", "false"}, "default": true,
			"description": "false: its aspects run only where another needs them"},
	})
}

func whenSchema() object {
	out := mapping(whenKeys, object{
		"metric": object{"type": "string", "minLength": 1, "description": "an expression over the outputs of earlier steps"},
		"op":     object{"enum": ops}, "value": valueSchema(),
	})
	out["description"], out["type"] = "the step is skipped unless this holds", []string{"object", "string", "boolean"}
	return out
}

func untilSchema() object {
	return orCondition(mapping(untilKeys, object{
		"that": conditionSchema("a condition on the outputs of this step"),
		"path": object{"type": "string", "minLength": 1, "description": "an output of this step, or an expression over it"}, "op": object{"enum": ops}, "value": valueSchema(),
		"every": duration(untilEveryDefault, "pause between reads"), "within": duration(untilWithinDefault, "bound on the polling; below the step's timeout"),
		"stable": count("reads in a row for which it must hold"),
	}), "path")
}

func checkSchema() object {
	return orCondition(mapping(checkKeys, object{
		"that": conditionSchema("a condition on the outputs of steps"),
		"id":   named(stepID.String(), "name, unique in its aspect"), "title": text("what is measured, with its unit"),
		"metric": object{"type": []string{"string", "number", "boolean"}, "description": "an expression over the outputs of steps, such as verify.acked_missing"},
		"op":     object{"enum": ops}, "value": valueSchema(), "detail": text("what to show beside the observed value"),
		"feature": featureSchema(),
		"timed":   object{"enum": []any{true, false, "true", "false"}, "default": false, "description": "it says how the cluster is at a moment, and not what became of records: a miss is no verdict while other programs take the machine's CPU time; a metric in ms with < or <= is timed by itself"},
	}), "metric")
}

func featureSchema() object {
	return object{"enum": features, "description": "what it needs of Ister; it is reported as skipped on a setup that lacks that, such as kafka"}
}

func valueSchema() object {
	return object{"type": []string{"string", "number", "boolean", "array"}, "description": "what is wanted, of the type of the other side"}
}

// inputSchema is the schema of an input: a literal, or an expression.
func inputSchema(f Field) object {
	var out object
	switch f.Type.Kind {
	case KindList:
		entry := inputSchema(Field{Type: *f.Type.Elem})
		out = object{"anyOf": []object{{"type": "array", "items": entry}, entry}}
	case KindMap:
		out = object{"type": "object", "additionalProperties": object{"type": []string{"string", "number", "boolean"}}}
		if f.Type.Elem != nil && f.Type.Elem.Kind == KindObject {
			out["additionalProperties"] = objectSchema(*f.Type.Elem)
		}
	case KindCurve:
		steady := literalSchema(Field{Type: Type{Kind: KindFloat}, Min: f.Min, Max: f.Max})
		points := object{"type": "array", "items": objectSchema(*pointsType().Elem), "minItems": 1}
		out = object{"anyOf": []object{steady, points, expressionSchema()}}
	case KindStep:
		out = object{"type": "string", "pattern": stepID.String()}
	default:
		out = object{"anyOf": []object{literalSchema(f), expressionSchema()}}
	}
	if f.Doc != "" {
		out["description"] = f.Doc
	}
	if f.Default != nil {
		out["default"] = f.Default
		if d, ok := f.Default.(time.Duration); ok {
			out["default"] = d.String()
		}
	}
	return out
}

// literalSchema is the schema of a scalar as it is written, quoted or not.
func literalSchema(f Field) object {
	switch f.Type.Kind {
	case KindInt, KindFloat:
		number, pattern := object{"type": "integer"}, intPattern
		if f.Type.Kind == KindFloat {
			number["type"], pattern = "number", floatPattern
		}
		if f.Min != nil {
			number["minimum"] = *f.Min
		}
		if f.Max != nil {
			number["maximum"] = *f.Max
		}
		return object{"anyOf": []object{number, {"type": "string", "pattern": pattern}}}
	case KindBool:
		return object{"enum": []any{true, false, "true", "false"}}
	case KindDuration:
		return object{"type": "string", "pattern": durationPattern}
	}
	if len(f.Enum) > 0 {
		var values []any
		for _, word := range f.Enum {
			values = append(values, word)
			if n, err := strconv.Atoi(word); err == nil { // It may be written without quotes.
				values = append(values, n)
			}
		}
		return object{"enum": values}
	}
	return object{"type": []string{"string", "number"}}
}
