package segment

import "time"

// smallLately is for how long after a journal round bulk syncs make way for the next.
const smallLately = 50 * time.Millisecond

// serveBulk is serve for a log with much to sync. A disk takes its requests more or less in order, so while small logs
// are being synced too, large ones take turns.
func (f *Flusher) serveBulk(l *Log) {
	f.mu.Lock()
	makesWay := time.Since(f.journalledAt) < smallLately
	f.mu.Unlock()
	if makesWay {
		f.bulkTurn.Lock()
		defer f.bulkTurn.Unlock()
	}
	f.serve(l, &f.bulk)
}
