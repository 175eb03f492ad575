package pods

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/internal/build"
	"github.com/ister-mq/ister/setups/internal/chart"
	"github.com/ister-mq/ister/setups/process"
)

// Setup implements setups.Setup.
type Setup struct{}

// Name implements setups.Setup.
func (Setup) Name() string { return "pods" }

// Check implements setups.Setup.
func (Setup) Check(context.Context) []setups.Finding {
	linux := runtime.GOOS == "linux"
	return []setups.Finding{
		{Code: "OPERATING_SYSTEM", OK: linux, Fatal: !linux, Message: "each pod has an address of its own in 127.0.0.0/8, which only Linux has ready",
			Remedy: "run it on Linux, or in a container"},
		target(setups.Options{}).Check(),
	}
}

func target(options setups.Options) build.Target {
	return build.Target{Setup: "pods", CacheDir: options.CacheDir, Usable: build.Executable, Say: options.Say, Dir: options.Dir, Ledger: process.NewLedger(options.Dir)}
}

// Cannot implements setups.Limited.
func (Setup) Cannot(ability setups.Ability) *setups.Refused {
	switch ability {
	case setups.AbilityScale, setups.AbilityKill, setups.AbilityAdmin,
		setups.AbilityInspect, setups.AbilityAdminister, setups.AbilitySettings, setups.AbilityFollow:
		return nil
	}
	return cannot(ability.What())
}

func cannot(what string) *setups.Refused {
	return &setups.Refused{Setup: "pods", What: what, Why: "Kubernetes decides which brokers run", Remedy: "use the steps pods.scale, pods.restart and pods.lose, or the setup process"}
}

// New implements setups.Setup.
func (Setup) New(ctx context.Context, options setups.Options) (setups.Cluster, error) {
	if options.Say == nil {
		options.Say = func(string) {}
	}
	if options.CAFile != "" {
		return nil, cannot("start brokers that speak TLS with a given CA")
	}
	binaries := target(options)
	path, digest, err := binaries.Find(ctx, options.Binary)
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(options.Dir)
	if err != nil {
		return nil, fmt.Errorf("run directory: %w", err)
	}
	return &cluster{path: path, digest: digest, dir: dir, say: options.Say, ledger: binaries.Ledger.(*process.Ledger), store: newStore(), runners: map[string]*runner{}}, nil
}

// cluster is a Kubernetes cluster with the chart installed.
type cluster struct {
	path, digest, dir string
	say               func(string)
	ledger            *process.Ledger
	store             *store
	api               string  // URL
	network           [2]byte // the middle of the pods' addresses
	held              io.Closer
	server            *http.Server
	stop              context.CancelFunc
	wait              sync.WaitGroup

	mu      sync.Mutex
	runners map[string]*runner // by the name of the pod
	seen    int                // brokers that there have been
	closed  bool
}

func (c *cluster) Binary() (string, string) { return c.path, c.digest }

// Form installs the chart with n replicas.
func (c *cluster) Form(ctx context.Context, n int) ([]setups.Broker, error) {
	if err := c.takeNetwork(); err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("serve the Kubernetes API: %w", err)
	}
	c.api = "http://" + listener.Addr().String()
	c.server = &http.Server{Handler: c.store, ReadHeaderTimeout: 5 * time.Second}
	go func() { _ = c.server.Serve(listener) }() // ends with Close
	if err := c.install(); err != nil {
		return nil, err
	}
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	c.stop = stop
	if err := c.Scale(ctx, n); err != nil {
		return nil, err
	}
	c.wait.Go(func() { c.control(life) })
	for {
		why, err := c.Settled(ctx)
		if err != nil {
			return nil, err
		}
		if why == "" {
			return c.Brokers(), nil
		}
		if sleep.For(ctx, lookEvery) != nil {
			return nil, fmt.Errorf("install the chart: %s: %w; see brokers/b1 in the run's directory", why, ctx.Err())
		}
	}
}

// takeNetwork finds addresses that no other run has.
func (c *cluster) takeNetwork() error {
	for range 200 {
		c.network = [2]byte{byte(64 + rand.IntN(128)), byte(rand.IntN(256))}
		held, err := net.ListenPacket("udp", net.JoinHostPort(net.IPv4(127, c.network[0], c.network[1], 1).String(), "6650"))
		if err == nil {
			c.held = held
			return nil
		}
	}
	return errors.New("no part of 127.0.0.0/8 is free for the pods")
}

// install gives the chart's objects to the API, and the machines of the cluster, in three zones.
func (c *cluster) install() error {
	for ordinal := range chart.BrokersMax {
		labels := object{"topology.kubernetes.io/zone": fmt.Sprintf("zone-%c", 'a'+ordinal%3)}
		c.store.create("nodes", object{"apiVersion": "v1", "kind": "Node", "metadata": object{"name": machineName(ordinal), "labels": labels}})
	}
	objects, err := chart.Objects(chart.Namespace)
	for _, o := range objects {
		resource := strings.ToLower(text(o, "kind")) + "s"
		if _, bad := c.store.create(resource, o); bad != nil {
			return fmt.Errorf("install the chart: %w", bad)
		}
	}
	return err
}

// Scale implements setups.Orchestrated, as `kubectl scale` does it.
func (c *cluster) Scale(_ context.Context, n int) error {
	if n > chart.BrokersMax {
		return fmt.Errorf("%d brokers are wanted, and there are machines for %d", n, chart.BrokersMax)
	}
	c.mu.Lock()
	c.seen = max(c.seen, n)
	c.mu.Unlock()
	c.store.change(key{"statefulsets", chart.Set}, func(o object) { o["spec"].(object)["replicas"] = float64(n) })
	return nil
}

// Restart implements setups.Orchestrated, as `kubectl rollout restart` does it.
func (c *cluster) Restart(context.Context) error {
	c.store.change(key{"statefulsets", chart.Set}, func(o object) {
		template := meta(o["spec"].(object)["template"].(object))
		template["annotations"] = object{"kubectl.kubernetes.io/restartedAt": time.Now().Format(time.RFC3339Nano)}
	})
	return nil
}

// Lose implements setups.Orchestrated.
func (c *cluster) Lose(_ context.Context, name string, disk bool) error {
	r, pod := c.running(name)
	if r == nil {
		return fmt.Errorf("%s %w", name, setups.ErrNotRunning)
	}
	if disk {
		c.store.delete(key{"persistentvolumeclaims", "data-" + pod}, "")
	}
	r.Signal(syscall.SIGKILL)
	<-r.Done()
	c.store.delete(key{"pods", pod}, "")
	return nil
}

// Settled implements setups.Orchestrated.
func (c *cluster) Settled(context.Context) (string, error) {
	o, bad := c.store.get(key{"statefulsets", chart.Set})
	if bad != nil {
		return "", bad
	}
	state := chart.State{Replicas: number(o, "spec", "replicas"), Revision: revisionOf(o)}
	for _, p := range c.store.list("pods") {
		state.Pods = append(state.Pods, chart.Pod{
			Name: text(p, "metadata", "name"), Revision: text(p, "metadata", "labels", chart.RevisionLabel),
			Ready: isReady(p), Ending: ending(p),
		})
	}
	for _, claim := range c.store.list("persistentvolumeclaims") {
		state.Claims = append(state.Claims, chart.Claim{Name: text(claim, "metadata", "name"), Ending: ending(claim)})
	}
	return state.Unsettled(), nil
}

// running finds the process of a broker, and its pod.
func (c *cluster) running(name string) (*process.Launched, string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for pod, r := range c.runners {
		if ordinal, ours := chart.Ordinal(pod); ours && chart.BrokerName(ordinal) == name && r.main != nil {
			select {
			case <-r.main.Done():
			default:
				return r.main, pod
			}
		}
	}
	return nil, ""
}

// logDir is where a pod's logs are, in the run's directory.
func (c *cluster) logDir(pod string) string {
	if ordinal, ours := chart.Ordinal(pod); ours {
		return filepath.Join("brokers", chart.BrokerName(ordinal))
	}
	return pod
}

// volume is the directory of a volume claim.
func (c *cluster) volume(claim, uid string) string {
	return filepath.Join(c.dir, "volumes", claim+"-"+uid[:8])
}

func (c *cluster) Brokers() []setups.Broker {
	c.mu.Lock()
	seen := c.seen
	c.mu.Unlock()
	var out []setups.Broker
	for ordinal := range seen {
		at := c.address(chart.PodName(ordinal))
		b := setups.Broker{
			Name: chart.BrokerName(ordinal), Kafka: at + ":6650", Admin: at + ":50051", Raft: at + ":7650", Metrics: at + ":9040",
			LogFile: filepath.Join("brokers", chart.BrokerName(ordinal), "log"),
		}
		if r, _ := c.running(b.Name); r != nil {
			b.Running, b.PID = true, r.PID()
		}
		out = append(out, b)
	}
	return out
}

// Kill ends a broker's process, which the kubelet starts again.
func (c *cluster) Kill(_ context.Context, name string) error {
	r, _ := c.running(name)
	if r == nil {
		return fmt.Errorf("%s %w", name, setups.ErrNotRunning)
	}
	r.Signal(syscall.SIGKILL)
	<-r.Done()
	return nil
}

func (c *cluster) Add(context.Context) (setups.Broker, error) {
	return setups.Broker{}, cannot("add a broker by hand")
}

func (c *cluster) Start(context.Context, string) (*setups.Exit, error) {
	return nil, cannot("start a broker by hand")
}

func (c *cluster) Stop(context.Context, string, time.Duration) (setups.Exit, error) {
	return setups.Exit{}, cannot("stop a broker by hand")
}

func (c *cluster) Pause(string) error  { return cannot("pause a broker") }
func (c *cluster) Resume(string) error { return cannot("resume a broker") }

// closeGrace is how long Close lets brokers end in order.
const closeGrace = 15 * time.Second

func (c *cluster) Close(ctx context.Context) []string {
	c.mu.Lock()
	first := !c.closed
	c.closed = true
	c.mu.Unlock()
	if first && c.stop != nil {
		c.stop() // every pod gets SIGTERM
	}
	ended := make(chan struct{})
	go func() {
		c.wait.Wait()
		close(ended)
	}()
	ctx, cancel := context.WithTimeout(ctx, closeGrace)
	defer cancel()
	select {
	case <-ended:
	case <-ctx.Done():
	}
	left := c.ledger.EndAll(time.Second)
	if first && c.server != nil {
		_ = c.server.Close()
	}
	if first && c.held != nil {
		_ = c.held.Close()
	}
	return left
}
