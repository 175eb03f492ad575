package dataplane

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

func init() { checks = append(checks, (*Checks).checkDirectories) }

const (
	// noSpaceMemory is for how long a write that failed for want of space counts. Such a disk, as one with a quota,
	// shows free space and is tried again every second.
	noSpaceMemory = 5 * time.Second
	// localRetentionAdvised is an age, since only an age closes the active segment, which may hold nearly all.
	localRetentionAdvised = time.Minute
	// uploadedTopicsNamed bounds the topics in the advice for a full disk.
	uploadedTopicsNamed = 3
	// retiredPatience is how long after its grace period a directory may take to be removed.
	retiredPatience = 30 * time.Minute
	// quarantinePart: quarantined directories are a warning from one part in so many of the disk on.
	quarantinePart = 10
)

// DiskCheck reports whether appends are refused for want of space, and what makes room without losing a record.
func (c *Checks) DiskCheck() (isFull bool, steps advice.Advice) {
	failedLately := time.Since(time.Unix(0, c.disk.until.Load())) < noSpaceMemory
	steps = localRetentionSteps(c.control.Image(), c.uploadedBytes())
	if kept := c.directories.Load(); kept != nil && kept.quarantinedBytes > 0 {
		says := fmt.Sprintf("move the %s in %s/*.quarantined-* to another disk",
			userinput.FormatSize(kept.quarantinedBytes), c.host.logsDir())
		steps = append(steps, advice.Do(advice.FreeDisk, says))
	}
	return c.disk.full.Load() || failedLately, steps
}

// uploadedBytes returns, for each tiered topic, the bytes on this disk that are certainly in the remote store too.
func (c *Checks) uploadedBytes() map[model.TopicID]int64 {
	out := map[model.TopicID]int64{}
	for _, l := range c.host.snapshot() {
		if l.settings.Load().tiering == nil || !l.mu.TryLock() {
			continue
		}
		if !l.dropped && l.offline == nil && l.log != nil && !l.mayBeLastCopy() {
			out[l.id.Topic] += l.log.Bytes() - l.pendingBytes()
		}
		l.mu.Unlock()
	}
	return out
}

// localRetentionSteps shorten the local retention of the topics that free the most.
func localRetentionSteps(im *metadata.Image, uploaded map[model.TopicID]int64) (steps advice.Advice) {
	largestFirst := slices.SortedFunc(maps.Keys(uploaded), func(a, b model.TopicID) int {
		return cmp.Or(cmp.Compare(uploaded[b], uploaded[a]), slices.Compare(a[:], b[:]))
	})
	advised := localRetentionAdvised.Milliseconds()
	for _, id := range largestFirst {
		t := im.Topics.Get(id)
		if t == nil || !t.Tiered() || uploaded[id] <= 0 || len(steps) == uploadedTopicsNamed {
			continue
		}
		if kept := t.Tiering().LocalMs; kept >= 0 && kept <= advised {
			continue // It frees those bytes by itself within that time.
		}
		says := "%s frees " + userinput.FormatSize(uploaded[id]) + " that the remote store has too, and loses nothing"
		steps = append(steps, advice.Run(says, "topics", "alter", t.Name.String(),
			"--config", fmt.Sprintf("%s=%d", metadata.KeyLocalRetentionMs, advised)))
	}
	return steps
}

// keptDirectories are those in the directory of logs that are no logs.
type keptDirectories struct {
	quarantined      int
	quarantinedBytes int64
	forked           []string             // those among them that a fork has left
	retired          map[string]time.Time // when each was first seen
}

// watchDirectories lists the directory of logs. If that fails, it keeps the previous result.
func (c *Checks) watchDirectories(now time.Time) {
	names, err := c.cfg.FS.List(c.host.logsDir())
	if err != nil {
		return
	}
	before := cmp.Or(c.directories.Load(), &keptDirectories{})
	kept := &keptDirectories{retired: map[string]time.Time{}}
	for _, name := range names {
		switch {
		case strings.Contains(name, ".quarantined-"):
			kept.quarantined++
			kept.forked = append(kept.forked, c.describeForked(path.Join(c.host.logsDir(), name))...)
			kept.quarantinedBytes += c.directoryBytes(path.Join(c.host.logsDir(), name))
		case strings.Contains(name, ".deleted-"):
			kept.retired[name] = cmp.Or(before.retired[name], now)
		}
	}
	c.directories.Store(kept)
}

// directoryBytes sums the sizes of the files in a directory. It skips those that cannot be read.
func (c *Checks) directoryBytes(dir string) (bytes int64) {
	names, _ := c.cfg.FS.List(dir)
	for _, name := range names {
		if info, err := c.cfg.FS.Stat(path.Join(dir, name)); err == nil {
			bytes += info.Bytes
		}
	}
	return bytes
}

func (c *Checks) checkDirectories() refusal.Findings { return c.judgeDirectories(time.Now()) }

func (c *Checks) judgeDirectories(now time.Time) (found refusal.Findings) {
	kept := c.directories.Load()
	if kept == nil {
		return nil
	}
	self, _ := c.control.Self()
	if kept.quarantined > 0 {
		severity := refusal.SeverityInfo
		if c.disk.known.Load() && kept.quarantinedBytes >= c.disk.total.Load()/quarantinePart {
			severity = refusal.SeverityWarning
		}
		found.Advise(severity, "QUARANTINE_KEPT", refusal.OfNode(self),
			fmt.Sprintf("broker %d keeps %s in quarantined directories (%d), which it never removes",
				self, userinput.FormatSize(kept.quarantinedBytes), kept.quarantined),
			advice.Do(advice.FreeDisk, "move "+c.host.logsDir()+"/*.quarantined-* to another disk"),
			advice.Say(", or remove them if no partition lacks records").If("no partition lacks records").Losing())
	}
	overdue := 0
	for _, since := range kept.retired {
		if now.Sub(since) >= c.cfg.RetiredGrace+retiredPatience {
			overdue++
		}
	}
	if overdue > 0 {
		found.Advise(refusal.SeverityWarning, "RETIRED_REPLICAS_KEPT", refusal.OfNode(self),
			fmt.Sprintf("broker %d fails to remove the directories of replicas that it has given up (%d)",
				self, overdue),
			advice.Do(advice.FreeDisk, "check that it may remove "+c.host.logsDir()+"/*.deleted-*"))
	}
	return found
}
