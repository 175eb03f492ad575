package adminapi

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/names"
)

// permission is what a method needs. A test fails for a method that has none.
type permission struct {
	needs access.Permission
	// or, when not zero, is enough in place of needs.
	or access.Permission
	// of gives the name of the resource that a request is about, where needs has none.
	of func(request any) string
	// own reports a request about the caller alone, which needs no more than a login.
	own func(request any, c caller) bool
	// hide takes out of an answer what the caller may not see. Such a method is open to all.
	hide func(answer any, sees func(name string) bool)
	// early is answered by old rules, too: it helps a cluster that has no quorum.
	early bool
	note  string
}

// on needs one action on a part of the cluster.
func on(a access.Action, part access.Resource) permission {
	return permission{needs: access.On(a, part)}
}

// onNamed needs an action on the resource whose name is in the request.
func onNamed[Request any](a access.Action, t access.ResourceType, name func(Request) string) permission {
	return permission{needs: access.OnAny(a, t), of: func(request any) string {
		r, ok := request.(Request)
		if !ok {
			return ""
		}
		return name(r)
	}}
}

// onTopic needs an action on the topic that the request names.
func onTopic(a access.Action) permission {
	return onNamed(a, access.Topic, func(r interface{ GetName() string }) string { return names.KafkaTopic(r.GetName()) })
}

func onGroup(a access.Action) permission {
	return onNamed(a, access.Group, func(r interface{ GetGroupId() string }) string { return r.GetGroupId() })
}

func onTransaction(a access.Action) permission {
	return onNamed(a, access.TransactionalID, func(r interface{ GetTransactionalId() string }) string {
		return r.GetTransactionalId()
	})
}

// listing is a method whose answer has only what the caller may describe.
func listing[T any](t access.ResourceType, hide func(answer T, sees func(string) bool)) permission {
	return permission{needs: access.OnAny(access.Describe, t), note: "lists only what the caller may describe", hide: func(answer any, sees func(string) bool) {
		hide(answer.(T), sees)
	}}
}

// permissions has every method of the admin API. A service that registers itself adds its own.
var permissions = map[string]permission{
	adminv1connect.BrokerConfigServiceGetBrokerConfigProcedure:   on(access.DescribeConfigs, access.ClusterResource),
	adminv1connect.BrokerConfigServiceAlterBrokerConfigProcedure: on(access.AlterConfigs, access.ClusterResource),

	adminv1connect.TopicsServiceCreateTopicProcedure: {
		needs: access.OnAny(access.Create, access.Topic), or: access.On(access.Create, access.ClusterResource), of: onTopic(access.Create).of,
	},
	adminv1connect.TopicsServiceFollowTopicProcedure: on(access.Alter, access.PlacementPart),
	adminv1connect.TopicsServiceListTopicsProcedure: listing(access.Topic, func(r *adminv1.ListTopicsResponse, sees func(string) bool) {
		r.Topics = slices.DeleteFunc(r.GetTopics(), func(t *adminv1.Topic) bool {
			isHidden := !sees(t.GetKafkaName())
			if name, _ := model.ParseTopicName(t.GetName()); isHidden && !name.IsInternal() {
				r.Hidden = proto.Int32(r.GetHidden() + 1)
			}
			return isHidden
		})
	}),
	adminv1connect.TopicsServiceDescribeTopicProcedure:  onTopic(access.Describe),
	adminv1connect.TopicsServiceDeleteTopicProcedure:    onTopic(access.Delete),
	adminv1connect.TopicsServiceAlterTopicProcedure:     onTopic(access.AlterConfigs),
	adminv1connect.TopicsServiceAddPartitionsProcedure:  onTopic(access.Alter),
	adminv1connect.TopicsServiceDeleteRecordsProcedure:  onTopic(access.Delete),
	adminv1connect.TopicsServiceGetStandbyProcedure:     onTopic(access.Describe),
	adminv1connect.TopicsServicePromoteTopicProcedure:   on(access.Alter, access.PlacementPart),
	adminv1connect.TopicsServiceMoveTopicProcedure:      on(access.Alter, access.PlacementPart),
	adminv1connect.TopicsServiceSetReplicationProcedure: on(access.Alter, access.PlacementPart),
	adminv1connect.TopicsServiceRecoverTopicProcedure:   on(access.Alter, access.PlacementPart),

	adminv1connect.TopicsServiceHoldCompactionProcedure: {
		needs: access.On(access.Alter, access.PlacementPart), early: true,
	},
	adminv1connect.TopicsServiceReleaseCompactionProcedure: {
		needs: access.On(access.Alter, access.PlacementPart), early: true,
	},

	adminv1connect.SalvageServiceDescribeHoldingsProcedure: {needs: access.On(access.Alter, access.NodePart), early: true},
	adminv1connect.SalvageServiceReadReplicaProcedure: {
		needs: access.OnAny(access.Read, access.Topic), of: onTopic(access.Read).of, early: true,
	},

	adminv1connect.NamespacesServiceListNamespacesProcedure:  on(access.Describe, access.PlacementPart),
	adminv1connect.NamespacesServiceCreateNamespaceProcedure: on(access.Create, access.ClusterResource),
	adminv1connect.NamespacesServiceDeleteNamespaceProcedure: on(access.Create, access.ClusterResource),

	adminv1connect.GroupsServiceListGroupsProcedure: listing(access.Group, func(r *adminv1.ListGroupsResponse, sees func(string) bool) {
		all := len(r.GetGroups())
		r.Groups = slices.DeleteFunc(r.GetGroups(), func(g *adminv1.Group) bool { return !sees(g.GetGroupId()) })
		if hidden := all - len(r.GetGroups()); hidden > 0 {
			r.Hidden = proto.Int32(int32(hidden))
		}
	}),
	adminv1connect.GroupsServiceDescribeGroupProcedure: onGroup(access.Describe),
	adminv1connect.GroupsServiceResetOffsetsProcedure: {
		needs: access.OnAny(access.Read, access.Group), of: onGroup(access.Read).of,
		note: "and describe group, read and describe topic; passes over topics that are hidden and not named",
	},
	adminv1connect.GroupsServiceAlterGroupProcedure: {
		needs: access.OnAny(access.AlterConfigs, access.Group), of: onGroup(access.AlterConfigs).of,
		note: "and write or alter-configs for a dead letter topic, with read for the share group's topics",
	},
	adminv1connect.GroupsServiceDeleteGroupProcedure: onGroup(access.Delete),

	adminv1connect.TransactionsServiceListTransactionsProcedure: listing(access.TransactionalID, func(r *adminv1.ListTransactionsResponse, sees func(string) bool) {
		r.Transactions = slices.DeleteFunc(r.GetTransactions(), func(t *adminv1.Transaction) bool { return !sees(t.GetTransactionalId()) })
	}),
	adminv1connect.TransactionsServiceDescribeTransactionProcedure: onTransaction(access.Describe),
	adminv1connect.TransactionsServiceAbortTransactionProcedure:    onTransaction(access.Write),
	adminv1connect.TransactionsServiceHoldCommitsProcedure:         on(access.Alter, access.PlacementPart),
	adminv1connect.TransactionsServiceReleaseCommitsProcedure:      on(access.Alter, access.PlacementPart),

	adminv1connect.AccessServiceGetAccessProcedure: {note: "says who the caller is"},
	adminv1connect.AccessServiceExplainProcedure: {
		needs: access.On(access.Describe, access.AccessPart), note: "everybody may ask about himself",
		own: func(request any, c caller) bool {
			p, err := access.ParsePrincipal(request.(*adminv1.ExplainRequest).GetPrincipal())
			return err == nil && p == c.principal
		},
	},
	adminv1connect.AccessServiceListUsersProcedure:    on(access.Describe, access.AccessPart),
	adminv1connect.AccessServiceListRolesProcedure:    on(access.Describe, access.AccessPart),
	adminv1connect.AccessServiceListRulesProcedure:    on(access.Describe, access.AccessPart),
	adminv1connect.AccessServiceListAuditProcedure:    on(access.Describe, access.AccessPart),
	adminv1connect.AccessServiceSwitchAccessProcedure: on(access.Alter, access.AccessPart),
	adminv1connect.AccessServiceCreateUserProcedure:   on(access.Alter, access.AccessPart),
	adminv1connect.AccessServiceAlterUserProcedure: {
		needs: access.On(access.Alter, access.AccessPart), note: "users may change their own password, logged in with it",
		own: func(request any, c caller) bool {
			r := request.(*adminv1.AlterUserRequest)
			return access.User(names.User(r.GetName())) == c.principal && c.hasPassword && len(r.GetGrant())+len(r.GetRevoke()) == 0
		},
	},
	adminv1connect.AccessServiceDeleteUserProcedure:  on(access.Alter, access.AccessPart),
	adminv1connect.AccessServiceChangeRulesProcedure: on(access.Alter, access.AccessPart),
	adminv1connect.AccessServiceCreateTokenProcedure: {
		needs: access.On(access.Alter, access.AccessPart), note: "users may make tokens for themselves",
		own: func(request any, c caller) bool {
			user := request.(*adminv1.CreateTokenRequest).GetUser()
			return user == "" || access.User(names.User(user)) == c.principal
		},
	},
	adminv1connect.AccessServiceListTokensProcedure: {
		needs: access.On(access.Describe, access.AccessPart), note: "lists only the caller's own tokens without it",
		own: func(any, caller) bool { return true },
	},
	adminv1connect.AccessServiceRevokeTokenProcedure: {
		needs: access.On(access.Alter, access.AccessPart), note: "users may revoke their own tokens",
		own: func(any, caller) bool { return true }, // the method looks whose token it is
	},
}

// Permissions lists what each admin method needs, for the documentation.
func Permissions() []access.Entry {
	out := make([]access.Entry, 0, len(permissions))
	for _, procedure := range slices.Sorted(maps.Keys(permissions)) {
		p := permissions[procedure]
		e := access.Entry{Name: strings.TrimPrefix(procedure, "/ister.admin.v1."), Note: p.note}
		if p.needs != (access.Permission{}) {
			e.Needs = []access.Permission{p.needs}
		}
		if p.or != (access.Permission{}) {
			e.Note = "or " + p.or.String()
		}
		if more, hasMore := furtherNeeds[procedure]; hasMore {
			e.Note = strings.TrimSuffix(more.note+"; "+e.Note, "; ")
		}
		out = append(out, e)
	}
	return out
}

// awaitRules waits until the node knows who may call a method. One that starts does so within moments; one that does not
// answers nobody.
func (s *service) awaitRules(ctx context.Context, procedure string) error {
	needed := RulesPresent
	if permissions[procedure].early {
		needed = RulesOld
	}
	for started := time.Now(); s.backend.RulesAge() < needed; {
		if s.backend.Info().Node == model.NoNode || time.Since(started) > s.wait {
			return refusal.New(refusal.NodeNotReady, "", "this node does not know yet who may do what in its cluster", "try again in a moment, or ask another broker")
		}
		if err := look(ctx); err != nil {
			return err
		}
	}
	return nil
}

// authorize decides whether who asks may call a method.
func (s *service) authorize(c caller, procedure string, request any) error {
	state := s.backend.Access()
	p, known := permissions[procedure]
	if !state.Enabled || p.hide != nil || known && p.needs == (access.Permission{}) {
		return nil
	}
	if !known {
		return refusal.New(refusal.NotAuthorized, procedure, "no permission is known that would allow this method", "report this: it is a fault of this build")
	}
	if p.own != nil && c.principal != access.Anonymous && p.own(request, c) {
		return nil
	}
	r := access.Resource{Type: p.needs.Type, Name: p.needs.Name}
	if p.of != nil {
		r.Name = p.of(request)
	}
	v := viewer{c, state, s.backend.Image()}
	err := v.need(r, p.needs.Action)
	if p.or != (access.Permission{}) && v.may(p.or.Action, access.Resource{Type: p.or.Type, Name: p.or.Name}) {
		err = nil
	}
	if more, hasMore := furtherNeeds[procedure]; hasMore && err == nil {
		err = more.check(v, request)
	}
	return s.refuse(c, err)
}

// hide takes out of an answer what the caller may not see.
func (s *service) hide(c caller, procedure string, answer connect.AnyResponse) {
	v, p := s.viewer(c), permissions[procedure]
	if !v.state.Enabled || answer == nil {
		return
	}
	if p.hide != nil {
		p.hide(answer.Any(), func(name string) bool { return v.sees(access.Resource{Type: p.needs.Type, Name: name}) })
	}
	v.conceal(answer.Any())
	// ACLs name topics too, but Kafka's DescribeAcls shows them all.
	if p.needs.Type == access.Cluster && p.needs.Name != access.AccessPart.Name {
		v.concealNames(answer.Any().(proto.Message))
	}
}

// may reports whether a caller may call a method at all, for at least one resource.
func (s *service) may(c caller, procedure string) bool {
	state := s.backend.Access()
	p := permissions[procedure]
	allowed := func(n access.Permission) bool {
		if n.Name == "" {
			return state.AuthorizeAny(c.principal, c.host, n.Action, n.Type).Allowed
		}
		return state.Authorize(c.principal, c.host, n.Action, access.Resource{Type: n.Type, Name: n.Name}).Allowed
	}
	return !state.Enabled || p.needs == (access.Permission{}) || p.own != nil && c.principal != access.Anonymous || allowed(p.needs) ||
		p.or != (access.Permission{}) && allowed(p.or)
}

// metricsPage shows the metrics to whoever may describe the nodes, without the topics and groups that are hidden.
func (s *service) metricsPage(page func(sees func(access.Resource) bool) http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		o := originOf(r.Context())
		if err := s.awaitRules(r.Context(), adminv1connect.ClusterServiceGetStatusProcedure); err != nil {
			writeRefusal(w, err)
			return
		}
		c := callerOf(r.Context())
		if s.backend.Access().Enabled {
			var err error
			if c, err = s.who(r.Context(), o); err == nil {
				err = s.authorize(c, adminv1connect.ClusterServiceGetStatusProcedure, nil)
			}
			if err != nil {
				s.reportDenial(r.Context(), r.URL.Path, err)
				writeRefusal(w, err)
				return
			}
		}
		page(s.viewer(c).sees).ServeHTTP(w, r)
	})
}
