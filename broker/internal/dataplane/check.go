package dataplane

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/admission"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/remote"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// checks lists the checks that run when health asks. A file adds its own in its init. None may wait for the disk, for
// the network, or for the lock of a replica, which a hanging disk holds for ever.
var checks []func(*Checks) refusal.Findings

func init() {
	checks = append(checks, func(c *Checks) refusal.Findings { return c.remote.CheckOrphans() })
}

// Findings lists the problems of this plane, the gravest first.
func (c *Checks) Findings() refusal.Findings {
	if !c.host.Ready() {
		return nil
	}
	var found refusal.Findings
	for _, check := range checks {
		found = append(found, check(c)...)
	}
	found.Sort()
	return found
}

// checkHost lists the methods of Plane that Checks calls.
type checkHost interface {
	Ready() bool
	ProducerLoad() ProducerLoad
	logsDir() string
	logDir(id model.Partition) string

	local(id model.Partition) *local
	snapshot() []*local
	active() []*local
	changed(f *feed) []*local
}

// checkedAdmitter lists the methods of Admitter that Checks calls.
type checkedAdmitter interface {
	Saturation() admission.Report
	slowFollowers() (slow []admission.SlowFollower)
}

// Checks examines the plane for health. It keeps the past observations that show how long a problem has lasted.
type Checks struct {
	host     checkHost
	remote   *remote.Manager
	admitter checkedAdmitter
	usage    func() usage
	control  Control         // set by Plane.Run
	ctx      context.Context // ends when the plane begins to close
	cfg      *Config         // only read
	disk     *diskState      // only read

	reconciled       func() *metadata.Image // returns the newest image that the reconciler has carried out
	fetchersDiskWait func() time.Time
	awakeBetween     func(from, to time.Time) time.Duration

	backlogFeed   feed
	syncs, delays recent
	slowestSyncs  recent
	ownFiles      diskWait // of housekeeping, which writes also on a node without traffic
	uploads       uploadTrend
	directories   atomic.Pointer[keptDirectories] // nil before the first look

	mu      sync.Mutex // guards the fields below, whose maps are replaced and never changed
	refused map[model.Partition]refusedWrites
	backlog map[backlogKey]backlog
	waits   map[model.Partition]commitWait
}

func newChecks(p *Plane) Checks {
	return Checks{
		host: p, remote: p.remote, admitter: &p.admitter, usage: p.pacer.usage, ctx: p.ctx, cfg: &p.cfg, disk: &p.disk,
		reconciled: p.image.Load, fetchersDiskWait: p.fetchers.oldestDiskWait, awakeBetween: p.awake.Between,
	}
}

// watchInterval is the time between two looks at writes.
const watchInterval = 2 * time.Second

// watchLoop notes since when writes are refused, or wait. It never waits for the disk.
func (c *Checks) watchLoop() {
	for range sleep.Every(c.ctx, watchInterval) {
		if c.host.Ready() {
			c.watchWrites(time.Now())
			c.watchCommits(time.Now())
		}
	}
}

// topicsNamed bounds the topics that get a finding of one kind. The others follow once those are well.
const topicsNamed = 10

// topicPartitions are partitions of one topic, in order.
type topicPartitions struct {
	topic *metadata.Topic
	ids   []model.Partition
}

// byTopic groups partitions by their topics, of which it returns the first topicsNamed by name.
func byTopic(im *metadata.Image, ids []model.Partition) []topicPartitions {
	groups := map[model.TopicID]topicPartitions{}
	for _, id := range slices.SortedFunc(slices.Values(ids), model.Partition.Compare) {
		if t := im.Topics.Get(id.Topic); t != nil {
			groups[id.Topic] = topicPartitions{t, append(groups[id.Topic].ids, id)}
		}
	}
	sorted := slices.SortedFunc(maps.Values(groups), func(a, b topicPartitions) int {
		return cmp.Compare(a.topic.Name.String(), b.topic.Name.String())
	})
	return sorted[:min(len(sorted), topicsNamed)]
}

// String is "partition 3 of /default/orders", or "partition 3 and 2 more of /default/orders".
func (t topicPartitions) String() string {
	if more := len(t.ids) - 1; more > 0 {
		return fmt.Sprintf("partition %d and %d more of %s", t.ids[0].Index, more, t.topic.Name)
	}
	return fmt.Sprintf("partition %d of %s", t.ids[0].Index, t.topic.Name)
}
