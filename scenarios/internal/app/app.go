package app

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// Host is the run that a program is tested in.
type Host struct {
	Dir   string    // of the run
	Began time.Time // when the run did
	// Bootstrap and Login are for Kafka clients and the proxy; TLS, Token and Given are for the admin API.
	Bootstrap func() []string
	TLS       *tls.Config
	Token     string
	Given     client.Options
	Login     kafkalogin.Login
	// Admins lists the admin addresses of the brokers, those that are not hindered first.
	Admins func() []string
	// IsAttached: the cluster was there before the run, and stays.
	IsAttached bool
	// Outages lists the broker faults and scaling steps so far.
	Outages func() []effect.Fault
	// StepOf names the step that a call belongs to.
	StepOf func(context.Context) string
	Say    func(string)
	// Left is told of what the run has made and cannot remove.
	Left func(string)
	// Reset deletes topics and groups, and creates the topics of the test anew.
	Reset func(ctx context.Context, topics, groups []string) error
}

// App is a program under test. Its methods may be called concurrently.
type App struct {
	config       Config
	host         Host
	scratch      string
	extractor    extractor
	readyAt      time.Time
	inputID      place
	ledger       *ledger
	proxy        *intercept.Proxy
	feeder       *feeder
	compressor   *mixedCompressor
	sink         sink
	copies       []*replica
	spare        []*replica       // copies that were stopped at the start
	compared     *effect.Evidence // once the runs without faults are made
	site         site
	dependencies dependencies
	starvation   starvation
	selector     selector
	known        []effect.Known
	registry     string         // the URL of the schema registry; "" if there is none
	codec        *records.Codec // of that registry, or nil

	cancel  context.CancelFunc
	workers sync.WaitGroup
	closing sync.Once

	mu         sync.Mutex
	random     *mathrand.Rand // guarded by mu: chooses copies
	failure    error          // guarded by mu: why the runner cannot go on
	faults     []effect.Fault // guarded by mu: those that hit
	attempts   []Attempt      // guarded by mu
	recoveries []time.Time    // guarded by mu: when the program had caught up
	halted     string         // guarded by mu: why further faults are pointless
	stall      *stall         // guarded by mu: the one that the program is in, or nil
	cured      []*stall       // guarded by mu: those after which a restart got it going again
	unfinished int            // guarded by mu: inputs that it had not finished in the stall that it is in
	floor      Floor          // guarded by mu
	floodTold  bool           // guarded by mu

	remembered *effect.Evidence // guarded by mu: as it was after the last fault; nil after a verdict
}

// Start starts the copies and returns at once; AwaitOutput tells whether they work. The topics must exist. The App
// lives until Close, not only as long as ctx.
func Start(ctx context.Context, config Config, host Host) (_ *App, err error) {
	tape, x, err := config.compile()
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(filepath.Join(host.Dir, "apps", config.Name))
	if err != nil {
		return nil, err
	}
	if config.Settle > config.StartTimeout { // The first output may come that late, too.
		config.StartTimeout += config.Settle
	}
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	a := &App{
		config: config, host: host, scratch: filepath.Join(dir, "dir"), extractor: x, cancel: cancel,
		compressor: newMixedCompressor(),
		random:     mathrand.New(mathrand.NewPCG(uint64(config.Seed), 1)),
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, a.Close())
		}
	}()
	a.selector.Selection = config.Selection
	a.selector.shard, _ = ParseShard(config.Shard) // It has been checked.
	if a.known, err = config.knownFailures(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(a.scratch, 0o700); err != nil {
		return nil, fmt.Errorf("create the program's directory: %w", err)
	}
	if err := a.openSite(ctx); err != nil {
		return nil, err
	}
	if err := a.openDependencies(ctx); err != nil {
		return nil, err
	}
	if err := a.connect(ctx, life, tape); err != nil {
		return nil, err
	}
	a.proxy, err = intercept.New(intercept.Config{
		Bootstrap: host.Bootstrap, Login: host.Login, Observe: a.ledger.observe,
	})
	if err != nil {
		return nil, fmt.Errorf("start the proxy: %w", err)
	}
	a.compressor.proxy.Store(a.proxy)
	if a.site.containers == nil { // Their processes do not descend from this one.
		a.workers.Go(func() { a.starvation.watch(life, processWaits.look) })
	}
	return a, a.startCopies(life)
}

// connect starts the feeder, paused, and the sinks. They work until life ends.
func (a *App) connect(ctx, life context.Context, t *tape) error {
	ctx, cancel := context.WithTimeout(ctx, max(a.config.StartTimeout, time.Minute))
	defer cancel()
	c := a.config
	producing := append(a.clientOptions(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProduceRequestTimeout(5*time.Second), kgo.UnknownTopicRetries(-1),
		kgo.WithCompressor(a.compressor))
	client, err := kgo.NewClient(producing...)
	if err != nil {
		return fmt.Errorf("create the producer of inputs: %w", err)
	}
	f := &feeder{tape: t, client: client, options: producing, script: c.script}
	f.traits = func() intercept.Traits { return a.proxy.Traits() } // The proxy starts later.
	a.feeder, a.inputID = f, t.sources[c.Input].id
	if c.isCompared() {
		f.script.rate = cmp.Or(f.script.rate, c.Rate, comparedRate)
	}
	f.script.rate = cmp.Or(f.script.rate, c.Rate, defaultRate)
	if err := a.openRegistry(ctx, life, t); err != nil {
		return err
	}
	counts, isUsed := map[string]int{}, false
	if c.handedBy() != "" {
		counts[""], f.hands = 1, newHands(a)
	}
	for _, topic := range slices.Concat(c.inputs(), c.Table) {
		ends, err := endOffsets(ctx, client, topic)
		if err != nil {
			return err
		}
		counts[topic], isUsed = len(ends), isUsed || slices.Max(slices.Collect(maps.Values(ends))) > 0
	}
	t.load(maps.Clone(counts))
	maps.DeleteFunc(counts, func(topic string, _ int) bool { return slices.Contains(c.Table, topic) })
	a.ledger = newLedger(counts)
	a.ledger.tables = c.Table
	f.ledger, a.ledger.isCompared, a.ledger.evidence.HandedBy = a.ledger, c.isCompared(), c.handedBy()
	a.ledger.staged, a.ledger.evidence.Staged = c.mayHaveOutbox(), c.mayHaveOutbox()
	if isUsed {
		// The program may process records that were there before. Their ids are unknown, so ours come from the clock.
		t.first = max(t.first, time.Now().UnixMicro())
		a.ledger.foreign = func(string) bool { return true }
	}
	if err := a.openSinks(ctx, life); err != nil {
		return err
	}
	a.workers.Go(func() { a.fail(f.run(life)) })
	return nil
}

func (a *App) clientOptions() []kgo.Opt {
	return a.host.Login.At(a.host.Bootstrap()...).Options(kgo.ClientID("ister-test"), kgo.MetadataMinAge(retryAfter),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryAfter }), kgo.RequestTimeoutOverhead(5*time.Second))
}

// fail keeps the first error of a worker, with which every wait then ends.
func (a *App) fail(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.failure == nil {
		a.failure = err
	}
}

// Name is the program's name in the scenario.
func (a *App) Name() string { return a.config.Name }

// Traits is what the proxy has seen the program use.
type Traits struct {
	Groups                    []string
	Idempotent, Transactional bool
}

// Traits returns those of all processes so far.
func (a *App) Traits() Traits {
	var t Traits
	for _, s := range a.proxy.Statuses() {
		t.Groups = append(t.Groups, s.Groups...)
		t.Idempotent, t.Transactional = t.Idempotent || s.Idempotent, t.Transactional || s.Transactional
	}
	t.Groups = distinct(t.Groups)
	return t
}

func distinct(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// listed is names for a message.
func listed(names []string) string { return excerpt(strings.Join(distinct(names), ", ")) }

// Close kills the copies with all that they started, and completes their logs.
func (a *App) Close() (err error) {
	a.closing.Do(func() { err = a.close() })
	return err
}

func (a *App) close() error {
	a.cancel()
	a.workers.Wait()
	if a.proxy != nil {
		a.proxy.Close()
	}
	if a.feeder != nil {
		a.feeder.close()
	}
	a.dependencies.close(a.host.Left)
	err := a.site.close()
	for _, r := range slices.Concat(a.copies, a.spare) {
		err = errors.Join(err, r.log.close())
	}
	return err
}
