package dataplane

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

func TestHungDiskIsNamedInEveryRole(t *testing.T) {
	for hung, role := range []string{"leader", "follower", "neither"} {
		for _, policy := range []string{"sync", "os"} {
			t.Run(fmt.Sprint(role, "/", policy), func(t *testing.T) {
				inVirtualTime(t, metadata.LevelNewest, 3, func(t *testing.T, c *cluster) {
					id := c.topic("t", map[string]string{metadata.KeyFlushPolicy: policy}, 1, 2)
					c.send(id, "x")
					wantNamed := func(want int) {
						for i, m := range c.nodes {
							if got := codesOf(m.plane.checks.Findings()); slices.Contains(got, "DISK_STALLED") != (i == want) {
								t.Errorf("node %d reports %v", m.id, got)
							}
						}
					}
					healed := make(chan struct{})
					c.nodes[hung].fs.Delay(func(op vfs.Op, _ string) {
						if op == vfs.OpSync {
							<-healed
						}
					})
					c.nodes[0].produceLater(id, dataapi.AcksAll, time.Second, batch("y"))
					if policy == "os" || role == "neither" {
						c.pass(clockInterval) // Nothing else need sync before that.
					}
					c.pass(7 * time.Second)
					wantNamed(hung)
					close(healed)
					c.pass(time.Second)
					wantNamed(-1)
				})
			})
		}
	}
}
