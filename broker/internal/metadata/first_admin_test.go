package metadata

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// TestOnlyAClusterFormedWithTLSIsClosedByItsFirstAdmin crosses each origin of a cluster with each way to make an admin.
// The last command of a way makes the admin.
func TestOnlyAClusterFormedWithTLSIsClosedByItsFirstAdmin(t *testing.T) {
	now := time.Unix(1e9, 0).UTC()
	required := &Security{Mode: SecurityRequired, Authorities: [][]byte{[]byte("ca")}}
	plain := after(t, Empty(), &FormCluster{Cluster: "c"}, now)
	secure := after(t, Empty(), &FormCluster{Cluster: "c", Security: required}, now)
	apply := func(im *Image, r Record) *Image {
		im, _ = im.Apply(Batch{Base: im.Revision, Records: []Record{r}})
		return im
	}
	earlierAdmin := &UserChanged{User: &access.Account{Name: "old", Roles: []string{access.AdminRole}}}
	origins := map[string]struct {
		image  *Image
		closes bool
	}{
		"formed with TLS":              {secure, true},
		"and its CA rotated":           {apply(secure, &SecurityChanged{Security: required.Rotated([]byte("new"))}), true},
		"plain":                        {plain, false},
		"secured later":                {after(t, plain, &SetSecurity{After: required}, now), false},
		"formed by an earlier release": {apply(plain, &SecurityChanged{Security: required}), false},
		"with an earlier one's admin":  {apply(secure, earlierAdmin), false},
	}
	allow := func(p access.Principal) *ChangeRules {
		return &ChangeRules{Add: []access.Rule{{
			Principal: p, Host: access.AnyHost, Resource: access.ClusterResource,
			Pattern: access.Literal, Action: access.Alter, Effect: access.Allow,
		}}}
	}
	admin := []string{access.AdminRole}
	anna := &ChangeUser{Name: "anna", Set: password(t)}
	ways := map[string][]Command{
		"a role and a password":   {&ChangeUser{Name: "anna", Set: password(t), Grant: admin}},
		"a role alone":            {&ChangeUser{Name: "oidc/anna", Grant: admin}},
		"a role that is granted":  {anna, &ChangeUser{Name: "anna", Grant: admin}},
		"a role of one's own":     {allow(access.Role("boss")), &ChangeUser{Name: "anna", Grant: []string{"boss"}}},
		"an ACL for a user":       {anna, allow(access.User("anna"))},
		"an ACL for no account":   {allow(access.User("anna"))},
		"an ACL for all":          {allow(access.User(access.Everybody)), anna},
		"after a user who is not": {&ChangeUser{Name: "ben", Grant: []string{access.OperatorRole}}, allow(access.User("x"))},
	}
	for originName, origin := range origins {
		for wayName, commands := range ways {
			im := origin.image
			for i, c := range commands {
				im = after(t, im, c, now)
				if want := origin.closes && i == len(commands)-1; im.Access.Enabled != want {
					t.Errorf("%s, %s: authorization is %v after command %d", originName, wayName, !want, i)
				}
			}
			if !origin.closes {
				continue
			}
			// The manual's `access enable` still succeeds, and `access disable` lasts.
			im = after(t, im, &ChangeUser{Name: "app", Set: password(t)}, now)
			im = after(t, im, &SwitchAccess{Enabled: true, By: "User:anna"}, now)
			im = after(t, im, &SwitchAccess{}, now)
			im = after(t, im, &ChangeUser{Name: "second", Set: password(t), Grant: admin}, now)
			if im.Access.Enabled || len(im.Access.Tokens) > 0 {
				t.Errorf("%s, %s: after `access disable`: %v, tokens %v", originName, wayName, im.Access.Enabled, im.Access.Tokens)
			}
		}
	}

	for _, c := range []Command{&RevokeToken{ID: access.BootstrapTokenID}, &RemoveUser{}} {
		if _, err := Decide(secure, c, Env{Now: now}); err == nil {
			t.Errorf("%T removes the bootstrap token", c)
		}
	}
	closed := after(t, secure, &ChangeUser{Name: "anna", Grant: admin}, now)
	if _, err := Decide(closed, &RemoveUser{Name: "anna"}, Env{Now: now}); !refusal.Is(err, refusal.LastAdmin) {
		t.Errorf("the only admin, who has no password, is removed: %v", err)
	}
}
