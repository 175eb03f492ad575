package load

import (
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

type connections struct{ sync.Map }

func (c *connections) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	if err == nil {
		c.Store(conn, true)
	}
}

// A commit that a failover loses is seen only until the next commit, so the watch cannot wait for the old coordinator.
func TestCommitsAreReadFromTheNextCoordinator(t *testing.T) {
	cluster := kfake.MustCluster(kfake.NumBrokers(3), kfake.SeedTopics(1, "orders"))
	defer cluster.Close()
	var opened connections
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.WithHooks(&opened))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	g := &Group{id: "readers"}
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 7, -1)
	if err := kadm.NewClient(client).CommitAllOffsets(t.Context(), g.id, offsets); err != nil {
		t.Fatal(err)
	}
	if err := cluster.RemoveNode(cluster.CoordinatorFor(g.id)); err != nil {
		t.Fatal(err)
	}
	// A removed node of kfake still answers on its open connections.
	for conn := range opened.Range {
		_ = conn.(net.Conn).Close() // It may be closed already.
	}
	_, _ = g.fetchCommits(t.Context(), client) // This one may still go to the old coordinator.
	committed, err := g.fetchCommits(t.Context(), client)
	if got, _ := committed.Lookup("orders", 0); err != nil || got.At != 7 {
		t.Fatalf("got offset %d, %v", got.At, err)
	}
}
