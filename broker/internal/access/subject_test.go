package access

import (
	"crypto/x509/pkix"
	"encoding/json"
	"math/rand/v2"
	"testing"
)

var payroll = Resource{Topic, "payroll"}

// stored opens a state in which all users may read, as an earlier release has stored it with one further rule.
func stored(t *testing.T, r Rule) *State {
	t.Helper()
	all := Rule{User(Everybody), AnyHost, payroll, Literal, Read, Allow}
	text, err := json.Marshal(wire{Enabled: true, Rules: []Rule{all, r}})
	s := New()
	if err == nil {
		err = json.Unmarshal(text, s)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestADenyForASubjectKeepsItsHolderOut draws subjects, and has crypto/x509 write them as RFC 2253 says.
func TestADenyForASubjectKeepsItsHolderOut(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 2))
	word := func() string {
		parts := []string{"a", "Doe", "ü", " ", ",", "+", `"`, `\`, ";", "<", "#", "=", ":", "CN=x", "41", "*."}
		out := ""
		for range 1 + dice.IntN(4) {
			out += parts[dice.IntN(len(parts))]
		}
		return out
	}
	for range 3000 {
		name := pkix.Name{CommonName: word()}
		if dice.IntN(2) == 0 {
			name.OrganizationalUnit, name.Organization = []string{word(), word()}, []string{word()}
		}
		if dice.IntN(2) == 0 {
			name.SerialNumber = word() // It is written before the common name.
		}
		subject, holder := User(name.String()), User(name.CommonName)
		deny := Rule{subject, AnyHost, Resource{Topic, "pay"}, Prefixed, Read, Deny}
		s := stored(t, deny)
		found, flaw := s.Holder(subject), s.FlawOf(deny).Why
		if s.Authorize(holder, "::1", Read, payroll).Allowed || found != holder || flaw != "" {
			t.Fatalf("%s: %q reads, is taken for %q, or has the flaw %q", deny, holder, found, flaw)
		}
		if !s.Authorize(User("other"), "::1", Read, payroll).Allowed {
			t.Fatalf("%s keeps another user out", deny)
		}
		s.Remove(deny)
		if !s.Authorize(holder, "::1", Read, payroll).Allowed {
			t.Fatalf("%s counts after its removal", deny)
		}
		allow := Rule{subject, AnyHost, payroll, Literal, Write, Allow}
		if s = stored(t, allow); s.Authorize(holder, "::1", Write, payroll).Allowed || !s.FlawOf(allow).IsCertain {
			t.Fatalf("%s gives a right, or is not known to give none", allow)
		}
	}
}

func TestOtherSpellingsOfASubject(t *testing.T) {
	for subject, want := range map[string]Principal{
		"cn = intern , O=y": User("intern"), `CN="Doe, Jane", O=y`: User("Doe, Jane"), `CN=J\C3\BCrg`: User("Jürg"),
		"1.2.840.113549.1.9.1=#1603614062,CN=intern": User("intern"), "CN=intern,CN=Users,DC=corp": User("intern"),
		"OU=x,O=y": Anonymous, "CN=*": Anonymous, "CN=#0c0161": Anonymous, "/CN=intern/O=y": Anonymous,
		"YWI=": User("YWI="), "oidc/CN=a": User("oidc/CN=a"),
	} {
		deny := Rule{User(subject), AnyHost, payroll, Literal, Read, Deny}
		s := stored(t, deny)
		if got := s.Holder(User(subject)); got != want || s.FlawOf(deny).IsCertain != (want == Anonymous) {
			t.Errorf("%s stands for %s, expected %s; its flaw: %+v", subject, got, want, s.FlawOf(deny))
		}
		if !s.Authorize(User("other"), "::1", Read, payroll).Allowed {
			t.Errorf("%s keeps another user out", deny)
		}
	}
}

func TestADenyForAnAddressWithAZoneCountsOnEveryPort(t *testing.T) {
	s := stored(t, Rule{User("a"), "fe80::1%eth0", payroll, Literal, Read, Deny})
	for host, want := range map[string]bool{"fe80::1%eth0": false, "fe80::1": false, "fe80::2": true} {
		if got := s.Authorize(User("a"), host, Read, payroll).Allowed; got != want {
			t.Errorf("from %s: allowed %v", host, got)
		}
	}
}

func TestExplainKnowsTheRightsToTheCluster(t *testing.T) {
	s := stored(t, Rule{User("a"), AnyHost, ClusterResource, Literal, All, Allow})
	s.Add(Rule{User("a"), AnyHost, payroll, Literal, All, Deny})
	for _, one := range []struct {
		action Action
		topic  string
		want   bool
	}{{Create, "payroll", true}, {Delete, "payroll", false}, {Delete, "other", true}, {Write, "other", false}} {
		if got := s.Explain(User("a"), AnyHost, one.action, Resource{Topic, one.topic}); got.Allowed != one.want {
			t.Errorf("%+v: got %+v", one, got)
		}
	}
}

func TestADenyForASubjectLocksNoAdminOut(t *testing.T) {
	anna := User("anna")
	for _, on := range []Resource{ClusterResource, AccessPart} {
		for _, denied := range []Principal{User("CN=anna,O=Partner"), anna} {
			for _, roles := range [][]string{nil, {AdminRole}} {
				s := stored(t, Rule{denied, AnyHost, on, Literal, All, Deny})
				s.Add(Rule{User(Everybody), AnyHost, ClusterResource, Literal, All, Allow})
				s.Users[anna.Name] = &Account{Name: anna.Name, Roles: roles}
				isSpared := denied != anna && roles != nil
				if got := s.Judge(anna, AnyHost, Alter, AccessPart).Allowed; got != isSpared {
					t.Errorf("with the roles %v and a deny for %v on %v, anna manages access: %v", roles, denied, on, got)
				}
			}
		}
	}
}
