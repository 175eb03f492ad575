package dataplane

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
)

func TestHeldBytesFollowWritesAndDeletions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := newDistantCluster(t, 1, 0, func(*Config) {})
		id, held := c.topic("orders", nil, 1), &c.nodes[0].plane.disk.held
		for range 2 { // The replica is idle before the second write.
			before := held.Load()
			c.send(id, "record")
			c.pass(time.Minute)
			if held.Load() <= before {
				t.Fatalf("got %d bytes after a write, and %d before", held.Load(), before)
			}
		}
		c.must(&metadata.DeleteTopic{ID: id.Topic})
		c.pass(3 * time.Second)
		if held.Load() != 0 {
			t.Errorf("got %d bytes without a replica", held.Load())
		}
	})
}
