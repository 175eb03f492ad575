package verb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type accessMisuseInputs struct {
	Logins []string `json:"logins" required:"true" doc:"tokens that access.close gave"`
}

type accessMisuseOutputs struct {
	Attempts int64    `json:"attempts" doc:"logins and changes that must be refused"`
	Refused  int64    `json:"refused" doc:"those that were refused with the right reason"`
	Wrong    []string `json:"wrong" doc:"the other attempts, with their results"`
	First    string   `json:"first" doc:"the first of them, or none"`
}

type accessPasswordInputs struct {
	Logins []string `json:"logins" required:"true" doc:"tokens that access.close gave"`
	Topic  string   `json:"topic" required:"true" doc:"a topic"`
	Count  int64    `json:"count" default:"200" min:"2" max:"100000" doc:"records to write before the password changes, and as many after it"`
}

type accessPasswordOutputs struct {
	Written    int64 `json:"written" doc:"records acknowledged meanwhile"`
	Failed     int64 `json:"failed" doc:"records that were not"`
	NewTaken   bool  `json:"new_taken" doc:"a client with the new password can write"`
	OldRefused bool  `json:"old_refused" doc:"a new connection with the old password is refused"`
}

func init() {
	admin := []setups.Ability{setups.AbilityAdmin}
	define(meta{
		name: "access.misuse", needs: admin, risk: spec.Additive,
		doc:     "Try expired and wrong credentials, and changes that would lock everybody out. All must be refused.",
		command: "ister admin users delete admin", note: "{refused} of {attempts} refused",
		done: outcomes{is("first", "none", "wrong", "refused")},
	}, accessMisuse, nil)
	define(meta{
		name: "access.password", needs: admin, risk: spec.Additive, doc: "Change a user's password while a client with the old one writes.",
		command: "ister admin users alter NAME --new-password", note: "{written} written, {failed} failed",
		done: outcomes{isZero("failed", ""), isTrue("new_taken", ""), isTrue("old_refused", "")},
	}, accessPassword, nil)
}

// isDenied reports a refusal for want of a right, or of a login. Kafka clients without one get a closed
// connection for an answer.
func isDenied(err error, withoutLogin bool) bool {
	for _, code := range []error{kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.SaslAuthenticationFailed} {
		if errors.Is(err, code) {
			return true
		}
	}
	if withoutLogin {
		var closed *kgo.ErrFirstReadEOF
		return client.IsReason(err, "LOGIN_REQUIRED") || errors.As(err, &closed) || errors.Is(err, io.EOF) || errors.Is(err, kgo.ErrRecordTimeout) ||
			errors.Is(err, context.DeadlineExceeded)
	}
	return client.IsReason(err, "NOT_AUTHORIZED")
}

func accessMisuse(ctx context.Context, env *ClusterEnv, in accessMisuseInputs) (accessMisuseOutputs, error) {
	out := accessMisuseOutputs{Wrong: []string{}, First: "none"}
	root, err := rootAdmin(env, in.Logins)
	if err != nil {
		return out, err
	}
	defer root.Close()
	token := func(seconds int64) (*adminv1.CreateTokenResponse, error) {
		return ops.CreateToken.Call(ctx, root, ops.NewToken{User: "reader", Valid: time.Duration(seconds) * time.Second})
	}
	short, err := token(1)
	if err != nil {
		return out, err
	}
	revoked, err := token(600)
	if err != nil {
		return out, err
	}
	if _, err := ops.RevokeToken.Call(ctx, root, ops.TokenID{ID: revoked.GetInfo().GetId()}); err != nil {
		return out, err
	}
	see := func(login client.Options) error {
		as, err := loggedIn(env, login)
		if err != nil {
			return err
		}
		defer as.Close()
		_, err = as.Brokers.ListBrokers(ctx, &adminv1.ListBrokersRequest{})
		return err
	}
	if err := sleep.For(ctx, time.Until(short.GetInfo().GetExpiresAt().AsTime())+clocksApart); err != nil {
		return out, err
	}
	for _, try := range []struct {
		what, want string
		do         func() error
	}{
		{"a token that has expired", "TOKEN_EXPIRED", func() error { return see(client.Options{Token: short.GetToken()}) }},
		{"a token that was revoked", "LOGIN_FAILED", func() error { return see(client.Options{Token: revoked.GetToken()}) }},
		{"a token with another secret", "LOGIN_FAILED", func() error { return see(client.Options{Token: in.Logins[0] + "X"}) }},
		{"a wrong password", "LOGIN_FAILED", func() error { return see(client.Options{User: "admin", Password: "wrong"}) }},
		{"deleting the last admin", "LAST_ADMIN", func() error {
			_, err := ops.DeleteUser.Call(ctx, root, ops.UserName{Name: "admin"})
			return err
		}},
		{"taking the last admin's role", "LAST_ADMIN", func() error {
			_, err := ops.AlterUser.Call(ctx, root, ops.UserChange{Name: "admin", Revoke: []string{"admin"}})
			return err
		}},
		{"denying everybody everything", "LAST_ADMIN", func() error {
			deny := []*adminv1.Rule{{Effect: "deny", Principal: "User:*", Action: "all", Resource: "cluster"}}
			_, err := ops.ChangeRules.Call(ctx, root, ops.RuleChange{Add: deny})
			return err
		}},
		{"a Kafka client with a wrong password", "", func() error { return writeAs(ctx, env, "admin", "wrong", "") }},
	} {
		out.Attempts++
		err := try.do()
		if try.want != "" && client.IsReason(err, try.want) || try.want == "" && errors.Is(err, kerr.SaslAuthenticationFailed) {
			out.Refused++
			continue
		}
		out.Wrong = append(out.Wrong, fmt.Sprintf("%s: %v, expected %s", try.what, err, try.want))
	}
	if len(out.Wrong) > 0 {
		out.First = out.Wrong[0]
	}
	return out, nil
}

// clocksApart is how much later than this machine a broker may think that a token ends.
const clocksApart = time.Second

// writeAs writes one record with a new client, or only logs in when no topic is given.
func writeAs(ctx context.Context, env *ClusterEnv, user, password, topic string) error {
	c, err := kgo.NewClient(append(strangerOptions(env), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()), kgo.RecordDeliveryTimeout(tryTimeout))...)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	if topic == "" {
		return c.Ping(ctx)
	}
	return c.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("after")}).FirstErr()
}

func accessPassword(ctx context.Context, env *ClusterEnv, in accessPasswordInputs) (accessPasswordOutputs, error) {
	var out accessPasswordOutputs
	root, err := rootAdmin(env, in.Logins)
	if err != nil {
		return out, err
	}
	defer root.Close()
	user := "billing-" + strings.ToLower(env.RunID)
	made, err := ops.CreateUser.Call(ctx, root, ops.NewUser{Name: user, Roles: []string{"writer"}})
	if err != nil {
		return out, err
	}
	// The change ends the client's connections. It connects again with the new password, as soon as that is known.
	var changing sync.Mutex // guards password
	password := made.GetPassword()
	login := scram.Sha256(func(context.Context) (scram.Auth, error) {
		changing.Lock()
		defer changing.Unlock()
		return scram.Auth{User: user, Pass: password}, nil
	})
	c, err := kgo.NewClient(append(strangerOptions(env), kgo.SASL(login), kgo.RecordDeliveryTimeout(tryTimeout))...)
	if err != nil {
		return out, err
	}
	defer c.Close()
	var written, failed atomic.Int64
	write := func() {
		var acks sync.WaitGroup
		for range in.Count {
			acks.Add(1)
			c.Produce(ctx, &kgo.Record{Topic: in.Topic, Value: []byte("load")}, func(_ *kgo.Record, err error) {
				defer acks.Done()
				if err != nil {
					failed.Add(1)
					return
				}
				written.Add(1)
			})
		}
		acks.Wait()
	}
	write()
	var load sync.WaitGroup
	load.Go(write) // while the password changes
	changing.Lock()
	changed, err := ops.AlterUser.Call(ctx, root, ops.UserChange{Name: user, NewPassword: true})
	password = cmp.Or(changed.GetPassword(), password)
	changing.Unlock()
	load.Wait()
	if err != nil {
		return out, err
	}
	write()
	out.Written, out.Failed = written.Load(), failed.Load()
	out.NewTaken = writeAs(ctx, env, user, changed.GetPassword(), in.Topic) == nil
	out.OldRefused = errors.Is(writeAs(ctx, env, user, made.GetPassword(), ""), kerr.SaslAuthenticationFailed)
	return out, nil
}
