package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(api{
		key: kmsg.SASLAuthenticate, name: "SaslAuthenticate", min: 0, max: 2, flexible: 2, bytesMax: loginBytesMax,
		rights: rights{note: "it is a login"}, start: startAuthenticate,
	})
}

// startAuthenticate takes the next message of a login. The last answer says how long the login lasts.
func startAuthenticate(c *connection, ctx context.Context, k *call, body []byte) error {
	decoded, err := c.decode(ctx, k, body)
	if decoded == nil {
		return err
	}
	resp := k.response.(*kmsg.SASLAuthenticateResponse)
	answer, refused := c.proceed(ctx, decoded.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes)
	if errors.Is(refused, errUndecided) {
		c.finish(k)
		return refused
	}
	if resp.SASLAuthBytes = answer; refused != nil {
		message := refused.Error()
		resp.ErrorCode, resp.ErrorMessage, resp.SASLAuthBytes = kerr.SaslAuthenticationFailed.Code, &message, []byte{}
		if errors.Is(refused, errNoHandshake) {
			resp.ErrorCode = kerr.IllegalSaslState.Code
		}
	} else if c.login.exchange == nil && !c.login.expires.IsZero() {
		resp.SessionLifetimeMillis = max(1, time.Until(c.login.expires).Milliseconds())
	}
	if err := c.pushAnswered(ctx, k); err != nil {
		return err
	}
	if refused != nil {
		return fmt.Errorf("login: %w", refused)
	}
	return nil
}
