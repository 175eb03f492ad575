package kafka

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// One member lives through its whole life in every version that a client may speak.
func TestGroupsInEveryVersion(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	topic := f.topic(t, "t", 3)
	for version := int16(0); version <= 10; version++ {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			c, id := dial(t, addrs[0]), fmt.Sprint("g", version)
			find := kmsg.NewPtrFindCoordinatorRequest()
			find.CoordinatorKey, find.CoordinatorKeys = id, []string{id, "other"}
			found := c.request(find, min(version, 6)).(*kmsg.FindCoordinatorResponse)
			if len(found.Coordinators) > 0 {
				found.NodeID, found.ErrorCode = found.Coordinators[1].NodeID, found.Coordinators[1].ErrorCode
			}
			if found.NodeID != 1 || found.ErrorCode != 0 {
				t.Fatalf("coordinator: %+v", found)
			}
			join := kmsg.NewPtrJoinGroupRequest()
			join.Group, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis, join.ProtocolType = id, 10_000, 10_000, "consumer"
			join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte("says")}}
			joined := c.request(join, min(version, 9)).(*kmsg.JoinGroupResponse)
			if version >= 4 {
				if joined.ErrorCode != kerr.MemberIDRequired.Code {
					t.Fatalf("first join: %+v", joined)
				}
				join.MemberID = joined.MemberID
				joined = c.request(join, min(version, 9)).(*kmsg.JoinGroupResponse)
			}
			if joined.ErrorCode != 0 || joined.Generation != 1 || joined.LeaderID != joined.MemberID ||
				*joined.Protocol != "range" ||
				len(joined.Members) != 1 ||
				string(joined.Members[0].ProtocolMetadata) != "says" {
				t.Fatalf("join: %+v", joined)
			}
			sync := kmsg.NewPtrSyncGroupRequest()
			sync.Group, sync.Generation, sync.MemberID, sync.ProtocolType, sync.Protocol = id, 1, joined.MemberID, kmsg.StringPtr(
				"consumer",
			), kmsg.StringPtr(
				"range",
			)
			sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{
				{MemberID: joined.MemberID, MemberAssignment: []byte("all")},
			}
			if r := c.request(sync, min(version, 5)).(*kmsg.SyncGroupResponse); r.ErrorCode != 0 ||
				string(r.MemberAssignment) != "all" {
				t.Fatalf("sync: %+v", r)
			}
			beat := kmsg.NewPtrHeartbeatRequest()
			beat.Group, beat.Generation, beat.MemberID = id, 1, joined.MemberID
			if r := c.request(beat, min(version, 4)).(*kmsg.HeartbeatResponse); r.ErrorCode != 0 {
				t.Fatalf("heartbeat: %+v", r)
			}
			commitAndFetch(t, c, max(version, 2), id, joined.MemberID, topic.ID)
			leave := kmsg.NewPtrLeaveGroupRequest()
			leave.Group, leave.MemberID, leave.Members = id, joined.MemberID, []kmsg.LeaveGroupRequestMember{
				{MemberID: joined.MemberID},
			}
			if r := c.request(leave, min(version, 5)).(*kmsg.LeaveGroupResponse); r.ErrorCode != 0 ||
				version >= 3 && r.Members[0].ErrorCode != 0 {
				t.Fatalf("leave: %+v", r)
			}
			if r := c.request(beat, min(version, 4)).(*kmsg.HeartbeatResponse); r.ErrorCode != kerr.UnknownMemberID.Code {
				t.Fatalf("heartbeat afterwards: %+v", r)
			}
		})
	}
}

func commitAndFetch(t *testing.T, c *rawClient, version int16, id, member string, topic [16]byte) {
	t.Helper()
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group, commit.Generation, commit.MemberID = id, 1, member
	commit.Topics = []kmsg.OffsetCommitRequestTopic{
		{Topic: "t", TopicID: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{
			{Partition: 1, Offset: 7, LeaderEpoch: 3, Metadata: kmsg.StringPtr("text")}, {Partition: 9, Offset: 7},
		}},
		{Topic: "missing", TopicID: [16]byte{9}, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}},
	}
	committed := c.request(commit, version).(*kmsg.OffsetCommitResponse)
	missing := kerr.UnknownTopicOrPartition.Code
	if version >= 10 {
		missing = kerr.UnknownTopicID.Code
	}
	if p := committed.Topics[0].Partitions; p[0].ErrorCode != 0 || p[1].ErrorCode != kerr.UnknownTopicOrPartition.Code ||
		committed.Topics[1].Partitions[0].ErrorCode != missing {
		t.Fatalf("commit: %+v", committed)
	}
	fetch := kmsg.NewPtrOffsetFetchRequest()
	fetch.Group, fetch.Topics = id, []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0, 1}}}
	one := kmsg.NewOffsetFetchRequestGroup()
	one.Group, one.Topics = id, []kmsg.OffsetFetchRequestGroupTopic{
		{Topic: "t", TopicID: topic, Partitions: []int32{0, 1}},
	}
	all := kmsg.NewOffsetFetchRequestGroup()
	all.Group = id
	fetch.Groups = []kmsg.OffsetFetchRequestGroup{one, all}
	fetched := c.request(fetch, version).(*kmsg.OffsetFetchResponse)
	if version < 8 {
		p := fetched.Topics[0].Partitions
		if p[0].Offset != -1 || p[1].Offset != 7 || *p[1].Metadata != "text" || version >= 6 && p[1].LeaderEpoch != 3 {
			t.Fatalf("fetch: %+v", fetched)
		}
		return
	}
	p := fetched.Groups[0].Topics[0].Partitions
	if p[0].Offset != -1 || p[1].Offset != 7 || *p[1].Metadata != "text" || p[1].LeaderEpoch != 3 {
		t.Fatalf("fetch: %+v", fetched)
	}
	if g := fetched.Groups[1]; len(g.Topics) != 1 || len(g.Topics[0].Partitions) != 1 ||
		g.Topics[0].Partitions[0].Offset != 7 ||
		version < 10 && g.Topics[0].Topic != "t" ||
		version >= 10 && g.Topics[0].TopicID != topic {
		t.Fatalf("fetch of all: %+v", g)
	}
}

// Members come and go; every record is read, and an admin client sees the group.
func TestGroupConsumersShareATopic(t *testing.T) {
	t.Run("classic", func(t *testing.T) { shareATopic(t) })
	t.Run("consumer", func(t *testing.T) {
		shareATopic(t, kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()))
	})
}

func shareATopic(t *testing.T, opts ...kgo.Opt) {
	f, addrs := startCluster(t, 2, Config{})
	f.topic(t, "shared", 4)
	ctx := testContext(t)
	producer := client(
		t,
		addrs[0],
		kgo.DefaultProduceTopic("shared"),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
	)
	const n = 100
	for i := range n {
		if err := producer.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(i))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	var mu sync.Mutex
	seen := map[string]bool{}
	all := make(chan struct{})
	for range 2 {
		member := client(
			t,
			addrs[1],
			append(
				opts,
				kgo.ConsumerGroup("readers"),
				kgo.ConsumeTopics("shared"),
				kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
			)...,
		)
		go func() {
			for {
				fetches := member.PollFetches(context.Background())
				if fetches.IsClientClosed() {
					return
				}
				mu.Lock()
				for _, r := range fetches.Records() {
					seen[string(r.Value)] = true
				}
				if len(seen) == n && all != nil {
					close(all)
					all = nil
				}
				mu.Unlock()
			}
		}()
	}
	mu.Lock()
	done := all
	mu.Unlock()
	if done != nil {
		select {
		case <-done:
		case <-ctx.Done():
			t.Fatalf("read %d of %d records", len(seen), n)
		}
	}
	admin := kadm.NewClient(client(t, addrs[0]))
	groups, err := admin.ListGroups(ctx)
	if err != nil || !slices.Equal(groups.Groups(), []string{"readers"}) {
		t.Fatalf("groups %v, error %v", groups, err)
	}
	if want := map[bool]string{false: "classic", true: "consumer"}[len(opts) > 0]; groups["readers"].GroupType != want {
		t.Errorf("listed as %+v, want a %s group", groups["readers"], want)
	}
	described, err := admin.DescribeGroups(ctx, "readers", "none")
	if err != nil || described["readers"].ProtocolType != "consumer" {
		t.Errorf("described as %+v, error %v", described, err)
	}
	if deleted, err := admin.DeleteGroups(ctx, "readers"); err == nil && deleted["readers"].Err == nil {
		t.Error("a group with members was deleted")
	}
}

func TestInternalTopicIsNotForClients(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	admin := kadm.NewClient(client(t, addrs[0]))
	created, err := admin.CreateTopic(testContext(t), 1, 1, nil, "__consumer_offsets")
	if err == nil && created.Err == nil {
		t.Error("a client created the internal topic")
	}
	f.topic(t, "__consumer_offsets", 1)
	topics, err := admin.ListTopicsWithInternal(testContext(t))
	if err != nil || !topics["__consumer_offsets"].IsInternal {
		t.Errorf("topics %v, error %v", topics, err)
	}
	resp := dial(t, addrs[0]).request(produceRequest("__consumer_offsets", batch("x")), 9).(*kmsg.ProduceResponse)
	if got := resp.Topics[0].Partitions[0].ErrorCode; got != kerr.InvalidTopicException.Code {
		t.Errorf("a produce to it gave %d", got)
	}
}
