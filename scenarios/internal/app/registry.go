package app

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// RegistryVariable has the URL of the schema registry.
const RegistryVariable = "SCHEMA_REGISTRY_URL"

const (
	// One request of a program is tried at broker after broker, each time for forwardTimeout, up to forwardingMax.
	forwardTimeout, forwardingMax = 5 * time.Second, 2 * time.Minute
	forwardBytesMax               = 16 << 20
)

// registryProxy is the cluster's schema registry at one plaintext address that outlives the brokers. The faults are
// meant for a program's use of Kafka, so a request waits here while no broker can answer it.
type registryProxy struct {
	host     Host
	upstream *http.Transport
}

// serveRegistry returns the URL of a proxy that works until life ends.
func (a *App) serveRegistry(life context.Context) (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("listen for the schema registry's clients: %w", err)
	}
	proxy := registryProxy{a.host, &http.Transport{TLSClientConfig: a.host.TLS.Clone(), DisableKeepAlives: true}}
	server := &http.Server{Handler: proxy, ReadHeaderTimeout: time.Minute}
	a.workers.Go(func() { _ = server.Serve(listener) }) // It ends with Close.
	a.workers.Go(func() {
		<-life.Done()
		_ = server.Close()
	})
	return "http://" + listener.Addr().String(), nil
}

// ServeHTTP implements http.Handler.
func (p registryProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), forwardingMax)
	defer cancel()
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, forwardBytesMax))
	// The proxy lends the run's login, so it serves neither a page in a browser nor a path outside the registry.
	if err != nil || r.Header.Get("Origin") != "" || strings.HasPrefix(path.Clean("."+r.URL.Path), "..") {
		http.Error(w, "not a request for the schema registry", http.StatusBadRequest)
		return
	}
	for {
		err = errors.New("no broker runs")
		for _, address := range p.host.Admins() {
			if err = p.forward(ctx, w, r, address, body); err == nil {
				return
			}
		}
		if sleep.For(ctx, retryAfter) != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
	}
}

// forward writes a broker's response, unless it returns an error.
func (p registryProxy) forward(
	ctx context.Context, w http.ResponseWriter, r *http.Request, to string, body []byte,
) error {
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	if !strings.Contains(to, "://") && p.host.TLS != nil {
		to = "https://" + to
	} else if !strings.Contains(to, "://") {
		to = "http://" + to
	}
	target := to + client.SchemaRegistryPath + r.URL.RequestURI()
	request, err := http.NewRequestWithContext(ctx, r.Method, target, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header = r.Header.Clone()
	request.Header.Del("Authorization")
	token, err := p.host.Given.Login(p.host.TLS, p.host.Token).TokenFor(request.URL.Host)
	if err != nil {
		return err
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := p.upstream.RoundTrip(request)
	if err != nil {
		return err
	}
	answer, err := io.ReadAll(io.LimitReader(response.Body, forwardBytesMax))
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return err
	}
	if response.StatusCode >= http.StatusInternalServerError {
		return fmt.Errorf("%s answered %s: %.200s", to, response.Status, answer)
	}
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	_, _ = w.Write(answer) // The program may have been killed.
	return nil
}

// withoutPassword is a URL for a message.
func withoutPassword(address string) string {
	if u, err := url.Parse(address); err == nil {
		return u.Redacted()
	}
	return "the registry"
}
