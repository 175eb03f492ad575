package kafka

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// startingNode does not know the present metadata until known is set.
type startingNode struct {
	*fakeNode
	known atomic.Bool
	asked atomic.Int32
}

func (n *startingNode) View() dataapi.View {
	n.asked.Add(1)
	v := n.fakeNode.View()
	v.Replaying = !n.known.Load()
	return v
}

// startStarting serves a node of f that has just started.
func startStarting(t *testing.T, f *fakeCluster, cfg Config) (*startingNode, string) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := &startingNode{fakeNode: &fakeNode{fakeCluster: f, id: 1}}
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- Serve(ctx, ln, n, cfg) }()
	t.Cleanup(func() {
		cancel()
		if err := <-served; err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	return n, ln.Addr().String()
}

// TestTopicIsNotDeniedWhileMetadataIsReplayed: producers give up on a topic that a
// broker says it does not know. One that has just started does not know any.
func TestTopicIsNotDeniedWhileMetadataIsReplayed(t *testing.T) {
	f, _ := startCluster(t, 1, Config{})
	n, addr := startStarting(t, f, Config{MetadataWait: time.Minute})
	c := dial(t, addr)
	req := kmsg.NewPtrMetadataRequest()
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = kmsg.StringPtr("orders")
	req.Topics = append(req.Topics, topic)
	c.send(req, 12)
	for n.asked.Load() < 3 { // the connection waits
		time.Sleep(time.Millisecond)
	}
	f.topic(t, "orders", 1)
	n.known.Store(true)
	resp := c.receive(req, 12).(*kmsg.MetadataResponse)
	if len(resp.Topics) != 1 || resp.Topics[0].ErrorCode != 0 {
		t.Fatalf("got %+v", resp.Topics)
	}
}

// TestClientOfNodeWithoutMetadataIsSentElsewhere: without a quorum it may never come.
func TestClientOfNodeWithoutMetadataIsSentElsewhere(t *testing.T) {
	f, _ := startCluster(t, 1, Config{})
	_, addr := startStarting(t, f, Config{MetadataWait: 20 * time.Millisecond})
	c := dial(t, addr)
	c.send(kmsg.NewPtrMetadataRequest(), 12)
	c.closed()
}

// TestNodeThatIsLongWithoutMetadataKeepsNobodyWaiting: a client that comes to it again and
// again would be served by the others seconds later each time.
func TestNodeThatIsLongWithoutMetadataKeepsNobodyWaiting(t *testing.T) {
	f, _ := startCluster(t, 1, Config{})
	n, addr := startStarting(t, f, Config{MetadataWait: 50 * time.Millisecond})
	dial(t, addr).closed() // after the wait
	before := n.asked.Load()
	dial(t, addr).closed()
	if looks := n.asked.Load() - before; looks != 1 {
		t.Errorf("the next connection was closed after %d looks for the metadata, want 1", looks)
	}
}

// A node that is cut off must leave its clients a way to the nodes that were down when it last heard of them.
func TestStaleViewListsFencedNodes(t *testing.T) {
	im := metadata.Empty()
	for id := model.NodeID(1); id <= 3; id++ {
		n := &metadata.Node{ID: id, Fenced: id > 1}
		n.Endpoints.Kafka = "127.0.0.1:6650"
		im.Nodes[id] = n
	}
	for stale, want := range map[bool]int{false: 1, true: 3} {
		if got := len(advertisedNodes(dataapi.View{Image: im, Self: 1, Stale: stale})); got != want {
			t.Errorf("stale is %v: %d nodes are listed, want %d", stale, got, want)
		}
	}
	if got := advertisedNodes(dataapi.View{Image: im, Self: 1, Stale: true, Gone: []model.NodeID{2}}); len(got) != 2 || got[1].ID != 3 {
		t.Errorf("node 2 is gone, and %v are listed", got)
	}
}
