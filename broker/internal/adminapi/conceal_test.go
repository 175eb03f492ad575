package adminapi

import (
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// viewerWithout may describe the placement and the topic orders, and is denied one topic.
func viewerWithout(denied string) viewer {
	ben, state, im := access.User("ben"), access.New(), metadata.Empty()
	state.Enabled = true
	im.Namespaces["default"], im.Namespaces["hr"] = &metadata.Namespace{}, &metadata.Namespace{}
	for r, effect := range map[access.Resource]access.Effect{
		access.PlacementPart: access.Allow, topicResource("orders"): access.Allow, topicResource(denied): access.Deny,
	} {
		state.Add(access.Rule{
			Principal: ben, Host: access.AnyHost, Resource: r, Pattern: access.Literal,
			Action: access.All, Effect: effect,
		})
	}
	return viewer{caller{principal: ben}, state, im}
}

func TestFindingsLoseTheNamesOfDeniedTopics(t *testing.T) {
	v := viewerWithout("hr.pay")
	for given, want := range map[string]string{
		"/hr/pay":                         "(hidden)",
		"/hr/pay-3 and /hr/pay/3":         "(hidden) and (hidden)/3",
		"see `topics describe /hr/pay`":   "see `topics describe (hidden)`",
		"[/hr/pay-0,/hr/pay-1] /hr/pay.":  "[(hidden),(hidden)] (hidden)",
		"/hr/payday /default/pay /var/db": "/hr/payday /default/pay /var/db",
	} {
		shared := []string{given}
		answer := &adminv1.CheckBrokerResponse{Findings: []*adminv1.Finding{{Message: given, Sample: shared}}}
		v.concealNames(answer)
		if f := answer.GetFindings()[0]; f.GetMessage() != want || f.GetSample()[0] != want || shared[0] != given {
			t.Errorf("%q: got %v, expected %q", given, f, want)
		}
	}
}

func TestAGroupWithAHiddenAssignmentShowsMembersOnlyWhereKafkaDoes(t *testing.T) {
	for kind, want := range map[group.Kind]int{group.Classic: 1, group.Consumer: 0, group.Share: 0, group.Streams: 0} {
		var o group.Overview
		o.Kind, o.Members = kind, make([]group.MemberDescription, 1)
		for _, topic := range []string{"orders", "payroll"} {
			at := group.TopicPartition{Topic: topic}
			o.Positions = append(o.Positions, group.Position{TopicPartition: at, Member: "m"})
		}
		got := viewerWithout("payroll").visibleOverview(o)
		if len(got.Members) != want || len(got.Positions) != 1 || len(got.Positions[0].Member) != want {
			t.Errorf("%s: got %+v", kind, got)
		}
	}
}
