package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The admin API writes both the prefix "pay" and the literal name "pay*" as "group:pay*", and parses that text as the
// prefix. So ACLs whose literal name ends in a star are read and written through Kafka's API, which has a field for the
// pattern type.

// The admin API's names for the numbers in Kafka's ACL enums.
var (
	effectWords    = []string{2: "deny", "allow"}
	resourceWords  = []string{2: "topic", "group", "cluster", "transactional-id", "delegation-token", "user"}
	operationWords = []string{
		2: "all", "read", "write", "create", "delete", "alter", "describe", "cluster-action", "describe-configs",
		"alter-configs", "idempotent-write", "create-tokens", "describe-tokens", "two-phase-commit",
	}
)

const anyHost = "*"

func wordAt[T ~int8](words []string, number T) string {
	if number < 0 || int(number) >= len(words) {
		return ""
	}
	return words[number]
}

// readsAsPrefix reports whether the admin API would parse the ACL's resource as a prefix.
func (r Rule) readsAsPrefix() bool {
	_, name, _ := strings.Cut(r.Resource, ":")
	return len(name) > 1 && strings.HasSuffix(name, "*")
}

func (r Rule) allows() bool { return r.Effect != wordAt(effectWords, kmsg.ACLPermissionTypeDeny) }

func (r Rule) asLiteral() Rule {
	r.Literal = true
	return r
}

// starredLiterals lists the ACLs whose literal name the admin API would mistake for a prefix.
func (c *cluster) starredLiterals(ctx context.Context) (out []Rule, _ error) {
	request := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	described, err := request.RequestWith(ctx, c.client)
	if err == nil {
		err = kerr.ErrorForCode(described.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("look up the pattern types of ACLs: %w", err)
	}
	for _, resource := range described.Resources {
		for _, acl := range resource.ACLs {
			r := Rule{
				Effect: wordAt(effectWords, acl.PermissionType), Principal: acl.Principal,
				Action:   wordAt(operationWords, acl.Operation),
				Resource: wordAt(resourceWords, resource.ResourceType) + ":" + resource.ResourceName,
			}
			if acl.Host != anyHost {
				r.Host = acl.Host
			}
			if r.readsAsPrefix() {
				out = append(out, r)
			}
		}
	}
	return out, nil
}

// markLiterals finds out which of the ACLs that the admin API has listed are for a literal name.
func (c *cluster) markLiterals(ctx context.Context, a *Access) error {
	a.PatternsKnown = true
	if !slices.ContainsFunc(a.Rules, Rule.readsAsPrefix) {
		return nil
	}
	literals, err := c.starredLiterals(ctx)
	for _, r := range literals {
		// If there is also an ACL for the prefix, the list has the same entry twice, and only one entry is marked.
		if i := slices.Index(a.Rules, r); i >= 0 && r.allows() {
			a.Rules, a.LiteralRules = slices.Delete(a.Rules, i, i+1), append(a.LiteralRules, r.asLiteral())
		} else if i >= 0 {
			a.Rules[i] = r.asLiteral()
		}
	}
	return err
}

// settlePatterns chooses the pattern types for a backup that did not record them. An ACL that this cluster already has
// for the literal name is taken as literal. The other deny ACLs become prefixes, which deny no less. The other allow
// ACLs could grant more as prefixes, so they are left out and returned as ambiguous, for a person to add.
func (c *cluster) settlePatterns(ctx context.Context, a *Access) (settled *Access, ambiguous []Rule, _ error) {
	if a.PatternsKnown || !slices.ContainsFunc(a.Rules, Rule.readsAsPrefix) {
		return a, nil, nil
	}
	literals, err := c.starredLiterals(ctx)
	if err != nil {
		return nil, nil, err
	}
	settled = &Access{Users: a.Users, Quotas: a.Quotas}
	for _, r := range a.Rules {
		switch at := slices.Index(literals, r); {
		case !r.readsAsPrefix() || !r.allows():
			settled.Rules = append(settled.Rules, r)
		case at >= 0:
			settled.Rules = append(settled.Rules, r.asLiteral())
			literals = slices.Delete(literals, at, at+1)
		default:
			ambiguous = append(ambiguous, r)
		}
	}
	return settled, ambiguous, nil
}

// createLiterals adds ACLs for the literal names of their resources.
func (o Options) createLiterals(ctx context.Context, rules []Rule) error {
	if len(rules) == 0 {
		return nil
	}
	request := kmsg.NewPtrCreateACLsRequest()
	for _, r := range rules {
		kind, name, _ := strings.Cut(r.Resource, ":")
		one := kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(slices.Index(resourceWords, kind)), ResourceName: name,
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: r.Principal, Host: anyHost,
			Operation:      kmsg.ACLOperation(slices.Index(operationWords, r.Action)),
			PermissionType: kmsg.ACLPermissionType(slices.Index(effectWords, r.Effect)),
		}
		if r.Host != "" {
			one.Host = r.Host
		}
		request.Creations = append(request.Creations, one)
	}
	return retry(ctx, func(ctx context.Context) error {
		created, err := request.RequestWith(ctx, o.Kafka)
		for i := 0; err == nil && i < len(created.Results); i++ {
			result := created.Results[i]
			if err = kerr.ErrorForCode(result.ErrorCode); err != nil && result.ErrorMessage != nil {
				err = errors.Join(err, errors.New(*result.ErrorMessage))
			}
		}
		return err
	})
}
