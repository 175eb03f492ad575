package verb

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

var expression = regexp.MustCompile(`\$\{[^}]*\}`)

// writtenAdmin is the command of an admin step as far as the file tells it. isExact: it has no expression.
func writtenAdmin(step *spec.Step) (line adminLine, isExact bool, err error) {
	words := xslices.Map(step.With["command"].Items(), func(t *spec.Template) string {
		if value, isConstant := t.Constant(); isConstant {
			return spec.Format(value)
		}
		return expression.ReplaceAllLiteralString(t.String(), unknownValue)
	})
	line, err = parseAdmin(words)
	return line, !strings.Contains(strings.Join(words, " "), unknownValue), err
}

// RiskOf is the risk of a step. That of admin depends on its command.
func RiskOf(step *spec.Step) spec.Risk {
	if step.Use != adminVerb {
		return step.Verb.Risk
	}
	line, _, err := writtenAdmin(step)
	if err != nil {
		return spec.Destructive
	}
	return line.risk()
}

// RiskOf lets the parser give each step the risk that its inputs have.
func (Registry) RiskOf(step *spec.Step) spec.Risk { return RiskOf(step) }

// NeedsOf lists what a setup must be able to do for a step: what its verb needs, and what its inputs ask for.
func NeedsOf(step *spec.Step) []setups.Ability {
	v, ok := Lookup(step.Use)
	if !ok {
		return nil
	}
	needs := slices.Clone(v.Needs)
	need := func(ability setups.Ability, isNeeded bool) {
		if isNeeded && !slices.Contains(needs, ability) {
			needs = append(needs, ability)
		}
	}
	need(setups.AbilityAdminister, step.Use == adminVerb && RiskOf(step) != spec.ReadOnly)
	need(setups.AbilityRacks, step.With["rack"] != nil || step.With["racks"] != nil)
	if takesSettings(step) {
		names := slices.Collect(maps.Keys(step.With["settings"].Entries()))
		need(setups.AbilitySettings, true)
		need(setups.AbilityFlags, slices.ContainsFunc(names, isFlag))
	}
	return needs
}

func takesSettings(step *spec.Step) bool {
	return step.With["settings"] != nil && isAmong([]string{clusterStarter, "broker."}, step.Use)
}

// refuse reports a mistake in an input.
func (o *order) refuse(step *spec.Step, at *spec.Template, err error) {
	if bad, ok := errors.AsType[*badInput](err); ok {
		o.problem(step, at, spec.RuleValue, bad.message, bad.hint)
	} else if err != nil {
		o.problem(step, at, spec.RuleValue, err.Error(), "")
	}
}

// checkInputs judges settings, topic configs and admin commands.
func (o *order) checkInputs(step *spec.Step) {
	v, _ := Lookup(step.Use)
	if input := v.nodeInput(); input != "" {
		hasBroker, hasNode := step.With["broker"] != nil, step.With[input] != nil
		if hasBroker && hasNode || !hasBroker && !hasNode && input == "node_id" {
			o.problem(step, nil, spec.RuleValue, step.Use+" needs either broker or "+input, "")
		}
	}
	if step.Use == adminVerb {
		o.checkAdmin(step)
	}
	if step.Use == FollowVerb {
		o.checkFollow(step)
	}
	if takesSettings(step) {
		o.checkEntries(step, step.With["settings"], func(name, value string) error {
			if step.Use == "broker.start" && !isFlag(name) {
				return errNoMemberYet
			}
			return CheckSetting(name, value)
		})
	}
	if step.Use == "load.start" {
		o.checkPerTopic(step)
		o.checkEntries(step, step.With["settings"], func(name, value string) error {
			_, err := load.ParseSetting(name, value)
			return err
		})
	}
	if step.Use == ObjectiveVerb {
		o.checkObjective(step)
	}
	if step.Use == "topic.create" {
		o.checkEntries(step, step.With["config"], topicSettings().check)
	}
}

// mayBeForeign reports a step whose settings need not be Ister's: they are Apache Kafka's, or meant to be refused.
func (o *order) mayBeForeign(step *spec.Step) bool {
	return slices.Equal(o.scenario.Setups, []string{"kafka"}) || len(step.Refused) > 0
}

func (o *order) checkEntries(step *spec.Step, mapping *spec.Template, check func(name, value string) error) {
	if o.mayBeForeign(step) {
		return
	}
	entries := mapping.Entries()
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		value, _ := entries[name].Constant()
		text, _ := value.(string)
		o.refuse(step, entries[name], check(name, text))
	}
}

func (o *order) checkAdmin(step *spec.Step) {
	at := step.With["command"]
	line, isExact, err := writtenAdmin(step)
	if at == nil || errors.Is(err, errCommandUnknown) {
		return
	}
	var words []string
	if err == nil {
		words, err = line.withBrokers(func(r role, _ bool) (string, error) {
			o.checkRole(step, at, r)
			return "1", nil
		})
	}
	if err == nil && isExact && len(step.Refused) == 0 {
		err = line.checkUsage(words)
	}
	if err == nil && step.Until != nil && line.risk() != spec.ReadOnly {
		err = errRepeatsChange
	}
	if err != nil || o.mayBeForeign(step) {
		o.refuse(step, at, err)
		return
	}
	pairs, page := line.values("config"), topicSettings()
	if line.path == "config set" {
		pairs, page = line.arguments(), brokerSettings()
	} else if !strings.HasPrefix(line.path, "topics ") {
		return
	}
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		if strings.Contains(value, unknownValue) {
			value = ""
		}
		if !strings.Contains(name, unknownValue) {
			o.refuse(step, at, page.check(name, value))
		}
	}
}
