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

const (
	// atOnce is how many partitions are copied at the same time.
	atOnce = 4
)

// Options of Create and Restore.
type Options struct {
	Admin *client.Client
	// Kafka reaches the same cluster. It must not consume.
	Kafka *kgo.Client
	Store Store
	// BytesPerSecond bounds what is copied. 0: a backup rests for most of the time, and a restore goes as fast as it can.
	BytesPerSecond int64
	// TrustStore has Create build on the chunks of earlier backups without reading them all.
	TrustStore bool
	// WithoutQuorum lets Create read the replicas that are left where the cluster has no controller. Such a backup is
	// not consistent, so a schedule should rather wait for the controller.
	WithoutQuorum bool
	// Schedule names the schedule for which Create makes a backup and PruneSeries prunes. It is empty outside a schedule.
	Schedule string
	// Progress, when set, is called now and then, from one goroutine at a time.
	Progress func(Progress)
}

// Progress of a copy.
type Progress struct {
	Partitions, PartitionsDone int
	Bytes                      int64
}

func (o Options) cluster() *cluster {
	c := &cluster{client: o.Kafka, admin: kadm.NewClient(o.Kafka), fetchBytes: fetchBytes}
	c.fetchFrom = c.fetch
	if simulated, isSimulated := o.Store.(simulatedStore); isSimulated {
		c.smallChunkBytes = simulated.SimulatedChunkBytes()
		c.fetchBytes = int32(c.smallChunkBytes / (chunkBytes / fetchBytes))
	}
	if o.BytesPerSecond > 0 {
		c.limit = rate.NewLimiter(rate.Limit(o.BytesPerSecond), int(min(max(o.BytesPerSecond/4, 64<<10), fetchBytes)))
	}
	return c
}

// unlimited is a rate that never makes anybody wait. With it a backup does not rest.
func unlimited() *rate.Limiter { return rate.NewLimiter(rate.Inf, fetchBytes) }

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
	// Denied names the topics, their settings, the groups and the schemas that its maker may not see.
	Denied []string
	// Lost says what a backup without a quorum lacks because the brokers that had it do not answer, or because only
	// the remote store has it.
	Lost []string
	// Expired names the records that the cluster deleted after the moment, before they could be copied.
	Expired []string
}

// Create makes a backup of the topics named, or of all. What the caller may not see does not keep it from saving the
// rest: see Created.Refusal.
func Create(ctx context.Context, o Options, topics []string) (Created, error) {
	m := &Manifest{Format: formatName, Version: formatVersion, Began: time.Now().UTC(), Schedule: o.Schedule}
	lease, err := beginBackup(ctx, o.Store)
	if err != nil {
		return Created{}, err
	}
	defer lease.release(ctx)
	m.ID = lease.backup
	have, err := stored(ctx, o.Store)
	if err != nil {
		return Created{}, err
	}
	out, err := o.copyCluster(ctx, m, topics, have)
	if err != nil {
		return out, err
	}
	if len(topics) > 0 && len(m.Topics) == 0 {
		return out, noTopic(topics[0])
	}
	out.noteLacks()
	m.Ended = time.Now().UTC()
	return out, lease.commit(ctx, m)
}

// copyCluster fills in a manifest, and stores the chunks that it names.
func (o Options) copyCluster(ctx context.Context, m *Manifest, topics []string,
	have map[string][]chunk) (Created, error) {
	c := o.cluster()
	// A broker that waits to be added answers GetStatus too, without a cluster id. This call passes it over.
	_, err := o.Admin.Cluster.GetUpgrade(ctx, &adminv1.GetUpgradeRequest{})
	isSalvage := client.IsReason(err, "NO_CONTROLLER") && o.WithoutQuorum
	if err != nil && !isSalvage {
		return Created{}, err
	}
	status, err := o.Admin.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
	if err != nil {
		return Created{}, err
	}
	if m.Cluster = status.GetClusterId(); m.Cluster == "" {
		return Created{}, &client.Refusal{
			Kind: adminv1.Refusal_UNAVAILABLE, Reason: "NODE_NOT_READY",
			Message: "the broker that answered is not a member of a cluster yet",
			Advice:  "run the command again, or name a member with --admin-addr",
		}
	}
	if isSalvage {
		return o.salvage(ctx, m, topics)
	}
	c.isDeleted = o.isDeleted
	if len(topics) == 0 {
		if m.Access, err = o.access(ctx, c); err != nil {
			return Created{}, err
		}
	}
	described, _, err := o.describe(ctx, topics)
	if err != nil {
		return Created{}, err
	}
	hold, err := holdCompaction(ctx, o.Admin, described, momentAttempts)
	if err != nil {
		return Created{}, err
	}
	defer hold.release()
	if err := o.moment(ctx, c, m, topics); err != nil {
		return Created{}, err
	}
	m.Consistent = m.Consistent && !hold.isDenied
	m.noteChoice(topics)
	if err := errors.Join(o.saveSettings(ctx, c, m), o.amongExisting(ctx, m, c.lookUpAges)); err != nil {
		return Created{}, err
	}
	if _, err := o.dropDeleted(ctx, m); err != nil {
		return Created{}, err
	}
	if err := o.saveSchemas(ctx, m); err != nil {
		return Created{}, err
	}
	before, err := findEarlier(ctx, o.Store, have, m.Topics)
	if err != nil {
		return Created{}, err
	}
	m.Compared = true
	out := Created{Manifest: m, Moment: m.moment}
	if err := o.copyAll(ctx, c, before, hold, &out); err != nil {
		return out, err
	}
	return out, hold.checkCovers(ctx, m.Topics)
}

// noteChoice notes the topics of a backup for which some were named.
func (m *Manifest) noteChoice(named []string) {
	if len(named) == 0 {
		return
	}
	for _, t := range m.Topics {
		m.Only = append(m.Only, t.Name)
	}
	m.Only = append(m.Only, m.lacks.deleted...)
	slices.Sort(m.Only)
}

// describe lists the topics with their settings, except those that the cluster keeps for itself. Topics that are
// being restored are only named: they lack records, and would come back from this backup as if they were whole.
func (o Options) describe(ctx context.Context, wanted []string) ([]Topic, lacks, error) {
	listed, err := o.Admin.Topics.ListTopics(ctx, &adminv1.ListTopicsRequest{})
	if err != nil {
		return nil, lacks{}, err
	}
	return chooseTopics(listed, wanted)
}

func chooseTopics(listed *adminv1.ListTopicsResponse, wanted []string) (out []Topic, passed lacks, _ error) {
	if len(wanted) == 0 {
		passed.hiddenTopics = int(listed.GetHidden())
	}
	missing := slices.Clone(wanted)
	for _, one := range listed.GetTopics() {
		t := topicOf(one)
		switch isRestoring := one.GetConfig()[settingRestoring] == "true"; {
		case t.isInternal() || !t.isAmong(wanted):
		case isRestoring && len(wanted) > 0:
			return nil, lacks{}, partlyRestored(t.Name)
		case isRestoring:
			passed.restoring = append(passed.restoring, t.Name)
		default:
			missing, out = slices.DeleteFunc(missing, t.isNamed), append(out, t)
		}
	}
	if len(missing) > 0 {
		return nil, lacks{}, noTopic(missing[0])
	}
	return out, passed, nil
}

// copyAll copies every partition, some at a time. It fills in the chunks.
func (o Options) copyAll(ctx context.Context, c *cluster, have map[string]earlier, hold *compactionHold,
	out *Created) error {
	// Compacted topics come first, so that their compaction is held for a short time only.
	var compacted, others copyQueue
	t := newTally(o.Progress)
	isDeleted := map[string]bool{} // by topic id; t guards it
	for _, topic := range out.Manifest.Topics {
		for i := range topic.Partitions {
			do := func(ctx context.Context) error {
				one := &copying{
					cluster: c, store: o.Store, trustsStore: o.TrustStore, place: place(topic.ID, int32(i)),
					of: topic.partition(i), copied: t.add,
				}
				err := one.partition(ctx, topic.Partitions[i], topic.isCompacted(), have[one.place])
				topic.Partitions[i].Chunks = one.chunks
				var unread *unreadError
				if errors.As(err, &unread) {
					topic.Partitions[i].endAt(one.begun)
					err = nil
				}
				t.done(func() {
					if errors.Is(err, errDeleted) {
						isDeleted[topic.ID], err = true, nil
					}
					if unread != nil {
						out.Manifest.lacks.lost = append(out.Manifest.lacks.lost, fmt.Sprintf(
							"the records in %s from offset %d on, which could not be read (%v)", one.of, one.begun, unread))
					}
					out.BytesReused += one.reused
					out.Damaged = append(out.Damaged, one.damaged...)
					if one.expired > 0 {
						out.Expired = append(out.Expired, fmt.Sprintf(
							"records of %s before offset %d, which were deleted while it was made", one.of, one.expired))
					}
				})
				return err
			}
			first := c.firstFetch(topic, i, have[place(topic.ID, int32(i))])
			if topic.isCompacted() {
				compacted.add(first, do)
			} else {
				others.add(first, do)
			}
		}
	}
	t.now.Partitions = len(compacted.copies) + len(others.copies)
	prepare := c.prepare
	if out.Manifest.WithoutQuorum {
		prepare = func(context.Context, []origin) {} // It reads from replicas, not from leaders.
	}
	err := compacted.run(ctx, prepare)
	if err == nil {
		err = out.Manifest.excuseHold(ctx, hold.renew(ctx))
	}
	if hold.release(); err == nil {
		err = others.run(ctx, prepare)
	}
	out.Manifest.drop(func(t Topic) bool { return isDeleted[t.ID] })
	out.BytesCopied = t.now.Bytes
	slices.Sort(out.Damaged)
	slices.Sort(out.Expired)
	return err
}

// partition copies what the store does not have.
func (c *copying) partition(ctx context.Context, p Partition, isCompacted bool, stored earlier) error {
	if err := c.rest(ctx, time.Duration(c.unrested.Swap(0))); err != nil {
		return err
	}
	// A chunk may have the value of a key whose tombstone comes and goes before the next backup.
	c.isMomentary, c.laterEpoch = isCompacted, p.laterEpoch
	have, err := c.usable(ctx, p, stored)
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
