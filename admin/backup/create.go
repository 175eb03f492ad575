package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// atOnce is how many partitions are copied at the same time.
const atOnce = 4

// Options of Create and Restore.
type Options struct {
	Admin *client.Client
	// Kafka reaches the same cluster. It must not consume.
	Kafka *kgo.Client
	Store Store
	// BytesPerSecond bounds what is copied. 0: a backup rests for most of the time, and a restore goes as fast as it can.
	BytesPerSecond int64
	// TrustStore has Create build on the chunks of earlier backups without reading them.
	TrustStore bool
	// Progress, when set, is called now and then, from one goroutine at a time.
	Progress func(Progress)
}

// Progress of a copy.
type Progress struct {
	Partitions, PartitionsDone int
	Bytes                      int64
}

func (o Options) cluster() *cluster {
	c := &cluster{client: o.Kafka, admin: kadm.NewClient(o.Kafka)}
	if o.BytesPerSecond > 0 {
		c.limit = rate.NewLimiter(rate.Limit(o.BytesPerSecond), int(min(max(o.BytesPerSecond/4, 64<<10), fetchBytes)))
	}
	return c
}

// Created is what a backup did.
type Created struct {
	Manifest    *Manifest
	BytesCopied int64
	BytesReused int64
	// Moment is when the ends of the logs were asked for. Every record that was acknowledged before is in the backup.
	Moment time.Time
	// Damaged are the chunks of earlier backups that were found damaged. Their records were copied again.
	Damaged []string
	// Restoring are the topics that were left out because their restore has not ended.
	Restoring []string
}

// Create makes a backup of the topics named, or of all.
func Create(ctx context.Context, o Options, topics []string) (Created, error) {
	began := time.Now().UTC()
	m := &Manifest{Format: formatName, Version: formatVersion, ID: began.Format("20060102T150405.000Z"), Began: began}
	have, err := stored(ctx, o.Store)
	if err != nil {
		return Created{}, err
	}
	c := o.cluster()
	status, err := o.Admin.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
	if err != nil {
		return Created{}, err
	}
	m.Cluster = status.GetClusterId()
	if len(topics) == 0 {
		if m.Access, err = o.access(ctx, c); err != nil {
			return Created{}, err
		}
	}
	described, _, err := o.describe(uncached(ctx), c, topics)
	if err != nil {
		return Created{}, err
	}
	hold, err := holdCompaction(ctx, o.Admin, described)
	if err != nil {
		return Created{}, err
	}
	defer hold.release()
	if err := o.moment(ctx, c, m, topics); err != nil {
		return Created{}, err
	}
	m.Consistent = m.Consistent && !hold.isDenied
	out := Created{Manifest: m, Moment: m.moment, Restoring: m.restoring}
	if err := o.copyAll(ctx, c, have, hold, &out); err != nil {
		return out, err
	}
	if err := hold.checkCovers(ctx, m.Topics); err != nil {
		return out, err
	}
	m.Ended = time.Now().UTC()
	return out, m.save(ctx, o.Store)
}

// describe lists the topics with their settings, except those that the cluster keeps for itself. Topics that are
// being restored are only named: they lack records, and would come back from this backup as if they were whole.
func (o Options) describe(ctx context.Context, c *cluster, wanted []string) (out []Topic, restoring []string, _ error) {
	listed, err := o.Admin.Topics.ListTopics(ctx, &adminv1.ListTopicsRequest{})
	if err != nil {
		return nil, nil, err
	}
	ids, err := c.topicIDs(ctx)
	if err != nil {
		return nil, nil, err
	}
	missing := slices.Clone(wanted)
	for _, t := range listed.GetTopics() {
		isWanted := slices.Contains(wanted, t.GetName()) || slices.Contains(wanted, t.GetKafkaName())
		if _, isKnown := ids[t.GetKafkaName()]; !isKnown || len(wanted) > 0 && !isWanted {
			continue
		}
		if t.GetConfig()[settingRestoring] == "true" {
			if isWanted {
				return nil, nil, partlyRestored(t.GetName())
			}
			restoring = append(restoring, t.GetName())
			continue
		}
		missing = slices.DeleteFunc(missing, func(name string) bool { return name == t.GetName() || name == t.GetKafkaName() })
		out = append(out, Topic{
			Name: t.GetName(), KafkaName: t.GetKafkaName(), ID: t.GetTopicId(), Config: t.GetConfig(),
			Reliable: t.GetDispatch() == adminv1.Dispatch_RELIABLE, ReplicationFactor: t.GetReplicationFactor(),
			Partitions: make([]Partition, t.GetPartitionCount()), kafkaID: ids[t.GetKafkaName()],
		})
	}
	if len(missing) > 0 {
		return nil, nil, &client.Refusal{
			Kind: adminv1.Refusal_NOT_FOUND, Reason: "TOPIC_NOT_FOUND", Subject: missing[0],
			Message: fmt.Sprintf("there is no topic %s", missing[0]), Advice: "see `ister admin topics list`",
		}
	}
	return out, restoring, nil
}

// copyAll copies every partition, some at a time. It fills in the chunks.
func (o Options) copyAll(ctx context.Context, c *cluster, have map[string][]chunk, hold *compactionHold,
	out *Created) error {
	// Compacted topics come first, so that their compaction is held for a short time only.
	var compacted, others []func(context.Context) error
	t := newTally(o.Progress)
	for _, topic := range out.Manifest.Topics {
		for i := range topic.Partitions {
			do := func(ctx context.Context) error {
				one := &copying{
					cluster: c, store: o.Store, trustsStore: o.TrustStore, place: place(topic.ID, int32(i)),
					of: partitionOf{topic.KafkaName, topic.kafkaID, int32(i)}, copied: t.add,
				}
				err := one.partition(ctx, topic.Partitions[i], topic.isCompacted(), have[one.place])
				topic.Partitions[i].Chunks = one.chunks
				t.done(func() {
					out.BytesReused += one.reused
					out.Damaged = append(out.Damaged, one.damaged...)
				})
				return err
			}
			if topic.isCompacted() {
				compacted = append(compacted, do)
			} else {
				others = append(others, do)
			}
		}
	}
	t.now.Partitions = len(compacted) + len(others)
	err := together(ctx, atOnce, compacted)
	if err == nil {
		err = hold.renew(ctx)
	}
	if hold.release(); err == nil {
		err = together(ctx, atOnce, others)
	}
	out.BytesCopied = t.now.Bytes
	slices.Sort(out.Damaged)
	return err
}

// partition copies what the store does not have.
func (c *copying) partition(ctx context.Context, p Partition, isCompacted bool, stored []chunk) error {
	if err := c.rest(ctx, time.Duration(c.unrested.Swap(0))); err != nil {
		return err
	}
	if isCompacted {
		// An old chunk may have the value of a key whose tombstone came and went between two backups.
		stored, c.isMomentary = nil, true
	}
	have, err := c.valid(ctx, c.of, reusable(stored, p.Start, p.stable))
	if err != nil {
		return err
	}
	from := p.Start
	for _, one := range have {
		if err := c.reuse(ctx, one, from); err != nil {
			return err
		}
		from = one.next
	}
	if err := c.run(ctx, from, p.stable, readCommitted); err != nil {
		return err
	}
	// Readers of committed records stop at an open transaction, but acknowledged records of others lie behind it.
	if c.leftOut, err = c.uncommitted(ctx, c.of, p.stable, p.End); err != nil {
		return err
	}
	c.isMomentary = true
	return c.run(ctx, p.stable, p.End, readUncommitted)
}

// reuse makes a stored chunk part of the backup. If it is damaged, its records are copied again from an offset on.
// The same records get the same name, which also mends the earlier backups.
func (c *copying) reuse(ctx context.Context, one chunk, from int64) error {
	if !c.trustsStore {
		data, err := getChunk(ctx, c.store, c.place, one, c.data) // No chunk is being filled now.
		c.data = data[:0]
		if client.IsReason(err, ReasonDamaged) || errors.Is(err, ErrNotFound) {
			c.damaged = append(c.damaged, c.place+one.name())
			return c.run(ctx, from, one.next, readCommitted)
		}
		if err != nil {
			return err
		}
	}
	c.chunks, c.reused = append(c.chunks, one.name()), c.reused+one.bytes
	return nil
}

// valid drops chunks whose offsets were given out again: a topic was recovered without its last
// records, and others have their place. The leader epochs tell.
func (c *cluster) valid(ctx context.Context, p partitionOf, have []chunk) ([]chunk, error) {
	for len(have) > 0 {
		last := have[len(have)-1]
		if last.epoch < 0 {
			have = have[:len(have)-1]
			continue
		}
		var ask kadm.OffsetForLeaderEpochRequest
		ask.Add(p.topic, p.index, last.epoch)
		answers, err := c.admin.OffsetForLeaderEpoch(ctx, ask)
		if err != nil {
			return nil, fmt.Errorf("compare %s with the last backup: %w", p, err)
		}
		answer := answers[p.topic][p.index]
		if answer.Err != nil {
			return nil, fmt.Errorf("compare %s with the last backup: %w", p, answer.Err)
		}
		if answer.LeaderEpoch == last.epoch && answer.EndOffset >= last.next {
			return have, nil
		}
		have = have[:len(have)-1]
	}
	return nil, nil
}

// topicIDs looks up the topics of clients, by the name that these use.
func (c *cluster) topicIDs(ctx context.Context) (map[string][16]byte, error) {
	metadata, err := c.admin.Metadata(ctx)
	if err != nil {
		return nil, fmt.Errorf("look up topics: %w", err)
	}
	out := map[string][16]byte{}
	for _, t := range metadata.Topics {
		if !t.IsInternal && t.Err == nil {
			out[t.Topic] = t.ID
		}
	}
	return out, nil
}

// tally adds up what workers did.
type tally struct {
	mu     sync.Mutex // guards now, and what done is given
	now    Progress
	report func(Progress)
}

func newTally(report func(Progress)) *tally {
	if report == nil {
		report = func(Progress) {}
	}
	return &tally{report: report}
}

func (t *tally) add(bytes int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.now.Bytes += int64(bytes)
	t.report(t.now)
}

func (t *tally) done(note func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.now.PartitionsDone++
	note()
	t.report(t.now)
}

// together does things, n at a time, until one fails; then the others are told to stop.
func together(ctx context.Context, n int, todo []func(context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(n)
	for _, do := range todo {
		group.Go(func() error { return do(ctx) })
	}
	return group.Wait()
}
