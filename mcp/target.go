package mcp

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/certs"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios"
)

// An admin tool talks to the server's cluster, or with run_id to that of a run. Both may be up at once and look alike,
// so every result names its cluster, and the calls that it suggests stay on that one.

// identifyMax bounds the question for a cluster's id, which runs beside the call.
const identifyMax = 2 * time.Second

var targetArgument = argument{name: "run_id", kind: kindString, doc: "use the cluster of this run", pattern: patternRun}

// target is the cluster that a call talks to.
type target struct {
	ID    string   `json:"id,omitempty"` // left out where the cluster did not say
	RunID string   `json:"run_id,omitempty"`
	Admin []string `json:"admin"`
}

// isAdmin reports whether a tool talks to a cluster.
func (t *tool) isAdmin() bool {
	return !t.actsOnTheMachine() && t.name != "diagnose_machine"
}

// actsOnTheMachine reports a tool that starts programs where the server runs, which a cluster's token does not allow.
func (t *tool) actsOnTheMachine() bool {
	return t.isStep() || t.toolset == toolsetScenario || t.toolset == toolsetKafka || t.toolset == toolsetExplore
}

func newAdmin(config Config) (*client.Client, error) {
	options := config.client()
	options.RetryFor, options.ChangeTimeout = 8*time.Second, 20*time.Second
	options.RepeatFor = options.ChangeTimeout
	return client.New(options)
}

// handleAdmin runs an admin tool on the cluster that the call is for.
func (s *Server) handleAdmin(ctx context.Context, in input, run handler) (*answer, error) {
	on, at, done, err := s.clusterOf(ctx, in)
	if err != nil {
		return nil, err
	}
	defer done()
	identified := make(chan string, 1)
	go func() {
		ctx, cancel := context.WithTimeout(ctx, identifyMax)
		defer cancel()
		status, _ := on.admin.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{}) // Not every user may ask.
		if !on.isOfRun {
			on.learn(ctx, status)
		}
		identified <- status.GetClusterId()
	}()
	a, err := run(ctx, on, in)
	at.ID = <-identified
	if err != nil {
		f := failureOf(err, in)
		if f.Cluster = at; f.Fix != nil {
			f.Fix.Args = s.aimed(f.Fix.Tool, f.Fix.Args, at)
		}
		f.Message += s.caveat(at)
		return nil, f
	}
	for i, call := range a.next {
		a.next[i].Args = s.aimed(call.Tool, call.Args, at)
	}
	a.cluster, a.summary = at, a.summary+s.caveat(at)
	return a, nil
}

// clusterOf is this server as it reaches the cluster that a call is for. The caller calls done when it is finished.
func (s *Server) clusterOf(ctx context.Context, in input) (on *Server, at *target, done func(), err error) {
	id := in.text(targetArgument.name)
	if id != "" {
		if _, record, err := s.findRun(id); err == nil && s.isAttachedByTool(record) {
			id = "" // Its cluster is the server's.
		}
	}
	if id == "" {
		on, done = s.reachable(ctx)
		return on, &target{Admin: on.config.Endpoints}, done, nil
	}
	if on, at, err = s.onRun(id); err != nil {
		return nil, nil, nil, err
	}
	in.values[targetArgument.name] = at.RunID // "last" may be another run by the next call.
	return on, at, on.admin.Close, nil
}

// aimed keeps a suggested call on a run's cluster.
func (s *Server) aimed(name string, args map[string]any, at *target) map[string]any {
	if at.RunID == "" || !slices.ContainsFunc(s.known, func(t tool) bool { return t.name == name && t.isAdmin() }) {
		return args
	}
	out := map[string]any{targetArgument.name: at.RunID}
	maps.Copy(out, args)
	return out
}

// caveat says which cluster answered, wherever two could be confused.
func (s *Server) caveat(at *target) string {
	if at.RunID != "" {
		return " (cluster of run " + at.RunID + ")"
	}
	if run := s.lastRun.Load(); run != nil && s.mayHaveCluster(*run) {
		return fmt.Sprintf(" (cluster at %s, NOT that of run %s: for that, pass run_id)",
			strings.Join(at.Admin, ","), *run)
	}
	return ""
}

// mayHaveCluster reports a run whose own cluster is up, or is still to come.
func (s *Server) mayHaveCluster(run string) bool {
	info, err := s.runInfoOf(run)
	return err == nil && !shared(info.Run.Setup) && !isClusterGone(info)
}

func isClusterGone(info scenarios.RunInfo) bool {
	if info.Run.Kept {
		return info.Run.Setup == "process" && info.Processes == 0
	}
	return summaryOf(info).Ended
}

// onRun is this server with a run's cluster in place of its own, and without its login. The caller closes its client.
func (s *Server) onRun(id string) (*Server, *target, error) {
	dir, record, err := s.findRun(id)
	if err != nil {
		return nil, nil, err
	}
	if shared(record.Setup) {
		return nil, nil, notContained(record)
	}
	info, err := s.runInfoOf(record.ID)
	if err != nil {
		return nil, nil, err
	}
	args := map[string]any{"run_id": record.ID}
	if isClusterGone(info) {
		return nil, nil, &failure{
			Code: codeRunEnded, Message: "the cluster of run " + record.ID + " is gone", Got: summaryOf(info).Verdict,
			Expected: "a live run, or one that was started with keep always",
			Fix:      &fix{Tool: "scenario_report", Args: args, Why: "has what the run measured"},
		}
	}
	endpoints, err := runfile.LoadEndpoints(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	if len(endpoints.Admin) == 0 {
		return nil, nil, &failure{
			Code: codeUnreachable, Message: "no broker of run " + record.ID + " is up", Got: "none",
			Expected: "a broker",
			Retry:    true, Fix: &fix{Tool: "scenario_wait", Args: args, Why: "says where the run is"},
		}
	}
	on := *s
	on.isOfRun = true
	on.config.Endpoints, on.config.TLS, on.config.Token = endpoints.Admin, nil, ""
	on.config.loginFiles, on.config.given = nil, client.Options{Cleartext: true} // Its credentials end with the run.
	authority := filepath.Join(dir, scenarios.CAFile)
	if _, err := os.Stat(authority); err == nil {
		certificate := filepath.Join(dir, scenarios.CertificateFile)
		on.config.loginFiles = loginFiles(authority, certificate)
		on.config.TLS, err = certs.ClientConfig(authority, certificate)
		if err != nil {
			return nil, nil, err
		}
	}
	on.admin, err = newAdmin(on.config)
	return &on, &target{RunID: record.ID, Admin: endpoints.Admin}, err
}
