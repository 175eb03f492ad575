package ops

import (
	"context"

	"github.com/ister-mq/ister/admin/adminv1"
)

// Authorization is switched on, unless Off is set.
type Authorization struct{ Off bool }

// SwitchAccess switches authorization on or off.
var SwitchAccess = define(Op[Authorization, *adminv1.SwitchAccessResponse]{
	Info: Info{
		Command: "access enable", Risk: Disruptive, IsRepeatable: true,
		Short: "Switch authorization on: from then on ACLs decide who may do what",
	},
	Send: func(ctx context.Context, c Cluster, in Authorization) (*adminv1.SwitchAccessResponse, error) {
		return c.Access.SwitchAccess(ctx, &adminv1.SwitchAccessRequest{Enabled: !in.Off})
	},
	Summary: func(in Authorization, _ *adminv1.SwitchAccessResponse) string {
		if in.Off {
			return "Authorization is off: everybody who reaches the cluster may do everything"
		}
		return "Authorization is on"
	},
})

// RuleHelp explains the words of an ACL.
const RuleHelp = `USER is a name, Role:NAME, or "*" for everybody. ACTION is read, write, create, delete,
alter, describe, alter-configs, describe-configs or all. RESOURCE is topic:NAME,
group:NAME, transactional-id:NAME (orders-* for a prefix, "*" for all), cluster, or a
part of it: cluster.node, cluster.controller, cluster.placement, cluster.access. A topic has
either of its names, and topic:/hr/* stands for the namespace hr. A * is a wildcard only
at the end, and one ACL has one name: one that could never match is refused.`

// Question asks whether somebody may do something. Without From, that is from every address.
type Question struct {
	User     string `arg:"USER" doc:"a user, or Role:NAME"`
	Action   string `arg:"ACTION" doc:"such as read"`
	Resource string `arg:"RESOURCE" doc:"such as topic:orders"`
	From     string `doc:"IP address that the user connects from"`
}

// Explain answers a question about access.
var Explain = define(Op[Question, *adminv1.ExplainResponse]{
	Info: Info{
		Command: "access explain USER ACTION RESOURCE", Risk: ReadOnly,
		Short: "Say whether somebody may do something, and which ACL decides",
		Long:  "Say whether somebody may do something, and which ACL decides.\n\n" + RuleHelp,
		Example: `  ister admin access explain anna read topic:orders
  ister admin access explain anna alter cluster.node`,
	},
	Send: func(ctx context.Context, c Cluster, in Question) (*adminv1.ExplainResponse, error) {
		return c.Access.Explain(ctx, &adminv1.ExplainRequest{
			Principal: in.User, Action: in.Action, Resource: in.Resource, Host: in.From,
		})
	},
})

// AboutTopic asks whether the caller may do something with a topic.
func AboutTopic(caller *adminv1.GetAccessResponse, action, topic string) Question {
	return Question{User: caller.GetPrincipal(), Action: action, Resource: "topic:" + topic}
}

// RuleChange adds and removes ACLs. IsTyped says that a person wrote their names, which the cluster then checks.
type RuleChange struct {
	Add, Remove []*adminv1.Rule
	IsTyped     bool
}

// ChangeRules changes ACLs.
var ChangeRules = define(Op[RuleChange, *adminv1.ChangeRulesResponse]{
	Info: Info{Risk: Disruptive, Short: "Add and remove ACLs"},
	Send: func(ctx context.Context, c Cluster, in RuleChange) (*adminv1.ChangeRulesResponse, error) {
		return c.Access.ChangeRules(ctx, &adminv1.ChangeRulesRequest{Add: in.Add, Remove: in.Remove, IsTyped: in.IsTyped})
	},
})
