package realnode

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A simulated member that only sends heartbeats must find a coordinator that has moved, or it blames a sound cluster.
func TestMembersFollowTheirCoordinator(t *testing.T) {
	heartbeats := map[string]func(*ShareClient) (isAnswered bool){
		"consumer": func(m *ShareClient) bool {
			_, err := m.ConsumerHeartbeat(t.Context(), ConsumerReport{IsFull: true})
			return err == nil
		},
		"share": func(m *ShareClient) bool {
			m.nextHeartbeat = time.Time{}
			return m.heartbeat(t.Context()) && !m.nextHeartbeat.IsZero()
		},
	}
	for protocol, heartbeat := range heartbeats {
		t.Run(protocol, func(t *testing.T) {
			brokers := kfake.MustCluster(kfake.NumBrokers(3), kfake.SeedTopics(1, "orders"))
			defer brokers.Close()
			client, err := kgo.NewClient(kgo.SeedBrokers(brokers.ListenAddrs()...), kgo.RequestRetries(0))
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			m := &ShareClient{GroupClient: GroupClient{Client: client, Group: "workers", Member: "one", Topic: "orders"}}
			if !heartbeat(m) {
				t.Fatal("it cannot join")
			}
			for before := brokers.CoordinatorFor(m.Group); brokers.CoordinatorFor(m.Group) == before; {
				brokers.RehashCoordinators()
			}
			if heartbeat(m) {
				t.Fatal("the former coordinator still answers")
			}
			if !heartbeat(m) {
				t.Error("it has not found the new coordinator")
			}
		})
	}
}
