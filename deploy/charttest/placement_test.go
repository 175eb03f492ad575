package charttest

import (
	"maps"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"
)

// What helm template prints is applied by other tools, which put an object without a namespace into their own. The
// brokers' addresses and the role bindings name that of the release.
func TestEveryObjectNamesItsNamespace(t *testing.T) {
	for name, values := range sets {
		for _, o := range render(t, values) {
			var head metav1.PartialObjectMetadata
			if err := yaml.Unmarshal(o.YAML, &head); err != nil {
				t.Fatal(err)
			}
			want := "apps"
			if strings.HasPrefix(o.Kind, "Cluster") || strings.HasPrefix(o.Kind, "ValidatingAdmission") {
				want = ""
			}
			if head.Namespace != want {
				t.Errorf("%s: %s %s is in the namespace %q, want %q", name, o.Kind, o.Name, head.Namespace, want)
			}
		}
	}
}

func TestEveryPodTakesLabelsAndAnnotationsOfItsOwn(t *testing.T) {
	c := newInstall().accepted(t, `{podLabels: {team: 1}, podAnnotations: {mesh: 1},
		operator: {podLabels: {team: 2}, podAnnotations: {mesh: 2, gone: null}}}`)
	for want, pod := range map[string]corev1.PodTemplateSpec{"1": c.set.Spec.Template, "2": c.operator.Spec.Template} {
		if pod.Labels["team"] != want || !maps.Equal(pod.Annotations, map[string]string{"mesh": want}) {
			t.Errorf("got the labels %v and annotations %v, want team and mesh to be %s", pod.Labels, pod.Annotations, want)
		}
	}
	for _, key := range []string{"name", "instance", "component"} {
		_, err := Render("ister", valuesOf(t, `{operator: {podLabels: {app.kubernetes.io/`+key+`: mine}}}`))
		if err == nil || !strings.Contains(err.Error(), "leave that label out") {
			t.Errorf("the operator's selector label %s is replaced: %v", key, err)
		}
	}
}

func TestBrokersAvoidEachOtherBesideAnyAffinity(t *testing.T) {
	const preferred = "preferredDuringSchedulingIgnoredDuringExecution"
	for _, given := range []string{
		`null`, `{}`,
		`{nodeAffinity: {` + preferred + `: [{weight: 1, preference: {matchExpressions: [{key: mine}]}}]}}`,
		`{podAntiAffinity: {` + preferred + `: [{weight: 1, podAffinityTerm: {topologyKey: mine}}]}}`,
		`{podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: mine}]}}`,
	} {
		pod := newInstall().accepted(t, "affinity: "+given).set.Spec.Template
		got := string(must(yaml.Marshal(pod.Spec.Affinity)))
		for _, word := range []string{"mine", "required"} {
			if strings.Count(got, word) != strings.Count(given, word) {
				t.Errorf("%s became\n%s", given, got)
			}
		}
		terms := pod.Spec.Affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution
		ours := terms[len(terms)-1].PodAffinityTerm
		if ours.TopologyKey != corev1.LabelHostname || !maps.Equal(ours.LabelSelector.MatchLabels, pod.Labels) {
			t.Errorf("%s: brokers do not avoid each other:\n%s", given, got)
		}
	}
}

func TestExternalServicesCanKeepClientAddresses(t *testing.T) {
	for given, want := range map[string]corev1.ServiceExternalTrafficPolicy{
		`type: NodePort`: "Cluster", `trafficPolicy: Local`: "Local", `type: LoadBalancer, host: "b{ordinal}"`: "Local",
	} {
		services := newInstall().accepted(t, "external: {enabled: true, "+given+"}").services
		if got := services[len(services)-1].Spec.ExternalTrafficPolicy; got != want {
			t.Errorf("%s: got %q, want %s", given, got, want)
		}
	}
}
