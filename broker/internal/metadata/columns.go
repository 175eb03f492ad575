package metadata

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	registerRecord(&partitionsChanged{}, "partitions_changed")
}

// columnsFrom is how many partitions of one topic are written as columns rather than
// one by one. A change that concerns a whole node can touch every partition, and a
// column takes a tenth of the bytes and of the time.
const columnsFrom = 100

// changedColumnsFrom is the same for changes. In a wide cluster, a leader has few partitions of each topic.
const changedColumnsFrom = 3

// columns are partitions of one topic that have nothing but replicas, an ISR and a
// leader, as nearly all have. Entry i of each list belongs to one partition.
type columns struct {
	Topic model.TopicID `json:"topic"`
	// Sets are the lists of nodes that occur, each once. Replicas and ISR number them.
	Sets           [][]model.NodeID       `json:"sets"`
	Index          []int32                `json:"index"`
	Replicas       []int                  `json:"replicas"`
	ISR            []int                  `json:"isr"`
	Leader         []model.NodeID         `json:"leader"`
	LeaderEpoch    []model.LeaderEpoch    `json:"leader_epoch"`
	PartitionEpoch []model.PartitionEpoch `json:"partition_epoch"`
}

// fits reports whether columns hold all there is to a partition. A field that columns
// do not know keeps it out, so that none can be lost.
func fits(p *Partition) bool {
	rest := *p
	rest.ID, rest.Replicas, rest.ISR = model.Partition{}, nil, nil
	rest.Leader, rest.LeaderEpoch, rest.PartitionEpoch = model.NoNode, 0, 0
	return reflect.ValueOf(rest).IsZero()
}

// columnize writes partitions of one topic, all of which fit.
func columnize(partitions []*Partition) columns {
	c := columns{Topic: partitions[0].ID.Topic}
	known := map[string]int{}
	var key []byte
	set := func(nodes []model.NodeID) int {
		key = key[:0]
		for _, n := range nodes {
			key = append(key, byte(n), byte(n>>8), byte(n>>16), byte(n>>24))
		}
		i, ok := known[string(key)]
		if !ok {
			i = len(c.Sets)
			known[string(key)] = i
			c.Sets = append(c.Sets, nodes)
		}
		return i
	}
	for _, p := range partitions {
		c.Index = append(c.Index, p.ID.Index)
		c.Replicas = append(c.Replicas, set(p.Replicas))
		c.ISR = append(c.ISR, set(p.ISR))
		c.Leader = append(c.Leader, p.Leader)
		c.LeaderEpoch = append(c.LeaderEpoch, p.LeaderEpoch)
		c.PartitionEpoch = append(c.PartitionEpoch, p.PartitionEpoch)
	}
	return c
}

// partitions gives back what columnize was given. Partitions share their lists of
// nodes, which are replaced and never written.
func (c *columns) partitions() ([]*Partition, error) {
	n := len(c.Index)
	for _, column := range []int{len(c.Replicas), len(c.ISR), len(c.Leader), len(c.LeaderEpoch), len(c.PartitionEpoch)} {
		if column != n {
			return nil, fmt.Errorf("partitions of topic %s: a column has %d entries, the first %d", c.Topic, column, n)
		}
	}
	values := make([]Partition, n)
	out := make([]*Partition, n)
	for i := range values {
		replicas, isr := c.Replicas[i], c.ISR[i]
		if min(replicas, isr) < 0 || max(replicas, isr) >= len(c.Sets) {
			return nil, fmt.Errorf("partitions of topic %s: sets %d and %d of %d", c.Topic, replicas, isr, len(c.Sets))
		}
		values[i] = Partition{
			ID:       model.Partition{Topic: c.Topic, Index: c.Index[i]},
			Replicas: c.Sets[replicas], ISR: c.Sets[isr],
			Leader: c.Leader[i], LeaderEpoch: c.LeaderEpoch[i], PartitionEpoch: c.PartitionEpoch[i],
		}
		out[i] = &values[i]
	}
	return out, nil
}

// plainTopic is a Topic without its methods.
type plainTopic Topic

// wireTopic is a topic as written: the partitions that fit as columns, if they are
// many, and the others one by one.
type wireTopic struct {
	*plainTopic
	Partitions []*Partition `json:"partitions"`
	Columns    *columns     `json:"columns,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (t *Topic) MarshalJSON() ([]byte, error) {
	w := wireTopic{plainTopic: (*plainTopic)(t), Partitions: t.Partitions}
	if len(t.Partitions) >= columnsFrom {
		w.Partitions = nil
		fitting := make([]*Partition, 0, len(t.Partitions))
		for _, p := range t.Partitions {
			if fits(p) {
				fitting = append(fitting, p)
			} else {
				w.Partitions = append(w.Partitions, p)
			}
		}
		if len(fitting) > 0 {
			c := columnize(fitting)
			w.Columns = &c
		}
	}
	return json.Marshal(w)
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *Topic) UnmarshalJSON(b []byte) error {
	*t = Topic{}
	w := wireTopic{plainTopic: (*plainTopic)(t)}
	if err := json.Unmarshal(b, &w); err != nil {
		return err
	}
	t.Partitions = w.Partitions
	if w.Columns == nil {
		return nil
	}
	more, err := w.Columns.partitions()
	if err != nil {
		return err
	}
	t.Partitions = append(t.Partitions, more...)
	slices.SortFunc(t.Partitions, func(a, b *Partition) int { return int(a.ID.Index) - int(b.ID.Index) })
	for i, p := range t.Partitions {
		if p.ID.Index != int32(i) {
			return fmt.Errorf("topic %s: partition %d is missing", t.ID, i)
		}
	}
	return nil
}

// MarshalJSON implements json.Marshaler.
func (r *PartitionsAdded) MarshalJSON() ([]byte, error) { return json.Marshal(columnize(r.Partitions)) }

// UnmarshalJSON implements json.Unmarshaler.
func (r *PartitionsAdded) UnmarshalJSON(b []byte) error {
	var c columns
	if err := json.Unmarshal(b, &c); err != nil {
		return err
	}
	var err error
	if r.Partitions, err = c.partitions(); err == nil && len(r.Partitions) == 0 {
		err = fmt.Errorf("added partitions of topic %s: there are none", c.Topic)
	}
	return err
}

// partitionsChanged is how a run of PartitionChanged of one topic is written.
type partitionsChanged struct{ columns }

func (*partitionsChanged) apply(*draft) {
	panic("metadata: apply: columns are unpacked when they are decoded")
}

// pack replaces runs of changed partitions of one topic by columns.
func pack(records []Record) []Record {
	var out []Record
	for at := 0; at < len(records); {
		var run []*Partition
		for _, r := range records[at:] {
			c, ok := r.(*PartitionChanged)
			if !ok || len(run) > 0 && c.Partition.ID.Topic != run[0].ID.Topic || !fits(c.Partition) {
				break
			}
			run = append(run, c.Partition)
		}
		switch {
		case len(run) >= changedColumnsFrom:
			out = append(out, &partitionsChanged{columnize(run)})
		case len(run) > 0:
			out = append(out, records[at:at+len(run)]...)
		default:
			out = append(out, records[at])
		}
		at += max(len(run), 1)
	}
	return out
}

// unpack is the reverse of pack, for one record.
func unpack(r Record) ([]Record, error) {
	packed, ok := r.(*partitionsChanged)
	if !ok {
		return []Record{r}, nil
	}
	partitions, err := packed.partitions()
	if err != nil {
		return nil, err
	}
	out := xslices.Map(partitions, func(p *Partition) Record { return &PartitionChanged{Partition: p} })
	return out, nil
}
