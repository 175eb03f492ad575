package metadata

import (
	"fmt"
	"maps"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	registerCommand(&ThrottleMoves{}, "throttle_moves", Repeatable)
	registerRecord(&MovesThrottled{}, "moves_throttled")
}

// MoveThrottle bounds what each node gives to replicas outside the ISR, over all moves. Replicas in
// the ISR are never held back.
type MoveThrottle struct {
	Mode ThrottleMode `json:"mode,omitempty"`
	// BytesPerSecond of each node, with ThrottleFixed only.
	BytesPerSecond int64 `json:"bytes_per_second,omitempty"`
}

// ThrottleMode says who sets the bound.
type ThrottleMode string

// The modes.
const (
	// ThrottleAuto: each node goes faster while its producers wait as usual, and slower while they suffer.
	ThrottleAuto  ThrottleMode = ""
	ThrottleFixed ThrottleMode = "fixed"
	ThrottleOff   ThrottleMode = "off"
)

// throttleLeast is the lowest fixed bound, in bytes per second. Below it a batch takes minutes.
const throttleLeast = 64 << 10

// ThrottleMoves sets how fast nodes give data to replicas outside the ISR.
type ThrottleMoves struct {
	Throttle MoveThrottle `json:"throttle"`
}

func (c *ThrottleMoves) decide(im *Image, _ Env) (Decision, error) {
	t := c.Throttle
	switch {
	case t.Mode != ThrottleAuto && t.Mode != ThrottleFixed && t.Mode != ThrottleOff:
		return Decision{}, refusal.New(refusal.InvalidArgument, "mode", fmt.Sprintf("mode is %q, expected auto, fixed or off", t.Mode), "")
	case t.Mode != ThrottleFixed && t.BytesPerSecond != 0:
		return Decision{}, refusal.New(refusal.InvalidArgument, "bytes_per_second", "a rate was given without the mode fixed", "leave one of them out")
	case t.Mode == ThrottleFixed && t.BytesPerSecond < throttleLeast:
		return Decision{}, refusal.New(refusal.InvalidArgument, "bytes_per_second",
			fmt.Sprintf("the rate is %d bytes per second, expected %d or more", t.BytesPerSecond, throttleLeast), "to stop moves, cancel their operation")
	case t == im.MoveThrottle:
		return Decision{}, nil
	}
	return Decision{Records: []Record{&MovesThrottled{Throttle: t}}}, nil
}

// MovesThrottled is how fast nodes give data to replicas outside the ISR.
type MovesThrottled struct {
	Throttle MoveThrottle `json:"throttle"`
}

func (r *MovesThrottled) apply(d *draft) { d.image.MoveThrottle = r.Throttle }

// HasReplicationRate reports whether one of Kafka's replication throttles is set for any broker.
func (im *Image) HasReplicationRate() bool {
	return xslices.Any(maps.Values(im.BrokerConfig), func(config map[string]string) bool {
		return config[BrokerLeaderRate] != "" || config[BrokerFollowerRate] != ""
	})
}

// IsThrottled reports whether one of Kafka's replication throttles counts for a replica that catches up.
func (im *Image) IsThrottled(p *Partition, follower model.NodeID) bool {
	t := im.Topics.Get(p.ID.Topic)
	has := func(node model.NodeID, rate, list string) bool {
		_, isSet := im.BrokerSetting(node, rate)
		return isSet && t.ThrottledReplicas(list).Has(p.ID.Index, node)
	}
	return has(p.Leader, BrokerLeaderRate, KeyLeaderThrottled) || has(follower, BrokerFollowerRate, KeyFollowerThrottled)
}
