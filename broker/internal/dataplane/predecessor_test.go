package dataplane

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/sim/simnet"
)

// A leader that has missed its replacement answers by its lease. So no successor commits without it while that lease
// may last, however short the lag limit is, and however often the leader changes. Afterwards writes go on.
func TestSuccessorsCommitNothingWhileAnUnawareLeaderHasItsLease(t *testing.T) {
	t.Parallel()
	const usualLease, slack = 1500 * time.Millisecond, time.Second
	for seed := range uint64(24) {
		draw := rand.New(rand.NewPCG(seed, 0))
		lagMax := time.Duration(1+draw.IntN(4)) * 500 * time.Millisecond
		recorded := time.Duration(draw.IntN(2)*(2+draw.IntN(19))) * usualLease
		successors := []model.NodeID{2, 3, 2}[:1+draw.IntN(3)]
		synctest.Test(t, func(t *testing.T) {
			network := &virtualNetwork{machine: simnet.New(1).PowerOn("10.0.0.1")}
			c := newClusterOn(t, network, metadata.LevelNewest, 3, func(cfg *Config) { cfg.FetchWait, cfg.LagMax = 0, lagMax })
			id, old := c.topic("orders", nil, 1, 2, 3), c.nodes[0]
			c.send(id, "a")
			c.must(&metadata.SetLease{ID: old.id, Lease: recorded})
			old.frozen.Store(c.image())
			leaseEnd := time.Now().Add(max(recorded, usualLease))
			for _, next := range successors {
				c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: next}}})
				eventually(t, "the successor leads", func() bool { return c.nodes[next-1].plane.Leads(id) })
			}
			latest := time.Now().Add(max(recorded, usualLease, lagMax) + slack)

			result := <-c.leader(id).produceLater(id, dataapi.AcksAll, time.Minute, batch("b"))
			if now := time.Now(); result.Err != nil || now.Before(leaseEnd) || now.After(latest) {
				t.Errorf("seed %d, lag limit %v, recorded lease %v, successors %v: the write ends %v after the lease: %v",
					seed, lagMax, recorded, successors, now.Sub(leaseEnd), result.Err)
			}
		})
	}
}
