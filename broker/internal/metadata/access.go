package metadata

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/names"
)

func init() {
	registerCommand(&SwitchAccess{}, "switch_access", Everywhere)
	registerCommand(&ChangeRules{}, "change_rules", Everywhere)
	registerCommand(&ChangeUser{}, "change_user", Everywhere)
	registerCommand(&RemoveUser{}, "remove_user", Everywhere)
	registerCommand(&CreateToken{}, "create_token", Everywhere)
	registerCommand(&RevokeToken{}, "revoke_token", Everywhere)
	registerCommand(&ChangeQuotas{}, "change_quotas")
	registerRecord(&AccessSwitched{}, "access_switched")
	registerRecord(&RulesChanged{}, "rules_changed")
	registerRecord(&UserChanged{}, "user_changed")
	registerRecord(&UserRemoved{}, "user_removed")
	registerRecord(&TokenChanged{}, "token_changed")
	registerRecord(&TokenRemoved{}, "token_removed")
	registerRecord(&QuotaChanged{}, "quota_changed")
}

// SwitchAccess has the rules count, or not any more. It is refused unless By, who asks and has logged in,
// could switch it off again.
type SwitchAccess struct {
	Enabled bool   `json:"enabled"`
	By      string `json:"by"` // a principal, such as User:anna
}

func (c *SwitchAccess) decide(im *Image, _ Env) (Decision, error) {
	return im.decideAccess(im.switchAccess(c))
}

// ChangeRules adds and removes rows of the rule table, all or none. A row that is there already, or not
// there any more, is fine.
type ChangeRules struct {
	Add    []access.Rule `json:"add,omitempty"`
	Remove []access.Rule `json:"remove,omitempty"`
}

func (c *ChangeRules) decide(im *Image, _ Env) (Decision, error) {
	return im.decideAccess(im.changeRules(c))
}

// ChangeUser changes credentials and roles of a user, and makes the user when there is none. A user that is
// left with neither is forgotten. When a credential is replaced or deleted, the user's tokens are revoked.
type ChangeUser struct {
	Name string `json:"name"`
	// New refuses a user that exists, Existing one that does not.
	New      bool `json:"new,omitempty"`
	Existing bool `json:"existing,omitempty"`

	Set    map[access.Mechanism]access.Scram `json:"set,omitempty"`
	Delete []access.Mechanism                `json:"delete,omitempty"` // refused for one that the user lacks
	Grant  []string                          `json:"grant,omitempty"`  // roles
	Revoke []string                          `json:"revoke,omitempty"`

	// By is as for CreateToken.
	By access.Proof `json:"-"`
}

func (c *ChangeUser) decide(im *Image, env Env) (Decision, error) {
	if err := c.By.Check(im.Access, im.Authorities(), env.Now); err != nil {
		return Decision{}, err
	}
	return im.decideAccess(im.changeUser(c, env.Now))
}

// RemoveUser ends a user with its credentials, roles, tokens and the ACLs that allow it something, so that a later user
// of the same name has none of them. ACLs that deny stay, since a certificate or an OIDC token may still have that name.
type RemoveUser struct {
	Name string `json:"name"`
}

func (c *RemoveUser) decide(im *Image, _ Env) (Decision, error) {
	return im.decideAccess(im.removeUser(c))
}

// CreateToken makes a login of the admin API. Its hash is given, its secret is nowhere.
type CreateToken struct {
	Token access.Token `json:"token"`
	// By is what the caller has logged in with. It is checked again here, or a request that was admitted just before a
	// password changed would make a token that outlives the change. The admin API runs on the controller, so it is not sent.
	By access.Proof `json:"-"`
}

func (c *CreateToken) decide(im *Image, env Env) (Decision, error) {
	if err := c.By.Check(im.Access, im.Authorities(), env.Now); err != nil {
		return Decision{}, err
	}
	return im.decideAccess(im.createToken(c, env.Now))
}

// RevokeToken ends a login of the admin API.
type RevokeToken struct {
	ID string `json:"id"`
}

func (c *RevokeToken) decide(im *Image, _ Env) (Decision, error) {
	if im.Access.Tokens[c.ID] == nil || c.ID == access.BootstrapTokenID {
		return Decision{}, refusal.New(refusal.TokenNotFound, c.ID, fmt.Sprintf("there is no token %q", c.ID), "see `ister admin tokens list`")
	}
	return im.decideAccess([]Record{&TokenRemoved{ID: c.ID}}, nil)
}

// ChangeQuotas changes limits of clients, all or none.
type ChangeQuotas struct {
	Changes []access.QuotaChange `json:"changes"`
	// ValidateOnly decides and writes nothing.
	ValidateOnly bool `json:"validate_only,omitempty"`
}

func (c *ChangeQuotas) decide(im *Image, _ Env) (Decision, error) {
	return im.decideAccess(im.changeQuotas(c))
}

// AccessSwitched is whether the rules count.
type AccessSwitched struct {
	Enabled bool `json:"enabled"`
}

func (r *AccessSwitched) apply(d *draft) { d.ownAccess().Enabled = r.Enabled }

// RulesChanged are rows that are there from now on, and rows that are not.
type RulesChanged struct {
	Add    []access.Rule `json:"add,omitempty"`
	Remove []access.Rule `json:"remove,omitempty"`
}

func (r *RulesChanged) apply(d *draft) {
	s := d.ownAccess()
	for _, rule := range r.Remove {
		s.Remove(rule)
	}
	for _, rule := range r.Add {
		s.Add(rule)
	}
}

// UserChanged is a user that is new or changed.
type UserChanged struct {
	User *access.Account `json:"user"`
}

func (r *UserChanged) apply(d *draft) { d.ownAccess().Users[r.User.Name] = r.User }

// UserRemoved is a user that is gone.
type UserRemoved struct {
	Name string `json:"name"`
}

func (r *UserRemoved) apply(d *draft) { delete(d.ownAccess().Users, r.Name) }

// TokenChanged is a new login of the admin API.
type TokenChanged struct {
	Token *access.Token `json:"token"`
}

func (r *TokenChanged) apply(d *draft) { d.ownAccess().Tokens[r.Token.ID] = r.Token }

// TokenRemoved is a login that was revoked or is too old.
type TokenRemoved struct {
	ID string `json:"id"`
}

func (r *TokenRemoved) apply(d *draft) { delete(d.ownAccess().Tokens, r.ID) }

// QuotaChanged is all limits of one entity; none forget it.
type QuotaChanged struct {
	access.Limits
}

func (r *QuotaChanged) apply(d *draft) {
	if s := d.ownAccess(); len(r.Values) == 0 {
		delete(s.Quotas, r.Entity)
	} else {
		s.Quotas[r.Entity] = r.Values
	}
}

// keepAdmin refuses a change after which nobody could change the rights of others any more. The first admin of a
// cluster may have no password. Once an admin has one, some admin must keep one.
func keepAdmin(before, after *access.State) error {
	if !after.Enabled || len(after.Admins()) > 0 {
		return nil
	}
	if len(before.Admins()) == 0 && after.HasAdmin() {
		return nil
	}
	return refusal.New(refusal.LastAdmin, access.AdminRole,
		"no user would be left who has a password and may change the rights of others, and so nobody who could undo this",
		"make another admin first: `ister admin users create NAME --role admin`")
}

// decideAccess makes the decision of a command about access from its facts, unless they lock every admin out.
func (im *Image) decideAccess(facts []Record, err error) (Decision, error) {
	if err != nil || len(facts) == 0 {
		return Decision{}, err
	}
	changed, _ := im.Apply(Batch{Base: im.Revision, Records: facts})
	if err := keepAdmin(im.Access, changed.Access); err != nil {
		return Decision{}, err
	}
	// These records are in the batch that makes the first admin, so no image has that admin and is open.
	if im.Access.AwaitsFirstAdmin() && changed.Access.HasAdmin() {
		facts = append(facts, &AccessSwitched{Enabled: true}, &TokenRemoved{ID: access.BootstrapTokenID})
	}
	return Decision{Records: facts}, nil
}

func (im *Image) switchAccess(c *SwitchAccess) ([]Record, error) {
	if c.Enabled == im.Access.Enabled {
		return nil, nil
	}
	if !c.Enabled {
		return []Record{&AccessSwitched{}}, nil
	}
	by, err := access.ParsePrincipal(c.By)
	if err != nil {
		return nil, err
	}
	after := im.Access.Clone()
	after.Enabled = true
	if len(after.Admins()) == 0 {
		return nil, refusal.New(refusal.LastAdmin, access.AdminRole, "there is no user yet who has a password and the role admin",
			"make one: `ister admin users create NAME --role admin`, then `ister admin login NAME`, and repeat")
	}
	if by == access.Anonymous || !after.Authorize(by, access.AnyHost, access.Alter, access.AccessPart).Allowed {
		return nil, refusal.New(refusal.LastAdmin, by.String(), fmt.Sprintf("%s could not undo this: only an admin who has logged in can", by),
			fmt.Sprintf("log in as an admin: `ister admin login %s`, and repeat", after.Admins()[0]))
	}
	return []Record{&AccessSwitched{Enabled: true}}, nil
}

// Bounds of the rows. Every node holds them all.
const (
	rulesMax       = 10_000
	usersMax       = 10_000
	rolesMax       = 50 // of one user
	accessTokenMax = 10_000
	userTokensMax  = 1000 // of one user, so that nobody takes the room of all others
	tokenNoteMax   = 256  // bytes
	quotasMax      = 10_000
	tokenValidMax  = 366 * 24 * time.Hour
)

func tooMany(what string, most int) error {
	return refusal.New(refusal.TooManyRows, what, fmt.Sprintf("there may be at most %d %s", most, what), "remove those that nobody needs")
}

func (im *Image) changeRules(c *ChangeRules) ([]Record, error) {
	var change RulesChanged
	for _, r := range c.Remove {
		if im.Access.Has(r) && !slices.Contains(c.Add, r) {
			change.Remove = append(change.Remove, r)
		}
	}
	for _, r := range c.Add {
		if err := access.CheckRule(r); err != nil {
			return nil, err
		}
		if !im.Access.Has(r) {
			change.Add = append(change.Add, r)
		}
	}
	if len(change.Add)+len(change.Remove) == 0 {
		return nil, nil
	}
	if len(change.Add) > 0 && im.Access.Count()+len(change.Add)-len(change.Remove) > rulesMax {
		return nil, tooMany("rules", rulesMax)
	}
	return []Record{&change}, nil
}

func checkUserName(name string) error {
	if _, err := access.ParsePrincipal(access.TypeUser + ":" + name); err != nil {
		return err
	}
	if name == access.Everybody || name == access.Anonymous.Name || names.HasType(name) || access.IsTokenName(name) {
		return refusal.New(refusal.InvalidName, name, fmt.Sprintf("no user can have the name %q", name),
			"choose another name")
	}
	return nil
}

// checkColon lets a user have a colon in its name, as a Kubernetes service account has, only to hold roles.
func checkColon(c *ChangeUser) error {
	if !strings.Contains(c.Name, ":") {
		return nil
	}
	if len(c.Set) > 0 { // HTTP's basic authentication ends the name at its first colon.
		return refusal.New(refusal.InvalidName, c.Name,
			fmt.Sprintf("no user with a password can have the name %q", c.Name),
			"choose a name without a colon, or add --no-password for a user of an OIDC issuer")
	}
	return nil
}

func userNotFound(name string) error {
	return refusal.New(refusal.UserNotFound, name, fmt.Sprintf("there is no user %q", name), "see `ister admin users list`")
}

func (im *Image) changeUser(c *ChangeUser, now time.Time) ([]Record, error) {
	old := im.Access.Users[c.Name]
	changed := access.Account{Name: c.Name, CreatedAt: now}
	switch {
	case old == nil && c.Existing:
		return nil, userNotFound(c.Name)
	case old != nil && c.New:
		return nil, refusal.New(refusal.UserExists, c.Name, fmt.Sprintf("there is a user %q", c.Name), "see `ister admin users list`, or choose another name")
	case old == nil && len(im.Access.Users) >= usersMax:
		return nil, tooMany("users", usersMax)
	case old != nil:
		changed = *old
	}
	if err := cmp.Or(checkUserName(c.Name), checkColon(c)); err != nil {
		return nil, err
	}
	changed.Scram = maps.Clone(changed.Scram)
	if changed.Scram == nil {
		changed.Scram = map[access.Mechanism]access.Scram{}
	}
	for _, m := range c.Delete {
		if _, has := changed.Scram[m]; !has {
			return nil, refusal.New(refusal.UserNotFound, c.Name, fmt.Sprintf("user %q has no password for %.80q", c.Name, string(m)), "see `ister admin users list`")
		}
		delete(changed.Scram, m)
	}
	if replacesPassword(changed.Scram, c.Set) {
		// Kafka's tools set one mechanism at a time, and the others would go on accepting the old password.
		clear(changed.Scram)
	}
	for _, m := range sortedMechanisms(c.Set) {
		if err := c.Set[m].Check(m); err != nil {
			return nil, err
		}
		changed.Scram[m] = c.Set[m]
	}
	var err error
	if changed.Roles, err = im.roles(changed.Roles, c); err != nil {
		return nil, err
	}
	if len(changed.Scram) == 0 && len(changed.Roles) == 0 && len(c.Delete) > 0 {
		return append(im.tokensOf(c.Name), &UserRemoved{Name: c.Name}), nil
	}
	if old != nil && !changed.KeepsPasswordsOf(old) {
		return append(im.tokensOf(c.Name), &UserChanged{User: &changed}), nil
	}
	return []Record{&UserChanged{User: &changed}}, nil
}

// replacesPassword reports whether set has another credential for a mechanism that has one.
func replacesPassword(old, set map[access.Mechanism]access.Scram) bool {
	for m, scram := range set {
		if before, has := old[m]; has && !before.Equal(scram) {
			return true
		}
	}
	return false
}

func sortedMechanisms(m map[access.Mechanism]access.Scram) []access.Mechanism {
	return slices.Sorted(maps.Keys(m))
}

// roles are those of a user after the change.
func (im *Image) roles(old []string, c *ChangeUser) ([]string, error) {
	out := slices.DeleteFunc(slices.Clone(old), func(r string) bool { return slices.Contains(c.Revoke, r) })
	known := im.Access.Roles()
	for _, r := range c.Grant {
		if !slices.Contains(known, r) {
			return nil, refusal.New(refusal.RoleNotFound, r, fmt.Sprintf("there is no role %.80q", r),
				fmt.Sprintf("choose one of %s, or make it by its first rule: `ister admin acls allow Role:NAME read topic:orders`", strings.Join(known, ", ")))
		}
		out = append(out, r)
	}
	slices.Sort(out)
	if out = slices.Compact(out); len(out) > rolesMax {
		return nil, tooMany("roles of a user", rolesMax)
	}
	return out, nil
}

// tokensOf takes the tokens of a user away.
func (im *Image) tokensOf(user string) []Record {
	var out []Record
	for _, id := range sortedKeys(im.Access.Tokens) {
		if im.Access.Tokens[id].User == user {
			out = append(out, &TokenRemoved{ID: id})
		}
	}
	return out
}

func (im *Image) removeUser(c *RemoveUser) ([]Record, error) {
	if c.Name == "" { // The bootstrap token would count as that user's.
		return nil, userNotFound(c.Name)
	}
	named := access.Everything
	of := access.User(c.Name)
	named.Principal, named.Effect = &of, access.Allow
	rules := im.Access.Rules(named)
	out := im.tokensOf(c.Name)
	if len(rules) > 0 {
		out = append(out, &RulesChanged{Remove: rules})
	}
	if im.Access.Users[c.Name] != nil {
		out = append(out, &UserRemoved{Name: c.Name})
	}
	if len(out) == 0 {
		return nil, userNotFound(c.Name)
	}
	return out, nil
}

func (im *Image) createToken(c *CreateToken, now time.Time) ([]Record, error) {
	t := c.Token
	t.CreatedAt = now
	valid := t.ExpiresAt.Sub(now)
	switch {
	case im.Access.Users[t.User] == nil:
		return nil, userNotFound(t.User)
	case t.ID == "" || len(t.Hash) == 0 || im.Access.Tokens[t.ID] != nil:
		return nil, refusal.New(refusal.InvalidArgument, "token", "a token needs a hash and an id that no other has", "repeat the request")
	case valid <= 0 || valid > tokenValidMax:
		return nil, refusal.New(refusal.InvalidArgument, "valid_seconds",
			fmt.Sprintf("the token would be good for %v, expected up to %v", valid.Round(time.Second), tokenValidMax), "choose a shorter time")
	case len(t.Note) > tokenNoteMax:
		return nil, refusal.New(refusal.InvalidArgument, "note",
			fmt.Sprintf("the note has %d bytes, expected up to %d", len(t.Note), tokenNoteMax), "write a shorter one")
	}
	kept := expiredKept
	if len(im.tokensOf(t.User)) >= userTokensMax || len(im.Access.Tokens) >= accessTokenMax {
		kept = 0 // Expired tokens make room for the new one.
	}
	var out []Record
	own := 0
	for _, id := range sortedKeys(im.Access.Tokens) {
		if old := im.Access.Tokens[id]; !now.Before(old.ExpiresAt.Add(kept)) {
			out = append(out, &TokenRemoved{ID: id})
		} else if old.User == t.User {
			own++
		}
	}
	if own >= userTokensMax {
		return nil, tooMany("tokens of a user", userTokensMax)
	}
	if len(im.Access.Tokens)-len(out) >= accessTokenMax {
		return nil, tooMany("tokens", accessTokenMax)
	}
	return append(out, &TokenChanged{Token: &t}), nil
}

// expiredKept is how long an expired token is remembered, so that its user is told that it expired.
const expiredKept = 30 * 24 * time.Hour

func (im *Image) changeQuotas(c *ChangeQuotas) ([]Record, error) {
	after := map[access.Entity]map[string]float64{}
	var order []access.Entity
	for _, change := range c.Changes {
		if err := change.Check(); err != nil {
			return nil, err
		}
		old, changed := after[change.Entity]
		if !changed {
			old = im.Access.Quotas[change.Entity]
			order = append(order, change.Entity)
		}
		after[change.Entity] = change.Apply(old)
	}
	var out []Record
	more := 0
	for _, e := range order {
		if maps.Equal(after[e], im.Access.Quotas[e]) {
			continue
		}
		out = append(out, &QuotaChanged{access.Limits{Entity: e, Values: after[e]}})
		if im.Access.Quotas[e] == nil {
			more++
		}
	}
	if len(im.Access.Quotas)+more > quotasMax {
		return nil, tooMany("quotas", quotasMax)
	}
	if c.ValidateOnly {
		return nil, nil
	}
	return out, nil
}
