package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/rawkafka"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// momentAttempts bounds how often a backup holds commits. Producers are left alone for momentPause in between.
	momentAttempts = 8
	momentPause    = 2 * time.Second
	// looksFor bounds the first looks, which fail while a partition has no leader or a coordinator is being replaced.
	looksFor = 5 * time.Second
	// releaseWait bounds the release of a hold, which is sent also when the backup is cancelled.
	releaseWait = 5 * time.Second
)

// errHoldBroken says that what was looked up under a hold may have parts of a transaction.
var errHoldBroken = errors.New("commits went on before the ends of the logs were known")

// moment fills in the topics, the groups and the ends of the logs, as they are at a time when every transaction has its
// commit marker in all of its partitions or in none.
func (o Options) moment(ctx context.Context, c *cluster, m *Manifest, topics []string) error {
	// The first look is without a hold. It opens the connections, which keeps the hold short, and a backup that cannot
	// be made at all delays no producer.
	err := o.lookUp(ctx, c, m, topics)
	failedAt := time.Now() // A silent broker may have made that look last longer than looksFor.
	for err != nil && !isFinal(err) && time.Since(failedAt) < looksFor && sleep.For(ctx, retryPauseMax) == nil {
		rawkafka.RefreshBrokers(ctx, c.client)
		err = o.lookUp(ctx, c, m, topics)
	}
	if errors.Is(err, kerr.OffsetNotAvailable) {
		// Below min ISR this lasts until a replica returns, and must not keep all other records from being saved.
		c.acceptsKnownEnds = true
		err = o.lookUp(ctx, c, m, topics)
	}
	if err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		hold, err := o.Admin.Transactions.HoldCommits(ctx, &adminv1.HoldCommitsRequest{})
		if client.IsReason(err, "NOT_AUTHORIZED") {
			return nil
		}
		if err == nil {
			err = o.lookUp(ctx, c, m, topics)
			err = errors.Join(err, o.release(ctx, hold.GetHoldId()))
		}
		switch {
		case err == nil:
			m.Consistent = len(m.unknownTails()) == 0
			return nil
		case attempt == momentAttempts:
			return noMoment(err)
		case sleep.For(ctx, momentPause) != nil:
			return context.Cause(ctx)
		}
		rawkafka.RefreshBrokers(ctx, c.client)
	}
}

func (o Options) release(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseWait)
	defer cancel()
	released, err := o.Admin.Transactions.ReleaseCommits(ctx, &adminv1.ReleaseCommitsRequest{HoldId: id})
	if err == nil && !released.GetUnbroken() {
		return errHoldBroken
	}
	return err
}

// lookUp replaces the topics and groups of a manifest with the present ones.
func (o Options) lookUp(ctx context.Context, c *cluster, m *Manifest, topics []string) (err error) {
	ctx = uncached(ctx)
	if m.Topics, m.lacks, err = o.describe(ctx, topics); err != nil {
		return err
	}
	// Groups first: what they have committed lies before the log ends that are looked up next.
	if m.Groups, m.lacks.hiddenGroups, err = o.groups(ctx, c, m.Topics); err != nil {
		return err
	}
	m.moment = time.Now()
	return o.amongExisting(ctx, m, c.bounds)
}

// bounds looks up where each log begins and ends, and where its first open transaction begins.
func (c *cluster) bounds(ctx context.Context, topics []Topic) error {
	if len(topics) == 0 {
		return nil
	}
	names := xslices.Map(topics, func(t Topic) string { return t.KafkaName })
	// The ends come last, so that they lie behind the markers of all records before the stable offsets.
	starts, err1 := c.admin.ListStartOffsets(ctx, names...)
	stables, err2 := c.admin.ListCommittedOffsets(ctx, names...)
	ends, err3 := c.admin.ListEndOffsets(ctx, names...)
	if err := errors.Join(err1, err2, err3); err != nil {
		return fmt.Errorf("look up where the logs begin and end: %w", err)
	}
	for _, t := range topics {
		var known map[int32]rawkafka.KnownEnd
		if c.acceptsKnownEnds {
			known = rawkafka.KnownEnds(ctx, c.client, t.KafkaName, starts, ends)
		}
		for i := range t.Partitions {
			start, ok1 := starts.Lookup(t.KafkaName, int32(i))
			stable, ok2 := stables.Lookup(t.KafkaName, int32(i))
			end, ok3 := ends.Lookup(t.KafkaName, int32(i))
			knownEnd, isTailUnknown := known[int32(i)]
			if isTailUnknown {
				stable = kadm.ListedOffset{Offset: knownEnd.LastStable}
				end = kadm.ListedOffset{Offset: knownEnd.HighWatermark, LeaderEpoch: knownEnd.LeaderEpoch}
			}
			err := cmp.Or(start.Err, stable.Err, end.Err)
			if !ok1 || !ok2 || !ok3 {
				err = kerr.UnknownTopicOrPartition
			}
			if err != nil { // Partitions that were added since the topics were listed do not count.
				return fmt.Errorf("look up where %s begins and ends: %w", t.partition(i), err)
			}
			t.Partitions[i] = Partition{
				Start: start.Offset, End: end.Offset, isTailUnknown: isTailUnknown,
				stable: max(start.Offset, stable.Offset), laterEpoch: end.LeaderEpoch + 1,
			}
		}
	}
	return nil
}

// unknownTails names the records that may be committed, although their leader does not know it.
func (m *Manifest) unknownTails() (out []string) {
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			if p.isTailUnknown {
				out = append(out, fmt.Sprintf(
					"the records in %s from offset %d on, which are not known to be committed", t.partition(i), p.End))
			}
		}
	}
	return out
}

// uncached makes kadm ask a broker for metadata. Its cache is some seconds old, and this option is the way around it.
func uncached(ctx context.Context) context.Context { return kadm.WithAuthorizedOps(ctx) }
