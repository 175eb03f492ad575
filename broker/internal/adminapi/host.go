package adminapi

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

// CheckHost lets a request pass only when its Host header names this node: a
// loopback name, any IP address, or one of names (without a port, in any case).
//
// A page that somebody opens in a browser can make the browser call this port, by
// letting the page's own name resolve to 127.0.0.1 for a moment (DNS rebinding). The
// browser then takes the node for a part of that page and lets it read and change
// everything. Such a request carries the page's name in its Host header, which is
// how it is told from others. Requests without the header come from no browser.
//
// A page can also call this port by its right address, without seeing the answer. Browsers
// say from which page such a request comes, so it changes nothing either, unless
// that page is of one of origins.
func CheckHost(names []string, next http.Handler, origins ...string) http.Handler {
	known := make(map[string]bool, len(names))
	for _, name := range names {
		known[canonicalHost(name)] = true
	}
	samePage := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := canonicalHost(r.Host)
		if host != "" && !isLoopbackName(host) && !isIPAddress(host) && !known[host] {
			writeRefusal(w, refusal.New(refusal.HostRefused, host, fmt.Sprintf("the request names the host %.100q, which is not known to be this node", host),
				fmt.Sprintf("use an IP address, or start the broker with --allowed-hosts %.100s", host)))
			return
		}
		if origin := r.Header.Get("Origin"); samePage.Check(r) != nil && !slices.Contains(origins, origin) {
			writeRefusal(w, refusal.New(refusal.HostRefused, origin, "the request comes from a page of another site",
				"use the console at /ui/ of this node; the port for records takes --http-allowed-origins"))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// statuses are the HTTP statuses of refusals outside of the API's methods.
var statuses = map[refusal.Kind]int{refusal.Unauthenticated: http.StatusUnauthorized, refusal.Denied: http.StatusForbidden}

// writeRefusal answers with an error that clients of the API read as one of its own.
func writeRefusal(w http.ResponseWriter, err error) {
	status, code := http.StatusServiceUnavailable, connect.CodeUnavailable
	if r := refusal.As(err); r != nil && statuses[r.Kind] != 0 {
		status, code = statuses[r.Kind], codes[r.Kind]
	}
	writeJSON(w, status, map[string]string{"code": code.String(), "message": err.Error()})
}

// canonicalHost strips the port, the brackets of an IPv6 address and the root dot.
func canonicalHost(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// isLoopbackName reports names that resolvers keep on this machine (RFC 6761).
func isLoopbackName(host string) bool {
	return host == "localhost" || strings.HasSuffix(host, ".localhost")
}

func isIPAddress(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}
