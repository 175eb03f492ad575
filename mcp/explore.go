package mcp

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios"
	"github.com/ister-mq/ister/setups/process"
)

const (
	exploreName     = "scenario_explore"
	exploreWaitName = "scenario_explore_wait"
	// exploreBudgetMax bounds the budget, in seconds.
	exploreBudgetMax = 24 * 60 * 60
)

type exploration struct {
	ID           string           `json:"id"`
	Verdict      string           `json:"verdict" doc:"running, abandoned, or as that of a run"`
	Ended        bool             `json:"ended"`
	Seed         int64            `json:"seed"`
	Passed       int              `json:"passed" doc:"runs"`
	Failed       int              `json:"failed"`
	Inconclusive int              `json:"inconclusive" doc:"runs that are neither a pass nor a failure"`
	PairsTried   int              `json:"pairs_tried"`
	Pairs        int              `json:"pairs"`
	Error        string           `json:"error,omitempty"`
	Findings     []exploreFinding `json:"findings"`
}

type exploreFinding struct {
	Kind     string `json:"kind"`
	Message  string `json:"message"`
	File     string `json:"file" doc:"the scenario that fails"`
	Command  string `json:"command" doc:"runs it"`
	Evidence string `json:"evidence" doc:"directory of a run that failed"`
	Reruns   int    `json:"reruns"`
	Repeated int    `json:"repeated" doc:"reruns that failed in the same way"`
}

func exploreTools() []tool {
	id := argument{name: "id", kind: kindString, doc: "of the exploration", required: true, pattern: patternRun}
	return []tool{{
		name: exploreName, title: "Search for failing scenarios", toolset: toolsetExplore, risk: Contained,
		doc: "Start writing and running scenarios, each an operation beside overlapping faults on brokers of its own. " +
			"A failure is shrunk to a short file. It returns at once, and goes on without the client.",
		arguments: []argument{
			{
				name: "budget_s", kind: kindInteger, doc: "seconds after which no run begins",
				min: 1, max: exploreBudgetMax, fallback: int64(300),
			},
			{name: "seed", kind: kindInteger, doc: "seed of what is drawn; 0 picks one", fallback: int64(0)},
			{
				name: "setup", kind: kindString, doc: "how clusters are stood up", fallback: "process",
				oneOf: []string{"process", "netns", "container", "compose", "pods", "kafka"},
			},
		},
		result: typeSchema[exploration](), run: startExploration,
	}, {
		name: exploreWaitName, title: "Follow an exploration", toolset: toolsetExplore, risk: ReadOnly,
		doc: "Wait until an exploration has ended, or the time is up, and tell what it has found so far.",
		arguments: []argument{
			id, {name: "max_wait_s", kind: kindInteger, doc: "seconds; 0 only looks", max: waitMax, fallback: waitMax},
		},
		result: typeSchema[exploration](), list: "findings",
		run: func(ctx context.Context, s *Server, in input) (*answer, error) {
			return s.awaitExploration(ctx, in.text("id"), time.Duration(in.number("max_wait_s"))*time.Second)
		},
	}, {
		name: "scenario_explore_stop", title: "End an exploration", toolset: toolsetExplore, risk: Contained,
		doc: "End an exploration before its budget is spent. What it has found stays.", repeatable: true,
		arguments: []argument{id}, result: typeSchema[exploration](), list: "findings", run: stopExploration,
	}}
}

func startExploration(ctx context.Context, s *Server, in input) (*answer, error) {
	if err := s.roomForARun(); err != nil {
		return nil, err
	}
	s.scenarioFiles.RLock()
	defer s.scenarioFiles.RUnlock()
	id := s.newRunID("explore")
	words := []string{
		"explore", "--budget", fmt.Sprintf("%ds", in.number("budget_s")), "--setup", in.text("setup"),
		"--seed", strconv.FormatInt(in.number("seed"), 10),
	}
	// An exploration is no run whose cluster an admin tool could be meant for.
	before := s.lastRun.Load()
	defer s.lastRun.Store(before)
	if err := s.startRun(ctx, id, slices.Concat(s.config.Runner, words), nil); err != nil {
		return nil, err
	}
	return s.awaitExploration(ctx, id, 0)
}

func (s *Server) exploration(id string) (scenarios.Exploration, error) {
	state, err := scenarios.InspectExploration(s.config.RunsDir, id)
	if errors.Is(err, fs.ErrNotExist) {
		return state, &failure{
			Code: codeRunUnknown, Message: "no exploration is called " + id, Got: id,
			Expected: "the id that " + exploreName + " returned",
		}
	}
	return state, runnerFailure(err)
}

func stopExploration(ctx context.Context, s *Server, in input) (*answer, error) {
	state, err := s.exploration(in.text("id"))
	if err != nil {
		return nil, err
	}
	if state.Verdict == runfile.Running && process.Same(state.Runner.PID, state.Runner.Started) {
		err := platform.Signal(state.Runner.PID, syscall.SIGTERM)
		if err != nil && !errors.Is(err, syscall.ESRCH) { // It may have ended since the look.
			return nil, fmt.Errorf("signal the runner: %w", err)
		}
	}
	return s.awaitExploration(ctx, state.ID, stopMax)
}

func (s *Server) awaitExploration(ctx context.Context, id string, wait time.Duration) (*answer, error) {
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for wasGone := false; ; {
		state, err := s.exploration(id)
		if err != nil {
			return nil, err
		}
		if state.Verdict != runfile.Running || wasGone {
			return explorationAnswer(state, true), nil
		}
		// A runner that is gone may have written its verdict after the state was read, so that is read once more.
		if wasGone = state.IsAbandoned(); !wasGone && sleep.For(waiting, waitPoll) != nil {
			return explorationAnswer(state, false), ctx.Err()
		}
	}
}

func explorationAnswer(state scenarios.Exploration, hasEnded bool) *answer {
	out := exploration{
		ID: state.ID, Verdict: string(state.Verdict), Ended: hasEnded, Seed: state.Seed, Error: state.Error,
		Passed: state.Passed, Failed: state.Failed, Inconclusive: state.Inconclusive,
		PairsTried: state.PairsTried, Pairs: state.Pairs, Findings: []exploreFinding{},
	}
	if hasEnded && state.Verdict == runfile.Running {
		out.Verdict = verdictAbandoned
	}
	for _, f := range state.Findings {
		out.Findings = append(out.Findings, exploreFinding{
			f.Kind, abridgeTo(f.Message, 300), f.File, f.Command, f.Evidence, f.Reruns, f.Repeated,
		})
	}
	a := &answer{body: out, summary: strings.Join([]string{
		"Exploration " + out.ID + ": " + out.Verdict, plural.Count(len(out.Findings), "finding"),
		fmt.Sprintf("%d of %d pairs tried", out.PairsTried, out.Pairs),
	}, ", ")}
	if !hasEnded {
		a.next = []step{{exploreWaitName, map[string]any{"id": out.ID}, "wait for its end"}}
	}
	return a
}
