package cleartext

import (
	"net"
	"net/netip"
	"strings"
)

// Error says that a credential was held back. Nothing of it was sent.
type Error struct {
	Address string // HOST:PORT
	Advice  string
}

// Fact is the error without its advice.
func (e *Error) Fact() string {
	return "a password or a token would travel unencrypted between this machine and " + e.Address + ", so it was not sent"
}

// Error implements error.
func (e *Error) Error() string { return e.Fact() + "; " + e.Advice }

// IsLocal reports whether a connection to HOST:PORT stays on this machine. No name is looked up, since DNS may give
// another answer when the connection is made.
func IsLocal(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return strings.EqualFold(host, "localhost")
	}
	return ip.IsLoopback() || ip.IsUnspecified()
}

// Check returns an *Error with this advice, unless a credential may go to HOST:PORT without TLS and without consent.
func Check(address, advice string) error {
	if IsLocal(address) {
		return nil
	}
	return &Error{Address: address, Advice: advice}
}
