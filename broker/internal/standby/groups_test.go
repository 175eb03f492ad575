package standby

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// noGroups is a cluster in which no group has offsets.
type noGroups struct{ Groups }

func (noGroups) OffsetsIn(context.Context, string) ([]group.TopicOffsets, error) { return nil, nil }

// A transaction's records can be committed before its offsets are. A promotion that took the older offsets would make
// the group process those records again.
func TestTheLastCopyOfOffsetsWaitsForTransactions(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	must(err)
	defer cluster.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.TransactionalID("bank"))
	must(err)
	defer client.Close()
	admin := kadm.NewClient(client)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 1, -1)
	must(admin.CommitAllOffsets(ctx, "billing", offsets))
	topics, err := admin.ListTopics(ctx, "orders")
	must(err)
	id, epoch, err := client.ProducerID(ctx)
	must(err)
	_, err = client.Request(ctx, &kmsg.AddOffsetsToTxnRequest{
		TransactionalID: "bank", ProducerID: id, ProducerEpoch: epoch, Group: "billing",
	})
	must(err)
	pending, err := (&kmsg.TxnOffsetCommitRequest{
		TransactionalID: "bank", ProducerID: id, ProducerEpoch: epoch, Group: "billing", Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: "orders", TopicID: topics["orders"].ID,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 2}},
		}},
	}).RequestWith(ctx, client)
	must(err)
	must(kerr.ErrorForCode(pending.Topics[0].Partitions[0].ErrorCode))

	standbys := &Standbys{cfg: Config{Control: newFakeCluster(t), Groups: noGroups{}}}
	topic := &metadata.Topic{Follows: &metadata.Source{Cluster: cluster.ListenAddrs()[0], Topic: "orders"}}
	from, err := standbys.open(topic.Follows)
	must(err)
	defer from.close()
	if found, err := from.groups(ctx, false); err != nil || len(found) != 1 || found[0].Offsets[0].Offset.Offset != 1 {
		t.Errorf("a routine copy got %v, %v; want the committed offset 1", found, err)
	}
	if err := standbys.CarryGroups(ctx, topic); !errors.Is(err, kerr.UnstableOffsetCommit) {
		t.Errorf("the last copy got %v, want it refused", err)
	}
}

// fakeSource is another cluster, in which the group "billing" has an offset.
func fakeSource(t *testing.T) (*kfake.Cluster, source) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	from, err := new(Standbys).connect(&metadata.Source{Cluster: cluster.ListenAddrs()[0], Topic: "orders"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(from.close)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 1, -1)
	if err := from.admin.CommitAllOffsets(t.Context(), "billing", offsets); err != nil {
		t.Fatal(err)
	}
	return cluster, from
}

// The rule: the last copy of offsets has every group of the source, or fails.
func TestTheLastCopyOfOffsetsLeavesNoGroupOut(t *testing.T) {
	for name, c := range map[string]struct {
		listingsMissed int
		known          []group.TopicOffsets
		isDenied       bool
	}{
		"a new group moves during one listing": {listingsMissed: 1},
		"a known group is never listed":        {listingsMissed: 9, known: []group.TopicOffsets{{Group: "billing"}}},
		"a group may not be described":         {isDenied: true},
		"no group may be listed":               {listingsMissed: 9, isDenied: true},
	} {
		cluster, from := fakeSource(t)
		listings := 0
		cluster.ControlKey(kmsg.ListGroups.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
			cluster.KeepControl()
			listings++
			return r.ResponseKind(), nil, listings <= c.listingsMissed
		})
		denied := kerr.GroupAuthorizationFailed.Code
		cluster.Control(func(r kmsg.Request) (kmsg.Response, error, bool) {
			cluster.KeepControl()
			switch r := r.(type) {
			case *kmsg.FindCoordinatorRequest:
				response := r.ResponseKind().(*kmsg.FindCoordinatorResponse)
				for _, key := range r.CoordinatorKeys {
					one := kmsg.FindCoordinatorResponseCoordinator{Key: key, ErrorCode: denied}
					response.Coordinators = append(response.Coordinators, one)
				}
				return response, nil, c.isDenied
			case *kmsg.OffsetFetchRequest:
				response := r.ResponseKind().(*kmsg.OffsetFetchResponse)
				response.Groups = []kmsg.OffsetFetchResponseGroup{{Group: "billing", ErrorCode: denied}}
				return response, nil, c.isDenied
			}
			return nil, nil, false
		})
		found, err := from.groups(t.Context(), true, c.known...)
		if (err != nil) != c.isDenied || err == nil && len(found) != 1 {
			t.Errorf("%s: got %v, %v", name, found, err)
		}
		if _, err := from.groups(t.Context(), false); err != nil {
			t.Errorf("%s: a routine copy fails: %v", name, err)
		}
	}
}
