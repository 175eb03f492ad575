package access

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"unicode"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Rule is one row of the table, with the fields of Kafka's ACLs. Rules are values: two with the same
// fields are the same row.
type Rule struct {
	Principal Principal
	Host      string // the IP address or CIDR range that the principal connects from, or AnyHost
	Resource  Resource
	Pattern   Pattern
	Action    Action
	Effect    Effect
}

// AnyHost is the Host of a rule that counts wherever the principal connects from.
const AnyHost = "*"

// String gives "allow User:anna read topic:orders".
func (r Rule) String() string {
	s := fmt.Sprintf("%s %s %s %s", r.Effect, r.Principal, r.Action, r.Resource)
	if r.Pattern == Prefixed {
		s += Everybody
	}
	if r.Host != AnyHost {
		s += " from " + r.Host
	}
	return s
}

// CheckRule refuses a row that the table cannot have.
func CheckRule(r Rule) error {
	if err := r.Principal.check(); err != nil {
		return err
	}
	switch {
	case !r.Pattern.Valid():
		return invalid("pattern", "a rule's pattern is literal or prefixed, not %s", r.Pattern)
	case !r.Action.Valid():
		return invalid("action", "the action %s cannot be in a rule", r.Action)
	case !r.Effect.Valid():
		return invalid("effect", "a rule allows or denies, not %s", r.Effect)
	case !r.HasPlainHost() && !parseNetwork(r.Host).IsValid():
		return invalid("host", "got %.80q, expected an IP address, a range such as 10.0.0.0/8, or * for any", r.Host)
	}
	return r.Resource.check(r.Pattern)
}

// covers reports whether the rule says something of an action. What somebody may change he may also
// see; what is denied is denied alone.
func (r *Rule) covers(a Action) bool {
	if r.Action == a || r.Action == All {
		return true
	}
	if r.Effect == Deny {
		return false
	}
	switch a {
	case Describe:
		return r.Action == Read || r.Action == Write || r.Action == Delete || r.Action == Alter
	case DescribeConfigs:
		return r.Action == AlterConfigs
	}
	return false
}

func compareRules(a, b Rule) int {
	return cmp.Or(
		cmp.Compare(a.Principal.Type, b.Principal.Type), strings.Compare(a.Principal.Name, b.Principal.Name),
		cmp.Compare(a.Resource.Type, b.Resource.Type), strings.Compare(a.Resource.Name, b.Resource.Name),
		cmp.Compare(a.Pattern, b.Pattern), cmp.Compare(a.Effect, b.Effect), cmp.Compare(a.Action, b.Action),
		strings.Compare(a.Host, b.Host))
}

// Filter chooses rules as Kafka's filters do: nil and the Any values let everything through.
type Filter struct {
	Principal *Principal
	Host      *string
	Type      ResourceType
	Name      *string
	Pattern   Pattern
	Action    Action
	Effect    Effect
}

// Everything is the filter that lets every rule through.
var Everything = Filter{Type: AnyType, Pattern: AnyPattern, Action: AnyAction, Effect: AnyEffect}

// Matches reports whether the filter lets a rule through.
func (f Filter) Matches(r Rule) bool {
	return (f.Principal == nil || *f.Principal == r.Principal) && (f.Host == nil || *f.Host == r.Host) &&
		(f.Type == AnyType || f.Type == r.Resource.Type) && f.matchesName(r) &&
		(f.Action == AnyAction || f.Action == r.Action) && (f.Effect == AnyEffect || f.Effect == r.Effect)
}

func (f Filter) matchesName(r Rule) bool {
	switch f.Pattern {
	case Literal, Prefixed:
		return f.Pattern == r.Pattern && (f.Name == nil || *f.Name == r.Resource.Name)
	case Match:
		return f.Name == nil || *f.Name == r.Resource.Name && r.Pattern == Literal ||
			r.Resource.Name == Everybody && r.Pattern == Literal ||
			r.Pattern == Prefixed && strings.HasPrefix(*f.Name, r.Resource.Name)
	}
	return f.Name == nil || *f.Name == r.Resource.Name
}

// row is a rule as the metadata log has it: words rather than numbers.
type row struct {
	Principal string `json:"principal"`
	Host      string `json:"host,omitempty"` // absent: any
	Type      string `json:"type"`
	Name      string `json:"name"`
	Pattern   string `json:"pattern,omitempty"` // absent: literal
	Action    string `json:"action"`
	Effect    string `json:"effect"`
}

// MarshalJSON implements json.Marshaler.
func (r Rule) MarshalJSON() ([]byte, error) {
	out := row{
		Principal: r.Principal.String(), Type: r.Resource.Type.String(), Name: r.Resource.Name,
		Action: r.Action.String(), Effect: r.Effect.String(),
	}
	if r.Host != AnyHost {
		out.Host = r.Host
	}
	if r.Pattern != Literal {
		out.Pattern = r.Pattern.String()
	}
	return json.Marshal(out)
}

// UnmarshalJSON implements json.Unmarshaler. A rule that CheckRule refuses is an error.
func (r *Rule) UnmarshalJSON(b []byte) error {
	var in row
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	out := Rule{Host: cmp.Or(in.Host, AnyHost), Pattern: Literal}
	var errs [5]error
	out.Principal, errs[0] = ParsePrincipal(in.Principal)
	out.Resource.Name = in.Name
	out.Resource.Type, errs[1] = wordOf[ResourceType]("type", typeWords, in.Type)
	out.Action, errs[2] = wordOf[Action]("action", actionWords, in.Action)
	out.Effect, errs[3] = wordOf[Effect]("effect", effectWords, in.Effect)
	if in.Pattern != "" {
		out.Pattern, errs[4] = wordOf[Pattern]("pattern", patternWords, in.Pattern)
	}
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	*r = out
	return CheckRule(out)
}

func invalid(subject, format string, args ...any) error {
	return refusal.New(refusal.InvalidArgument, subject, subject+": "+fmt.Sprintf(format, args...), "correct "+subject)
}

func unprintable(r rune) bool { return !unicode.IsPrint(r) }

// IsOtherMachine reports whether a connection comes from another machine, by the IP addresses and ports of its ends.
func IsOtherMachine(remote, local string) bool {
	from, err := netip.ParseAddrPort(remote)
	to, _ := netip.ParseAddrPort(local)
	return err != nil || !from.Addr().IsLoopback() && from.Addr() != to.Addr()
}
