package effect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/same"
)

// Run is one of the runs that SameResult compares. All get the same inputs.
type Run string

// The runs.
const (
	WithFaults Run = "with faults"
	// Burst and Paced have no faults, and get their inputs at once or one by one.
	Burst Run = "burst"
	Paced Run = "paced"
	// Gapped has no faults and lacks some inputs, which the comparison must notice.
	Gapped Run = "gapped"
	// Confirming has no faults, and is made only when WithFaults differs.
	Confirming Run = "confirming"
)

// Result is a record or a row that a run left in an output.
type Result struct {
	Position
	Run     Run       `json:"run"`
	Target  int       `json:"target,omitempty"`
	Table   string    `json:"table,omitempty"` // where a target has several
	Key     string    `json:"key,omitempty"`
	Value   string    `json:"value,omitempty"`
	Deleted bool      `json:"deleted,omitempty"`
	At      time.Time `json:"at,omitzero"` // when the runner first saw it
}

// Comparing is what SameResult needs beside the results.
type Comparing struct {
	Runs []Run `json:"runs"` // that were made
	// Relation is the one that the user asked for, or "".
	Relation same.Relation `json:"relation,omitempty"`
	Ignore   []string      `json:"ignore,omitempty"`
}

// unit is what is compared by itself: a target, or one of its tables.
type unit struct {
	target int
	table  string
}

func (j *judge) units() (all []unit) {
	for _, r := range j.Results {
		if u := (unit{r.Target, r.Table}); !slices.Contains(all, u) {
			all = append(all, u)
		}
	}
	slices.SortFunc(all, func(a, b unit) int { return cmp.Or(a.target-b.target, strings.Compare(a.table, b.table)) })
	return all
}

// results is what a run left in an output.
func (j *judge) results(run Run, u unit) (results []*Result, records []same.Record) {
	for i := range j.Results {
		if r := &j.Results[i]; r.Run == run && r.Target == u.target && r.Table == u.table {
			results, records = append(results, r), append(records, same.Record{Key: r.Key, Value: r.Value, Deleted: r.Deleted})
		}
	}
	return results, records
}

// wish lets a record be repeated unless the program has transactions. A row that is there twice is another result.
func (j *judge) wish(results []*Result) same.Wish {
	w := same.Wish{Relation: same.Set, Ignore: j.Comparing.Ignore}
	switch {
	case j.Comparing.Relation != "":
		w.Relation, w.IsFixed = j.Comparing.Relation, true
	case len(results) > 0 && results[0].Topic == "":
		w.Relation, w.IsFixed = same.Multiset, true
	case j.Traits.Transactional:
		w.Relation = same.Multiset
	}
	return w
}

// compare judges every output against the runs without faults.
func (j *judge) compare() {
	lacks := func(run Run) bool { return !slices.Contains(j.Comparing.Runs, run) }
	if j.Comparing == nil || slices.ContainsFunc([]Run{Burst, Paced, Gapped}, lacks) {
		j.doubt("the runs without faults were not made")
		return
	}
	noticed := false
	for _, target := range j.units() {
		name := j.Targets[target.target]
		if target.table != "" {
			name = "table " + quote(target.table)
		}
		results, got := j.results(WithFaults, target)
		reference, want := j.results(Paced, target)
		_, burst := j.results(Burst, target)
		j.v.Outputs += len(got)
		c, err := same.Calibrate(burst, want, j.wish(slices.Concat(reference, results)))
		if err != nil {
			j.doubt("the program's results in %s are not repeatable: %s. Its windows must go by the records' timestamps, "+
				"and a table that it joins must be given with --table", name, quoteLong(err.Error()))
			continue
		}
		j.v.Compared = append(j.v.Compared, fmt.Sprintf("%s %s", name, quoteLong(c.String())))
		_, gapped := j.results(Gapped, target)
		if len(c.Differences(gapped, want)) > 0 {
			noticed = true
		} else if fields := c.Unsteady(); len(fields) > 0 {
			j.doubt("in %s, %s differs without faults too, and a loss would not be noticed in the rest. If that field is "+
				"meant to differ, pass --ignore with its name", name, quoteLong(strings.Join(fields, ", ")))
		}
		differences := c.Differences(got, want)
		if len(differences) == 0 {
			continue
		}
		_, again := j.results(Confirming, target)
		if !lacks(Confirming) && len(c.Differences(again, want)) > 0 {
			j.doubt("%s differs under faults, but so it does in another run without faults: the program is not "+
				"deterministic. Leave out fields that may differ with --ignore", name)
			continue
		}
		for _, d := range differences {
			j.differs(name, d, results, reference)
		}
	}
	if !noticed {
		j.doubt("a run that lacked some inputs had the same result (compared: %s), so a loss would not be noticed. "+
			"Give an output that depends on every input", orNothing(strings.Join(j.v.Compared, "; ")))
	}
}

func orNothing(s string) string {
	if s == "" {
		return "nothing"
	}
	return s
}

func (j *judge) differs(output string, d same.Difference, results, reference []*Result) {
	x := Violation{Kind: Differs, input: none, output: none}
	if d.Got < 0 {
		want := reference[d.Want]
		x.Kind, x.ID = Lost, want.Key
		x.Message = fmt.Sprintf("%s lacks %s, which the runs without faults have", output, want.describe())
		if len(j.found[Lost]) == 0 {
			x.At = dueAt(results, reference, d.Want)
			x.Fault = j.lastFaultBefore(x.At)
		} else {
			x.Fault = j.found[Lost][0].Fault
		}
		j.report(x)
		return
	}
	got := results[d.Got]
	x.ID, x.At = got.Key, got.At
	switch {
	case d.Repeats:
		x.Kind, x.Message = Duplicated, fmt.Sprintf("%s has %s more often than without faults", output, got.describe())
	case d.Want < 0:
		x.Message = fmt.Sprintf("%s has %s, which no run without faults has", output, got.describe())
	default:
		x.Message = fmt.Sprintf("%s has %s: %s", output, got.describe(), quoteLong(d.Fields))
	}
	x.Message += " (" + got.String() + ")"
	// A wrong state shows in every later result, so the first difference alone points to a fault.
	if earlier := j.found[x.Kind]; len(earlier) > 0 {
		x.Fault = earlier[0].Fault
	} else {
		x.Fault = j.lastFaultBefore(x.At)
	}
	j.report(x)
}

// dueAt guesses when a result of the reference should have come: with that which has its place among those of its key.
func dueAt(results, reference []*Result, missing int) (at time.Time) {
	key, place := reference[missing].Key, 0
	for _, r := range reference[:missing] {
		if r.Key == key {
			place++
		}
	}
	for _, r := range results {
		if r.Key == key && place >= 0 {
			at, place = r.At, place-1
		}
	}
	return at
}

func (r *Result) describe() string {
	what := quoteLong(r.Value)
	if r.Deleted {
		what = "a tombstone"
	}
	if r.Key != "" {
		what += " for key " + quote(r.Key)
	}
	return what
}
