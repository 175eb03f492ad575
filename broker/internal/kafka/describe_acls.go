package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
)

func init() {
	register(api{
		key: kmsg.DescribeACLs, name: "DescribeACLs", min: 1, max: 3, flexible: 2, bytesMax: 64 << 10,
		rights: rights{whole: all(mayCluster(access.Describe, access.AccessPart))},
		start:  small(describeACLs),
	})
}

// describeACLs lists the rows of the rule table that a filter lets through, by the resource that they are about.
func describeACLs(_ context.Context, l *listener, req *kmsg.DescribeACLsRequest, resp *kmsg.DescribeACLsResponse) {
	filter, err := ruleFilter(kmsg.DeleteACLsRequestFilter{
		ResourceType: req.ResourceType, ResourceName: req.ResourceName, ResourcePatternType: req.ResourcePatternType,
		Principal: req.Principal, Host: req.Host, Operation: req.Operation, PermissionType: req.PermissionType,
	})
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err)
		return
	}
	for _, r := range l.backend.View().Image.Access.Rules(filter) { // they come sorted by principal
		row := kmsg.DescribeACLsResponseResourceACL{
			Principal: r.Principal.String(), Host: r.Host, Operation: kmsg.ACLOperation(r.Action), PermissionType: kmsg.ACLPermissionType(r.Effect),
		}
		at := kmsg.DescribeACLsResponseResource{
			ResourceType: kmsg.ACLResourceType(r.Resource.Type), ResourceName: r.Resource.Name, ResourcePatternType: kmsg.ACLResourcePatternType(r.Pattern),
		}
		addRow(resp, at, row)
	}
}

func addRow(resp *kmsg.DescribeACLsResponse, at kmsg.DescribeACLsResponseResource, row kmsg.DescribeACLsResponseResourceACL) {
	for i := range resp.Resources {
		r := &resp.Resources[i]
		if r.ResourceType == at.ResourceType && r.ResourceName == at.ResourceName && r.ResourcePatternType == at.ResourcePatternType {
			r.ACLs = append(r.ACLs, row)
			return
		}
	}
	at.ACLs = append(at.ACLs, row)
	resp.Resources = append(resp.Resources, at)
}

// ruleFilter reads a filter. Its numbers are those of package access, which has them from the protocol.
func ruleFilter(f kmsg.DeleteACLsRequestFilter) (access.Filter, error) {
	out := access.Filter{
		Host: f.Host, Type: access.ResourceType(f.ResourceType), Name: f.ResourceName, Pattern: access.Pattern(f.ResourcePatternType),
		Action: access.Action(f.Operation), Effect: access.Effect(f.PermissionType),
	}
	if f.Principal != nil {
		p := principalOf(*f.Principal) // One that no ACL can have matches none.
		out.Principal = &p
	}
	isKnown := (out.Type == access.AnyType || out.Type.Valid()) && (out.Action == access.AnyAction || out.Action.Valid()) &&
		(out.Pattern == access.AnyPattern || out.Pattern == access.Match || out.Pattern.Valid()) &&
		(out.Effect == access.AnyEffect || out.Effect.Valid())
	if !isKnown {
		return out, kerr.InvalidRequest
	}
	return out, nil
}
