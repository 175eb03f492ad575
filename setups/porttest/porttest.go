// Package porttest gives tests addresses on which a node can stop and listen again.
//
// An address with port 0 does not do for that. Once it is closed, the system may give its port to an outgoing
// connection, to another test, or to another node of the same test.
package porttest

import (
	"testing"

	"github.com/ister-mq/ister/setups"
)

// Addresses returns loopback addresses that no other test or run is given before this test has ended.
func Addresses(t testing.TB, n int) []string {
	t.Helper()
	var ports setups.Ports
	t.Cleanup(ports.Close)
	addresses, err := ports.TakeAddresses(n)
	if err != nil {
		t.Fatal(err)
	}
	return addresses
}

// Address returns one such address.
func Address(t testing.TB) string {
	t.Helper()
	return Addresses(t, 1)[0]
}
