package app

import (
	"context"
	"crypto/rand"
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

	"github.com/ister-mq/ister/internal/records"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// Host is the run that a program is tested in.
type Host struct {
	Dir   string    // of the run
	Began time.Time // when the run did
	// Bootstrap, TLS and Token are for the proxy; Clients gives the same as options of a client.
	Bootstrap func() []string
	TLS       *tls.Config
	Token     string
	Clients   func() []kgo.Opt
	// Admins lists the admin addresses of the brokers, those that are not hindered first.
	Admins func() []string
	// IsAttached: the cluster was there before the run, and stays.
	IsAttached bool
	// Outages lists the broker faults and scaling steps so far.
	Outages func() []effect.Fault
	// StepOf names the step that a call belongs to.
	StepOf func(context.Context) string
	Say    func(string)
}

// App is a program under test. Its methods may be called concurrently.
type App struct {
	config    Config
	host      Host
	scratch   string
	extractor extractor
	ledger    *ledger
	proxy     *intercept.Proxy
	feeder    *feeder
	sink      sink
	copies    []*replica
	site      site
	registry  string         // the URL of the schema registry; "" if there is none
	codec     *records.Codec // of that registry, or nil

	cancel  context.CancelFunc
	workers sync.WaitGroup

	mu         sync.Mutex
	random     *mathrand.Rand // guarded by mu: chooses copies
	failure    error          // guarded by mu: why the runner cannot go on
	faults     []effect.Fault // guarded by mu: those that hit
	attempts   []Attempt      // guarded by mu
	recoveries []time.Time    // guarded by mu: when the program had caught up
	halted     string         // guarded by mu: why further faults are pointless
	stall      string         // guarded by mu: what the program failed to do in time
	floodTold  bool           // guarded by mu
}

// Start starts the copies and returns at once; AwaitOutput tells whether they work. The topics must exist. The App
// lives until Close, not only as long as ctx.
func Start(ctx context.Context, config Config, host Host) (_ *App, err error) {
	source, x, err := config.compile()
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(filepath.Join(host.Dir, "apps", config.Name))
	if err != nil {
		return nil, err
	}
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	a := &App{
		config: config, host: host, scratch: filepath.Join(dir, "dir"), extractor: x, cancel: cancel,
		random: mathrand.New(mathrand.NewPCG(uint64(config.Seed), 1)),
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, a.Close())
		}
	}()
	if err := os.MkdirAll(a.scratch, 0o700); err != nil {
		return nil, fmt.Errorf("create the program's directory: %w", err)
	}
	if err := a.openSite(ctx); err != nil {
		return nil, err
	}
	if err := a.connect(ctx, life, source); err != nil {
		return nil, err
	}
	a.proxy, err = intercept.New(intercept.Config{
		Bootstrap: host.Bootstrap, TLS: host.TLS, Token: host.Token, Observe: a.ledger.observe,
	})
	if err != nil {
		return nil, fmt.Errorf("start the proxy: %w", err)
	}
	return a, a.startCopies(life)
}

// connect starts the feeder, paused, and the sink. They work until life ends.
func (a *App) connect(ctx, life context.Context, source *source) error {
	ctx, cancel := context.WithTimeout(ctx, max(a.config.StartTimeout, time.Minute))
	defer cancel()
	c := a.config
	producing := append(a.clientOptions(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProduceRequestTimeout(5*time.Second), kgo.UnknownTopicRetries(-1),
		kgo.ProducerBatchCompression(kgo.NoCompression())) // A client may lack a codec.
	client, err := kgo.NewClient(producing...)
	if err != nil {
		return fmt.Errorf("create the producer of inputs: %w", err)
	}
	f := &feeder{
		source: source, client: client, options: producing, rate: c.Rate, number: max(1, c.FirstID),
		random: mathrand.New(mathrand.NewPCG(uint64(c.Seed), 2)), seqs: map[string]int{}, sinceAbort: abortAfter,
	}
	a.feeder = f
	if f.encoder, err = a.openRegistry(ctx, life, source); err != nil {
		return err
	}
	ends, err := endOffsets(ctx, client, c.Input)
	if err != nil {
		return err
	}
	a.ledger = newLedger(c.Input, len(ends))
	keys := c.Keys
	if keys == 0 {
		keys = 2 * len(ends)
	}
	f.ledger, f.keys = a.ledger, spreadKeys(keys, len(ends))
	if c.Expect == effect.ExactlyOnce {
		f.abortAs = "ister-test-" + rand.Text()
	}
	if c.Output != "" {
		err = a.openTopic(ctx)
	} else {
		a.openCommand(ctx)
	}
	if err != nil {
		return err
	}
	if slices.Max(slices.Collect(maps.Values(ends))) > 0 {
		// The program may process records that were there before. Their ids are unknown, so ours come from the clock.
		f.number = max(f.number, time.Now().UnixMicro())
		a.ledger.foreign = func(string) bool { return true }
	}
	a.workers.Go(func() { a.sink.run(life) })
	a.workers.Go(func() { a.fail(f.run(life)) })
	return nil
}

func (a *App) clientOptions() []kgo.Opt {
	return slices.Clip(append(a.host.Clients(), kgo.ClientID("ister-test"), kgo.MetadataMinAge(retryAfter),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryAfter }), kgo.RequestTimeoutOverhead(5*time.Second)))
}

func (a *App) openTopic(ctx context.Context) error {
	ends, err := endOffsets(ctx, a.feeder.client, a.config.Output)
	if err != nil {
		return err
	}
	sink, err := newTopicSink(a.config.Output, ends, a.clientOptions(), a.ledger, a.extractor)
	a.sink, sink.codec = sink, a.codec
	return err
}

// openCommand runs the output command once before the program starts. What it prints then is left from earlier runs:
// it is ignored, and new ids begin after the highest one in it.
func (a *App) openCommand(ctx context.Context) {
	values := a.placeholders()
	s := &commandSink{
		line: expand(a.config.OutputCommand, quoted(values)), env: a.environment(values), runDir: a.host.Dir,
		timeout: a.config.StallTimeout, ledger: a.ledger, extractor: a.extractor, turn: make(chan struct{}, 1),
	}
	a.sink = s
	s.refresh(ctx) // There may be no file or table yet.
	old := map[string]bool{}
	for _, out := range a.ledger.snapshot(nil).Outputs {
		old[out.ID] = true
		a.feeder.number = max(a.feeder.number, numberOf(out.ID)+1)
	}
	a.ledger.replace(nil)
	a.ledger.foreign = func(id string) bool { return old[id] }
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
func (a *App) Close() error {
	a.cancel()
	a.workers.Wait()
	if a.proxy != nil {
		a.proxy.Close()
	}
	if a.feeder != nil {
		a.feeder.close()
	}
	err := a.site.close()
	for _, r := range a.copies {
		err = errors.Join(err, r.log.close())
	}
	return err
}
