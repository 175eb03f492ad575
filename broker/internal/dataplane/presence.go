package dataplane

import (
	"path"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// filesPerSecond bounds how many segment files presenceLoop looks at, unless one log has more.
const filesPerSecond = 500

// presenceLoop goes round the open logs and takes those offline that have lost a file. Otherwise a replica would count
// as whole until somebody read the file, which for one that is open or on a follower is never.
func (v *Verifier) presenceLoop() {
	next, debt := 0, 0
	for range sleep.Every(v.ctx, time.Second) {
		locals := v.all.list()
		debt = max(debt-filesPerSecond, 0)
		for left := len(locals); left > 0 && debt < filesPerSecond && v.ctx.Err() == nil; left-- {
			next = (next + 1) % len(locals)
			debt += locals[next].checkFiles()
			locals[next].reviewDamage()
			locals[next].restoreStartSnapshot()
		}
	}
}

// checkFiles takes the replica offline if it has lost a segment file. It returns how many files it has looked at.
func (l *local) checkFiles() int {
	log, _ := l.committed()
	if log == nil {
		return 0
	}
	files, err := log.CheckFiles()
	// Other faults of the disk show where the log is written or read.
	if isFileLost(err) {
		l.fault("read", err)
	}
	return files
}

// openedMarks prove that logs have existed, which a log cannot do once its whole directory is gone. Each log that has
// been opened has an empty file outside it. That file is not synced and its errors are ignored: without it only this
// proof is missing, and one that is left over has a new replica copied, which it would be anyway.
type openedMarks struct {
	fs  vfs.FS
	dir string
}

func (o *openedMarks) file(id model.Partition) string { return path.Join(o.dir, id.String()) }

// prepare comes before the first log is opened.
func (o *openedMarks) prepare(im *metadata.Image, self model.NodeID) {
	_ = o.fs.MkdirAll(o.dir)
	o.forgetUnplaced(im, self)
}

// has reports that this node has had a log of the partition, and has not given it up.
func (o *openedMarks) has(id model.Partition) bool {
	_, err := o.fs.Stat(o.file(id))
	return err == nil
}

// note must follow the opening of the log, which makes its first segment durable.
func (o *openedMarks) note(id model.Partition) {
	if f, err := o.fs.Create(o.file(id)); err == nil {
		_ = f.Close()
	}
}

func (o *openedMarks) forget(id model.Partition) { _ = o.fs.Remove(o.file(id)) }

// trash is forget without an unlink, for a log that is about to be deleted. The file moves into the log's
// directory, and is purged with it. Should the log be opened again instead, it removes the file as a temporary file.
func (o *openedMarks) trash(id model.Partition, logDir string) {
	if _, err := o.fs.Stat(o.file(id)); vfs.IsNotExist(err) {
		return
	}
	if o.fs.Rename(o.file(id), path.Join(logDir, "opened.tmp")) != nil {
		o.forget(id)
	}
}

// forgetUnplaced removes the files that a crash has left over.
func (o *openedMarks) forgetUnplaced(im *metadata.Image, self model.NodeID) {
	names, _ := o.fs.List(o.dir)
	for _, name := range names {
		id, err := model.ParsePartition(name)
		if state := im.Partition(id); err == nil && (state == nil || !model.HasNode(state.Replicas, self)) {
			o.forget(id)
		}
	}
}
