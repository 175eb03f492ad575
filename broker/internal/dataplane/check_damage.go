package dataplane

import (
	"fmt"
	"strings"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

func init() { checks = append(checks, (*Checks).checkDamaged) }

// replicaDamaged is the finding for a replica that serves although it cannot read some of its records.
const replicaDamaged refusal.Reason = "REPLICA_DAMAGED"

// knownDamage is what a read has met in a log that goes on serving, because no other replica is whole.
type knownDamage struct {
	*segment.CorruptError
	// before is an offset after the damage: the end of its segment when it was found.
	before model.Offset
}

// noteDamaged keeps damage for health, since the partition has a leader and nothing else shows it.
func (l *local) noteDamaged(damage *segment.CorruptError) {
	if log, _ := l.committed(); log != nil {
		before, _ := log.SegmentEnd(damage.Offset)
		l.damage.Store(&knownDamage{damage, before})
	}
}

// reviewDamage forgets damage that has been deleted, and has the replica copied anew once another one is whole.
func (l *local) reviewDamage() {
	damage := l.damage.Load()
	if damage == nil {
		return
	}
	switch log, _ := l.committed(); {
	case log == nil || damage.Offset < log.LogStart():
		l.damage.CompareAndSwap(damage, nil) // If it lies further on, the next read finds it again.
	case l.hasTwin():
		l.fault("read", damage.CorruptError)
	}
}

// checkDamaged names the first topicsNamed replicas with such damage.
func (c *Checks) checkDamaged() (found refusal.Findings) {
	im := c.control.Image()
	self, _ := c.control.Self()
	for _, l := range c.host.snapshot() {
		damage, t := l.damage.Load(), im.Topics.Get(l.id.Topic)
		if damage == nil || t == nil || len(found) == topicsNamed {
			continue
		}
		message := fmt.Sprintf("partition %d of %s has damaged records on broker %d, and no other replica is whole: "+
			"%s/%s cannot be read at byte %d",
			l.id.Index, t.Name, self, c.host.logDir(l.id), damage.Segment, damage.Position)
		found.Advise(refusal.SeverityError, replicaDamaged, refusal.OfPartition(t.Name, l.id.Index), message,
			damage.ways(t, l.id.Index)...)
	}
	return found
}

// ways are the ways out that the topic allows. What loses least comes first.
func (d *knownDamage) ways(t *metadata.Topic, partition int32) advice.Advice {
	const noCopy = "no copy of the file is left"
	// Without its index a segment is read through at the start, which makes the damage a loss that can be accepted.
	index := strings.TrimSuffix(d.Segment, ".log") + ".index"
	steps := advice.Advice{
		advice.Do(advice.RestoreFiles,
			"start the brokers of its other replicas, or put the file back and restart this one"),
		advice.Run("to give up only the damaged records, stop this broker, remove "+index+" beside that file, "+
			"start the broker, and run %s", "topics", "recover", t.Name.String(), "--accept-data-loss").
			If(noCopy + ", and the broker has been restarted without " + index).Losing(),
	}
	if t.Name.IsInternal() || t.Restoring() { // These refuse to delete records.
		return steps
	}
	giveUp := advice.Run("without a restart, %s gives up all records before that offset", "topics", "delete-records",
		t.Name.String(), "--partition", fmt.Sprint(partition), "--before", fmt.Sprint(int64(d.before)))
	return append(steps, giveUp.If(noCopy).Losing())
}
