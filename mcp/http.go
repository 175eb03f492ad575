package mcp

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/mark3labs/mcp-go/server"

	"github.com/ister-mq/ister/internal/leaf/userinput"
)

const (
	// Path is where HTTP clients call.
	Path = "/mcp"
	// tokenMin is the least length of a bearer token.
	tokenMin = 16
	// requestMax bounds one request, in bytes.
	requestMax = 1 << 20
	// shutdownMax bounds the wait for calls under way at the end.
	shutdownMax = 5 * time.Second
)

// HTTPOptions of Serve over HTTP.
type HTTPOptions struct {
	// Token that every request must bear. At least 16 bytes. It does not count with Config.ClusterTokens.
	Token string
	// Origins that pages may call from, such as https://app.example.com, besides
	// those of this machine.
	Origins []string
	// Hosts are names that requests may call this server by, such as that of a proxy,
	// besides loopback names and IP addresses.
	Hosts []string
}

func (o HTTPOptions) check(c Config) error {
	if err := userinput.CheckSecret(o.Token); !c.ClusterTokens && err != nil {
		return fmt.Errorf("the bearer token for HTTP: %w; check --token-file, or what sets %s", err, TokenVariable)
	}
	if !c.ClusterTokens && len(o.Token) < tokenMin {
		return fmt.Errorf("HTTP needs a bearer token of at least %d bytes, got %d: give --token-file, or set %s", tokenMin, len(o.Token), TokenVariable)
	}
	for _, origin := range o.Origins {
		if u, err := url.Parse(origin); err != nil || u.Scheme == "" || u.Host == "" || u.Path != "" {
			return fmt.Errorf("origin %q: expected scheme://host[:port]", origin)
		}
	}
	return nil
}

// Handler is the tools over streamable HTTP at Path. It stores no sessions, so a
// client may come back after a restart and go on. Both the revisions with a
// handshake and the stateless one are served.
func (s *Server) Handler(o HTTPOptions) (http.Handler, error) {
	if err := o.check(s.config); err != nil {
		return nil, err
	}
	transport := server.NewStreamableHTTPServer(s.mcp, server.WithStateLess(true), server.WithDisableLocalhostProtection(true), // knowsHost does it, for every interface
		server.WithEndpointPath(Path),
		server.WithHTTPContextFunc(func(ctx context.Context, r *http.Request) context.Context {
			return context.WithValue(ctx, remoteKey{}, r.RemoteAddr)
		}))
	clients := &sessions{transport: transport}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !o.knowsHost(r.Host) {
			refuseHTTP(w, http.StatusForbidden, "HOST_REFUSED", "the request names the host "+abridge(r.Host)+", which is not known to be this server; allow it with --allow-host")
			return
		}
		origin := r.Header.Get("Origin")
		if origin != "" && !slices.Contains(o.Origins, origin) && !isLocal(origin) {
			refuseHTTP(w, http.StatusForbidden, "ORIGIN_REFUSED", "origin "+abridge(origin)+" may not call; allow it with --allow-origin")
			return
		}
		if origin != "" {
			allowPage(w.Header(), origin)
			if r.Method == http.MethodOptions { // a browser asks first, without the token
				w.WriteHeader(http.StatusNoContent)
				return
			}
		}
		ctx, isKnown := s.authenticate(w, r, o)
		if !isKnown {
			return
		}
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, requestMax))
		var long *http.MaxBytesError
		switch {
		case errors.As(err, &long):
			refuseHTTP(w, http.StatusRequestEntityTooLarge, "REQUEST_TOO_LARGE", fmt.Sprintf("a request has at most %d bytes", requestMax))
			return
		case err != nil:
			refuseHTTP(w, http.StatusBadRequest, "REQUEST_CUT", "the request was not read to its end: "+err.Error())
			return
		case r.URL.Path != Path:
			http.NotFound(w, r)
			return
		case r.Method == http.MethodPost && isBatch(body):
			clients.serveBatch(w, r.WithContext(context.WithValue(ctx, remoteKey{}, r.RemoteAddr)), body, s.mcp)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		clients.serve(w, r.WithContext(ctx), body)
	}), nil
}

// knowsHost reports whether a request's Host header names this server. One that does
// not comes from a page whose own name was made to resolve to this machine.
func (o HTTPOptions) knowsHost(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
	_, err := netip.ParseAddr(host)
	return host == "" || err == nil || isLoopback(host) ||
		slices.ContainsFunc(o.Hosts, func(known string) bool { return strings.EqualFold(known, host) })
}

// allowPage lets a browser hand the answer to a page of an origin that may call.
func allowPage(h http.Header, origin string) {
	h.Set("Access-Control-Allow-Origin", origin)
	h.Set("Vary", "Origin")
	h.Set("Access-Control-Allow-Methods", "POST, GET, DELETE")
	h.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, Accept, Mcp-Protocol-Version, Mcp-Session-Id, Mcp-Method, Mcp-Name, Last-Event-ID")
	h.Set("Access-Control-Expose-Headers", "Mcp-Session-Id, WWW-Authenticate")
}

// refuseHTTP says no before the protocol begins.
func refuseHTTP(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("Content-Type", mimeJSON)
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]any{"error": map[string]string{"code": code, "message": message}}) // the client has gone
}

// isLocal reports whether an origin is a page of this machine.
func isLocal(origin string) bool {
	u, err := url.Parse(origin)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" {
		return false
	}
	return isLoopback(u.Hostname())
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.IsLoopback()
}

// serveHTTP serves until ctx ends. Calls under way get a moment to end; runs go
// on.
func (s *Server) serveHTTP(ctx context.Context, listener net.Listener, o HTTPOptions) error {
	handler, err := s.Handler(o)
	if err != nil {
		return err
	}
	h := &http.Server{
		Handler: handler, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 30 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 64 << 10,
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	served := make(chan error, 1)
	go func() { served <- h.Serve(listener) }()
	select {
	case err := <-served:
		return fmt.Errorf("serve HTTP: %w", err)
	case <-ctx.Done():
	}
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownMax)
	defer cancel()
	if err := h.Shutdown(ending); err != nil {
		_ = h.Close() // it was given its time
	}
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve HTTP: %w", err)
	}
	return nil
}
