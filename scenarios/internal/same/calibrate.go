package same

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Wish is what is known of an output before its runs are compared.
type Wish struct {
	// Relation is the strictest that may be used. A weaker one, LastValue, is taken where that compares more fields.
	Relation Relation
	// IsFixed forbids that.
	IsFixed bool
	// Ignore lists fields that are never compared, with all that is within them.
	Ignore []string
}

// Calibrate finds the comparison that leaves out the fewest fields, and by which two runs without faults agree.
func Calibrate(first, second []Record, wish Wish) (Comparison, error) {
	a, b := rowsOf(first), rowsOf(second)
	all, ignored := fieldsOf(a, b), names{}
	for _, name := range all {
		within := func(parent string) bool { return name == parent || strings.HasPrefix(name, parent+".") }
		if slices.ContainsFunc(wish.Ignore, within) {
			ignored[name] = true
		}
	}
	// A stream of updates has the same keys and windows in every run, while the values in between depend on timing.
	asSet, _ := Comparison{relation: Set}.masked(a, b, ignored)
	stable := names{}.with(slices.DeleteFunc(slices.Clone(all), func(name string) bool { return asSet.mask[name] })...)
	var candidates []Comparison
	if wish.Relation != LastValue {
		candidates = append(candidates, Comparison{relation: wish.Relation})
	}
	if wish.Relation == LastValue || !wish.IsFixed {
		if len(asSet.mask) > len(ignored) {
			candidates = append(candidates, Comparison{relation: LastValue, identity: stable})
		}
		if slices.Contains(all, keyField) || wish.Relation == LastValue {
			candidates = append(candidates, Comparison{relation: LastValue, identity: names{keyField: true}})
		}
	}
	var best *Comparison
	for _, candidate := range candidates {
		if c, agrees := candidate.masked(a, b, ignored); agrees && (best == nil || len(c.mask) < len(best.mask)) {
			best = &c
		}
	}
	switch {
	case best == nil:
		return Comparison{}, fmt.Errorf("two runs without faults have %d and %d results, which agree in no way", len(a), len(b))
	case len(all) > 0 && len(best.mask) == len(all):
		return Comparison{}, errors.New("two runs without faults differ in every field: " + strings.Join(all, ", "))
	}
	best.ignored = ignored
	best.isCounted = best.relation == Set && Comparison{relation: Multiset, mask: best.mask}.agree(a, b)
	return *best, nil
}

// masked leaves out the fields in which two runs differ, and reports whether they agree then.
func (c Comparison) masked(a, b []row, ignored names) (Comparison, bool) {
	c.mask = ignored.with()
	keptA, keptB := c.reduce(a), c.reduce(b)
	distinct := map[string]int{}
	for _, name := range fieldsOf(keptA, keptB) {
		inA := valuesOf(keptA, name)
		if distinct[name] = len(inA); !maps.Equal(inA, valuesOf(keptB, name)) {
			c.mask[name] = true
		}
	}
	if c.agree(a, b) {
		return c, true
	}
	// A serial number has the same values in every run, but in other rows. So has the id that it is paired with, which
	// is why a field called id goes first: in a table that is the serial number.
	suspects := slices.Sorted(maps.Keys(distinct))
	slices.SortStableFunc(suspects, func(x, y string) int { return suspicion(y, distinct) - suspicion(x, distinct) })
	for _, name := range suspects {
		wider := c
		if wider.mask = c.mask.with(name); wider.agree(a, b) {
			return wider, true
		}
	}
	return c, false
}

func suspicion(name string, distinct map[string]int) int {
	switch name {
	case keyField:
		return 0
	case "id":
		return 2*distinct[name] + 1
	}
	return 2 * distinct[name]
}

func valuesOf(rows []row, field string) names {
	values := names{}
	for _, r := range rows {
		if value, ok := r.fields[field]; ok {
			values[value] = true
		}
	}
	return values
}
