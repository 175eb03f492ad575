package dataplane

import (
	"fmt"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

func init() { checks = append(checks, (*Checks).checkStall) }

// diskWait is since when one goroutine has waited for the disk.
type diskWait struct {
	mu    sync.Mutex
	began time.Time // zero: it does not wait
}

func (w *diskWait) begin() { w.set(time.Now()) }
func (w *diskWait) end()   { w.set(time.Time{}) }

func (w *diskWait) set(began time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.began = began
}

func (w *diskWait) since() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.began
}

// oldestDiskWait returns the start time of the oldest unfinished write or sync, or zero if there is none.
func (c *Checks) oldestDiskWait() time.Time {
	oldest := earlier(c.ownFiles.since(), c.fetchersDiskWait())
	for _, l := range c.host.active() {
		if !l.mu.TryLock() {
			continue
		}
		if l.flushing && !l.dropped && l.offline == nil {
			oldest = earlier(oldest, l.askedAt)
		}
		if l.changing != nil {
			oldest = earlier(oldest, l.began)
		}
		l.mu.Unlock()
	}
	return oldest
}

// checkStall names a disk that hangs. The times of syncs cannot show that, since only a sync that ends has one.
func (c *Checks) checkStall() (found refusal.Findings) {
	since := c.oldestDiskWait()
	if since.IsZero() {
		return nil
	}
	if waited := c.awakeBetween(since, time.Now()); waited > c.cfg.stallAfter() {
		self, _ := c.control.Self()
		found.Advise(refusal.SeverityWarning, "DISK_STALLED", refusal.OfNode(self),
			fmt.Sprintf("broker %d has waited %s for its disk to finish a write or a sync",
				self, waited.Round(time.Second)),
			advice.Say("check the disk of that broker; it catches up by itself when the disk answers"))
	}
	return found
}
