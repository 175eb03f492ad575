package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
)

// Access is who may do what. It has no password and no token, nor anything made of them: a backup that is stolen lets nobody in.
type Access struct {
	Users  []User  `json:"users,omitempty"`
	Rules  []Rule  `json:"rules,omitempty"`
	Quotas []Quota `json:"quotas,omitempty"`
	// LiteralRules are the Literal ones that allow. They are apart from Rules because older releases would restore them
	// for a prefix, which grants more. Those that deny are in Rules for the same reason.
	LiteralRules []Rule `json:"literal_rules,omitempty"`
	// PatternsKnown reports that Rule.Literal is set where it applies. Older releases did not write it.
	PatternsKnown bool `json:"patterns_known,omitempty"`
}

// User is a user with roles.
type User struct {
	Name  string   `json:"name"`
	Roles []string `json:"roles,omitempty"`
}

// Rule allows or denies something, in the words of `ister admin acls`.
type Rule struct {
	Effect    string `json:"effect"`
	Principal string `json:"principal"`
	Action    string `json:"action"`
	Resource  string `json:"resource"`
	Host      string `json:"host,omitempty"`
	// Literal reports that the star at the end of Resource is part of a name. Otherwise it stands for a prefix.
	Literal bool `json:"literal,omitempty"`
}

// Quota is the limits of some clients.
type Quota struct {
	// Of names them by type, such as user or client-id. Null: those without limits of their own.
	Of     map[string]*string `json:"of"`
	Limits map[string]float64 `json:"limits"`
}

// AccessRestored is what came back of Access.
type AccessRestored struct {
	Users  int `json:"users"`
	Rules  int `json:"rules"`
	Quotas int `json:"quotas"`
	// Kept are users of the backup that the cluster has already. They were left alone.
	Kept []string `json:"kept_users,omitempty"`
	// Ambiguous are ACLs that allow and were left out, because the backup does not say whether their name was
	// a prefix or a literal name that ends in a star.
	Ambiguous []Rule `json:"ambiguous_acls,omitempty"`
}

// access reads who may do what; nil: whoever makes the backup may not see it.
func (o Options) access(ctx context.Context, c *cluster) (*Access, error) {
	out, err := o.rights(ctx)
	if err != nil || out == nil {
		return nil, err
	}
	if err = c.markLiterals(ctx, out); err == nil {
		out.Quotas, err = c.quotas(ctx)
	}
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return nil, nil
	}
	return out, err
}

func (o Options) rights(ctx context.Context) (*Access, error) {
	users, err := o.Admin.Access.ListUsers(ctx, &adminv1.ListUsersRequest{})
	if client.IsReason(err, "NOT_AUTHORIZED") {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	rules, err := o.Admin.Access.ListRules(ctx, &adminv1.ListRulesRequest{})
	if err != nil {
		return nil, err
	}
	out := &Access{}
	for _, u := range users.GetUsers() {
		out.Users = append(out.Users, User{u.GetName(), u.GetRoles()})
	}
	for _, r := range rules.GetRules() {
		out.Rules = append(out.Rules, Rule{
			Effect: r.GetEffect(), Principal: r.GetPrincipal(), Action: r.GetAction(), Resource: r.GetResource(),
			Host: r.GetHost(),
		})
	}
	return out, nil
}

func (c *cluster) quotas(ctx context.Context) ([]Quota, error) {
	quotas, err := c.admin.DescribeClientQuotas(ctx, false, nil)
	if err != nil {
		return nil, fmt.Errorf("look up quotas: %w", err)
	}
	var out []Quota
	for _, q := range quotas {
		one := Quota{Of: map[string]*string{}, Limits: map[string]float64{}}
		for _, e := range q.Entity {
			one.Of[e.Type] = e.Name
		}
		for _, v := range q.Values {
			one.Limits[v.Key] = v.Value
		}
		out = append(out, one)
	}
	return out, nil
}

// restoreAccess adds the rules, and then the users that are missing. They have no password until an admin gives them one. What
// the cluster has stays, and so does whether authorization is on: nobody who could get in before is locked out.
func (o Options) restoreAccess(ctx context.Context, a *Access, isDryRun bool) (*AccessRestored, error) {
	if len(a.Users)+len(a.Rules)+len(a.LiteralRules) > 0 {
		if err := o.requireFirstAdmin(ctx); err != nil {
			return nil, err
		}
	}
	now, err := o.Admin.Access.ListUsers(ctx, &adminv1.ListUsersRequest{})
	if err != nil {
		return nil, err
	}
	has := map[string]bool{}
	for _, u := range now.GetUsers() {
		has[u.GetName()] = true
	}
	out := &AccessRestored{Rules: len(a.Rules) + len(a.LiteralRules), Quotas: len(a.Quotas)}
	// Rules come first: roles exist by them.
	if !isDryRun {
		if err := o.addRules(ctx, slices.Concat(a.Rules, a.LiteralRules)); err != nil {
			return nil, fmt.Errorf("restore ACLs: %w", err)
		}
	}
	for _, u := range a.Users {
		if has[u.Name] {
			out.Kept = append(out.Kept, u.Name)
			continue
		}
		out.Users++
		if isDryRun {
			continue
		}
		if err := o.createUser(ctx, u); err != nil {
			return nil, fmt.Errorf("restore user %s: %w", u.Name, err)
		}
	}
	return out, nil
}

// requireFirstAdmin refuses a cluster whose next admin switches authorization on. A restored admin would do that, and
// has no password, so the rest of the restore would be denied.
func (o Options) requireFirstAdmin(ctx context.Context) error {
	now, err := o.Admin.Access.GetAccess(ctx, &adminv1.GetAccessRequest{Check: true})
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(now.GetFindings(), func(f *adminv1.Finding) bool { return f.GetCode() == "NO_ADMIN_YET" }) {
		return nil
	}
	return &client.Refusal{
		Kind: adminv1.Refusal_PRECONDITION, Reason: "LAST_ADMIN", Subject: "admin",
		Message: "the cluster has no admin yet; a restored one would switch authorization on, and has no password",
		Advice:  "make one: `ister admin users create NAME --role admin`, then `ister admin login NAME`, and repeat",
	}
}

// addRules adds ACLs in such an order that none allows before all deny.
func (o Options) addRules(ctx context.Context, rules []Rule) error {
	var change ops.RuleChange
	var denying, allowing []Rule
	for _, r := range rules {
		switch {
		case !r.Literal:
			change.Add = append(change.Add, &adminv1.Rule{
				Effect: r.Effect, Principal: r.Principal, Action: r.Action, Resource: r.Resource, Host: r.Host,
			})
		case r.allows():
			allowing = append(allowing, r)
		default:
			denying = append(denying, r)
		}
	}
	err := o.createLiterals(ctx, denying)
	if err == nil && len(change.Add) > 0 {
		_, err = ops.ChangeRules.Call(ctx, o.Admin, change)
	}
	if err != nil {
		return err
	}
	return o.createLiterals(ctx, allowing)
}

// createUser also gives it the roles that have lost their last ACL. Only a role that exists can be granted, so each of
// them has an ACL meanwhile, which denies something that nobody does.
func (o Options) createUser(ctx context.Context, u User) error {
	request := ops.NewUser{Name: u.Name, Roles: u.Roles, NoPassword: true}
	_, err := ops.CreateUser.Call(ctx, o.Admin, request)
	if !client.IsReason(err, "ROLE_NOT_FOUND") {
		return err
	}
	var meanwhile []*adminv1.Rule
	for _, role := range u.Roles {
		meanwhile = append(meanwhile, &adminv1.Rule{
			Effect: "deny", Principal: "Role:" + role, Action: "describe",
			Resource: "delegation-token:" + restoreClientID,
		})
	}
	if _, err := ops.ChangeRules.Call(ctx, o.Admin, ops.RuleChange{Add: meanwhile}); err != nil {
		return err
	}
	_, err = ops.CreateUser.Call(ctx, o.Admin, request)
	_, notRemoved := ops.ChangeRules.Call(context.WithoutCancel(ctx), o.Admin, ops.RuleChange{Remove: meanwhile})
	return cmp.Or(err, notRemoved)
}

func (c *cluster) setQuotas(ctx context.Context, quotas []Quota) error {
	if len(quotas) == 0 {
		return nil
	}
	var change []kadm.AlterClientQuotaEntry
	for _, q := range quotas {
		var one kadm.AlterClientQuotaEntry
		for kind, name := range q.Of {
			one.Entity = append(one.Entity, kadm.ClientQuotaEntityComponent{Type: kind, Name: name})
		}
		for key, value := range q.Limits {
			one.Ops = append(one.Ops, kadm.AlterClientQuotaOp{Key: key, Value: value})
		}
		change = append(change, one)
	}
	answers, err := c.admin.AlterClientQuotas(ctx, change)
	for _, answer := range answers {
		err = errors.Join(err, answer.Err)
	}
	if err != nil {
		return fmt.Errorf("restore quotas: %w", err)
	}
	return nil
}
