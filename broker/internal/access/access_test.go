package access

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

func parse(t testing.TB, effect Effect, principal, action, resource string) Rule {
	t.Helper()
	p, err := ParsePrincipal(principal)
	if err != nil {
		t.Fatal(err)
	}
	r, pattern, err := ParseResource(resource)
	if err != nil {
		t.Fatal(err)
	}
	a, err := ParseAction(action, r.Type)
	if err != nil {
		t.Fatal(err)
	}
	return Rule{p, AnyHost, r, pattern, a, effect}
}

func TestDecisions(t *testing.T) {
	s := New()
	s.Enabled = true
	for name, roles := range map[string][]string{
		"root": {AdminRole}, "olga": {OperatorRole}, "rita": {ReaderRole}, "will": {WriterRole}, "paul": {"payments"}, "mute": {AdminRole},
	} {
		s.Users[name] = &Account{Name: name, Roles: roles}
	}
	s.Add(parse(t, Allow, "anna", "read", "topic:orders"))
	s.Add(parse(t, Allow, "Role:payments", "write", "topic:pay-*"))
	s.Add(parse(t, Deny, "paul", "write", "topic:pay-roll"))
	s.Add(parse(t, Deny, "mute", "all", "topic:*"))
	s.Add(parse(t, Allow, "User:*", "read", "topic:public"))
	s.Add(parse(t, Allow, "ANONYMOUS", "read", "topic:closed"))
	s.Add(parse(t, Deny, "User:*", "read", "topic:closed"))
	s.Add(parse(t, Allow, "chris", "alter", "cluster"))
	s.Add(parse(t, Allow, "tom", "w", "cluster.node"))
	here := parse(t, Allow, "ivan", "read", "topic:orders")
	here.Host = "10.0.0.7"
	s.Add(here)
	for _, c := range []struct {
		who, host, action, resource string
		allowed                     bool
		by                          string // part of the deciding rule
	}{
		{"anna", "10.0.0.1", "read", "topic:orders", true, "allow User:anna read topic:orders"},
		{"anna", "10.0.0.1", "describe", "topic:orders", true, "read"}, // who may read may see
		{"anna", "10.0.0.1", "write", "topic:orders", false, ""},
		{"anna", "10.0.0.1", "read", "topic:orders2", false, ""},
		{"anna", "10.0.0.1", "read", "group:orders", false, ""},
		{"ANONYMOUS", "10.0.0.1", "read", "topic:orders", false, ""},
		{"anna", "10.0.0.1", "read", "topic:public", true, "User:*"},
		{"ANONYMOUS", "10.0.0.1", "read", "topic:public", false, ""}, // a stranger is not one of all users
		{"ANONYMOUS", "10.0.0.1", "read", "topic:closed", false, "deny User:*"},
		{"paul", "10.0.0.1", "write", "topic:pay-out", true, "Role:payments write topic:pay-*"},
		{"paul", "10.0.0.1", "write", "topic:pay-roll", false, "deny User:paul"},
		{"paul", "10.0.0.1", "describe", "topic:pay-roll", true, "Role:payments"}, // only what is denied is denied
		{"paul", "10.0.0.1", "write", "topic:pay", false, ""},
		{"mute", "10.0.0.1", "describe", "topic:orders", false, "deny User:mute all topic:*"},
		{"mute", "10.0.0.1", "alter", "cluster.access", true, "Role:admin"},
		{"chris", "10.0.0.1", "alter", "cluster.access", true, "alter cluster"},
		{"chris", "10.0.0.1", "describe", "cluster", true, "alter cluster"},
		{"tom", "10.0.0.1", "alter", "cluster.node", true, "cluster.node"},
		{"tom", "10.0.0.1", "r", "cluster.node", true, "cluster.node"},
		{"tom", "10.0.0.1", "alter", "cluster.access", false, ""},
		{"tom", "10.0.0.1", "alter", "cluster", false, ""},
		{"ivan", "10.0.0.7", "read", "topic:orders", true, "from 10.0.0.7"},
		{"ivan", "10.0.0.8", "read", "topic:orders", false, ""},
		{"root", "::1", "all", "transactional-id:x", true, "Role:admin"},
		{"olga", "10.0.0.1", "alter", "cluster.placement", true, "Role:operator"},
		{"olga", "10.0.0.1", "alter", "cluster.access", false, ""},
		{"olga", "10.0.0.1", "alter", "cluster", false, ""},
		{"olga", "10.0.0.1", "read", "topic:orders", false, ""},
		{"olga", "10.0.0.1", "delete", "topic:orders", true, "Role:operator"},
		{"rita", "10.0.0.1", "read", "topic:orders", true, "Role:reader"},
		{"rita", "10.0.0.1", "read", "group:any", true, "Role:reader"},
		{"rita", "10.0.0.1", "alter", "cluster.node", false, ""},
		{"rita", "10.0.0.1", "describe", "cluster.access", false, ""},
		{"will", "10.0.0.1", "write", "topic:orders", true, "Role:writer"},
		{"will", "10.0.0.1", "read", "topic:orders", false, ""},
	} {
		want := parse(t, Allow, c.who, c.action, c.resource)
		d := s.Authorize(want.Principal, c.host, want.Action, want.Resource)
		by := ""
		if d.Rule != nil {
			by = d.Rule.String()
		}
		if d.Allowed != c.allowed || !strings.Contains(by, c.by) || (by == "") != (c.by == "") {
			t.Errorf("%s %s %s from %s: %v by %q, expected %v by %q", c.who, c.action, c.resource, c.host, d.Allowed, by, c.allowed, c.by)
		}
	}
	if admins := s.Admins(); len(admins) != 0 {
		t.Errorf("admins without a password: %v", admins)
	}
	for who, want := range map[string]bool{"paul": true, "anna": false, "will": true, "mute": false, "ANONYMOUS": false} {
		if d := s.AuthorizeAny(User(who), "10.0.0.1", Write, Topic); d.Allowed != want {
			t.Errorf("%s may write to any topic: %v, expected %v", who, d.Allowed, want)
		}
	}
}

// TestNobodyHasRightsThatNoRuleGives also for a state without any rule of its own.
func TestNobodyHasRightsThatNoRuleGives(t *testing.T) {
	s := New()
	if d := s.Authorize(Anonymous, "127.0.0.1", Alter, AccessPart); !d.Allowed || d.Rule != nil {
		t.Errorf("switched off: %+v", d)
	}
	s.Enabled = true
	for typ := Topic; typ <= UserType; typ++ {
		for a := All; a <= TwoPhaseCommit; a++ {
			for _, p := range []Principal{Anonymous, User("admin"), User("root"), {TypeRole, "nobody"}, {"Node", "1"}, {}} {
				if d := s.Authorize(p, "127.0.0.1", a, Resource{typ, "x"}); d.Allowed {
					t.Errorf("%s may %s %s", p, a, typ)
				}
			}
		}
	}
}

// naive decides by going through every rule.
func naive(s *State, p Principal, host string, a Action, r Resource) bool {
	all := s.Rules(Everything)
	for _, b := range BuiltInRoles {
		all = append(all, b.Rules...)
	}
	allowed := false
	for _, rule := range all {
		mine := rule.Principal == p || rule.Principal == Principal{p.Type, Everybody}
		if u := s.Users[p.Name]; u != nil && rule.Principal.Type == TypeRole {
			for _, role := range u.Roles {
				mine = mine || role == rule.Principal.Name
			}
		}
		named := rule.Resource.Type == r.Type && (rule.Resource == r || rule.Resource.Name == Everybody || rule.Pattern == Prefixed && strings.HasPrefix(r.Name, rule.Resource.Name))
		if rule.Pattern == Prefixed {
			named = rule.Resource.Type == r.Type && strings.HasPrefix(r.Name, rule.Resource.Name)
		}
		if !mine || !named || !rule.covers(a) || rule.Host != AnyHost && rule.Host != host {
			continue
		}
		if rule.Effect == Deny {
			return false
		}
		allowed = true
	}
	return allowed
}

// TestAgainstReference adds and removes random rules, and asks for random things.
func TestAgainstReference(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 7))
	names := []string{"a", "ab", "abc", "b", "*"}
	pick := func() Rule {
		r := Rule{
			Principal: []Principal{User("u"), User("v"), User("*"), Role("r"), Role(ReaderRole)}[random.IntN(5)],
			Host:      []string{AnyHost, "10.0.0.1"}[random.IntN(2)],
			Resource:  Resource{Topic + ResourceType(random.IntN(2)), names[random.IntN(len(names))]},
			Pattern:   Literal + Pattern(random.IntN(2)), Action: All + Action(random.IntN(8)), Effect: Deny + Effect(random.IntN(2)),
		}
		return r
	}
	s := New()
	s.Enabled = true
	s.Users["u"] = &Account{Name: "u", Roles: []string{"r"}}
	s.Users["v"] = &Account{Name: "v", Roles: []string{"r", ReaderRole}}
	allowed := 0
	for round := range 4000 {
		before, was := s, s.Rules(Everything)
		if round%50 == 0 {
			s = s.Clone()
		}
		if random.IntN(2) == 0 && len(was) > 0 || len(was) > 12 {
			s.Remove(was[random.IntN(len(was))])
		} else {
			s.Add(pick())
		}
		if before != s && !reflect.DeepEqual(before.Rules(Everything), was) {
			t.Fatal("a change reached the state that it was cloned from")
		}
		ask := pick()
		host := []string{"10.0.0.1", "10.0.0.2"}[random.IntN(2)]
		got := s.Authorize(ask.Principal, host, ask.Action, ask.Resource).Allowed
		if want := naive(s, ask.Principal, host, ask.Action, ask.Resource); got != want {
			t.Fatalf("%s from %s: %v, expected %v with %v", ask, host, got, want, s.Rules(Everything))
		}
		if got {
			allowed++
		}
	}
	if allowed < 400 || allowed > 3600 {
		t.Errorf("%d of 4000 were allowed: the test does not tell much", allowed)
	}
}

func TestAuthorizeAllocatesNothing(t *testing.T) {
	s := New()
	s.Enabled = true
	s.Users["anna"] = &Account{Name: "anna", Roles: []string{"a", "b"}}
	s.Add(parse(t, Allow, "Role:b", "read", "topic:ord*"))
	if n := testing.AllocsPerRun(100, func() {
		if !s.Authorize(User("anna"), "10.0.0.1", Read, Resource{Topic, "orders"}).Allowed {
			t.Fatal("not allowed")
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestStateIsTheSameAfterJSON(t *testing.T) {
	s := New()
	s.Enabled = true
	scram, err := ScramOfPassword(ScramSHA256, "secret", []byte("12345678"), iterationsMin)
	if err != nil {
		t.Fatal(err)
	}
	s.Users["anna"] = &Account{Name: "anna", Roles: []string{AdminRole}, Scram: map[Mechanism]Scram{ScramSHA256: scram}, CreatedAt: time.Unix(1, 0).UTC()}
	s.Tokens["t"] = &Token{ID: "t", User: "anna", Hash: HashSecret("x"), ExpiresAt: time.Unix(9, 0).UTC()}
	s.Quotas[Entity{User: DefaultName, Client: Named("*")}] = map[string]float64{ProducerByteRate: 10}
	s.Add(parse(t, Deny, "anna", "read", "topic:ord*"))
	raw, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	back := New()
	if err := json.Unmarshal(raw, back); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(s, back) {
		t.Errorf("got %+v, expected %+v", back, s)
	}
	for _, broken := range []string{`{"rules":[{}]}`, `{"users":{"a":null}}`, `{"tokens":{"a":null}}`, `{"rules":[{"principal":"User:a","type":"topic","name":"","action":"read","effect":"allow"}]}`} {
		if json.Unmarshal([]byte(broken), New()) == nil {
			t.Errorf("%s was read", broken)
		}
	}
}

func TestLogins(t *testing.T) {
	s := New()
	now := time.Unix(1000, 0)
	for _, m := range Mechanisms {
		scram, err := ScramOfPassword(m, "secret", []byte("12345678"), iterationsMin)
		if err != nil {
			t.Fatal(err)
		}
		s.Users[string(m)] = &Account{Scram: map[Mechanism]Scram{m: scram}}
		if !s.acceptsPassword(string(m), "secret") || s.acceptsPassword(string(m), "Secret") || s.acceptsPassword("nobody", "secret") {
			t.Errorf("%s: a password is taken for another", m)
		}
	}
	if _, err := s.Login(string(ScramSHA256), "Secret", now); !refusal.Is(err, refusal.LoginFailed) {
		t.Errorf("a wrong password: %v", err)
	}
	s.Users["anna"] = &Account{Name: "anna"}
	s.Tokens["t"] = &Token{ID: "t", User: "anna", Hash: HashSecret("right"), ExpiresAt: now}
	s.Tokens["gone"] = &Token{ID: "gone", User: "removed", Hash: HashSecret("right"), ExpiresAt: now}
	for _, c := range []struct {
		text string
		at   time.Time
		want refusal.Reason
	}{
		{TokenText("t", "right"), now.Add(-1), ""},
		{TokenText("t", "right"), now, refusal.TokenExpired},
		{TokenText("t", "wrong"), now, refusal.LoginFailed}, // says nothing of a token to who lacks its secret
		{TokenText("u", "right"), now, refusal.LoginFailed},
		{TokenText("gone", "right"), now.Add(-1), refusal.LoginFailed},
		{"t-right", now.Add(-1), refusal.LoginFailed},
		{"", now.Add(-1), refusal.LoginFailed},
	} {
		p, _, err := s.ByToken(c.text, c.at)
		if _, other := s.Login("anna", c.text, c.at); (other == nil) != (err == nil) {
			t.Errorf("%q: %v as a token, %v as a password", c.text, err, other)
		}
		if _, err := s.Login("bob", c.text, c.at); !refusal.Is(err, refusal.LoginFailed) && !refusal.Is(err, refusal.TokenExpired) {
			t.Errorf("%q is good for another user", c.text)
		}
		if c.want == "" && (err != nil || p != User("anna")) || c.want != "" && !refusal.Is(err, c.want) {
			t.Errorf("%q: %v %v, expected %s", c.text, p, err, c.want)
		}
	}
}

// TestScramIsTheStandards compares with the example of RFC 7677.
func TestScramIsTheStandards(t *testing.T) {
	salt := []byte{0x5b, 0x6d, 0x99, 0x68, 0x9d, 0x12, 0x35, 0x8e, 0xec, 0xa0, 0x4b, 0x14, 0x12, 0x36, 0xfa, 0x81}
	s, err := ScramOfPassword(ScramSHA256, "pencil", salt, 4096)
	if err != nil {
		t.Fatal(err)
	}
	const authMessage = "n=user,r=rOprNGfwEbeRWgbNEkqO,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096,c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	got, _ := json.Marshal(keyed(ScramSHA256, s.ServerKey, authMessage))
	if string(got) != `"6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="` {
		t.Errorf("server signature %s", got)
	}
}

func TestQuotaOrder(t *testing.T) {
	s := New()
	set := func(e Entity, v float64) { s.Quotas[e] = map[string]float64{ProducerByteRate: v} }
	set(Entity{Client: DefaultName}, 1)
	if v, of, ok := s.Quota("anna", "app", ProducerByteRate); v != 1 || of != (Entity{Client: Named("app")}) || !ok {
		t.Error(v, of, ok)
	}
	set(Entity{User: DefaultName}, 2)
	set(Entity{User: Named("anna")}, 3)
	set(Entity{User: Named("anna"), Client: DefaultName}, 4)
	set(Entity{User: Named("anna"), Client: Named("other")}, 5)
	for _, c := range []struct {
		user, client string
		limit        float64
		of           Entity
	}{
		{"anna", "app", 4, Entity{User: Named("anna"), Client: Named("app")}},
		{"anna", "other", 5, Entity{User: Named("anna"), Client: Named("other")}},
		{"bob", "app", 2, Entity{User: Named("bob")}},
	} {
		if v, of, ok := s.Quota(c.user, c.client, ProducerByteRate); v != c.limit || of != c.of || !ok {
			t.Errorf("%s %s: %v %v", c.user, c.client, v, of)
		}
	}
	if _, _, ok := s.Quota("anna", "app", ConsumerByteRate); ok {
		t.Error("a limit that nobody set")
	}
	for _, bad := range []QuotaChange{
		{}, {Entity: Entity{IP: Named("1.2.3.4"), User: Named("a")}}, {Entity: Entity{User: "a"}, Set: map[string]float64{ProducerByteRate: 1}},
		{Entity: Entity{User: Named("a")}, Set: map[string]float64{"speed": 1}}, {Entity: Entity{User: Named("a")}, Set: map[string]float64{ProducerByteRate: -1}},
	} {
		if bad.Check() == nil {
			t.Errorf("%+v was taken", bad)
		}
	}
}

func TestFilters(t *testing.T) {
	s := New()
	s.Add(parse(t, Allow, "a", "read", "topic:ord*"))
	s.Add(parse(t, Allow, "a", "read", "topic:orders"))
	s.Add(parse(t, Allow, "a", "read", "topic:*"))
	s.Add(parse(t, Allow, "b", "read", "group:orders"))
	name := "orders"
	for _, c := range []struct {
		pattern Pattern
		want    int
	}{{AnyPattern, 1}, {Literal, 1}, {Prefixed, 0}, {Match, 3}} {
		f := Everything
		f.Type, f.Name, f.Pattern = Topic, &name, c.pattern
		if got := s.Rules(f); len(got) != c.want {
			t.Errorf("%s: %v, expected %d", c.pattern, got, c.want)
		}
	}
}

func BenchmarkAuthorize(b *testing.B) {
	s := New()
	s.Enabled = true
	s.Users["anna"] = &Account{Name: "anna", Roles: []string{ReaderRole}}
	for b.Loop() {
		s.Authorize(User("anna"), "10.0.0.1", Read, Resource{Topic, "orders"})
	}
}

// TestATokenIsAUserToKafkaClients by a name of its own, until it expires or is revoked.
func TestATokenIsAUserToKafkaClients(t *testing.T) {
	s := New()
	s.Users["anna"] = &Account{Name: "anna"}
	token, text, err := NewToken("0a", "SECRET", []byte("12345678"))
	if err != nil {
		t.Fatal(err)
	}
	token.User, token.ExpiresAt = "anna", time.Unix(1000, 0)
	s.Tokens["0a"] = &token
	name := LoginName("anna", text)
	scram, has := s.Credentials(ScramSHA256, name)
	if !has || !scram.Accepts(ScramSHA256, "SECRET") || scram.Accepts(ScramSHA256, text) {
		t.Errorf("%s: %v %+v", name, has, scram)
	}
	if user, proof, known := s.ProofOf(name); user != "anna" || !known || !proof.Until.Equal(token.ExpiresAt) {
		t.Errorf("%s: %s %v %v", name, user, proof.Until, known)
	}
	if _, has := s.Credentials(ScramSHA512, name); has || !IsTokenName(name) || LoginName("anna", "hunter-22") != "anna" {
		t.Error("a token is taken for something else")
	}
	delete(s.Tokens, "0a")
	if _, _, known := s.ProofOf(name); known {
		t.Error("a revoked token is somebody's")
	}
	for _, odd := range []string{"", "ister-admin-", "ister-admin", "x"} {
		if _, _, known := s.ProofOf(LoginName(odd, odd)); known {
			t.Errorf("%q is somebody", odd)
		}
	}
}
