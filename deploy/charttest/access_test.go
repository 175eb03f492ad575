package charttest

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
)

// admitsEverybody reports that the brokers' NetworkPolicy has a rule for a port that names no source.
func (c cluster) admitsEverybody(port string) bool {
	isPort := func(p networkingv1.NetworkPolicyPort) bool { return p.Port.StrVal == port }
	return slices.ContainsFunc(c.policies[0].Spec.Ingress, func(rule networkingv1.NetworkPolicyIngressRule) bool {
		return len(rule.From) == 0 && slices.ContainsFunc(rule.Ports, isPort)
	})
}

// The port of metrics asks for no login. Not every network enforces a policy, so it must not even listen unasked.
func TestMetricsAreClosedUnlessAskedFor(t *testing.T) {
	const some = "[{namespaceSelector: {matchLabels: {team: ops}}}]"
	for choice := range 16 {
		hasLogins, hasMonitor, namesScrapers, namesAdmins := choice&1 != 0, choice&2 != 0, choice&4 != 0, choice&8 != 0
		from := map[bool]string{false: "[]", true: some}
		values := fmt.Sprintf(`{logins: {enabled: %t}, monitoring: {serviceMonitor: {enabled: %t}},
			networkPolicy: {metricsFrom: %s, adminFrom: %s}}`,
			hasLogins, hasMonitor, from[namesScrapers], from[namesAdmins])
		c := read(t, render(t, values))
		listens := slices.Contains(c.set.Spec.Template.Spec.Containers[0].Args, "--prom-exporter=0.0.0.0:9040")
		if listens != (hasMonitor || namesScrapers || !hasLogins) {
			t.Errorf("%s: the port listens: %t", values, listens)
		}
		isAllOpen := !hasLogins && !namesAdmins && !namesScrapers
		if got := c.admitsEverybody("metrics"); got != isAllOpen {
			t.Errorf("%s: everybody is admitted: %t", values, got)
		}
	}
}

func TestBrokersGetWhatTheirIssuerNeeds(t *testing.T) {
	const own = "https://kubernetes.default.svc.cluster.local"
	for values, want := range map[string]struct {
		token  bool
		caFile string
	}{
		`{settings: {oidc_issuer: "https://id.example"}}`:                           {},
		`{settings: {oidc_issuer: "` + own + `"}}`:                                  {token: true},
		`{settings: {oidc_more_issuers: "a?b, ` + own + `?principal-prefix=k/"}}`:   {token: true},
		`{settings: {oidc_issuer: "` + own + `"}, oidc: {serviceAccounts: false}}`:  {},
		`{settings: {oidc_issuer: "https://api.k"}, oidc: {serviceAccounts: true}}`: {token: true},
		`{oidc: {caSecret: id-ca}}`:                                                 {caFile: "/run/ister-oidc/ca.crt"},
		`{oidc: {caSecret: id-ca}, settings: {oidc_ca_file: ""}}`:                   {},
	} {
		broker := read(t, render(t, values)).set.Spec.Template.Spec.Containers[0]
		isToken := func(m corev1.VolumeMount) bool { return m.Name == "api-access" }
		hasToken := slices.ContainsFunc(broker.VolumeMounts, isToken)
		caFile := ""
		for _, variable := range broker.Env {
			if variable.Name == "ISTER_OIDC_CA_FILE" {
				caFile += variable.Value
			}
		}
		if hasToken != want.token || caFile != want.caFile {
			t.Errorf("%s: got a token: %t, and the CA file %q", values, hasToken, caFile)
		}
	}
}
