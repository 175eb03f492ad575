package dataplane

import (
	"cmp"
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

func init() { checks = append(checks, (*Checks).checkBacklogs) }

const (
	// backlogInterval is the time between two looks at what grows.
	backlogInterval = 30 * time.Second
	// internalBytesMax is more than the snapshots of a full partition of groups or transactions leave in its log.
	internalBytesMax = 512 << 20
)

// duty is work in the background without which a log grows without end. Each has a position in the log that moves as
// the work is done. A duty is behind when it has been due for its whole patience, and has not reached the goal that it
// had when it became due. Work that is slow but steady is therefore not behind.
type duty struct {
	code     refusal.Reason
	patience time.Duration
	// measure is called under mu, for a replica that works.
	measure func(l *local) (position, goal model.Offset, isDue bool)
	// message takes the partitions, the broker and a time.
	message string
	advice  func(topic string) advice.Advice
}

var duties = []*duty{
	{
		code: "TRANSACTION_OPEN_LONG", patience: 20 * time.Minute, // Kafka's longest timeout, and five minutes
		measure: func(l *local) (model.Offset, model.Offset, bool) {
			first, isOpen := l.log.FirstOpen()
			return first, first + 1, isOpen && l.leads.Load()
		},
		message: "a transaction in %s at broker %d has been open for %s: readers of committed records, compaction " +
			"and uploads wait for it",
		advice: func(string) advice.Advice {
			return advice.Advice{
				advice.Run("%s names its producer, which should end it", "transactions", "list"),
				advice.Run("if that producer is gone, %s drops the transaction's records",
					"transactions", "abort", "ID").If("the producer is gone").Losing(),
			}
		},
	},
	{
		code: "COMPACTION_BEHIND", patience: 30 * time.Minute,
		measure: func(l *local) (model.Offset, model.Offset, bool) {
			s := l.settings.Load()
			if s.compaction == nil || s.isRestoring {
				return 0, 0, false
			}
			rules, clean := s.compaction, l.log.CleanTo()
			dirt := l.log.Dirt(l.replica.LastStable(), milliseconds(rules.LagMin), milliseconds(rules.DeleteRetention))
			return clean, clean + 1, dirt.Dirty > 0 && dirt.Ratio() >= rules.DirtyRatio
		},
		message: "the compaction of %s at broker %d has been due for %s, and has not got on",
		advice: func(string) advice.Advice {
			return advice.Advice{
				advice.Say("wait if a backup runs, which holds compaction"),
				advice.Say("otherwise see the broker's log for why it fails"),
				advice.Say(", or raise log.cleaner.io.max.bytes.per.second"),
			}
		},
	},
	{
		code: "RETENTION_BEHIND", patience: 10 * time.Minute,
		measure: func(l *local) (model.Offset, model.Offset, bool) {
			s, start := l.settings.Load(), l.log.LogStart()
			applies := l.leads.Load() && !s.isRestoring && s.tiering == nil
			return start, start + 1, applies && l.closedBeyond(s.retention, s.retentionBytes) > start
		},
		message: "records of %s at broker %d have been beyond their retention for %s, and are not deleted",
		advice: func(topic string) advice.Advice {
			return advice.Advice{
				advice.Run("a leader deletes only after its followers: %s shows those that are away",
					"topics", "describe", topic),
			}
		},
	},
	{
		code: "SNAPSHOTS_BEHIND", patience: 30 * time.Minute,
		measure: func(l *local) (model.Offset, model.Offset, bool) {
			start := l.log.LogStart()
			if !l.leads.Load() || l.log.Bytes() <= cmp.Or(l.plane.cfg.InternalBytesMax, internalBytesMax) {
				return 0, 0, false
			}
			t := l.plane.control.Image().Topics.Get(l.id.Topic)
			return start, start + 1, t != nil && t.Name.IsInternal()
		},
		message: "the log of %s at broker %d is large, and no snapshot of its state has shortened it for %s",
		advice: func(topic string) advice.Advice {
			return advice.Advice{
				advice.Run("%s shows replicas that are away", "topics", "describe", topic),
				advice.Say("without any, the broker's log has the cause"),
			}
		},
	},
	{
		code: "UPLOADS_BEHIND", patience: 10 * time.Minute,
		measure: func(l *local) (uploaded, goal model.Offset, isDue bool) {
			if !l.settings.Load().awaitsUpload() || !l.leads.Load() {
				return 0, 0, false
			}
			if head := l.head(); head != nil {
				uploaded = head.End
			}
			// Less than a chunk waits for more, so the goal may never be reached exactly. The duty then ends by this.
			return uploaded, l.log.LogEnd(), l.pendingBytes() >= 2*int64(l.plane.cfg.Remote.ChunkBytes)
		},
		message: "records of %s at broker %d have waited for their upload for %s, and stay on its disk meanwhile",
		advice:  func(string) advice.Advice { return uploadsAdvice() },
	},
}

type backlogKey struct {
	duty      *duty
	partition model.Partition
}

// backlog is a duty that is due.
type backlog struct {
	goal  model.Offset
	since time.Time
}

// backlogLoop watches what grows. Unlike watchLoop it may wait for the disk.
func (c *Checks) backlogLoop() {
	c.watchDirectories(time.Now())
	for now := range sleep.Every(c.ctx, backlogInterval) {
		c.watchBacklogs(now)
		c.watchDirectories(now)
	}
}

func (c *Checks) watchBacklogs(now time.Time) {
	before, due := c.backlogs(), map[backlogKey]backlog{}
	for _, l := range c.host.changed(&c.backlogFeed) {
		l.own()
		for _, d := range duties {
			if l.dropped || l.offline != nil || l.log == nil {
				break
			}
			position, goal, isDue := d.measure(l)
			// Uploads and compaction can become due while the replica is idle.
			if s := l.settings.Load(); isDue || s.tiering != nil || s.compaction != nil && mayNeedCompaction(l.log) {
				c.backlogFeed.keep(l)
			}
			key := backlogKey{d, l.id}
			if earlier, wasDue := before[key]; isDue && wasDue && position < earlier.goal {
				due[key] = earlier
			} else if isDue {
				due[key] = backlog{goal, now}
			}
		}
		l.mu.Unlock()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.backlog = due
}

func (c *Checks) backlogs() map[backlogKey]backlog {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.backlog
}

func (c *Checks) checkBacklogs() refusal.Findings { return c.judgeBacklogs(time.Now()) }

func (c *Checks) judgeBacklogs(now time.Time) (found refusal.Findings) {
	self, _ := c.control.Self()
	due, behind := c.backlogs(), map[*duty][]model.Partition{}
	for key, b := range due {
		if now.Sub(b.since) >= key.duty.patience {
			behind[key.duty] = append(behind[key.duty], key.partition)
		}
	}
	for _, d := range duties {
		for _, t := range byTopic(c.control.Image(), behind[d]) {
			age := fmt.Sprintf("%.0f minutes", now.Sub(due[backlogKey{d, t.ids[0]}].since).Minutes())
			found.Advise(refusal.SeverityWarning, d.code, refusal.OfTopic(t.topic.Name),
				fmt.Sprintf(d.message, t, self, age), d.advice(t.topic.Name.String())...)
		}
	}
	return found
}
