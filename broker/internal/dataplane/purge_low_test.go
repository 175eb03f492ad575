package dataplane

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
)

func TestALowDiskShortensOnlyTheUsualGracePeriod(t *testing.T) {
	for _, one := range []struct {
		grace                                   time.Duration
		isLow, isDisputed, isUncompared, isKept bool
	}{
		{grace: time.Minute, isLow: true},
		{grace: time.Minute, isKept: true},
		{grace: time.Minute, isLow: true, isUncompared: true, isKept: true},
		{grace: time.Hour, isLow: true, isKept: true},
		{grace: time.Minute, isLow: true, isDisputed: true, isKept: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var isDisputed atomic.Bool
			c, _ := newDistantCluster(t, 1, 0, func(cfg *Config) {
				cfg.RetiredGrace, cfg.IsDisputed = one.grace, isDisputed.Load
				cfg.AgreedAt = time.Now
				if began := time.Now(); one.isUncompared {
					cfg.AgreedAt = func() time.Time { return began }
				}
			})
			id, disk := c.topic("orders", nil, 1), c.nodes[0].memory
			c.send(id, "first")
			if one.isLow {
				disk.SetFree(100 << 20)
			}
			c.must(&metadata.DeleteTopic{ID: id.Topic})
			for _, isKept := range []bool{true, one.isKept} {
				c.pass(8 * time.Second)
				if names, err := disk.List("/data/logs"); err != nil || (len(names) > 0) != isKept {
					t.Fatalf("%+v: got the directories %v and %v", one, names, err)
				}
				isDisputed.Store(one.isDisputed)
			}
		})
	}
}
