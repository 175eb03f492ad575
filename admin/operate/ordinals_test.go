package operate

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// shifted is the same view of a StatefulSet whose ordinals start at first.
func shifted(v View, first int) View {
	v.First = first
	v.Pods = slices.Clone(v.Pods)
	v.Claims = slices.Clone(v.Claims)
	for i := range v.Pods {
		v.Pods[i].Ordinal += first
	}
	for i := range v.Claims {
		v.Claims[i].Ordinal += first
	}
	return v
}

func TestFirstOrdinalOnlyRenumbersThePlan(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		size := 1 + random.IntN(6)
		v := cluster(size, random.IntN(7), told(random.IntN(size)), leaving(random.IntN(size)))
		if random.IntN(2) == 0 {
			removed(random.IntN(size))(&v)
		}
		gone(random.IntN(2 * size))(&v)
		first := 1 + random.IntN(9)
		got, want := Next(shifted(v, first)), Next(v)
		for i := range want.Actions {
			want.Actions[i].Ordinal += first
		}
		if !slices.Equal(got.Actions, want.Actions) || len(got.Waits) != len(want.Waits) {
			t.Fatalf("%+v from ordinal %d:\n got %s\nwant %s", v, first, words(got), words(want))
		}
	}
}

func TestPodsBelowTheFirstOrdinalLeave(t *testing.T) {
	v := cluster(4, 3, told(0), func(v *View) { v.First = 1 })
	want := "decommission node 1; 0 waits: the cluster has not agreed to take its broker out yet"
	if got := words(Next(v)); got != want {
		t.Errorf("got %s, expected %s", got, want)
	}
}

func TestFirstOrdinalComesFromTheStatefulSet(t *testing.T) {
	kube := newKubernetes(t)
	set, err := kube.in(statefulSets).Get(t.Context(), "ister", metav1.GetOptions{})
	if err == nil {
		err = unstructured.SetNestedField(set.Object, int64(1), "spec", "ordinals", "start")
	}
	if err == nil {
		_, err = kube.in(statefulSets).Update(t.Context(), set, metav1.UpdateOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	o := &operator{settings: settings{set: "ister"}, kube: kube, log: log, answers: newAnswers()}
	if now, err := o.look(t.Context()); err != nil || now.First != 1 {
		t.Errorf("the operator takes %d for the first ordinal: %v", now.First, err)
	}
	if got := begins(t, start(t, kube, 2, t.TempDir())); got != "" {
		t.Errorf("the second pod begins before there is a cluster, with %s", got)
	}
	if got := begins(t, start(t, kube, 1, t.TempDir())); got == "" {
		t.Error("the first pod forms no cluster")
	}
}
