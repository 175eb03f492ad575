package adminapi

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

type accessService struct{ *service }

// GetAccess says whether the rules count, who asks, and what he may call.
func (s accessService) GetAccess(ctx context.Context, request *adminv1.GetAccessRequest) (*adminv1.GetAccessResponse, error) {
	state, who := s.backend.Access(), callerOf(ctx)
	out := &adminv1.GetAccessResponse{Enabled: state.Enabled, Principal: who.principal.String()}
	if !state.Enabled || who.principal != access.Anonymous {
		out.KafkaAddress = s.backend.Info().Endpoints.Kafka
	}
	if u := state.Users[who.principal.Name]; u != nil {
		out.Roles = u.Roles
	}
	if state.Enabled {
		out.MayWrite = new(state.AuthorizeAny(who.principal, who.host, access.Write, access.Topic).Allowed)
	}
	for _, procedure := range slices.Sorted(maps.Keys(permissions)) {
		if s.may(who, procedure) {
			out.May = append(out.May, procedure)
		}
	}
	if !state.Enabled || state.Authorize(who.principal, who.host, access.Describe, access.AccessPart).Allowed {
		out.Admins = state.Admins()
		if request.GetCheck() {
			out.Findings = append(firstAdminFindings(state), accessFindings(state)...)
		}
	}
	return out, nil
}

// firstAdminFindings has one finding while a cluster that was formed with TLS has no admin yet.
func firstAdminFindings(state *access.State) []*adminv1.Finding {
	if !state.AwaitsFirstAdmin() {
		return nil
	}
	return []*adminv1.Finding{{
		Code:     "NO_ADMIN_YET",
		Severity: adminv1.Finding_INFO,
		Object:   "cluster",
		Message:  "the cluster has no admin yet; roles and ACLs are enforced from the first one on",
		Remedy:   "make one with `users create NAME --role admin`, then `login NAME`",
	}}
}

// SwitchAccess has the rules count, or not any more.
func (s accessService) SwitchAccess(ctx context.Context, request *adminv1.SwitchAccessRequest) (*adminv1.SwitchAccessResponse, error) {
	command := &metadata.SwitchAccess{Enabled: request.GetEnabled(), By: callerOf(ctx).principal.String()}
	out := &adminv1.SwitchAccessResponse{Enabled: request.GetEnabled()}
	return out, s.propose(ctx, command, out)
}

// Explain decides as if the rules counted.
func (s accessService) Explain(ctx context.Context, request *adminv1.ExplainRequest) (*adminv1.ExplainResponse, error) {
	p, err := access.ParsePrincipal(request.GetPrincipal())
	if err != nil {
		return nil, err
	}
	r, pattern, err := access.ParseResource(request.GetResource())
	if err != nil {
		return nil, err
	}
	if pattern == access.Prefixed {
		return nil, invalid("resource", request.GetResource(), "one name, such as topic:orders")
	}
	r = access.Meant(r, pattern)
	if flaw := access.ResourceFlaw(r, pattern); flaw.IsCertain {
		return nil, refusal.New(refusal.InvalidArgument, "resource", "resource: "+flaw.Why, "name one, such as topic:orders")
	}
	if host := request.GetHost(); host != "" && host != access.AnyHost {
		if _, err := netip.ParseAddr(host); err != nil {
			return nil, invalid("host", host, "an IP address")
		}
	}
	a, err := access.ParseAction(request.GetAction(), r.Type)
	if err != nil {
		return nil, err
	}
	state := s.backend.Access()
	host := cmp.Or(request.GetHost(), access.AnyHost)
	if p != callerOf(ctx).principal { // The caller has that very name, whatever it looks like.
		p = state.Holder(p)
	}
	d := state.Explain(p, host, a, r)
	out := &adminv1.ExplainResponse{Allowed: d.Allowed, Enabled: state.Enabled}
	if d.Rule != nil {
		out.Rule = ruleMessage(*d.Rule)
	}
	return out, nil
}

func ruleMessage(r access.Rule) *adminv1.Rule {
	out := &adminv1.Rule{
		Effect: r.Effect.String(), Principal: r.Principal.String(), Action: r.Action.String(), Resource: r.Resource.String(), BuiltIn: access.IsBuiltIn(r),
	}
	if r.Pattern == access.Prefixed {
		out.Resource += "*"
	} else if name := r.Resource.Name; name != access.Everybody && strings.HasSuffix(name, "*") {
		out.Literal = new(true)
	}
	if r.Host != access.AnyHost {
		out.Host = r.Host
	}
	return out
}

func ruleOf(m *adminv1.Rule) (access.Rule, error) {
	out := access.Rule{Host: cmp.Or(m.GetHost(), access.AnyHost), Effect: access.Allow}
	var err error
	if m.GetEffect() == access.Deny.String() {
		out.Effect = access.Deny
	} else if m.GetEffect() != access.Allow.String() && m.GetEffect() != "" {
		return out, invalid("effect", m.GetEffect(), "allow or deny")
	}
	if out.Principal, err = access.ParsePrincipal(m.GetPrincipal()); err != nil {
		return out, err
	}
	if out.Resource, out.Pattern, err = access.ParseResource(m.GetResource()); err != nil {
		return out, err
	}
	if m.GetLiteral() && out.Pattern == access.Prefixed {
		out.Pattern, out.Resource.Name = access.Literal, out.Resource.Name+"*"
	}
	if out.Action, err = access.ParseAction(m.GetAction(), out.Resource.Type); err != nil {
		return out, err
	}
	return out, access.CheckRule(out)
}

// ListUsers lists users by name.
func (s accessService) ListUsers(context.Context, *adminv1.ListUsersRequest) (*adminv1.ListUsersResponse, error) {
	out := &adminv1.ListUsersResponse{}
	users := s.backend.Access().Users
	for _, name := range slices.Sorted(maps.Keys(users)) {
		out.Users = append(out.Users, userMessage(users[name]))
	}
	return out, nil
}

func userMessage(u *access.Account) *adminv1.User {
	if u == nil {
		return nil
	}
	out := &adminv1.User{Name: u.Name, Roles: u.Roles, CreatedAt: timestamp(u.CreatedAt)}
	for _, m := range slices.Sorted(maps.Keys(u.Scram)) {
		out.Mechanisms = append(out.Mechanisms, string(m))
	}
	return out
}

// passwordMin is the least length of a password that somebody chose. Without a bound on the number of
// guesses that a thief of the metadata has, shorter ones are soon found.
const passwordMin = 8

// credentials makes those of a password for every mechanism. An empty password is replaced by a new one,
// which is returned.
func credentials(password string) (map[access.Mechanism]access.Scram, string, error) {
	made := ""
	if password == "" {
		made = rand.Text()
		password = made
	}
	if len(password) < passwordMin {
		return nil, "", invalid("password", "a short one", "8 characters or more")
	}
	out := map[access.Mechanism]access.Scram{}
	for _, m := range access.Mechanisms {
		salt := make([]byte, 16)
		_, _ = rand.Read(salt) // never fails
		scram, err := access.ScramOfPassword(m, password, salt, access.Iterations)
		if err != nil {
			return nil, "", err
		}
		out[m] = scram
	}
	return out, made, nil
}

// CreateUser makes a user.
func (s accessService) CreateUser(ctx context.Context, request *adminv1.CreateUserRequest) (*adminv1.CreateUserResponse, error) {
	command := &metadata.ChangeUser{
		Name: names.User(request.GetName()), New: true, Grant: s.roleNames(request.GetRoles()),
		By: callerOf(ctx).proof,
	}
	// A user without a password has the name that a certificate, an OIDC token or a backup gives it.
	isChosen := !request.GetWithoutPassword() && s.backend.Access().Users[command.Name] == nil
	if isChosen && command.Name != strings.TrimSpace(command.Name) {
		return nil, invalid("name", fmt.Sprintf("%.80q", command.Name), "a name without white space at its start or end")
	}
	made, err := setPassword(command, !request.GetWithoutPassword(), request.GetPassword())
	if err != nil {
		return nil, err
	}
	return proposeAnswering(ctx, s.service, command, func(d metadata.Decided) *adminv1.CreateUserResponse {
		return &adminv1.CreateUserResponse{User: userMessage(d.After.Access.Users[command.Name]), Password: made}
	})
}

// AlterUser changes a password or roles.
func (s accessService) AlterUser(ctx context.Context, request *adminv1.AlterUserRequest) (*adminv1.AlterUserResponse, error) {
	command := &metadata.ChangeUser{
		Name: names.User(request.GetName()), Existing: true,
		Grant: s.roleNames(request.GetGrant()), Revoke: s.roleNames(request.GetRevoke()),
		By: callerOf(ctx).proof,
	}
	for _, role := range command.Revoke { // After a typo, the user would keep the role that was meant.
		if !slices.Contains(s.backend.Access().Roles(), role) {
			return nil, refusal.New(refusal.RoleNotFound, role, fmt.Sprintf("there is no role %.80q", role),
				"see `ister admin users list` for the roles of each user")
		}
	}
	setsPassword := request.GetPassword() != "" || request.GetNewPassword()
	made, err := setPassword(command, setsPassword, request.GetPassword())
	if err != nil {
		return nil, err
	}
	return proposeAnswering(ctx, s.service, command, func(d metadata.Decided) *adminv1.AlterUserResponse {
		return &adminv1.AlterUserResponse{User: userMessage(d.After.Access.Users[command.Name]), Password: made}
	})
}

// roleNames reads roles that are given as NAME or Role:NAME.
func (s accessService) roleNames(given []string) []string {
	return xslices.Map(given, func(role string) string {
		if name := names.Role(role); name != role && !slices.Contains(s.backend.Access().Roles(), role) {
			return name
		}
		return role
	})
}

// setPassword gives a command its credentials if it is to set any. It returns the password if one was made.
func setPassword(command *metadata.ChangeUser, isWanted bool, password string) (made string, err error) {
	if isWanted {
		command.Set, made, err = credentials(password)
	}
	return made, err
}

// DeleteUser ends a user.
func (s accessService) DeleteUser(ctx context.Context, request *adminv1.DeleteUserRequest) (*adminv1.DeleteUserResponse, error) {
	out := &adminv1.DeleteUserResponse{}
	return out, s.propose(ctx, &metadata.RemoveUser{Name: names.User(request.GetName())}, out)
}

// ListRoles lists all roles, those that exist always first.
func (s accessService) ListRoles(context.Context, *adminv1.ListRolesRequest) (*adminv1.ListRolesResponse, error) {
	state := s.backend.Access()
	out := &adminv1.ListRolesResponse{}
	at := map[string]*adminv1.Role{}
	add := func(name, summary string) {
		if at[name] == nil {
			at[name] = &adminv1.Role{Name: name, Summary: summary}
			out.Roles = append(out.Roles, at[name])
		}
	}
	for _, b := range access.BuiltInRoles {
		add(b.Name, b.Summary)
		at[b.Name].Rules = xslices.Map(b.Rules, ruleMessage)
	}
	for _, name := range state.Roles() {
		add(name, "")
		of := access.Role(name)
		filter := access.Everything
		filter.Principal = &of
		at[name].Rules = append(at[name].Rules, xslices.Map(state.Rules(filter), ruleMessage)...)
	}
	for _, user := range slices.Sorted(maps.Keys(state.Users)) {
		for _, role := range state.Users[user].Roles {
			at[role].Users = append(at[role].Users, user)
		}
	}
	return out, nil
}

// lifetime is how long a token is to be good. Its bounds are judged later.
func lifetime(seconds int64, usual time.Duration) time.Duration {
	return cmp.Or(time.Duration(max(min(seconds, math.MaxInt32), math.MinInt32))*time.Second, usual)
}

// loginValid is how long a token is good unless the request says.
const loginValid = 30 * 24 * time.Hour

// CreateToken makes a login. One that is made with a token ends with that at the latest, so that a stolen one
// does not live for ever.
func (s accessService) CreateToken(ctx context.Context, request *adminv1.CreateTokenRequest) (*adminv1.CreateTokenResponse, error) {
	who := callerOf(ctx)
	user := cmp.Or(names.User(request.GetUser()), who.principal.Name)
	if request.GetUser() == "" && who.principal == access.Anonymous {
		return nil, refusal.New(refusal.LoginRequired, "token", "a token is for a user, and nobody has logged in", "name the user, or log in: `ister admin login NAME`")
	}
	isAdmin := s.backend.Access().Authorize(who.principal, who.host, access.Alter, access.AccessPart).Allowed
	if !who.proof.HasSecret() && !isAdmin {
		return nil, refusal.New(refusal.NotAuthorized, "token",
			"a certificate alone makes no token, which would outlive the certificate and its CA",
			"use the certificate itself, or ask an admin for `ister admin tokens create --user NAME`")
	}
	valid := lifetime(request.GetValidSeconds(), loginValid)
	now := s.now().UTC()
	random := make([]byte, 24)
	_, _ = rand.Read(random) // never fails
	token, text, err := access.NewToken(hex.EncodeToString(random[:8]), rand.Text(), random[8:])
	if err != nil {
		return nil, err
	}
	token.User, token.CreatedAt, token.ExpiresAt, token.Note = user, now, now.Add(valid), request.GetNote()
	if until := who.proof.Until; !until.IsZero() && access.User(user) == who.principal && until.Before(token.ExpiresAt) {
		token.ExpiresAt = until
	}
	out := &adminv1.CreateTokenResponse{Token: text, Info: s.token(&token)}
	return out, s.propose(ctx, &metadata.CreateToken{Token: token, By: who.proof}, out)
}

func (s accessService) token(t *access.Token) *adminv1.Token {
	return &adminv1.Token{
		Id: t.ID, User: t.User, Note: t.Note, CreatedAt: timestamp(t.CreatedAt), ExpiresAt: timestamp(t.ExpiresAt), Expired: !s.now().Before(t.ExpiresAt),
	}
}

// ListTokens lists the tokens that the caller may see, expired ones too.
func (s accessService) ListTokens(ctx context.Context, _ *adminv1.ListTokensRequest) (*adminv1.ListTokensResponse, error) {
	state, who := s.backend.Access(), callerOf(ctx)
	all := state.Authorize(who.principal, who.host, access.Describe, access.AccessPart).Allowed
	out := &adminv1.ListTokensResponse{}
	for _, id := range slices.Sorted(maps.Keys(state.Tokens)) {
		if id == access.BootstrapTokenID {
			continue
		}
		if t := state.Tokens[id]; all || access.User(t.User) == who.principal {
			out.Tokens = append(out.Tokens, s.token(t))
		}
	}
	return out, nil
}

// RevokeToken ends a login.
func (s accessService) RevokeToken(ctx context.Context, request *adminv1.RevokeTokenRequest) (*adminv1.RevokeTokenResponse, error) {
	state, who := s.backend.Access(), callerOf(ctx)
	if t := state.Tokens[request.GetId()]; t == nil || access.User(t.User) != who.principal {
		if d := state.Authorize(who.principal, who.host, access.Alter, access.AccessPart); !d.Allowed {
			return nil, d.Refusal(who.principal, access.Alter, access.AccessPart)
		}
	}
	out := &adminv1.RevokeTokenResponse{}
	return out, s.propose(ctx, &metadata.RevokeToken{ID: request.GetId()}, out)
}

// auditUsual is how many changes are listed unless the request says.
const auditUsual = 100

// ListAudit lists the changes that this node was asked for.
func (s accessService) ListAudit(ctx context.Context, request *adminv1.ListAuditRequest) (*adminv1.ListAuditResponse, error) {
	limit := int(request.GetLimit())
	if limit < 0 || limit > auditMax {
		return nil, invalid("limit", "another number", "1 to 1000")
	}
	entries := s.audited.latest(cmp.Or(limit, auditUsual), s.viewer(callerOf(ctx)))
	return &adminv1.ListAuditResponse{Entries: entries}, nil
}
