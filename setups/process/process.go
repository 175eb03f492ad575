package process

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/internal/build"
	"github.com/ister-mq/ister/setups/internal/settings"
)

// Setup implements setups.Setup.
type Setup struct {
	// NoDigest leaves the binary's SHA-256 empty. Reading all of it would be much of a short-lived cluster's start.
	NoDigest bool
	// Continues says that the directory has a cluster that another process has formed. Add then starts a broker beside
	// those, which are otherwise unknown here.
	Continues bool
}

// Name implements setups.Setup.
func (Setup) Name() string { return "process" }

// Check implements setups.Setup.
func (Setup) Check(context.Context) []setups.Finding {
	findings := []setups.Finding{{Code: "OPERATING_SYSTEM", OK: runtime.GOOS != "windows", Fatal: runtime.GOOS == "windows",
		Message: runtime.GOOS + "/" + runtime.GOARCH, Remedy: "process groups need a Unix system"}}
	ports := setups.Finding{Code: "FREE_PORTS", OK: true, Message: fmt.Sprintf("ports can be taken between %d and %d", setups.PortLow, setups.PortHigh)}
	var some setups.Ports
	defer some.Close()
	if _, err := some.Take(16); err != nil {
		ports = setups.Finding{Code: "FREE_PORTS", Fatal: true, Message: err.Error(), Remedy: "end what listens on those ports"}
	}
	return append(findings, ports, target(setups.Options{}).Check())
}

// target is what a binary has to be here.
func target(options setups.Options) build.Target {
	return build.Target{
		Setup: "process", CacheDir: options.CacheDir, RunsOnlyBrokers: true, Usable: build.Executable,
		Say: options.Say, Dir: options.Dir, Ledger: NewLedger(options.Dir),
	}
}

// New implements setups.Setup.
func (s Setup) New(ctx context.Context, options setups.Options) (setups.Cluster, error) {
	if options.Say == nil {
		options.Say = func(string) {}
	}
	binaries := target(options)
	path, digest, err := s.binary(ctx, binaries, options.Binary)
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(options.Dir)
	if err != nil {
		return nil, fmt.Errorf("run directory: %w", err)
	}
	secure, err := options.TLS()
	if err != nil {
		return nil, err
	}
	c := &cluster{
		binaries: binaries, path: path, digest: digest, dir: dir, ledger: binaries.Ledger.(*Ledger), scheme: "http://",
		http: &http.Client{Timeout: time.Second, Transport: &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}},
	}
	if s.Continues {
		c.earlier = BrokersStarted(dir)
		if c.ledger, err = LoadLedger(dir); err != nil {
			return nil, err
		}
	}
	if secure != nil {
		c.scheme, c.secure = "https://", []string{"--secure", "--ca-file", options.CAFile}
	}
	return c, nil
}

// BrokersStarted counts the brokers that this setup has ever started in a directory.
func BrokersStarted(dir string) int {
	commands, _ := fs.Glob(os.DirFS(dir), "brokers/*/cmd") // The pattern is constant.
	return len(commands)
}

func (s Setup) binary(ctx context.Context, binaries build.Target, explicit string) (path, digest string, err error) {
	if !s.NoDigest || explicit == "" {
		return binaries.Find(ctx, explicit)
	}
	if path, err = filepath.Abs(explicit); err != nil {
		return "", "", fmt.Errorf("find the ister binary: %w", err)
	}
	return path, "", binaries.Usable(path)
}

// Flagged is a cluster of processes whose brokers take further flags of `ister broker`.
// SetFlags is called before Form.
type Flagged interface {
	SetFlags(flags ...string)
}

// stopWait bounds the wait until every thread of a broker is frozen: the signal
// reaches them one by one, and one that runs may still answer meanwhile.
const stopWait = 5 * time.Second

// closeGrace is how long Close lets brokers end in order.
const closeGrace = 5 * time.Second

type cluster struct {
	settings.Table
	binaries          build.Target
	path, digest, dir string // of the first build, and of the run
	ledger            *Ledger
	http              *http.Client
	scheme            string                                     // of admin ports
	secure            []string                                   // arguments of brokers that speak TLS
	front             func(name, listens string) (string, error) // nil: nothing stands in front
	frontKafka        func(name, listens string) (string, error) // the same for the Kafka port
	place             func(name string) (Place, error)           // nil: this machine
	seeds             string                                     // raft addresses of those that formed the cluster
	ports             setups.Ports                               // of the brokers on this machine
	flags             []string                                   // further arguments of every broker
	gateways          setups.GatewayChoice
	store             setups.RemoteStore
	interceptsSyncs   bool
	earlier           int // brokers that another process has started in dir

	mu      sync.Mutex
	brokers []*broker // guarded by mu
	closed  bool      // guarded by mu
}

// broker is one broker and its present process.
type broker struct {
	setups.Broker
	path, digest string // of its binary
	place        Place
	args         []string
	run          *running // nil: not running
	syncs        syncDelay
}

// running is one process. done is closed once it has been waited for; exit is
// set before.
type running struct {
	pid  int
	done chan struct{}
	exit setups.Exit

	mu    sync.Mutex
	ended bool // guarded by mu: the id must not be signalled any more
}

func (c *cluster) Binary() (string, string) { return c.path, c.digest }

// Front implements setups.Fronter.
func (c *cluster) Front(front func(name, listens string) (string, error)) { c.front = front }

// FrontKafka is Front for the Kafka ports.
func (c *cluster) FrontKafka(front func(name, listens string) (string, error)) { c.frontKafka = front }

// SetFlags implements Flagged.
func (c *cluster) SetFlags(flags ...string) { c.flags = flags }

func (c *cluster) Brokers() []setups.Broker {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]setups.Broker, len(c.brokers))
	for i, b := range c.brokers {
		out[i] = b.Broker
		if out[i].Running = b.run != nil && !b.run.over(); out[i].Running {
			out[i].PID = b.run.pid
		}
	}
	return out
}

// WasKilled reports that a signal has ended a broker's latest process. SIGTERM does not count, since the broker then
// exits by itself.
func (c *cluster) WasKilled(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range c.brokers {
		if b.Name == name {
			return b.run != nil && b.run.over() && b.run.exit.Signal != ""
		}
	}
	return false
}

func (r *running) over() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// signal signals the process group unless the process has been waited for.
func (r *running) signal(s syscall.Signal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.ended {
		signalGroup(r.pid, s)
	}
}

func (c *cluster) Form(ctx context.Context, n int) ([]setups.Broker, error) {
	var seeds []string
	for range n {
		b, err := c.prepare()
		if err != nil {
			return nil, err
		}
		seeds = append(seeds, b.Raft)
	}
	c.seeds = strings.Join(seeds, ",")
	for i, b := range c.brokers {
		args := append(b.args, "--seed-nodes", c.seeds)
		b.args = append(slices.Clone(args), "--node-id", strconv.Itoa(i+1)) // b2 is node 2; its disk knows that from then on
		err := c.launch(b)
		b.args = args
		if err != nil {
			return nil, err
		}
	}
	// All at once: one that ends at once is why the others wait.
	group, ctx := errgroup.WithContext(ctx)
	for _, b := range c.brokers {
		group.Go(func() error {
			exit, err := c.await(ctx, b, "/readyz")
			if err == nil && exit != nil {
				err = c.early(b, *exit)
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return c.Brokers(), nil
}

func (c *cluster) Add(ctx context.Context) (setups.Broker, error) {
	return c.oneMore(ctx, false, func(*broker) ([]string, error) { return []string{"--join"}, nil })
}

// Join implements setups.Joiner.
func (c *cluster) Join(ctx context.Context, how setups.Joining) (setups.Broker, error) {
	join := func(b *broker) ([]string, error) {
		file := filepath.Join(c.dir, "brokers", b.Name, "join-token")
		if err := os.WriteFile(file, []byte(how.Token+"\n"), 0o600); err != nil {
			return nil, fmt.Errorf("write the join token of %s: %w", b.Name, err)
		}
		return []string{"--auto-join", "--seed-nodes", c.seeds, "--join-token-file", file}, nil
	}
	if how.Replaces == "" {
		return c.oneMore(ctx, how.SkipsWait, join)
	}
	b, err := c.find(how.Replaces)
	if err != nil {
		return setups.Broker{}, err
	}
	if b.run != nil && !b.run.over() {
		return setups.Broker{}, fmt.Errorf("%s runs, and only a dead broker is replaced", b.Name)
	}
	if err := setDataAside(c.dataDir(b.Name), fmt.Sprintf("data-of-node-%d", how.ReplacesID)); err != nil {
		return setups.Broker{}, fmt.Errorf("take the disk of %s away: %w", b.Name, err)
	}
	more, err := join(b)
	if err != nil {
		return setups.Broker{}, err
	}
	if at := slices.Index(b.args, "--seed-nodes"); at >= 0 {
		b.args = slices.Delete(b.args, at, at+2)
	}
	b.args = append(b.args, append(more, "--replace", strconv.FormatInt(how.ReplacesID, 10))...)
	return c.begin(ctx, b)
}

// oneMore starts one more broker with further arguments.
func (c *cluster) oneMore(
	ctx context.Context, skipsWait bool, more func(*broker) ([]string, error),
) (setups.Broker, error) {
	b, err := c.prepare()
	if err != nil {
		return setups.Broker{}, err
	}
	args, err := more(b)
	if err != nil {
		return setups.Broker{}, err
	}
	b.args = append(b.args, args...)
	if skipsWait {
		started := b.Broker
		started.Running = true
		return started, c.launch(b)
	}
	return c.begin(ctx, b)
}

// begin starts a broker for the first time on its data.
func (c *cluster) begin(ctx context.Context, b *broker) (setups.Broker, error) {
	if exit, err := c.Start(ctx, b.Name); err != nil {
		return setups.Broker{}, err
	} else if exit != nil {
		return setups.Broker{}, c.early(b, *exit)
	}
	started := b.Broker
	started.Running = true
	return started, nil
}

// early is the error of a broker that ended while it was starting.
func (c *cluster) early(b *broker, exit setups.Exit) error {
	return fmt.Errorf("%s ended while starting (%s); its log ends with:\n%s", b.Name, describe(exit), tail(filepath.Join(c.dir, b.LogFile), 5))
}

func describe(exit setups.Exit) string {
	if exit.Signal != "" {
		return exit.Signal
	}
	return fmt.Sprintf("exit code %d", exit.Code)
}

// tail returns the last n lines of a file.
func tail(path string, n int) string {
	data, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(data)), "\n")
	return "  " + strings.Join(lines[max(0, len(lines)-n):], "\n  ")
}

// prepare gives the next broker its name, ports and directory.
func (c *cluster) prepare() (*broker, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, errors.New("the cluster is closed")
	}
	name := fmt.Sprintf("b%d", c.earlier+len(c.brokers)+1)
	placed := c.here
	if c.place != nil {
		placed = c.place
	}
	place, err := placed(name)
	if err != nil {
		return nil, fmt.Errorf("find a place for %s: %w", name, err)
	}
	home := filepath.Join("brokers", name)
	if err := os.MkdirAll(filepath.Join(c.dir, home), 0o700); err != nil {
		return nil, fmt.Errorf("make the broker's directory: %w", err)
	}
	b := &broker{path: c.path, digest: c.digest, place: place,
		Broker: setups.Broker{Name: name, Kafka: place.Kafka, Admin: place.Admin, Raft: place.Raft, Metrics: place.Metrics, LogFile: filepath.Join(home, "log")}}
	b.args = append([]string{"broker", "--data-dir", filepath.Join(c.dir, home, "data"), "--broker-addr", b.Kafka,
		"--raft-addr", b.Raft, "--admin-addr"}, place.admin()...)
	if b.Metrics != "" {
		b.args = append(b.args, "--prom-exporter", b.Metrics)
	}
	if err := b.openGateways(c.gateways, place.Gateways, &c.ports); err != nil {
		return nil, fmt.Errorf("find ports for %s: %w", name, err)
	}
	b.args = slices.Concat(b.args, c.secure, c.flags)
	if c.store.Location != "" {
		b.args = append(b.args, "--remote-store", c.store.Location)
	}
	if c.frontKafka != nil {
		if place.AdvertisedKafka, err = c.frontKafka(name, cmp.Or(place.AdvertisedKafka, b.Kafka)); err != nil {
			return nil, fmt.Errorf("stand in front of %s: %w", name, err)
		}
	}
	if place.AdvertisedKafka != "" {
		b.args, b.Kafka = append(b.args, "--advertised-broker-addr", place.AdvertisedKafka), place.AdvertisedKafka
	}
	if c.front != nil {
		advertised, err := c.front(name, b.Raft)
		if err != nil {
			return nil, fmt.Errorf("stand in front of %s: %w", name, err)
		}
		b.args, b.Raft = append(b.args, "--advertised-raft-addr", advertised), advertised
	}
	c.brokers = append(c.brokers, b)
	return b, nil
}

// launch starts the broker's process.
func (c *cluster) launch(b *broker) error {
	home := filepath.Join(c.dir, "brokers", b.Name)
	args := slices.Concat(b.args, c.FlagsOf(b.Name))
	if err := os.WriteFile(filepath.Join(home, "cmd"), []byte(b.path+" "+strings.Join(args, " ")+"\n"), 0o600); err != nil {
		return fmt.Errorf("write the command of %s: %w", b.Name, err)
	}
	config := fmt.Sprintf("name: %s\nkafka: %s\nadmin: %s\nraft: %s\nmetrics: %s\nbinary: %s\nsha256: %s\n", b.Name, b.Kafka, b.Admin, b.Raft, b.Metrics, b.path, b.digest)
	if err := os.WriteFile(filepath.Join(home, "config"), []byte(config), 0o600); err != nil {
		return fmt.Errorf("write the config of %s: %w", b.Name, err)
	}
	log, err := os.OpenFile(filepath.Join(home, "log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("open the log of %s: %w", b.Name, err)
	}
	defer log.Close()
	cmd := exec.Command(b.path, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = home, log, log
	cmd.Env = environment(len(c.secure) > 0)
	c.giveStore(cmd)
	if b.place.Adjust != nil {
		b.place.Adjust(cmd)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return errors.New("the cluster is closed")
	}
	start := func() error { return b.place.within(func() error { return c.ledger.Start(b.Name, cmd) }) }
	if c.interceptsSyncs {
		err = b.syncs.intercept(start)
	} else {
		err = start()
	}
	if err != nil {
		return err
	}
	b.run = &running{pid: cmd.Process.Pid, done: make(chan struct{})}
	go b.run.wait(cmd, c.ledger)
	return nil
}

// environment is this process's without settings of brokers, which would reach
// every broker alike. Brokers may listen on networks that this program made for
// them, which ISTER_INSECURE allows.
// Brokers with TLS do not get the variable, so that they ask for logins as they do in production.
func environment(isSecure bool) []string {
	own := slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "ISTER_") })
	if isSecure {
		return own
	}
	return append(own, "ISTER_INSECURE=true")
}

// wait reaps the process. Between reaping it and noting so, its id could belong
// to another process group and be signalled; so where the system can tell of an
// end without reaping, the reaping is done under the lock.
func (r *running) wait(cmd *exec.Cmd, ledger *Ledger) {
	if awaitExit(r.pid) {
		r.mu.Lock()
		_ = cmd.Wait() // its error repeats what ProcessState tells
	} else {
		_ = cmd.Wait()
		r.mu.Lock()
	}
	r.ended = true
	r.mu.Unlock()
	r.exit = setups.Exit{Code: cmd.ProcessState.ExitCode()}
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		r.exit.Signal = status.Signal().String()
	}
	_ = ledger.End(r.pid) // a list that cannot be written fails the next start
	close(r.done)
}

// await polls a path of the broker's admin port until it answers 200, or the
// broker ends.
func (c *cluster) await(ctx context.Context, b *broker, path string) (*setups.Exit, error) {
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	last := "no answer"
	for {
		select {
		case <-b.run.done:
			exit := b.run.exit
			return &exit, nil
		case <-ctx.Done():
			return nil, fmt.Errorf("%s: GET %s%s%s: %s: %w; its log ends with:\n%s", b.Name, c.scheme, b.Admin, path, last, ctx.Err(), tail(filepath.Join(c.dir, b.LogFile), 5))
		case <-ticker.C:
		}
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.scheme+b.Admin+path, nil)
		if err != nil {
			return nil, err
		}
		response, err := c.http.Do(request)
		if err != nil {
			continue
		}
		body, _ := io.ReadAll(io.LimitReader(response.Body, 4096))
		response.Body.Close()
		if response.StatusCode == http.StatusOK {
			return nil, nil
		}
		last = fmt.Sprintf("status %d %s", response.StatusCode, bytes.TrimSpace(body))
	}
}

func (c *cluster) find(name string) (*broker, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range c.brokers {
		if b.Name == name {
			return b, nil
		}
	}
	return nil, fmt.Errorf("no broker is called %s", name)
}

// alive finds a broker that runs.
func (c *cluster) alive(name string) (*broker, error) {
	b, err := c.find(name)
	if err == nil && (b.run == nil || b.run.over()) {
		err = fmt.Errorf("%s %w", name, setups.ErrNotRunning)
	}
	return b, err
}

// Wipe implements setups.Wiper.
func (c *cluster) Wipe(_ context.Context, name string) error {
	b, err := c.find(name)
	if err != nil {
		return err
	}
	if b.run != nil && !b.run.over() {
		return fmt.Errorf("%s runs: stop it before its data goes", name)
	}
	if err := removeData(c.dataDir(name)); err != nil {
		return fmt.Errorf("delete the data of %s: %w", name, err)
	}
	return nil
}

func (c *cluster) Start(ctx context.Context, name string) (*setups.Exit, error) {
	b, err := c.find(name)
	if err != nil {
		return nil, err
	}
	if b.run != nil && !b.run.over() {
		return nil, fmt.Errorf("%s runs already", name)
	}
	if err := c.launch(b); err != nil {
		return nil, err
	}
	return c.await(ctx, b, "/healthz")
}

// StartReady starts a broker of a cluster of this setup again, and returns when it is ready to serve.
func StartReady(ctx context.Context, of setups.Cluster, name string) error {
	c, ok := setups.As[*cluster](of)
	if !ok {
		return fmt.Errorf("%s is no broker of the setup process", name)
	}
	if _, err := c.Start(ctx, name); err != nil {
		return err
	}
	return AwaitReady(ctx, of, name) // It reports a broker that has ended.
}

// AwaitReady returns when a started broker of a cluster of this setup is ready to serve.
func AwaitReady(ctx context.Context, of setups.Cluster, name string) error {
	c, ok := setups.As[*cluster](of)
	if !ok {
		return fmt.Errorf("%s is no broker of the setup process", name)
	}
	b, err := c.find(name)
	if err != nil {
		return err
	}
	exit, err := c.await(ctx, b, "/readyz")
	if exit != nil {
		return c.early(b, *exit)
	}
	return err
}

// Builds implements setups.Upgrader.
func (c *cluster) Builds(ctx context.Context, upgrade string) (first, next setups.Build, err error) {
	return c.binaries.Two(ctx, c.path, upgrade)
}

// Upgrade implements setups.Upgrader.
func (c *cluster) Upgrade(_ context.Context, name, binary string) error {
	b, err := c.find(name)
	if err != nil {
		return err
	}
	if b.run != nil && !b.run.over() {
		return fmt.Errorf("%s runs: stop it before it gets another binary", name)
	}
	path, digest, err := c.binaries.Accept(binary)
	if err != nil {
		return err
	}
	b.path, b.digest = path, digest
	return nil
}

func (c *cluster) Stop(ctx context.Context, name string, grace time.Duration) (setups.Exit, error) {
	b, err := c.alive(name)
	if err != nil {
		return setups.Exit{}, err
	}
	b.run.signal(syscall.SIGTERM)
	timer := time.NewTimer(grace)
	defer timer.Stop()
	select {
	case <-b.run.done:
		return b.run.exit, nil
	case <-ctx.Done():
		return setups.Exit{}, fmt.Errorf("stop %s: %w", name, ctx.Err())
	case <-timer.C:
		b.run.signal(syscall.SIGKILL)
		<-b.run.done
		return b.run.exit, fmt.Errorf("%s did not end within %s of SIGTERM and was killed", name, grace)
	}
}

func (c *cluster) Kill(ctx context.Context, name string) error {
	b, err := c.alive(name)
	if err != nil {
		return err
	}
	b.run.signal(syscall.SIGKILL)
	select {
	case <-b.run.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("kill %s: %w", name, ctx.Err())
	}
}

func (c *cluster) Pause(name string) error {
	b, err := c.alive(name)
	if err != nil {
		return err
	}
	b.run.signal(platform.SIGSTOP)
	if !awaitStop(b.run.pid, stopWait) {
		return fmt.Errorf("%s did not freeze within %s of SIGSTOP", name, stopWait)
	}
	return nil
}

// awaitStop waits until every thread of a process is stopped, or the process has
// ended. False: the time was up first. Where the system does not tell, it does not
// wait: no process can refuse SIGSTOP.
func awaitStop(pid int, limit time.Duration) bool {
	return sleep.Within(limit, time.Millisecond, func() bool { return platform.Stopped(pid) || StartTime(pid) == "" })
}

func (c *cluster) Resume(name string) error {
	b, err := c.alive(name)
	if err == nil {
		b.run.signal(platform.SIGCONT)
	}
	return err
}

// Freeze implements setups.Freezer.
func (c *cluster) Freeze(name string, frozen bool) error {
	b, err := c.find(name)
	if err != nil {
		return err
	}
	c.mu.Lock()
	run := b.run // A start may replace it meanwhile.
	c.mu.Unlock()
	switch {
	case run == nil || run.over():
		return fmt.Errorf("%s %w", name, setups.ErrNotRunning)
	case frozen:
		run.signal(platform.SIGSTOP)
	default:
		run.signal(platform.SIGCONT)
	}
	return nil
}

func (c *cluster) Close(ctx context.Context) []string {
	defer c.ports.Close()
	c.mu.Lock()
	c.closed = true
	var live []*broker
	for _, b := range c.brokers {
		if b.run != nil && !b.run.over() {
			live = append(live, b)
		}
	}
	c.mu.Unlock()
	for _, b := range live {
		b.run.signal(platform.SIGCONT) // a paused one cannot end
		b.run.signal(syscall.SIGTERM)
	}
	ctx, cancel := context.WithTimeout(ctx, closeGrace)
	defer cancel()
	var left []string
	for _, b := range live {
		select {
		case <-b.run.done:
			continue
		case <-ctx.Done():
		}
		b.run.signal(syscall.SIGKILL)
		select {
		case <-b.run.done:
		case <-time.After(5 * time.Second):
			left = append(left, fmt.Sprintf("process %d (%s)", b.run.pid, b.Name))
		}
	}
	return left
}
