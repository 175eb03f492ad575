package gateway

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net/netip"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/oidc"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/certs"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// failurePause delays the response to failed authentication, to slow down the guessing of passwords.
const failurePause = 100 * time.Millisecond

// Credentials are what a client presents to authenticate.
type Credentials struct {
	Remote, Local string               // the ends of the connection, as IP:port
	TLS           *tls.ConnectionState // nil: none
	// Secret is the password of User, or a token. If it is "", the client's certificate identifies it.
	User, Secret string
	// IsBearer says that Secret is a token, and that User is not given.
	IsBearer bool
}

// Caller is an authenticated client. It may be kept for as long as its connection, since Check notices expired or
// revoked credentials.
type Caller struct {
	Principal access.Principal
	Host      string // the IP address, as ACLs name it
	path      string // of its HTTP request, for the log; "": it is an MQTT client

	isRemote bool // it is on another machine
	proof    access.Proof
}

// WithoutExpiry returns the caller without its expiry. It is for work that was requested while the credentials were
// valid, and is done later.
func (c Caller) WithoutExpiry() Caller {
	c.proof.Until, c.proof.Certificate.NotAfter = time.Time{}, time.Time{}
	return c
}

// Authenticate finds out who a client is. Refusals: Unauthenticated; Exhausted while many passwords wait to be
// checked; Unavailable while the node starts.
func (g *Gateway) Authenticate(ctx context.Context, shown Credentials) (Caller, error) {
	rules, isPresent := g.cfg.Node.Rules()
	if !isPresent {
		return Caller{}, refusal.New(refusal.NodeNotReady, "node",
			"the broker does not know the metadata of its cluster yet", "try again, or another broker")
	}
	c := Caller{Principal: access.Anonymous, Host: shown.Remote,
		isRemote: access.IsOtherMachine(shown.Remote, shown.Local)}
	if at, err := netip.ParseAddrPort(shown.Remote); err == nil {
		c.Host = at.Addr().Unmap().WithZone("").String()
	}
	// A certificate that was made for one cluster says nothing to another.
	id, isCertified := certs.IdentityOf(shown.TLS)
	if isCertified && id.Role == certs.RoleClient && (id.Cluster == "" || id.Cluster == string(g.Image().Cluster)) {
		c.Principal = access.User(id.Name)
	}
	var err error
	if shown.Secret != "" {
		err = g.logIn(ctx, &c, shown, rules)
	}
	if shown.TLS != nil {
		c.proof.Certificate = access.CertificateOf(shown.TLS.VerifiedChains)
	}
	if err == nil {
		return c, g.Check(c)
	}
	if r := refusal.As(err); r != nil && r.Kind == refusal.Unauthenticated {
		g.LogRefusal("login refused", "peer", shown.Remote, "user", text.Show(fmt.Sprintf("%.80s", shown.User)),
			"reason", string(r.Reason))
		_ = sleep.For(ctx, failurePause) // The refusal stands if the client has gone.
	}
	if refusal.Is(err, refusal.LoginFailed) {
		err = g.unlessOutOfDate(err)
	}
	return Caller{}, err
}

// unlessOutOfDate turns a refusal that depends on the metadata into a retriable refusal while the node has no
// controller. The other nodes may have created that user, ACL or topic meanwhile.
func (g *Gateway) unlessOutOfDate(err error) error {
	r := refusal.As(err)
	if r == nil || g.cfg.HasNoController == nil || !g.cfg.HasNoController() {
		return err
	}
	return refusal.New(refusal.NoController, r.Subject,
		"the broker has no controller, and by the metadata that it last had: "+r.Message, "try again, or another broker")
}

// logIn checks a password or a token, and sets c to the principal that it proves.
func (g *Gateway) logIn(ctx context.Context, c *Caller, shown Credentials, rules *access.State) (err error) {
	isJWT := oidc.IsJWT(shown.Secret)
	switch {
	case !rules.Enabled && len(rules.Users) == 0 && (!isJWT || g.cfg.Tokens == nil):
		return nil // An application keeps its credentials when it is pointed at a cluster for development.
	case isJWT: // As a password, it goes with any user name.
		bearer, err := g.cfg.Tokens.Verify(ctx, shown.Secret, rules)
		c.Principal, c.proof = bearer.Principal, access.Proof{Bearer: bearer, Until: bearer.Expires}
		return err
	case shown.IsBearer || access.IsTokenName(shown.Secret):
		rules, err = g.checkToken(ctx, shown, rules)
	default:
		err = g.passwords.check(ctx, rules, shown.User, shown.Secret)
	}
	if err != nil {
		return err
	}
	owner, proof, _ := rules.ProofOf(access.LoginName(shown.User, shown.Secret))
	c.Principal, c.proof = access.User(owner), proof
	return nil
}

// checkToken returns ACLs and users that include a token of the admin API. It waits briefly, since the controller may
// have created the token a moment ago.
func (g *Gateway) checkToken(ctx context.Context, shown Credentials, rules *access.State) (*access.State, error) {
	for waited := time.Duration(0); ; waited += newsPoll {
		var err error
		if shown.User == "" {
			_, _, err = rules.ByToken(shown.Secret, time.Now())
		} else {
			_, err = rules.Login(shown.User, shown.Secret, time.Now())
		}
		if !refusal.Is(err, refusal.LoginFailed) || waited >= newsWait || sleep.For(ctx, newsPoll) != nil {
			return rules, err
		}
		rules, _ = g.cfg.Node.Rules()
	}
}

// Check refuses a caller whose credentials have expired or were revoked, and an anonymous caller where authentication
// is required.
func (g *Gateway) Check(c Caller) error {
	rules, _ := g.cfg.Node.Rules()
	return g.check(c, rules)
}

func (g *Gateway) check(c Caller, rules *access.State) error {
	if err := c.proof.Check(rules, g.Image().Authorities(), time.Now()); err != nil {
		return err
	}
	if c.Principal == access.Anonymous && g.needsLogin(c, rules) {
		return refusal.New(refusal.LoginRequired, c.Host, "the client has to authenticate",
			"give a user and a password, a token, or a client certificate")
	}
	return nil
}

// strangers caches whether any ACL of one state allows something to User:ANONYMOUS. ACLs for all users do not count.
type strangers struct {
	rules       *access.State
	areAdmitted bool
}

// needsLogin reports whether an anonymous caller has to authenticate, by the same rules as the Kafka port.
func (g *Gateway) needsLogin(c Caller, rules *access.State) bool {
	if !rules.Enabled {
		return g.cfg.OthersLogIn && c.isRemote
	}
	known := g.strangers.Load()
	if known == nil || known.rules != rules {
		who := access.Everything
		who.Principal, who.Effect = &access.Anonymous, access.Allow
		known = &strangers{rules: rules, areAdmitted: len(rules.Rules(who)) > 0}
		g.strangers.Store(known)
	}
	return !known.areAdmitted
}

// Authorize refuses what the ACLs do not allow, and logs that. Refusals: Denied, Unauthenticated; Unavailable
// in place of Denied while the node has no controller.
func (g *Gateway) Authorize(c Caller, a access.Action, r access.Resource) error {
	rules, _ := g.cfg.Node.Rules()
	if err := g.check(c, rules); err != nil {
		return err
	}
	decision := rules.Authorize(c.Principal, c.Host, a, r)
	if decision.Allowed {
		return nil
	}
	g.cfg.Denied.Report(access.Denial{
		Request: cmp.Or(c.path, "MQTT"), Principal: c.Principal, Host: c.Host, Action: a, Resource: r,
		Rule: decision.Rule,
	})
	r.Name = fmt.Sprintf("%.300s", r.Name)
	return g.unlessOutOfDate(decision.Refusal(c.Principal, a, r))
}

// Allows is Authorize without the log, for lists that leave out what the caller may not see.
func (g *Gateway) Allows(c Caller, a access.Action, r access.Resource) bool {
	rules, _ := g.cfg.Node.Rules()
	return g.check(c, rules) == nil && rules.Authorize(c.Principal, c.Host, a, r).Allowed
}
