package process

import (
	"slices"
	"testing"
)

func TestOnlyBrokersWithoutTLSAreToldToBeInsecure(t *testing.T) {
	t.Setenv("ISTER_INSECURE", "true")
	for _, isSecure := range []bool{false, true} {
		if got := slices.Contains(environment(isSecure), "ISTER_INSECURE=true"); got == isSecure {
			t.Errorf("with TLS %v, the variable is set: %v", isSecure, got)
		}
	}
}
