package metadata

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// TestAReplacedPasswordLeavesNothingBehind sets and deletes credentials at random, for one mechanism or both. Before each
// change the user has logged in and has a token. Whatever is replaced or deleted, both end; else both go on.
func TestAReplacedPasswordLeavesNothingBehind(t *testing.T) {
	now := time.Unix(1e9, 0).UTC()
	random := rand.New(rand.NewPCG(1, 2))
	im := after(t, Empty(), &FormCluster{Cluster: "c"}, now)
	im = after(t, im, &ChangeUser{Name: "anna", Grant: []string{access.ReaderRole}}, now)
	passwords := map[access.Mechanism]string{}
	for step := range 60 {
		token := access.Token{ID: fmt.Sprint(step), User: "anna", Hash: []byte{1}, ExpiresAt: now.Add(time.Hour)}
		_, login, _ := im.Access.ProofOf("anna")
		im = after(t, im, &CreateToken{Token: token, By: login}, now)

		change := &ChangeUser{Name: "anna", Set: map[access.Mechanism]access.Scram{}}
		before, fresh := maps.Clone(passwords), fmt.Sprint("password ", step)
		replaces := false
		for _, m := range access.Mechanisms {
			switch draw := random.IntN(4); {
			case draw == 0 && before[m] != "":
				change.Delete = append(change.Delete, m)
				delete(passwords, m)
			case draw == 1:
				scram, err := access.ScramOfPassword(m, fresh, []byte("12345678"), access.Iterations)
				if err != nil {
					t.Fatal(err)
				}
				change.Set[m] = scram
				replaces = replaces || before[m] != ""
			}
		}
		if replaces {
			clear(passwords)
		}
		for m := range change.Set {
			passwords[m] = fresh
		}
		im = after(t, im, change, now)

		for _, password := range []string{before[access.ScramSHA256], before[access.ScramSHA512], fresh} {
			want := password != "" && password == cmp.Or(passwords[access.ScramSHA256], passwords[access.ScramSHA512])
			if _, err := im.Access.Login("anna", password, now); (err == nil) != want {
				t.Fatalf("step %d: %q gives %v, the passwords are %v", step, password, err, passwords)
			}
		}
		withdraws := replaces || len(change.Delete) > 0
		if isRevoked := im.Access.Tokens[token.ID] == nil; isRevoked != withdraws {
			t.Fatalf("step %d: the token is revoked: %v, after %+v", step, isRevoked, change)
		}
		// These requests were admitted before the change, and are decided after it.
		token.ID = "late"
		for _, late := range []Command{&CreateToken{Token: token, By: login}, &ChangeUser{Name: "anna", By: login}} {
			if _, err := Decide(im, late, Env{Now: now}); refusal.Is(err, refusal.LoginFailed) != withdraws {
				t.Fatalf("step %d: %T gives %v, after %+v", step, late, err, change)
			}
		}
	}
}

// A certificate or an OIDC token may have the name, and an ACL for all users may allow it something.
func TestDeletingAUserGivesItsNameNoRight(t *testing.T) {
	now := time.Unix(1e9, 0).UTC()
	allow := access.Rule{
		Principal: access.User(access.Everybody), Host: access.AnyHost, Pattern: access.Literal,
		Resource: access.Resource{Type: access.Topic, Name: "orders"}, Action: access.Read, Effect: access.Allow,
	}
	deny := allow
	deny.Principal, deny.Effect = access.User("anna"), access.Deny
	im := Empty()
	for _, c := range []Command{
		&FormCluster{Cluster: "c"}, &ChangeUser{Name: "anna"}, &ChangeRules{Add: []access.Rule{allow, deny}},
		&RemoveUser{Name: "anna"},
	} {
		im = after(t, im, c, now)
	}
	if im.Access.Judge(deny.Principal, access.AnyHost, deny.Action, deny.Resource).Allowed {
		t.Error("the deleted user's name may read")
	}
}
