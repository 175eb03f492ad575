package segment

import (
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// cleanState says how far a log is compacted: below To, no record has a later one of its key
// that is below To as well. It is kept in a file that is named for To. Without the file all is
// taken for dirty.
type cleanState struct {
	To model.Offset
	// Since says when the log was clean up to some offsets, ascending in both fields. Tombstones
	// go by it. A point is dropped once no tombstone or marker waits for it.
	Since []cleanSince
}

type cleanSince struct {
	To model.Offset
	At time.Time
}

// cleanPoints is how many points of time within the retention of tombstones are told apart.
const cleanPoints = 8

// advance notes that the log is clean up to an offset now.
func (c cleanState) advance(to model.Offset, now time.Time, retention time.Duration) cleanState {
	out := cleanState{To: to, Since: slices.Clone(c.Since)}
	for len(out.Since) > 1 && now.Sub(out.Since[1].At) >= retention {
		out.Since = out.Since[1:] // the next one says more, and is old enough too
	}
	if n := len(out.Since); n >= 2 && now.Sub(out.Since[n-2].At) < retention/cleanPoints {
		out.Since = out.Since[:n-1] // Its tombstones wait a little longer, and the list stays short.
	}
	if n := len(out.Since); n == 0 || out.Since[n-1].To < to {
		out.Since = append(out.Since, cleanSince{to, now})
	}
	return out
}

// inheritedMax bounds the points that a log keeps of its source.
const inheritedMax = 4 * cleanPoints

// noteInherited adds a point of the source. One that says little more than the last replaces it.
func noteInherited(points []cleanSince, p cleanSince) []cleanSince {
	n := len(points)
	if n == 0 || n < inheritedMax && p.At.Sub(points[n-1].At) >= ageStep {
		return append(points, p)
	}
	if p.At.Before(points[n-1].At) {
		p.At = points[n-1].At
	}
	return append(points[:n-1], p)
}

// inherit takes over the points of the source up to an offset. The caller has found that no record below it supersedes
// another one in this log: the log has been as clean as its source, so a copy does not prolong the life of tombstones.
func (c cleanState) inherit(points []cleanSince, upTo model.Offset) cleanState {
	c.Since = slices.Clone(c.Since)
	for _, p := range points {
		if p.To = min(p.To, upTo); p.To > c.To {
			c.To, c.Since = p.To, noteInherited(c.Since, p)
		}
	}
	return c
}

// before is the offset up to which the log has been clean for that long.
func (c cleanState) before(now time.Time, retention time.Duration) model.Offset {
	to := model.Offset(0)
	for _, s := range c.Since {
		if now.Sub(s.At) >= retention {
			to = s.To
		}
	}
	return to
}

func cleanName(to model.Offset) string { return fmt.Sprintf("%020d%s", int64(to), cleanSuffix) }

func (c cleanState) encode() []byte {
	b := le.AppendUint32(nil, uint32(len(c.Since)))
	for _, s := range c.Since {
		b = le.AppendUint64(b, uint64(s.To))
		b = le.AppendUint64(b, uint64(s.At.UnixMilli()))
	}
	return encodeFrame(cleanMagic, b)
}

func (l *Log) decodeClean(to model.Offset, b []byte) (cleanState, error) {
	name := cleanName(to)
	payload, err := decodeFrame(cleanMagic, name, b)
	if err != nil {
		return cleanState{}, err
	}
	c := cursor{b: payload}
	out := cleanState{To: to}
	for n := c.count(16); n > 0; n-- {
		out.Since = append(out.Since, cleanSince{model.Offset(c.u64()), l.past(int64(c.u64()))})
	}
	if c.short || len(c.b) != 0 {
		return cleanState{}, damaged(name + ": its fields do not add up")
	}
	return out, nil
}

// saveClean replaces the file. It need not be durable: an older one only costs work. Files of
// more than is clean never stay, see soil.
func (l *Log) saveClean(c cleanState) {
	l.mu.Lock()
	old := l.clean.To
	l.clean = c
	l.mu.Unlock()
	if vfs.WriteFile(l.cfg.FS, l.path(cleanName(c.To)), c.encode(), false) == nil && old != c.To {
		_, _ = l.removeFile(cleanName(old))
	}
}

// soil makes the log count as dirty when records go that it was compacted with: others will take
// their offsets. The file must be gone, durably, before that.
func (l *Log) soil(from model.Offset) error {
	names, err := l.cfg.FS.List(l.cfg.Dir)
	if err != nil {
		return fmt.Errorf("list log: %w", err)
	}
	removed := false
	for _, name := range names {
		if to, ok := offsetOf(name, cleanSuffix); ok && to > from {
			if _, err := l.removeFile(name); err != nil {
				return err
			}
			removed = true
		}
	}
	l.mu.Lock()
	if l.clean.To > from {
		l.clean = cleanState{}
	}
	l.everywhere, l.swept = min(l.everywhere, from), min(l.swept, from)
	l.inherited = slices.DeleteFunc(l.inherited, func(p cleanSince) bool { return p.To > from })
	l.mu.Unlock()
	if !removed {
		return nil
	}
	return l.syncDir()
}

// loadClean takes the file over when the log is opened.
func (l *Log) loadClean() error {
	if err := l.soil(l.end); err != nil {
		return err
	}
	names, err := l.cfg.FS.List(l.cfg.Dir)
	if err != nil {
		return fmt.Errorf("list log: %w", err)
	}
	for _, name := range names {
		to, ok := offsetOf(name, cleanSuffix)
		if !ok {
			continue
		}
		b, err := vfs.ReadFile(l.cfg.FS, l.path(name), maxFrameBytes)
		if err != nil {
			continue // it only spares work
		}
		if c, err := l.decodeClean(to, b); err == nil {
			l.clean = c // the last one is the newest
		}
	}
	return nil
}
