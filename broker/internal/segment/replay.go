package segment

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"sort"
	"strings"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// maxJournalFile bounds what is read of a journal file.
const maxJournalFile = 4 << 30

// Replay says what a journal gave back to the logs.
type Replay struct {
	Entries int   // found in the journal
	Logs    int   // that got records from it
	Bytes   int64 // appended to them
	// Skipped are directories that no longer exist, or hold another log than the
	// entries came from.
	Skipped []string
	// Damaged are logs that could not take what the journal held for them. Open
	// refuses them, with REPLICA_QUARANTINED or UNSUPPORTED_FORMAT; the journal's files
	// are kept aside.
	Damaged []string
	// Rotten: an entry that was durable cannot be read, and nothing tells whose it was.
	// Every log says then that it may lack records.
	Rotten bool
}

// replayJournal applies the journal below dir to the logs below logsDir, makes the
// result durable, and removes the journal. Doing it again after a crash half way
// gives the same.
func replayJournal(fsys vfs.FS, dir, logsDir string) (Replay, error) {
	var report Replay
	entries, newer, rotten, err := readJournal(fsys, dir)
	if err != nil || newer == noJournal {
		return report, err
	}
	// A process may have been killed between the removal of the older file and its sync.
	if err := fsys.SyncDir(dir); err != nil {
		return report, fmt.Errorf("sync journal directory: %w", err)
	}
	if report.Rotten = rotten; rotten {
		if err := doubtAll(fsys, logsDir); err != nil {
			return report, err
		}
	}
	report.Entries = len(entries)
	byName := map[string][]entry{}
	var names []string
	for _, e := range entries {
		if byName[e.Name] == nil {
			names = append(names, e.Name)
		}
		byName[e.Name] = append(byName[e.Name], e)
	}
	sort.Strings(names)
	for _, name := range names {
		if err := replayLog(fsys, path.Join(logsDir, name), byName[name], &report); err != nil {
			return report, fmt.Errorf("replay journal into %s: %w", name, err)
		}
	}
	if len(report.Damaged) > 0 || rotten {
		return report, keepJournal(fsys, dir, newer)
	}
	return report, removeJournal(fsys, dir, newer)
}

// noJournal stands for the number of a file when there is none.
const noJournal = -1

// readJournal returns the entries of both files in the order they were written, and the number of the newer file.
// rotten reports that one of them is missing, though later ones prove that it was durable.
func readJournal(fsys vfs.FS, dir string) (entries []entry, newer int, rotten bool, err error) {
	newer = noJournal
	type part struct {
		file       int
		generation uint64
		entries    []entry
	}
	var parts []part
	for i := range journalFiles {
		name := journalName(i)
		b, err := vfs.ReadFile(fsys, path.Join(dir, name), maxJournalFile)
		if vfs.IsNotExist(err) {
			continue
		}
		if err != nil {
			return nil, noJournal, false, fmt.Errorf("read journal: %w", err)
		}
		newer = i // unless the generations say otherwise
		generation, err := decodeJournalHeader(name, b)
		if errors.As(err, new(damaged)) {
			// Either the file was about to be used anew, when all that its entries say
			// was durable elsewhere, or the header has rotted. In both cases it is
			// right to go by the entries.
			if len(b) < journalHeader {
				continue
			}
			first, ok := decodeEntry(b[journalHeader:])
			if !ok {
				continue
			}
			generation = first.Generation
		} else if err != nil {
			return nil, noJournal, false, err
		}
		list, end, bad := scanJournal(b, generation)
		rotten = rotten || bad
		trim(fsys, path.Join(dir, name), end)
		parts = append(parts, part{i, generation, list})
	}
	sort.Slice(parts, func(i, k int) bool { return parts[i].generation < parts[k].generation })
	for _, p := range parts {
		entries = append(entries, p.entries...)
		newer = p.file
	}
	return entries, newer, rotten, nil
}

// scanJournal reads the entries of a generation. It ends at one that is not whole and
// sound, unless entries of a later round follow: rounds are synced one after the other, so
// those prove that the place was sound once. Then the bad one is left out.
func scanJournal(b []byte, generation uint64) (list []entry, end int, rotten bool) {
	end = journalHeader
	round := uint64(0) // the first of which anything may be missing
	for at := journalHeader; at < len(b); {
		e, ok := decodeEntry(b[at:])
		if !ok || e.Generation != generation {
			if at = resume(b, at, generation, round); at < 0 {
				break
			}
			rotten = true
			continue
		}
		list = append(list, e)
		at += e.size()
		end = at
		if round = e.Round; e.Left == 0 {
			round++
		}
	}
	return list, end, rotten
}

// trim frees the room that a journal file had taken ahead of its entries: on a full disk
// the logs need it to take them over. It is best effort.
func trim(fsys vfs.FS, name string, end int) {
	f, err := fsys.Open(name)
	if err != nil {
		return
	}
	defer f.Close()
	if size, err := f.Size(); err == nil && size > int64(end) {
		_ = f.Truncate(int64(end))
	}
}

// resume finds the first sound entry behind a place, if one of a later round than the
// given one follows as well; -1 when none does.
func resume(b []byte, at int, generation, round uint64) int {
	first := -1
	for at = (at + entryAlign - 1) / entryAlign * entryAlign; at+entryHeader <= len(b); at += entryAlign {
		if string(b[at:at+4]) != entryMagic {
			continue
		}
		e, ok := decodeEntry(b[at:])
		if !ok || e.Generation != generation {
			continue
		}
		if first < 0 {
			first = at
		}
		if e.Round > round {
			return first
		}
	}
	return -1
}

// doubtAll notes for every log that it may lack records.
func doubtAll(fsys vfs.FS, logsDir string) error {
	names, err := fsys.List(logsDir)
	if err != nil {
		return fmt.Errorf("list logs: %w", err)
	}
	for _, name := range names {
		dir := path.Join(logsDir, name)
		info, err := fsys.Stat(dir)
		if err != nil || !info.Dir || strings.Contains(name, deletedMark) || strings.Contains(name, quarantinedMark) {
			continue
		}
		if err := (&Log{cfg: Config{FS: fsys, Dir: dir}}).leaveDoubt(0); err != nil {
			return err
		}
	}
	return nil
}

// effective applies the cuts: what remains of a log's entries, in order.
func effective(entries []entry, id identity) []entry {
	var out []entry
	for _, e := range entries {
		if e.Identity != id {
			continue
		}
		if e.Kind == entryData {
			out = append(out, e)
			continue
		}
		kept := out[:0]
		for _, earlier := range out {
			if earlier.Base >= e.Base {
				continue
			}
			if earlier.Next > e.Base {
				earlier.Payload = batchesBefore(earlier.Payload, e.Base)
				earlier.Next = e.Base
			}
			kept = append(kept, earlier)
		}
		out = kept
	}
	return out
}

// batchesBefore is the prefix of batches that end before off.
func batchesBefore(b []byte, off model.Offset) []byte {
	n := 0
	for {
		h, size, err := record.Parse(b[n:])
		if err != nil || h.LastOffset() >= off {
			return b[:n:n]
		}
		n += size
	}
}

// replayLog appends to one log what it lacks.
func replayLog(fsys vfs.FS, dir string, entries []entry, report *Replay) error {
	name := path.Base(dir)
	if info, err := fsys.Stat(dir); err != nil || !info.Dir {
		if err != nil && !vfs.IsNotExist(err) {
			return err
		}
		report.Skipped = append(report.Skipped, name)
		return nil
	}
	// A log that is begun here would hide that the one before it has lost its files.
	if names, err := fsys.List(dir); err == nil && !slices.ContainsFunc(names, isSegmentName) {
		report.Skipped = append(report.Skipped, name)
		return nil
	}
	l, recovery, err := openWith(Config{FS: fsys, Dir: dir}, entries)
	if recovery.Quarantined {
		report.Damaged = append(report.Damaged, name)
		if replayEnd(Config{FS: fsys, Dir: dir}, entries, recovery) {
			return nil
		}
		return markDamaged(fsys, dir, recovery)
	}
	if refusal.As(err) != nil {
		// A log of another format must not keep the others from starting. Whoever opens it once it
		// can be read, perhaps with a later release, has to know that the journal had more of it.
		report.Damaged = append(report.Damaged, name)
		return (&Log{cfg: Config{FS: fsys, Dir: dir}}).leaveDoubt(0)
	}
	if err != nil && !vfs.IsNoSpace(err) {
		// The error may pass, and the journal may have the only copy of acknowledged records.
		return fmt.Errorf("%w; start again once %s can be read and written, or move it out of the data directory "+
			"to give up this replica", err, dir)
	}
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(entries, func(e entry) bool { return e.Identity == l.identity }) {
		report.Skipped = append(report.Skipped, name)
	}
	if recovery.restored > 0 {
		report.Logs++
		report.Bytes += recovery.restored
	}
	if err := l.Close(true); err != nil && !vfs.IsNoSpace(err) {
		return err
	}
	return nil // without room for what spares the next start a scan, all is synced the same
}

// replayEnd gives a refused log the batches of the journal in the segments after its damage, so that what is left of it
// reaches as far as it did. It reports whether that worked. Open then finds the damage without the journal too.
func replayEnd(cfg Config, entries []entry, refused Recovery) bool {
	if cfg.complete() != nil || refused.Segment == damagedName {
		return false
	}
	for after := refused.Offset; ; {
		r := recoverer{log: &Log{cfg: cfg, began: cfg.Now()}, fs: cfg.FS, journal: entries}
		if r.list() != nil || len(r.exchanges) > 0 {
			return false
		}
		r.bases = slices.DeleteFunc(r.bases, func(base model.Offset) bool { return base <= after })
		if len(r.bases) == 0 {
			return false
		}
		r.check.Start = r.bases[0]
		err := r.scan()
		isDamaged := r.damage != nil && r.damage.offset < r.proven
		if err == nil && !isDamaged {
			if err = r.repair(); err == nil {
				err = r.log.markEnd()
			}
		}
		for _, s := range r.log.segments {
			_ = s.handle.file.Close() // What was written is synced.
		}
		if err != nil || !isDamaged {
			return err == nil
		}
		after = r.damage.offset
	}
}

// markEnd proves, durably, that a log which has just been repaired was durable up to its end.
func (l *Log) markEnd() error {
	s := l.active()
	m := mark{s.size, s.next, s.mark.Serial + 1, s.mark.First}
	if _, err := s.handle.file.WriteAt(m.encode(), m.slot()); err != nil {
		return fmt.Errorf("write mark of %s: %w", segmentName(s.base), err)
	}
	return l.fixSegment(s)
}

func isSegmentName(name string) bool {
	_, isSegment := offsetOf(name, segmentSuffix)
	return isSegment
}

// markDamaged keeps the log closed for good: without the journal, which says what the
// log has lost, it might look sound.
func markDamaged(fsys vfs.FS, dir string, r Recovery) error {
	if r.Segment == damagedName {
		return nil
	}
	name, reason := path.Join(dir, damagedName), []byte(fmt.Sprintf("%s at byte %d: %s", r.Segment, r.Position, r.Reason))
	err := vfs.WriteFile(fsys, name, reason, true)
	if vfs.IsNoSpace(err) {
		return vfs.WriteFile(fsys, name, nil, true)
	}
	return err
}

// keepJournal sets the journal's files aside for a person to look at.
func keepJournal(fsys vfs.FS, dir string, newer int) error {
	for _, name := range olderFirst(dir, newer) {
		if _, err := fsys.Stat(name); vfs.IsNotExist(err) {
			continue
		}
		for n := 1; ; n++ {
			to := fmt.Sprintf("%s.kept-%d", name, n)
			if _, err := fsys.Stat(to); err == nil {
				continue
			}
			if err := fsys.Rename(name, to); err != nil {
				return fmt.Errorf("keep journal: %w", err)
			}
			break
		}
		if err := fsys.SyncDir(dir); err != nil {
			return fmt.Errorf("keep journal: %w", err)
		}
	}
	return nil
}
