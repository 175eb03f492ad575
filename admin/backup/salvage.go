package backup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// Without a quorum most partitions have no leader, and nothing can hold commits. A backup then reads each partition, up
// to its log end, from the best replica on a broker that answers. `cluster recover --unsafe` would keep the same
// records.

// survivor is a broker that answers.
type survivor struct {
	admin    *client.Client
	holdings *adminv1.DescribeHoldingsResponse
	// gone is set when the broker has stopped answering, so that its other partitions do not each wait for it again.
	gone atomic.Pointer[unreadError]
}

// unreadError says that the rest of a replica cannot be read. The backup goes on without it.
type unreadError struct{ why string }

func (e *unreadError) Error() string { return e.why }

// read asks for batches of a replica. If the call fails, the admin client has already retried it.
func (s *survivor) read(
	ctx context.Context, name, topicID string, partition int32, offset int64,
) (*adminv1.ReadReplicaResponse, error) {
	if gone := s.gone.Load(); gone != nil {
		return nil, gone
	}
	got, err := s.admin.Salvage.ReadReplica(ctx,
		&adminv1.ReadReplicaRequest{Name: name, TopicId: topicID, Partition: partition, Offset: offset})
	if err == nil || ctx.Err() != nil || client.IsReason(err, "NOT_AUTHORIZED") {
		return got, err
	}
	unread := &unreadError{fmt.Sprintf("broker %d: %v", s.holdings.GetNodeId(), err)}
	if _, err := s.admin.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{}); err != nil {
		s.gone.Store(unread)
	}
	return nil, unread
}

// endAt shortens a partition in the manifest so that it ends with its last stored chunk.
func (p *Partition) endAt(next int64) {
	if p.End = next; len(p.Chunks) == 0 {
		*p = Partition{Lost: true}
	}
}

// heldBy is a replica with the broker that has it.
type heldBy struct {
	*adminv1.HeldReplica
	broker *survivor
}

type replicaKey struct {
	topicID   string
	partition int32
}

// salvage is copyCluster for a cluster without a controller.
func (o Options) salvage(ctx context.Context, m *Manifest, wanted []string) (Created, error) {
	survivors, err := o.survivors(ctx)
	defer func() {
		for _, s := range survivors {
			s.admin.Close() // That only drops idle connections, also where the client is the caller's.
		}
	}()
	if err != nil {
		return Created{}, err
	}
	m.moment, m.WithoutQuorum = time.Now(), true
	newest := slices.MaxFunc(survivors, func(a, b *survivor) int {
		return cmp.Compare(a.holdings.GetRevision(), b.holdings.GetRevision())
	}).holdings
	best := bestReplicas(survivors)
	if len(best) == 0 {
		return Created{}, nothingToSalvage()
	}
	if m.Topics, m.lacks, err = chooseTopics(&adminv1.ListTopicsResponse{Topics: newest.GetTopics()}, wanted); err != nil {
		return Created{}, err
	}
	m.noteChoice(wanted)
	m.takeHoldings(newest, best)
	if err := m.salvageSchemas(ctx, newest.GetTopics(), best); err != nil {
		return Created{}, err
	}
	// Leaders that still serve may compact. If compaction cannot be held, their records are still better than nothing.
	hold, err := holdCompaction(ctx, o.Admin, m.Topics, 1)
	if err != nil {
		hold = &compactionHold{release: func() {}}
		if err := m.excuseHold(ctx, err); err != nil {
			return Created{}, err
		}
	}
	defer hold.release()
	c := o.cluster()
	c.fetchFrom = replicaReader(m.Topics, best)
	if c.limit == nil {
		c.limit = unlimited() // Hardly any client is served, and somebody waits for this backup.
	}
	out := Created{Manifest: m, Moment: m.moment}
	return out, o.copyAll(ctx, c, nil, hold, &out)
}

// excuseHold lets a backup without a quorum go on after the hold on compaction has failed. The manifest then says that
// keys may be missing.
func (m *Manifest) excuseHold(ctx context.Context, err error) error {
	if err == nil || !m.WithoutQuorum || ctx.Err() != nil {
		return err
	}
	m.lacks.lost = append(m.lacks.lost, "perhaps keys of compacted topics, because compaction was not held throughout")
	return nil
}

// survivors asks every member which replicas it holds. It refuses if any member knows a controller, because the cluster
// then has a quorum, and only the broker that was asked first is cut off.
func (o Options) survivors(ctx context.Context) ([]*survivor, error) {
	first, err := o.Admin.Salvage.DescribeHoldings(ctx, &adminv1.DescribeHoldingsRequest{})
	if err != nil {
		return nil, fmt.Errorf("the cluster has no controller, and its brokers do not say what they hold: %w", err)
	}
	ids := slices.Sorted(maps.Keys(first.GetAdminAddresses()))
	found, refused := make([]*survivor, len(ids)), make([]error, len(ids))
	var asked sync.WaitGroup
	for i, id := range ids {
		asked.Go(func() { found[i], refused[i] = o.askSurvivor(ctx, first, id) })
	}
	asked.Wait()
	found = slices.DeleteFunc(found, func(s *survivor) bool { return s == nil })
	if !slices.ContainsFunc(found, func(s *survivor) bool { return s.holdings.GetNodeId() == first.GetNodeId() }) {
		found = append(found, &survivor{admin: o.Admin, holdings: first}) // Its advertised address is out of reach.
	}
	return found, cmp.Or(append(refused, context.Cause(ctx))...)
}

// askSurvivor returns nil for a member that does not answer.
func (o Options) askSurvivor(ctx context.Context, first *adminv1.DescribeHoldingsResponse, id int32) (*survivor, error) {
	address := first.GetAdminAddresses()[id]
	admin, err := o.Admin.At(address)
	if err != nil {
		return nil, nil
	}
	status, err := admin.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
	if err != nil || status.GetClusterId() != first.GetClusterId() {
		admin.Close()
		return nil, nil
	}
	s := &survivor{admin: admin}
	if status.GetActiveBrokers() != nil { // Only a controller tells that.
		return s, hasController(address)
	}
	if s.holdings, err = admin.Salvage.DescribeHoldings(ctx, &adminv1.DescribeHoldingsRequest{}); err != nil {
		return s, fmt.Errorf("ask broker %d what it holds: %w", id, err)
	}
	return s, nil
}

// bestReplicas picks, for each partition, the log that reaches furthest in the newest leader epoch.
func bestReplicas(survivors []*survivor) map[replicaKey]heldBy {
	best := map[replicaKey]heldBy{}
	for _, s := range survivors {
		for _, r := range s.holdings.GetReplicas() {
			key := replicaKey{r.GetTopicId(), r.GetPartition()}
			other, exists := best[key]
			order := cmp.Or(cmp.Compare(r.GetLastEpoch(), other.GetLastEpoch()), cmp.Compare(r.GetLogEnd(), other.GetLogEnd()))
			if !exists || order > 0 {
				best[key] = heldBy{r, s}
			}
		}
	}
	return best
}

// takeHoldings fills in the bounds of the logs, the groups and the settings, and notes what is missing.
func (m *Manifest) takeHoldings(newest *adminv1.DescribeHoldingsResponse, best map[replicaKey]heldBy) {
	kafkaNames, partitions := map[string]string{}, partitionsByName(m.Topics)
	for _, t := range newest.GetTopics() {
		kafkaNames[t.GetName()] = t.GetKafkaName()
	}
	for _, t := range newest.GetTopics() {
		saved, what := partitions[t.GetKafkaName()], "records"
		if t.GetKafkaName() == offsetsTopic {
			what = "positions of groups"
		} else if t.GetKafkaName() == schemasTopic {
			what = "schemas"
		} else if saved == nil {
			continue
		}
		for i, p := range t.GetPartitions() {
			r, exists := best[replicaKey{t.GetTopicId(), p.GetIndex()}]
			name := fmt.Sprintf("%s, partition %d", t.GetName(), p.GetIndex())
			isInSync := func(id int32) bool { return id == r.broker.holdings.GetNodeId() }
			if !exists {
				m.lacks.lost = append(m.lacks.lost, fmt.Sprintf("the %s in %s, of which no replica answered", what, name))
			} else if !slices.ContainsFunc(p.GetIsr(), isInSync) {
				m.lacks.lost = append(m.lacks.lost,
					fmt.Sprintf("perhaps the last %s in %s, whose best replica was not in sync", what, name))
			}
			if left := onlyInStore(p, name, r.GetLogStart()); left != "" {
				m.lacks.lost, m.lacks.isInStore = append(m.lacks.lost, left), true
			}
			if saved != nil {
				// Setting stable to the log start makes the reader expect an open transaction anywhere in the log.
				saved[i] = Partition{Start: r.GetLogStart(), End: r.GetLogEnd(), stable: r.GetLogStart(), Lost: !exists}
			}
			for _, g := range r.GetGroups() {
				m.Groups = append(m.Groups, groupOf(g, kafkaNames))
			}
		}
	}
	slices.SortFunc(m.Groups, func(a, b Group) int { return cmp.Compare(a.Name, b.Name) })
	m.Groups, m.GroupSettings = within(m.Groups, m.Topics), map[string]map[string]string{}
	for _, g := range newest.GetConfiguredGroups() {
		m.GroupSettings[text.Decode(g.GetGroupId())] = g.GetConfig()
	}
	if len(m.Only) > 0 {
		m.GroupSettings = settingsOf(m.GroupSettings, m.Groups)
	} else {
		m.Namespaces = newest.GetNamespaces()
	}
}

func groupOf(g *adminv1.Group, kafkaNames map[string]string) Group {
	out := Group{Name: text.Decode(g.GetGroupId()), Share: g.GetType() == shareGroupType}
	for _, p := range g.GetPositions() {
		out.Offsets = append(out.Offsets,
			Position{kafkaNames[p.GetTopic()], p.GetPartition(), p.GetCommitted().GetValue(), text.Decode(p.GetMetadata())})
	}
	return out
}

// replicaReader fetches from the chosen replicas in place of leaders.
func replicaReader(topics []Topic, best map[replicaKey]heldBy) fetcher {
	byID := map[[16]byte]Topic{}
	for _, t := range topics {
		byID[t.kafkaID] = t
	}
	return func(ctx context.Context, p partitionOf, from int64, _ isolation) (fetched, error) {
		t := byID[p.id]
		got, err := best[replicaKey{t.ID, p.index}].broker.read(ctx, t.Name, t.ID, p.index, from)
		if err == nil && got.GetLogStart() > from {
			err = kerr.OffsetOutOfRange
		}
		return fetched{got.GetBatches(), newAborted(nil), got.GetLogStart(), got.GetLogEnd()}, err
	}
}
