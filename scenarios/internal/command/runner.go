package command

import (
	"context"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
)

// List lists the shipped scenarios, and then those of the repository around the working directory.
func List() ([]Listed, error) {
	all, _, err := allKnown(false)
	return listedAll(all), err
}

func listedAll(all []known) []Listed {
	return xslices.Map(all, func(k known) Listed { return k.Listed })
}

// Show describes a scenario.
func Show(name string) (*Shown, error) {
	s, err := load(name)
	if err != nil {
		return nil, err
	}
	return shownOf(s), nil
}

// Plan lists the steps of a run.
func Plan(name string, aspects []string) ([]PlannedStep, error) {
	s, err := load(name)
	if err != nil {
		return nil, err
	}
	return checkedPlan(s, aspects)
}

// Stop ends the run in dir, or the cluster that it kept.
func Stop(ctx context.Context, dir string) error {
	c := &common{setups: knownSetups}
	return endError(c.stop(ctx, dir, func(string) {}))
}

// Doctor looks at what runs need of this machine.
func Doctor(ctx context.Context, runsDir string) ([]setups.Finding, error) {
	c := &common{setups: knownSetups, runsDir: runsDir}
	chosen, err := c.toCheck(ctx, "", &setupFlags{})
	if err != nil {
		return nil, err
	}
	return c.examine(ctx, chosen, func(string, []setups.Finding) {}), nil
}
