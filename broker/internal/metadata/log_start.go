package metadata

import (
	"github.com/ister-mq/ister/broker/internal/model"
)

func init() {
	registerCommand(&RaiseLogStarts{}, "raise_log_starts", Repeatable)
	registerRecord(&LogStartRaised{}, "log_start_raised")
}

// RaiseLogStarts is how a leader notes deletions that some replica has not carried out, so that this replica does so
// before it ever leads. A start that is not higher than the noted one changes nothing, nor does one of a partition
// that is gone or has a newer leader epoch. The caller reads the outcome from its image.
type RaiseLogStarts struct {
	Leader model.NodeID `json:"leader"`
	Starts []LogStart   `json:"starts"`
}

// LogStart is the offset before which the leader of an epoch deletes a partition's records.
type LogStart struct {
	Partition   model.Partition   `json:"partition"`
	LeaderEpoch model.LeaderEpoch `json:"leader_epoch"`
	Offset      model.Offset      `json:"offset"`
}

func (c *RaiseLogStarts) decide(im *Image, _ Env) (Decision, error) {
	var d Decision
	for _, s := range c.Starts {
		p := im.Partition(s.Partition)
		if p != nil && p.Leader == c.Leader && p.LeaderEpoch == s.LeaderEpoch && s.Offset > p.LogStart {
			d.Records = append(d.Records, &LogStartRaised{Partition: s.Partition, Offset: s.Offset})
		}
	}
	return d, nil
}

// LogStartRaised sets Partition.LogStart. The partition epoch stays, so that ISR proposals under way remain good.
type LogStartRaised struct {
	Partition model.Partition `json:"partition"`
	Offset    model.Offset    `json:"offset"`
}

func (r *LogStartRaised) apply(d *draft) {
	if p := d.image.Partition(r.Partition); p != nil && r.Offset > p.LogStart {
		raised := *p
		raised.LogStart = r.Offset
		d.partition(&raised)
	}
}
