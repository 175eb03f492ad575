package client

import (
	"slices"
	"testing"
)

func TestEndpointsComeFromTheEnvironmentOrTheDefault(t *testing.T) {
	for value, want := range map[string][]string{"": {DefaultEndpoint}, "a:1,http://b:2": {"a:1", "http://b:2"}} {
		t.Setenv(EndpointVariable, value)
		if got := EndpointsFromEnvironment(); !slices.Equal(got, want) {
			t.Errorf("%q gives %q, expected %q", value, got, want)
		}
	}
}
