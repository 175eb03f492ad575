package kafka

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// streamsJoin has member "m" join with one subtopology, which reads a topic and has a store for each changelog.
func streamsJoin(group, source string, changelogs ...kmsg.TopicInfo) *kmsg.StreamsGroupHeartbeatRequest {
	none := []kmsg.TaskIDs{}
	return &kmsg.StreamsGroupHeartbeatRequest{
		Group: group, MemberID: "m", RebalanceTimeoutMillis: 60_000,
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: []string{source}, StateChangelogTopics: changelogs},
			},
		},
	}
}

func TestInternalTopicsAreCreatedWithTheRightsOfTheMember(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	f.topic(t, "in", 3)
	f.must(t, &metadata.ConfigureGroup{Group: "app", Set: map[string]string{
		metadata.KeyStreamsInitialDelay: "0", metadata.KeyStreamsAssignment: "0",
	}})
	who := access.Anonymous
	secure(t, f, allow(who, access.Read, access.Group, "*"), allow(who, access.Describe, access.Topic, "*"),
		allow(who, access.Create, access.Topic, "counts"), allow(who, access.Create, access.Topic, "wide"))
	c := dial(t, addrs[0])
	ask := func(req *kmsg.StreamsGroupHeartbeatRequest) (*kmsg.StreamsGroupHeartbeatResponse, string) {
		t.Helper()
		resp := c.request(req, 1).(*kmsg.StreamsGroupHeartbeatResponse)
		if resp.ErrorCode != 0 {
			t.Fatal(*resp.ErrorMessage)
		}
		details := ""
		for _, s := range resp.Status {
			details += s.StatusDetail
		}
		return resp, details
	}
	join := streamsJoin("app", "in", kmsg.TopicInfo{Topic: "sums"},
		kmsg.TopicInfo{Topic: "counts", Configs: []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}}})

	if _, details := ask(join); !strings.Contains(details, "not authorized to create sums") {
		t.Errorf("without the right, the status is %q", details)
	}
	if f.image().TopicByKafkaName("counts") != nil || f.image().TopicByKafkaName("sums") != nil {
		t.Fatal("a topic was created although one of them is denied")
	}
	f.must(t, &metadata.ChangeRules{Add: []access.Rule{allow(who, access.Create, access.Topic, "sums")}})
	ask(join)
	counts := f.image().TopicByKafkaName("counts")
	if counts == nil || len(counts.Partitions) != 3 || !counts.Compacts() {
		t.Fatalf("the changelog is %+v, want 3 compacted partitions", counts)
	}
	resp, details := ask(join)
	if details != "" || len(resp.ActiveTasks) != 1 || !slices.Equal(resp.ActiveTasks[0].Partitions, []int32{0, 1, 2}) {
		t.Errorf("with its topics, the member got %+v and status %q", resp.ActiveTasks, details)
	}

	_, details = ask(streamsJoin("other", "in", kmsg.TopicInfo{Topic: "wide", ReplicationFactor: 5}))
	if !strings.Contains(details, "wide cannot be created") {
		t.Errorf("with more replicas than brokers, the status is %q", details)
	}
}

func TestMissingClientTagsAreToldFromVersion1(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	f.topic(t, "in", 1)
	f.must(t, &metadata.ConfigureGroup{Group: "app", Set: map[string]string{
		metadata.KeyStreamsInitialDelay: "0", metadata.KeyStreamsTags: "zone, rack",
	}})
	for version := range int16(2) {
		resp := dial(t, addrs[0]).request(streamsJoin("app", "in"), version).(*kmsg.StreamsGroupHeartbeatResponse)
		if len(resp.Status) != int(version) ||
			version == 1 && !strings.Contains(resp.Status[0].StatusDetail, "zone, rack") {
			t.Errorf("version %d: status %+v", version, resp.Status)
		}
	}
}
