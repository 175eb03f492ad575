package kafka

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// mechanismPlain sends the password itself. It is offered over TLS only.
const mechanismPlain = "PLAIN"

// exchange is a login under way. Each message of the client gives one of the node; the login is over when user is not "".
type exchange interface {
	next(ctx context.Context, message []byte) (answer []byte, user string, err error)
}

// errLogin is all that a client is told of a login that fails: not whether there is such a user.
var errLogin = errors.New("the user or the password is wrong")

var errNoHandshake = errors.New("a login begins with a handshake that names its mechanism")

var errOther = errors.New("a user can act for itself only")

// failurePause delays the answer to a login that failed, so that nobody tries many passwords.
const failurePause = 100 * time.Millisecond

// mechanisms lists what a client may log in with, the best first.
func (c *connection) mechanisms() []string {
	all := []string{string(access.ScramSHA512), string(access.ScramSHA256)}
	if c.login.isTLS {
		all = append(all, mechanismPlain)
	}
	if c.offersOAuthBearer() {
		all = append(all, mechanismOAuthBearer)
	}
	return all
}

// beginLogin starts an exchange, or returns false for a mechanism that is not offered.
func (c *connection) beginLogin(mechanism string) bool {
	if !slices.Contains(c.mechanisms(), mechanism) {
		return false
	}
	if mechanism == mechanismPlain {
		c.login.exchange = plainExchange{c}
		return true
	}
	if mechanism == mechanismOAuthBearer {
		c.login.exchange = &bearerExchange{c: c}
		return true
	}
	m := access.Mechanism(mechanism)
	c.login.exchange = &scramExchange{hash: scramHashes[m], find: func(user string) access.Scram { return c.credentials(m, user) }}
	return true
}

// proceed gives the answer to one message of a login. An error ends the connection, once the client has been told.
func (c *connection) proceed(ctx context.Context, message []byte) ([]byte, error) {
	if c.login.exchange == nil {
		return nil, errNoHandshake
	}
	answer, user, err := c.login.exchange.next(ctx, message)
	if err == nil && user == "" {
		return answer, nil
	}
	owner, proof, isKnown := user, access.Proof{}, true
	if e, isBearer := c.login.exchange.(*bearerExchange); isBearer {
		proof = access.Proof{Bearer: e.identity, Until: e.identity.Expires}
	} else if err == nil {
		owner, proof, isKnown = c.login.checkedBy.ProofOf(user)
	}
	c.login.exchange, c.login.checkedBy = nil, nil
	proof.Certificate = c.login.proof.Certificate
	principal, until, im := access.User(owner), proof.Until, c.backend.View().Image
	switch {
	case err != nil:
	case !isKnown:
		err = errLogin
	case !until.IsZero() && !time.Now().Before(until):
		err = errors.New("the token has expired: log in again")
	case c.login.proof.HasSecret() && c.login.principal != principal:
		err = fmt.Errorf("%s cannot become %s on the same connection", c.login.principal, principal)
	default: // The password may have changed between the two messages of SCRAM.
		err = proof.Check(im.Access, im.Authorities(), time.Now())
	}
	if err != nil {
		if _, isLogged := err.(loggedError); !isLogged {
			c.logRefusedLogin(user, err)
		}
		_ = sleep.For(ctx, failurePause)
		if errors.Is(err, errLogin) && c.backend.View().HasNoController() {
			err = fmt.Errorf("%w: %w", errUndecided, err) // The user or the password may be newer than the image.
		}
		return nil, err
	}
	c.login.principal, c.login.isRaw, c.login.expires = principal, false, until
	c.prove(proof)
	if c.cfg.LoginMax > 0 && (until.IsZero() || time.Until(until) > c.cfg.LoginMax) {
		c.login.expires = time.Now().Add(c.cfg.LoginMax)
	}
	c.follow(im)
	return answer, nil
}

func (c *connection) logRefusedLogin(user string, err error) {
	// A stranger chooses the name, which may be as long as his message.
	c.cfg.Logger.Warn("kafka login refused", "peer", c.nc.RemoteAddr().String(), "user", fmt.Sprintf("%.80s", user), "reason", err.Error())
}

// plainExchange takes the password itself (RFC 4616).
type plainExchange struct{ c *connection }

func (e plainExchange) next(ctx context.Context, message []byte) ([]byte, string, error) {
	parts := bytes.Split(message, []byte{0})
	if len(parts) != 3 || len(parts[1]) == 0 {
		return nil, "", errors.New("the message is not one of " + mechanismPlain)
	}
	as, user, password := string(parts[0]), string(parts[1]), string(parts[2])
	if as != "" && as != user {
		return nil, "", errOther
	}
	// It takes some milliseconds of a processor on purpose, so that such logins wait for each other.
	var wrong error
	err := e.c.alone(ctx, largeBytes, func() {
		e.c.login.checkedBy = e.c.backend.View().Image.Access
		_, wrong = e.c.login.checkedBy.Login(user, password, time.Now())
	})
	if err == nil && wrong != nil {
		err = errLogin
	}
	return []byte{}, access.LoginName(user, password), err
}
