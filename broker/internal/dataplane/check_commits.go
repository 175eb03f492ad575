package dataplane

import (
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

func init() { checks = append(checks, (*Checks).checkCommits) }

// commitWait is the high watermark at which producers wait, and since when it has stood there.
type commitWait struct {
	at    model.Offset
	since time.Time
}

// awaitedAt returns the high watermark, and whether a producer waits for it to pass. A replica whose lock is taken is
// at work, or its disk hangs, which checkWrites reports.
func (l *local) awaitedAt() (highWatermark model.Offset, isAwaited bool) {
	if l.waiting.Load() == 0 || !l.mu.TryLock() {
		return 0, false
	}
	defer l.mu.Unlock()
	if _, waits := l.commits.front(); !waits {
		return 0, false
	}
	return l.replica.HighWatermark(), true
}

// watchCommits notes where producers wait. Only watchLoop calls it.
func (c *Checks) watchCommits(now time.Time) {
	before, waits := c.commitWaits(), map[model.Partition]commitWait{}
	for _, l := range c.host.active() {
		at, isAwaited := l.awaitedAt()
		if !isAwaited {
			continue
		}
		wait, waited := before[l.id]
		if !waited || wait.at != at {
			wait = commitWait{at, now}
		}
		waits[l.id] = wait
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waits = waits
}

func (c *Checks) commitWaits() map[model.Partition]commitWait {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.waits
}

func (c *Checks) checkCommits() refusal.Findings { return c.judgeCommits(time.Now()) }

// judgeCommits names the partitions whose producers have waited at one high watermark for refusedLasting, and still do.
// Those that refuse writes have a finding of their own.
func (c *Checks) judgeCommits(now time.Time) (found refusal.Findings) {
	var stalled []model.Partition
	refused := c.refusedWrites()
	for id, wait := range c.commitWaits() {
		l := c.host.local(id)
		_, isRefused := refused[id]
		if l == nil || isRefused || now.Sub(wait.since) < refusedLasting {
			continue
		}
		if at, isAwaited := l.awaitedAt(); isAwaited && at == wait.at {
			stalled = append(stalled, id)
		}
	}
	self, _ := c.control.Self()
	for _, t := range byTopic(c.control.Image(), stalled) {
		found.Advise(refusal.SeverityWarning, "WRITES_STALLED", refusal.OfTopic(t.topic.Name),
			fmt.Sprintf("broker %d acknowledges no writes to %s: it waits for the in-sync replicas", self, t),
			advice.Say("check the network between the brokers, and their disks"),
			advice.Run("%s shows the replicas", "topics", "describe", t.topic.Name.String()))
	}
	return found
}
