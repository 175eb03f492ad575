package kafkalogin

import (
	"crypto/tls"
	"crypto/x509"
	"net/netip"
)

// acceptCommonName changes the config of one connection, whose ServerName is set. crypto/tls checks the issuer and the
// host name together or not at all, so both are checked here. Java takes no IP address from a common name.
func acceptCommonName(config *tls.Config) {
	if _, err := netip.ParseAddr(config.ServerName); err == nil || config.InsecureSkipVerify {
		return
	}
	verifyMore := config.VerifyConnection
	config.InsecureSkipVerify = true
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if err := verifyBroker(state.PeerCertificates, config.RootCAs, config.ServerName); err != nil || verifyMore == nil {
			return err
		}
		return verifyMore(state)
	}
}

// verifyBroker checks the issuer of a chain, and the host name unless that is "". As RFC 6125 has it, the common name
// counts only in a certificate without DNS names.
func verifyBroker(chain []*x509.Certificate, roots *x509.CertPool, host string) error {
	leaf := *chain[0] // A copy, since crypto/tls shares parsed certificates between connections.
	if host != "" && len(leaf.DNSNames) == 0 && leaf.Subject.CommonName != "" {
		leaf.DNSNames = []string{leaf.Subject.CommonName}
	}
	verified, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: poolOf(chain[1:]), DNSName: host})
	if err == nil && len(leaf.DNSNames) > len(chain[0].DNSNames) {
		err = checkUnconstrained(verified[0])
	}
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

// checkUnconstrained refuses a common name under a CA that may sign only some DNS names, since crypto/x509 holds only
// the subject alternative names to that.
func checkUnconstrained(chain []*x509.Certificate) error {
	for _, issuer := range chain[1:] {
		if len(issuer.PermittedDNSDomains)+len(issuer.ExcludedDNSDomains) > 0 {
			return x509.CertificateInvalidError{
				Cert: chain[0], Reason: x509.CANotAuthorizedForThisName,
				Detail: "under name constraints the broker's host name has to be a subject alternative name; " +
					"reissue its certificate, or set ssl.endpoint.identification.algorithm to none",
			}
		}
	}
	return nil
}
