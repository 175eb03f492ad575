package backup

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// Applications that outlive their cluster create their topics again before anybody restores. A restore replaces such a
// topic in the following steps, each of which can be repeated:
//
//  1. The topic is closed, and marked for replacement.
//  2. Each partition is fenced. From then on its committed records are known and do not change.
//  3. If the topic has records, they are copied to another topic at the same offsets.
//  4. The controller deletes the topic and creates the restored topic, in one decision.

const (
	// topicNameMax is the longest name that Kafka clients take.
	topicNameMax = 249
	asideInfix   = "-before-restore-"
)

// errHasRecords stops the search for the first record.
var errHasRecords = errors.New("the topic has records")

// asideName is the name of the topic that keeps the records of a replaced topic.
func asideName(t Topic) string {
	suffix := asideInfix + t.ID[:min(8, len(t.ID))]
	excess := max(0, len(t.KafkaName)+len(suffix)-topicNameMax)
	return t.Name[:max(strings.LastIndex(t.Name, "/")+1, len(t.Name)-excess)] + suffix
}

// wasWritten reports whether a topic ever had a record.
func (c *cluster) wasWritten(ctx context.Context, t Topic) (bool, error) {
	for i := range t.Partitions {
		if end, err := c.logEnd(ctx, t.partition(i)); err != nil || end > 0 {
			return end > 0, err
		}
	}
	return false, nil
}

// clear takes steps 1 to 3 for the existing topic that has the target's name. If that topic got a record at the last
// moment and may not be set aside, it is opened again and the target is marked as occupied.
func (r *restore) clear(ctx context.Context, t *target) error {
	if err := r.closeToReplace(ctx, topicOf(t.existing)); err != nil {
		return err
	}
	closed, err := r.stillClosed(ctx, t.existing) // It may have got partitions since the plan was made.
	if err != nil {
		return err
	}
	old := topicOf(closed)
	for i := range old.Partitions {
		if old.Partitions[i].End, err = r.cluster.fence(ctx, old.partition(i)); err != nil {
			return err
		}
	}
	for i, p := range old.Partitions {
		err := r.cluster.eachCommitted(ctx, old.partition(i), p.End, func(batch) error { return errHasRecords })
		switch {
		case errors.Is(err, errHasRecords) && r.what.SetAside:
			t.setAside = asideName(old)
			return r.setAside(ctx, old)
		case errors.Is(err, errHasRecords):
			t.found = occupied
			return r.open(ctx, old, settingBackup)
		case err != nil:
			return err
		}
	}
	return nil
}

// fence appends a gap to a closed partition, and returns the offset before which all records lie. The leader accepts
// the gap only if it knows that the topic is closed, and only at the very end of its log, after every record that it
// may still acknowledge.
func (c *cluster) fence(ctx context.Context, p partitionOf) (end int64, err error) {
	err = retry(ctx, func(ctx context.Context) error {
		if end, err = c.logEnd(ctx, p); err != nil {
			return err
		}
		if err := c.send(ctx, p, gap(end, end+1)); !errors.Is(err, kerr.OffsetOutOfRange) {
			return err
		}
		return kerr.OffsetNotAvailable // The last records are not committed yet.
	})
	if err != nil {
		return 0, fmt.Errorf("close %s for applications: %w", p, err)
	}
	return end, nil
}

// eachCommitted calls take with each committed batch before end. It waits for open transactions until retry gives up.
func (c *cluster) eachCommitted(ctx context.Context, p partitionOf, end int64, take func(batch) error) error {
	_, err := c.read(ctx, p, 0, end, readCommitted, func(got fetched, at int64) (int64, error) {
		return got.each(at, end, func(b batch, _ int64) error {
			if b.isGap() {
				return nil
			}
			return take(b)
		})
	})
	if errors.Is(err, kerr.OffsetNotAvailable) {
		return fmt.Errorf("%w; a transaction may be open there: wait until it ends, and run the command again", err)
	}
	return err
}

// setAside copies the records of a fenced topic to another one.
func (r *restore) setAside(ctx context.Context, old Topic) error {
	wanted := old
	wanted.Name = asideName(old)
	has, err := r.create(ctx, wanted)
	if client.IsReason(err, "TOPIC_EXISTS") {
		var described *adminv1.DescribeTopicResponse
		described, err = r.Admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: wanted.Name})
		has = described.GetTopic()
	}
	if err != nil {
		return err
	}
	if mark := has.GetConfig()[settingBackup] + has.GetRestoredFrom(); !strings.HasSuffix(mark, " from topic "+old.ID) {
		return nameTaken(wanted.Name, old.Name)
	}
	// If an earlier attempt has already opened the other topic, nothing is left to write.
	aside := topicOf(has)
	if err := r.cluster.lookUpAges(ctx, []Topic{old}); err != nil {
		return err
	}
	for i, p := range old.Partitions {
		w := &writing{cluster: r.cluster, of: aside.partition(i), part: p, agedAt: time.Now(), written: func(int) {}}
		if err := w.begin(ctx); err != nil {
			return err
		}
		err := r.cluster.eachCommitted(ctx, old.partition(i), p.End, func(b batch) error { return w.chunk(ctx, b) })
		if err == nil {
			err = w.flush(ctx)
		}
		if err != nil {
			return fmt.Errorf("set the records of %s aside in %s: %w", old.Name, aside.Name, err)
		}
	}
	return r.open(ctx, aside)
}
