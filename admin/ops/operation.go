package ops

import (
	"cmp"
	"context"
	"reflect"
	"regexp"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/client"
)

// Risk says how much an operation can change.
type Risk string

// The risks, from least to most. An MCP tool of one of the last two shows its plan before it acts.
const (
	ReadOnly    Risk = "read-only"
	Additive    Risk = "additive"
	Disruptive  Risk = "disruptive"
	Destructive Risk = "destructive"
)

// Info names and describes an operation. A front end offers it only if it has a name there.
type Info struct {
	// Command follows `ister admin`, with the arguments as its help shows them: "brokers unload ID".
	Command string
	// Tool is the name of the MCP tool, and Verb that of the scenario verb.
	Tool, Verb string
	Risk       Risk
	// IsRepeatable says that a second call with the same inputs changes nothing more.
	IsRepeatable bool
	// RemovesBrokers says that the broker which is asked may leave meanwhile. Run then turns to the other members.
	RemovesBrokers bool
	// Short is a phrase without a full stop. Long and Example complete the command's help, in lines of 100 columns.
	Short, Long, Example string
}

// Op is an admin operation. In is a struct of its inputs: see [Input]. Only Info and Send are required.
type Op[In any, Out proto.Message] struct {
	Info
	// Send makes the request. If it fails after it has begun something, it returns a response too.
	Send func(ctx context.Context, c Cluster, in In) (Out, error)
	// Plan says what Send would do now. It gets the response to a dry run, if In has the field DryRun.
	Plan func(ctx context.Context, c Cluster, in In, dry Out) (*Plan, error)
	// Wait returns once the cluster has finished what Send began, and brings r up to date.
	Wait func(ctx context.Context, c Cluster, in In, r Out) error
	// Judge says whether all was done that was asked for. Without it, an operation that returns no error is done.
	Judge func(ctx context.Context, c Cluster, in In, r Out, hasEnded bool) client.Result
	// Summary is one sentence about a response, without a full stop. It is the default rendering of every front end.
	Summary func(in In, r Out) string

	// Entry is this operation in the table. define sets it.
	Entry *Entry
}

// Entry is an operation without its types, as front ends see it. Where it takes inputs as any, they are a *In.
type Entry struct {
	Info
	Inputs []Input
	// Response is a nil response, which tells its type.
	Response proto.Message
	CanWait  bool

	inputType reflect.Type
	steps     steps
}

// steps are the functions of an Op, with the default of each that it lacks.
type steps interface {
	send(ctx context.Context, c Cluster, in any) (proto.Message, error)
	plan(ctx context.Context, c Cluster, in any, dry proto.Message) (*Plan, error)
	wait(ctx context.Context, c Cluster, in any, r proto.Message) error
	judge(ctx context.Context, c Cluster, in any, r proto.Message, hasEnded bool) client.Result
	summary(in any, r proto.Message) string
}

var table []*Entry

// Table lists all operations. Callers must not change it.
func Table() []*Entry { return table }

// define enters an operation in the table. The compiler copies generic code for each operation, so this function and
// the methods of Op only convert types.
func define[In any, Out proto.Message](op Op[In, Out]) *Op[In, Out] {
	var response Out
	inputs := reflect.TypeFor[In]()
	op.Entry = &Entry{
		Info: op.Info, Inputs: inputsOf(inputs), Response: response, CanWait: op.Wait != nil,
		inputType: inputs, steps: &op,
	}
	table = append(table, op.Entry)
	return &op
}

func (o *Op[In, Out]) send(ctx context.Context, c Cluster, in any) (proto.Message, error) {
	return o.Send(ctx, c, *in.(*In))
}

func (o *Op[In, Out]) plan(ctx context.Context, c Cluster, in any, dry proto.Message) (*Plan, error) {
	if o.Plan == nil {
		return o.Entry.plainPlan(in), nil
	}
	return o.Plan(ctx, c, *in.(*In), dry.(Out))
}

func (o *Op[In, Out]) wait(ctx context.Context, c Cluster, in any, r proto.Message) error {
	if o.Wait == nil {
		return nil
	}
	return o.Wait(ctx, c, *in.(*In), r.(Out))
}

func (o *Op[In, Out]) judge(ctx context.Context, c Cluster, in any, r proto.Message, hasEnded bool) client.Result {
	if o.Judge == nil {
		return client.Whole
	}
	return o.Judge(ctx, c, *in.(*In), r.(Out), hasEnded)
}

func (o *Op[In, Out]) summary(in any, r proto.Message) string {
	if o.Summary == nil {
		return o.Entry.plainSummary(in)
	}
	return o.Summary(*in.(*In), r.(Out))
}

// Call only sends the request. It is for programs in which the operation is one step of many, such as a restore.
func (o *Op[In, Out]) Call(ctx context.Context, admin *client.Client, in In) (Out, error) {
	return o.Send(ctx, Cluster{Client: admin}, in)
}

// Do runs the operation to its end. The error is nil only if all of it was done; the response may come with one.
func (o *Op[In, Out]) Do(ctx context.Context, c Cluster, in In) (Out, error) {
	report, err := o.Entry.Run(ctx, c, &in, true)
	r, _ := report.Response.(Out)
	return r, report.Err(err)
}

// Report says how far a run of an operation has come.
type Report struct {
	// Response is nil if nothing was begun.
	Response proto.Message
	Summary  string
	// HasEnded says that the run has waited for the end, and has seen it.
	HasEnded bool
	Result   client.Result
	// Client is the one that the run has used. It may reach the cluster after the given brokers have left.
	Client *client.Client
}

// Err is the error that came with the report, or else that of its result.
func (r Report) Err(ofRun error) error { return cmp.Or(ofRun, r.Result.Err()) }

// Run sends the request, waits for the end if waits is set, and judges the result. A dry run is neither waited for nor
// judged. After an error the report still has what was begun, which the caller shows.
func (e *Entry) Run(ctx context.Context, c Cluster, in any, waits bool) (report Report, err error) {
	isDryRun := IsDryRun(in)
	if e.RemovesBrokers && !isDryRun {
		if c, err = c.withAllMembers(ctx, e.addressesIn(in)); err != nil {
			return report, err
		}
		defer c.Close()
	}
	r, err := e.steps.send(ctx, c, in)
	if !r.ProtoReflect().IsValid() {
		return report, err
	}
	if err == nil && waits && !isDryRun {
		err = e.steps.wait(ctx, c, in, r)
		report.HasEnded = err == nil
	}
	switch {
	case err != nil: // The result stays unknown.
	case isDryRun:
		report.Result = client.Whole
	default:
		report.Result = e.steps.judge(ctx, c, in, r, report.HasEnded)
	}
	report.Response, report.Client = r, c.Client
	report.Summary = e.steps.summary(in, r)
	return report, err
}

func (e *Entry) plainSummary(in any) string {
	if IsDryRun(in) {
		return "Dry run, nothing was changed: " + lowerFirst(e.Short)
	}
	return "Done: " + lowerFirst(e.Short)
}

func lowerFirst(s string) string { return strings.ToLower(s[:1]) + s[1:] }

// Path is Command without its arguments: "brokers unload".
func (i Info) Path() string {
	return strings.TrimSpace(commandWords.FindString(i.Command + " "))
}

var commandWords = regexp.MustCompile(`^([a-z][a-z-]* )*`)
