package mcp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"

	"github.com/ister-mq/ister/internal/leaf/atomicfile"
)

const (
	// carryOutFlag has `ister mcp` make the one call in a file, wait until the change has ended, and exit.
	carryOutFlag = "carry-out"
	callSuffix   = ".call"
	resultSuffix = ".result"
	// provenMax bounds the files of a call and of its result, in bytes.
	provenMax = 64 << 20
)

// provenCall is a call whose plan has held, and that a proof is to make.
type provenCall struct {
	Tool   string         `json:"tool"`
	Args   map[string]any `json:"args"`
	Admin  []string       `json:"admin"`
	Effect string         `json:"effect,omitempty"` // see effect.lasting; "": there was no plan

	file string
	args json.RawMessage // Args with all their digits
}

// provenResult is what became of that call.
type provenResult struct {
	Summary string          `json:"summary"`
	Result  json.RawMessage `json:"result,omitempty"`
	Error   *failure        `json:"error,omitempty"`
}

// lasting identifies an effect without its moves. The proof's own topics change those, and the placement revision.
func (e *effect) lasting() string {
	if e == nil {
		return ""
	}
	what, isObject := e.what.(map[string]any)
	if !isObject {
		return hash(e.what)
	}
	what = maps.Clone(what)
	delete(what, "moves")
	return hash(what)
}

func readProvenCall(file string) (*provenCall, error) {
	call := &provenCall{file: file}
	var exact struct{ Args json.RawMessage }
	raw, err := readBounded(file, provenMax)
	if err == nil {
		err = errors.Join(json.Unmarshal(raw, call), json.Unmarshal(raw, &exact))
	}
	if err != nil {
		return nil, fmt.Errorf("read the call: %w", err)
	}
	call.args = exact.Args
	return call, nil
}

// carryOut is the command of a proof. It leaves the result in a file beside the call.
func (s *Server) carryOut(ctx context.Context, call *provenCall, out io.Writer) error {
	t := s.find(call.Tool)
	if t == nil || !t.changesCluster() {
		return fmt.Errorf("%s names %q, which is no tool that changes a cluster", call.file, call.Tool)
	}
	in, err := validate(t, call.args)
	if err != nil {
		return err
	}
	save := func(r provenResult) error { return atomicfile.Write(call.file+resultSuffix, mustJSON(r), 0o600) }
	// This is what stays if the process is killed.
	if err := save(provenResult{Summary: "The change has been begun, and was not seen to end"}); err != nil {
		return err
	}
	a, err := s.replanAndChange(ctx, in, call.Effect)
	if err == nil { // A change that is done only in part proves nothing about the whole.
		err = a.failed
	}
	if err != nil {
		f := failureOf(err, in)
		return errors.Join(f, save(provenResult{Summary: t.name + " has failed: " + f.Error(), Error: f}))
	}
	if err := save(provenResult{Summary: a.summary, Result: mustJSON(a.body)}); err != nil {
		return err
	}
	_, err = fmt.Fprintln(out, a.summary)
	return err
}

// replanAndChange plans again with the proof's topics, and acts if only the moves differ from the plan that was agreed.
func (s *Server) replanAndChange(ctx context.Context, in input, agreed string) (a *answer, err error) {
	in.waitsForEnd = true
	if in.tool.plan == nil {
		return in.tool.run(ctx, s, in)
	}
	// Leaders may still change under the new traffic. A stale revision is refused before anything is changed.
	err = s.ops().Insist(ctx, []string{"STALE_REVISION"}, func() error {
		now, err := in.tool.plan(ctx, s, in)
		switch {
		case err != nil:
			return err
		case now.blocked != nil:
			return now.blocked
		case agreed != "" && agreed != now.lasting():
			return &failure{
				Code: codePlanDrifted, Message: "the same call would do something else now; nothing was changed",
				Got: "a plan with another effect", Expected: "now: " + now.summary,
			}
		}
		in.revision, in.effect = now.revision, now
		a, err = in.tool.run(ctx, s, in)
		return err
	})
	return a, err
}
