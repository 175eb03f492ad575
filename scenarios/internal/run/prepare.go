package run

import (
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/certs"
	"github.com/ister-mq/ister/internal/leaf/invocation"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/process"
)

// plannedTopics are the topics that the steps of a run create, as Kafka clients
// name them, as far as their names are known before.
func (e *engine) plannedTopics() []string {
	var names []string
	look := func(steps []*spec.Step) {
		for _, step := range spec.Flatten(steps) {
			if with, err := e.inputs(step); err == nil {
				names = append(names, verb.TopicsOf(step.Use, with)...)
			}
		}
	}
	look(e.options.Scenario.Setup)
	for _, stage := range e.options.Scenario.Stages(e.options.Aspects) {
		look(stage.Aspect.Steps)
	}
	return names
}

// prepare makes the cluster ready to be started.
func (e *engine) prepare(ctx context.Context) bool {
	s := e.options.Scenario
	e.log.Add(runfile.Event{Kind: runfile.RunStarted, Text: fmt.Sprintf("%s: run %s, seed %d, setup %s", s.ID, e.record.ID, e.options.Seed, e.options.Setup.Name())})
	if err := e.checkDisk(); err != nil {
		return e.unfit(err)
	}
	authority, secure, err := e.authority()
	if err != nil {
		return e.unfit(err)
	}
	cluster, err := e.options.Setup.New(ctx, setups.Options{
		Dir: e.dir, CAFile: authority, CacheDir: filepath.Join(e.options.RunsDir, cacheName), Binary: e.options.Binary,
		Say: func(text string) { e.log.Add(runfile.Event{Kind: runfile.StepSays, Text: text}) },
	})
	if err != nil {
		return e.unfit(fmt.Errorf("setup %s: %w", e.options.Setup.Name(), err))
	}
	token := ""
	if guarded, ok := cluster.(setups.Guarded); ok {
		secure, token = guarded.Login()
	}
	if err = e.limit(cluster); err == nil && e.options.Tie {
		e.untie, err = process.Tie(cluster, "")
	}
	if err != nil {
		e.record.Leftovers = append(e.record.Leftovers, cluster.Close(context.WithoutCancel(ctx))...)
		return e.unfit(err)
	}
	e.record.Versions["broker"], e.record.Versions["broker_sha256"] = cluster.Binary()
	e.writeBack(ctx, cluster)
	if _, isOnThisDisk := setups.As[setups.Stored](cluster); isOnThisDisk && !e.options.HasAmpleBounds {
		e.disk = probeDisk(ctx, e.dir, (*os.File).Sync)
	}
	recorder := history.NewRecorder()
	if e.journal, err = recorder.Journal(filepath.Join(e.dir, HistoryFile)); err != nil {
		return e.unfit(err)
	}
	config := verb.Config{
		RunID: e.record.ID, Seed: e.options.Seed, Dir: e.dir, Brokers: s.Brokers, Topics: e.plannedTopics(), Cluster: cluster, Recorder: recorder, TLS: secure, Token: token,
		SlowsStore:    uses(s, "store.slow"),
		StartsGroups:  uses(s, "groups.start"),
		CountsBrokers: uses(s, verb.ObjectiveVerb),
		MayFold:       verb.MayFold(s.AllSteps()),
		UpgradeBinary: e.options.UpgradeBinary, Versions: e.record.Versions,
		Say: func(text string) { e.log.Add(runfile.Event{Kind: runfile.StepSays, Text: text}) },
	}
	if c, ok := setups.As[interface{ KafkaLogin() *kafkalogin.Login }](cluster); ok {
		config.KafkaLogin = c.KafkaLogin()
	}
	config.Given = client.Options{Cleartext: true} // The credentials of the run's own brokers end with the run.
	if c, ok := setups.As[interface{ LoginOptions() client.Options }](cluster); ok {
		config.Given = c.LoginOptions()
	}
	e.env = verb.NewEnv(config)
	e.sampler = startSampler(context.WithoutCancel(ctx), &sampler{dir: e.dir, login: e.env.Login(), nameOf: e.env.NameOf, progress: e.env.Recorder.Progress, add: e.log.Add, actor: "scenario:" + e.record.ID + "/sampler"})
	e.sampler.see(cluster.Brokers())
	limits := s.LimitsOf(e.options.Aspects)
	e.space.look = func() []setups.Finding { return checkDiskFor(0, e.dir, e.options.Setup, limits) }
	e.machine = startMachine(e.options.HasAmpleBounds, func() cpuTime {
		e.space.shortage() // It remembers what it finds.
		brokers := cluster.Brokers()
		now := cpuTimeOf(brokers)
		if e.options.HasAmpleBounds {
			now.awake = awakeOf(brokers)
		}
		return now
	})
	return true
}

// authority makes the CA that the brokers of a secure run share, and the certificate by which clients
// log in. It gives the file of the CA and the settings of clients.
func (e *engine) authority() (string, *tls.Config, error) {
	if !e.options.Secure && !e.options.Scenario.TLS {
		return "", nil, nil
	}
	a, err := certs.NewAuthority(time.Now(), certs.AuthorityValid)
	if err != nil {
		return "", nil, err
	}
	key, err := certs.NewKey()
	if err != nil {
		return "", nil, err
	}
	who := certs.Identity{Role: certs.RoleClient, Name: verb.User}
	client, err := a.Issue(certs.Request{Identity: who, Key: key.Public(), Valid: certs.ClientValid}, time.Now())
	if err != nil {
		return "", nil, err
	}
	dir, err := filepath.Abs(e.dir)
	if err != nil {
		return "", nil, err
	}
	authority, own := filepath.Join(dir, verb.CAFile), filepath.Join(dir, verb.CertificateFile)
	for _, f := range []struct {
		name        string
		key         crypto.Signer
		certificate *x509.Certificate
	}{{authority, a.Key, a.Certificate}, {own, key, client}} {
		text, err := certs.Encode(f.key, f.certificate)
		if err != nil {
			return "", nil, err
		}
		if err := os.WriteFile(f.name, text, 0o600); err != nil {
			return "", nil, fmt.Errorf("write a certificate: %w", err)
		}
	}
	config, err := certs.ClientConfig(authority, own)
	return authority, config, err
}

// unfit notes that the environment cannot run this.
func (e *engine) unfit(err error) bool {
	e.failed, e.envErr = true, true
	e.tell(runfile.Unfit, runfile.Failure{
		Message: err.Error(), Observed: err.Error(),
		Expected: "a machine on which setup " + e.options.Setup.Name() + " works: see " +
			invocation.Scenario("doctor", "--setup", e.options.Setup.Name()),
		Evidence: []string{filepath.Join(e.dir, runfile.EventsFile)},
	})
	return false
}

func uses(s *spec.Scenario, verb string) bool {
	return slices.ContainsFunc(s.AllSteps(), func(step *spec.Step) bool { return step.Use == verb })
}
