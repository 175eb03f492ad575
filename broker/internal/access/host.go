package access

import (
	"net/netip"
	"strings"
)

// parseNetwork reads the host of an ACL: an IP address in any spelling, or a range in CIDR notation. For anything else
// it returns an invalid prefix. That includes an address with a zone, which is compared as text.
func parseNetwork(host string) netip.Prefix {
	if address, err := netip.ParseAddr(host); err == nil && address.Zone() == "" {
		address = address.Unmap()
		return netip.PrefixFrom(address, address.BitLen())
	}
	// No client would be in a range of IPv4-mapped addresses, since clients' addresses are unmapped.
	if network, err := netip.ParsePrefix(host); err == nil && !network.Addr().Is4In6() {
		return network
	}
	return netip.Prefix{}
}

// HasPlainHost reports whether the host is AnyHost, or a single address in the canonical form that a connection's
// address has.
func (r Rule) HasPlainHost() bool {
	address, err := netip.ParseAddr(r.Host)
	return r.Host == AnyHost || err == nil && address.Unmap().String() == r.Host
}

// indexedRule is a rule with its host parsed. The rule keeps the text that it was given, so that Kafka's tools find the
// ACL again by that text.
type indexedRule struct {
	Rule
	network netip.Prefix
}

// counts reports whether the ACL applies to a host. If host is AnyHost, a deny ACL applies whichever host it names.
func (r *indexedRule) counts(host string) bool {
	switch {
	case r.Host == AnyHost || r.Host == host:
		return true
	case host == AnyHost:
		return r.Effect == Deny
	case r.Effect == Deny && withoutZone(r.Host) == host: // Only the Kafka port knows a client's zone.
		return true
	}
	address, err := netip.ParseAddr(host)
	return err == nil && r.network.Contains(address.Unmap().WithZone(""))
}

func withoutZone(host string) string {
	address, _, _ := strings.Cut(host, "%")
	return address
}
