package dataplane

import (
	"github.com/ister-mq/ister/broker/internal/replica"
)

// roleCounts are replicas by their roles, and the leaders among them that lack followers.
type roleCounts struct {
	leaders, followers, offline  int32
	underReplicated, underMinISR int32
	bytes                        int64 // of their logs
}

// replace takes the old counts of a replica off the sums, and adds its new ones.
func (c *roleCounts) replace(old, now roleCounts) {
	c.bytes += now.bytes - old.bytes
	c.leaders += now.leaders - old.leaders
	c.followers += now.followers - old.followers
	c.offline += now.offline - old.offline
	c.underReplicated += now.underReplicated - old.underReplicated
	c.underMinISR += now.underMinISR - old.underMinISR
}

// setGauges brings the sums over all replicas up to date, and publishes them.
func (p *Plane) setGauges(sums *roleCounts) {
	for _, l := range p.changed(&p.feeds.gauges) {
		now := l.roleCounts()
		sums.replace(l.counted, now)
		l.counted = now
	}
	p.disk.held.Store(sums.bytes)
	p.metrics.ReplicasLeader.Set(float64(sums.leaders))
	p.metrics.ReplicasFollower.Set(float64(sums.followers))
	p.metrics.ReplicasOffline.Set(float64(sums.offline))
	p.metrics.UnderReplicated.Set(float64(sums.underReplicated))
	p.metrics.UnderMinISR.Set(float64(sums.underMinISR))
}

func (l *local) roleCounts() (c roleCounts) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.bytes = max(0, l.sizes(nil).bytes)
	switch {
	case l.dropped:
	case l.offline != nil:
		c.offline = 1
	case l.replica.Role() == replica.RoleLeader:
		c.leaders = 1
		if len(l.assigned.ISR) < len(l.assigned.Replicas)-len(l.assigned.Adding) {
			c.underReplicated = 1
		}
		if len(l.assigned.ISR) < l.minISR {
			c.underMinISR = 1
		}
	case l.replica.Role() == replica.RoleFollower:
		c.followers = 1
	case l.tier.isBehind.Load(): // It waits for the remote store, and its disk is well.
	default:
		c.offline = 1
	}
	return c
}
