package client

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/cleartext"
)

const cleartextAdvice = "name the cluster's CA with --ca-file, or write https:// before the address; " +
	"for a cluster without TLS on a trusted network, write http:// before each admin address"

// SaysHTTP reports whether there are endpoints, and each begins with http://. That is how a user agrees to
// Options.Cleartext.
func SaysHTTP(endpoints []string) bool {
	isAny := false
	for _, endpoint := range endpoints {
		if endpoint = strings.ToLower(strings.TrimSpace(endpoint)); endpoint == "" {
			continue
		}
		if !strings.HasPrefix(endpoint, "http://") {
			return false
		}
		isAny = true
	}
	return isAny
}

// checkCleartext refuses a credential for HOST:PORT without TLS, unless it stays here or the user has agreed.
func (o Options) checkCleartext(address string) error {
	namesIt := func(endpoint string) bool {
		u, err := ParseEndpoint(strings.TrimSpace(endpoint))
		return err == nil && u.Host == address && SaysHTTP([]string{endpoint})
	}
	if o.Cleartext || slices.ContainsFunc(o.Endpoints, namesIt) {
		return nil
	}
	return cleartext.Check(address, cleartextAdvice)
}

// TokenFor is CurrentToken for a program that itself sends it to a port of the cluster at HOST:PORT, by TLS if the
// options have that. It fails where a Client would not send the token either.
func (o Options) TokenFor(address string) (string, error) {
	if o.Token != "" && o.TLS == nil {
		if err := o.checkCleartext(address); err != nil {
			return "", err
		}
	}
	return o.CurrentToken(), nil
}

// Endpoint spells an address that the cluster lists, so that another process may send it the Token as well.
func (o Options) Endpoint(address string) string {
	needsConsent := o.Token != "" && o.TLS == nil && !strings.Contains(address, "://")
	if needsConsent && o.Cleartext {
		return "http://" + address
	}
	return address
}

// carriesSecret reports a request that has a password or a token in its body, or whose response will.
func carriesSecret(request any) bool {
	switch r := request.(type) {
	case *adminv1.CreateUserRequest:
		return r.GetPassword() != "" || !r.GetWithoutPassword()
	case *adminv1.AlterUserRequest:
		return r.GetPassword() != "" || r.GetNewPassword()
	case *adminv1.CreateTokenRequest, *adminv1.CreateJoinTokenRequest:
		return true
	}
	return false
}

// secretKey is in the context of a call for which carriesSecret holds.
type secretKey struct{}

var markSecret = connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, request connect.AnyRequest) (connect.AnyResponse, error) {
		if carriesSecret(request.Any()) {
			ctx = context.WithValue(ctx, secretKey{}, true)
		}
		return next(ctx, request)
	}
})

// cleartextGuard lies directly above the connections, so it also sees probes, redirects, and the repetitions of a
// change that go to other endpoints.
type cleartextGuard struct {
	*http.Transport
	options *Options
}

func (g cleartextGuard) RoundTrip(request *http.Request) (*http.Response, error) {
	hasCredential := request.Header.Get("Authorization") != "" || request.Context().Value(secretKey{}) != nil
	if hasCredential && request.URL.Scheme != "https" {
		if err := g.options.checkCleartext(request.URL.Host); err != nil {
			if request.Body != nil {
				_ = request.Body.Close() // A RoundTripper closes it in every case.
			}
			return nil, err
		}
	}
	return g.Transport.RoundTrip(request)
}

// heldBack is the refusal for a call that cleartextGuard did not send, or nil for any other error.
func heldBack(err error) *Refusal {
	held, ok := errors.AsType[*cleartext.Error](err)
	if !ok {
		return nil
	}
	return &Refusal{
		Kind: adminv1.Refusal_INVALID, Reason: reasonInvalid, Subject: held.Address,
		Message: held.Fact(), Advice: held.Advice,
	}
}
