package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

func init() {
	register(api{
		key: kmsg.DeleteACLs, name: "DeleteACLs", min: 1, max: 3, flexible: 2, bytesMax: 2 << 20,
		rights: rights{whole: all(mayCluster(access.Alter, access.AccessPart))},
		start:  withCall(deleteACLs), isChange: true,
	})
}

// deleteACLs removes the rows of the rule table that any of the filters lets through, in one step.
func deleteACLs(ctx context.Context, k *call, req *kmsg.DeleteACLsRequest, resp *kmsg.DeleteACLsResponse) {
	rules, change := k.view.Image.Access, metadata.ChangeRules{}
	resp.Results = make([]kmsg.DeleteACLsResponseResult, len(req.Filters))
	for i, f := range req.Filters {
		filter, err := ruleFilter(f)
		if err != nil {
			resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = codeOf(err), messageOf(err)
			continue
		}
		for _, r := range rules.Rules(filter) {
			change.Remove = append(change.Remove, r)
			resp.Results[i].MatchingACLs = append(resp.Results[i].MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
				ResourceType: kmsg.ACLResourceType(r.Resource.Type), ResourceName: r.Resource.Name,
				ResourcePatternType: kmsg.ACLResourcePatternType(r.Pattern), Principal: r.Principal.String(), Host: r.Host,
				Operation: kmsg.ACLOperation(r.Action), PermissionType: kmsg.ACLPermissionType(r.Effect),
			})
		}
	}
	if len(change.Remove) == 0 {
		return
	}
	if err := k.change(ctx, &change); err != nil {
		for i := range resp.Results {
			for j := range resp.Results[i].MatchingACLs {
				m := &resp.Results[i].MatchingACLs[j]
				m.ErrorCode, m.ErrorMessage = codeOf(err), messageOf(err)
			}
		}
	}
}
