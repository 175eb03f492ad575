package verb

import (
	"context"
	"strings"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/intercept"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

type protocolInputs struct {
	App    string        `json:"app" doc:"name of the program; default: the only one"`
	Copy   string        `json:"copy" doc:"the copy to hit, such as \"copy 1\"; default: the first to reach the moment"`
	Within time.Duration `json:"within" default:"40s" doc:"how long to wait for the moment"`
}

type protocolOutputs struct {
	Hit     bool   `json:"hit" doc:"the moment came, and the fault struck"`
	Applies bool   `json:"applies" doc:"false if the program does no such thing, such as transactions"`
	Copy    string `json:"copy" doc:"the copy that it hit"`
	Detail  string `json:"detail" doc:"what it hit, or why it hit nothing"`
}

// protocolFaults has the documentation of each kind of fault.
var protocolFaults = map[intercept.Kind]string{
	intercept.LoseProduceResponse: "Break the connection after a broker has appended a produce request.",
	intercept.FailProduce:         "Fail a produce request retriably, and let later requests in flight through.",
	intercept.RejectProduce:       "Fail a copy's produce requests for a moment, with an error that is not retriable.",
	intercept.LoseCommitResponse:  "Break the connection after an offset commit or a transaction has taken effect.",
	intercept.FailCommit:          "Fail an offset commit, or the commit of a transaction, retriably.",
	intercept.Expel:               "End the session of a member that has records which it has not committed.",
	intercept.Rebalance:           "Have an extra member join and leave the group between a poll and its commit.",
	intercept.KillBeforeCommit:    "Kill a copy between its output and its commit.",
	intercept.KillAfterCommit: "Hold a copy's output back, and kill the copy after its next commit, " +
		"or without one.",
	intercept.KillAfterProduce: "Kill a copy after a broker has appended its produce request.",
	intercept.FreezeBeforeCommit: "Freeze a copy between its output and its commit, expel it, " +
		"and thaw it as a zombie.",
	intercept.TimeOutTransaction: "Time a transaction out just before its commit.",
}

func init() {
	for _, kind := range intercept.Kinds() {
		define(meta{
			name: "protocol." + strings.ReplaceAll(string(kind), "-", "_"), doc: protocolFaults[kind],
			note: "{detail}", risk: spec.Disruptive, command: "ister test --faults " + string(kind) + " <...>",
		}, func(ctx context.Context, env *Env, in protocolInputs) (protocolOutputs, error) {
			a, err := appNamed(env, in.App)
			if err != nil {
				return protocolOutputs{}, err
			}
			o, err := a.Inject(ctx, intercept.Fault{Kind: kind, Copy: in.Copy, Within: in.Within})
			return protocolOutputs{Hit: o.Hit, Applies: !o.Inapplicable, Copy: o.Copy, Detail: o.Detail}, err
		}, nil)
	}
}
