package client

import (
	"os"
	"strings"
)

// EndpointsFromEnvironment returns the endpoints in EndpointVariable, or else DefaultEndpoint. Resolve also knows
// stored contexts and credentials.
func EndpointsFromEnvironment() []string {
	if endpoints := os.Getenv(EndpointVariable); endpoints != "" {
		return strings.Split(endpoints, ",")
	}
	return []string{DefaultEndpoint}
}
