package mcp

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	protocol "github.com/mark3labs/mcp-go/mcp"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/health"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// The codes of this package. Refusals of a cluster carry their own reason.
const (
	codeUnknownArgument = "UNKNOWN_ARGUMENT"
	codeMissingArgument = "MISSING_ARGUMENT"
	codeInvalidArgument = "INVALID_ARGUMENT"
	codeToolUnknown     = "TOOL_UNKNOWN"
	codePlanUnknown     = "PLAN_UNKNOWN"
	codePlanExpired     = "PLAN_EXPIRED"
	codePlanArguments   = "PLAN_FOR_OTHER_ARGUMENTS"
	codePlanDrifted     = "PLAN_DRIFTED"
	codeRunUnknown      = "RUN_UNKNOWN"
	codeRunExists       = "RUN_EXISTS"
	codeRunAmbiguous    = "RUN_AMBIGUOUS"
	codeRunEnded        = "RUN_ENDED"
	codeRunAbandoned    = "RUN_ABANDONED"
	codeRunNotPaused    = "RUN_NOT_PAUSED"
	codeRunNotContained = "RUN_NOT_CONTAINED"
	codeRunnerEnded     = "RUNNER_ENDED"
	codeStepUnknown     = "STEP_NOT_IN_RUN"
	codeStepNotNext     = "STEP_NOT_NEXT"
	codeStepFailed      = "STEP_FAILED"
	codePlanRequired    = "PLAN_REQUIRED"
	codeCommands        = "COMMANDS_NOT_ALLOWED"
	codeScenario        = "SCENARIO_REFUSED"
	codeScenarioUnknown = "SCENARIO_UNKNOWN"
	codeScenarioInvalid = "SCENARIO_INVALID"
	codeTimeout         = "TIMEOUT"
	codeUnreachable     = "UNREACHABLE"
	codeNotAdmin        = "NOT_ADMIN_API"
	codeInterrupted     = "INTERRUPTED"
	codeInternal        = "INTERNAL"

	codeNotConfirmed      = "NOT_CONFIRMED"
	codeRunsDir           = "RUNS_DIR_NOT_WRITABLE"
	codeNoBrokerWaits     = "NO_BROKER_WAITS"
	codeProofFailed       = "PROOF_FAILED"
	codeProofInconclusive = "PROOF_INCONCLUSIVE"
)

// fix is the call that repairs, or leads on.
type fix struct {
	Tool string         `json:"tool"`
	Args map[string]any `json:"args"`
	Why  string         `json:"why,omitempty"`
	// Via is the tool that makes the call, where the client's list lacks Tool.
	Via string `json:"via,omitempty"`
}

// blocker is one thing in the way.
type blocker struct {
	Code    string `json:"code"`
	Object  string `json:"object"`
	Message string `json:"message"`
	Remedy  string `json:"remedy,omitempty"`

	steps advice.Advice // of Remedy
}

// failure is an error as an agent reads it.
type failure struct {
	Code     string    `json:"code"`           // stable, UPPER_SNAKE
	Kind     string    `json:"kind,omitempty"` // of a refusal: what can be done about it
	Message  string    `json:"message"`
	Got      string    `json:"got"`
	Expected string    `json:"expected"`
	Advice   string    `json:"advice,omitempty"`
	Blockers []blocker `json:"blockers,omitempty"`
	// Retry: the same call may succeed later.
	Retry bool `json:"retry"`
	Fix   *fix `json:"fix,omitempty"`
	// Plan is what would be done, where a plan_id is asked for.
	Plan map[string]any `json:"plan,omitempty"`
	// Cluster is the one that an admin tool talked to.
	Cluster *target `json:"cluster,omitempty"`

	steps    advice.Advice // of Advice
	question *question     // is asked in place of the failure
}

// invalid is the failure of an argument that is well formed, and wrong all the same.
func invalid(message string, got any, expected string) *failure {
	return &failure{Code: codeInvalidArgument, Message: message, Got: abridge(fmt.Sprint(got)), Expected: expected}
}

// Error implements error.
func (f *failure) Error() string { return f.Code + ": " + f.Message }

// repair says which tool repairs, or leads on, after a refusal. An empty tool is
// the tool that was called.
type repair struct {
	tool  string
	takes string // name of its argument that takes the node or topic of the call
	why   string
}

// again is the repair of calling the same tool.
var again = repair{why: "the same call, later"}

// repairs is the one mapping of reasons; a reason that is not here takes that of
// its kind.
var repairs = map[string]repair{
	"TOPIC_NOT_FOUND":            {tool: "topics_list", why: "see which topics there are"},
	"PARTITION_NOT_FOUND":        {tool: "topics_describe", takes: "name", why: "see which partitions there are"},
	"NAMESPACE_NOT_FOUND":        {tool: "namespaces_list", why: "see which namespaces there are"},
	"GROUP_NOT_FOUND":            {tool: "groups_list", why: "see which groups there are"},
	"NODE_NOT_FOUND":             {tool: "brokers_list", why: "see which nodes there are"},
	"OPERATION_NOT_FOUND":        {tool: "operations_list", why: "see which operations there are"},
	"TOPIC_EXISTS":               {tool: "topics_describe", takes: "name", why: "see whether it is what is wanted"},
	"NAMESPACE_EXISTS":           {tool: "namespaces_list", why: "see it"},
	"NODE_EXISTS":                {tool: "cluster_members", why: "see it"},
	"OPERATION_CONFLICT":         {tool: "operations_list", why: "see which operation is in the way; wait for it or cancel it"},
	"NAMESPACE_NOT_EMPTY":        {tool: "topics_list", takes: "namespace", why: "see which topics are in it"},
	"NAMESPACE_PROTECTED":        {tool: "namespaces_list", why: "choose another one"},
	"NODE_REMOVED":               {tool: "cluster_members", why: "see who is a member; a removed id is never used again"},
	"NODE_HOLDS_REPLICAS":        {tool: "brokers_unload", takes: "broker_id", why: "move its replicas away first"},
	"NODE_HOLDS_LEADERS":         {tool: "brokers_unload", takes: "broker_id", why: "move its leaders away first"},
	"NODE_NOT_DRAINED":           {tool: "brokers_unload", takes: "broker_id", why: "drain it first"},
	"NODE_HAS_MOVES":             {tool: "cluster_moves", why: "wait until its moves are done"},
	"NODE_NOT_CAUGHT_UP":         again,
	"NODE_NOT_VOTER":             {tool: "cluster_promote_node", takes: "node_id", why: "make it a voter first"},
	"NODE_STATE_CONFLICT":        {tool: "brokers_list", why: "see its state"},
	"QUORUM_AT_RISK":             {tool: "cluster_members", why: "see which voters are not there"},
	"QUORUM_ALIVE":               {tool: "cluster_members", why: "see which voters are there"},
	"SOURCE_ALIVE":               {tool: "topics_list", why: "see which topic it follows; a person decides"},
	"CLUSTER_RECOVERED":          {tool: "cluster_status", why: "ask a broker of the recovered cluster"},
	"MEMBERSHIP_CHANGE_PENDING":  again,
	"LAST_VOTER":                 {tool: "cluster_members", why: "another voter is needed first"},
	"INVALID_REPLICATION_FACTOR": {tool: "brokers_list", why: "see how many brokers can take replicas; then the same call with fewer"},
	"NO_PLACEMENT":               {tool: "brokers_list", why: "see which brokers can take replicas"},
	"OPERATION_FINISHED":         {tool: "operations_show", takes: "operation_id", why: "see how it ended"},
	"OPERATION_PAST_CANCEL":      {tool: "operations_show", takes: "operation_id", why: "see how far it is"},
	"NO_CONTROLLER":              {tool: "diagnose_health", why: "see which voters are there; then the same call"},
	"OUTCOME_UNKNOWN":            {tool: "cluster_status", why: "it may have been done: look before calling again"},
}

// repairsOfKind is what is left to do for each kind of refusal.
var repairsOfKind = map[adminv1.Refusal_Kind]repair{
	adminv1.Refusal_INVALID:      {why: "the same call with corrected arguments"},
	adminv1.Refusal_NOT_FOUND:    {tool: "cluster_status", why: "look again"},
	adminv1.Refusal_EXISTS:       {tool: "cluster_status", why: "it is there already"},
	adminv1.Refusal_PRECONDITION: {tool: "diagnose_health", why: "see what stands in the way"},
	adminv1.Refusal_STALE:        {why: "plan again: the state changed in between"},
	adminv1.Refusal_REDIRECT:     again,
	adminv1.Refusal_EXHAUSTED:    again,
	adminv1.Refusal_UNAVAILABLE:  again,
	adminv1.Refusal_INTERNAL:     {tool: "diagnose_health", why: "report it, with what this says"},

	adminv1.Refusal_UNAUTHENTICATED: {why: "a person has to log this server in first; then the same call"},
	adminv1.Refusal_DENIED:          {why: "an admin of the cluster has to allow it first; then the same call"},
}

// retriable are the kinds after which the same call may succeed.
var retriable = map[adminv1.Refusal_Kind]bool{
	adminv1.Refusal_STALE: true, adminv1.Refusal_REDIRECT: true, adminv1.Refusal_EXHAUSTED: true, adminv1.Refusal_UNAVAILABLE: true,
}

// failureOf puts any error of a call into words.
func failureOf(err error, in input) *failure {
	var f *failure
	var down *client.Unreachable
	var notAdmin *client.NotAdmin
	refusal := client.AsRefusal(err)
	switch {
	case errors.As(err, &f):
		return f
	case refusal != nil:
		return refused(refusal, in)
	case errors.As(err, &down):
		return &failure{Code: codeUnreachable, Message: err.Error(), Got: "no answer", Expected: "the admin API of a broker", Advice: down.Advice(), Retry: true, Fix: &fix{Tool: "diagnose_health", Args: map[string]any{}, Why: "tries again and says what is known"}}
	case errors.As(err, &notAdmin):
		return &failure{Code: codeNotAdmin, Message: err.Error(), Got: "another answer", Expected: "the admin API of a broker", Advice: notAdmin.Advice()}
	case errors.Is(err, context.DeadlineExceeded):
		return &failure{Code: codeTimeout, Message: "no result in time: " + err.Error(), Got: "none within " + CallMax.String(), Expected: "a result", Advice: unknownOutcome(in), Retry: in.tool.risk == ReadOnly, Fix: &fix{Tool: "cluster_status", Args: map[string]any{}, Why: "look before calling again"}}
	case errors.Is(err, context.Canceled):
		return &failure{Code: codeInterrupted, Message: "the call was given up", Got: "an end of the call", Expected: "a result", Advice: unknownOutcome(in), Retry: true}
	}
	return &failure{Code: codeInternal, Message: err.Error(), Got: "a fault", Expected: "a result", Advice: "report it with this message"}
}

// unknownOutcome: a fault during a change is never "failed".
func unknownOutcome(in input) string {
	if in.tool.risk == ReadOnly {
		return ""
	}
	return "whether it was done is not known: look before calling again"
}

func refused(r *client.Refusal, in input) *failure {
	f := &failure{
		Code: r.Reason, Kind: r.Kind.String(), Message: r.Message, Got: r.Subject, Expected: r.Advice, Advice: r.Advice, Retry: retriable[r.Kind],
		steps:    advice.Steps(r.Steps),
		Blockers: blockers(r.Blockers),
	}
	if f.Got == "" {
		f.Got = r.Message
	}
	repair, isKnown := repairs[r.Reason]
	if !isKnown {
		repair, isKnown = schemaRepairs[r.Reason]
	}
	if !isKnown {
		if repair, isKnown = repairsOfKind[r.Kind]; !isKnown {
			repair = repairsOfKind[adminv1.Refusal_INTERNAL]
		}
	}
	f.Retry = f.Retry || repair == again
	if f.Expected == "" {
		f.Expected = repair.why
	}
	f.Fix = &fix{Tool: repair.tool, Args: map[string]any{}, Why: repair.why}
	if repair.tool == "" {
		f.Fix.Tool, f.Fix.Args = in.tool.name, in.given()
	}
	if r.Kind == adminv1.Refusal_INVALID && repair.tool == "" && r.Advice != "" {
		f.Fix.Why += ": " + r.Advice // these are still the wrong ones
	}
	if repair.takes != "" {
		f.Fix.Args = subjectOf(in, repair.takes)
	}
	if repair.takes != "" && len(f.Fix.Args) == 0 { // the call did not name it, and without it the repair is refused
		f.Fix = &fix{Tool: "diagnose_health", Args: map[string]any{}, Why: "see what stands in the way"}
	}
	on := r.Next.GetOn()
	subject := health.Subject{Broker: on.GetBrokerId(), Topic: on.GetTopic(), Operation: on.GetOperationId()}
	if call := callFor(r.Next.GetAction().String(), subject); call != nil { // The cluster knows better than the table.
		f.Fix = call
	}
	return f
}

// actions are the tools for the next actions of refusals and findings.
var actions = map[string]repair{
	"ADD":             {tool: "cluster_add_node", takes: "node_addr", why: "brings it into service, if it is wanted"},
	"ACTIVATE":        {tool: "brokers_activate", takes: "broker_id", why: "if it is to take partitions"},
	"UNCORDON":        {tool: "brokers_uncordon", takes: "broker_id", why: "lets it take the replicas"},
	"DRAIN":           {tool: "brokers_unload", takes: "broker_id", why: "move its replicas away first"},
	"DECOMMISSION":    {tool: "cluster_decommission", takes: "node_id", why: "removes it without its answer"},
	"REPLACE":         {tool: "cluster_members", why: "see whether a broker waits that could take its place"},
	"PROMOTE":         {tool: "cluster_promote_node", takes: "node_id", why: "if it is to vote"},
	"REBALANCE":       {tool: "brokers_rebalance", why: "spreads them evenly; shows the plan first"},
	"SHOW_OPERATION":  {tool: "operations_show", takes: "operation_id", why: "see what it waits for"},
	"SHOW_GROUP":      {tool: lagName, why: "lists the groups with their members"},
	"LIST_GROUPS":     {tool: lagName, why: "see which groups there are"},
	"LIST_TOPICS":     {tool: "topics_list", why: "see which topics there are"},
	"LIST_BROKERS":    {tool: "brokers_list", why: "see which brokers there are"},
	"LIST_OPERATIONS": {tool: "operations_list", why: "see which operations there are"},
	"SHOW_TOPIC":      {tool: "topics_describe", takes: "name", why: "see which brokers hold its replicas"},
}

// callFor is a next action as a call. It is nil without a tool for it, or without the subject that the tool needs.
func callFor(action string, on health.Subject) *fix {
	r, hasTool := actions[action]
	call := &fix{Tool: r.tool, Args: map[string]any{}, Why: r.why}
	switch {
	case !hasTool:
		return nil
	case r.takes == "":
	case on.Broker != 0:
		call.Args[r.takes] = int64(on.Broker)
	case on.Operation != 0:
		call.Args[r.takes] = ops.OperationName(on.Operation)
	case on.Address != "" || on.Topic != "":
		call.Args[r.takes] = cmp.Or(on.Address, on.Topic)
	default:
		return nil
	}
	return call
}

// subjectOf finds what a call was about, under the name that another tool has
// for it.
func subjectOf(in input, name string) map[string]any {
	alike := [][]string{{"node_id", "broker_id"}, {"name", "namespace", "topic"}, {"operation_id"}, {"subject"}}
	for _, names := range alike {
		for _, candidate := range append([]string{name}, names...) {
			for _, n := range names {
				if n == name && in.values[candidate] != nil {
					return map[string]any{name: in.values[candidate]}
				}
			}
		}
	}
	return map[string]any{}
}

// blockersMax bounds the blockers of one failure.
const blockersMax = 10

func blockers(findings []*adminv1.Finding) []blocker {
	findings = ops.Causes(findings)
	out := []blocker{}
	for _, f := range findings[:min(len(findings), blockersMax)] {
		out = append(out, blocker{f.GetCode(), f.GetObject(), f.GetMessage(), f.GetRemedy(), advice.Steps(f.GetSteps())})
	}
	if more := len(findings) - len(out); more > 0 {
		out = append(out, blocker{Code: "MORE", Message: fmt.Sprintf("%d more", more)})
	}
	return out
}

// errorResult renders a failure. A fix with a tool that is not offered gives way
// to the call that offers it, or is left out.
func (s *Server) errorResult(f *failure) *protocol.CallToolResult {
	if f.Fix != nil {
		f.Fix = s.offered(step{f.Fix.Tool, f.Fix.Args, f.Fix.Why})
	}
	raw := mustJSON(f)
	if len(raw) > ResultMax {
		if out, err := object(f); err == nil {
			if short, err := shorten(out); err == nil {
				raw = short
			}
		}
	}
	return toolResult(text.JSON(raw), true)
}
