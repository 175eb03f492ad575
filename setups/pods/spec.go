package pods

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/setups/internal/chart"
)

// pod is what is read of a pod.
type pod struct {
	Metadata struct{ Name, UID, DeletionTimestamp string }
	Spec     struct {
		NodeName                      string
		TerminationGracePeriodSeconds int64
		InitContainers, Containers    []container
		Volumes                       []struct {
			Name                  string
			PersistentVolumeClaim *struct{ ClaimName string }
		}
	}
}

type container struct {
	Name          string
	Command, Args []string
	Env           []struct {
		Name, Value string
		ValueFrom   struct{ FieldRef struct{ FieldPath string } }
	}
	VolumeMounts []struct{ Name, MountPath string }
	Ports        []struct {
		Name          string
		ContainerPort int
	}
	StartupProbe, LivenessProbe, ReadinessProbe *probe
	Lifecycle                                   struct {
		PreStop struct{ Exec struct{ Command []string } }
	}
}

type probe struct {
	HTTPGet                                         struct{ Path, Port string }
	PeriodSeconds, TimeoutSeconds, FailureThreshold int
}

func readPod(o object) (pod, error) {
	var p pod
	text, err := json.Marshal(o)
	if err == nil {
		err = json.Unmarshal(text, &p)
	}
	return p, err
}

// command is a container's command as its process gets it here.
type command struct {
	args, env []string
}

// home says where a pod's things are on this machine.
type home struct {
	cluster *cluster
	name    string
	machine string
	volumes map[string]string // directories by the name of the volume
}

// here is what a container runs, with addresses of this machine for names of the cluster, and directories for mounted
// volumes. The image's entry point is the binary.
func (h home) here(c container, args []string) command {
	var out command
	fields := map[string]string{
		"metadata.name": h.name, "metadata.namespace": chart.Namespace, "spec.nodeName": h.machine,
		"status.hostIP": h.cluster.address(h.name), "status.podIP": h.cluster.address(h.name),
	}
	var variables []string
	for _, e := range c.Env {
		value := e.Value
		if path := e.ValueFrom.FieldRef.FieldPath; path != "" {
			value = fields[path]
		}
		out.env = append(out.env, e.Name+"="+value)
		variables = append(variables, "$("+e.Name+")", value)
	}
	expand := strings.NewReplacer(variables...)
	mounts := slices.Clone(c.VolumeMounts)
	slices.SortFunc(mounts, func(a, b struct{ Name, MountPath string }) int {
		return cmp.Compare(len(b.MountPath), len(a.MountPath))
	})
	for _, arg := range args {
		arg = h.cluster.resolve(expand.Replace(arg), h.name)
		for _, m := range mounts {
			if flag, path, ok := strings.Cut(arg, "="); ok && (path == m.MountPath || strings.HasPrefix(path, m.MountPath+"/")) {
				arg = flag + "=" + h.volumes[m.Name] + strings.TrimPrefix(path, m.MountPath)
				break
			}
		}
		out.args = append(out.args, arg)
	}
	return out
}

// dns are names of pods and services, with the port where there is one.
var dns = regexp.MustCompile(`(?:([a-z0-9-]+)\.)?([a-z0-9-]+)\.` + chart.Namespace + `\.svc\.cluster\.local(:[0-9]+)?`)

// resolve does what the DNS of a Kubernetes cluster and its network do: names lead to addresses, and every pod has
// all ports for itself.
func (c *cluster) resolve(arg, self string) string {
	arg = strings.ReplaceAll(arg, "0.0.0.0", c.address(self))
	return dns.ReplaceAllStringFunc(arg, func(name string) string {
		parts := dns.FindStringSubmatch(name)
		pod, service, port := parts[1], parts[2], parts[3]
		switch {
		case pod != "":
			return c.address(pod) + port
		case service == chart.Set+"-peers" && port != "": // a headless service: every pod
			var all []string
			for ordinal := range chart.BrokersMax {
				all = append(all, c.address(chart.PodName(ordinal))+port)
			}
			return strings.Join(all, ",")
		case port != "":
			return c.address(service) + port
		}
		return name
	})
}

// address is a pod's address, on the loopback network of this machine. It keeps it, as it keeps its name elsewhere.
func (c *cluster) address(pod string) string {
	ordinal := 200 // the operator
	if _, err := fmt.Sscanf(strings.TrimPrefix(pod, chart.Set+"-"), "%d", &ordinal); err == nil {
		ordinal += 10
	}
	return net.IPv4(127, c.network[0], c.network[1], byte(ordinal)).String()
}
