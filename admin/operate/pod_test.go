package operate

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic/fake"
)

// newKubernetes is an API with the volume claims of three pods, and their machines.
func newKubernetes(t *testing.T) *kubernetes {
	t.Helper()
	var objects []runtime.Object
	object := func(kind, name string, more map[string]any) {
		o := map[string]any{"apiVersion": "v1", "kind": kind, "metadata": map[string]any{"name": name}}
		if kind != "Node" {
			o["metadata"].(map[string]any)["namespace"] = "apps"
		}
		for key, value := range more {
			o[key] = value
		}
		objects = append(objects, &unstructured.Unstructured{Object: o})
	}
	object("StatefulSet", "ister", map[string]any{"apiVersion": "apps/v1", "spec": map[string]any{"replicas": int64(3)}})
	for ordinal := range 3 {
		object("PersistentVolumeClaim", fmt.Sprintf("data-ister-%d", ordinal), nil)
	}
	object("PersistentVolumeClaim", "data-other-0", nil)
	objects = append(objects, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Node", "metadata": map[string]any{"name": "m1", "labels": map[string]any{zoneLabel: "north"}},
	}})
	kinds := map[schema.GroupVersionResource]string{
		claims: "PersistentVolumeClaimList", secrets: "SecretList", machines: "NodeList", pods: "PodList",
	}
	return &kubernetes{client: fake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), kinds, objects...), namespace: "apps"}
}

func start(t *testing.T, kube *kubernetes, ordinal int, volume string) *beginning {
	t.Helper()
	pod := fmt.Sprintf("ister-%d", ordinal)
	return &beginning{
		set: "ister", pod: pod, ordinal: ordinal, dataDir: filepath.Join(volume, "ister"), out: t.TempDir(), raftAddress: pod + ".peers:7650", peers: "peers:7650",
		machine: "m1", joinSecret: "ister-join", kube: kube, say: func(string) {}, createMarkID: func() string { return "mark-of-" + pod },
	}
}

// begins tries once, and gives the settings that the broker gets; "" while it has to wait.
func begins(t *testing.T, b *beginning) string {
	t.Helper()
	done, _, err := b.try(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !done {
		return ""
	}
	text, err := os.ReadFile(filepath.Join(b.out, "broker.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// The first broker forms the cluster. It never does so again, whatever becomes of its volume.
func TestOneClusterIsFormed(t *testing.T) {
	kube := newKubernetes(t)
	first, second := t.TempDir(), t.TempDir()
	if got := begins(t, start(t, kube, 1, second)); got != "" {
		t.Errorf("the second broker begins before there is a cluster, with %s", got)
	}
	if got := begins(t, start(t, kube, 0, first)); !strings.Contains(got, "- ister-0.peers:7650") || !strings.Contains(got, "rack: north") {
		t.Errorf("the first broker does not form the cluster: %s", got)
	}
	if got := begins(t, start(t, kube, 1, second)); got != "" {
		t.Errorf("the second broker begins without a token, with %s", got)
	}
	token := map[string]any{"apiVersion": "v1", "kind": "Secret", "metadata": map[string]any{"name": "ister-join", "namespace": "apps"}, "data": map[string]any{"token": "dG9rZW4="}}
	if _, err := kube.in(secrets).Create(t.Context(), &unstructured.Unstructured{Object: token}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	joining := start(t, kube, 1, second)
	if got := begins(t, joining); !strings.Contains(got, "- peers:7650") {
		t.Errorf("the second broker does not join: %s", got)
	}
	if text, _ := os.ReadFile(filepath.Join(joining.out, "join-token")); string(text) != "token\n" {
		t.Errorf("the second broker has the join token %q", text)
	}
	if got := begins(t, start(t, kube, 0, t.TempDir())); !strings.Contains(got, "- peers:7650") {
		t.Errorf("the first broker comes back with an empty volume, and does not join: %s", got)
	}
}

func TestClaimWithOtherDataIsNotLeaving(t *testing.T) {
	kube := newKubernetes(t)
	claim := func() *unstructured.Unstructured {
		found, err := kube.in(claims).Get(t.Context(), "data-ister-2", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	if err := kube.annotate(t.Context(), claim(), map[string]string{leavingAnnotation: "true"}); err != nil {
		t.Fatal(err)
	}
	if err := start(t, kube, 2, t.TempDir()).mark(t.Context(), Start{Claim: "earlier"}, Joins); err != nil {
		t.Fatal(err)
	}
	if got := claim().GetAnnotations(); got[leavingAnnotation] != "" {
		t.Errorf("the claim of the new broker would be deleted: %v", got)
	}
}

func TestAddressOutside(t *testing.T) {
	for _, one := range []struct {
		b    beginning
		want string
	}{
		{beginning{ordinal: 2, external: "10.0.0.7:31090", byOrdinal: true}, "external://0.0.0.0:9094?advertised=10.0.0.7%3A31092"},
		{beginning{ordinal: 2, external: "fd00::7:31090", byOrdinal: true},
			"external://0.0.0.0:9094?advertised=%5Bfd00%3A%3A7%5D%3A31092"},
		{beginning{external: "[fd00::7]:9094"}, "external://0.0.0.0:9094?advertised=%5Bfd00%3A%3A7%5D%3A9094"},
		{beginning{ordinal: 2, external: "b{ordinal}.example.com:9094", certificate: "/c.pem"}, "external://0.0.0.0:9094?advertised=b2.example.com%3A9094&certificate=%2Fc.pem&tls=required"},
	} {
		if got, err := one.b.listener(); err != nil || got != one.want {
			t.Errorf("got %s, %v, expected %s", got, err, one.want)
		}
	}
}
