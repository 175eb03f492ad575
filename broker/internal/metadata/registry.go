package metadata

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
)

// Trait is what the control plane has to know of a command besides its decision.
type Trait int

const (
	// Repeatable commands are idempotent, so they are retried when the outcome is unknown.
	Repeatable Trait = iota
	// ControllerOnly commands are refused when another node sends them.
	ControllerOnly
	// Everywhere commands are answered once every node has applied them. Otherwise a lagging node could grant revoked
	// access, make a share group skip records, or report a recovered partition as offline.
	Everywhere
)

// Has reports whether the command was registered with a trait.
func Has(cmd Command, trait Trait) bool {
	if several, ok := cmd.(*ChangeTopics); ok && trait == Repeatable {
		return several.isRepeatable()
	}
	return slices.Contains(commandTraits[commands.name(cmd)], trait)
}

// The file of each command fills these in its init. The names are on disk and between nodes, and never change.
var (
	commands, results, records = newRegistry("command"), newRegistry("result"), newRegistry("record")

	commandTraits = map[string][]Trait{}
)

func registerCommand(cmd Command, name string, traits ...Trait) {
	commands.add(cmd, name)
	commandTraits[name] = traits
}

// registerResult names a type that Decision.Result may have.
func registerResult(result any, name string) { results.add(result, name) }

// registerRecord names a record. A new one needs a new format level; see level.go.
func registerRecord(r Record, name string) { records.add(r, name) }

// registry maps stable names to types, both ways.
type registry struct {
	what   string
	byName map[string]reflect.Type
	byType map[reflect.Type]string
}

func newRegistry(what string) registry {
	return registry{what: what, byName: map[string]reflect.Type{}, byType: map[reflect.Type]string{}}
}

func (r registry) add(v any, name string) {
	t := reflect.TypeOf(v).Elem()
	if r.byName[name] != nil || r.byType[t] != "" {
		panic(fmt.Sprintf("metadata: %s %q (%T) is registered twice", r.what, name, v))
	}
	r.byName[name], r.byType[t] = t, name
}

func (r registry) encode(v any) (typed, error) {
	name, ok := r.byType[reflect.TypeOf(v).Elem()]
	if !ok {
		return typed{}, fmt.Errorf("encode %s: type %T has no name", r.what, v)
	}
	data, err := json.Marshal(v)
	return typed{Type: name, Data: data}, err
}

// name is the stable name of a value's type.
func (r registry) name(v any) string { return r.byType[reflect.TypeOf(v).Elem()] }

func (r registry) decode(t typed) (any, error) {
	typ, ok := r.byName[t.Type]
	if !ok {
		return nil, fmt.Errorf("decode %s: type %q is not known to this build", r.what, t.Type)
	}
	v := reflect.New(typ)
	if err := json.Unmarshal(t.Data, v.Interface()); err != nil {
		return nil, fmt.Errorf("decode %s %s: %w", r.what, t.Type, err)
	}
	return v.Interface(), nil
}
