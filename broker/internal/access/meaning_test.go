package access

import (
	"encoding/json"
	"testing"
)

// storedByRelease has rows that f797d7f2 took and stored, and that matched nothing.
const storedByRelease = `{"enabled":true,"rules":[` +
	`{"principal":"User:dora","type":"topic","name":"*.pii","action":"read","effect":"allow"},` +
	`{"principal":"User:dora","type":"topic","name":"/default/payroll","action":"read","effect":"allow"},` +
	`{"principal":"User:dora","type":"topic","name":"/hr/","pattern":"prefixed","action":"read","effect":"allow"},` +
	`{"principal":"User:dora","type":"topic","name":"bonus,other","action":"read","effect":"allow"},` +
	`{"principal":"User:dora","type":"group","name":"g","action":"create","effect":"allow"}],` +
	`"quotas":[{"user":"=User:dora","values":{"producer_byte_rate":1}}]}`

func TestRowsOfTheReleaseOpenUnchangedAndGiveNoRight(t *testing.T) {
	s := New()
	if err := json.Unmarshal([]byte(storedByRelease), s); err != nil {
		t.Fatal(err)
	}
	if again, err := json.Marshal(s); err != nil || string(again) != storedByRelease {
		t.Errorf("written again as %s, %v", again, err)
	}
	for _, topic := range []string{"payroll", "hr.pay", "staff.pii", "bonus", "other"} {
		if d := s.Authorize(User("dora"), "127.0.0.1", Describe, Resource{Topic, topic}); d.Allowed {
			t.Errorf("dora may describe %s by %s", topic, d.Rule)
		}
	}
	if _, _, isLimited := s.Quota("dora", "c", ProducerByteRate); isLimited {
		t.Error("dora has got a quota")
	}
	for _, r := range s.Rules(Everything) {
		if !s.FlawOf(r).IsCertain {
			t.Errorf("%s is not known to match nothing", r)
		}
	}
	if s.FlawOfQuota(s.Limits()[0].Entity).Why == "" {
		t.Error("the quota has no flaw")
	}
	for _, role := range BuiltInRoles {
		for _, r := range role.Rules {
			if flaw := s.FlawOf(r); flaw.Why != "" {
				t.Errorf("%s: %s", r, flaw.Why)
			}
		}
	}
}

// Kafka takes a salt of any length.
func TestPasswordsWorkWithSaltsOfEveryLength(t *testing.T) {
	for _, m := range Mechanisms {
		for _, length := range []int{1, 4, 7, 8, saltMax} {
			scram, err := ScramOfPassword(m, "secret", make([]byte, length), Iterations)
			if err != nil || scram.Check(m) != nil || !scram.Accepts(m, "secret") || scram.Accepts(m, "other") {
				t.Errorf("%s with %d bytes of salt: %v", m, length, err)
			}
		}
	}
}
