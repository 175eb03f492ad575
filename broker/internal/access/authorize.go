package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Decision is the answer to the question whether somebody may do something.
type Decision struct {
	Allowed bool
	// Rule is the row that decides. Nil: authorization is off, and everything is allowed; or no row
	// allows it.
	Rule *Rule
}

// Authorize decides whether a principal that connects from an IP address may do something. A rule that
// denies wins over all that allow. It allocates nothing.
func (s *State) Authorize(p Principal, host string, a Action, r Resource) Decision {
	if !s.Enabled {
		return Decision{Allowed: true}
	}
	return s.Judge(p, host, a, r)
}

// Judge is Authorize as if authorization were on.
func (s *State) Judge(p Principal, host string, a Action, r Resource) Decision {
	var found Decision
	done := s.look(p, host, a, r, &found)
	own := found
	done = done || s.look(Principal{p.Type, Everybody}, host, a, r, &found)
	if p == Anonymous && !done {
		return own // Rules for all users can deny something to a caller without a login, but allow it nothing.
	}
	if p.Type == TypeUser && !done {
		if u := s.Users[p.Name]; u != nil {
			for _, role := range u.Roles {
				if s.look(Role(role), host, a, r, &found) {
					break
				}
			}
		}
	}
	return found
}

// look goes through the rules for exactly one principal. It reports true when a rule denies, which
// decides.
func (s *State) look(p Principal, host string, a Action, r Resource, found *Decision) bool {
	skipsSubjects := r == AccessPart && s.hasAdminRole(p)
	lookAt := func(at Resource, pattern Pattern) bool {
		return s.lookAt(place{p, at, pattern}, host, a, skipsSubjects, found)
	}
	if lookAt(r, Literal) || lookAt(Resource{r.Type, Everybody}, Literal) {
		return true
	}
	if r.Type == Cluster {
		return r != ClusterResource && lookAt(ClusterResource, Literal)
	}
	for _, l := range s.lengths[r.Type] {
		if l.length > len(r.Name) {
			break
		}
		if lookAt(Resource{r.Type, r.Name[:l.length]}, Prefixed) {
			return true
		}
	}
	return false
}

func (s *State) lookAt(at place, host string, a Action, skipsSubjects bool, found *Decision) bool {
	for _, r := range s.found[at] {
		switch {
		case !r.counts(host) || !r.covers(a):
		case skipsSubjects && r.Principal != at.principal:
		case r.Effect == Deny:
			*found = Decision{Rule: &r.Rule}
			return true
		case found.Rule == nil:
			*found = Decision{Allowed: true, Rule: &r.Rule}
		}
	}
	return false
}

// AuthorizeAny decides whether a principal may do something with at least one resource of a type, which
// may not exist yet (KIP-679). It goes through all rules.
func (s *State) AuthorizeAny(p Principal, host string, a Action, t ResourceType) Decision {
	if !s.Enabled {
		return Decision{Allowed: true}
	}
	if all := s.Judge(p, host, a, Resource{t, Everybody}); all.Rule != nil {
		return all
	}
	for at, rules := range s.found {
		if at.resource.Type != t || !s.isFor(at.principal, p) {
			continue
		}
		for _, r := range rules {
			if r.Effect != Allow || !r.counts(host) || !r.covers(a) {
				continue
			}
			// A rule that denies the same name, or the same prefix or a shorter one, denies all that
			// this one allows. No name has the character that is added here, so a prefix is not taken for a name.
			name := at.resource
			if at.pattern == Prefixed {
				name.Name += "\x00"
			}
			if s.Judge(p, host, a, name).Allowed {
				return Decision{Allowed: true, Rule: &r.Rule}
			}
		}
	}
	return Decision{}
}

// CheckDeadLetters refuses a dead letter topic to a principal that may neither write to it nor manage it. Brokers
// write there later without asking for anybody's rights. The empty name stands for no topic.
func (s *State) CheckDeadLetters(p Principal, host, topic string) error {
	r := Resource{Topic, topic}
	d := s.Authorize(p, host, Write, r)
	if topic == "" || d.Allowed || s.Authorize(p, host, AlterConfigs, r).Allowed {
		return nil
	}
	return d.Refusal(p, Write, r)
}

// CheckLetterSources refuses to let a principal direct the dead letters of a group that has a topic which it may not
// read. The refusal names no topic, since the principal may not know it.
func (s *State) CheckLetterSources(p Principal, host string, topics []string) error {
	for _, topic := range topics {
		r := Resource{Topic, topic}
		if d := s.Authorize(p, host, Read, r); !d.Allowed {
			no := refusal.New(refusal.NotAuthorized, "dead letters",
				fmt.Sprintf("dead letters are copies of records, and %s may not read every topic of the group", p),
				"ask a user who may read them; the broker's log names the topic")
			return &DeniedError{Denial{Principal: p, Host: host, Action: Read, Resource: r, Rule: d.Rule}, no}
		}
	}
	return nil
}

// isFor reports whether rules for one principal count for another.
func (s *State) isFor(rules, p Principal) bool {
	if rules == p || rules.Name == Everybody && rules.Type == p.Type {
		return true
	}
	u := s.Users[p.Name]
	if rules.Type != TypeRole || p.Type != TypeUser || u == nil {
		return false
	}
	return slices.Contains(u.Roles, rules.Name)
}

// Explain is Judge with the rights to the cluster that stand in for a right to a topic in Kafka's API: Create does so
// always, and Delete unless an ACL denies the topic.
func (s *State) Explain(p Principal, host string, a Action, r Resource) Decision {
	d := s.Judge(p, host, a, r)
	isStoodInFor := r.Type == Topic && (a == Create || a == Delete && d.Rule == nil)
	if d.Allowed || !isStoodInFor {
		return d
	}
	if whole := s.Judge(p, host, a, ClusterResource); whole.Allowed {
		return whole
	}
	return d
}

// Refusal says no for a decision that does not allow something. The error is a *DeniedError.
func (d Decision) Refusal(p Principal, a Action, r Resource) error {
	return &DeniedError{Denial{Principal: p, Action: a, Resource: r, Rule: d.Rule}, d.refusal(p, a, r)}
}

func (d Decision) refusal(p Principal, a Action, r Resource) *refusal.Refusal {
	what := fmt.Sprintf("%s may not %s %s", p, a, text.Show(r.String()))
	if d.Rule != nil {
		return refusal.New(refusal.NotAuthorized, r.String(), what+": a rule says "+d.Rule.String(), "ask an admin to remove that rule")
	}
	if p == Anonymous {
		return refusal.New(refusal.LoginRequired, r.String(), fmt.Sprintf("only who has logged in may %s %s", a, text.Show(r.String())), "log in: see `ister admin login --help`")
	}
	if a == Alter && r == AccessPart { // That right would make the user an admin.
		return refusal.New(refusal.NotAuthorized, r.String(), what+": no rule allows it", "ask an admin to make the change")
	}
	name := p.Name
	if strings.Contains(name, ":") { // Without its type, the name would be read as TYPE:NAME.
		name = p.String()
	}
	resource := text.Word(r.String())
	if r.Name != Everybody && strings.HasSuffix(r.Name, Everybody) { // A group called pay* must not be given as the prefix pay.
		resource += " --literal"
	}
	return refusal.New(refusal.NotAuthorized, r.String(), what+": no rule allows it",
		fmt.Sprintf("ask an admin for `ister admin acls allow %s %s %s`", text.Word(name), a, resource))
}

// Admins lists the users who may change the rights of others, wherever they connect from, and who have a
// password: tokens expire, and nobody knows here which certificates there are. It judges as if
// authorization were on.
func (s *State) Admins() []string {
	return xslices.Filter(sortedKeys(s.Users), func(name string) bool {
		return len(s.Users[name].Scram) > 0 && s.Judge(User(name), AnyHost, Alter, AccessPart).Allowed
	})
}
