package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

func (s *jsonSchema) validate(body []byte) error {
	if err := checkJSON(body); err != nil {
		return err
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(body))
	if err != nil {
		return err
	}
	cost := jsonCost{anchors: s.anchors, steps: 4*SubschemasMax + 16*len(body)}
	cost.visit(s.root, value, 0)
	if cost.steps < 0 {
		return errSteps
	}
	return firstCause(s.root.Validate(value))
}

func (s *jsonSchema) decode(body []byte) ([]byte, error) { return s.encode(nil, body, "") }

func (s *jsonSchema) encode(dst, text []byte, _ string) ([]byte, error) {
	if err := s.validate(text); err != nil {
		return nil, err
	}
	out := bytes.NewBuffer(dst)
	err := json.Compact(out, text)
	return out.Bytes(), err
}

// firstCause reduces the library's tree of errors to the one that lies deepest in the value.
func firstCause(err error) error {
	cause, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok {
		return err
	}
	return fmt.Errorf("%.500s", strings.ReplaceAll(deepestCause(cause).Error(), jsonBase, ""))
}

func deepestCause(err *jsonschema.ValidationError) *jsonschema.ValidationError {
	deepest := err
	for i, cause := range err.Causes {
		cause = deepestCause(cause)
		// Properties are validated in random order, so their names break ties between causes of the same depth.
		if more := len(cause.InstanceLocation) - len(deepest.InstanceLocation); i == 0 || more > 0 ||
			more == 0 && slices.Compare(cause.InstanceLocation, deepest.InstanceLocation) < 0 {
			deepest = cause
		}
	}
	return deepest
}

// jsonCost counts the steps of a validation beforehand. The library cannot be interrupted, and a few lines of allOf
// and $ref make its work exponential. The count is an upper bound: it takes every branch that the type allows.
type jsonCost struct {
	anchors []*jsonschema.Schema
	steps   int // that are left
}

// costDepthMax bounds how many subschemas apply inside each other, which ends cycles of $ref.
const costDepthMax = 8 * DepthMax

func (c *jsonCost) visit(s *jsonschema.Schema, value any, depth int) {
	if s == nil || c.steps < 0 {
		return
	}
	c.steps--
	if depth > costDepthMax {
		c.steps = -1
	}
	depth++
	if s.Enum != nil {
		c.steps -= len(s.Enum.Values) / 64
	}
	switch v := value.(type) {
	case map[string]any:
		if !allows(s, "object") {
			return
		}
		c.object(s, v, depth)
	case []any:
		if !allows(s, "array") {
			return
		}
		c.array(s, v, depth)
	case string:
		c.steps -= len(v)/64 + matchCost(s.Pattern, v)
	}
	for _, next := range [...]*jsonschema.Schema{s.Ref, s.Not, s.If, s.Then, s.Else} {
		c.visit(next, value, depth)
	}
	for _, list := range [...][]*jsonschema.Schema{s.AllOf, s.AnyOf, s.OneOf} {
		for _, next := range list {
			c.visit(next, value, depth)
		}
	}
	if s.RecursiveRef != nil {
		c.dynamic(s.RecursiveRef, value, depth)
	}
	if s.DynamicRef != nil {
		c.dynamic(s.DynamicRef.Ref, value, depth)
	}
}

func allows(s *jsonschema.Schema, name string) bool {
	var wanted jsonschema.Types
	wanted.Add(name)
	return s.Types == nil || s.Types.IsEmpty() || *s.Types&wanted != 0
}

func matchCost(r jsonschema.Regexp, s string) int {
	p, _ := r.(pattern)
	return len(s) * p.instructions / 1024
}

// dynamic visits all that a dynamic reference can lead to.
func (c *jsonCost) dynamic(target *jsonschema.Schema, value any, depth int) {
	c.visit(target, value, depth)
	c.steps -= len(c.anchors) / 64
	for _, anchor := range c.anchors {
		if anchor != target && (target.RecursiveAnchor && anchor.RecursiveAnchor ||
			target.DynamicAnchor != "" && anchor.DynamicAnchor == target.DynamicAnchor) {
			c.visit(anchor, value, depth)
		}
	}
}

func (c *jsonCost) object(s *jsonschema.Schema, members map[string]any, depth int) {
	c.steps -= (len(members) + len(s.Required) + len(s.Dependencies) + len(s.DependentRequired) +
		len(s.DependentSchemas)) / 8
	additional, _ := s.AdditionalProperties.(*jsonschema.Schema)
	for name, value := range members {
		if c.steps < 0 {
			return
		}
		if property := s.Properties[name]; property != nil {
			c.visit(property, value, depth)
		} else {
			c.visit(additional, value, depth)
			c.visit(s.UnevaluatedProperties, value, depth)
		}
		for p, property := range s.PatternProperties {
			if c.steps -= 1 + matchCost(p, name); c.steps >= 0 && p.MatchString(name) {
				c.visit(property, value, depth)
			}
		}
		if s.PropertyNames != nil {
			c.visit(s.PropertyNames, name, depth)
		}
		dependent, _ := s.Dependencies[name].(*jsonschema.Schema)
		c.visit(dependent, members, depth)
		c.visit(s.DependentSchemas[name], members, depth)
	}
}

func (c *jsonCost) array(s *jsonschema.Schema, items []any, depth int) {
	c.steps -= len(items) / 8
	tuple, model := itemsOfArray(s)
	for i := 0; i < len(items) && c.steps >= 0; i++ {
		if i < len(tuple) {
			c.visit(tuple[i], items[i], depth)
		} else {
			c.visit(model.rest, items[i], depth)
			c.visit(s.UnevaluatedItems, items[i], depth)
		}
		c.visit(s.Contains, items[i], depth)
	}
}
