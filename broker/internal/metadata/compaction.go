package metadata

import (
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&HoldCompaction{}, "hold_compaction", Repeatable) // A spare hold expires.
	registerCommand(&ReleaseCompaction{}, "release_compaction", Repeatable)
	registerCommand(&BeginCompaction{}, "begin_compaction", Repeatable)
	registerResult(&HoldResult{}, "hold")
	registerRecord(&CompactionHeld{}, "compaction_held")
}

const (
	// CompactionHoldTime is how long a hold lasts after its last renewal.
	CompactionHoldTime = 5 * time.Minute
	compactionHoldsMax = 256
)

// CompactionHold keeps compaction away from topics while a backup copies them. It counts for as long as it is in the
// image. Time only allows the controller to remove it, so a hold that is still there has never been ignored.
type CompactionHold struct {
	ID      string          `json:"id"`
	Topics  []model.TopicID `json:"topics"`
	Renewed time.Time       `json:"renewed"`
}

// HoldCompaction begins a hold of the topics. With an ID it renews that hold instead. Result: HoldResult.
type HoldCompaction struct {
	ID     string          `json:"id,omitempty"`
	Topics []model.TopicID `json:"topics,omitempty"`
}

// ReleaseCompaction ends a hold, if it is still there.
type ReleaseCompaction struct {
	ID string `json:"id"`
}

// BeginCompaction asks whether a pass over a log may begin. Result: HoldResult, with the hold that forbids it.
type BeginCompaction struct {
	Topic model.TopicID `json:"topic"`
}

// HoldResult names a hold that is in force. ID is empty if there is none.
type HoldResult struct {
	ID string `json:"id,omitempty"`
}

// CompactionHeld is all holds that are in force.
type CompactionHeld struct {
	Holds []CompactionHold `json:"holds,omitempty"`
}

func (r *CompactionHeld) apply(d *draft) { d.image.CompactionHolds = r.Holds }

func (c *HoldCompaction) decide(im *Image, env Env) (Decision, error) {
	hold := CompactionHold{ID: c.ID, Topics: c.Topics, Renewed: env.Now}
	isSame := func(h CompactionHold) bool { return h.ID == c.ID }
	others := slices.DeleteFunc(im.unexpiredHolds(env.Now), isSame)
	switch at := slices.IndexFunc(im.CompactionHolds, isSame); {
	case at >= 0:
		hold.Topics = im.CompactionHolds[at].Topics
	case c.ID != "":
		return Decision{Result: &HoldResult{}}, nil
	case len(others) >= compactionHoldsMax:
		return Decision{}, refusal.New(refusal.Overloaded, "compaction",
			fmt.Sprintf("%d backups hold compaction, expected fewer than %d", len(others), compactionHoldsMax),
			"make fewer backups at the same time")
	default:
		// The caller does not choose the id, or a delayed request could bring a removed hold back.
		hold.ID = fmt.Sprintf("%x", env.NewUUID())
	}
	held := &CompactionHeld{Holds: append(others, hold)}
	return Decision{Records: []Record{held}, Result: &HoldResult{ID: hold.ID}}, nil
}

func (c *ReleaseCompaction) decide(im *Image, _ Env) (Decision, error) {
	left := slices.DeleteFunc(slices.Clone(im.CompactionHolds), func(h CompactionHold) bool { return h.ID == c.ID })
	return Decision{Records: im.keepHolds(left)}, nil
}

func (c *BeginCompaction) decide(im *Image, env Env) (Decision, error) {
	left := im.unexpiredHolds(env.Now)
	for _, h := range left {
		if slices.Contains(h.Topics, c.Topic) {
			return Decision{Result: &HoldResult{ID: h.ID}}, nil
		}
	}
	return Decision{Records: im.keepHolds(left), Result: &HoldResult{}}, nil
}

// HasCompactionHold reports whether a hold is in force.
func (im *Image) HasCompactionHold(id string) bool {
	return slices.ContainsFunc(im.CompactionHolds, func(h CompactionHold) bool { return h.ID == id })
}

// HoldsCompaction reports whether any hold is in force for a topic.
func (im *Image) HoldsCompaction(topic model.TopicID) bool {
	return slices.ContainsFunc(im.CompactionHolds, func(h CompactionHold) bool { return slices.Contains(h.Topics, topic) })
}

// unexpiredHolds returns a list of its own. A hold from the far future has expired too: a wrong clock must not stop
// compaction for years.
func (im *Image) unexpiredHolds(now time.Time) []CompactionHold {
	return slices.DeleteFunc(slices.Clone(im.CompactionHolds), func(h CompactionHold) bool {
		return now.Sub(h.Renewed).Abs() > CompactionHoldTime
	})
}

// keepHolds returns the records that remove all other holds.
func (im *Image) keepHolds(left []CompactionHold) []Record {
	if len(left) == len(im.CompactionHolds) {
		return nil
	}
	return []Record{&CompactionHeld{Holds: left}}
}
