package metadata

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&ReportLevels{}, "report_levels", Repeatable)
	registerCommand(&RaiseLevel{}, "raise_level", Repeatable)
	registerResult(&LevelResult{}, "level")
	registerRecord(&LevelRaised{}, "level_raised")
}

// IsServed reports whether this build serves a cluster with this image. It is false for the empty image.
func (im *Image) IsServed() bool { return im.Level >= LevelLowestServed }

// CheckServed refuses a command while the cluster is below LevelLowestServed, unless the raise needs it. Members may
// run builds of any level then. The commands that pass write only nodes and partitions, which all of those read.
func (im *Image) CheckServed(cmd Command) error {
	if im.IsServed() || im.Cluster == "" {
		return nil
	}
	switch cmd.(type) {
	case *RegisterNode, *ReportLevels, *FenceNode, *Propagate, *RaiseLevel:
		return nil
	}
	return im.NotServed()
}

// NotServed says why a cluster is still below LevelLowestServed.
func (im *Image) NotServed() *refusal.Refusal {
	why := fmt.Sprintf("the cluster writes format level %d, and this build serves once that is raised to %d",
		im.Level, LevelLowestServed)
	blockers := im.LevelBlockers(LevelLowestServed)
	if len(blockers) == 0 {
		return refusal.New(refusal.NodeNotReady, "format level", why, "wait a moment; it is raised by itself")
	}
	return refusal.New(refusal.NodeNotReady, "format level", why+": "+levelsRead(blockers),
		"stop those brokers and start them with this build, or else start this broker with its old build again")
}

// levelsRead names nodes with the levels of the builds that they ran last.
func levelsRead(nodes []*Node) string {
	words := make([]string, len(nodes))
	for i, n := range nodes {
		words[i] = fmt.Sprintf("node %d (version %s) reads %s", n.ID, cmp.Or(n.Version, "unknown"), n.Levels)
	}
	return strings.Join(words, "; ")
}

// ReportLevels corrects the levels that a registered node reads.
type ReportLevels struct {
	ID     model.NodeID    `json:"id"`
	Epoch  model.NodeEpoch `json:"epoch"`
	Levels Levels          `json:"levels"`
}

// decide notes which levels a node reads. Controllers of the release before did not write
// it at the registration.
func (c *ReportLevels) decide(im *Image, _ Env) (Decision, error) {
	n := im.Nodes[c.ID]
	if n == nil {
		return Decision{}, nodeNotFound(c.ID)
	}
	if n.Epoch != c.Epoch || n.Levels == c.Levels {
		return Decision{}, nil
	}
	changed := *n
	changed.Levels = c.Levels
	return Decision{Records: []Record{&NodeChanged{Node: &changed}}}, nil
}

// LevelBlockers are the members that keep the cluster from a level.
func (im *Image) LevelBlockers(level Level) []*Node {
	return slices.DeleteFunc(im.SortedNodes(), func(n *Node) bool { return n.Levels.Read(level) })
}

// RaiseLevel has the cluster write at a later level, once every member reads it. Result:
// LevelResult.
type RaiseLevel struct {
	To     Level `json:"to,omitempty"` // 0: the newest
	DryRun bool  `json:"dry_run,omitempty"`
	// Down lists the members that the controller has found down, each with the epoch that it had then. They need not
	// read the level. No other node may claim that, so the field is not sent.
	Down map[model.NodeID]model.NodeEpoch `json:"-"`
}

// decide raises the level of the cluster. There is no way back, since members may have
// written what older builds do not read.
func (c *RaiseLevel) decide(im *Image, env Env) (Decision, error) {
	to := cmp.Or(c.To, LevelNewest)
	switch {
	case to > LevelNewest || to < Level1:
		return Decision{}, refusal.New(refusal.InvalidArgument, "level",
			fmt.Sprintf("level is %d, this controller knows %s", to, Supported),
			"upgrade the controller first, or leave the level out")
	case to < im.Level:
		return Decision{}, refusal.New(refusal.InvalidArgument, "level",
			fmt.Sprintf("the cluster writes format level %d, which cannot be lowered to %d", im.Level, to),
			"to go back, restore a backup from before")
	case to == im.Level:
		return Decision{Result: &LevelResult{Level: to}}, nil
	case to < LevelLowestServed:
		return Decision{}, refusal.New(refusal.InvalidArgument, "level",
			fmt.Sprintf("level is %d, expected %d or more", to, LevelLowestServed), "leave the level out")
	}
	if blockers := slices.DeleteFunc(im.LevelBlockers(to), c.passesOver); len(blockers) > 0 {
		return Decision{}, refusal.New(refusal.LevelNotReadByAll, blockers[0].ID.String(),
			fmt.Sprintf("format level %d is not read by every member: %s", to, levelsRead(blockers)),
			"upgrade these brokers, or remove them, and repeat")
	}
	d := Decision{Result: &LevelResult{Level: to}}
	if !c.DryRun {
		raised := &LevelRaised{Level: to}
		if im.Level < Level6 {
			raised.ReceiptsSince = env.Now
		}
		d.Records = []Record{raised}
	}
	return d, nil
}

// passesOver reports that a member is still down. One that has registered since is fenced too, but has a new epoch.
func (c *RaiseLevel) passesOver(n *Node) bool {
	epoch, isDown := c.Down[n.ID]
	return isDown && n.Fenced && n.Epoch == epoch
}

// LevelResult is the level that the cluster writes, or would on a dry run.
type LevelResult struct {
	Level Level `json:"level"`
}

// LevelRaised has the cluster write at a later level from here on.
type LevelRaised struct {
	Level Level `json:"level"`
	// ReceiptsSince is set when the cluster reaches Level6. Earlier requests have no receipts.
	ReceiptsSince time.Time `json:"receipts_since,omitzero"`
}

func (r *LevelRaised) apply(d *draft) {
	d.image.Level = r.Level
	if !r.ReceiptsSince.IsZero() {
		d.image.Receipts.CompleteSince = r.ReceiptsSince
	}
}
