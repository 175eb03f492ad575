package kafka

import (
	"cmp"
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	register(api{
		key: kmsg.CreateACLs, name: "CreateACLs", min: 1, max: 3, flexible: 2, bytesMax: 2 << 20,
		rights: rights{whole: all(mayCluster(access.Alter, access.AccessPart))},
		start:  withCall(createACLs), isChange: true,
	})
}

// createACLs adds rows to the rule table: all that can be, in one step.
func createACLs(ctx context.Context, k *call, req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse) {
	errs, change := make([]error, len(req.Creations)), metadata.ChangeRules{}
	for i, c := range req.Creations {
		var rule access.Rule
		if rule, errs[i] = ruleOf(c); errs[i] == nil {
			errs[i] = k.checkSubject(rule)
		}
		if errs[i] == nil {
			change.Add = append(change.Add, rule)
		}
	}
	var failed error
	if len(change.Add) > 0 {
		failed = k.change(ctx, &change)
	}
	for _, err := range errs {
		err = cmp.Or(err, failed)
		resp.Results = append(resp.Results, kmsg.CreateACLsResponseResult{ErrorCode: codeOf(err), ErrorMessage: messageOf(err)})
	}
}

func ruleOf(c kmsg.CreateACLsRequestCreation) (access.Rule, error) {
	principal := principalOf(c.Principal)
	rule := access.Rule{
		Principal: principal, Host: c.Host, Resource: access.Resource{Type: access.ResourceType(c.ResourceType), Name: c.ResourceName},
		Pattern: access.Pattern(c.ResourcePatternType), Action: access.Action(c.Operation), Effect: access.Effect(c.PermissionType),
	}
	return rule, access.CheckRule(rule)
}

// checkSubject refuses a new ACL that would count for a certificate in Kafka, and not here. A restore brings back
// whatever was stored.
func (k *call) checkSubject(r access.Rule) error {
	state := k.view.Image.Access
	flaw := state.SubjectFlaw(r)
	if flaw.Why == "" || state.Has(r) || k.isRestore() {
		return nil
	}
	return refusal.New(refusal.InvalidArgument, r.String(), "this ACL could never match: "+flaw.Why, flaw.Instead)
}

// principalOf reads TYPE:NAME. Unlike the admin API, Kafka's protocol has no short form for users.
func principalOf(text string) access.Principal {
	kind, name, _ := strings.Cut(text, ":")
	return access.Principal{Type: kind, Name: name}
}
