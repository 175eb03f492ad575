package verb

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// Each operation of package ops that has a verb gets a plain one here: the operation's inputs, and its summary and
// response as outputs. A verb that maps names of brokers or measures something replaces that, by giving define its op.

type operationOutputs struct {
	Summary string `json:"summary" doc:"the result in one line"`
	JSON    any    `json:"json" doc:"the response, as the command prints it with --output json"`
}

// plainVerbs are the first entries of the registry.
func plainVerbs() map[string]*Verb {
	verbs := map[string]*Verb{}
	for _, op := range ops.Table() {
		if op.Verb != "" {
			verbs[op.Verb] = plainVerb(op)
		}
	}
	return verbs
}

func plainVerb(op *ops.Entry) *Verb {
	inputs, command := spec.Type{Kind: spec.KindObject}, "ister admin "+op.Path()
	for _, input := range verbInputs(op) {
		f := fieldOf(op, input)
		inputs.Fields = append(inputs.Fields, f)
		switch {
		case input.Arg != "":
			command += " {" + f.Name + "}"
		case f.Type.Kind == spec.KindBool:
			command += "[ --" + input.Flag + "?" + f.Name + "]"
		default:
			command += "[ --" + input.Flag + " {" + f.Name + "}]"
		}
	}
	if op.CanWait {
		command += " --wait"
	}
	m := meta{op: op, doc: op.Short + ".", command: command, note: "{summary}"}
	if node, isThere := xslices.Find(op.Inputs, func(i ops.Input) bool { return i.Of == ops.OfNode }); isThere &&
		slices.Contains(inputsForNodes, node.Name) { // Resolve sets the id from the broker.
		m.main = "broker"
		inputs.Fields = append(inputs.Fields, spec.TypeOf(nodeInputs{}).Fields[0])
		for i := range inputs.Fields {
			inputs.Fields[i].Required = inputs.Fields[i].Required && inputs.Fields[i].Name != node.Name
		}
	}
	v := newVerb(m, inputs, spec.TypeOf(operationOutputs{}))
	v.run = func(ctx context.Context, env *Env, with map[string]any) (any, error) {
		return runPlain(ctx, env.ClusterEnv, op, with)
	}
	return v
}

func verbInputs(op *ops.Entry) []ops.Input {
	return xslices.Filter(op.Inputs, func(i ops.Input) bool { return i.Name != "" })
}

func fieldOf(op *ops.Entry, input ops.Input) spec.Field {
	f := spec.Field{Name: input.Name, Doc: input.Doc, Required: input.IsRequired, Enum: input.Enum}
	field := input.Field(op.NewInputs())
	if _, isID := field.(*uint64); isID {
		field = int64(0)
	}
	f.Type = spec.TypeOf(field)
	if input.Default != "" {
		f.Default = spec.ToValue(field)
	}
	if f.Type.Kind == spec.KindInt {
		f.Min, f.Max = new(input.Min), new(cmp.Or(input.Max, math.MaxInt64))
		if input.Max == 0 {
			f.Max = nil
		}
	}
	return f
}

func runPlain(
	ctx context.Context, env *ClusterEnv, op *ops.Entry, with map[string]any,
) (out operationOutputs, err error) {
	in := op.NewInputs()
	for _, input := range verbInputs(op) {
		if value := with[input.Name]; value != nil {
			if err := spec.SetValue(input.Field(in), value); err != nil {
				return out, fmt.Errorf("%s: %w", input.Name, err)
			}
		}
	}
	cluster, err := clusterOfStep(ctx, env)
	if err != nil {
		return out, err
	}
	report, err := op.Run(ctx, cluster, in, op.Risk != ops.ReadOnly)
	if report.Response == nil {
		return out, err
	}
	out.Summary = report.Summary
	// What was decoded can be encoded.
	raw, _ := protojson.MarshalOptions{UseProtoNames: true, EmitUnpopulated: true}.Marshal(report.Response)
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	return out, cmp.Or(report.Err(err), decoder.Decode(&out.JSON))
}

// clusterOfStep is the cluster for one request. The step counts as under way once that has started an operation.
func clusterOfStep(ctx context.Context, env *ClusterEnv) (ops.Cluster, error) {
	admin, err := env.Admin()
	asked := time.Now()
	follow := func(admin *client.Client, op *adminv1.Operation) (*adminv1.Operation, error) {
		underWay(ctx)
		op, err := ops.Cluster{Client: admin}.Finish(ctx, op)
		operationEnded(ctx, asked, op)
		return op, err
	}
	warn := func(findings []*adminv1.Finding) { sayWarnings(env, findings) }
	return ops.Cluster{Client: admin, Follow: follow, Warn: warn}, err
}

// perform runs an operation to its end. It asks again while the cluster refuses for one of the passing reasons.
func perform[In any, Out proto.Message](
	ctx context.Context, env *ClusterEnv, op *ops.Op[In, Out], in In, passing ...string,
) (out Out, err error) {
	err = ops.Cluster{Tell: env.Say}.Insist(ctx, passing, func() error {
		cluster, err := clusterOfStep(ctx, env) // Brokers may come and go meanwhile.
		if err == nil {
			out, err = op.Do(ctx, cluster, in)
		}
		return err
	})
	return out, err
}
