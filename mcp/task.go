package mcp

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	protocol "github.com/mark3labs/mcp-go/mcp"
	"github.com/mark3labs/mcp-go/server"
)

// A call that is a task is not bound to CallMax. It ends when what it began has ended: a run, a change, or its proof.
// Cancelling a task ends only the wait, as cancelling a call does.

const (
	// tasksMax bounds the tasks that run at the same time.
	tasksMax = 32
	// taskMax bounds the life of a task, and of its result.
	taskMax = 24 * time.Hour
)

// waitingTools wait for a bounded time, and suggest themselves again while there is more to wait for.
var waitingTools = []string{"scenario_wait", "operations_show", exploreWaitName, kafkaStatusName}

// startingTools begin something that one of the waiting tools follows.
var startingTools = []string{
	startName, "scenario_resume", programName, exploreName, "kafka_rebalance", "kafka_decommission", callName,
}

// isLong reports whether a tool can be called as a task.
func (t *tool) isLong() bool {
	return t.changesCluster() || slices.Contains(waitingTools, t.name) || slices.Contains(startingTools, t.name)
}

// boundTask gives every task an end. In revision 2026-07-28 tasks are an extension whose results the library cannot
// deliver, so there the call stays an ordinary one, and tasks are not announced.
func boundTask(ctx context.Context, _ any, r *protocol.CallToolRequest) {
	switch task := r.Params.Task; {
	case task == nil:
	case server.IsModernRequest(ctx):
		r.Params.Task = nil
	case task.TTL == nil || *task.TTL <= 0 || *task.TTL > taskMax.Milliseconds():
		task.TTL = new(taskMax.Milliseconds())
	}
}

// callAsTask makes a call, and then the waits that it suggests. The result is that of the call, with the last wait's as
// the field final.
func (s *Server) callAsTask(ctx context.Context, t *tool, request protocol.CallToolRequest) (*protocol.CallToolResult, error) {
	task := s.tasks.meet(request.Params.Task)
	select {
	case <-task.named:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	result, err := s.runTask(ctx, task, t, request)
	if err == nil && result.IsError {
		s.tasks.set(task, protocol.TaskStatusFailed)
	}
	return result, err
}

func (s *Server) runTask(
	ctx context.Context, task *taskState, t *tool, request protocol.CallToolRequest,
) (*protocol.CallToolResult, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer s.onClose(cancel)()
	request.Params.Meta = nil // Its progress token belongs to a request that has been answered.
	first := s.call(ctx, t, request)
	if first.NeedsInput() { // The library asks only for a call that is no task.
		ask := protocol.ElicitationRequest{Params: *first.InputRequests[confirmationID].Elicitation}
		ask.Method = string(protocol.MethodElicitationCreate)
		ask.Params.Meta = protocol.WithRelatedTask(task.id)
		s.tasks.set(task, protocol.TaskStatusInputRequired)
		answer, err := s.mcp.RequestElicitation(ctx, ask)
		s.tasks.set(task, "")
		if err != nil {
			return nil, err
		}
		request.Params.RequestState = first.RequestState
		request.Params.InputResponses = protocol.InputResponses{
			confirmationID: protocol.NewElicitationInputResponse(*answer),
		}
		first = s.call(ctx, t, request)
	}
	last, lastTool := first, t.name
	var lastWait *protocol.CallToolResult
	for next := nextWait(last, lastTool); next != nil; next = nextWait(last, lastTool) {
		var wait protocol.CallToolRequest
		wait.Params.Arguments = next.Args
		last, lastTool = s.call(ctx, s.find(next.Tool), wait), next.Tool
		if slices.Contains(waitingTools, lastTool) && !last.IsError {
			lastWait = last
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if last == first || lastTool == t.name {
		return last, nil
	}
	return withOutcome(first, cmp.Or(lastWait, first), last)
}

// nextWait is the call with which a task goes on after a result of a tool, or nil at its end.
func nextWait(result *protocol.CallToolResult, of string) *fix {
	var body struct{ Next []fix }
	raw, _ := result.StructuredContent.(json.RawMessage)
	if result.IsError || json.Unmarshal(raw, &body) != nil || len(body.Next) == 0 {
		return nil
	}
	next := &body.Next[0]
	switch {
	case next.Tool == "scenario_wait":
		next.Args["until"] = "end"
	case next.Tool == "scenario_report" && of == "scenario_wait": // It has the verdict.
	case !slices.Contains(waitingTools, next.Tool):
		return nil
	}
	return next
}

// withOutcome is the first result of a task with the last in it, whose summary and next count. Fields that the
// last wait has too get its values, so that none tells of the start while the summary tells of the end.
func withOutcome(first, lastWait, last *protocol.CallToolResult) (*protocol.CallToolResult, error) {
	out, err := object(first.StructuredContent)
	if err != nil {
		return nil, err
	}
	outcome, err := object(last.StructuredContent)
	if err != nil {
		return nil, err
	}
	later, err := object(lastWait.StructuredContent)
	if err != nil {
		return nil, err
	}
	for name, value := range later {
		if _, has := out[name]; has {
			out[name] = value
		}
	}
	if later["ended"] == true {
		delete(out, "next_step")
	}
	if last.IsError {
		out["summary"], out["next"] = outcome["message"], []any{}
	} else {
		out["summary"], out["next"] = outcome["summary"], outcome["next"]
		delete(outcome, "summary")
		delete(outcome, "next")
	}
	out["final"] = outcome
	raw, err := fit(out, "", input{}, nil)
	if err != nil {
		return nil, err
	}
	return toolResult(raw, last.IsError), nil
}
