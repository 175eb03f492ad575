package verb

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

// accessRoles are the roles that exist always. Each has a user of its name while a cluster is closed.
var accessRoles = []string{"admin", "operator", "writer", "reader"}

// anonymous stands for somebody who does not log in.
const anonymous = "anonymous"

type accessCloseOutputs struct {
	Enabled  bool     `json:"enabled" doc:"authorization is on"`
	TooEarly int64    `json:"too_early" doc:"attempts to switch it on that were refused, since nobody could have undone it"`
	Users    []string `json:"users" doc:"one for each role"`
	Logins   []string `json:"logins" doc:"their tokens, in the same order; they end with the cluster"`
}

type accessTryInputs struct {
	Logins []string `json:"logins" required:"true" doc:"tokens that access.close gave"`
	Topic  string   `json:"topic" required:"true" doc:"a topic with records"`
}

type accessTryOutputs struct {
	Attempts int64    `json:"attempts" doc:"things that were tried, by everybody"`
	Allowed  int64    `json:"allowed" doc:"those that were done"`
	Refused  int64    `json:"refused" doc:"those that were refused for lack of an ACL or a login"`
	Wrong    []string `json:"wrong" doc:"those whose result does not match the role"`
	First    string   `json:"first" doc:"the first of them, or none"`
}

type accessOpenInputs struct {
	Logins []string `json:"logins" required:"true" doc:"tokens that access.close gave"`
}

type accessOpenOutputs struct {
	Enabled bool `json:"enabled" doc:"authorization is still on"`
}

func init() {
	admin := []setups.Ability{setups.AbilityAdmin}
	define(meta{
		name: "access.close", needs: admin, risk: spec.Disruptive,
		doc: "Create a user for each role, log each in, and enable authorization. It first checks that this is " +
			"refused while no admin could undo it.",
		command: "ister admin users create NAME --role ROLE && ister admin login NAME && ister admin access enable", note: "{too_early} refused before",
		done: outcomes{isTrue("enabled", "")},
	}, accessClose, nil)
	define(meta{
		name: "access.try", needs: admin, risk: spec.Additive,
		doc: "Check that each role, and an anonymous client, may do just what it should, over the admin API and " +
			"over Kafka.",
		command: "ister admin access explain USER ACTION RESOURCE", note: "{attempts} tried, {refused} refused",
		done: outcomes{is("first", "none", "wrong")},
	}, accessTry, nil)
	define(meta{
		name: "access.open", needs: admin, risk: spec.Disruptive, doc: "Switch authorization off again.", command: "ister admin access disable",
		done: outcomes{is("enabled", false)},
	}, accessOpen, nil)
}

// adminAs is a client of the admin API with a login; "" has none.
func adminAs(env *ClusterEnv, token string) (*client.Client, error) {
	return loggedIn(env, client.Options{Token: token})
}

func loggedIn(env *ClusterEnv, login client.Options) (*client.Client, error) {
	return loggedInBy(env, env.strangersTLS(), login)
}

func loggedInBy(env *ClusterEnv, secure *tls.Config, login client.Options) (*client.Client, error) {
	login.Endpoints = append(login.Endpoints, env.adminAddresses()...)
	if len(login.Endpoints) == 0 {
		return nil, errors.New("no broker that runs has an admin API")
	}
	login.TLS, login.Actor, login.RetryFor = secure, "scenario:"+env.RunID, 10*time.Second
	login.Cleartext = env.Given.Cleartext
	return client.New(login)
}

// strangersTLS is for somebody without the certificate by which the runner itself logs in.
func (e *ClusterEnv) strangersTLS() *tls.Config {
	if e.TLS == nil {
		return nil
	}
	out := e.TLS.Clone()
	out.Certificates = nil
	return out
}

// strangerOptions are the options of a Kafka client that has not logged in.
func strangerOptions(env *ClusterEnv) []kgo.Opt {
	at := env.bootstrap()
	at.TLS, at.SASL = env.strangersTLS(), nil
	return at.Options()
}

// rootAdmin is a client of the admin that access.close made.
func rootAdmin(env *ClusterEnv, logins []string) (*client.Client, error) {
	if len(logins) == 0 {
		return nil, errors.New("there is no login: access.close did not end")
	}
	return adminAs(env, logins[0])
}

// verdictAdmin is Admin for the runner's own verdict, which access.close must not shut out. Call done after its use.
func (e *ClusterEnv) verdictAdmin() (admin *client.Client, done func(), err error) {
	if login := e.rootLogin.Load(); login != nil {
		admin, err = adminAs(e, *login)
		return admin, func() { admin.Close() }, err
	}
	admin, err = e.Admin()
	return admin, func() {}, err
}

// withVerdictLogin does the same for a Kafka client.
func withVerdictLogin(env *ClusterEnv, at load.Bootstrap) load.Bootstrap {
	if login := env.rootLogin.Load(); login != nil {
		return load.Bootstrap{Addresses: at.Addresses, TLS: env.strangersTLS(), Token: *login, Given: env.Given}
	}
	return at
}

func accessClose(ctx context.Context, env *ClusterEnv, _ none) (accessCloseOutputs, error) {
	out := accessCloseOutputs{Users: []string{}, Logins: []string{}}
	runner, err := env.Admin()
	if err != nil {
		return out, err
	}
	// In a secure run it is on already, for the runner alone.
	if _, err := ops.SwitchAccess.Call(ctx, runner, ops.Authorization{Off: true}); err != nil {
		return out, err
	}
	if _, err := ops.DeleteUser.Call(ctx, runner, ops.UserName{Name: User}); err != nil && !client.IsReason(err, "USER_NOT_FOUND") {
		return out, err
	}
	open, err := adminAs(env, "")
	if err != nil {
		return out, err
	}
	defer open.Close()
	tooEarly := func() error {
		_, err := ops.SwitchAccess.Call(ctx, open, ops.Authorization{})
		if client.IsReason(err, "LAST_ADMIN") {
			out.TooEarly++
			return nil
		}
		if err != nil {
			return err
		}
		return errors.New("authorization was switched on by somebody who has not logged in")
	}
	if err := tooEarly(); err != nil { // there is no admin
		return out, err
	}
	for _, role := range accessRoles {
		made, err := ops.CreateUser.Call(ctx, open, ops.NewUser{Name: role, Roles: []string{role}})
		if err != nil {
			return out, fmt.Errorf("make the user %s: %w", role, err)
		}
		as, err := loggedIn(env, client.Options{User: role, Password: made.GetPassword()})
		if err != nil {
			return out, err
		}
		token, err := ops.CreateToken.Call(ctx, as, ops.NewToken{Valid: time.Hour, Note: env.RunID})
		as.Close()
		if err != nil {
			return out, fmt.Errorf("log %s in: %w", role, err)
		}
		out.Users, out.Logins = append(out.Users, role), append(out.Logins, token.GetToken())
	}
	if err := tooEarly(); err != nil { // there is one, who has not asked
		return out, err
	}
	root, err := adminAs(env, out.Logins[0])
	if err != nil {
		return out, err
	}
	defer root.Close()
	r, err := ops.SwitchAccess.Call(ctx, root, ops.Authorization{})
	if err != nil {
		return out, fmt.Errorf("switch authorization on: %w", err)
	}
	out.Enabled = r.GetEnabled()
	env.rootLogin.Store(&out.Logins[0])
	return out, nil
}

func accessOpen(ctx context.Context, env *ClusterEnv, in accessOpenInputs) (accessOpenOutputs, error) {
	root, err := rootAdmin(env, in.Logins)
	if err != nil {
		return accessOpenOutputs{}, err
	}
	defer root.Close()
	r, err := ops.SwitchAccess.Call(ctx, root, ops.Authorization{Off: true})
	if err == nil {
		env.rootLogin.Store(nil)
	}
	return accessOpenOutputs{Enabled: r.GetEnabled()}, err
}

// attempt is something that somebody may or may not do.
type attempt struct {
	what string
	may  []string // roles
	do   func(ctx context.Context, who *person) error
}

// person is somebody with both kinds of clients.
type person struct {
	admin *client.Client
	kafka []kgo.Opt
	topic string
}

func (p *person) connect(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(slices.Clip(p.kafka), options...)...)
}

// attempts are tried by everybody. Nothing that may be done changes what others try.
var attempts = []attempt{
	{"see the brokers", []string{"admin", "operator", "reader"}, func(ctx context.Context, who *person) error {
		_, err := who.admin.Brokers.ListBrokers(ctx, &adminv1.ListBrokersRequest{})
		return err
	}},
	{"see a topic", accessRoles, func(ctx context.Context, who *person) error {
		_, err := who.admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: who.topic})
		return err
	}},
	{"create a topic", []string{"admin", "operator"}, func(ctx context.Context, who *person) error {
		_, err := ops.CreateTopic.Call(ctx, who.admin, ops.CreateTopicInput{Name: "tried", DryRun: true})
		return err
	}},
	{"balance the brokers", []string{"admin", "operator"}, func(ctx context.Context, who *person) error {
		_, err := ops.Rebalance.Call(ctx, who.admin, ops.RebalanceInput{DryRun: true})
		return err
	}},
	{"make an admin", []string{"admin"}, func(ctx context.Context, who *person) error {
		_, err := ops.AlterUser.Call(ctx, who.admin, ops.UserChange{Name: "admin", Grant: []string{"admin"}})
		return err
	}},
	{"write a record", []string{"admin", "writer"}, func(ctx context.Context, who *person) error {
		c, err := who.connect(kgo.RecordDeliveryTimeout(tryTimeout))
		if err != nil {
			return err
		}
		defer c.Close()
		if err := c.Ping(ctx); err != nil { // it says at once what a record would wait for
			return err
		}
		return c.ProduceSync(ctx, &kgo.Record{Topic: who.topic, Value: []byte("tried")}).FirstErr()
	}},
	{"read records", []string{"admin", "reader"}, func(ctx context.Context, who *person) error {
		c, err := who.connect(kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		if err != nil {
			return err
		}
		defer c.Close()
		if err := c.Ping(ctx); err != nil {
			return err
		}
		// Not before the ping: a request for the topic's metadata could be the one that sees the connection closed.
		c.AddConsumeTopics(who.topic)
		for {
			fetches := c.PollFetches(ctx)
			err := fetches.Err()
			// A connection that ended is no answer: the client tries again by itself.
			if isAnswer := errors.As(err, new(*kerr.Error)); isAnswer || fetches.NumRecords() > 0 || ctx.Err() != nil {
				return err
			}
		}
	}},
	{"read the metrics", []string{"admin", "operator", "reader"}, func(ctx context.Context, who *person) error {
		r, err := who.admin.Get(ctx, "/metrics")
		if err != nil {
			return err
		}
		defer r.Body.Close()
		if r.StatusCode != http.StatusOK {
			return &client.Refusal{Reason: map[int]string{http.StatusUnauthorized: "LOGIN_REQUIRED", http.StatusForbidden: "NOT_AUTHORIZED"}[r.StatusCode], Message: r.Status}
		}
		return nil
	}},
}

// tryTimeout bounds one attempt. A client that may not log in gets no answer but a closed connection.
const tryTimeout = 15 * time.Second

func accessTry(ctx context.Context, env *ClusterEnv, in accessTryInputs) (accessTryOutputs, error) {
	out := accessTryOutputs{Wrong: []string{}, First: "none"}
	if len(in.Logins) != len(accessRoles) {
		return out, fmt.Errorf("%d logins, expected one for each of %s", len(in.Logins), strings.Join(accessRoles, ", "))
	}
	for i, role := range append(slices.Clone(accessRoles), anonymous) {
		who := &person{kafka: strangerOptions(env), topic: in.Topic}
		token := ""
		if role != anonymous {
			token = in.Logins[i]
			user, password := saslOf(token)
			who.kafka = append(who.kafka, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
		}
		var err error
		if who.admin, err = adminAs(env, token); err != nil {
			return out, err
		}
		for _, a := range attempts {
			bounded, cancel := context.WithTimeout(ctx, tryTimeout)
			err := a.do(bounded, who)
			cancel()
			if ctx.Err() != nil {
				who.admin.Close()
				return out, ctx.Err()
			}
			out.judge(role, a, err)
		}
		who.admin.Close()
	}
	if len(out.Wrong) > 0 {
		out.First = out.Wrong[0]
	}
	return out, nil
}

// judge compares what became of an attempt with what the role may do.
func (out *accessTryOutputs) judge(role string, a attempt, err error) {
	out.Attempts++
	may := slices.Contains(a.may, role)
	switch {
	case err == nil:
		out.Allowed++
	case isDenied(err, role == anonymous):
		out.Refused++
	default: // it failed for another reason, which says nothing of rights
		out.Wrong = append(out.Wrong, fmt.Sprintf("%s, %s: %v", role, a.what, err))
		return
	}
	if may != (err == nil) {
		out.Wrong = append(out.Wrong, fmt.Sprintf("%s, %s: allowed %v, expected %v (%v)", role, a.what, err == nil, may, err))
	}
}
