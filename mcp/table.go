package mcp

import (
	"context"
	"fmt"
	"slices"
	"strings"

	protocol "github.com/mark3labs/mcp-go/mcp"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/ops"
)

// Risk says how much a tool can change.
type Risk string

// The risks, from least to most. Contained changes only what belongs to a run of
// a scenario, which starts its own brokers; it is never asked for a plan.
const (
	ReadOnly    Risk = "read-only"
	Contained   Risk = "contained"
	Additive    Risk = "additive"
	Disruptive  Risk = "disruptive"
	Destructive Risk = "destructive"
)

// destructive reports whether clients are told that a tool can disturb or destroy something.
func (r Risk) destructive() bool { return r.planned() }

// planned reports whether a tool of the admin API of this risk needs a plan_id.
func (r Risk) planned() bool { return r == Disruptive || r == Destructive }

// tool is one row of the table.
type tool struct {
	name, title string
	doc         string // what it does, when to use it
	toolset     string
	parts       []string // of a step: the further toolsets that have it, such as scale-up
	isDefault   bool     // it is among the default tools, although the rest of its toolset is not
	risk        Risk
	repeatable  bool // calling it again with the same arguments changes nothing more
	mayDestroy  bool // some calls can destroy something, although its risk is less; see annotations.go
	isOpenWorld bool // it runs programs, which can reach anything
	arguments   []argument
	// result is the schema of the result; see schema.go. The common fields are
	// added to it.
	result schema
	// list is the path of the list in the result that is paged, such as
	// "topic.partitions"; empty when the result is small by itself. Such a tool
	// also takes limit and cursor.
	list string
	// run does it. With a plan it is called only with a valid plan_id.
	run handler
	// plan says what run would do now. Set for the planned risks, except
	// that steps of a run have plans of their own; see steps.go.
	plan func(ctx context.Context, s *Server, in input) (*effect, error)
	// entry is set where the plan is optional: it decides whether a call plans or acts.
	entry handler

	// op is the admin operation from which the name, the risk, the arguments, the result, run and plan follow. The
	// row's own arguments replace those of the same name. The fields below are optional; see operation.go.
	op *ops.Entry
	// read sets the inputs that the operation has in another form than the tool. into is a pointer to them.
	read func(in input, into any) error
	// finish completes the report of a call that has not failed.
	finish func(ctx context.Context, s *Server, in input, report *ops.Report) error
	// next suggests calls after a response. The default follows the operation of the controller, if one was started.
	next func(in input, r proto.Message) []step
}

type handler func(ctx context.Context, s *Server, in input) (*answer, error)

// planned reports whether the tool shows a plan and acts only with its plan_id.
func (t *tool) planned() bool { return t.plan != nil && t.entry == nil }

// isStep reports whether the tool is a step of a scenario.
func (t *tool) isStep() bool { return isOfSteps(t.toolset) }

// isIn reports whether the tool belongs to a toolset.
func (t *tool) isIn(toolset string) bool {
	return t.toolset == toolset || slices.Contains(t.parts, toolset)
}

// runsDry reports whether the tool takes dry_run.
func (t *tool) runsDry() bool {
	return slices.ContainsFunc(t.arguments, func(a argument) bool { return a.name == dryRunArgument.name })
}

// table is every tool but those of steps, in the order of the list.
func table() []tool {
	return withOperations(slices.Concat(
		scenarioTools(), runTools(), stepByNameTools(), toolsetTools(), clusterTools(), scalingTools(), stageTools(), movesTools(),
		operationTools(), brokerTools(), topicTools(), topicChangeTools(), namespaceTools(), groupTools(), diagnoseTools(),
		recordTools(), lagTools(), schemaTools(), kafkaTools(), []tool{verbsTool(), writeTool(), programTool()},
		exploreTools(),
	))
}

// Filter chooses tools.
type Filter struct {
	// Toolsets by name, or default, or all; a scenario's name is the toolset of its
	// steps. Empty: those that are on by default, and clients may switch on more.
	Toolsets []string
	// ReadOnly keeps only what changes nothing. It outranks everything.
	ReadOnly bool
	// NoDestructive leaves out what is annotated as destructive: tools that can
	// disturb or destroy something in a cluster.
	NoDestructive bool
	// AllowCommands lets a run have a shell run what a client says; see commands.go.
	// The other two outrank it.
	AllowCommands bool
}

// commands reports whether a client's commands may be run.
func (f Filter) commands() bool { return f.AllowCommands && !f.ReadOnly && !f.NoDestructive }

// permits reports whether a tool may be offered when its toolset is on.
func (f Filter) permits(t *tool) bool {
	switch {
	case f.ReadOnly && t.risk != ReadOnly:
		return false
	case f.NoDestructive && t.risk.destructive():
		return false
	case len(f.Toolsets) > 0 && t.name == enableName:
		return false
	}
	return true
}

var (
	limitArgument = argument{
		name: "limit", kind: kindInteger, doc: "rows at most", min: 1, max: limitMax, fallback: limitDefault,
	}
	cursorArgument = argument{name: "cursor", kind: kindString, doc: "next_cursor of the last page"}
	planArgument   = argument{name: "plan_id", kind: kindString, doc: "carry out this plan"}
)

// all arguments of a tool: its own, and those that follow from the table.
func (t *tool) allArguments() []argument {
	args := slices.Clone(t.arguments)
	if t.list != "" {
		args = append(args, limitArgument, cursorArgument)
	}
	if t.plan != nil {
		args = append(args, planArgument)
	}
	return args
}

func (t *tool) description() string {
	if !t.planned() {
		return t.doc
	}
	risk := strings.ToUpper(string(t.risk[:1])) + string(t.risk[1:])
	return fmt.Sprintf("%s %s: without plan_id it only shows the plan.", t.doc, risk)
}

// definition is the tool as clients see it. A step has its whole output schema, since later steps take its outputs. The
// list of the other tools is read whole by every model, so they have the outline, and tools_find has the rest.
func (t *tool) definition() protocol.Tool {
	out := protocol.Tool{
		Name: t.name, Title: t.title, Description: t.description(), Annotations: t.annotations(),
		RawInputSchema: inputSchema(t.allArguments()),
	}
	if t.isStep() {
		out.RawOutputSchema = t.outputSchema()
	} else {
		out.RawOutputSchema = t.outputOutline()
	}
	if t.isLong() {
		out.Execution = &protocol.ToolExecution{TaskSupport: protocol.TaskSupportOptional}
	}
	return out
}
