package operate

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic/fake"
	kubetesting "k8s.io/client-go/testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
)

// wanting is a cluster that gives a number, and judges a dry run of a decommission.
type wanting struct {
	adminv1connect.BrokersServiceClient
	adminv1connect.ClusterServiceClient
	wanted *adminv1.BrokersWanted
	err    error
	dry    *adminv1.DecommissionResponse
}

func (w wanting) GetBalance(context.Context, *adminv1.GetBalanceRequest) (*adminv1.GetBalanceResponse, error) {
	return &adminv1.GetBalanceResponse{Wanted: w.wanted}, w.err
}

func (w wanting) Decommission(
	_ context.Context, r *adminv1.DecommissionRequest,
) (*adminv1.DecommissionResponse, error) {
	if !r.GetDryRun() {
		return nil, errors.New("expected a dry run")
	}
	return w.dry, nil
}

func TestOperatorSetsTheSizeAndSaysWhy(t *testing.T) {
	wants := func(brokers int32) *adminv1.BrokersWanted {
		return &adminv1.BrokersWanted{Brokers: brokers, Present: 5, Reason: "LOAD", Detail: "the detail"}
	}
	overload := &adminv1.DecommissionResponse{Warnings: []*adminv1.Finding{{Code: "CAPACITY_AT_RISK"}}}
	noRoom := &adminv1.DecommissionResponse{Obstacles: []*adminv1.Finding{{Code: "NO_PLACEMENT"}}}
	forbidden := errors.New("forbidden")
	conflict := apierrors.NewConflict(statefulSets.GroupResource(), "ister", errors.New("modified"))
	for name, c := range map[string]struct {
		bounds  string
		cluster wanting
		refusal error  // of Kubernetes
		want    int64  // 0: the size is not written
		event   string // "": none
	}{
		"off":          {cluster: wanting{wanted: wants(7)}},
		"wrong bounds": {bounds: "9-3", cluster: wanting{wanted: wants(7)}, event: "expected MIN-MAX"},
		"no number":    {bounds: "3-9"},
		"a zero":       {bounds: "3-9", cluster: wanting{wanted: wants(0)}},
		"no answer":    {bounds: "3-9", cluster: wanting{wanted: wants(7), err: errPartial}},
		"more": {
			bounds: "3-9", cluster: wanting{wanted: wants(7)}, want: 7,
			event: "from 5 to 7 brokers, since the cluster wants 7, within 3 to 9 (LOAD): the detail",
		},
		"fewer":       {bounds: "3-9", cluster: wanting{wanted: wants(3)}, want: 3, event: "from 5 to 3"},
		"capped":      {bounds: "3-5", cluster: wanting{wanted: wants(7)}, event: "but autoscale.max is 5"},
		"an overload": {bounds: "3-9", cluster: wanting{wanted: wants(3), dry: overload}, event: "5 4 --dry-run"},
		"forced":      {bounds: "3-4", cluster: wanting{wanted: wants(5), dry: overload}, want: 4, event: "5 to 4"},
		"no room":     {bounds: "3-4", cluster: wanting{wanted: wants(5), dry: noRoom}, event: "NO_PLACEMENT"},
		"a conflict":  {bounds: "3-9", cluster: wanting{wanted: wants(7)}, refusal: conflict},
		"no right":    {bounds: "3-9", cluster: wanting{wanted: wants(7)}, refusal: forbidden, event: "forbidden"},
	} {
		var written int64
		kube := newKubernetes(t)
		scale := func(a kubetesting.Action) (bool, runtime.Object, error) {
			object := a.(kubetesting.UpdateAction).GetObject().(*unstructured.Unstructured)
			if c.refusal == nil && a.GetSubresource() == "scale" && object.GetResourceVersion() == "17" {
				written, _, _ = unstructured.NestedInt64(object.Object, "spec", "replicas")
			}
			return true, object, c.refusal
		}
		kube.client.(*fake.FakeDynamicClient).PrependReactor("update", "statefulsets", scale)
		var log strings.Builder
		o := &operator{kube: kube, log: slog.New(slog.NewTextHandler(&log, nil))}
		now := look{View: cluster(5, 5), set: &unstructured.Unstructured{}}
		now.client = &client.Client{Brokers: c.cluster, Cluster: c.cluster}
		now.set.SetResourceVersion("17")
		now.set.SetAnnotations(map[string]string{autoscaleAnnotation: c.bounds})

		o.readDemand(t.Context(), &now)
		hasChanged := o.autoscale(t.Context(), now)

		if written != c.want || hasChanged != (c.want != 0) {
			t.Errorf("%s: wrote %d and reported a change: %t, expected %d", name, written, hasChanged, c.want)
		}
		hasEvent := strings.Contains(log.String(), "operator event")
		if hasEvent != (c.event != "") || !strings.Contains(log.String(), c.event) {
			t.Errorf("%s: expected the event %q, got %s", name, c.event, &log)
		}
	}
}

func TestWrongBoundsTurnAutoscaleOff(t *testing.T) {
	for _, text := range []string{"3", "3-", "-3-9", "0-9", "4-3", "3-1001", "3-9x", "3 - 9", "true"} {
		if got, err := parseBounds(text); err == nil || got != (Bounds{}) {
			t.Errorf("%q: got %v and %v", text, got, err)
		}
	}
}

func TestPodIsOutdatedUntilItHasTheLatestRevision(t *testing.T) {
	for _, c := range []struct {
		observed int64
		revision string
		want     bool
	}{{2, "new", false}, {2, "old", true}, {1, "new", true}} {
		status := map[string]any{"observedGeneration": c.observed, "updateRevision": "new"}
		set, pod := &unstructured.Unstructured{Object: map[string]any{"status": status}}, &unstructured.Unstructured{}
		set.SetGeneration(2)
		pod.SetLabels(map[string]string{"controller-revision-hash": c.revision})
		if got := isOutdated(set, pod); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
