package verb

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/ister-mq/ister/internal/leaf/atomicfile"
	"github.com/ister-mq/ister/scenarios/internal/app"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

type appInputs struct {
	App string `json:"app" doc:"name of the program; default: the only one"`
}

type appCopyInputs struct {
	App     string `json:"app" doc:"name of the program; default: the only one"`
	Copy    int64  `json:"copy" default:"0" min:"0" doc:"number of the copy; 0: the seed chooses one that has partitions"`
	Service string `json:"service" doc:"the service that the copy belongs to; default: each in turn"`
}

type appCopyOutputs struct {
	Hit    bool   `json:"hit" doc:"it was done"`
	Copy   string `json:"copy" doc:"name of the copy"`
	Detail string `json:"detail" doc:"what was done"`
}

type appWaitOutputs struct {
	Recovered bool  `json:"recovered" doc:"it has caught up, and no violation is certain"`
	Inputs    int64 `json:"inputs" doc:"inputs so far"`
	Outputs   int64 `json:"outputs" doc:"outputs so far"`
}

type appVerifyOutputs struct {
	Inputs     int64  `json:"inputs" doc:"inputs that were written"`
	Outputs    int64  `json:"outputs" doc:"outputs that were read"`
	Lost       int64  `json:"lost" doc:"inputs whose offset was committed, and that lack an output"`
	Duplicated int64  `json:"duplicated" doc:"inputs with more outputs than the expectation allows"`
	Reordered  int64  `json:"reordered" doc:"inputs whose output was overtaken by that of a later one with the same key"`
	Unexpected int64  `json:"unexpected" doc:"outputs of aborted or filtered inputs, or of none; results that differ"`
	Violations int64  `json:"violations" doc:"the sum of those four"`
	Duplicates int64  `json:"duplicates" doc:"duplicate outputs, whether allowed or not"`
	Summary    string `json:"summary" doc:"the verdict in one line"`
	Stalled    int64  `json:"stalled" doc:"inputs that the program never finished, and did not commit either"`
	Stall      string `json:"stall" doc:"what it failed to do in time, with the end of its log"`
	Gone       int64  `json:"gone" doc:"1 if a consumer has left its group for good, which no slow machine explains; else 0"`

	StallSteps []string `json:"stall_steps" doc:"the steps of the faults before its stalls"`
	Unhindered []string `json:"unhindered" doc:"the same as stalled, but only if the run had enough CPU time meanwhile"`

	Faults       int64  `json:"faults" doc:"faults that hit"`
	Missed       int64  `json:"missed" doc:"faults that hit nothing, though they apply to the program"`
	Inapplicable int64  `json:"inapplicable" doc:"faults that cannot hit it, such as a transaction timeout without transactions"`
	Miss         string `json:"miss" doc:"why the first missed fault hit nothing, or else the first that cannot hit"`
	Doubts       int64  `json:"doubts" doc:"1 if the absence of violations proves nothing, else 0"`
	Doubt        string `json:"doubt" doc:"why"`
}

func init() {
	define(meta{
		name: "app.kill", risk: spec.Destructive, note: "{detail}", command: "kill -KILL <pid of a copy>",
		doc:  "Kill a copy of the program now, and wait until it is restarted and the program has caught up.",
		done: hitProgram,
	}, strikeApp(app.Kill), nil)
	define(meta{
		name: "app.restart", risk: spec.Disruptive, note: "{detail}", command: "kill -TERM <pid of a copy>",
		doc:  "Stop a copy with SIGTERM as a deployment does, and wait until it is restarted and the program has caught up.",
		done: hitProgram,
	}, strikeApp(app.Restart), nil)
	define(meta{
		name: "app.wait", risk: spec.ReadOnly, note: "{outputs} outputs", command: "<wait until the program has caught up>",
		doc:  "Wait until the program's group is stable, and all inputs so far and some new ones have had their effects.",
		done: outcomes{summed(isTrue("recovered", ""), "app.verify doubts", "app.verify violations", "app.verify stalled")},
	}, appWait, nil)
	define(meta{
		name: "app.verify", risk: spec.Additive, note: "{summary}", command: "<compare inputs and outputs by id>",
		doc: "Stop feeding the program, wait until it is done, and judge its outputs. If any are missing, its copies " +
			"are stopped first.",
		done: append(noViolations("summary", []string{"lost", "duplicated", "reordered", "unexpected"}),
			waited(isZero("stalled", "stall")), isZero("gone", "stall"), isZero("doubts", "doubt")),
	}, appVerify, nil)
}

func strikeApp(kind intercept.Kind) func(context.Context, *ClusterEnv, appCopyInputs) (appCopyOutputs, error) {
	return func(ctx context.Context, env *ClusterEnv, in appCopyInputs) (appCopyOutputs, error) {
		a, err := appNamed(env, in.App)
		if err != nil {
			return appCopyOutputs{}, err
		}
		f := intercept.Fault{Kind: kind, Copy: in.Service}
		if in.Copy > 0 {
			f.Copy = fmt.Sprint(cmp.Or(in.Service, "copy"), " ", in.Copy)
		}
		out, err := a.Inject(ctx, f)
		return appCopyOutputs{Hit: out.Hit, Copy: out.Copy, Detail: out.Detail}, err
	}
}

func appWait(ctx context.Context, env *ClusterEnv, in appInputs) (appWaitOutputs, error) {
	a, err := appNamed(env, in.App)
	if err != nil {
		return appWaitOutputs{}, err
	}
	err = a.Recover(ctx)
	inputs, outputs := a.Progress()
	return appWaitOutputs{Recovered: err == nil && a.Halted() == "", Inputs: int64(inputs), Outputs: int64(outputs)}, err
}

func appVerify(ctx context.Context, env *ProcessEnv, in appInputs) (appVerifyOutputs, error) {
	a, err := appNamed(env.ClusterEnv, in.App)
	if err != nil {
		return appVerifyOutputs{}, err
	}
	cutShort := env.Skip("")
	if cutShort != "" {
		env.undoFaults() // The steps that would have were skipped.
	}
	result, err := a.Verify(ctx)
	if err != nil {
		return appVerifyOutputs{}, err
	}
	all := owned[apps](env.ClusterEnv)
	all.mu.Lock()
	for _, started := range all.started {
		started.verified = started.verified || started.App == a && a.Halted() != ""
	}
	all.mu.Unlock()
	if err := writeEvidence(env.ClusterEnv, stepOf(ctx), result.Evidence); err != nil {
		return appVerifyOutputs{}, &EnvironmentError{fmt.Errorf("write the evidence: %w", err)}
	}
	return verifyOutputsOf(result, cutShort), nil
}

func writeEvidence(env *ClusterEnv, step string, evidence *effect.Evidence) error {
	path := filepath.Join(env.Dir, effect.FileName(step))
	return atomicfile.Fill(path, 0o600, func(f *os.File) error { return evidence.Encode(f) })
}

// KeepFindings writes the evidence of what is certain about the programs of a run that has ended before app.verify.
func (e *ClusterEnv) KeepFindings(ctx context.Context) {
	all := owned[apps](e)
	all.mu.Lock()
	started := slices.Clone(all.started)
	all.mu.Unlock()
	for _, a := range started {
		evidence := a.Findings(ctx)
		if evidence == nil {
			continue
		}
		if err := writeEvidence(e, effect.CutShortStep+a.Name(), evidence); err != nil {
			e.Say(fmt.Sprintf("write what was found about %s: %v", a.Name(), err))
		}
	}
}

// verifyOutputsOf sums a result up. cutShort is why steps were skipped, if any were.
func verifyOutputsOf(result *app.Result, cutShort string) appVerifyOutputs {
	v := result.Verdict
	out := appVerifyOutputs{
		Inputs: int64(v.Inputs), Outputs: int64(v.Outputs), Violations: int64(len(v.Violations)), Summary: v.Summary(),
		Lost: int64(v.Counts[effect.Lost]), Duplicated: int64(v.Counts[effect.Duplicated]),
		Reordered: int64(v.Counts[effect.Reordered]), Duplicates: int64(v.Duplicates), Stall: result.Stall, Doubt: v.Doubt,
	}
	out.Unexpected = out.Violations - out.Lost - out.Duplicated - out.Reordered
	if out.Stalled = int64(result.Unfinished); result.IsGone {
		out.Gone, out.Stalled = 1, 0 // One reason is enough, and this one holds on a busy machine.
	}
	out.StallSteps = result.StallSteps
	if result.HadCPU {
		out.Unhindered = []string{"stalled"}
	}
	for _, f := range result.Evidence.Faults {
		if f.Step != "" {
			out.Faults++
		}
	}
	var inapplicable string
	for _, attempt := range result.Attempts {
		switch why := fmt.Sprintf("%s: %s", attempt.Kind, attempt.Detail); {
		case attempt.Inapplicable:
			out.Inapplicable, inapplicable = out.Inapplicable+1, cmp.Or(inapplicable, why)
		case !attempt.HasFired():
			out.Missed, out.Miss = out.Missed+1, cmp.Or(out.Miss, why)
		}
	}
	out.Miss = cmp.Or(out.Miss, inapplicable)
	switch {
	case out.Violations > 0:
		out.Doubt = ""
	case out.Doubt == "" && result.Stall != "":
		out.Doubt = "the program stalled, and then finished every input: " + result.Stall
	case out.Doubt == "" && cutShort != "":
		out.Doubt = "faults were skipped since " + cutShort + ", but the outputs came after all: raise --settle"
	case out.Doubt == "":
		out.Doubt = result.Shortfall
	}
	if out.Doubt != "" {
		out.Doubts = 1
	}
	return out
}
