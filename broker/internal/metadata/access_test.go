package metadata

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// accessImage is a formed cluster, and what proposes commands to it.
func accessImage(t *testing.T) (get func() *Image, propose func(Command) error) {
	t.Helper()
	s := &story{t: t, image: Empty()}
	propose = func(c Command) error {
		t.Helper()
		d, err := Decide(s.image, c, s.env())
		if err != nil {
			return err
		}
		if len(d.Records) > 0 {
			s.propose(c)
		}
		return nil
	}
	if err := propose(&FormCluster{Cluster: "c"}); err != nil {
		t.Fatal(err)
	}
	return func() *Image { return s.image }, propose
}

func password(t *testing.T) map[access.Mechanism]access.Scram {
	t.Helper()
	scram, err := access.ScramOfPassword(access.ScramSHA256, "secret", []byte("12345678"), 4096)
	if err != nil {
		t.Fatal(err)
	}
	return map[access.Mechanism]access.Scram{access.ScramSHA256: scram}
}

// TestNobodyLocksHimselfOut walks through every way to lose the last admin.
func TestNobodyLocksHimselfOut(t *testing.T) {
	image, propose := accessImage(t)
	steps := func(want refusal.Reason, commands ...Command) {
		t.Helper()
		for _, c := range commands {
			before := image()
			err := propose(c)
			if want == "" && err != nil || want != "" && (!refusal.Is(err, want) || image() != before) {
				t.Fatalf("%T %+v: got %v, expected %q", c, c, err, want)
			}
			if im := image(); im.Access.Enabled && len(im.Access.Admins()) == 0 {
				t.Fatalf("%T %+v left no admin", c, c)
			}
		}
	}
	deny := access.Rule{Principal: access.User("*"), Host: "10.0.0.1", Resource: access.AccessPart, Pattern: access.Literal, Action: access.All, Effect: access.Deny}
	steps(refusal.LastAdmin, &SwitchAccess{Enabled: true, By: "User:ANONYMOUS"})
	steps("", &ChangeUser{Name: "anna", Grant: []string{access.AdminRole}})
	steps(refusal.LastAdmin, &SwitchAccess{Enabled: true, By: "User:anna"}) // has no password
	steps("", &ChangeUser{Name: "anna", Set: password(t)}, &ChangeUser{Name: "bob", Set: password(t)})
	steps(refusal.LastAdmin, &SwitchAccess{Enabled: true, By: "User:ANONYMOUS"}, &SwitchAccess{Enabled: true, By: "User:bob"})
	steps("", &SwitchAccess{Enabled: true, By: "User:anna"})
	steps(refusal.LastAdmin, &RemoveUser{Name: "anna"}, &ChangeUser{Name: "anna", Revoke: []string{access.AdminRole}},
		&ChangeUser{Name: "anna", Delete: []access.Mechanism{access.ScramSHA256}}, &ChangeRules{Add: []access.Rule{deny}})
	steps("", &ChangeUser{Name: "bob", Grant: []string{access.AdminRole}}, &RemoveUser{Name: "anna"})
	steps(refusal.LastAdmin, &RemoveUser{Name: "bob"})
	steps("", &SwitchAccess{}, &RemoveUser{Name: "bob"})
}

func TestARemovedUserLeavesNothing(t *testing.T) {
	image, propose := accessImage(t)
	rule := access.Rule{Principal: access.User("anna"), Host: access.AnyHost, Resource: access.Resource{Type: access.Topic, Name: "orders"}, Pattern: access.Literal, Action: access.Read, Effect: access.Allow}
	other := rule
	other.Principal = access.User("bob")
	for _, c := range []Command{
		&ChangeUser{Name: "anna", Set: password(t), Grant: []string{access.ReaderRole}}, &ChangeRules{Add: []access.Rule{rule, other}},
		&CreateToken{Token: access.Token{ID: "t", User: "anna", Hash: []byte{1}, ExpiresAt: time.Unix(1_700_010_000, 0)}},
	} {
		if err := propose(c); err != nil {
			t.Fatal(err)
		}
	}
	kept := image().Access
	if err := propose(&CreateNamespace{Name: "shop"}); err != nil {
		t.Fatal(err)
	}
	if image().Access != kept {
		t.Error("a change of something else made a new state of access")
	}
	if err := propose(&RemoveUser{Name: "anna"}); err != nil {
		t.Fatal(err)
	}
	if s := image().Access; len(s.Users)+len(s.Tokens) != 0 || s.Has(rule) || !s.Has(other) || !kept.Has(rule) {
		t.Errorf("left: %v %v %v", s.Users, s.Tokens, s.Rules(access.Everything))
	}
	raw, err := image().Encode()
	if err != nil {
		t.Fatal(err)
	}
	if back, err := DecodeImage(raw); err != nil || !back.Access.Has(other) {
		t.Errorf("after a snapshot: %v", err)
	}
}

func TestAccessRefusesWhatCannotBe(t *testing.T) {
	_, propose := accessImage(t)
	if err := propose(&ChangeUser{Name: "anna", Set: password(t)}); err != nil {
		t.Fatal(err)
	}
	now := time.Unix(1_700_000_000, 0)
	for _, c := range []struct {
		command Command
		want    refusal.Reason
	}{
		{&ChangeUser{Name: "anna", New: true}, refusal.UserExists},
		{&ChangeUser{Name: "bob", Existing: true}, refusal.UserNotFound},
		{&ChangeUser{Name: "bob", Grant: []string{"admn"}}, refusal.RoleNotFound},
		{&ChangeUser{Name: "anna", Delete: []access.Mechanism{access.ScramSHA512}}, refusal.UserNotFound},
		{&ChangeUser{Name: "bob", Set: map[access.Mechanism]access.Scram{access.ScramSHA256: {}}}, refusal.InvalidArgument},
		{&ChangeUser{Name: "*"}, refusal.InvalidName}, {&ChangeUser{Name: "ANONYMOUS"}, refusal.InvalidName},
		{&ChangeUser{Name: ""}, refusal.InvalidArgument}, {&ChangeUser{Name: strings.Repeat("a", 300)}, refusal.InvalidArgument},
		{&RemoveUser{Name: "bob"}, refusal.UserNotFound},
		{&ChangeRules{Add: []access.Rule{{}}}, refusal.InvalidArgument},
		{&CreateToken{Token: access.Token{ID: "t", User: "bob", Hash: []byte{1}, ExpiresAt: now.Add(time.Hour)}}, refusal.UserNotFound},
		{&CreateToken{Token: access.Token{ID: "t", User: "anna", Hash: []byte{1}, ExpiresAt: now.Add(-time.Hour)}}, refusal.InvalidArgument},
		{&CreateToken{Token: access.Token{ID: "t", User: "anna", Hash: []byte{1}, ExpiresAt: now.Add(9000 * time.Hour)}}, refusal.InvalidArgument},
		{&RevokeToken{ID: "t"}, refusal.TokenNotFound},
		{&ChangeQuotas{Changes: []access.QuotaChange{{}}}, refusal.InvalidArgument},
	} {
		if err := propose(c.command); !refusal.Is(err, c.want) {
			t.Errorf("%T %+v: got %v, expected %s", c.command, c.command, err, c.want)
		}
	}
}

// Every user may make tokens. One who filled the table would keep the admins from logging in.
func TestOneUserDoesNotFillTheTableOfTokens(t *testing.T) {
	now := time.Unix(1e9, 0)
	im := formed(t, Level2, NewNode{ID: 1, Levels: Supported})
	im = after(t, after(t, im, &ChangeUser{Name: "anna"}, now), &ChangeUser{Name: "bob"}, now)
	create := func(user, note string) *CreateToken {
		end := now.Add(time.Hour)
		return &CreateToken{Token: access.Token{ID: "new", User: user, Hash: []byte{1}, ExpiresAt: end, Note: note}}
	}
	_, err := Decide(im, create("bob", strings.Repeat("x", 1000)), Env{Now: now})
	if !refusal.Is(err, refusal.InvalidArgument) {
		t.Errorf("a long note: %v", err)
	}
	for i := range 1000 {
		id := strconv.Itoa(i)
		im.Access.Tokens[id] = &access.Token{ID: id, User: "bob", ExpiresAt: now.Add(time.Minute)}
	}
	if _, err := Decide(im, create("bob", ""), Env{Now: now}); !refusal.Is(err, refusal.TooManyRows) {
		t.Errorf("one more token: %v", err)
	}
	after(t, im, create("anna", ""), now)
	if n := len(after(t, im, create("bob", ""), now.Add(time.Minute)).Access.Tokens); n != 1 {
		t.Errorf("there are %d tokens, expected that the expired ones made room", n)
	}
}

// The subject of a Kubernetes service account can hold a role, but no password.
func TestUserWithAColonHasNoPassword(t *testing.T) {
	const name = "oidc/system:serviceaccount:shop:billing"
	_, propose := accessImage(t)
	grant := &ChangeUser{Name: name, Grant: []string{access.ReaderRole}}
	if err := propose(grant); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*ChangeUser{{Name: name, Set: password(t)}, {Name: "Role:reader"}, {Name: "user:anna"}} {
		if err := propose(c); !refusal.Is(err, refusal.InvalidName) {
			t.Errorf("%s: got %v, expected it to be refused", c.Name, err)
		}
	}
}
