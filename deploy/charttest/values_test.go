package charttest

import (
	"bytes"
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	v2 "helm.sh/helm/v4/pkg/chart/v2"
	chartutil "helm.sh/helm/v4/pkg/chart/v2/util"
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/yaml"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newInstall() install {
	return install{chart: must(loadChart()), release: "ister", namespace: "apps"}
}

func valuesOf(t *testing.T, text string) map[string]any {
	t.Helper()
	values := map[string]any{}
	if err := yaml.Unmarshal([]byte(text), &values); err != nil {
		t.Fatal(err)
	}
	return values
}

// accepted renders the chart, and checks what the API server would. That reads JSON, so it takes no number for a
// string, as a reader of YAML that knows the type does.
func (i install) accepted(t *testing.T, text string) cluster {
	t.Helper()
	objects, err := i.render(valuesOf(t, text))
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	for _, o := range objects {
		raw := must(yaml.YAMLToJSON(o.YAML))
		var head metav1.PartialObjectMetadata
		if err = json.Unmarshal(raw, &head); err == nil && scheme.Scheme.Recognizes(head.GroupVersionKind()) {
			err = json.Unmarshal(raw, must(scheme.Scheme.New(head.GroupVersionKind())))
		}
		faults := validation.IsDNS1123Subdomain(head.Name)
		if o.Kind == "Service" {
			faults = validation.IsDNS1035Label(head.Name)
		}
		for _, value := range head.Labels {
			faults = append(faults, content.IsLabelValue(value)...)
		}
		if err != nil || len(faults) > 0 {
			t.Errorf("release %s in %s: %s %s: %v %v", i.release, i.namespace, o.Kind, o.Name, err, faults)
		}
	}
	return read(t, objects)
}

// Every name is one that YAML takes for something else when it has no quotes.
func TestNamesStayStrings(t *testing.T) {
	const values = `{
		tls: {caSecret: "WORD", certManager: {enabled: true, issuerRef: {name: root}}}, logins: {adminSecret: "WORD"},
		operator: {tokenSecret: "WORD"}, priorityClassName: "WORD", storage: {className: "WORD"},
		image: {pullSecrets: ["WORD"]}, podLabels: {"WORD": "WORD"},
		external: {enabled: true, certificateSecret: "WORD", annotations: {"WORD": "WORD"}},
		monitoring: {serviceMonitor: {enabled: true}, alerts: {enabled: true}, dashboard: {enabled: true}}}`
	for _, word := range []string{"2026", "1e3", "0x10", "true", "no", "null", "2026-01-02", strings.Repeat("x", 53)} {
		i := newInstall()
		i.release, i.namespace = word, word
		c := i.accepted(t, strings.ReplaceAll(values, "WORD", word))
		if got := c.set.Spec.Selector.MatchLabels["app.kubernetes.io/instance"]; got != word {
			t.Errorf("the release %s is selected as %q", word, got)
		}
	}
	i := newInstall()
	i.release, i.chart.Metadata.Version = "shop.v1", "0.1.0+build.7"
	i.accepted(t, ``)
}

// Volumes are found by the name of the StatefulSet.
func TestNameOfTheStatefulSetIsStable(t *testing.T) {
	i := newInstall()
	for release, want := range map[string]string{"ister": "ister", "shop": "shop-ister", "my-ister": "my-ister"} {
		if i.release = release; i.accepted(t, ``).set.Name != want {
			t.Errorf("the release %s has no StatefulSet %s", release, want)
		}
	}
}

func TestValuesAsPeopleTypeThem(t *testing.T) {
	c := newInstall().accepted(t, `{
		image: {repository: r/ister, tag: 20260101, pullSecrets: [a, {name: b}]}, waits: {restart: 1d, leave: 2d08h30m},
		podLabels: {tier: 1}, podAnnotations: {prometheus.io/scrape: true, gone: null}, nodeSelector: {fast: true},
		settings: {unset: null}, external: {enabled: true, annotations: {idle: 3600}}, tolerations: null,
		monitoring: {dashboard: {enabled: true, labels: {grafana_dashboard: 1, app.kubernetes.io/name: mine}}}}`)
	pod := c.set.Spec.Template
	broker := pod.Spec.Containers[0]
	if broker.Image != "r/ister:20260101" || len(pod.Spec.ImagePullSecrets) != 2 || len(broker.Env) != 3 ||
		pod.Labels["tier"] != "1" || len(pod.Annotations) != 1 || pod.Spec.NodeSelector["fast"] != "true" ||
		*pod.Spec.TerminationGracePeriodSeconds != 56*3600+1800 ||
		!slices.Contains(broker.Lifecycle.PreStop.Exec.Command, "--restart-wait=86400s") {
		t.Errorf("got %s", must(yaml.Marshal(pod)))
	}
}

func TestChartAsADependency(t *testing.T) {
	for text, sets := range map[string]int{
		`{queue: {enabled: true}, global: {a: b}}`: 1, `{queue: {enabled: false}}`: 0,
	} {
		i := newInstall()
		wanted := &v2.Dependency{Name: "ister", Version: "*", Alias: "queue", Condition: "queue.enabled"}
		app := &v2.Chart{Metadata: &v2.Metadata{APIVersion: "v2", Name: "app", Dependencies: []*v2.Dependency{wanted}}}
		app.AddDependency(i.chart)
		if err := chartutil.ProcessDependencies(app, valuesOf(t, text)); err != nil {
			t.Fatal(err)
		}
		if i.chart = app; i.accepted(t, text).kinds["StatefulSet"] != sets {
			t.Errorf("%s: expected %d StatefulSets", text, sets)
		}
	}
}

func TestPodsNameNoUserOnOpenShift(t *testing.T) {
	for _, one := range []struct {
		api, values string
		user, group int64 // 0: none is named
	}{
		{"v1", ``, 65532, 65532},
		{"security.openshift.io/v1", ``, 0, 0},
		{"security.openshift.io/v1", `{openshift: false}`, 65532, 65532},
		{"v1", `{openshift: true}`, 0, 0},
		{"v1", `{podSecurityContext: {runAsUser: 1000690000, fsGroup: null}}`, 1000690000, 0},
	} {
		i := newInstall()
		i.apis = []string{one.api}
		c := i.accepted(t, one.values)
		is := func(got *int64, want int64) bool { return got == nil && want == 0 || got != nil && *got == want }
		brokers, operator := c.set.Spec.Template.Spec, c.operator.Spec.Template.Spec
		for _, s := range []any{brokers.SecurityContext, operator.SecurityContext} {
			var got struct {
				RunAsUser, FSGroup *int64
				RunAsNonRoot       bool
			}
			raw := must(json.Marshal(s))
			err := json.Unmarshal(raw, &got)
			if err != nil || !is(got.RunAsUser, one.user) || !is(got.FSGroup, one.group) || !got.RunAsNonRoot {
				t.Errorf("%+v: got %s, %v", one, raw, err)
			}
		}
	}
}

// installed is a cluster that has a StatefulSet.
type installed struct{ set appsv1.StatefulSet }

func (c installed) GetClientFor(_, _ string) (dynamic.NamespaceableResourceInterface, bool, error) {
	set := &unstructured.Unstructured{Object: must(runtime.DefaultUnstructuredConverter.ToUnstructured(&c.set))}
	set.SetNamespace("apps")
	client := fake.NewSimpleDynamicClient(runtime.NewScheme(), set)
	return client.Resource(appsv1.SchemeGroupVersion.WithResource("statefulsets")), true, nil
}

// Kubernetes refuses an upgrade that changes the claim template, and one that changes the pods restarts them.
func TestLargerDisksLeaveTheStatefulSetAlone(t *testing.T) {
	offline, online := newInstall(), newInstall()
	before := offline.accepted(t, ``).set
	online.cluster = installed{before}
	for _, after := range []appsv1.StatefulSet{
		online.accepted(t, `{storage: {size: 200Gi}}`).set,
		offline.accepted(t, `{storage: {size: 200Gi, initialSize: 100Gi}}`).set,
	} {
		isSame := bytes.Equal(must(json.Marshal(before.Spec)), must(json.Marshal(after.Spec)))
		if !isSame || after.Annotations["ister-mq.io/volume-size"] != "200Gi" {
			t.Errorf("got %v and %+v", after.Annotations, after.Spec.VolumeClaimTemplates)
		}
	}
}

func TestAdviceDeletesTheVolumesOfOneRelease(t *testing.T) {
	labels := newInstall().accepted(t, ``).set.Spec.VolumeClaimTemplates[0].Labels
	want := "app.kubernetes.io/name=" + labels["app.kubernetes.io/name"] +
		",app.kubernetes.io/instance=" + labels["app.kubernetes.io/instance"]
	for _, file := range []string{"../../docs/operate/kubernetes.md", ChartDir + "/templates/NOTES.txt"} {
		text := strings.ReplaceAll(string(must(os.ReadFile(file))), "{{ .Release.Name }}", "ister")
		for _, found := range regexp.MustCompile("delete pvc (-[^`\n]*)").FindAllStringSubmatch(text, -1) {
			if found[1] != "-l "+want {
				t.Errorf("%s: %s", file, found[0])
			}
		}
	}
}

func TestAlertsOfAReleaseLookAtItsOwnBrokers(t *testing.T) {
	selector := regexp.MustCompile(`\b(ister_\w+|up)(\{namespace="apps",service="ister")?`)
	for _, one := range newInstall().accepted(t, sets["monitoring"]).foreign {
		groups, _, _ := unstructured.NestedSlice(one, "spec", "groups")
		for _, group := range groups {
			for _, rule := range group.(map[string]any)["rules"].([]any) {
				expr := rule.(map[string]any)["expr"].(string)
				found := selector.FindAllStringSubmatch(expr, -1)
				if len(found) == 0 || slices.ContainsFunc(found, func(match []string) bool { return match[2] == "" }) {
					t.Error(expr)
				}
			}
		}
	}
}
