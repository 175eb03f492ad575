package adminapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The codes of findings about ACLs and quotas.
const (
	codeRuleNeverMatches  = "ACL_NEVER_MATCHES"
	codeRuleDoubtful      = "ACL_DOUBTFUL"
	codeRuleNamesUnknown  = "ACL_NAMES_UNKNOWN"
	codeQuotaNeverMatches = "QUOTA_NEVER_MATCHES"
)

// accessFindingsMax bounds the findings about stored ACLs and quotas. The next ones show once these are mended.
const accessFindingsMax = 20

// ListRules lists the rules that somebody made.
func (s accessService) ListRules(
	_ context.Context, request *adminv1.ListRulesRequest,
) (*adminv1.ListRulesResponse, error) {
	filter := access.Everything
	if given := request.GetPrincipal(); given != "" {
		p, err := access.ParsePrincipal(given)
		if err != nil {
			return nil, err
		}
		filter.Principal = &p
	}
	rules := s.backend.Access().Rules(filter)
	if given := request.GetResource(); given != "" {
		typed, pattern, err := access.ParseResource(given)
		if err != nil {
			return nil, err
		}
		meant := access.Meant(typed, pattern)
		filter.Type, filter.Name, filter.Pattern = meant.Type, &meant.Name, access.Match
		rules = xslices.Filter(rules, func(r access.Rule) bool {
			return filter.Matches(r) || ruleMessage(r).GetResource() == given
		})
	}
	return &adminv1.ListRulesResponse{Rules: xslices.Map(rules, ruleMessage)}, nil
}

// ChangeRules adds and removes rules.
func (s accessService) ChangeRules(
	ctx context.Context, request *adminv1.ChangeRulesRequest,
) (*adminv1.ChangeRulesResponse, error) {
	command := &metadata.ChangeRules{}
	out := &adminv1.ChangeRulesResponse{}
	state := s.backend.Access()
	for _, m := range request.GetAdd() {
		r, err := ruleToAdd(state, m, request.GetIsTyped())
		if err != nil {
			return nil, err
		}
		command.Add, out.Added = append(command.Add, r), append(out.Added, ruleMessage(r))
		if warning := cmp.Or(flawFinding(state, r), s.unknownNames(ctx, r)); warning != nil {
			out.Warnings = append(out.Warnings, warning)
		}
	}
	for _, m := range request.GetRemove() {
		r, err := ruleToRemove(state, m, request.GetIsTyped())
		if err != nil {
			return nil, err
		}
		command.Remove, out.Removed = append(command.Remove, r), append(out.Removed, ruleMessage(r))
	}
	return out, s.propose(ctx, command, out)
}

// ruleToAdd reads a typed rule as it was meant. It refuses one that can never match, and a deny that probably never does:
// nobody notices that it protects nothing, while a missing right shows at once.
func ruleToAdd(state *access.State, m *adminv1.Rule, isTyped bool) (access.Rule, error) {
	r, err := ruleOf(m)
	if err != nil || !isTyped {
		return r, err
	}
	r.Resource = access.Meant(r.Resource, r.Pattern)
	switch flaw, unasked := state.FlawOf(r), access.UnaskedAction(r); {
	case flaw.IsCertain:
		return r, refusal.New(refusal.InvalidArgument, r.String(), "this ACL could never match: "+flaw.Why, flaw.Instead)
	case unasked.Why != "" && !state.Has(r): // It would allow nothing but the describe that it implies.
		return r, refusal.New(refusal.InvalidArgument, r.String(), "this ACL could never match: "+unasked.Why, unasked.Instead)
	case flaw.Why != "" && r.Effect == access.Deny && !state.Has(r):
		return r, refusal.New(refusal.InvalidArgument, r.String(), "this ACL would probably deny nothing: "+flaw.Why,
			flaw.Instead+". If the names are meant letter by letter, give --literal")
	}
	return r, access.CheckRule(r)
}

// ruleToRemove finds the stored rule that is listed as m. Only where there is none does m mean what it would when added.
func ruleToRemove(state *access.State, m *adminv1.Rule, isTyped bool) (access.Rule, error) {
	r, err := ruleOf(m)
	if err != nil {
		return r, err
	}
	readings := []access.Rule{r}
	if isTyped {
		literal, meant := r, r
		if r.Pattern == access.Prefixed {
			literal.Pattern, literal.Resource.Name = access.Literal, r.Resource.Name+access.Everybody
		}
		meant.Resource = access.Meant(r.Resource, r.Pattern)
		readings = append(readings, literal, meant)
	}
	stored, isThere := xslices.Find(readings, state.Has)
	switch {
	case !isThere:
		return r, refusal.New(refusal.RuleNotFound, r.String(), "there is no such rule: "+r.String(),
			"see `ister admin acls list`")
	case access.IsBuiltIn(stored):
		return r, refusal.New(refusal.RuleNotFound, r.String(), "this rule exists always, and cannot be removed",
			"take the role from its users: `ister admin users alter NAME --revoke ROLE`")
	}
	return stored, nil
}

// unknownNames warns of a deny that names a user, a role or a topic that the cluster does not have, as after a typo.
func (s accessService) unknownNames(ctx context.Context, r access.Rule) *adminv1.Finding {
	state, p, who := s.backend.Access(), r.Principal, callerOf(ctx)
	why := ""
	switch {
	case r.Effect != access.Deny:
	case state.Holder(p) != p:
		why = fmt.Sprintf("it counts for %s, since a certificate is the user of its common name", state.Holder(p))
	case p.Type == access.TypeRole && !slices.Contains(state.Roles(), p.Name):
		why = fmt.Sprintf("nobody has the role %q", p.Name)
	case p.Type == access.TypeUser && state.Users[p.Name] == nil && p != access.Anonymous && p.Name != access.Everybody:
		why = fmt.Sprintf("there is no user %q, though a certificate or an OIDC token may have that name", p.Name)
	case r.Resource.Type == access.Topic && r.Pattern == access.Literal && r.Resource.Name != access.Everybody &&
		state.Authorize(who.principal, who.host, access.Describe, r.Resource).Allowed &&
		s.backend.Image().TopicByKafkaName(r.Resource.Name) == nil:
		why = fmt.Sprintf("there is no topic %q yet", r.Resource.Name)
	}
	if why == "" {
		return nil
	}
	return &adminv1.Finding{
		Code: codeRuleNamesUnknown, Severity: adminv1.Finding_INFO, Object: r.String(), Message: why,
		Remedy: "check the spelling",
	}
}

// accessFindings are about the stored ACLs and quotas that do not do what they seem to, the gravest first.
func accessFindings(state *access.State) []*adminv1.Finding {
	var out []*adminv1.Finding
	for _, r := range state.Rules(access.Everything) {
		if f := flawFinding(state, r); f != nil {
			out = append(out, f)
		}
	}
	for _, limits := range state.Limits() {
		if f := quotaFinding(state, limits.Entity); f != nil {
			out = append(out, f)
		}
	}
	slices.SortStableFunc(out, func(a, b *adminv1.Finding) int { return cmp.Compare(b.GetSeverity(), a.GetSeverity()) })
	return out[:min(len(out), accessFindingsMax)]
}

func flawFinding(state *access.State, r access.Rule) *adminv1.Finding {
	flaw := state.FlawOf(r)
	if flaw.Why == "" {
		return nil
	}
	m := ruleMessage(r)
	remove := fmt.Sprintf("acls remove %s %s %s %s", r.Effect, text.Word(m.GetPrincipal()), r.Action,
		text.Word(m.GetResource()))
	if m.GetHost() != "" {
		remove += " --from " + text.Word(m.GetHost())
	}
	if m.GetLiteral() {
		remove += " --literal"
	}
	f := &adminv1.Finding{
		Code: codeRuleDoubtful, Severity: adminv1.Finding_INFO, Object: r.String(),
		Message: fmt.Sprintf("the ACL %.300q probably never matches: %s", r, flaw.Why),
		Remedy:  fmt.Sprintf("%s; remove this one with `%s`", flaw.Instead, remove),
	}
	if r.Effect == access.Deny && r.Resource.Type == access.Topic {
		f.Remedy = fmt.Sprintf("%s; unless it protects a schema subject of that very name, remove this one with `%s`",
			flaw.Instead, remove)
	}
	if flaw.IsCertain {
		f.Code, f.Message = codeRuleNeverMatches, fmt.Sprintf("the ACL %.300q never matches: %s", r, flaw.Why)
	}
	if flaw.IsCertain && r.Effect == access.Deny {
		f.Severity = adminv1.Finding_WARNING
	}
	return f
}

func quotaFinding(state *access.State, e access.Entity) *adminv1.Finding {
	flaw := state.FlawOfQuota(e)
	if flaw.Why == "" {
		return nil
	}
	var flags []string
	for _, part := range []struct {
		flag string
		name access.EntityName
	}{{"--user", e.User}, {"--client-id", e.Client}} {
		if name, _ := part.name.Name(); name != "" {
			flags = append(flags, part.flag+" "+text.Word(name))
		}
	}
	of := strings.Join(flags, " ")
	if e.User == access.Named(access.Everybody) || e.Client == access.Named(access.Everybody) {
		of += " --literal"
	}
	return &adminv1.Finding{
		Code: codeQuotaNeverMatches, Severity: adminv1.Finding_INFO, Object: "quota " + of,
		Message: "a quota probably limits nobody: " + flaw.Why,
		Remedy:  fmt.Sprintf("%s; remove this one with `quotas remove %s`", flaw.Instead, of),
	}
}
