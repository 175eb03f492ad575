package adminapi

import (
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"connectrpc.com/connect"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/oidc"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/certs"
)

// The headers about a caller that a node sends on. They are believed only from who shows a node's
// certificate.
const (
	originHostHeader      = "Ister-Origin-Host"
	originPrincipalHeader = "Ister-Origin-Principal"
)

// onBehalfHeader marks the calls of a program that passes those of others on, such as the console. It can only
// take rights away.
const onBehalfHeader = "Ister-On-Behalf"

// origin is where a request comes from, as far as the connection tells.
type origin struct {
	// host is the caller's IP address. It is access.AnyHost when it is not known, since a node sent the
	// request on that did not prove to be one: then no rule for one address allows anything.
	host string
	// shown is the address for the audit log: host where that is known, else "via" and the address that the request
	// was passed on from.
	shown string
	// certified is who showed a certificate, or access.Anonymous.
	certified access.Principal
	// certificate is that of the connection, which may be another node's.
	certificate access.Certificate
	// login is the Authorization header.
	login string
	// firstSent is when a request that is marked as a repetition was first sent; zero for any other.
	firstSent time.Time
}

// isPassword reports a login with a password, which somebody has just typed.
func (o origin) isPassword() bool { return len(o.login) > 5 && strings.EqualFold(o.login[:5], "Basic") }

type originKey struct{}

func originOf(ctx context.Context) origin {
	if o, ok := ctx.Value(originKey{}).(origin); ok {
		return o
	}
	return origin{host: access.AnyHost, certified: access.Anonymous}
}

// noteOrigin puts the origin of each request in its context.
func (s *service) noteOrigin(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		o := s.readOrigin(r)
		if err := o.certificate.Check(s.authorities(), time.Now()); err != nil {
			// The node ends the connection with this answer. The client may have a new certificate, so it is to try again.
			again := refusal.New(refusal.NodeNotReady, "certificate", refusal.As(err).Message, refusal.As(err).Advice)
			_ = connect.NewErrorWriter().Write(w, r, connectError(again, model.NoNode)) // the caller is gone if this fails
			return
		}
		o.firstSent = firstSent(r.Header, time.Now())
		if o.host != access.AnyHost {
			o.shown = o.host
		} else if o.shown == "" {
			address, _, _ := net.SplitHostPort(r.RemoteAddr)
			o.shown = "via " + address
		}
		r.Header.Del(originHostHeader)
		r.Header.Del(originPrincipalHeader)
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), originKey{}, o)))
	})
}

func (s *service) readOrigin(r *http.Request) origin {
	o := origin{host: access.AnyHost, certified: access.Anonymous, login: r.Header.Get("Authorization")}
	// Browsers send the console's cookie from its own pages only: see CheckHost for those of other sites.
	if cookie, err := r.Cookie(adminv1.SessionCookie); err == nil && o.login == "" {
		o.login = "Bearer " + cookie.Value
	}
	if r.TLS != nil {
		o.certificate = access.CertificateOf(r.TLS.VerifiedChains)
	}
	id, isCertified := certs.IdentityOf(r.TLS)
	isForwarded := r.Header.Get(forwardedHeader) != ""
	switch {
	case isCertified && id.Role == certs.RoleNode:
		// A node has no rights of its own. It carries those of the caller whose request it sends on.
		if isForwarded && s.isMember(id) {
			o.shown = r.Header.Get(originHostHeader)
			o.host = hostAddress(o.shown)
			if p, err := access.ParsePrincipal(r.Header.Get(originPrincipalHeader)); err == nil {
				o.certified = p
			}
		}
		return o
	case !isForwarded && r.Header.Get(onBehalfHeader) == "":
		if host, _, err := net.SplitHostPort(r.RemoteAddr); err == nil {
			o.host = hostAddress(host)
		}
	}
	// A certificate that was made for one cluster says nothing to another. The image of a node that starts has no cluster.
	if isCertified && (id.Cluster == "" || id.Cluster == string(s.backend.Info().Cluster)) {
		o.certified = access.User(id.Name)
	}
	return o
}

// authorities are the trusted CAs in DER. They are nil while the node replays old metadata, which may lack a new CA.
func (s *service) authorities() [][]byte {
	if s.backend.RulesAge() != RulesPresent {
		return nil
	}
	return s.backend.Image().Authorities()
}

// isMember reports whether a certificate is that of a present member of this cluster.
func (s *service) isMember(id certs.Identity) bool {
	im := s.backend.Image()
	n := im.Nodes[model.NodeID(id.Node)]
	return n != nil && string(im.Cluster) == id.Cluster && string(n.Incarnation) == id.Incarnation
}

// hostAddress is an IP address as rules have it, or access.AnyHost for what is none.
func hostAddress(text string) string {
	address, err := netip.ParseAddr(text)
	if err != nil {
		return access.AnyHost
	}
	return address.Unmap().WithZone("").String()
}

// passOn gives another node what it has to know of the caller.
func (o origin) passOn(header http.Header) {
	header.Set(originHostHeader, o.shown)
	header.Set(originPrincipalHeader, o.certified.String())
	if o.login != "" {
		header.Set("Authorization", o.login)
	}
	if !o.firstSent.IsZero() { // The request has aged while it waited here.
		header.Set(requestAgeHeader, fmt.Sprint(time.Since(o.firstSent).Milliseconds()))
	}
}

// passwordWait bounds how long a request waits for its password to be checked. One is checked at a time,
// since that takes as much work as hundreds of requests.
const passwordWait = 5 * time.Second

// tokenWait bounds how long a node waits for a token that it does not know yet: it may have been made on
// the controller a moment ago.
const tokenWait = 250 * time.Millisecond

// caller is who asks, as it is written down.
type caller struct {
	principal access.Principal
	host      string
	// proof is the password or the token that the caller shows, and the certificate of its connection.
	proof access.Proof
	// hasPassword reports that the caller has shown the user's password, and not only a token or a certificate.
	hasPassword bool
	// client is what the caller says of itself. Nobody checks it.
	client string
}

// who finds out who asks. Without a login it is who showed a certificate, or nobody.
func (s *service) who(ctx context.Context, o origin) (caller, error) {
	c, err := s.authenticate(ctx, o)
	if refusal.Is(err, refusal.LoginFailed) {
		err = s.unlessOutOfDate(err)
	}
	c.proof.Certificate = o.certificate
	return c, err
}

// unlessOutOfDate turns a refusal that rests on the users and ACLs into a retriable one while the node starts or has no
// controller. The others may have made that token, user or ACL meanwhile.
func (s *service) unlessOutOfDate(err error) error {
	_, hasController := s.backend.Controller()
	r := refusal.As(err)
	if r == nil || hasController && s.backend.RulesAge() == RulesPresent {
		return err
	}
	return refusal.New(refusal.NodeNotReady, r.Subject,
		"this node may not know the present users and ACLs, and by those that it last had: "+r.Message,
		"check the login, try again in a moment, or ask another broker")
}

func (s *service) authenticate(ctx context.Context, o origin) (caller, error) {
	c := caller{principal: o.certified, host: o.host}
	kind, value, _ := strings.Cut(o.login, " ")
	switch {
	case o.login == "":
		return c, nil
	case strings.EqualFold(kind, "Bearer"):
		return s.byToken(ctx, c, strings.TrimSpace(value))
	case strings.EqualFold(kind, "Basic"):
		raw, err := base64.StdEncoding.DecodeString(strings.TrimSpace(value))
		name, password, isPair := strings.Cut(string(raw), ":")
		if err == nil && isPair {
			return s.byPassword(ctx, c, name, password)
		}
	}
	return c, refusal.New(refusal.LoginFailed, "Authorization", "the header is neither a token (Bearer) nor a user and a password (Basic)", "log in: `ister admin login`")
}

func (s *service) byToken(ctx context.Context, c caller, text string) (caller, error) {
	if oidc.IsJWT(text) {
		id, err := s.tokens.Verify(ctx, text, s.backend.Access())
		if err == nil {
			c.principal, c.proof = id.Principal, access.Proof{Bearer: id, Until: id.Expires}
		}
		return c, err
	}
	for started := time.Now(); ; {
		state := s.backend.Access()
		p, _, err := state.ByToken(text, s.now())
		if err == nil {
			c.principal = p
			_, c.proof, _ = state.ProofOf(access.LoginName(p.Name, text))
			return c, nil
		}
		self, _ := s.backend.Self()
		controller, _ := s.backend.Controller()
		if !refusal.Is(err, refusal.LoginFailed) || self == controller || time.Since(started) > tokenWait || look(ctx) != nil {
			return c, err
		}
	}
}

func (s *service) byPassword(ctx context.Context, c caller, name, password string) (caller, error) {
	timeout := time.NewTimer(passwordWait)
	defer timeout.Stop()
	select {
	case s.passwords <- struct{}{}:
		defer func() { <-s.passwords }()
		var err error
		state := s.backend.Access()
		if c.principal, err = state.Login(name, password, s.now()); err != nil {
			return c, err
		}
		// The password may be a token, and then the login ends with it.
		_, c.proof, _ = state.ProofOf(access.LoginName(name, password))
		c.hasPassword = c.proof.Until.IsZero()
		return c, nil
	case <-ctx.Done():
		return c, ctx.Err()
	case <-timeout.C:
		return c, refusal.New(refusal.Overloaded, "logins", "too many passwords wait to be checked", "try again, or use a token")
	}
}

// checkAgain refuses the answer to a read whose caller's login was withdrawn while it waited, as for an operation. The
// answer to a change is always sent: it may have the caller's own new password.
func (s *service) checkAgain(c caller, request connect.AnyRequest) error {
	state := s.backend.Access()
	if isChange(request) || !state.Enabled {
		return nil
	}
	return c.proof.Check(state, s.authorities(), s.now())
}

type callerKey struct{}

func callerOf(ctx context.Context) caller {
	if c, ok := ctx.Value(callerKey{}).(caller); ok {
		return c
	}
	return caller{principal: access.Anonymous, host: access.AnyHost}
}

// actor is who asked for an operation: who has logged in, else what the caller says of itself.
func actor(ctx context.Context) string {
	c := callerOf(ctx)
	if c.principal != access.Anonymous {
		return c.principal.String()
	}
	return c.client
}

// clientHeader is what a caller says of itself; admin/client sets it.
const clientHeader = "Ister-Actor"

// maxClientLength bounds what is recorded.
const maxClientLength = 128

// clientOf checks the header; without one the caller used the API by itself. It must not look like a
// principal, which only a login gives.
func clientOf(header string) (string, error) {
	if header == "" {
		return "api", nil
	}
	unprintable := strings.IndexFunc(header, func(r rune) bool { return !unicode.IsPrint(r) })
	if len(header) > maxClientLength || unprintable >= 0 || !utf8.ValidString(header) {
		return "", invalid(clientHeader, fmt.Sprintf("%d characters", len(header)), "at most 128 printable characters such as cli:anna")
	}
	if p, err := access.ParsePrincipal(header); err == nil && p.String() == header {
		return "", invalid(clientHeader, header, "what the caller is, such as cli:anna; who it is takes a login")
	}
	return header, nil
}
