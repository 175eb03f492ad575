package segment

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// ErrDetached is what waiters get when their log leaves the flusher.
var ErrDetached = errors.New("segment: the log was detached from the flusher")

const (
	// defaultParallel is where more fdatasync calls at once stop paying on one disk.
	defaultParallel = 16
	// bulkParallel bounds the syncs of much data, which must not hold up the small.
	bulkParallel = 4
	bulkQueue    = 1024

	// A sync of the journal beats that of even one segment, whose length has to be written too. But bytes are written
	// twice that way. So these are synced in place: a log with more than journalLogBytes, what exceeds
	// journalRoundBytes, and up to journalLogs logs with more than journalFewBytes together.
	journalLogs       = 2
	journalFewBytes   = 64 << 10
	journalLogBytes   = 256 << 10
	journalRoundBytes = 8 << 20

	// quickRound is how long the last round may have taken for a caller of Help to serve the next one. Go may poll the
	// network only once that goroutine's sync has returned.
	quickRound = time.Millisecond
)

// FlusherConfig describes a flusher.
type FlusherConfig struct {
	// FS is the disk. Required.
	FS vfs.FS
	// Dir holds the journal's files; it is made when missing. Empty: no journal,
	// every log is synced in place.
	Dir string
	// LogsDir is the parent of the logs' directories. Required with Dir; a log that
	// lives elsewhere is synced in place.
	LogsDir string
	// Parallel bounds the concurrent fdatasync calls of one round. Default 16.
	Parallel int
	// JournalBytes is the size of each of the journal's two files. Default 64 MiB,
	// at least 24 KiB; space is taken as it is needed.
	JournalBytes int64
}

// Flusher makes the logs of one disk durable, in rounds: whatever is asked for
// while a round is under way is served by the next one, so that one sync answers
// many requests. A round syncs the segments of logs with much data. What those with
// little data have is written to the journal and synced there, and the segments
// follow later, off the path of the waiters. Which of the two happened shows
// nowhere but in the time it took.
//
// It owns a goroutine that plans the rounds, Parallel that sync small logs, a few
// that sync large ones, one that marks logs at rest, and two that see to the segments
// of what is in the journal. A log that is busy when its turn comes gets one of its own.
type Flusher struct {
	cfg     FlusherConfig
	journal *journal // nil without one
	replay  Replay
	members []member  // scratch of whoever forms a round
	lightAt time.Time // the latest round with a light log; of whoever forms a round

	mu           sync.Mutex
	wake         *sync.Cond    // of the planner
	ended        *sync.Cond    // a log is no longer being served
	queue        []*Log        // logs with waiters, none of them being served
	forming      bool          // somebody has taken a round, and not handed all of it out yet
	took         time.Duration // that, the last time
	small        int           // logs of the current round being synced
	bulk         int           // large logs being synced
	closing      bool
	journalledAt time.Time // the latest round by way of the journal
	resting      []resting // logs to be marked, in the order in which they are due

	bulkTurn  gate
	restWake  chan struct{} // resting is no longer empty
	smallWork chan *Log
	bulkWork  chan *Log
	trickling chan *Log
	planned   chan struct{} // closed when no round follows
	owned     sync.WaitGroup
}

// flushState is a log's part of the flusher, guarded by Flusher.mu.
type flushState struct {
	attached bool
	isBelow  bool // its directory is in LogsDir, where a replay looks
	queued   bool
	serving  bool
	waiters  []waiter
	watched  bool      // it is in Flusher.resting
	servedAt time.Time // the end of its latest sync
}

type waiter struct {
	end  model.Offset
	done func(durable model.Offset, err error)
}

// NewFlusher starts a flusher. It first replays what a journal holds into the logs
// below LogsDir, so it must be called before any of them is opened. When the journal is
// damaged in the middle, what the logs of this disk have lost is unknown: each of them
// says then that it may lack records.
func NewFlusher(cfg FlusherConfig) (*Flusher, error) {
	if cfg.FS == nil || cfg.Dir != "" && cfg.LogsDir == "" {
		return nil, errors.New("segment: flusher config needs FS, and LogsDir with Dir")
	}
	if cfg.Parallel <= 0 {
		cfg.Parallel = defaultParallel
	}
	f := &Flusher{
		cfg: cfg, smallWork: make(chan *Log), bulkWork: make(chan *Log, bulkQueue),
		planned: make(chan struct{}), restWake: make(chan struct{}, 1), bulkTurn: newGate(),
		trickling: make(chan *Log, trickleQueue),
	}
	f.wake, f.ended = sync.NewCond(&f.mu), sync.NewCond(&f.mu)
	if cfg.Dir != "" {
		if err := makeDirectory(cfg.FS, cfg.Dir); err != nil {
			return nil, err
		}
		var err error
		if f.replay, err = replayJournal(cfg.FS, cfg.Dir, cfg.LogsDir); err != nil {
			return nil, err
		}
		f.journal = newJournal(cfg.FS, cfg.Dir, cfg.JournalBytes)
		f.own(f.checkpointer)
		f.own(f.trickler)
	}
	for range cfg.Parallel {
		f.own(func() { work(f.smallWork, func(l *Log) { f.serve(l, &f.small) }) })
	}
	for range bulkParallel {
		f.own(func() { work(f.bulkWork, f.serveBulk) })
	}
	f.own(f.plan)
	f.own(f.marker)
	return f, nil
}

func (f *Flusher) own(run func()) {
	f.owned.Add(1)
	go func() {
		defer f.owned.Done()
		run()
	}()
}

// makeDirectory makes a directory and its name durable.
func makeDirectory(fsys vfs.FS, dir string) error {
	if _, err := fsys.Stat(dir); err == nil {
		return nil
	}
	if err := fsys.MkdirAll(dir); err != nil {
		return fmt.Errorf("make %s: %w", dir, err)
	}
	if err := fsys.SyncDir(path.Dir(dir)); err != nil {
		return fmt.Errorf("make %s: %w", dir, err)
	}
	return nil
}

// Replayed says what NewFlusher took from the journal.
func (f *Flusher) Replayed() Replay { return f.replay }

// Attach gives an open log to the flusher. From then on it is also synced in the
// background when it begins a new segment.
func (f *Flusher) Attach(l *Log) error {
	hasBatches := l.Bytes() > 0
	f.mu.Lock()
	if f.closing || l.flush.attached {
		f.mu.Unlock()
		return fmt.Errorf("attach %s: the flusher is closing or has the log already", l.cfg.Dir)
	}
	l.flush = flushState{attached: true, isBelow: path.Dir(l.cfg.Dir) == path.Clean(f.cfg.LogsDir)}
	if hasBatches {
		f.watchRest(l)
	}
	f.mu.Unlock()
	l.isJournalAhead.Store(f.journal != nil && f.journal.holdsFrom(l.identity, l.LogEnd()))
	l.mu.Lock()
	l.flusher = f
	l.mu.Unlock()
	return nil
}

// Detach takes a log back, which must happen before it is closed: it waits for the
// sync under way, and gives ErrDetached to waiters that are left. A log with entries
// in the journal is synced, and its entries are made void. It must not be called
// from a done callback.
func (f *Flusher) Detach(l *Log) { f.detach(l, f.leaveJournal) }

// Discard is Detach for a log whose directory is about to be renamed. It writes nothing to the journal, so the rounds
// of other logs do not wait for it. A replay skips the log's entries, since no log has both their name and identity.
func (f *Flusher) Discard(l *Log) { f.detach(l, f.abandonEntries) }

func (f *Flusher) detach(l *Log, leaveJournal func(*Log)) {
	f.mu.Lock()
	if !l.flush.attached {
		f.mu.Unlock()
		return
	}
	l.flush.attached = false
	for l.flush.serving {
		f.ended.Wait()
	}
	waiters := l.flush.waiters
	l.flush.waiters = nil
	if l.flush.queued {
		f.queue = slices.DeleteFunc(f.queue, func(queued *Log) bool { return queued == l })
	}
	l.flush.queued = false
	f.wakePlanner()
	f.mu.Unlock()
	leaveJournal(l)
	l.mu.Lock()
	l.flusher = nil
	l.mu.Unlock()
	answer(waiters, l.Durable(), ErrDetached)
}

// leaveJournal makes the journal free of a log.
func (f *Flusher) leaveJournal(l *Log) {
	if f.journal == nil {
		return
	}
	l.syncing.Lock()
	defer l.syncing.Unlock()
	if !f.journal.holds(l.identity) {
		return
	}
	if l.isJournalAhead.Load() {
		return // The journal has the only copy of those records, and the next start brings them back.
	}
	err := l.syncLocked()
	if err == nil {
		err = f.journal.cut(l.identity, path.Base(l.cfg.Dir), 0)
	}
	if err != nil {
		err = l.poison(err)
	}
	f.journal.forget(l.identity, err != nil)
}

// abandonEntries lets the journal overwrite a log's entries, without making them void. The log is synced first: the
// rename may fail or be lost in a crash, and a person may rename the directory back.
func (f *Flusher) abandonEntries(l *Log) {
	if f.journal == nil {
		return
	}
	l.syncing.Lock()
	defer l.syncing.Unlock()
	if !f.journal.holds(l.identity) {
		return
	}
	if l.syncLocked() != nil { // The log is poisoned, and says so itself.
		f.journal.forget(l.identity, true)
		return
	}
	f.journal.abandon(l.identity)
}

// Request asks that l becomes durable up to end, which must have been appended.
// done, which may be nil, is called once from a goroutine of the flusher, with the
// newest durable offset (at least end, unless the log was truncated since) or the
// fault that poisoned the log; ErrDetached when the log is not attached. Calls for
// one log come in the order of the requests, one at a time. done must not block.
func (f *Flusher) Request(l *Log, end model.Offset, done func(durable model.Offset, err error)) {
	f.RequestAll([]SyncRequest{{l, end, done}})
}

// SyncRequest has the arguments of Request.
type SyncRequest struct {
	Log  *Log
	End  model.Offset
	Done func(durable model.Offset, err error)
}

// RequestAll is Request for logs that are to share a round.
func (f *Flusher) RequestAll(requests []SyncRequest) { f.submit(requests, false) }

// Help is RequestAll for a caller that would only wait, and holds no lock. If the flusher is idle and the disk is quick,
// the caller serves the round and makes the callbacks, which saves waking two goroutines.
func (f *Flusher) Help(requests []SyncRequest) { f.submit(requests, true) }

func (f *Flusher) submit(requests []SyncRequest, mayServe bool) {
	var detached []SyncRequest
	var round []*Log
	f.mu.Lock()
	for _, r := range requests {
		l := r.Log
		if f.closing || !l.flush.attached {
			detached = append(detached, r)
			continue
		}
		l.flush.waiters = append(l.flush.waiters, waiter{r.End, r.Done})
		if !l.flush.queued && !l.flush.serving {
			l.flush.queued = true
			f.queue = append(f.queue, l)
		}
	}
	if mayServe && f.took < quickRound && !f.closing && f.isRoundDue() {
		round = f.takeRound()
	}
	f.wakePlanner()
	f.mu.Unlock()
	for _, r := range detached {
		answer([]waiter{{r.End, r.Done}}, r.Log.Durable(), ErrDetached)
	}
	if round != nil {
		f.serveRound(round)
	}
}

// isRoundDue reports that a round can begin. That is when the small syncs of the one before it are over, so that
// requests gather meanwhile. f.mu is held.
func (f *Flusher) isRoundDue() bool { return !f.forming && f.small == 0 && len(f.queue) > 0 }

// isOver reports that no round follows; f.mu is held.
func (f *Flusher) isOver() bool {
	return f.closing && !f.forming && f.small+f.bulk+len(f.queue) == 0
}

// wakePlanner does so if it has something to do; f.mu is held.
func (f *Flusher) wakePlanner() {
	if f.isRoundDue() || f.isOver() {
		f.wake.Signal()
	}
}

// takeRound empties the queue for serveRound; f.mu is held.
func (f *Flusher) takeRound() []*Log {
	round := f.queue
	f.queue, f.forming = nil, true
	for _, l := range round {
		l.flush.queued, l.flush.serving = false, true
	}
	return round
}

// Close serves what has been asked for and ends the goroutines. Logs that are still
// attached and have entries in the journal are synced; with all of them durable the
// journal's files are removed, so that the next start has nothing to replay.
func (f *Flusher) Close() error {
	f.mu.Lock()
	if f.closing {
		f.mu.Unlock()
		return ErrClosed
	}
	f.closing = true
	f.wakePlanner()
	f.mu.Unlock()
	f.owned.Wait()
	if f.journal == nil {
		return nil
	}
	defer f.journal.close()
	for i := range f.journal.halves {
		for _, l := range f.journal.holders(i) {
			f.leaveJournal(l)
		}
	}
	if !f.journal.settled() {
		return nil // the next start replays it
	}
	return f.journal.remove()
}

// plan forms the rounds.
func (f *Flusher) plan() {
	defer close(f.smallWork)
	defer close(f.bulkWork)
	defer close(f.planned)
	for {
		f.mu.Lock()
		for !f.isRoundDue() {
			if f.isOver() {
				f.mu.Unlock()
				return
			}
			f.wake.Wait()
		}
		round := f.takeRound()
		f.mu.Unlock()
		f.serveRound(round)
	}
}

// serveRound decides how each log of a round becomes durable, and sees to it.
func (f *Flusher) serveRound(round []*Log) {
	began := time.Now()
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.forming, f.took = false, time.Since(began)
		f.wakePlanner()
	}()
	var small, bulk []*Log
	tiny := round[:0]
	var tinyBytes int64
	for _, l := range round {
		l.mu.Lock()
		dirty, unsecured := l.dirtyBytes(), l.unsecuredBytes()
		l.mu.Unlock()
		if unsecured > 0 && unsecured <= lightBytes {
			f.lightAt = began
		}
		switch {
		case f.journal != nil && unsecured <= journalLogBytes && tinyBytes+unsecured <= journalRoundBytes && l.flush.isBelow:
			tiny, tinyBytes = append(tiny, l), tinyBytes+unsecured
		case dirty > journalLogBytes:
			bulk = append(bulk, l)
		default:
			small = append(small, l)
		}
	}
	tiny, tinyBytes = f.shortenRound(tiny, tinyBytes, began)
	isJournalled := len(tiny) > journalLogs || len(tiny) > 0 && tinyBytes <= journalFewBytes
	if isJournalled {
		tiny = f.journalRound(tiny)
	}
	small = append(small, tiny...)
	f.mu.Lock()
	if isJournalled {
		f.journalledAt = began
	}
	f.bulk += len(bulk)
	f.small += len(small)
	f.mu.Unlock()
	for _, l := range bulk {
		f.bulkWork <- l
	}
	if len(small) == 1 {
		f.serve(small[0], &f.small) // no hand-over for the commonest round
		return
	}
	for _, l := range small {
		f.smallWork <- l
	}
}

func work(logs <-chan *Log, serve func(*Log)) {
	for l := range logs {
		serve(l)
	}
}

// serve syncs one log in place and answers its waiters. count is f.small or f.bulk.
func (f *Flusher) serve(l *Log, count *int) {
	if l.syncing.TryLock() {
		f.serveLocked(l, count)
		return
	}
	// A change such as a deletion holds the log for several syncs. The log waits for it alone, and counts as a large
	// one meanwhile, so that the next round can begin and Close still waits.
	f.mu.Lock()
	*count--
	f.bulk++
	f.wakePlanner()
	f.mu.Unlock()
	f.own(func() {
		l.syncing.Lock()
		f.serveLocked(l, &f.bulk)
	})
}

// serveLocked is called with l.syncing held, and releases it.
func (f *Flusher) serveLocked(l *Log, count *int) {
	waiters := f.takeWaiters(l)
	err := l.syncLocked()
	l.syncing.Unlock()
	answer(waiters, l.Durable(), err)
	f.served(l, count)
}

func (f *Flusher) takeWaiters(l *Log) []waiter {
	f.mu.Lock()
	defer f.mu.Unlock()
	waiters := l.flush.waiters
	l.flush.waiters = nil
	return waiters
}

// served ends a log's part of a round; requests that came meanwhile queue it again.
func (f *Flusher) served(l *Log, count *int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	l.flush.serving = false
	f.watchRest(l)
	if count != nil {
		*count--
	}
	if len(l.flush.waiters) > 0 && l.flush.attached {
		l.flush.queued = true
		f.queue = append(f.queue, l)
	}
	f.ended.Broadcast()
	f.wakePlanner()
}

func answer(waiters []waiter, durable model.Offset, err error) {
	for _, w := range waiters {
		if w.done != nil {
			w.done(durable, err)
		}
	}
}

// cutJournal makes the journal forget what it holds of the log from off on, durably.
// l.syncing is held.
func (l *Log) cutJournal(off model.Offset) error {
	l.mu.Lock()
	f := l.flusher
	l.mu.Unlock()
	if f == nil || f.journal == nil {
		return nil
	}
	if err := f.journal.cut(l.identity, path.Base(l.cfg.Dir), off); err != nil {
		return err
	}
	l.isJournalAhead.Store(false) // No caller cuts beyond the log end.
	return nil
}

// forgetJournal drops an identity that the log has given up.
func (l *Log) forgetJournal(old identity) {
	l.isJournalAhead.Store(false)
	l.mu.Lock()
	f := l.flusher
	l.mu.Unlock()
	if f != nil && f.journal != nil {
		f.journal.forget(old, false)
	}
}
