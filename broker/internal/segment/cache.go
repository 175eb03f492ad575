package segment

import "github.com/ister-mq/ister/broker/internal/vfs"

// evictStep is in which pieces a segment leaves the page cache: a multiple of the largest in which Linux caches a file.
// The newest piece stays, since appending to a page that is not cached waits for the disk.
const evictStep = 2 << 20

// Uncache takes what was synced lately out of the page cache. It is for a copy that nobody reads: its pages would push
// out those that consumers need, and to write to a page that was just freed costs half as much as to a cold one.
func (l *Log) Uncache() {
	type span struct {
		handle   *handle
		from, to int64
	}
	var spans []span
	l.mu.Lock()
	for _, s := range l.segments[max(0, len(l.segments)-2):] {
		to := s.synced
		if s == l.active() || s.synced < s.size {
			to = (s.synced/evictStep - 1) * evictStep
		}
		if s.handle != nil && s.uncached < to {
			s.handle.refs++
			spans, s.uncached = append(spans, span{s.handle, s.uncached, to}), to
		}
	}
	l.mu.Unlock()
	for _, s := range spans {
		vfs.Evict(s.handle.file.File, s.from, s.to)
		l.release(s.handle)
	}
}
