package broker

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/client"
)

// absentCoordinator refuses the first lists of groups, as a cluster does while it replaces a group coordinator.
type absentCoordinator struct {
	adminv1connect.GroupsServiceClient
	refusals int
}

func (a *absentCoordinator) ListGroups(ctx context.Context, r *adminv1.ListGroupsRequest) (
	*adminv1.ListGroupsResponse, error,
) {
	if a.refusals == 0 {
		return a.GroupsServiceClient.ListGroups(ctx, r)
	}
	a.refusals--
	return nil, &client.Refusal{Kind: adminv1.Refusal_UNAVAILABLE, Message: "a coordinator does not answer"}
}

func TestABackupWaitsForANewCoordinator(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	c.createTopic("orders", "a", "b")
	c.setPosition("readers", "orders", 1, "")
	c.admin.Groups = &absentCoordinator{GroupsServiceClient: c.admin.Groups, refusals: 6}
	store, _ := newStore(t)
	options := c.backupOptions(store)
	options.WithoutQuorum = true // as `backup create` has it
	made, err := backup.Create(c.context(), options, nil)
	if err != nil {
		t.Fatal(err)
	}
	if groups := made.Manifest.Groups; len(groups) != 1 || groups[0].Name != "readers" {
		t.Errorf("got the groups %+v", groups)
	}
}

// A broker is killed after each request of a backup in turn, until the backup ends before its turn comes.
func TestABackupOutlivesABroker(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	topics := []string{"a", "b", "c"}
	for _, topic := range topics {
		c.createTopic(topic, "0", "1")
		c.setPosition("readers-"+topic, topic, 1, "")
	}
	for nth := 1; ; nth++ {
		victim := c.nodes[c.leader(topics[nth%len(topics)])]
		i := &interruption{GroupsServiceClient: c.admin.Groups, left: nth, change: victim.kill}
		store, _ := newStore(t)
		options := backup.Options{Admin: c.admin, Kafka: c.client(kgo.WithHooks(i)), Store: store, WithoutQuorum: true}
		c.admin.Groups = i

		made, err := backup.Create(c.context(), options, nil)
		c.admin.Groups = i.GroupsServiceClient
		options.Kafka.Close()
		if err != nil || made.Refusal() != nil {
			t.Fatalf("killed after request %d: %v, %v", nth, err, made.Refusal())
		}
		m := made.Manifest
		if !m.Consistent || len(m.Topics) != len(topics) || len(m.Groups) != len(topics) {
			t.Fatalf("killed after request %d: the backup is %+v", nth, m)
		}
		for _, topic := range m.Topics {
			if p := topic.Partitions[0]; p.End != 2 || len(p.Chunks) == 0 {
				t.Fatalf("killed after request %d: %s has %+v", nth, topic.Name, p)
			}
		}
		i.mu.Lock()
		wasKilled := i.left <= 0
		i.left = -1 // A late hook must kill nobody.
		i.mu.Unlock()
		if !wasKilled {
			if nth <= len(topics) {
				t.Fatalf("the backup ended before request %d, so too few requests are counted", nth)
			}
			return
		}
		victim.start(t)
		victim.ready(t)
		c.inSync(topics)
	}
}
