package access

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"
)

// State is all rows of a cluster. An image holds one that never changes; what applies records makes a
// copy first, with Clone.
type State struct {
	// Enabled is whether the rules count. Otherwise everybody may do everything.
	Enabled bool
	Users   map[string]*Account
	// Tokens are logins of the admin API, by id.
	Tokens map[string]*Token
	// Quotas are limits by whom they are for; see Quota.
	Quotas map[Entity]map[string]float64

	rules map[Rule]struct{} // without those of the built-in roles
	// found has the rules by what they are compared with first. Its slices are replaced, never
	// written.
	found map[place][]*indexedRule
	// lengths are the lengths of the prefixes that rules of a type have, and how many do.
	lengths [UserType + 1][]prefixLength
}

// place is where a rule is looked for.
type place struct {
	principal Principal
	resource  Resource
	pattern   Pattern
}

type prefixLength struct{ length, rules int }

// Account is a user: somebody with a name, what proves him, and what he may do by role.
type Account struct {
	Name      string              `json:"name"`
	Roles     []string            `json:"roles,omitempty"` // sorted
	Scram     map[Mechanism]Scram `json:"scram,omitempty"`
	CreatedAt time.Time           `json:"created_at"`
}

// New is a state without rows but those of the built-in roles, which are never gone.
func New() *State {
	s := &State{
		Users: map[string]*Account{}, Tokens: map[string]*Token{}, Quotas: map[Entity]map[string]float64{},
		rules: map[Rule]struct{}{}, found: map[place][]*indexedRule{},
	}
	for _, b := range BuiltInRoles {
		for _, r := range b.Rules {
			s.index(r)
		}
	}
	return s
}

// Clone is a state that may be changed. Users, tokens and the limits of a quota are shared, so they are
// replaced and never written.
func (s *State) Clone() *State {
	out := *s
	out.Users, out.Tokens, out.Quotas = maps.Clone(s.Users), maps.Clone(s.Tokens), maps.Clone(s.Quotas)
	out.rules, out.found = maps.Clone(s.rules), maps.Clone(s.found)
	for t := range out.lengths {
		out.lengths[t] = slices.Clone(s.lengths[t])
	}
	return &out
}

// Add puts a rule in place. One that is there changes nothing.
func (s *State) Add(r Rule) {
	if _, there := s.rules[r]; there || IsBuiltIn(r) {
		return
	}
	s.rules[r] = struct{}{}
	s.index(r)
}

// Remove takes a rule away, if it is there.
func (s *State) Remove(r Rule) {
	if _, there := s.rules[r]; !there {
		return
	}
	delete(s.rules, r)
	for _, at := range r.places() {
		left := slices.DeleteFunc(slices.Clone(s.found[at]), func(other *indexedRule) bool { return other.Rule == r })
		if s.found[at] = left; len(left) == 0 {
			delete(s.found, at)
		}
	}
	if r.Pattern == Prefixed {
		s.count(r, -1)
	}
}

func (s *State) index(r Rule) {
	for _, at := range r.places() {
		s.found[at] = append(slices.Clip(s.found[at]), &indexedRule{Rule: r, network: parseNetwork(r.Host)})
	}
	if r.Pattern == Prefixed {
		s.count(r, 1)
	}
}

// count notes a prefix of a certain length that comes (1) or goes (-1).
func (s *State) count(r Rule, by int) {
	lengths := s.lengths[r.Resource.Type]
	i, there := slices.BinarySearchFunc(lengths, len(r.Resource.Name), func(l prefixLength, n int) int { return l.length - n })
	if !there {
		lengths = slices.Insert(lengths, i, prefixLength{length: len(r.Resource.Name)})
	}
	if lengths[i].rules += by; lengths[i].rules == 0 {
		lengths = slices.Delete(lengths, i, i+1)
	}
	s.lengths[r.Resource.Type] = lengths
}

// Rules lists the rules that the filter lets through, sorted, without those of the built-in roles.
func (s *State) Rules(f Filter) []Rule {
	var out []Rule
	for r := range s.rules {
		if f.Matches(r) {
			out = append(out, r)
		}
	}
	slices.SortFunc(out, compareRules)
	return out
}

// RulesNotIn lists the rules that another state lacks, in no order.
func (s *State) RulesNotIn(other *State) []Rule {
	var out []Rule
	for r := range s.rules {
		if _, there := other.rules[r]; !there {
			out = append(out, r)
		}
	}
	return out
}

// Has reports whether there is this rule.
func (s *State) Has(r Rule) bool {
	_, there := s.rules[r]
	return there || IsBuiltIn(r)
}

// Secret is something that every node knows and no client does: the key of the first user who has a password. Salts of users
// that do not exist are made of it. They have to be the same at each node, as those of others are, or asking two would tell who exists.
func (s *State) Secret() []byte {
	first := ""
	for name, u := range s.Users {
		if len(u.Scram) > 0 && (first == "" || name < first) {
			first = name
		}
	}
	if first == "" {
		return nil // there is nobody to find
	}
	for _, m := range Mechanisms {
		if scram, has := s.Users[first].Scram[m]; has {
			return scram.StoredKey
		}
	}
	return nil
}

// Count is how many rules there are beside those of the built-in roles.
func (s *State) Count() int { return len(s.rules) }

// Roles lists the names of all roles: those that exist always, those that have rules, and those that
// users have.
func (s *State) Roles() []string {
	names := map[string]bool{}
	for _, b := range BuiltInRoles {
		names[b.Name] = true
	}
	for r := range s.rules {
		if r.Principal.Type == TypeRole {
			names[r.Principal.Name] = true
		}
	}
	for _, u := range s.Users {
		for _, r := range u.Roles {
			names[r] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// wire is a state as JSON, in an order that depends on nothing but the rows.
type wire struct {
	Enabled bool                `json:"enabled,omitempty"`
	Rules   []Rule              `json:"rules,omitempty"`
	Users   map[string]*Account `json:"users,omitempty"`
	Tokens  map[string]*Token   `json:"tokens,omitempty"`
	Quotas  []Limits            `json:"quotas,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (s *State) MarshalJSON() ([]byte, error) {
	return json.Marshal(wire{Enabled: s.Enabled, Rules: s.Rules(Everything), Users: s.Users, Tokens: s.Tokens, Quotas: s.Limits()})
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *State) UnmarshalJSON(b []byte) error {
	var in wire
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	*s = *New()
	s.Enabled = in.Enabled
	for _, r := range in.Rules {
		s.Add(r)
	}
	for name, u := range in.Users {
		if u == nil {
			return errors.New("access: null where a user is expected")
		}
		s.Users[name] = u
	}
	for id, t := range in.Tokens {
		if t == nil {
			return errors.New("access: null where a token is expected")
		}
		s.Tokens[id] = t
	}
	for _, l := range in.Quotas {
		s.Quotas[l.Entity] = l.Values
	}
	return nil
}
