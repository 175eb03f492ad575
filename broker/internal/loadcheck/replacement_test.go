package loadcheck

import (
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/placement"
)

// The old brokers have room to spare, which is of no use for replicas that only the new one can take.
func TestAReplacementIsJudgedByTheBrokerThatGetsTheReplicas(t *testing.T) {
	for rack, c := range map[string]Cluster{"": clusterOf(t, 3, 3, even...), "a": loneRack(t)} {
		for want, has := range map[string]struct {
			disk, rate int64
			replicas   int
		}{
			"":                 {disk: 20 * gib, rate: 100 * mib, replicas: 12},
			"disk capacity":    {disk: 10 * gib},
			"open files allow": {disk: 20 * gib, replicas: 11},
			"of broker 9":      {disk: 20 * gib, rate: mib},
			"unknown":          {},
		} {
			disk := placement.Disk{TotalBytes: has.disk, FreeBytes: has.disk, Known: has.disk > 0}
			joining := &metadata.Node{ID: 9, Rack: rack, ReplicasMax: has.replicas}
			got := ""
			for _, f := range c.WithCapacity(9, has.rate, disk).ReplacementWarnings(joining, 1) {
				got += f.Message
			}
			if !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("rack %q, %+v: got %q, want %q", rack, has, got, want)
			}
		}
	}
}
