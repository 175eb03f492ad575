package mcp

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/runfile"
)

// With prove, a change is made inside the scenario of `ister prove`, which outlives the client and the server. The
// scenario's command is `ister mcp --carry-out FILE`; see proof_command.go. What the client said is in that file, so no
// shell sees it.

const (
	proofScenario = "delivery-check"
	// proofWithin is how long a change may take under a proof.
	proofWithin = "168h"
	// proofPoll is the time between two looks at a proof.
	proofPoll = 250 * time.Millisecond
	// proofMargin is the time that a call keeps for its answer while it waits for a verdict.
	proofMargin = 8 * time.Second
	// statusProving is the status of a change whose proof has not ended.
	statusProving = "proving"
)

var proveArgument = argument{
	name: "prove", kind: kindBoolean, fallback: false,
	doc: "do it under test traffic, with a verdict on whether records were lost",
}

// movingTools exist to move partitions. Their proof is inconclusive unless it sees one move.
var movingTools = []string{
	addNodeName, "cluster_onboard", "brokers_rebalance", "brokers_unload", "brokers_replace", "topics_move",
	"topics_set_replication",
}

// deletingTools delete records of the topic that they name, which the proof therefore does not compare.
var deletingTools = []string{"topics_delete", "topics_delete_records"}

// offsetTools delete or reset the offsets of the group that they name, which the proof therefore does not compare.
var offsetTools = []string{"groups_delete", "groups_reset_offsets"}

type proofState struct {
	RunID   string `json:"run_id"`
	Verdict string `json:"verdict" doc:"running or pass; any other is an error"`
	Dir     string `json:"directory" doc:"the evidence"`
}

// changesCluster reports whether a tool changes a cluster of Ister.
func (t *tool) changesCluster() bool { return t.isAdmin() && t.risk != ReadOnly }

// act runs a tool whose plan, if it needs one, holds.
func (s *Server) act(ctx context.Context, in input) (*answer, error) {
	if !in.tool.changesCluster() || in.yes(dryRunArgument.name) {
		return in.tool.run(ctx, s, in)
	}
	if in.yes(proveArgument.name) {
		return s.prove(ctx, in)
	}
	return in.tool.run(ctx, s, in)
}

func (s *Server) prove(ctx context.Context, in input) (*answer, error) {
	if in.tool.runsDry() { // A change that would be refused gets no proof.
		dry := in
		dry.values = maps.Clone(in.values)
		dry.values[dryRunArgument.name] = true
		if _, err := in.tool.run(ctx, s, dry); err != nil {
			return nil, err
		}
	}
	if err := s.roomForARun(); err != nil {
		return nil, err
	}
	id := s.newRunID("prove")
	if err := s.startProof(ctx, id, in); err != nil {
		return nil, err
	}
	return s.awaitProof(ctx, id)
}

func (s *Server) startProof(ctx context.Context, id string, in input) error {
	cluster, err := s.attachment(ctx)
	if err != nil {
		return err
	}
	compared, err := s.comparedTopics(ctx, in)
	if err != nil {
		return err
	}
	call := provenCall{Tool: in.tool.name, Args: in.given(), Admin: cluster.admin, Effect: in.effect.lasting()}
	delete(call.Args, proveArgument.name)
	delete(call.Args, targetArgument.name)
	if err := s.writeBesideRun(id, callSuffix, mustJSON(call)); err != nil {
		return fmt.Errorf("keep the call for its proof: %w", err)
	}
	var command []string
	binary := s.config.Runner[:max(1, len(s.config.Runner)-1)] // Without "scenario"; both binaries have mcp.
	for _, word := range slices.Concat(binary, []string{"mcp", "--" + carryOutFlag, s.besideRun(id, callSuffix)}) {
		command = append(command, text.Word(word))
	}
	words := []string{
		"run", proofScenario, "--setup", attached, "--param", "during=" + strings.Join(command, " "),
		"--param", "within=" + proofWithin, "--param", "compare=" + compared,
		"--param", "prefix=prove-" + id[strings.LastIndex(id, "-")+1:] + "-", // Two proofs may run at once.
	}
	if !slices.Contains(movingTools, in.tool.name) {
		words = append(words, "--param", "changes_min=0")
	}
	s.scenarioFiles.RLock()
	defer s.scenarioFiles.RUnlock()
	return s.startAttached(ctx, id, words, cluster, nil)
}

// comparedTopics are the user's topics that must keep their records, as the scenario takes them.
func (s *Server) comparedTopics(ctx context.Context, in input) (string, error) {
	if slices.Contains(offsetTools, in.tool.name) {
		return "*," + runfile.WithoutGroup(in.text("group_id")), nil
	}
	if !slices.Contains(deletingTools, in.tool.name) {
		return "*", nil
	}
	named, err := s.admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: in.text("name")})
	if err != nil {
		return "", err
	}
	all, err := s.admin.Topics.ListTopics(ctx, &adminv1.ListTopicsRequest{})
	var others []string
	for _, t := range all.GetTopics() {
		if name := t.GetKafkaName(); name != named.GetTopic().GetKafkaName() && !strings.HasPrefix(name, "__") {
			others = append(others, name)
		}
	}
	return strings.Join(others, ","), err
}

// awaitProof waits for the verdict as long as the call may take.
func (s *Server) awaitProof(ctx context.Context, id string) (*answer, error) {
	deadline, isBounded := ctx.Deadline()
	setProgress(ctx, "The change is made under the proof "+id)
	state := proofState{RunID: id, Verdict: string(runfile.Running), Dir: filepath.Join(s.config.RunsDir, id)}
	for !isBounded || time.Until(deadline) > proofMargin {
		info, err := s.runInfoOf(id)
		if err != nil {
			return nil, err
		}
		if run := summaryOf(info); run.Ended {
			state.Verdict = run.Verdict
			return s.proofAnswer(state, info.Run)
		}
		if err := sleep.For(ctx, proofPoll); err != nil {
			return nil, err
		}
	}
	return &answer{
		body:    map[string]any{"status": statusProving, "proof": state},
		summary: "The change is being made under the proof " + id + ", which has no verdict yet. Do not call again",
		next:    []step{{"scenario_wait", map[string]any{"run_id": id, "until": "end"}, "wait for the verdict"}},
	}, nil
}

// proofAnswer is the tool's own result with the verdict. Any verdict but a pass is an error.
func (s *Server) proofAnswer(state proofState, r *runfile.Run) (*answer, error) {
	change := s.provenChange(r)
	report := step{"scenario_report", map[string]any{"run_id": r.ID}, "has each criterion"}
	if state.Verdict == string(runfile.Pass) && change.Error == nil && change.Result != nil {
		body, err := object(change.Result)
		if err != nil {
			return nil, err
		}
		body["status"], body["proof"] = statusDone, state
		summary := "PASS, nothing was lost: " + change.Summary
		for _, c := range r.Criteria {
			if c.ID == "lost" || c.ID == "kept" {
				summary += "; " + c.Detail
			}
		}
		if len(r.Notes) > 0 {
			summary += "; " + abridgeTo(strings.Join(r.Notes, " "), 500)
		}
		if len(r.Leftovers) > 0 {
			summary += "; the proof left behind: " + strings.Join(r.Leftovers, ", ")
		}
		return &answer{body: body, summary: summary, next: []step{report}}, nil
	}
	f := &failure{
		Code: codeProofInconclusive, Got: "the verdict " + state.Verdict, Expected: "the verdict pass", Fix: fixOf(report),
		Message: fmt.Sprintf("the proof %s has ended with the verdict %s. %s", r.ID, state.Verdict, change.Summary),
	}
	for _, c := range slices.Concat(r.Criteria, r.Guards) {
		if c.Status == "fail" && len(f.Blockers) < blockersMax {
			found := fmt.Sprintf("%s: %s, expected %s %s. %s", c.Title, c.Observed, c.Op, c.Expected, c.Detail)
			f.Blockers = append(f.Blockers, blocker{Code: c.ID, Object: "the proof", Message: abridgeTo(found, 400)})
		}
	}
	if len(f.Blockers) == 0 && len(r.Failures) > 0 {
		f.Got += ": " + abridgeTo(r.Failures[0].Message, 600)
	}
	if state.Verdict == string(runfile.Fail) {
		f.Code, f.Advice = codeProofFailed, "keep every broker and its data, and tell the user"
	}
	return nil, f
}

// isProof reports whether a run is the proof of a tool's change.
func (s *Server) isProof(r *runfile.Run) bool {
	_, err := os.Stat(s.besideRun(r.ID, callSuffix))
	return err == nil
}

// provenChange tells what became of the change of a proof.
func (s *Server) provenChange(r *runfile.Run) provenResult {
	var out provenResult
	raw, err := readBounded(s.besideRun(r.ID, callSuffix+resultSuffix), provenMax)
	switch {
	case err == nil && json.Unmarshal(raw, &out) == nil:
		return out
	case os.IsNotExist(err): // The command writes the file before it does anything.
		return provenResult{Summary: "The change has not been begun"}
	}
	return provenResult{Summary: "Whether the change was made is not known: look before calling again"}
}
