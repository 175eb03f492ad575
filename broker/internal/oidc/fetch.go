package oidc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/userinput"
)

const (
	fetchTimeout     = 10 * time.Second // for discovery and the key set together
	documentBytesMax = 1 << 20
	redirectsMax     = 5
)

// source is where the key set comes from. One goroutine uses it.
type source struct {
	config Config
	// discovered is the URL of the key set. It is forgotten when a fetch fails, since the issuer may have moved it.
	discovered string
}

// checkFiles finds the mistakes in local files, which retrying would not fix.
func (s *source) checkFiles() error {
	if _, err := s.client(); err != nil {
		return fmt.Errorf("--oidc-ca-file: %w", err)
	}
	if name, isFile := s.config.file(); isFile {
		if _, err := readKeys(name); err != nil {
			return fmt.Errorf("--oidc-jwks: %w", err)
		}
	}
	return nil
}

func (s *source) fetch(ctx context.Context) ([]*key, error) {
	if name, isFile := s.config.file(); isFile {
		return readKeys(name)
	}
	token, isOwnCluster := podToken(s.config.Issuer)
	if !isOwnCluster || s.config.JWKS != "" {
		return s.fetchPublished(ctx)
	}
	keys, apiErr := fetchFromAPIServer(ctx, token)
	if apiErr == nil {
		return keys, nil
	}
	// A managed cluster also publishes its keys at the issuer's URL.
	keys, err := s.fetchPublished(ctx)
	if err != nil {
		return nil, fmt.Errorf("the Kubernetes API: %w; %w", apiErr, err)
	}
	return keys, nil
}

// fetchPublished fetches the key set without credentials.
func (s *source) fetchPublished(ctx context.Context) ([]*key, error) {
	client, err := s.client()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	location := s.config.JWKS
	if location == "" {
		if location, s.discovered = s.discovered, ""; location == "" {
			if location, err = s.discover(ctx, client); err != nil {
				return nil, fmt.Errorf("discovery: %w", err)
			}
		}
	}
	document, err := get(ctx, client, location)
	if err != nil {
		return nil, err
	}
	keys, err := parseKeys(document)
	if err == nil {
		s.discovered = location
	}
	return keys, err
}

// discover asks the issuer for the URL of its key set (OpenID Connect Discovery 1.0, section 4).
func (s *source) discover(ctx context.Context, client *http.Client) (string, error) {
	document, err := get(ctx, client, strings.TrimSuffix(s.config.Issuer, "/")+"/.well-known/openid-configuration")
	if err != nil {
		return "", err
	}
	var found struct {
		Issuer string `json:"issuer"`
		JWKS   string `json:"jwks_uri"`
	}
	if err := json.Unmarshal(document, &found); err != nil {
		return "", fmt.Errorf("the answer is not JSON: %w", err)
	}
	if found.Issuer != s.config.Issuer {
		return "", fmt.Errorf("the issuer calls itself %.200q, expected %q", found.Issuer, s.config.Issuer)
	}
	if err := s.config.checkURL(found.JWKS); err != nil {
		return "", fmt.Errorf("jwks_uri: %w", err)
	}
	return found.JWKS, nil
}

// client is made for each fetch, so that a renewed CA file needs no restart.
func (s *source) client() (*http.Client, error) {
	trust, err := trusting(s.config.CAFile)
	if err != nil {
		return nil, err
	}
	return &http.Client{
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: trust, DisableKeepAlives: true},
		CheckRedirect: func(next *http.Request, before []*http.Request) error {
			if len(before) > redirectsMax {
				return errors.New("too many redirects")
			}
			return s.config.checkURL(next.URL.String())
		},
	}, nil
}

// trusting trusts the CAs of a file, or those of the machine if the name is "".
func trusting(name string) (*tls.Config, error) {
	trust := &tls.Config{MinVersion: tls.VersionTLS12}
	if name == "" {
		return trust, nil
	}
	pem, err := userinput.ReadFile(name, documentBytesMax)
	if err != nil {
		return nil, err
	}
	if trust.RootCAs = x509.NewCertPool(); !trust.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s has no certificate in PEM", name)
	}
	return trust, nil
}

func get(ctx context.Context, client *http.Client, location string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, location, nil)
	if err != nil {
		return nil, err
	}
	return download(client, request)
}

func download(client *http.Client, request *http.Request) ([]byte, error) {
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answered with status %d", request.URL.Redacted(), response.StatusCode)
	}
	document, err := io.ReadAll(io.LimitReader(response.Body, documentBytesMax+1))
	if len(document) > documentBytesMax {
		return nil, fmt.Errorf("%s answered with more than %d bytes", request.URL.Redacted(), documentBytesMax)
	}
	return document, err
}

func readKeys(name string) ([]*key, error) {
	document, err := userinput.ReadFile(name, documentBytesMax)
	if err != nil {
		return nil, err
	}
	return parseKeys(document)
}
