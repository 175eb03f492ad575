package operate

import (
	"fmt"
	"log/slog"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic/fake"
)

func TestVolumesGrowAndNeverShrink(t *testing.T) {
	type object = map[string]any
	objects := []runtime.Object{&unstructured.Unstructured{Object: object{
		"apiVersion": "apps/v1", "kind": "StatefulSet", "spec": object{"replicas": int64(3)},
		"metadata": object{"name": "ister", "namespace": "apps", "annotations": object{sizeAnnotation: "200Gi"}},
	}}}
	cases := map[string]struct{ phase, before, after string }{
		"data-ister-0": {"Bound", "100Gi", "200Gi"},
		"data-ister-1": {"Bound", "1Ti", "1Ti"},
		"data-ister-2": {"Pending", "100Gi", "100Gi"},
		"data-ister-3": {"Bound", "100Gi", "100Gi"}, // Its broker leaves.
		"data-other-0": {"Bound", "100Gi", "100Gi"},
	}
	for name, one := range cases {
		objects = append(objects, &unstructured.Unstructured{Object: object{
			"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": object{"name": name, "namespace": "apps"},
			"spec":   object{"resources": object{"requests": object{"storage": one.before}}},
			"status": object{"phase": one.phase},
		}})
	}
	kinds := map[schema.GroupVersionResource]string{claims: "PersistentVolumeClaimList", pods: "PodList"}
	api := fake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), kinds, objects...)
	o := &operator{
		settings: settings{set: "ister"}, kube: &kubernetes{client: api, namespace: "apps"},
		log: slog.New(slog.DiscardHandler), answers: newAnswers(),
	}
	if _, err := o.pass(t.Context()); err != nil {
		t.Fatal(err)
	}
	for name, one := range cases {
		claim, err := o.kube.in(claims).Get(t.Context(), name, metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(claim.Object["spec"]); got != "map[resources:map[requests:map[storage:"+one.after+"]]]" {
			t.Errorf("%s: got %s, expected %s", name, got, one.after)
		}
	}
}
