package mcp

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/health"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/scenarios"
	"github.com/ister-mq/ister/setups"
)

// diagnosed is the report of `ister admin cluster health`, with calls that lead on.
type diagnosed struct {
	health.Report
	Checks   []health.Check `json:"checks" doc:"those that found something"`
	Findings []finding      `json:"findings" doc:"gravest first, causes before what they explain"`
}

type finding struct {
	health.Finding
	Fix *fix `json:"fix,omitempty"`
	// Person is what only a person can do, on the machine itself.
	Person string `json:"person,omitempty" doc:"a command that only a person can run: ask for it"`
}

// healthMax bounds one look at a cluster: what has not answered by then is unknown.
const healthMax = 20 * time.Second

// passingMax is how many seconds a finding is given to pass by itself.
const passingMax = int64(10)

// healthPause is the time between two looks.
const healthPause = 500 * time.Millisecond

func diagnoseTools() []tool {
	return []tool{
		{
			name: "diagnose_health", title: "Judge the cluster's health", toolset: toolsetDiagnose, risk: ReadOnly, list: "findings",
			doc:       "Judge the cluster, with advice: next has the calls, person what only a person can do. What cannot be read is unknown, never healthy.",
			arguments: []argument{{name: "max_wait_s", kind: kindInteger, doc: "seconds to wait until it is healthy and nothing moves", max: waitMax, fallback: int64(0)}},
			result:    typeSchema[diagnosed](), run: diagnoseHealth,
		},
		{
			name: "diagnose_removal", title: "What blocks a removal", toolset: toolsetDiagnose, risk: ReadOnly, list: "blockers",
			doc:       "Say whether a node can be removed safely now and, if not, every blocker with its remedy, and what it still holds.",
			arguments: []argument{{name: "node_id", kind: kindInteger, doc: "the node", required: true, min: 1, max: nodeIDMax}},
			result: typeSchema[struct {
				Safe     bool           `json:"safe_to_remove"`
				Blockers []blocker      `json:"blockers"`
				Holds    map[string]any `json:"certificate"`
			}](), run: diagnoseRemoval,
		},
		{
			name: "diagnose_machine", title: "What this machine lacks", toolset: toolsetDiagnose, risk: ReadOnly, list: "findings",
			doc: "Say what is missing on this machine to run scenarios, and how to get it.",
			result: typeSchema[struct {
				Findings []setups.Finding `json:"findings"`
			}](), run: diagnoseMachine,
		},
	}
}

// leads are the calls that lead on from findings without a next action; one that is not here has its remedy only.
var leads = map[string]repair{
	"BROKER_LEAVING":       {tool: "cluster_departures", why: "see how far it is, and what blocks it"},
	"NO_CONTROLLER":        {tool: "cluster_status", why: "see which voters are there"},
	"QUORUM_LOST":          {tool: "cluster_members", why: "see which voters are there"},
	"QUORUM_WITHOUT_SPARE": {tool: "cluster_members", why: "see which voters are there"},
}

// lead is the call that leads on from a finding, or nil.
func lead(f health.Finding, facts health.Facts) *fix {
	var subject health.Subject
	if len(f.Subjects) > 0 {
		subject = f.Subjects[0]
	}
	switch f.Code {
	case "PARTITIONS_UNDER_REPLICATED":
		return &fix{Tool: "diagnose_health", Args: map[string]any{"max_wait_s": waitMax}, Why: "wait while the replicas catch up"}
	case "CONTROLLERS_DIFFER", "BROKER_NOT_READY": // A look during an election finds these.
		return &fix{Tool: "diagnose_health", Args: map[string]any{"max_wait_s": passingMax}, Why: "see if it passes"}
	case "BROKER_FENCED":
		if waiting := facts.Members.GetWaiting(); len(waiting) > 0 {
			return &fix{Tool: "brokers_replace", Args: map[string]any{"broker_id": int64(subject.Broker), "node_addr": waiting[0].GetEndpoints().GetAdmin()}, Why: "if its disk is lost: puts the broker that waits in its place"}
		}
		return &fix{Tool: "diagnose_health", Args: map[string]any{"max_wait_s": waitMax}, Why: "after a person has started it"}
	case "QUORUM_SMALL":
		for _, m := range facts.Members.GetMembers() {
			if m.GetRole() == adminv1.Member_LEARNER && !m.GetFenced() {
				return &fix{Tool: "cluster_promote_node", Args: map[string]any{"node_id": int64(m.GetNodeId())}, Why: "lets one more broker vote"}
			}
		}
	}
	if r, isThere := leads[f.Code]; isThere {
		return &fix{Tool: r.tool, Args: map[string]any{}, Why: r.why}
	}
	return callFor(f.Next, subject)
}

func diagnoseHealth(ctx context.Context, s *Server, in input) (*answer, error) {
	until := time.Now().Add(time.Duration(in.number("max_wait_s")) * time.Second)
	for {
		facts, report, err := s.health(ctx)
		if err != nil {
			return nil, err
		}
		if isSettled(facts, report) || time.Now().After(until) {
			return s.diagnosis(facts, report), nil
		}
		setProgress(ctx, "The cluster is "+string(report.Status))
		pause := time.NewTimer(healthPause)
		select {
		case <-pause.C:
		case <-ctx.Done():
			pause.Stop()
			return nil, ctx.Err()
		}
	}
}

// isSettled reports a healthy cluster in which nothing is under way. A broker that leaves has no operation between
// its last move and its removal.
func isSettled(facts health.Facts, report health.Report) bool {
	isLeaving := func(f health.Finding) bool { return f.Code == "BROKER_LEAVING" }
	isChanging := len(facts.Operations.GetOperations()) > 0 || slices.ContainsFunc(report.Findings, isLeaving)
	return report.Status == health.Healthy && !isChanging
}

// health looks at the cluster once. That nobody answers is a finding, too.
func (s *Server) health(ctx context.Context) (health.Facts, health.Report, error) {
	bounded, cancel := context.WithTimeout(ctx, healthMax)
	defer cancel()
	on, done := s.reachable(ctx) // A broker may die while the call waits.
	defer done()
	facts, err := health.Gather(bounded, on.config.client())
	facts.Operations = live(facts.Operations)
	report := health.Judge(facts)
	var down *client.Unreachable
	switch {
	case ctx.Err() != nil:
		return facts, report, ctx.Err()
	case errors.As(err, &down): // all that is not known has one cause
		report.Findings = []health.Finding{{Code: codeUnreachable, Severity: health.Unknown, Object: "admin API", Message: err.Error(), Remedy: down.Advice()}}
	case err != nil && bounded.Err() == nil:
		return facts, report, err
	}
	return facts, report, nil
}

// live leaves out the operations that have ended.
func live(all *adminv1.ListOperationsResponse) *adminv1.ListOperationsResponse {
	if all == nil {
		return nil
	}
	out := &adminv1.ListOperationsResponse{}
	for _, op := range all.GetOperations() {
		if !client.Ended(op.GetState()) {
			out.Operations = append(out.Operations, op)
		}
	}
	return out
}

func (s *Server) diagnosis(facts health.Facts, report health.Report) *answer {
	out := diagnosed{Report: report, Checks: []health.Check{}, Findings: []finding{}}
	for _, c := range report.Checks {
		if c.Status != health.OK {
			out.Checks = append(out.Checks, c)
		}
	}
	a := &answer{summary: "The cluster is " + string(report.Status)}
	for _, f := range report.Findings {
		one := finding{Finding: f}
		if f.Cause == "" { // what another one explains needs nothing of its own
			one.Fix = lead(f, facts)
		}
		one.Person, one.Start, one.Subjects, one.Next = f.Start, "", nil, "" // They stand in person and next.
		if one.Fix != nil && !s.offers(one.Fix.Tool) {
			one.Fix = nil
		}
		if one.Fix != nil {
			a.next = append(a.next, step{one.Fix.Tool, one.Fix.Args, one.Fix.Why})
			one.Fix = nil // it stands in next
		}
		out.Findings = append(out.Findings, one)
	}
	isWanting := func(f health.Finding) bool { return f.Code == "BROKERS_WANTED" }
	if slices.ContainsFunc(report.Findings, isWanting) {
		a.next = append(a.next, stepsToWanted(facts.Wanted)...)
	}
	for _, op := range facts.Operations.GetOperations() {
		a.next = append(a.next, nextOfOperation(op)...)
	}
	isToldFirst := len(report.Findings) > 0 && isWanting(report.Findings[0])
	if facts.Wanted.GetBrokers() != facts.Wanted.GetPresent() && !isToldFirst {
		a.summary += "; " + ops.WantedOf(facts.Wanted).Count
	}
	if len(facts.Wanted.GetRemoveBrokerIds()) > 0 { // That is no finding, so the result has no more on it.
		a.next = append(a.next, step{ops.Balance.Tool, map[string]any{}, "says which brokers can go, and why"})
	}
	if len(out.Findings) > 0 {
		a.summary += "; first: " + abridgeTo(out.Findings[0].Message, 200)
	}
	a.body = out
	return a
}

func diagnoseRemoval(ctx context.Context, s *Server, in input) (*answer, error) {
	id := in.id("node_id")
	r, err := ops.RemoveNode.Call(ctx, s.admin, ops.RemoveNodeInput{NodeID: id, DryRun: true})
	if err != nil {
		return nil, err
	}
	body := map[string]any{"safe_to_remove": r.GetSafeToRemove(), "blockers": []blocker{}}
	held, err := ops.Certificate.Call(ctx, s.admin, ops.BrokerInput{BrokerID: id})
	switch {
	case err == nil:
		if body["certificate"], err = bodyOf(held.GetCertificate()); err != nil {
			return nil, err
		}
	case client.AsRefusal(err) == nil:
		return nil, err
	}
	refusal := ops.WhyNotRemovable(r)
	if refusal == nil {
		summary := fmt.Sprintf("Node %d can be removed", id) + ops.Warnings(r.GetWarnings())
		return &answer{body: body, summary: summary, next: []step{{"cluster_remove_node", map[string]any{"node_id": id}, "shows the plan"}}}, nil
	}
	blocked := refused(refusal, input{values: map[string]any{"node_id": int64(id)}, tool: &tool{name: ops.RemoveNode.Tool}})
	a := &answer{body: body, summary: blocked.Message}
	if len(blocked.Blockers) > 0 {
		body["blockers"] = blocked.Blockers
	}
	if f := blocked.Fix; f != nil {
		a.next = []step{{f.Tool, f.Args, f.Why}}
	}
	return a, nil
}

func diagnoseMachine(ctx context.Context, s *Server, _ input) (*answer, error) {
	findings, err := scenarios.Doctor(ctx, s.config.RunsDir)
	if err != nil {
		return nil, runnerFailure(err)
	}
	missing := 0
	for _, f := range findings {
		if !f.OK {
			missing++
		}
	}
	return &answer{body: map[string]any{"findings": findings}, summary: fmt.Sprintf("%d of %d things are missing", missing, len(findings))}, nil
}
