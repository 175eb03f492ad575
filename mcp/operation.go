package mcp

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

// Each operation of package ops that has a tool gets it here: its name, risk, arguments, plan, wait and summary. A row
// with op adds the words for agents, the paged list and the next calls. An operation without a row gets a plain one.

// withOperations completes the rows that have an operation, and adds a row for each operation that lacks one.
func withOperations(rows []tool) []tool {
	for _, op := range ops.Table() {
		if op.Tool == "" || slices.ContainsFunc(rows, func(t tool) bool { return t.op == op }) {
			continue
		}
		toolset, _, _ := strings.Cut(op.Tool, "_")
		if !slices.Contains(Toolsets, toolset) {
			toolset = toolsetCluster
		}
		rows = append(rows, tool{op: op, title: op.Short, doc: op.Short + ".", toolset: toolset})
	}
	for i := range rows {
		if rows[i].op != nil {
			rows[i].derive()
		}
	}
	return rows
}

func (t *tool) derive() {
	t.name, t.risk, t.repeatable = t.op.Tool, Risk(t.op.Risk), t.op.IsRepeatable
	t.result = messageSchema(t.op.Response)
	if t.run == nil {
		t.run = runOperation
	}
	if t.risk.planned() || t.entry != nil {
		t.plan = planOperation
	}
	var derived []argument
	for _, input := range t.op.Inputs {
		a := argumentOf(t.op, input)
		isOwn := slices.ContainsFunc(t.arguments, func(own argument) bool { return own.name == a.name })
		isPlanned := a.name == dryRunArgument.name && t.risk.planned() // The plan is the dry run.
		if input.Name != "" && !isOwn && !isPlanned {
			derived = append(derived, a)
		}
	}
	t.arguments = append(derived, t.arguments...)
}

var patterns = map[ops.Subject]string{
	ops.OfOperation: patternOperation, ops.OfTopic: patternTopic, ops.OfNamespace: patternNamespace,
}

func argumentOf(op *ops.Entry, input ops.Input) argument {
	a := argument{
		name: input.Name, kind: kindInteger, doc: input.Doc, required: input.IsRequired, oneOf: input.Enum,
		pattern: patterns[input.Of], min: input.Min, max: input.Max,
	}
	switch field := input.Field(op.NewInputs()).(type) {
	case *bool:
		a.kind, a.fallback = kindBoolean, *field
	case *int32:
		a.fallback, a.max = int64(*field), cmp.Or(a.max, math.MaxInt32)
	case *int64:
		a.fallback = *field
	case *time.Duration:
		a.name, a.doc, a.fallback = a.name+"_s", a.doc+", in seconds", int64(*field/time.Second)
	case *string, *uint64:
		a.kind = kindString
		if input.Default != "" {
			a.fallback = input.Default
		}
	case *[]string:
		a.kind, a.pattern, a.split = kindStrings, "", splitNames
		if input.Of == ops.OfTopic {
			a.split = splitPartitioned
		}
	case *map[string]string:
		a.kind = kindMap
	}
	if input.Of == ops.OfGroup {
		a.bytesMax = groupIDMax
	}
	if input.Of == ops.OfNode {
		a.max = nodeIDMax
		if a.required || a.fallback == nil { // Otherwise 0 stands for none.
			a.min = 1
		}
	}
	if a.required {
		a.fallback = nil
	}
	return a
}

// inputs are the arguments of a call as the inputs of its operation.
func (in input) inputs() (any, error) {
	op := in.tool.op
	inputs := op.NewInputs()
	for _, input := range op.Inputs {
		if input.Name == "" {
			continue
		}
		name := argumentOf(op, input).name
		if err := input.Set(inputs, in.values[name]); err != nil {
			return nil, invalid(name+": is out of bounds", in.values[name], err.Error())
		}
	}
	if in.tool.read == nil {
		return inputs, nil
	}
	return inputs, in.tool.read(in, inputs)
}

func (s *Server) ops() ops.Cluster { return ops.Cluster{Client: s.admin} }

func planOperation(ctx context.Context, s *Server, in input) (*effect, error) {
	inputs, err := in.inputs()
	if err != nil {
		return nil, err
	}
	p, err := in.tool.op.Plan(ctx, s.ops(), inputs)
	if err != nil {
		return nil, err
	}
	e := &effect{what: p.What, note: p.Note, loads: p.Loads, revision: p.Revision, summary: p.Summary, inputs: p.Inputs}
	if p.Blocked != nil {
		e.blocked = refused(p.Blocked, in)
	}
	if in.tool.runsDry() { // Such a call gets the fields of the dry run, too.
		e.beside, err = bodyOf(p.DryRun)
	}
	if _, hasMoves := p.DryRun.(ops.Started); hasMoves {
		moves := []map[string]any{}
		for _, m := range p.Moves.GetMoves() {
			moves = append(moves, map[string]any{
				"topic": m.GetTopic(), "partition": m.GetPartition(), "from": m.GetFrom(), "to": m.GetTo(), "leader": m.GetLeader(),
			})
		}
		p.What["moves"] = moves
		e.movesVary, e.bytes = true, p.Moves.GetBytesMoved()
		e.note = map[string]any{
			"bytes_moved": fmt.Sprint(e.bytes), "findings": blockers(p.Moves.GetFindings()),
			"variation_before": ops.Variation(p.Moves.GetBefore()), "variation_after": ops.Variation(p.Moves.GetAfter()),
		}
	}
	return e, err
}

// perform runs the operation of a call: as it was planned, if it was, and in a task or a proof to its end.
func (s *Server) perform(ctx context.Context, in input) (ops.Report, error) {
	inputs, err := in.inputs()
	if err != nil {
		return ops.Report{}, err
	}
	if in.effect != nil && !ops.IsDryRun(inputs) { // A proof tries a planned call dry first.
		inputs = in.effect.inputs
	}
	cluster := s.ops()
	cluster.Tell = func(line string) { setProgress(ctx, line) }
	return in.tool.op.Run(ctx, cluster, inputs, in.waitsForEnd)
}

func runOperation(ctx context.Context, s *Server, in input) (*answer, error) {
	report, err := s.perform(ctx, in)
	return s.answerOf(ctx, in, report, err)
}

func (s *Server) answerOf(ctx context.Context, in input, report ops.Report, err error) (*answer, error) {
	if err != nil && report.Response != nil {
		f := failureOf(err, in)
		f.Message = fmt.Sprintf("the change was begun (%s), but: %s", report.Summary, f.Message)
		f.Retry, f.Fix = false, &fix{Tool: "diagnose_health", Args: map[string]any{}, Why: "see how the cluster is"}
		return nil, f
	}
	if err == nil && in.tool.finish != nil {
		err = in.tool.finish(ctx, s, in, &report)
	}
	if err != nil {
		return nil, err
	}
	r := report.Response
	if started, hasMoves := r.(ops.Started); hasMoves && started.GetPlan() != nil {
		started.GetPlan().Moves = nil // The plan was shown before, and the operation has its moves.
	}
	var next []step
	switch withOperation, hasOperation := r.(interface{ GetOperation() *adminv1.Operation }); {
	case report.HasEnded && in.tool.op.CanWait:
		next = []step{awaitRest()}
	case in.tool.next != nil:
		next = in.tool.next(in, r)
	case hasOperation:
		next = nextOfOperation(withOperation.GetOperation())
	}
	a, err := message(r, report.Summary, next...)
	if err == nil {
		a.failed = report.Result.Err()
	}
	return a, err
}

// then is the next of a tool that always leads to one call, without arguments.
func then(tool, why string) func(input, proto.Message) []step {
	return func(input, proto.Message) []step { return []step{{tool, map[string]any{}, why}} }
}

// onNode is a next call about the broker of this one.
func (in input) onNode(tool, why string) step {
	return step{tool, map[string]any{"node_id": in.id("node_id")}, why}
}

// with adds an argument to a next call.
func (s step) with(name string, value any) step {
	s.Args[name] = value
	return s
}
