package dataplane

import (
	"fmt"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

func init() { checks = append(checks, (*Checks).checkUploads) }

const (
	// The growth of the upload backlog is measured over uploadSpanMin at least, which a burst that the store takes well
	// does not outlast, and over uploadSpanMax at most.
	uploadSpanMin, uploadSpanMax = 10 * time.Second, 5 * time.Minute
	// roomLastsLeast is how long a disk has to last at that growth. If it lasts longer, the duty UPLOADS_BEHIND
	// warns in time.
	roomLastsLeast = time.Hour
)

// uploadsAdvice is for uploads that are behind.
func uploadsAdvice() advice.Advice {
	return advice.Advice{
		advice.Say("check that the remote store and the link to it take as much as producers write"),
		advice.Do(advice.AddBroker, "if the broker's own link is the limit, add a broker").If("its link is the limit"),
	}
}

// uploadTrend follows the upload backlog while that is larger than uploads which keep up leave it.
type uploadTrend struct {
	mu      sync.Mutex     // guards samples
	samples []uploadSample // oldest first
}

type uploadSample struct {
	at time.Time
	// backlog is that of all replicas on the disk, and room the free space beyond the reserve. Both are in bytes.
	backlog, room int64
}

func (u *uploadTrend) note(s uploadSample, isBehind bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !isBehind {
		u.samples = nil
		return
	}
	u.samples = append(u.samples, s)
	for s.at.Sub(u.samples[0].at) > uploadSpanMax {
		u.samples = u.samples[1:]
	}
}

// growth is the latest sample, and the bytes a second by which the backlog fills the disk; 0 if it does not. A backlog
// that grows without taking room is no danger, as when tiering is switched on for a large topic.
func (u *uploadTrend) growth() (latest uploadSample, bytesPerSecond int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.samples) == 0 {
		return latest, 0
	}
	first, latest := u.samples[0], u.samples[len(u.samples)-1]
	span := latest.at.Sub(first.at)
	if span < uploadSpanMin {
		return latest, 0
	}
	grown := max(0, min(latest.backlog-first.backlog, first.room-latest.room))
	return latest, int64(float64(grown) / span.Seconds())
}

// awaitsUpload reports that the records of a replica are meant to be uploaded as they come.
func (s *settings) awaitsUpload() bool {
	return s.tiering != nil && !s.tiering.IsPaused && s.tiering.LagMs == 0 && !s.isRestoring
}

// watchUploads samples the backlog after each full round of tiering. Leaders that keep up have a backlog of at most
// Remote.TailBytes.
func (c *Checks) watchUploads(round *tierRound, now time.Time) {
	sample := uploadSample{at: now, backlog: round.dueBytes, room: c.disk.free.Load() - c.cfg.DiskReserveBytes}
	c.uploads.note(sample, c.disk.known.Load() && round.ledDueBytes > int64(c.cfg.Remote.TailBytes))
}

// checkUploads warns when the store works, but so slowly that the disk will soon be full. Health has findings of its
// own for a store that fails, and for a disk that is full.
func (c *Checks) checkUploads() (found refusal.Findings) {
	latest, rate := c.uploads.growth()
	if rate == 0 || latest.room <= 0 || c.remote.Reached() == nil {
		return nil
	}
	secondsLeft := latest.room / rate
	if secondsLeft >= int64(roomLastsLeast.Seconds()) {
		return nil
	}
	self, _ := c.control.Self()
	message := fmt.Sprintf(
		"%s at broker %d wait for their upload, and grow by %s/s: at that rate its disk is full in %v",
		userinput.FormatSize(latest.backlog), self, userinput.FormatSize(rate), time.Duration(secondsLeft)*time.Second)
	found.Advise(refusal.SeverityWarning, "UPLOADS_BEHIND", refusal.OfNode(self), message, uploadsAdvice()...)
	return found
}
