package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/ister-mq/ister/setups"
)

// The codes of findings and errors.
const (
	codeKubeconfig = "KUBECONFIG"
	codeAPI        = "KUBERNETES_API"
	codeRights     = "KUBERNETES_RIGHTS"
	codeRefused    = "KUBERNETES_REFUSED"
	codeVolume     = "KUBERNETES_VOLUME"
	codeForward    = "PORT_FORWARD"
	codePull       = "IMAGE_PULL"
	codeImage      = "IMAGE_UNUSABLE"
	codeSchedule   = "POD_UNSCHEDULED"
	codeUnready    = "POD_NOT_READY"
	codePod        = "POD_FAILED"
)

var remedies = map[string]string{
	codeKubeconfig: "choose a cluster with --kubeconfig FILE and --kube-context NAME",
	codeAPI:        "see whether `kubectl get namespaces` works; log in again, or choose another --kube-context",
	codeRights:     "ask for the rights that the skill kubernetes lists, or choose another --kube-context",
	codeRefused:    "correct what the message names, or ask for an exception from that quota or policy",
	codeVolume:     "give a --storage-class that makes volumes; `kubectl get storageclass` lists them",
	codeForward:    "see whether `kubectl port-forward` works; a proxy before the API server has to pass SPDY on",
	codePull: "push the image of `make dist` to a registry that the cluster reaches, and give its name as --image; " +
		"a private registry needs --image-pull-secret NAMESPACE/NAME",
	codeImage:    "give an --image that `make dist` has made of this version, for the architecture of the cluster",
	codeSchedule: "make room in the cluster: each broker asks for " + cpuRequest + " CPU and " + memoryRequest,
	codeUnready:  "if that lasts, see the logs and " + eventsFile + " in the run's directory",
	codePod:      "see the logs and " + eventsFile + " in the run's directory",
}

// problem is an error with a code, which has a remedy.
type problem struct {
	code string
	err  error
}

func (p *problem) Error() string { return fmt.Sprintf("%s: %v; %s", p.code, p.err, remedies[p.code]) }
func (p *problem) Unwrap() error { return p.err }

// finding reports err as fatal, under its own code if it has one. Without an error it reports the message.
func finding(code, message string, err error) setups.Finding {
	if err == nil {
		return setups.Finding{Code: code, OK: true, Message: message}
	}
	if p, ok := errors.AsType[*problem](err); ok {
		code, err = p.code, p.err
	}
	return setups.Finding{Code: code, Fatal: true, Message: err.Error(), Remedy: remedies[code]}
}

// failure gives the error of a request its code. Quotas and policies answer Forbidden, too, but name no user.
func failure(err error) error {
	switch {
	case apierrors.IsForbidden(err) && strings.Contains(strings.ToLower(err.Error()), `user "`):
		return &problem{codeRights, err}
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err), apierrors.IsBadRequest(err),
		apierrors.IsNotFound(err), apierrors.IsAlreadyExists(err):
		return &problem{codeRefused, err}
	}
	return &problem{codeAPI, err}
}

// hopeless says why it is of no use to wait for a pod to start, or returns nil.
func hopeless(p pod) error {
	pullFailures := []string{"ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"}
	for _, c := range p.containers() {
		if w := c.State.Waiting; w != nil && slices.Contains(pullFailures, w.Reason) {
			return &problem{codePull, fmt.Errorf("pod %s: %s: %s", p.Metadata.Name, w.Reason, w.Message)}
		}
	}
	if p.Status.Phase == "Failed" && p.Status.Reason != "" { // The machine has refused or evicted it.
		return &problem{codePod, fmt.Errorf("pod %s: %s: %s", p.Metadata.Name, p.Status.Reason, p.Status.Message)}
	}
	return nil
}

// claim is what is read of a volume claim.
type claim struct {
	named
	Status struct{ Phase string }
}

// obstacle says what Kubernetes is waiting for, or returns nil. Events are sorted, the oldest first.
func obstacle(pods []pod, claims []claim, events []event) error {
	last := map[string]event{}
	for _, e := range events {
		// A warning says more than the progress notes that follow it.
		key := e.InvolvedObject.Kind + "/" + e.InvolvedObject.Name
		if e.Type == "Warning" || last[key].Type != "Warning" {
			last[key] = e
		}
	}
	// A volume may be made only when its pod has a machine, so a lack of machines comes first.
	for _, p := range pods {
		for _, c := range p.Status.Conditions {
			unscheduled := c.Type == "PodScheduled" && c.Status == "False"
			if unscheduled && !strings.Contains(strings.ToLower(c.Message), "volume") {
				return &problem{codeSchedule, fmt.Errorf("pod %s has no machine: %s", p.Metadata.Name, c.Message)}
			}
		}
	}
	for _, c := range claims {
		if name := c.Metadata.Name; c.Status.Phase == "Pending" {
			why := cmp.Or(last["PersistentVolumeClaim/"+name].Message, "nothing has answered it")
			return &problem{codeVolume, fmt.Errorf("volume claim %s is pending: %s", name, why)}
		}
	}
	for _, p := range pods {
		if e := last["Pod/"+p.Metadata.Name]; !p.ready() && p.broker().State.Terminated == nil && e.Type == "Warning" {
			return &problem{codeUnready, fmt.Errorf("pod %s: %s: %s", p.Metadata.Name, e.Reason, e.Message)}
		}
	}
	for _, e := range slices.Backward(events) {
		if e.Reason == "FailedCreate" && strings.Contains(e.Message, "forbidden") {
			return &problem{codeRefused, fmt.Errorf("%s: %s", e.InvolvedObject.Name, e.Message)}
		}
	}
	return nil
}

// explainMax bounds the requests that explain a wait whose own time is over.
const explainMax = 5 * time.Second

// explain adds to what is waited for why it has not happened, as far as the API server tells.
func (c *cluster) explain(ctx context.Context, what string) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), explainMax)
	defer cancel()
	pods, err := list[pod](ctx, c.api, c.path("v1", "pods"))
	if err == nil {
		claims, _ := list[claim](ctx, c.api, c.path("v1", "persistentvolumeclaims"))
		events, _ := c.events(ctx) // Without these two the explanation is only shorter.
		err = obstacle(pods, claims, events)
	}
	if i := slices.IndexFunc(pods, func(p pod) bool { return p.broker().State.Running != nil }); err == nil && i >= 0 {
		if t, failed := c.dialPort(ctx, pods[i].Metadata.Name, adminPort); failed != nil {
			err = &problem{codeForward, failed}
		} else {
			t.close()
		}
	}
	if err != nil {
		return fmt.Sprintf("%s (%v)", what, err)
	}
	return what
}
