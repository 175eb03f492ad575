package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// LoadToRestore is LoadToRestoreTopics for all topics.
func LoadToRestore(ctx context.Context, store Store, id string) (*Manifest, error) {
	return LoadToRestoreTopics(ctx, store, id, nil)
}

// LoadToRestoreTopics is like Load, but resolves "latest" to the backup that a restore of these topics most likely
// means. An empty list means all topics. If the choice is unclear, it refuses with BACKUP_AMBIGUOUS.
//
// A schedule that outlives its cluster goes on making backups of the new, empty cluster. So a cluster whose newest
// backup has no records is ignored, and exactly one cluster must remain. Somebody may also have made a partial backup
// after the last full backup. A partial backup is ignored if it has none of the wanted topics, and is not chosen if it
// lacks some of them.
func LoadToRestoreTopics(ctx context.Context, store Store, id string, topics []string) (*Manifest, error) {
	m, err := loadLatest(ctx, store, id, topics)
	if err != nil || id != "latest" {
		return m, err
	}
	for _, name := range topics {
		if !m.hasTopic(name) {
			return m, findOlder(ctx, store, m, name)
		}
	}
	return m, nil
}

func (m *Manifest) hasTopic(name string) bool {
	return slices.ContainsFunc(m.Topics, func(t Topic) bool { return t.isNamed(name) })
}

// findOlder returns a refusal that names the newest backup with a topic that m lacks, or nil if no backup has the
// topic. This happens when the topic was deleted before m was made. The older backup is not restored without asking,
// since it may be of any age.
func findOlder(ctx context.Context, store Store, m *Manifest, topic string) error {
	ids, err := IDs(ctx, store)
	for _, id := range slices.Backward(ids) {
		if older, err := load(ctx, store, id); err == nil && older.Cluster == m.Cluster && older.hasTopic(topic) {
			return notFound(fmt.Sprintf("backup %s has no topic %s", m.ID, topic),
				fmt.Sprintf("the newest backup that has it is %s; name that with --backup", id))
		}
	}
	return err
}

func loadLatest(ctx context.Context, store Store, id string, topics []string) (*Manifest, error) {
	named, err := Load(ctx, store, id)
	if err != nil || id != "latest" {
		return named, err
	}
	clusters, err := recentByCluster(ctx, store)
	if err != nil {
		return nil, err
	}
	hasNoRecords := func(recent []*Manifest) bool {
		return !slices.ContainsFunc(recent, func(m *Manifest) bool { return m.Offsets() > 0 })
	}
	candidates := slices.DeleteFunc(slices.Clone(clusters), hasNoRecords)
	switch {
	case len(clusters) == 0:
		return named, nil
	case len(candidates) == 0:
		return newestWith(clusters[0], topics)
	case len(candidates) == 1:
		return newestWith(candidates[0], topics)
	}
	newest := xslices.Map(candidates, func(recent []*Manifest) *Manifest { return recent[0] })
	return nil, ambiguous(newest)
}

// recentByCluster returns, for each cluster, its newest full backup and all later backups. Both the clusters and their
// backups are ordered newest first.
func recentByCluster(ctx context.Context, store Store) ([][]*Manifest, error) {
	ids, err := IDs(ctx, store)
	if err != nil {
		return nil, err
	}
	var out [][]*Manifest
	hasWholeRecords := false
	for _, id := range slices.Backward(ids) {
		m, err := load(ctx, store, id)
		if hasWholeRecords && client.IsReason(err, ReasonDamaged) {
			continue // Old damage must not stand in the way of a newer backup.
		}
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(out, func(recent []*Manifest) bool { return recent[0].Cluster == m.Cluster })
		switch {
		case i < 0:
			out = append(out, []*Manifest{m})
		case !out[i][len(out[i])-1].isWhole():
			out[i] = append(out[i], m)
		default:
			continue
		}
		// A backup of an earlier release may not say whether it is a full backup.
		hasWholeRecords = hasWholeRecords || m.Offsets() > 0 && len(m.Only) == 0
	}
	return out, nil
}

// newestWith picks the backup of one cluster that has the newest state of all wanted topics.
func newestWith(recent []*Manifest, wanted []string) (*Manifest, error) {
	first := slices.IndexFunc(recent, func(m *Manifest) bool {
		return slices.ContainsFunc(m.Topics, func(t Topic) bool { return t.isAmong(wanted) })
	})
	if first < 0 {
		return recent[0], nil
	}
	newest, has := recent[first], map[string]bool{}
	for _, t := range newest.Topics {
		has[t.Name] = !slices.ContainsFunc(t.Partitions, func(p Partition) bool { return p.Lost })
	}
	for _, older := range slices.Backward(recent[first+1:]) {
		var lacking []string
		for _, t := range older.Topics {
			switch {
			case !t.isAmong(wanted):
			case !has[t.Name]:
				lacking = append(lacking, t.Name)
			case slices.ContainsFunc(newest.Topics, t.reachesBeyond):
				lacking = append(lacking, "the end of "+t.Name)
			}
		}
		if len(lacking) > 0 {
			return nil, partial(newest, older, lacking)
		}
	}
	return newest, nil
}

// reachesBeyond reports that a topic has later offsets than it has in another backup. A leader that restarts below
// min ISR may know of fewer committed records than it did before.
func (t Topic) reachesBeyond(other Topic) bool {
	for i := range min(len(t.Partitions), len(other.Partitions)) {
		if t.ID == other.ID && t.Name == other.Name && t.Partitions[i].End > other.Partitions[i].End {
			return true
		}
	}
	return false
}
