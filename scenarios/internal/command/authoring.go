package command

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// Shipped lists the shipped scenarios, without a search of the repository.
func Shipped() ([]Listed, error) {
	all, err := knownShipped(catalog.Names())
	return listedAll(all), err
}

// OwnDir is the directory in which new scenarios of the repository are saved.
func OwnDir() string {
	root, _ := catalog.Root()
	return filepath.Join(root, "scenarios")
}

// VerbSummary is a verb in few words, for whoever writes a scenario.
type VerbSummary struct {
	Name  string `json:"verb"`
	Doc   string `json:"doc"`
	Until bool   `json:"until,omitempty"` // a step with it may have until
	// With and Outputs have one line for each field.
	With    []string `json:"with,omitempty"`
	Outputs []string `json:"outputs,omitempty"`
}

// Verbs lists all verbs by name.
func Verbs() []VerbSummary {
	var all []VerbSummary
	for _, name := range (verb.Registry{}).Names() {
		v, _ := verb.Lookup(name)
		all = append(all, VerbSummary{name, v.Doc, v.Pollable, fieldLines(v.Inputs), fieldLines(v.Outputs)})
	}
	return all
}

func fieldLines(object spec.Type) []string {
	var lines []string
	for _, f := range object.Fields {
		kind := f.Type.String()
		if values := allowed(f); values != "" {
			kind += ": " + values
		}
		if f.Required {
			kind += "; required"
		} else if f.Default != nil && spec.Format(f.Default) != "" {
			kind += "; default " + spec.Format(f.Default)
		}
		lines = append(lines, fmt.Sprintf("%s (%s) %s", f.Name, kind, f.Doc))
	}
	return lines
}

// addressInputs are the inputs, by verb, that name a server to connect to.
var addressInputs = map[string]string{"cluster.add_node": "address", "standby.follow": "source_cluster"}

// ownAddress matches a template that is one output of a step, and ownServers are the outputs with addresses of what a
// run has started.
var (
	ownAddress = regexp.MustCompile(`^\$\{([a-z0-9_]+)\.([a-z]+)(\[[0-9]+\])?\}$`)
	ownServers = []string{"broker.start admin", "cluster.start admin", "kafka.start brokers"}
)

// Outside lists the inputs by which a scenario acts beyond its run's own cluster, as written: programs, commands and
// files, and addresses that are not those of its own brokers. The keys are STEP.INPUT.
func Outside(name string) (map[string]string, error) {
	s, err := load(name)
	if err != nil {
		return nil, err
	}
	steps := s.AllSteps()
	isOwn := func(t *spec.Template) bool {
		m := ownAddress.FindStringSubmatch(t.String())
		// In an included file, a name may stand for another step than the one with that id.
		return m != nil && slices.Equal(t.Reads(), []spec.Ref{{Step: m[1], Output: m[2]}}) &&
			slices.ContainsFunc(steps, func(from *spec.Step) bool {
				return from.ID == m[1] && slices.Contains(ownServers, from.Use+" "+m[2])
			})
	}
	outside := map[string]string{}
	for _, step := range steps {
		for _, input := range slices.Sorted(maps.Keys(step.With)) {
			field, _ := step.Verb.Inputs.Field(input)
			if t := step.With[input]; field.Shell || addressInputs[step.Use] == input && !isOwn(t) {
				outside[step.ID+"."+input] = t.Spelled()
			}
		}
	}
	return outside, nil
}
