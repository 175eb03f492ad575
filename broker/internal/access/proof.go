package access

import (
	"bytes"
	"crypto/x509"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Proof is what a client has authenticated with. Every port keeps it for as long as it acts for that client, and ends
// the connection or the request once Check refuses it. The zero Proof is that of an anonymous client, and always holds.
type Proof struct {
	// Until is when the client's token expires; zero: never.
	Until time.Time
	// Bearer is the token of an OIDC issuer; nil: none.
	Bearer interface{ IsWithdrawn() bool }
	// Certificate is the one that the connection was opened with, also if a password or a token names the principal.
	Certificate Certificate

	account *Account // as it was when its password was checked; nil without a password
	token   string   // the id of the cluster's token; "": none
}

// ProofOf returns the user and the proof of a login with a name as LoginName gives it, or false if the name is unknown.
// The state must be the one that the secret was checked against. A later one may already have another password.
func (s *State) ProofOf(name string) (user string, _ Proof, isKnown bool) {
	if id, isToken := cutTokenName(name); isToken {
		t := s.Tokens[id]
		if t == nil || s.Users[t.User] == nil {
			return "", Proof{}, false
		}
		return t.User, Proof{Until: t.ExpiresAt, token: id}, true
	}
	return name, Proof{account: s.Users[name]}, s.Users[name] != nil
}

// HasSecret reports whether the client has shown a password or a token.
func (p Proof) HasSecret() bool { return p.account != nil || p.token != "" || p.Bearer != nil }

// Check refuses a proof that has expired or was withdrawn. Authorities are the trusted CAs in DER; nil: not known.
func (p Proof) Check(s *State, authorities [][]byte, now time.Time) error {
	if !p.Until.IsZero() && !now.Before(p.Until) {
		return refusal.New(refusal.TokenExpired, "token", "the token has expired", "log in again")
	}
	if p.Bearer != nil && p.Bearer.IsWithdrawn() {
		return refusal.New(refusal.LoginFailed, "token", "the issuer has withdrawn the token's key", "get a new token")
	}
	if p.token != "" && s.Tokens[p.token] == nil {
		return refusal.New(refusal.LoginFailed, "token", "the token was revoked", "log in again")
	}
	if p.account != nil && !s.Users[p.account.Name].KeepsPasswordsOf(p.account) {
		return refusal.New(refusal.LoginFailed, p.account.Name, "the user was deleted, or has a new password",
			"log in again")
	}
	return p.Certificate.Check(authorities, now)
}

// KeepsPasswordsOf reports whether an account, which may be nil, is the same user as an earlier one and still has all
// of its credentials. New roles or a further mechanism withdraw nothing.
func (a *Account) KeepsPasswordsOf(before *Account) bool {
	if a == before {
		return true
	}
	if a == nil || !a.CreatedAt.Equal(before.CreatedAt) {
		return false
	}
	for m, scram := range before.Scram {
		if !a.Scram[m].Equal(scram) {
			return false
		}
	}
	return true
}

// Certificate is what may change about a client's certificate after the handshake. The zero value stands for none.
type Certificate struct {
	// NotAfter is when the first certificate of the chain expires.
	NotAfter  time.Time
	authority []byte // the CA at the end of the chain, in DER
}

// CertificateOf takes the verified chains of a TLS connection.
func CertificateOf(chains [][]*x509.Certificate) Certificate {
	if len(chains) == 0 {
		return Certificate{}
	}
	chain := chains[0]
	earliest := slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
	return Certificate{NotAfter: earliest.NotAfter, authority: chain[len(chain)-1].Raw}
}

// IsExpired is false where there is no certificate.
func (c Certificate) IsExpired(now time.Time) bool {
	return !c.NotAfter.IsZero() && now.After(c.NotAfter)
}

// Check refuses a certificate that a new handshake would refuse. Authorities are as for Proof.Check.
func (c Certificate) Check(authorities [][]byte, now time.Time) error {
	const advice = "connect again with a new certificate"
	if c.IsExpired(now) {
		return refusal.New(refusal.LoginFailed, "certificate", "the certificate has expired", advice)
	}
	isIssuer := func(der []byte) bool { return bytes.Equal(der, c.authority) }
	if c.authority != nil && authorities != nil && !slices.ContainsFunc(authorities, isIssuer) {
		return refusal.New(refusal.LoginFailed, "certificate", "the CA of the certificate was replaced", advice)
	}
	return nil
}
