package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/internal/chart"
)

// release is a cluster that the Helm chart's objects run.
type release struct {
	*cluster
	// firstPort is where Kafka clients reach the first broker on this machine. The others follow by their ordinal.
	firstPort int
	// missing is the last answer of Settled.
	missing string
}

// chartObjects are the chart's objects, fitted to a run. They are in the order of their making: only an administrator
// may bind a role that does not exist yet, and pods need all the others.
func (s Setup) chartObjects(namespace string, replicas, firstPort int) ([]object, error) {
	all, err := chart.Objects(namespace)
	rank := map[any]int{"RoleBinding": 1, "ClusterRoleBinding": 1, "StatefulSet": 2, "Deployment": 2}
	slices.SortStableFunc(all, func(a, b object) int { return rank[a["kind"]] - rank[b["kind"]] })
	for _, o := range all {
		if o["kind"] != "StatefulSet" && o["kind"] != "Deployment" {
			continue
		}
		spec := at(o, "spec", "template", "spec")
		s.fit(spec)
		if o["kind"] == "StatefulSet" {
			at(o, "spec")["replicas"] = replicas
			at(o, "spec")["volumeClaimTemplates"].([]any)[0].(object)["spec"] = s.claimSpec()
			delete(at(o, "metadata"), "annotations") // The operator would grow the volumes to the chart's size.
			// The value external.enabled adds these arguments, too.
			first := spec["initContainers"].([]any)[0].(object)
			first["args"] = append(first["args"].([]any),
				"--external-address="+address("127.0.0.1", firstPort), "--external-port-by-ordinal")
		}
	}
	return all, err
}

// Form installs the chart with n replicas.
func (c *release) Form(ctx context.Context, n int) (_ []setups.Broker, err error) {
	if c.firstPort, err = c.ports.TakeRange(chart.BrokersMax); err != nil {
		return nil, err
	}
	if err := c.provide(n); err != nil {
		return nil, err
	}
	objects, err := c.setup.chartObjects(c.name, n, c.firstPort)
	if err != nil {
		return nil, err
	}
	for _, o := range objects {
		if err := c.create(ctx, o, nil); err != nil {
			return nil, err
		}
	}
	if err := c.await(ctx, func(l listing) (string, error) { return c.unsettled(ctx, l) }); err != nil {
		return nil, err
	}
	return c.Brokers(), nil
}

// provide gives addresses to the first n brokers.
func (c *release) provide(n int) error {
	if n > chart.BrokersMax {
		return fmt.Errorf("%d brokers are wanted, and there are ports for %d", n, chart.BrokersMax)
	}
	for ordinal := len(c.Brokers()); ordinal < n; ordinal++ {
		b := &broker{Broker: setups.Broker{Name: c.nextName()}, pod: chart.PodName(ordinal)}
		b.Raft = address(fmt.Sprintf("%s.%s-peers.%s.svc.cluster.local", b.pod, chart.Set, c.name), raftPort)
		if err := c.enter(b, address("127.0.0.1", c.firstPort+ordinal), externalPort); err != nil {
			return err
		}
	}
	return nil
}

func (c *release) setPath() string { return c.path("apps/v1", "statefulsets", chart.Set) }

// Scale implements setups.Orchestrated, as `kubectl scale` does it.
func (c *release) Scale(ctx context.Context, n int) error {
	if err := c.provide(n); err != nil {
		return err
	}
	return c.call(ctx, http.MethodPatch, c.setPath(), object{"spec": object{"replicas": n}}, nil)
}

// Restart implements setups.Orchestrated, as `kubectl rollout restart` does it.
func (c *release) Restart(ctx context.Context) error {
	patch := object{}
	annotations := at(patch, "spec", "template", "metadata", "annotations")
	annotations["kubectl.kubernetes.io/restartedAt"] = time.Now().Format(time.RFC3339Nano)
	return c.call(ctx, http.MethodPatch, c.setPath(), patch, nil)
}

// Lose implements setups.Orchestrated. No machine is touched: the broker is killed, and its pod is deleted by force.
func (c *release) Lose(ctx context.Context, name string, disk bool) error {
	b, err := c.kill(ctx, name)
	if err == nil && disk {
		err = c.delete(ctx, c.path("v1", "persistentvolumeclaims", chart.ClaimPrefix+b.pod), nil)
	}
	if err != nil {
		return err
	}
	return c.delete(ctx, c.path("v1", "pods", b.pod), object{"gracePeriodSeconds": 0})
}

// Settled implements setups.Orchestrated. At the end of ctx it adds why Kubernetes is not done.
func (c *release) Settled(ctx context.Context) (string, error) {
	what, err := c.unsettled(ctx, c.look(ctx))
	if ctx.Err() != nil {
		return c.explain(ctx, cmp.Or(c.missing, what)), nil
	}
	c.missing = what
	return what, err
}

// unsettled says what is not yet as wanted. A fault of the API server is one such thing, so that it is waited through.
func (c *release) unsettled(ctx context.Context, l listing) (string, error) {
	var set struct {
		named
		Spec   struct{ Replicas int }
		Status struct {
			ObservedGeneration int64
			UpdateRevision     string
		}
	}
	claims, err := list[claim](ctx, c.api, c.path("v1", "persistentvolumeclaims"))
	if err = cmp.Or(l.err, err, c.get(ctx, c.setPath(), &set)); err != nil {
		return "the StatefulSet was not read: " + err.Error(), nil
	}
	if set.Status.ObservedGeneration < set.Metadata.Generation { // Its revision is still the old one.
		return "Kubernetes has not yet seen the change", nil
	}
	state := chart.State{Replicas: set.Spec.Replicas, Revision: set.Status.UpdateRevision}
	for _, p := range l.pods {
		if err := hopeless(p); err != nil {
			return "", err
		}
		m := p.Metadata
		state.Pods = append(state.Pods, chart.Pod{
			Name: m.Name, Revision: m.Labels[chart.RevisionLabel], Ready: p.ready(), Ending: m.DeletionTimestamp != nil,
		})
	}
	for _, one := range claims {
		m := one.Metadata
		state.Claims = append(state.Claims, chart.Claim{Name: m.Name, Ending: m.DeletionTimestamp != nil})
	}
	return state.Unsettled(), nil
}

// Kill ends a broker's process, which the kubelet starts again.
func (c *release) Kill(ctx context.Context, name string) error {
	b, err := c.kill(ctx, name)
	if err != nil {
		return err
	}
	return c.awaitGone(ctx, b.pod, b.killed)
}

func (c *release) Add(context.Context) (setups.Broker, error) {
	return setups.Broker{}, notWithChart(setups.AbilityAdd)
}

func (c *release) Start(context.Context, string) (*setups.Exit, error) {
	return nil, notWithChart(setups.AbilityStart)
}

func (c *release) Stop(context.Context, string, time.Duration) (setups.Exit, error) {
	return setups.Exit{}, notWithChart(setups.AbilityStop)
}

func (c *release) Pause(string) error  { return notWithChart(setups.AbilityPause) }
func (c *release) Resume(string) error { return notWithChart(setups.AbilityPause) }
