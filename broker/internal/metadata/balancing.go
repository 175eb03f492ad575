package metadata

import (
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&SetBalancing{}, "set_balancing", Repeatable)
	registerRecord(&BalancingChanged{}, "balancing_changed")
}

// Balancing says when the controller evens out the brokers by itself.
type Balancing struct {
	Mode BalancingMode `json:"mode,omitempty"`
	// From and Until are minutes after midnight UTC, with BalancingOn only. Between them the controller begins moves.
	// A window whose end comes first goes over midnight. Equal: always.
	From  int `json:"from,omitempty"`
	Until int `json:"until,omitempty"`
	// RebuildAfter is how long a broker may be down before its replicas are rebuilt on others; 0: for ever. It holds at
	// any hour, but not with BalancingOff.
	RebuildAfter time.Duration `json:"rebuild_after,omitempty"`
}

// BalancingMode says what the controller begins a rebalance for.
type BalancingMode string

// The modes.
const (
	// BalancingJoined: only for a node that joined, or was taken back, and is to get its share.
	BalancingJoined BalancingMode = ""
	// BalancingOn: also whenever the nodes have become uneven.
	BalancingOn BalancingMode = "on"
	// BalancingOff: never.
	BalancingOff BalancingMode = "off"
)

// dayMinutes is how many minutes a day has.
const dayMinutes = 24 * 60

// Always reports whether no window bounds the balancing.
func (b Balancing) Always() bool { return b.From == b.Until }

// Open reports whether the controller may even out the nodes at this time.
func (b Balancing) Open(now time.Time) bool {
	now = now.UTC()
	minute := now.Hour()*60 + now.Minute()
	switch {
	case b.Mode != BalancingOn:
		return false
	case b.From < b.Until:
		return b.From <= minute && minute < b.Until
	}
	return b.Always() || b.From <= minute || minute < b.Until
}

// SetBalancing says when the controller evens out the nodes by itself.
type SetBalancing struct {
	Balancing Balancing `json:"balancing"`
}

func (c *SetBalancing) decide(im *Image, _ Env) (Decision, error) {
	b := c.Balancing
	switch {
	case b.Mode != BalancingJoined && b.Mode != BalancingOn && b.Mode != BalancingOff:
		return Decision{}, refusal.New(refusal.InvalidArgument, "mode", fmt.Sprintf("mode is %q, expected on, off or nothing", b.Mode), "")
	case b.From < 0 || b.From >= dayMinutes || b.Until < 0 || b.Until >= dayMinutes:
		return Decision{}, refusal.New(refusal.InvalidArgument, "between",
			fmt.Sprintf("the window is from minute %d to minute %d of the day, expected 0 to %d", b.From, b.Until, dayMinutes-1), "")
	case b.Mode != BalancingOn && !b.Always():
		return Decision{}, refusal.New(refusal.InvalidArgument, "between", "a window was given, and balancing is not switched on", "leave one of them out")
	case b == im.Balancing:
		return Decision{}, nil
	}
	return Decision{Records: []Record{&BalancingChanged{Balancing: b}}}, nil
}

// BalancingChanged is when the controller evens out the nodes by itself.
type BalancingChanged struct {
	Balancing Balancing `json:"balancing"`
}

func (r *BalancingChanged) apply(d *draft) { d.image.Balancing = r.Balancing }
