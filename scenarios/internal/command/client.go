package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/driver"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// clientParam is the parameter of a scenario that --client sets, and the input of load.start that it is meant for.
const clientParam = "client"

// setClient puts the value of --client among the parameters. It refuses one that the run would not use, since a pass
// would then say nothing about that library.
func setClient(s *spec.Scenario, aspects []string, client string, params map[string]string) error {
	i := slices.IndexFunc(s.Params, func(f spec.Field) bool { return f.Name == clientParam })
	if i < 0 {
		err := fmt.Errorf("--client does not go with %s, which has no parameter client", s.ID)
		return &usageError{err, "broker-scaling has"}
	}
	if _, twice := params[clientParam]; twice {
		return &usageError{errors.New("--client and --param client are both given"), "leave one out"}
	}
	if allowed := s.Params[i].Enum; len(allowed) > 0 {
		if err := oneOf("client", client, allowed...); err != nil {
			return err
		}
	}
	if driver.LanguageOf(client) != driver.Builtin && usesClient(s, nil) && !usesClient(s, aspects) && len(s.Stages(aspects)) > 0 {
		var users []string
		for _, a := range s.Aspects {
			if usesClient(s, []string{a.ID}) {
				users = append(users, "--aspect "+a.ID)
			}
		}
		err := fmt.Errorf("--client %s has no effect on %s", client, strings.Join(aspects, " and "))
		return &usageError{err, "add " + strings.Join(users, " or ")}
	}
	params[clientParam] = client
	return nil
}

// usesClient reports that a run of these aspects starts a load whose client is the parameter.
func usesClient(s *spec.Scenario, aspects []string) bool {
	return slices.ContainsFunc(clientInputs(s, aspects), func(given *spec.Template) bool {
		return strings.Contains(given.String(), "params."+clientParam)
	})
}

// clientInputs are the values of client in the steps that start a load in a run of these aspects.
func clientInputs(s *spec.Scenario, aspects []string) (inputs []*spec.Template) {
	steps := slices.Clone(s.Setup)
	for _, stage := range s.Stages(aspects) {
		steps = append(steps, stage.Aspect.Steps...)
	}
	for _, step := range spec.Flatten(steps) {
		if given := step.With[clientParam]; step.Use == "load.start" && given != nil {
			inputs = append(inputs, given)
		}
	}
	return inputs
}

// prepareClients builds the drivers of the run's loads before it begins. A missing toolchain then shows at once, and a
// compiler neither uses up the run's deadline nor slows its brokers.
func prepareClients(ctx context.Context, s *spec.Scenario, aspects []string, params map[string]string, out io.Writer) error {
	for _, client := range clientsOf(s, aspects, params) {
		_, err := driver.Prepare(ctx, client, func(text string) { _, _ = fmt.Fprintln(out, text) })
		if err != nil && ctx.Err() != nil {
			return &exitError{code: runfile.ExitInterrupted, err: err}
		} else if err != nil {
			return environment(err)
		}
	}
	return nil
}

// clientsOf lists the clients with a driver that the loads of a run name, as far as the parameters tell. The run itself
// refuses wrong parameters, and a value that is no client.
func clientsOf(s *spec.Scenario, aspects []string, params map[string]string) (clients []string) {
	resolved, _ := s.ResolveParams(params)
	for _, given := range clientInputs(s, aspects) {
		value, _ := given.Eval(spec.Values{"params": resolved})
		client, _ := value.(string)
		if slices.Contains(driver.Languages(), driver.LanguageOf(client)) && !slices.Contains(clients, client) {
			clients = append(clients, client)
		}
	}
	return clients
}
