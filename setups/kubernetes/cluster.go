package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/internal/chart"
)

// What is inside a pod.
const (
	kafkaPort    = 6650
	adminPort    = 50051
	raftPort     = 7650
	metricsPort  = 9040
	externalPort = 9094 // The chart has it for Kafka clients outside of Kubernetes.

	binaryPath      = "/usr/bin/ister"
	brokerContainer = "broker"
)

// What a broker asks for. It is less than the chart's defaults, so that a small cluster has room.
const (
	cpuRequest    = "50m"
	memoryRequest = "256Mi"
	memoryLimit   = "2Gi"
	volumeSize    = "4Gi"
)

const (
	// pollEvery is how often pods are listed.
	pollEvery = 250 * time.Millisecond
	// slowAnswer is a time for a listing that would be a large part of the gaps which scenarios allow.
	slowAnswer = time.Second
	// tellEvery is how often a long wait says what it waits for.
	tellEvery = 20 * time.Second
	// pullMax bounds the first start of the image.
	pullMax = 5 * time.Minute
	// pullSecret is the name of the copy of Setup.PullSecret, and account that of the pods outside the chart.
	pullSecret = "registry"
	account    = "scenario"
)

var errClosed = errors.New("the cluster is closed")

// cluster is what both kinds of cluster share. One goroutine lists the pods, and has ports and logs follow them.
type cluster struct {
	*namespace
	setup   Setup
	say     func(string)
	digest  string
	ports   setups.Ports
	logs    *logs
	asks    chan chan<- listing // Whoever sends here gets the next listing.
	stop    context.CancelFunc
	stopped <-chan struct{}
	workers sync.WaitGroup
	closing sync.Once

	mu      sync.Mutex
	brokers []*broker
	warned  map[string]bool
	slowest time.Duration // The longest listing since the first broker ran.
}

// broker is one broker. Running, container, pod and killed are guarded by cluster.mu. Only the caller of the
// Cluster's methods changes the last two.
type broker struct {
	setups.Broker
	forwards  []*forward
	container string // The id of its latest container.
	pod       string
	// killed is the id of a container that has got SIGKILL. Kubernetes reports it as running for a while longer.
	killed string

	// These are of bare pods only.
	host   string // The address of its Service.
	args   []string
	starts int
}

// listing is the pods of the namespace at one moment, sorted by name.
type listing struct {
	pods []pod
	err  error
}

// find returns the zero value if there is no such pod.
func (l listing) find(name string) pod {
	p, _ := xslices.Find(l.pods, func(p pod) bool { return p.Metadata.Name == name })
	return p
}

func newCluster(ctx context.Context, s Setup, options setups.Options, space *namespace) *cluster {
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	c := &cluster{
		namespace: space, setup: s, say: options.Say, asks: make(chan chan<- listing),
		stop: stop, stopped: ctx.Done(), warned: map[string]bool{},
	}
	c.logs = &logs{namespace: space, workers: &c.workers, warn: c.warn, copies: map[string]*logCopy{}}
	c.workers.Go(func() { c.poll(ctx) })
	return c
}

// prepare makes the namespace with what every pod needs, and tries the image.
func (c *cluster) prepare(ctx context.Context) error {
	objects := []object{core("Namespace", c.name, nil), core("ServiceAccount", account, nil)}
	if c.setup.PullSecret != "" {
		from, name, _ := strings.Cut(c.setup.PullSecret, "/")
		var secret object
		if err := c.get(ctx, "/api/v1/namespaces/"+from+"/secrets/"+name, &secret); err != nil {
			return fmt.Errorf("read --image-pull-secret %s: %w", c.setup.PullSecret, err)
		}
		secret["metadata"] = object{"name": pullSecret}
		objects = append(objects, secret)
	}
	const name = "image-check"
	for _, o := range append(objects, c.setup.barePod(name, []string{"scenario", SignalCommand, "NONE"}, nil)) {
		if err := c.create(ctx, o, nil); err != nil {
			return err
		}
	}
	rights := []string{"create pods/portforward", "create pods/exec", "get pods/log"}
	if err := c.allowed(ctx, c.name, rights); err != nil { // Their lack would show late, or as a silent broker.
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, pullMax)
	defer cancel()
	ended, err := c.awaitEnd(ctx, name)
	if err != nil {
		return fmt.Errorf("try the image %s: %w", c.setup.Image, err)
	}
	if end := ended.State.Terminated; end.ExitCode != 0 {
		return &problem{codeImage, fmt.Errorf("%s of the image %s ended with status %d, expected 0: %s",
			binaryPath, c.setup.Image, end.ExitCode, strings.TrimSpace(end.Message))}
	}
	_, c.digest, _ = strings.Cut(ended.ImageID, "sha256:")
	return c.delete(ctx, c.path("v1", "pods", name), nil)
}

// core is an object of the core API; spec may be nil.
func core(kind, name string, spec object) object {
	o := object{"apiVersion": "v1", "kind": kind, "metadata": object{"name": name}}
	if spec != nil {
		o["spec"] = spec
	}
	return o
}

// fit gives the spec of a pod the run's image, and a broker in it its resources and a way to get signals.
func (s Setup) fit(spec object) {
	if s.PullSecret != "" {
		spec["imagePullSecrets"] = []any{object{"name": pullSecret}}
	}
	for _, field := range []string{"initContainers", "containers"} {
		containers, _ := spec[field].([]any)
		for _, one := range containers {
			c := one.(object)
			c["image"] = s.Image
			if c["name"] != brokerContainer {
				continue
			}
			// As process 1 the broker would ignore SIGKILL and SIGSTOP from inside its container.
			spec["shareProcessNamespace"] = true
			env, _ := c["env"].([]any)
			uid := object{"fieldRef": object{"fieldPath": "metadata.uid"}}
			c["env"] = append(env, object{"name": podVariable, "valueFrom": uid})
			at(c, "resources")["requests"] = object{"cpu": cpuRequest, "memory": memoryRequest}
		}
	}
}

// claimSpec is the spec of a broker's volume claim.
func (s Setup) claimSpec() object {
	spec := object{"accessModes": []string{"ReadWriteOnce"}}
	at(spec, "resources", "requests")["storage"] = volumeSize
	if s.StorageClass != "" {
		spec["storageClassName"] = s.StorageClass
	}
	return spec
}

// Binary implements setups.Cluster.
func (c *cluster) Binary() (string, string) { return c.setup.Image, c.digest }

// enter adds the next broker. Its Kafka clients connect to the address kafka, which leads to a port of its pod.
func (c *cluster) enter(b *broker, kafka string, port int) error {
	more, err := c.ports.TakeAddresses(2)
	if err != nil {
		return err
	}
	b.Kafka, b.Admin, b.Metrics = kafka, more[0], more[1]
	b.LogFile = filepath.Join("brokers", b.Name, "log")
	for address, port := range map[string]int{b.Kafka: port, b.Admin: adminPort, b.Metrics: metricsPort} {
		f := &forward{namespace: c.namespace, workers: &c.workers, address: address, port: port}
		b.forwards = append(b.forwards, f)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.brokers = append(c.brokers, b)
	return nil
}

// nextName is the name of the next broker.
func (c *cluster) nextName() string { return chart.BrokerName(len(c.Brokers())) }

// Brokers implements setups.Cluster.
func (c *cluster) Brokers() []setups.Broker {
	c.mu.Lock()
	defer c.mu.Unlock()
	return xslices.Map(c.brokers, func(b *broker) setups.Broker { return b.Broker })
}

// find returns a broker, and an error unless it runs or does not run as the caller expects.
func (c *cluster) find(name string, running bool) (*broker, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range c.brokers {
		switch {
		case b.Name != name:
		case b.Running == running:
			return b, nil
		case running:
			return nil, fmt.Errorf("%s %w", name, setups.ErrNotRunning)
		default:
			return nil, fmt.Errorf("%s runs already", name)
		}
	}
	return nil, fmt.Errorf("no broker is called %s", name)
}

// warn says each text once.
func (c *cluster) warn(text string) {
	c.mu.Lock()
	said := c.warned[text]
	c.warned[text] = true
	c.mu.Unlock()
	if !said {
		c.say(text)
	}
}

// poll lists the pods until ctx ends. While the API server does not answer, what was last seen holds.
func (c *cluster) poll(ctx context.Context) {
	for ; ctx.Err() == nil; _ = sleep.For(ctx, pollEvery) {
		var answer chan<- listing
		select {
		case answer = <-c.asks:
		default:
		}
		var l listing
		asked := time.Now()
		l.pods, l.err = list[pod](ctx, c.api, c.path("v1", "pods"))
		c.noteAnswer(time.Since(asked))
		if l.err == nil {
			c.follow(ctx, l)
		}
		if answer != nil {
			answer <- l
		}
	}
	c.follow(ctx, listing{})
}

// noteAnswer records how long a listing took. That counts only while a broker runs, and so may have clients.
func (c *cluster) noteAnswer(took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.ContainsFunc(c.brokers, func(b *broker) bool { return b.Running }) {
		c.slowest = max(c.slowest, took)
	}
}

// Strain implements setups.Strained.
func (c *cluster) Strain() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.slowest <= slowAnswer {
		return ""
	}
	return fmt.Sprintf("the API server, which all records pass, took %.1f s for an answer", c.slowest.Seconds())
}

// follow opens the ports of the brokers that run, closes the others, and copies the logs of all pods.
func (c *cluster) follow(ctx context.Context, l listing) {
	dirs := map[string]string{}
	for i := range c.Brokers() {
		c.mu.Lock()
		b := c.brokers[i]
		name, killed := b.pod, b.killed
		c.mu.Unlock()
		dirs[name] = filepath.Dir(b.LogFile)
		status := l.find(name).broker()
		running := status.State.Running != nil && status.ContainerID != killed
		for _, f := range b.forwards {
			if !running {
				f.close()
			} else if err := f.open(ctx, name, status.ContainerID); err != nil {
				c.warn(err.Error())
			}
		}
		c.mu.Lock()
		b.Running, b.container = running, status.ContainerID
		c.mu.Unlock()
	}
	for _, p := range l.pods {
		dir, isBroker := dirs[p.Metadata.Name]
		if !isBroker {
			dir = filepath.Join("kubernetes", p.Metadata.Name)
		}
		c.logs.follow(ctx, p, dir)
	}
}

// look returns a listing that was asked for after the call, and that ports and Brokers have followed.
func (c *cluster) look(ctx context.Context) listing {
	answer := make(chan listing, 1)
	for asks := c.asks; ; asks = nil {
		select {
		case asks <- answer:
		case l := <-answer:
			return l
		case <-c.stopped:
			return listing{err: errClosed}
		case <-ctx.Done():
			return listing{err: ctx.Err()}
		}
	}
}

// await calls missing with each listing until it returns "" or an error. It waits through faults of the API server.
func (c *cluster) await(ctx context.Context, missing func(listing) (string, error)) error {
	what, told := "the pods were not listed", time.Now()
	for {
		if time.Since(told) > tellEvery {
			c.warn("waiting: " + c.explain(ctx, what))
			told = time.Now()
		}
		l := c.look(ctx)
		switch {
		case ctx.Err() != nil: // The deadline of a run cancels, too.
			return fmt.Errorf("%s: %w", c.explain(ctx, what), ctx.Err())
		case errors.Is(l.err, errClosed), apierrors.IsForbidden(l.err):
			return l.err
		case l.err != nil:
			continue
		}
		var err error
		if what, err = missing(l); what == "" || err != nil {
			return err
		}
	}
}

// awaitPod is await for one bare pod. It gives up on one that is gone or cannot start.
func (c *cluster) awaitPod(ctx context.Context, name, what string, done func(container) bool) (container, error) {
	var status container
	err := c.await(ctx, func(l listing) (string, error) {
		p := l.find(name)
		if p.Metadata.Name == "" {
			return "", &problem{codePod, fmt.Errorf("pod %s was deleted, and not by this run", name)}
		}
		if status = p.broker(); done(status) {
			return "", nil
		}
		return "pod " + name + " " + what, hopeless(p)
	})
	return status, err
}

// awaitEnd waits until the container of a bare pod has ended and its log has been copied.
func (c *cluster) awaitEnd(ctx context.Context, name string) (container, error) {
	return c.awaitPod(ctx, name, "has not ended", func(s container) bool { return c.logs.complete(name, s) })
}

// Close implements setups.Cluster. Kubernetes may need longer than the deadline of ctx, so the bound is removeMax.
// Cancelling ctx before its deadline ends the wait, and leaves the rest to Clean.
func (c *cluster) Close(ctx context.Context) (left []string) {
	c.closing.Do(func() {
		longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer context.AfterFunc(ctx, func() {
			if errors.Is(ctx.Err(), context.Canceled) {
				cancel()
			}
		})()
		if err := c.keepEvents(longer); err != nil {
			c.say("the events of Kubernetes were not kept: " + err.Error())
		}
		c.stop()
		c.workers.Wait()
		c.ports.Close()
		var err error
		if left, err = c.remove(longer); err != nil {
			left = append(left, err.Error())
		}
	})
	return left
}
