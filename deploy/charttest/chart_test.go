package charttest

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"
)

var (
	rewrite = flag.Bool("rewrite", false, "write the rendered chart that the play of Kubernetes uses")
	binary  = flag.String("ister-bin", "../../bin/ister", "binary whose flags the chart's commands must have")
)

// played is what the scenario kubernetes-scale starts its pods from.
const played = "../../setups/internal/chart/chart.yaml"

// sets are values as people give them.
var sets = map[string]string{
	"defaults":          ``,
	"one broker":        `{replicas: 1, replicationFactor: 1, voters: 1}`,
	"none":              `{replicas: 0}`,
	"autoscale":         `{autoscale: {min: 3, max: 9}, settings: {scale_down_after: 1h, target_load_percent: 50}}`,
	"five copies":       `{replicas: 9, replicationFactor: 5, voters: 5}`,
	"no TLS":            `{tls: {enabled: false}, logins: {enabled: false}}`,
	"own password":      `{logins: {adminSecret: company-login}}`,
	"a CA of one's own": `{tls: {caSecret: company-ca, caKey: both.pem}}`,
	"cert-manager":      `{tls: {certManager: {enabled: true, issuerRef: {name: root, kind: ClusterIssuer}}}}`,
	"node ports":        `{replicas: 4, external: {enabled: true, port: 31000, brokersMax: 6}}`,
	"load balancers": `{external: {enabled: true, type: LoadBalancer, host: "b{ordinal}.kafka.example.com", port: 9094, certificateSecret: kafka-tls,
		annotations: {external-dns.alpha.kubernetes.io/hostname: "b{ordinal}.kafka.example.com"}}}`,
	"monitoring":     `{monitoring: {serviceMonitor: {enabled: true, labels: {release: prometheus}}, alerts: {enabled: true}, dashboard: {enabled: true}}}`,
	"settings":       `{settings: {auto_create_topics: false, default_partitions: 12, move_bytes_per_second: 128MiB}, racks: {fromZones: false}}`,
	"narrow network": `{networkPolicy: {clientsFrom: [{namespaceSelector: {matchLabels: {team: shop}}}], adminFrom: [{podSelector: {}}]}}`,
	"placed": `{nodeSelector: {disk: nvme}, tolerations: [{key: broker, operator: Exists}], priorityClassName: high, podLabels: {team: shop},
		podAnnotations: {a: b}, storage: {className: fast, size: 2Ti, deleteRetired: false}, image: {repository: registry.example.com/ister, tag: "9.9", pullSecrets: [{name: pull}]}}`,
	"a bucket": `{remoteStore: {location: "s3://records/shop?endpoint=minio:9000&region=r", credentialsSecret: "2026",
		caSecret: "true", serviceAccountAnnotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::1:role/ister"}}}`,
	"an issuer's CA":  `{oidc: {caSecret: "2026"}, settings: {oidc_issuer: "https://id.example", oidc_audience: ister}}`,
	"a shared volume": `{remoteStore: {existingClaim: "no"}}`,
	"closed by hand": `{logins: {enabled: false}, operator: {tokenSecret: operator-login},
		waits: {restart: 30m, leave: 72h}}`,
}

func render(t *testing.T, text string) []Object {
	t.Helper()
	values := map[string]any{}
	if err := yaml.Unmarshal([]byte(text), &values); err != nil {
		t.Fatal(err)
	}
	objects, err := Render("ister", values)
	if err != nil {
		t.Fatal(err)
	}
	return objects
}

// cluster is a rendered chart, each object read strictly: an unknown or misplaced field is an error.
type cluster struct {
	set        appsv1.StatefulSet
	operator   appsv1.Deployment
	budget     policyv1.PodDisruptionBudget
	services   []corev1.Service
	policies   []networkingv1.NetworkPolicy
	accounts   []string
	roles      []string
	bindings   []rbacv1.RoleBinding
	kinds      map[string]int
	foreign    []map[string]any
	configMaps []corev1.ConfigMap
}

func read(t *testing.T, objects []Object) cluster {
	t.Helper()
	c := cluster{kinds: map[string]int{}}
	names := map[string]bool{}
	into := func(o Object, v any) {
		if err := yaml.UnmarshalStrict(o.YAML, v); err != nil {
			t.Errorf("%s %s: %v\n%s", o.Kind, o.Name, err, o.YAML)
		}
	}
	for _, o := range objects {
		c.kinds[o.Kind]++
		if id := o.APIVersion + o.Kind + o.Name; names[id] || o.Name == "" {
			t.Errorf("%s %q is there twice, or has no name", o.Kind, o.Name)
		} else {
			names[id] = true
		}
		switch o.APIVersion + " " + o.Kind {
		case "apps/v1 StatefulSet":
			into(o, &c.set)
		case "apps/v1 Deployment":
			into(o, &c.operator)
		case "policy/v1 PodDisruptionBudget":
			into(o, &c.budget)
		case "v1 Service":
			c.services = append(c.services, corev1.Service{})
			into(o, &c.services[len(c.services)-1])
		case "v1 ConfigMap":
			c.configMaps = append(c.configMaps, corev1.ConfigMap{})
			into(o, &c.configMaps[len(c.configMaps)-1])
		case "v1 ServiceAccount":
			into(o, &corev1.ServiceAccount{})
			c.accounts = append(c.accounts, o.Name)
		case "networking.k8s.io/v1 NetworkPolicy":
			c.policies = append(c.policies, networkingv1.NetworkPolicy{})
			into(o, &c.policies[len(c.policies)-1])
		case "rbac.authorization.k8s.io/v1 Role":
			into(o, &rbacv1.Role{})
			c.roles = append(c.roles, o.Name)
		case "rbac.authorization.k8s.io/v1 RoleBinding":
			c.bindings = append(c.bindings, rbacv1.RoleBinding{})
			into(o, &c.bindings[len(c.bindings)-1])
		case "rbac.authorization.k8s.io/v1 ClusterRole":
			into(o, &rbacv1.ClusterRole{})
		case "rbac.authorization.k8s.io/v1 ClusterRoleBinding":
			into(o, &rbacv1.ClusterRoleBinding{})
		case "admissionregistration.k8s.io/v1 ValidatingAdmissionPolicy":
			into(o, &admissionv1.ValidatingAdmissionPolicy{})
		case "admissionregistration.k8s.io/v1 ValidatingAdmissionPolicyBinding":
			into(o, &admissionv1.ValidatingAdmissionPolicyBinding{})
		case "monitoring.coreos.com/v1 ServiceMonitor", "monitoring.coreos.com/v1 PrometheusRule", "cert-manager.io/v1 Certificate":
			one := map[string]any{}
			into(o, &one)
			c.foreign = append(c.foreign, one)
		default:
			t.Errorf("%s: unexpected %s %s", o.File, o.APIVersion, o.Kind)
		}
	}
	return c
}

func TestEveryObjectFits(t *testing.T) {
	for name, text := range sets {
		t.Run(name, func(t *testing.T) {
			c := read(t, render(t, text))
			brokers, operator := c.set.Spec.Template, c.operator.Spec.Template
			checkPod(t, "broker", brokers, c.set.Spec.VolumeClaimTemplates)
			checkPod(t, "operator", operator, nil)
			for _, one := range []struct {
				what     string
				selector *metav1.LabelSelector
				pod      corev1.PodTemplateSpec
			}{
				{"StatefulSet", c.set.Spec.Selector, brokers}, {"Deployment", c.operator.Spec.Selector, operator},
				{"PodDisruptionBudget", c.budget.Spec.Selector, brokers},
				{"topology spread", brokers.Spec.TopologySpreadConstraints[0].LabelSelector, brokers},
				{"NetworkPolicy of brokers", &c.policies[0].Spec.PodSelector, brokers}, {"NetworkPolicy of the operator", &c.policies[1].Spec.PodSelector, operator},
			} {
				if !matches(t, one.selector, one.pod) {
					t.Errorf("the selector of the %s does not match its pods", one.what)
				}
			}
			for _, s := range c.services {
				checkService(t, s, brokers, operator)
			}
			for _, p := range c.policies {
				for _, rule := range p.Spec.Ingress {
					for _, from := range rule.From {
						if from.PodSelector != nil && len(from.PodSelector.MatchLabels) > 0 && !matches(t, from.PodSelector, brokers) && !matches(t, from.PodSelector, operator) {
							t.Errorf("NetworkPolicy %s lets in pods that there are none of: %v", p.Name, from.PodSelector.MatchLabels)
						}
					}
				}
			}
			for _, b := range c.bindings {
				if !slices.Contains(c.roles, b.RoleRef.Name) || !slices.Contains(c.accounts, b.Subjects[0].Name) {
					t.Errorf("RoleBinding %s binds %s to %s, and one of them is missing", b.Name, b.RoleRef.Name, b.Subjects[0].Name)
				}
			}
			for _, account := range []string{brokers.Spec.ServiceAccountName, operator.Spec.ServiceAccountName} {
				if !slices.Contains(c.accounts, account) {
					t.Errorf("service account %s is missing", account)
				}
			}
		})
	}
}

func matches(t *testing.T, selector *metav1.LabelSelector, pod corev1.PodTemplateSpec) bool {
	t.Helper()
	s, err := metav1.LabelSelectorAsSelector(selector)
	if err != nil {
		t.Fatal(err)
	}
	return s.Matches(labels.Set(pod.Labels))
}

func checkService(t *testing.T, s corev1.Service, brokers, operator corev1.PodTemplateSpec) {
	t.Helper()
	selector := labels.SelectorFromSet(s.Spec.Selector)
	var ports []corev1.ContainerPort
	switch name := s.Spec.Selector["statefulset.kubernetes.io/pod-name"]; {
	case name != "": // Kubernetes labels each pod with its name
		if name != s.Name {
			t.Errorf("service %s is for pod %s", s.Name, name)
		}
		ports = brokers.Spec.Containers[0].Ports
	case selector.Matches(labels.Set(brokers.Labels)):
		ports = brokers.Spec.Containers[0].Ports
	case selector.Matches(labels.Set(operator.Labels)):
		ports = operator.Spec.Containers[0].Ports
	default:
		t.Errorf("service %s has no pods", s.Name)
	}
	for _, p := range s.Spec.Ports {
		if portNamed(ports, p.TargetPort) == 0 {
			t.Errorf("service %s leads to port %v, which the pods lack", s.Name, p.TargetPort)
		}
	}
}

func portNamed(ports []corev1.ContainerPort, port intstr.IntOrString) int32 {
	for _, p := range ports {
		if p.Name == port.StrVal {
			return p.ContainerPort
		}
	}
	return 0
}

// checkPod looks at what Kubernetes finds out only when it starts the pod.
func checkPod(t *testing.T, what string, pod corev1.PodTemplateSpec, claims []corev1.PersistentVolumeClaim) {
	t.Helper()
	volumes := map[string]bool{}
	for _, v := range pod.Spec.Volumes {
		volumes[v.Name] = true
	}
	for _, c := range claims {
		volumes[c.Name] = true
	}
	if s := pod.Spec.SecurityContext; s.RunAsNonRoot == nil || !*s.RunAsNonRoot || *s.RunAsUser == 0 || s.SeccompProfile == nil {
		t.Errorf("%s: runs as root, or without a seccomp profile", what)
	}
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		for _, m := range c.VolumeMounts {
			if !volumes[m.Name] {
				t.Errorf("%s/%s: volume %s is missing", what, c.Name, m.Name)
			}
			if m.Name == "api-access" && c.Name == "broker" {
				t.Error("the broker's own container can speak with the Kubernetes API")
			}
		}
		if s := c.SecurityContext; *s.AllowPrivilegeEscalation || !*s.ReadOnlyRootFilesystem || s.Capabilities.Drop[0] != "ALL" {
			t.Errorf("%s/%s has rights that it does not need", what, c.Name)
		}
		for _, p := range []*corev1.Probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
			if p != nil && portNamed(c.Ports, p.HTTPGet.Port) == 0 {
				t.Errorf("%s/%s: a probe asks port %v, which is missing", what, c.Name, p.HTTPGet.Port)
			}
		}
		accepts(t, c.Args)
		if c.Lifecycle != nil {
			accepts(t, c.Lifecycle.PreStop.Exec.Command[1:])
		}
	}
}

// accepted are commands that the binary took.
var accepted = map[string]bool{}

// accepts asks the binary whether it has the command and each of its flags.
func accepts(t *testing.T, args []string) {
	t.Helper()
	if key := strings.Join(args, " "); accepted[key] {
		return
	} else {
		accepted[key] = true
	}
	out, err := exec.Command(*binary, append(slices.Clone(args), "--help")...).CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("ister "+args[0])) {
		t.Errorf("ister %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// More replicas is all it takes: nothing in the pods' template depends on how many there are, so none restarts.
func TestScalingRestartsNoPod(t *testing.T) {
	three, nine := read(t, render(t, `{replicas: 3}`)), read(t, render(t, `{replicas: 9}`))
	if !reflect.DeepEqual(three.set.Spec.Template, nine.set.Spec.Template) {
		t.Error("the template of the pods depends on the number of replicas")
	}
	if *three.set.Spec.Replicas != 3 || *nine.set.Spec.Replicas != 9 {
		t.Error("the number of replicas is not that of the values")
	}
}

func TestClusterIsClosedUnlessLoginsAreOff(t *testing.T) {
	for name, secret := range map[string]string{"defaults": "ister-admin", "own password": "company-login", "no TLS": ""} {
		objects := render(t, sets[name])
		c := read(t, objects)
		broker, operator := c.set.Spec.Template.Spec.Containers[0].Args, c.operator.Spec.Template.Spec.Containers[0].Args
		closed := secret != ""
		if slices.Contains(broker, "--insecure") == closed ||
			slices.Contains(operator, "--admin-secret="+secret) != closed ||
			slices.Contains(operator, "--make-admin-secret") != (name == "defaults") {
			t.Errorf("%s: the brokers get %v, and the operator %v", name, broker, operator)
		}
		for _, o := range objects {
			if closed && o.Kind == "Role" && bytes.Contains(o.YAML, []byte(secret)) != (o.Name == "ister-operator") {
				t.Errorf("%s: the operator alone must be able to read the password, got\n%s", name, o.YAML)
			}
		}
	}
}

func TestSettingsArriveAsTheyWereWritten(t *testing.T) {
	for _, value := range []string{"67108864", "64MiB", "false", "0.5"} {
		c := read(t, render(t, "{settings: {retired_grace: "+value+"}}"))
		env := c.set.Spec.Template.Spec.Containers[0].Env
		if !slices.Contains(env, corev1.EnvVar{Name: "ISTER_RETIRED_GRACE", Value: value}) {
			t.Errorf("got %v, expected the value %s", env, value)
		}
	}
}

// The chart takes each setting of the binary or sets it itself, and it takes no other name.
func TestSettingsAreThoseOfTheBroker(t *testing.T) {
	help := string(must(exec.Command(*binary, "broker", "--help").Output()))
	schema := string(must(os.ReadFile(ChartDir + "/values.schema.json")))
	refusal := func(key string) error {
		_, err := Render("ister", map[string]any{"settings": map[string]any{key: "1"}})
		return err
	}
	var taken []string
	for _, found := range regexp.MustCompile(`(?m)^ +--([a-z0-9-]+)`).FindAllStringSubmatch(help, -1) {
		key := strings.ReplaceAll(found[1], "-", "_")
		if err := refusal(key); err == nil {
			taken = append(taken, key)
		} else if !strings.Contains(schema, `"`+key+`"`) {
			t.Errorf("add %s to ister.settings in _helpers.tpl: %v", key, err)
		}
	}
	slices.Sort(taken)
	want := "expected one of " + strings.Join(taken, ", ")
	if err := refusal("log_levle"); err == nil || !strings.HasSuffix(strings.TrimSpace(err.Error()), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestBudgetFollowsTheCopies(t *testing.T) {
	for _, one := range []struct{ copies, voters, away int }{{1, 1, 1}, {2, 3, 1}, {3, 3, 1}, {5, 3, 1}, {5, 5, 2}, {7, 7, 3}} {
		c := read(t, render(t, fmt.Sprintf(`{replicas: 9, replicationFactor: %d, voters: %d}`, one.copies, one.voters)))
		if got := c.budget.Spec.MaxUnavailable.IntValue(); got != one.away {
			t.Errorf("with %d copies and %d voters %d brokers may be away, expected %d", one.copies, one.voters, got, one.away)
		}
	}
}

func TestWhatIsAskedForIsThere(t *testing.T) {
	for name, want := range map[string]map[string]int{
		"defaults":       {"StatefulSet": 1, "Deployment": 1, "Service": 3, "NetworkPolicy": 2, "ServiceMonitor": 0, "Certificate": 0, "ClusterRole": 1},
		"one broker":     {"ValidatingAdmissionPolicy": 1, "ValidatingAdmissionPolicyBinding": 1},
		"cert-manager":   {"Certificate": 1},
		"node ports":     {"Service": 9},
		"load balancers": {"Service": 12},
		"monitoring":     {"ServiceMonitor": 1, "PrometheusRule": 1, "ConfigMap": 1},
		"settings":       {"ClusterRole": 0},
	} {
		c := read(t, render(t, sets[name]))
		for kind, n := range want {
			if c.kinds[kind] != n {
				t.Errorf("%s: %d of %s, expected %d", name, c.kinds[kind], kind, n)
			}
		}
	}
	c := read(t, render(t, sets["monitoring"]))
	if len(c.configMaps[0].Data["ister.json"]) < 1000 {
		t.Error("the dashboard is empty")
	}
	for _, one := range c.foreign {
		if spec := one["spec"].(map[string]any); one["kind"] == "PrometheusRule" && len(spec["groups"].([]any)) == 0 {
			t.Error("there are no alerts")
		}
	}
}

func TestWrongValuesAreRefused(t *testing.T) {
	for text, words := range map[string]string{
		`{replica: 5}`:                             "replica",
		`{replicas: "5"}`:                          "replicas",
		`{tls: {enabled: false}}`:                  "logins.enabled=false",
		`{image: {tag: 1.10}}`:                     "tag",
		`{podLabels: {app.kubernetes.io/name: x}}`: "podLabels",
		`{voters: 2}`:                              "voters",
		`{settings: {default_partition: 4}}`:       "default_partitions",
		`{settings: {node_id: 4}}`:                 "node_id",
		`{external: {enabled: true, port: 80}}`:    "port",
		`{external: {enabled: true, type: LoadBalancer, host: kafka.example.com}}`: "host",
		`{tls: {certManager: {enabled: true}}}`:                                    "issuerRef",
		`{waits: {leave: soon}}`:                                                   "leave",
	} {
		values := map[string]any{}
		if err := yaml.Unmarshal([]byte(text), &values); err != nil {
			t.Fatal(err)
		}
		if _, err := Render("ister", values); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: got %v, expected an error about %s", text, err, words)
		}
	}
}

// The play of Kubernetes starts its pods from this chart, and not from an older one.
func TestPlayedChartIsThisOne(t *testing.T) {
	var out bytes.Buffer
	out.WriteString("# Made from the chart by `make chart REWRITE=1`; do not change it by hand.\n")
	for _, o := range render(t, `{tls: {enabled: false}, logins: {enabled: false}, admissionPolicy: false}`) {
		fmt.Fprintf(&out, "---\n%s\n", o.YAML)
	}
	if *rewrite {
		if err := os.MkdirAll(filepath.Dir(played), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(played, out.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, _ := os.ReadFile(played); !bytes.Equal(have, out.Bytes()) {
		t.Errorf("%s is not what the chart gives: run `make chart REWRITE=1`", played)
	}
}
