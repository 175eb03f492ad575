package kafkalogin

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/ister-mq/ister/internal/leaf/userinput"
)

const (
	// exchangeTimeout bounds a TLS handshake, and a request for a token.
	exchangeTimeout = 10 * time.Second
	// unknownLifetime is the assumed lifetime of a token whose issuer gives none.
	unknownLifetime = time.Minute
	endpointName    = "sasl.oauthbearer.token.endpoint.url"
	oauthPackage    = "org.apache.kafka.common.security.oauthbearer."
)

// ErrTokenRefused is matched by the error of a connection whose client credentials the issuer has refused.
var ErrTokenRefused = errors.New("the token endpoint refused the client")

// oauthLogin reads the property names of Kafka's Java client, of librdkafka and of Strimzi's handler.
func oauthLogin(_ string, p, jaas properties) (sasl.Mechanism, error) {
	err := cmp.Or(
		p.expect("sasl.login.callback.handler.class", oauthPackage+"OAuthBearerLoginCallbackHandler",
			oauthPackage+"secured.OAuthBearerLoginCallbackHandler",
			"io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler"),
		p.expect("sasl.oauthbearer.jwt.retriever.class", oauthPackage+"ClientCredentialsJwtRetriever",
			oauthPackage+"DefaultJwtRetriever", oauthPackage+"FileJwtRetriever"),
		p.expect("sasl.oauthbearer.method", "oidc"), p.expect("sasl.oauthbearer.grant.type", "client_credentials"),
		p.expect("enable.sasl.oauthbearer.unsecure.jwt", "false"))
	if err != nil {
		return nil, err
	}
	token, err := tokenSource(p, jaas)
	if err != nil {
		return nil, err
	}
	extensions := map[string]string{}
	for _, pair := range splitList(p.get("sasl.oauthbearer.extensions")) {
		name, value, _ := strings.Cut(pair, "=")
		extensions[name] = value
	}
	for option := range jaas.values {
		if name, ok := strings.CutPrefix(option, "extension_"); ok {
			extensions[name] = jaas.get(option)
		}
	}
	return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		current, err := token(ctx)
		return oauth.Auth{Token: current, Extensions: extensions}, err
	}), nil
}

func tokenSource(p, jaas properties) (func(context.Context) (string, error), error) {
	endpoint, err := url.Parse(cmp.Or(p.get(endpointName), jaas.get("oauth.token.endpoint.uri")))
	if err == nil && endpoint.Scheme == "file" {
		read := func(context.Context) (string, error) {
			return userinput.ReadToken(cmp.Or(endpoint.Path, endpoint.Opaque))
		}
		if _, err := read(context.Background()); err != nil {
			return nil, fmt.Errorf("%s: %w", endpointName, err)
		}
		return read, nil
	}
	if err != nil || endpoint.Host == "" || endpoint.Scheme != "https" && endpoint.Scheme != "http" {
		return nil, errors.New("OAUTHBEARER needs " + endpointName + ", a URL with the scheme https, http or file")
	}
	source := &issuer{host: endpoint.Host, turn: make(chan struct{}, 1), config: clientcredentials.Config{
		TokenURL: endpoint.String(),
		ClientID: cmp.Or(p.get("sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.id"),
			jaas.get("clientId", "oauth.client.id")),
		ClientSecret: cmp.Or(p.get("sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.client.secret"),
			jaas.get("clientSecret", "oauth.client.secret")),
		Scopes: strings.Fields(cmp.Or(p.get("sasl.oauthbearer.scope"), jaas.get("scope", "oauth.scope"))),
	}}
	if source.config.ClientID == "" || source.config.ClientSecret == "" {
		return nil, errors.New("OAUTHBEARER needs a client's id and secret: set clientId and clientSecret in " +
			"sasl.jaas.config, or sasl.oauthbearer.client.id and sasl.oauthbearer.client.secret")
	}
	if audience := jaas.get("oauth.audience"); audience != "" {
		source.config.EndpointParams = url.Values{"audience": {audience}}
	}
	// The issuer has its own CAs: in the JAAS line for Java, and in https.ca.* for librdkafka.
	for _, name := range []string{"location", "password", "type", "certificates"} {
		name = "ssl.truststore." + name
		jaas.values[name] = jaas.get(name, "oauth."+name)
	}
	if err := jaas.expect("oauth.ssl.endpoint.identification.algorithm", "https"); err != nil {
		return nil, err
	}
	jaas.values["https.ca.location"], jaas.values["https.ca.pem"] = p.get("https.ca.location"), p.get("https.ca.pem")
	roots, err := jaas.authorities("ssl.truststore.location", "ssl.truststore.certificates", "https.ca.location",
		"https.ca.pem")
	if err != nil {
		return nil, fmt.Errorf("the token endpoint's %w", err)
	}
	source.client = &http.Client{
		Timeout: exchangeTimeout,
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true,
			TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots},
		},
		// A redirect would hand the secret to a host that the file does not name.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return source.token, nil
}

// issuer gets tokens by the client credentials grant. All connections of a login share one token.
type issuer struct {
	host   string
	config clientcredentials.Config
	client *http.Client

	turn                chan struct{} // held for the fields below; unlike a mutex, a waiter can give up
	current             string
	renewsAt, expiresAt time.Time
}

// token renews after four fifths of a lifetime, as Kafka's clients do. While the issuer fails, the old token serves
// until it expires.
func (i *issuer) token(ctx context.Context) (string, error) {
	select {
	case i.turn <- struct{}{}:
		defer func() { <-i.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	now := time.Now()
	if now.Before(i.renewsAt) {
		return i.current, nil
	}
	token, err := i.config.Token(context.WithValue(ctx, oauth2.HTTPClient, i.client))
	switch {
	case err == nil:
		i.current, i.expiresAt = token.AccessToken, cmp.Or(token.Expiry, now.Add(unknownLifetime))
		i.renewsAt = now.Add(i.expiresAt.Sub(now) / 5 * 4)
	case time.Now().Before(i.expiresAt):
		i.renewsAt = now.Add(i.expiresAt.Sub(now) / 2)
	default:
		return "", i.explain(err)
	}
	return i.current, nil
}

// explain leaves out the body of the answer and the URL, either of which can hold the secret.
func (i *issuer) explain(err error) error {
	if answer, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		status := answer.Response.StatusCode
		if status == http.StatusBadRequest || status == http.StatusUnauthorized || status == http.StatusForbidden {
			return fmt.Errorf("%w: %s answered %d; check the client's id, secret and scope", ErrTokenRefused, i.host, status)
		}
		return fmt.Errorf("get a token: %s answered %d; check %s", i.host, status, endpointName)
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err
	}
	return fmt.Errorf("get a token from %s: %w", i.host, err)
}
