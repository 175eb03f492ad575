package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ister-mq/ister/setups"
)

const (
	// brokerLabel has the name of a pod's broker, which its Service selects.
	brokerLabel = "ister.broker"
	// user is the one of the image.
	user     = 65532
	joinFlag = "--join-token-file=/join/token"
	// probeMax bounds one question to a broker, with the making of its tunnel.
	probeMax = 5 * time.Second
)

// bare is a cluster of pods that nobody restarts. Each start of a broker is a new pod on the same volume. Brokers
// know each other by the addresses of their Services, which outlive the pods and are in no cache of DNS.
type bare struct {
	*cluster
	seeds string
	// scheduled is the broker that is between Schedule and Start, or nil.
	scheduled *broker
}

// barePod runs the binary once. Volumes are by name, and each is mounted at /NAME.
func (s Setup) barePod(name string, args []string, volumes []object) object {
	volumes = append(volumes, object{"name": "tmp", "emptyDir": object{}})
	var mounts []object
	for _, v := range volumes {
		mounts = append(mounts, object{"name": v["name"], "mountPath": "/" + v["name"].(string)})
	}
	spec := object{
		"restartPolicy":                "Never",
		"serviceAccountName":           account,
		"automountServiceAccountToken": false,
		"enableServiceLinks":           false,
		"volumes":                      volumes,
		"securityContext": object{
			"runAsNonRoot": true, "runAsUser": user, "runAsGroup": user, "fsGroup": user,
			"fsGroupChangePolicy": "OnRootMismatch", "seccompProfile": object{"type": "RuntimeDefault"},
		},
		"containers": []any{object{
			"name": brokerContainer, "command": []string{binaryPath}, "args": args, "volumeMounts": mounts,
			"imagePullPolicy":          "IfNotPresent",
			"terminationMessagePolicy": "FallbackToLogsOnError",
			"resources":                object{"limits": object{"memory": memoryLimit}},
			"securityContext": object{
				"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true,
				"capabilities": object{"drop": []string{"ALL"}},
			},
		}},
	}
	s.fit(spec)
	return core("Pod", name, spec)
}

// Form implements setups.Cluster.
func (c *bare) Form(ctx context.Context, n int) ([]setups.Broker, error) {
	// The brokers ask for no login, so other namespaces are kept out. No policy applies to forwarded ports.
	policy := object{
		"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": object{"name": "brokers"},
		"spec": object{"podSelector": object{}, "ingress": []object{{"from": []object{{"podSelector": object{}}}}}},
	}
	if err := c.create(ctx, policy, nil); err != nil {
		return nil, err
	}
	var brokers []*broker
	var seeds []string
	for range n {
		b, err := c.provide(ctx)
		if err != nil {
			return nil, err
		}
		brokers, seeds = append(brokers, b), append(seeds, b.Raft)
	}
	c.seeds = "--seed-nodes=" + strings.Join(seeds, ",")
	if err := c.begin(ctx, brokers, "/readyz", c.seeds); err != nil {
		return nil, err
	}
	return c.Brokers(), nil
}

// Add implements setups.Cluster.
func (c *bare) Add(ctx context.Context) (setups.Broker, error) { return c.add(ctx, "--join") }

// Join implements setups.Joiner.
func (c *bare) Join(ctx context.Context, how setups.Joining) (setups.Broker, error) {
	if how.Replaces != "" {
		return setups.Broker{}, setups.StartsBrokers(c.setup.Name(), "replace a broker")
	}
	secret := core("Secret", c.nextName(), nil)
	secret["stringData"] = object{"token": how.Token}
	if err := c.create(ctx, secret, nil); err != nil {
		return setups.Broker{}, err
	}
	return c.add(ctx, "--auto-join", c.seeds, joinFlag)
}

func (c *bare) add(ctx context.Context, args ...string) (setups.Broker, error) {
	b, err := c.provide(ctx)
	if err == nil {
		err = c.begin(ctx, []*broker{b}, "/healthz", args...)
	}
	if err != nil {
		return setups.Broker{}, err
	}
	all := c.Brokers()
	return all[len(all)-1], nil
}

// provide gives the next broker its Service, its volume claim and its addresses.
func (c *bare) provide(ctx context.Context) (*broker, error) {
	name := c.nextName()
	var service struct{ Spec struct{ ClusterIP string } }
	err := c.create(ctx, core("Service", name, object{
		"selector": object{brokerLabel: name}, "publishNotReadyAddresses": true,
		"ports": []object{{"name": "admin", "port": adminPort}, {"name": "raft", "port": raftPort}},
	}), &service)
	if err != nil {
		return nil, err
	}
	if err := c.create(ctx, core("PersistentVolumeClaim", name, c.setup.claimSpec()), nil); err != nil {
		return nil, err
	}
	kafka, err := c.ports.TakeAddresses(1)
	if err != nil {
		return nil, err
	}
	const all = "0.0.0.0"
	host := service.Spec.ClusterIP
	b := &broker{Broker: setups.Broker{Name: name, Raft: address(host, raftPort)}, host: host}
	b.args = []string{
		"broker", "--data-dir=/data/ister", "--insecure", "--prom-exporter=" + address(all, metricsPort),
		"--broker-addr=" + address(all, kafkaPort), "--advertised-broker-addr=" + kafka[0],
		"--admin-addr=" + address(all, adminPort), "--advertised-admin-addr=" + address(host, adminPort),
		"--raft-addr=" + address(all, raftPort), "--advertised-raft-addr=" + b.Raft,
	}
	return b, c.enter(b, kafka[0], kafkaPort)
}

func address(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// InnerAdmin implements setups.Inner.
func (c *bare) InnerAdmin(name string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range c.brokers {
		if b.Name == name {
			return address(b.host, adminPort)
		}
	}
	return ""
}

// begin starts brokers for the first time, with further arguments, and waits until each answers at the path.
func (c *bare) begin(ctx context.Context, brokers []*broker, path string, args ...string) error {
	for _, b := range brokers {
		b.args = append(b.args, args...)
		if err := c.launch(ctx, b); err != nil {
			return err
		}
	}
	for _, b := range brokers {
		exit, err := c.awaitAnswer(ctx, b, path)
		if err != nil {
			return err
		}
		if exit != nil {
			return &problem{codePod, fmt.Errorf("%s ended at its start with %+v", b.Name, *exit)}
		}
	}
	return nil
}

// launch replaces the broker's last pod with a new one.
func (c *bare) launch(ctx context.Context, b *broker) error {
	if b.pod != "" {
		if err := c.delete(ctx, c.path("v1", "pods", b.pod), nil); err != nil {
			return err
		}
	}
	b.starts++
	c.mu.Lock()
	b.pod = fmt.Sprintf("%s-%d", b.Name, b.starts)
	c.mu.Unlock()
	volumes := []object{{"name": "data", "persistentVolumeClaim": object{"claimName": b.Name}}}
	if slices.Contains(b.args, joinFlag) {
		volumes = append(volumes, object{"name": "join", "secret": object{"secretName": b.Name, "defaultMode": 0o440}})
	}
	p := c.setup.barePod(b.pod, b.args, volumes)
	at(p, "metadata", "labels")[brokerLabel] = b.Name
	return c.create(ctx, p, nil)
}

// awaitAnswer waits until the admin port answers at the path. It returns the exit if the broker ends before.
func (c *bare) awaitAnswer(ctx context.Context, b *broker, path string) (*setups.Exit, error) {
	status, err := c.awaitPod(ctx, b.pod, "does not answer "+path, func(s container) bool {
		return c.logs.complete(b.pod, s) || s.State.Running != nil && answers(ctx, "http://"+b.Admin+path)
	})
	if err != nil || status.State.Terminated == nil {
		return nil, err
	}
	return new(exitOf(status)), nil
}

func answers(ctx context.Context, url string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeMax)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return false
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// exitOf reads the end of a container, whose runtime reports a signal as 128 plus its number.
func exitOf(ended container) setups.Exit {
	code := ended.State.Terminated.ExitCode
	if code > 128 {
		return setups.Exit{Code: -1, Signal: syscall.Signal(code - 128).String()}
	}
	return setups.Exit{Code: code}
}

// Schedule implements setups.Scheduled.
func (c *bare) Schedule(ctx context.Context, name string) error {
	b, err := c.find(name, false)
	if err != nil {
		return err
	}
	if err := c.launch(ctx, b); err != nil {
		return err
	}
	begun := func(s container) bool { return s.State.Running != nil || s.State.Terminated != nil }
	if _, err := c.awaitPod(ctx, b.pod, "has not started", begun); err != nil {
		return err
	}
	c.scheduled = b
	return nil
}

// Start implements setups.Cluster.
func (c *bare) Start(ctx context.Context, name string) (*setups.Exit, error) {
	if c.scheduled == nil || c.scheduled.Name != name {
		if err := c.Schedule(ctx, name); err != nil {
			return nil, err
		}
	}
	b := c.scheduled
	c.scheduled = nil
	return c.awaitAnswer(ctx, b, "/healthz")
}

// Stop implements setups.Cluster. The pod is not deleted, since the exit status and the log would go with it.
func (c *bare) Stop(ctx context.Context, name string, grace time.Duration) (setups.Exit, error) {
	b, err := c.find(name, true)
	if err == nil {
		err = c.end(ctx, b, "TERM")
	}
	if err != nil {
		return setups.Exit{}, err
	}
	patient, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	ended, err := c.awaitEnd(patient, b.pod)
	if err != nil && patient.Err() != nil {
		if err = c.end(ctx, b, "KILL"); err == nil {
			ended, err = c.awaitEnd(ctx, b.pod)
		}
	}
	if err != nil {
		return setups.Exit{}, err
	}
	return exitOf(ended), nil
}

// Kill implements setups.Cluster.
func (c *bare) Kill(ctx context.Context, name string) error {
	b, err := c.kill(ctx, name)
	if err == nil {
		_, err = c.awaitEnd(ctx, b.pod)
	}
	return err
}

// Pause and Resume implement setups.Cluster.
func (c *bare) Pause(name string) error  { return c.signalBroker(name, "STOP") }
func (c *bare) Resume(name string) error { return c.signalBroker(name, "CONT") }

func (c *bare) signalBroker(name, signal string) error {
	b, err := c.find(name, true)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestMax)
	defer cancel()
	if err = c.signal(ctx, b.pod, signal); err == nil {
		return nil
	}
	c.look(ctx) // The broker may have ended since the last listing.
	_, ended := c.find(name, true)
	return errors.Join(err, ended)
}
