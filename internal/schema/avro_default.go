package schema

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
)

// javaDefault returns the default of a field as Java parses it, for which a string may stand for a number.
func (f avroField) javaDefault() any {
	if text, ok := f.fallback.(string); ok && (f.of.kind == avroFloat || f.of.kind == avroDouble) {
		if n, err := strconv.ParseFloat(text, 64); err == nil && !math.IsNaN(n) && !math.IsInf(n, 0) {
			return json.Number(strconv.FormatFloat(n, 'e', -1, 64))
		}
	}
	return f.fallback
}

// isNotFinite reports a default that JSON has no number for.
func (f avroField) isNotFinite() bool {
	text, _ := f.fallback.(string)
	return (f.of.kind == avroFloat || f.of.kind == avroDouble) &&
		(text == "NaN" || strings.TrimLeft(text, "+-") == "Infinity")
}

// avroDefaults judges defaults as Java does, which has two standards. Its reader accepts many invalid defaults, such as
// null for an array. But it validates the defaults of a writer to which it applies aliases.
type avroDefaults struct {
	isStrict bool
	spend    func(steps int) bool
}

func (d avroDefaults) ofField(f avroField, depth int) bool {
	return f.hasDefault && (f.isNotFinite() || d.fits(f.of, f.javaDefault(), depth))
}

func (d avroDefaults) fits(t *avroType, value any, depth int) bool {
	if !d.spend(1) || depth > DepthMax {
		return false
	}
	members, isObject := value.(object)
	items, isArray := value.([]any)
	switch t.kind {
	case avroUnion:
		for _, branch := range t.branches {
			fits := d.fits(branch, value, depth+1)
			// The reader settles on the first branch that is not a scalar of another kind.
			if fits || !d.isStrict && branch.kind > avroString && branch.kind != avroFixed {
				return fits
			}
		}
		return false
	case avroRecord:
		return (isObject || !d.isStrict) && !slices.ContainsFunc(t.fields, func(f avroField) bool {
			if given, ok := members.lookup(f.name); ok {
				return !d.fits(f.of, given, depth+1)
			}
			return !d.spend(len(members)/16) || !d.ofField(f, depth+1)
		})
	case avroArray, avroMap:
		if d.isStrict && isArray != (t.kind == avroArray) || d.isStrict && isObject != (t.kind == avroMap) ||
			t.kind == avroMap && len(items) > 0 {
			return false
		}
		misfits := func(item any) bool { return !d.fits(t.element, item, depth+1) }
		return !slices.ContainsFunc(items, misfits) &&
			!slices.ContainsFunc(members, func(m member) bool { return misfits(m.value) })
	}
	return d.fitsScalar(t, value)
}

func (d avroDefaults) fitsScalar(t *avroType, value any) bool {
	number, isNumber := value.(json.Number)
	text, isText := value.(string)
	switch t.kind {
	case avroNull:
		return value == nil
	case avroBoolean:
		return value == true || value == false
	case avroInt, avroLong:
		n, err := number.Int64()
		return isNumber && (!d.isStrict || err == nil && (t.kind == avroLong || n == int64(int32(n))))
	case avroFloat, avroDouble:
		return isNumber
	case avroEnum:
		_, isSymbol := t.index[text]
		return isText && (isSymbol || d.isStrict)
	}
	return isText
}
