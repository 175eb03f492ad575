package verb

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/app"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

type protocolInputs struct {
	App    string        `json:"app" doc:"name of the program; default: the only one"`
	Copy   string        `json:"copy" doc:"the copy to hit, such as \"copy 1\"; default: the first that makes the request"`
	Within time.Duration `json:"within" default:"40s" doc:"how long to wait for the request that the fault applies to"`
}

type protocolOutputs struct {
	Hit     bool   `json:"hit" doc:"the fault was injected"`
	Applies bool   `json:"applies" doc:"false if the program does not use what the fault needs, such as transactions"`
	Copy    string `json:"copy" doc:"the copy that it hit"`
	Detail  string `json:"detail" doc:"what it hit, or why it hit nothing"`
}

type injectInputs struct {
	Fault  string        `json:"fault" required:"true" doc:"its name, as in docs/reference/faults.md"`
	App    string        `json:"app" doc:"name of the program; default: the only one"`
	Copy   string        `json:"copy" doc:"the copy to hit, such as \"copy 1\"; default: the first that makes the request"`
	Within time.Duration `json:"within" default:"40s" doc:"how long to wait for the request that the fault applies to"`
}

func init() {
	for _, kind := range intercept.Kinds() {
		row, _ := intercept.Lookup(kind) // Kinds are rows.
		define(meta{
			name: "protocol." + strings.ReplaceAll(string(kind), "-", "_"),
			doc:  strings.ToUpper(row.Doc[:1]) + row.Doc[1:] + ".",
			note: "{detail}", risk: spec.Disruptive, command: "ister test --faults " + string(kind) + " <...>",
			done: hitProgram,
		}, func(ctx context.Context, env *ClusterEnv, in protocolInputs) (protocolOutputs, error) {
			return injectProtocolFault(ctx, env, injectInputs{string(kind), in.App, in.Copy, in.Within})
		}, nil)
	}
	define(meta{
		name: "protocol.inject", doc: "Inject any fault of Kafka's protocol, PostgreSQL or HTTP, by its name.",
		note: "{detail}", risk: spec.Disruptive, command: "ister test --faults {fault} <...>",
		done: hitProgram,
	}, injectProtocolFault, nil)
}

func injectProtocolFault(ctx context.Context, env *ClusterEnv, in injectInputs) (protocolOutputs, error) {
	kind := intercept.Kind(in.Fault)
	if _, known := app.Lookup(kind); !known {
		return protocolOutputs{}, fmt.Errorf("unknown fault %q; `ister test --list-faults` lists the faults", in.Fault)
	}
	a, err := appNamed(env, in.App)
	if err != nil {
		return protocolOutputs{}, err
	}
	o, err := a.Inject(ctx, intercept.Fault{Kind: kind, Copy: in.Copy, Within: in.Within})
	return protocolOutputs{Hit: o.Hit, Applies: !o.Inapplicable, Copy: o.Copy, Detail: o.Detail}, err
}
