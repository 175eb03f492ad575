package oidc

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// accountDir is where Kubernetes mounts a pod's token and the CA of its API server. Tests change it.
var accountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

// podToken returns the token of the broker's pod, if that issuer has made it. Kubernetes renews the file, so it is read
// for each fetch.
func podToken(issuer string) (token string, found bool) {
	token, err := userinput.ReadToken(filepath.Join(accountDir, "token"))
	if err != nil {
		return "", false // This is no pod, or one without a token.
	}
	parsed, err := jwt.ParseSigned(token, []jose.SignatureAlgorithm{jose.RS256, jose.ES256, jose.ES384, jose.ES512})
	if err != nil {
		return "", false
	}
	// The signature does not matter: the file comes from the kubelet, as the CA beside it does.
	var claims jwt.Claims
	if err := parsed.UnsafeClaimsWithoutVerification(&claims); err != nil || claims.Issuer != issuer {
		return "", false
	}
	return token, true
}

// fetchFromAPIServer fetches the keys that sign the tokens of service accounts. The default RBAC rules give them only
// to a service account. No setting, discovery document, proxy or redirect has a say in where the token goes.
func fetchFromAPIServer(ctx context.Context, token string) ([]*key, error) {
	host := os.Getenv("KUBERNETES_SERVICE_HOST")
	port := os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set")
	}
	trust, err := trusting(filepath.Join(accountDir, "ca.crt"))
	if err != nil {
		return nil, err
	}
	client := &http.Client{
		Timeout:       fetchTimeout,
		Transport:     &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	location := "https://" + net.JoinHostPort(host, port) + "/openid/v1/jwks"
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, location, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	document, err := download(client, request)
	if err != nil {
		return nil, err
	}
	return parseKeys(document)
}
