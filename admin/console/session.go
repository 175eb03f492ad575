package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// sessionValid is how long somebody stays logged in.
const sessionValid = 12 * time.Hour

// loginMax bounds the body of a login.
const loginMax = 4 << 10

// options are those of a client of the admin API that may what the caller of r may.
func (o Options) client(r *http.Request) client.Options {
	out := client.Options{Endpoints: []string{o.Admin}, Actor: actor, Token: tokenOf(r), OnBehalf: true}
	out.Cleartext = r.TLS == nil // The address of the page says http://.
	if o.TLS != nil {
		out.TLS = o.TLS()
	}
	return out
}

// tokenOf is the login of whoever calls: of the page by its cookie, of a program by its header.
func tokenOf(r *http.Request) string {
	if token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); ok {
		return token
	}
	if cookie, err := r.Cookie(adminv1.SessionCookie); err == nil {
		return cookie.Value
	}
	return ""
}

// records are the options of a Kafka client that may what the caller of r may.
//
// Kafka's port takes this machine for the caller's. So whether the caller may read or write the topic from anywhere is asked first: a rule for
// the address of this machine must not serve whoever opens the page.
func (o Options) records(r *http.Request, action, topic string) ([]kgo.Opt, error) {
	as := o.client(r)
	admin, err := client.New(as)
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	who, err := admin.Access.GetAccess(r.Context(), &adminv1.GetAccessRequest{})
	if err != nil {
		return nil, err
	}
	login := kafkalogin.Login{Brokers: []string{o.Kafka}, TLS: as.TLS}
	login.SASL, _ = as.ForKafka(who).KafkaSASL()
	out := login.Options(kgo.ClientID("ister-console"))
	if !who.GetEnabled() {
		return out, nil
	}
	may, err := ops.Explain.Call(r.Context(), admin, ops.AboutTopic(who, action, topic))
	if err != nil {
		return nil, err
	}
	if !may.GetAllowed() || login.SASL == nil {
		return nil, &client.Refusal{
			Kind: adminv1.Refusal_DENIED, Reason: "NOT_AUTHORIZED", Subject: topic, Message: fmt.Sprintf("%s may not %s topic %s from everywhere", who.GetPrincipal(), action, topic),
			Advice: "use a Kafka client, or ask an admin for the right",
		}
	}
	return out, nil
}

// login answers POST /ui/login: it makes a token and leaves it in a cookie that no script can read, and that
// browsers send from this page only.
func (o Options) login(w http.ResponseWriter, r *http.Request) {
	var given struct{ User, Password string }
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, loginMax)).Decode(&given); err != nil || given.User == "" {
		writeError(w, http.StatusBadRequest, errors.New("a user and a password are expected"))
		return
	}
	as := o.client(r)
	as.Token, as.User, as.Password = "", names.User(given.User), given.Password
	admin, err := client.New(as)
	if err != nil {
		writeError(w, http.StatusInternalServerError, err)
		return
	}
	defer admin.Close()
	made, err := ops.CreateToken.Call(r.Context(), admin, ops.NewToken{Valid: sessionValid, Note: "console"})
	if err != nil {
		writeError(w, http.StatusForbidden, err)
		return
	}
	http.SetCookie(w, o.cookie(r, made.GetToken(), sessionValid))
	writeJSON(w, map[string]string{"user": given.User})
}

// changePassword answers POST /ui/password. The cluster lets users change their own password only when they show the
// present one, for which the session's token is not enough. The change ends the session.
func (o Options) changePassword(w http.ResponseWriter, r *http.Request) {
	var given struct{ User, Password, Next string }
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, loginMax)).Decode(&given)
	if err != nil || given.User == "" || given.Next == "" {
		writeError(w, http.StatusBadRequest, errors.New("a user, the present password and the next one are expected"))
		return
	}
	as := o.client(r)
	as.Token, as.User, as.Password = "", names.User(given.User), given.Password
	respond(w, r, as, func(ctx context.Context, admin *client.Client) (any, error) {
		_, err := ops.AlterUser.Call(ctx, admin, ops.UserChange{Name: given.User, Password: given.Next})
		if err == nil {
			http.SetCookie(w, o.cookie(r, "", -time.Second))
		}
		return struct{}{}, err
	})
}

func (o Options) cookie(r *http.Request, token string, valid time.Duration) *http.Cookie {
	return &http.Cookie{
		Name: adminv1.SessionCookie, Value: token, Path: "/", MaxAge: int(valid / time.Second), HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteStrictMode,
	}
}

// logout answers POST /ui/logout.
func (o Options) logout(w http.ResponseWriter, r *http.Request) {
	if as := o.client(r); as.Token != "" && !userinput.IsJWT(as.Token) {
		if admin, err := client.New(as); err == nil {
			defer admin.Close()
			id := strings.Split(as.Token, "-")
			// One that has ended already is as good.
			_, _ = ops.RevokeToken.Call(r.Context(), admin, ops.TokenID{ID: id[max(len(id)-2, 0)]})
		}
	}
	http.SetCookie(w, o.cookie(r, "", -time.Second))
	writeJSON(w, map[string]string{})
}
