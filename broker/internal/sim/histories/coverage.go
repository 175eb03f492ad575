package histories

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/metadata"
)

// coverage is what one history has exercised, each as its kind and its name.
type coverage map[string]bool

func (c coverage) note(kind, name string) { c[kind+" "+name] = true }

// cross notes the pairs of features that have met a topic which then agreed with the model.
func (c coverage) cross(touched map[feature]bool) {
	for i, a := range allFeatures {
		for _, b := range allFeatures[:i] {
			if touched[a] && touched[b] {
				c.note("pair", string(a+" "+b))
			}
		}
	}
}

func (c coverage) list() []string { return slices.Sorted(maps.Keys(c)) }

// Coverage counts in how many histories each thing was exercised.
type Coverage map[string]int

// Add counts what Result.Covered names.
func (c Coverage) Add(covered []string) {
	for _, what := range covered {
		c[what]++
	}
}

// String is a table of the pairs of features, and lists what no history has exercised.
func (c Coverage) String() string {
	var b strings.Builder
	b.WriteString("\nHistories in which two features met in a topic that was compared with the model afterwards:\n")
	crossed, pairs := 0, 0
	for i, a := range allFeatures {
		fmt.Fprintf(&b, "%-13s", a)
		for _, other := range allFeatures[:i] {
			n := c["pair "+string(a+" "+other)]
			crossed, pairs = crossed+min(n, 1), pairs+1
			fmt.Fprintf(&b, "%5d", n)
		}
		fmt.Fprintf(&b, "  %s\n", a)
	}
	fmt.Fprintf(&b, "%d of %d pairs were crossed.\n", crossed, pairs)
	var names, commands, settings []string
	for _, st := range steps {
		names, commands = append(names, st.name), append(commands, st.commands...)
	}
	for kind, keys := range settingKeys() {
		for _, k := range slices.DeleteFunc(keys, func(k metadata.ConfigKey) bool { return valuesOf(k) == nil }) {
			settings = append(settings, kind+" "+k.Name)
		}
	}
	c.tell(&b, "step", "taken", names)
	c.tell(&b, "command", "typed with success", append(commands, readingCommands...))
	c.tell(&b, "setting", "drawn", settings)
	return b.String()
}

// namedMax is how many things that were not exercised are named.
const namedMax = 12

func (c Coverage) tell(b *strings.Builder, kind, verb string, all []string) {
	slices.Sort(all)
	all = slices.Compact(all)
	left := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return c[kind+" "+name] > 0 })
	fmt.Fprintf(b, "%d of %d %ss were %s", len(all)-len(left), len(all), kind, verb)
	if len(left) > 0 && len(left) <= namedMax {
		fmt.Fprintf(b, ", all but: %s", strings.Join(left, "; "))
	}
	b.WriteString(".\n")
}
