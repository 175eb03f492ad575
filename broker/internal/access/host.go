package access

import "net/netip"

// parseNetwork reads the host of an ACL: an IP address in any spelling, or a range in CIDR notation. The result is
// not valid for anything else, nor for an address with a zone, which is compared as text.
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

// HasPlainHost reports whether the host is AnyHost, or one address as it is written when a connection comes from
// there. Builds before format level 3 read no other.
func (r Rule) HasPlainHost() bool {
	address, err := netip.ParseAddr(r.Host)
	return r.Host == AnyHost || err == nil && address.Unmap().String() == r.Host
}

// indexedRule is a rule with its host parsed. The rule keeps the text that it was given, so that Kafka's tools find
// it again under that.
type indexedRule struct {
	Rule
	network netip.Prefix
}

// counts reports whether the rule is about a host. Asked for AnyHost, a rule that denies counts if it
// denies from anywhere.
func (r *indexedRule) counts(host string) bool {
	switch {
	case r.Host == AnyHost || r.Host == host:
		return true
	case host == AnyHost:
		return r.Effect == Deny
	}
	address, err := netip.ParseAddr(host)
	return err == nil && r.network.Contains(address.Unmap().WithZone(""))
}
