package mcp

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios"
)

// A run with the setup attach works on the cluster that the server was started for, with the server's login. A client
// cannot name another cluster.

const (
	// attached is the setup that runs on a cluster which is there already.
	attached = "attach"
	// attachedMark is the suffix of the file that tells an attached run of a tool from one of a person.
	attachedMark = ".attached"
	// changesShown bounds the steps that the plan of such a run shows.
	changesShown = 30
)

// attachment is how a runner reaches the server's cluster.
type attachment struct {
	admin   []string // of the brokers that are up
	waiting []string // admin addresses of brokers that wait to be added, and that the run may add
	kafka   []string // flags for Apache Kafka, in place of the addresses above
	env     []string // the login; never on a command line
}

func (a *attachment) words() []string {
	if len(a.kafka) > 0 {
		return a.kafka
	}
	return []string{"--" + flagname.Admin + "=" + strings.Join(slices.Concat(a.admin, a.waiting), ",")}
}

// loginFiles are the variables that give a process the files of a login.
func loginFiles(authority, certificate string) []string {
	var env []string
	for variable, file := range map[string]string{client.CAVariable: authority, client.CertificateVariable: certificate} {
		if path, err := filepath.Abs(file); err == nil && file != "" {
			env = append(env, variable+"="+path)
		}
	}
	return env
}

// attachment asks the cluster for its brokers, since a runner has to be told all of them.
func (s *Server) attachment(ctx context.Context) (*attachment, error) {
	listed, err := s.admin.Brokers.ListBrokers(ctx, &adminv1.ListBrokersRequest{})
	if err != nil {
		return nil, err
	}
	token := s.config.client().CurrentToken() // The runner finds out whether Kafka's port takes it.
	// The empty values replace a login in this process's environment, which may be that of another cluster.
	out := &attachment{env: []string{client.TokenVariable + "=" + token, client.CAVariable + "=", client.CertificateVariable + "="}}
	out.env = append(out.env, s.config.loginFiles...)
	for _, b := range listed.GetBrokers() {
		if address := b.GetEndpoints().GetAdmin(); address != "" && !b.GetFenced() {
			out.admin = append(out.admin, s.withScheme(address))
		}
	}
	if len(out.admin) == 0 {
		out.admin = s.config.Endpoints
	}
	return out, nil
}

// withScheme keeps TLS for an address where no file of the login asks for it, and the consent to go without.
func (s *Server) withScheme(address string) string {
	if s.config.TLS != nil && len(s.config.loginFiles) == 0 && !strings.Contains(address, "://") {
		return "https://" + address
	}
	return s.config.client().Endpoint(address)
}

// attachmentFor is the cluster of a run of these steps.
func (s *Server) attachmentFor(ctx context.Context, steps []scenarios.PlannedStep) (*attachment, error) {
	if s.config.hasKafka() {
		out := &attachment{}
		if len(s.config.KafkaBrokers) > 0 {
			out.kafka = append(out.kafka, "--"+flagname.Kafka+"="+strings.Join(s.config.KafkaBrokers, ","))
		}
		if s.config.KafkaCommandConfig != "" {
			out.kafka = append(out.kafka, "--"+kafkalogin.Flag+"="+s.config.KafkaCommandConfig)
		}
		return out, nil
	}
	on, done := s.reachable(ctx)
	defer done()
	out, err := on.attachment(ctx)
	addsBroker := slices.ContainsFunc(steps, func(one scenarios.PlannedStep) bool {
		return one.Use == "cluster.add_node"
	})
	if err != nil || !addsBroker {
		return out, err
	}
	members, err := on.admin.Cluster.ListMembers(ctx, &adminv1.ListMembersRequest{})
	for _, b := range members.GetWaiting() {
		out.waiting = append(out.waiting, s.withScheme(b.GetEndpoints().GetAdmin()))
	}
	return out, err
}

// planAttached finds the cluster of a run with the setup attach, and says what the run does to it.
func (s *Server) planAttached(ctx context.Context, found *scenarios.Listed, in input) (*attachment, *effect, error) {
	steps, err := scenarios.Plan(found.ID, in.texts("aspects"))
	if err != nil {
		return nil, nil, runnerFailure(err)
	}
	cluster, err := s.attachmentFor(ctx, steps)
	if err != nil {
		return nil, nil, err
	}
	var changes []string
	for _, one := range steps {
		if Risk(one.Risk) != ReadOnly {
			changes = append(changes, abridge(fmt.Sprintf("%s (%s): %s", one.Use, one.Risk, one.Title)))
		}
	}
	what := map[string]any{
		"starts": found.ID, "on_the_cluster": cluster.words(), "steps_hash": hash(steps),
		"changing_steps": len(changes), "first_changes": changes[:min(len(changes), changesShown)],
	}
	if found.File != "" {
		source, err := readBounded(found.File, resourceMax)
		if err != nil {
			return nil, nil, err
		}
		what["content_hash"] = hash(source)
	}
	summary := fmt.Sprintf("%s runs on the user's cluster (%s), and %s it", found.ID,
		strings.Join(cluster.words(), " "), plural.Phrase(len(changes), "step changes", "steps change"))
	if len(cluster.waiting) > 0 {
		summary += "; it adds a broker that waits, and retires it at the end: " + strings.Join(cluster.waiting, ", ")
	}
	return cluster, &effect{what: what, summary: summary}, nil
}

// besideRun is a file that this server keeps about a run. The run's own directory is covered by checksums.
func (s *Server) besideRun(id, suffix string) string {
	return filepath.Join(s.config.RunsDir, runnerLogs, id+suffix)
}

func (s *Server) writeBesideRun(id, suffix string, content []byte) error {
	file := s.besideRun(id, suffix)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return os.WriteFile(file, content, 0o600)
}

// startAttached is startRun on a cluster that is there.
func (s *Server) startAttached(ctx context.Context, id string, words []string, on *attachment, usage *fix) error {
	if err := s.writeBesideRun(id, attachedMark, nil); err != nil {
		return fmt.Errorf("mark the run: %w", err)
	}
	// It has no cluster that an admin tool could be confused with.
	before := s.lastRun.Load()
	defer s.lastRun.Store(before)
	err := s.startRun(ctx, id, slices.Concat(s.config.Runner, words, on.words()), usage, on.env...)
	if f, isFailure := err.(*failure); isFailure && f.Code == codeRunnerEnded {
		_ = os.Remove(s.besideRun(id, attachedMark)) // There is no run, and a person may take its name.
	}
	return err
}

// isAttachedByTool reports whether a tool has started a run on its server's cluster.
func (s *Server) isAttachedByTool(r *runfile.Run) bool {
	_, err := os.Stat(s.besideRun(r.ID, attachedMark))
	return r.Setup == attached && err == nil
}
