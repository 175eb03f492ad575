package adminapi

import (
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
)

// A backup goes by these counts to say that it is incomplete.
func TestListsCountWhatTheCallerMayNotSee(t *testing.T) {
	sees := func(name string) bool { return name == "open" }
	topics, groups := &adminv1.ListTopicsResponse{}, &adminv1.ListGroupsResponse{}
	for _, name := range []string{"open", "secret", "__consumer_offsets"} {
		topics.Topics = append(topics.Topics, &adminv1.Topic{Name: "/default/" + name, KafkaName: name})
		groups.Groups = append(groups.Groups, &adminv1.Group{GroupId: name})
	}
	permissions[adminv1connect.TopicsServiceListTopicsProcedure].hide(topics, sees)
	permissions[adminv1connect.GroupsServiceListGroupsProcedure].hide(groups, sees)
	if len(topics.GetTopics()) != 1 || topics.GetHidden() != 1 || len(groups.GetGroups()) != 1 || groups.GetHidden() != 2 {
		t.Errorf("got %v and %v", topics, groups)
	}
}
