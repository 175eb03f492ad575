package client

import (
	"context"
	"crypto/tls"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/cleartext"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// tokenFile is where a token of an OIDC issuer was read. Such tokens expire within minutes, and an agent or a kubelet
// replaces the file before that.
type tokenFile struct{ name, first string }

// CurrentToken is Token, or what has replaced it in its file. Options that were given another Token, such as that of a
// server's caller, never get the file's.
func (o Options) CurrentToken() string {
	if o.tokenFile.name == "" || o.Token != o.tokenFile.first {
		return o.Token
	}
	if token, err := userinput.ReadToken(o.tokenFile.name); err == nil && userinput.IsJWT(token) {
		return token
	}
	return o.Token
}

// Login returns options with this TLS and Token, and no endpoints. Of o they keep Cleartext, Dial, and the file that
// renews the token if that is still the same.
func (o Options) Login(secure *tls.Config, token string) Options {
	return Options{TLS: secure, Token: token, Cleartext: o.Cleartext, Dial: o.Dial, tokenFile: o.tokenFile}
}

// KafkaSASL is how a franz-go client presents the Token: by OAUTHBEARER if it is an OIDC issuer's, else by SCRAM. It is
// false without a token.
func (o Options) KafkaSASL() (sasl.Mechanism, bool) {
	if userinput.IsJWT(o.Token) {
		mechanism := oauth.Oauth(func(context.Context) (oauth.Auth, error) {
			return oauth.Auth{Token: o.CurrentToken()}, nil
		})
		if o.Cleartext {
			mechanism = cleartext.Allow(mechanism)
		}
		return mechanism, true
	}
	user, password, ok := KafkaLogin(o.Token)
	if !ok {
		return nil, false
	}
	return scram.Auth{User: user, Pass: password}.AsSha256Mechanism(), true
}

// ForKafka returns the options with the login that the Kafka port takes, given the response to their GetAccess.
//
// That port may demand a login while authorization is off, as it does of other machines, so the token stays if the
// cluster knows it. It is dropped otherwise: the admin API ignores such a token then, but the Kafka port would refuse
// it. Beside a certificate the response does not tell whether the token is known, and the certificate is login enough.
func (o Options) ForKafka(who *adminv1.GetAccessResponse) Options {
	hasCertificate := o.TLS != nil && (len(o.TLS.Certificates) > 0 || o.TLS.GetClientCertificate != nil)
	isAnonymous := who.GetPrincipal() == "" || who.GetPrincipal() == "User:ANONYMOUS"
	if !who.GetEnabled() && (isAnonymous || hasCertificate) {
		o.Token = ""
	}
	return o
}
