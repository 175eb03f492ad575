package charttest

import (
	"slices"
	"strings"
	"testing"
)

func TestOptionalPorts(t *testing.T) {
	c := newInstall().accepted(t, `{schemaRegistry: {enabled: true}, http: {enabled: true},
		mqtt: {enabled: true, rules: ["$SYS/#=system", "a: b/+=readings"]}}`)
	args := c.set.Spec.Template.Spec.Containers[0].Args
	for _, want := range []string{
		"--schema-registry-addr=0.0.0.0:8081", "--http-addr=0.0.0.0:8082", "--mqtt-addr=0.0.0.0:8883",
		"--mqtt-rules=$$SYS/#=system,a: b/+=readings", // Kubernetes reads $$ as $.
	} {
		if !slices.Contains(args, want) {
			t.Errorf("%s is not among %q", want, args)
		}
	}
	ports := 0
	for _, s := range c.services {
		checkService(t, s, c.set.Spec.Template, c.operator.Spec.Template)
		if s.Name == "ister" {
			ports = len(s.Spec.Ports)
		}
	}
	if allowed := len(c.policies[0].Spec.Ingress[2].Ports); ports != 5 || allowed != 4 {
		t.Errorf("the Service has %d ports and clients may reach %d, want 5 and 4", ports, allowed)
	}
	_, err := newInstall().render(valuesOf(t, `{mqtt: {enabled: true}}`))
	if err == nil || !strings.Contains(err.Error(), "needs mqtt.rules") {
		t.Errorf("without rules: got %v", err)
	}
}
