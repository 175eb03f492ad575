package same

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Relation is what two runs must have in common.
type Relation string

// The relations.
const (
	// Multiset: the same results, each as often.
	Multiset Relation = "multiset"
	// Set: the same results, each at least once.
	Set Relation = "set"
	// LastValue: the same last result for each key, as in a compacted topic.
	LastValue Relation = "last-value"
)

// Comparison is how the results of one output are compared.
type Comparison struct {
	relation Relation
	mask     names // fields that are left out
	identity names // under LastValue, the fields that tell one entity from another
	ignored  names // those of the mask that the user has named
	// isCounted: under Set, a result must be there as often as in the reference, or more often.
	isCounted bool
}

// Unsteady lists the fields that are left out since they differ by themselves.
func (c Comparison) Unsteady() []string {
	return slices.DeleteFunc(c.mask.sorted(), func(name string) bool { return c.ignored[name] })
}

// String says so in a few words.
func (c Comparison) String() string {
	words := "as a " + string(c.relation)
	if c.relation == LastValue {
		words = "by the last value for each " + cmp.Or(strings.Join(c.identity.sorted(), ", "), "output")
	}
	if len(c.mask) > 0 {
		words += ", without " + strings.Join(c.mask.sorted(), ", ")
	}
	return words
}

// reduce returns the rows that count, in their order.
func (c Comparison) reduce(rows []row) []row {
	if c.relation != LastValue {
		return rows
	}
	latest := map[string]map[string]row{} // by key and identity
	for _, r := range rows {
		key := ""
		if c.identity[keyField] {
			key = r.fields[keyField]
		}
		if r.deleted {
			delete(latest, key)
			continue
		}
		if latest[key] == nil {
			latest[key] = map[string]row{}
		}
		latest[key][r.text(func(name string) bool { return c.identity[name] })] = r
	}
	var kept []row
	for _, entities := range latest {
		for _, r := range entities {
			kept = append(kept, r)
		}
	}
	slices.SortFunc(kept, func(a, b row) int { return a.index - b.index })
	return kept
}

// surplus returns the rows of a that b lacks.
func (c Comparison) surplus(a, b []row) []row {
	counts := map[string]int{}
	for _, r := range b {
		counts[r.without(c.mask)]++
	}
	var found []row
	for _, r := range a {
		text := r.without(c.mask)
		switch {
		case counts[text] == 0:
			found = append(found, r)
			if c.relation == Set {
				counts[text] = 1
			}
		case c.relation != Set:
			counts[text]--
		}
	}
	return found
}

func (c Comparison) agree(a, b []row) bool {
	a, b = c.reduce(a), c.reduce(b)
	return len(c.surplus(a, b)) == 0 && len(c.surplus(b, a)) == 0
}

// Difference is one result in which a run differs from its reference.
type Difference struct {
	// Got and Want are indexes into the records of the run and of the reference, or -1 where that has no such result.
	Got, Want int
	// Repeats: the reference has the same result, but less often.
	Repeats bool
	// Fields says how the two differ, where there are both: "count is 41 instead of 43".
	Fields string
}

// Differences lists them: first those that have a result of the run, in its order.
func (c Comparison) Differences(run, reference []Record) []Difference {
	got, want := c.reduce(rowsOf(run)), c.reduce(rowsOf(reference))
	missing := map[string][]row{} // by key
	counting := c
	if c.isCounted {
		counting.relation = Multiset
	}
	for _, r := range counting.surplus(want, got) {
		missing[c.keyOf(r)] = append(missing[c.keyOf(r)], r)
	}
	wanted := names{}
	for _, r := range want {
		wanted[r.without(c.mask)] = true
	}
	var found, lacking []Difference
	for _, r := range c.surplus(got, want) {
		d, key := Difference{Got: r.index, Want: -1, Repeats: wanted[r.without(c.mask)]}, c.keyOf(r)
		if i, fields := c.nearest(r, missing[key]); i >= 0 && !d.Repeats {
			d.Want, d.Fields = missing[key][i].index, fields
			missing[key] = slices.Delete(missing[key], i, i+1)
		}
		found = append(found, d)
	}
	for _, rows := range missing {
		for _, r := range rows {
			lacking = append(lacking, Difference{Got: -1, Want: r.index})
		}
	}
	slices.SortFunc(lacking, func(a, b Difference) int { return a.Want - b.Want })
	return append(found, lacking...)
}

func (c Comparison) keyOf(r row) string {
	return r.text(func(name string) bool { return name == keyField && !c.mask[name] })
}

// nearest finds among the first candidates the row that differs from r in the fewest fields, and not in all of them.
func (c Comparison) nearest(r row, candidates []row) (best int, fields string) {
	const candidatesMax = 32
	best = -1
	var fewest []string
	for i, other := range candidates[:min(len(candidates), candidatesMax)] {
		var differing []string
		equal := 0
		for _, name := range fieldsOf([]row{r, other}) {
			if a, b := r.fields[name], other.fields[name]; !c.mask[name] && a == b {
				equal++
			} else if !c.mask[name] {
				differing = append(differing, fmt.Sprintf("%s is %s instead of %s", name, cmp.Or(a, "missing"), cmp.Or(b, "missing")))
			}
		}
		if (equal > 0 || len(differing) == 1) && (best < 0 || len(differing) < len(fewest)) {
			best, fewest = i, differing
		}
	}
	return best, strings.Join(fewest, ", ")
}
