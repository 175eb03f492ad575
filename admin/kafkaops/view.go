package kafkaops

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// View is one look at a cluster. The reassignments are the controller's, and were read first. The rest is a broker's,
// and may lag behind the controller by a moment.
type View struct {
	planner.Cluster
	ClusterID string
	// TopicIDs tell a topic from an earlier one of the same name.
	TopicIDs map[string]string
	// Dirs has the log directories of each broker that has told of them.
	Dirs map[int32][]LogDir
	// Moving has the target replicas of every reassignment under way, whoever started it.
	Moving map[partitionID][]int32
	// stored has the size of each log on each broker that told of all its log directories.
	stored map[int32]map[partitionID]int64
	// canCordon has the brokers that know cordoned.log.dirs, as they do from Kafka 4.3.
	canCordon map[int32]bool
	// silent says why a live broker that was asked is not in Dirs.
	silent map[int32]error
	// showsFenced says that Brokers has all that are registered, as it does from Kafka 4.0. unseen are those that are only
	// assumed to be.
	showsFenced bool
	unseen      []int32

	// Only a look at all topics has the following.
	Voters     []int32
	Controller int32
	traffic    trafficFacts // of lookToPlan
	// denied names the ACLs that a change would need and the user lacks: on the cluster, and by topic.
	denied       []string
	deniedTopics map[string]bool
	// unreadable has the topics on which the user lacks Read.
	unreadable map[string]bool
	// unproven has the proofs that have not passed, and journalErr says why that is unknown.
	unproven   []Proof
	journalErr error
	// keptEmpty are the brokers that count as cordoned only since the journal remembers them as emptied.
	keptEmpty []int32
}

// Broker finds a broker. One that the cluster does not know is down.
func (v *View) Broker(id int32) (b planner.Broker, isKnown bool) {
	b, isKnown = xslices.Find(v.Brokers, func(b planner.Broker) bool { return b.ID == id })
	b.Down = b.Down || !isKnown
	return b, isKnown
}

func (v *View) isDown(id int32) bool {
	b, _ := v.Broker(id)
	return b.Down
}

func (v *View) isUnregistered(id int32) bool {
	_, isKnown := v.Broker(id)
	return !isKnown && v.showsFenced
}

// isCordoned reports a cordon that Kafka itself has.
func (v *View) isCordoned(id int32) bool {
	b, _ := v.Broker(id)
	return b.Cordoned && !slices.Contains(v.keptEmpty, id)
}

// isEmpty reports a broker that has no replica of a topic that lasts. It needs a look at all topics.
func (v *View) isEmpty(id int32) bool {
	return !slices.ContainsFunc(v.Partitions, func(p planner.Partition) bool {
		return slices.Contains(p.Replicas, id) && !isTransient(p.Topic)
	})
}

// isClosed reports a broker that takes no new replica.
func (v *View) isClosed(id int32) bool {
	b, _ := v.Broker(id)
	return b.Down || b.Cordoned
}

// isBarred reports a move that Kafka would refuse, since it names a cordoned broker. That holds even for one that has
// the replica already.
func (v *View) isBarred(m Move) bool {
	return !slices.Equal(m.From, m.To) && slices.ContainsFunc(m.To, v.isCordoned)
}

// isAnotherTopic reports a topic that has been deleted and made again since it had the id, if that is known.
func (v *View) isAnotherTopic(topic, id string) bool {
	now, exists := v.TopicIDs[topic]
	return exists && id != "" && now != id
}

func (v *View) sortBrokers() {
	slices.SortFunc(v.Brokers, func(a, b planner.Broker) int { return cmp.Compare(a.ID, b.ID) })
}

func comparePartitions(a, b partitionID) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index))
}

// find returns nil for a partition that is not in the list, which is sorted.
func find(partitions []planner.Partition, id partitionID) *planner.Partition {
	at, found := slices.BinarySearchFunc(partitions, id, func(p planner.Partition, id partitionID) int {
		return comparePartitions(p.PartitionID, id)
	})
	if !found {
		return nil
	}
	return &partitions[at]
}

func (v *View) byTopic() [][]planner.Partition {
	return xslices.Runs(v.Partitions, func(p planner.Partition) string { return p.Topic })
}

func (v *View) hasJournal() bool { return find(v.Partitions, partitionID{Topic: JournalTopic}) != nil }

// names lists the partitions that match.
func (v *View) names(match func(planner.Partition) bool) []string {
	return xslices.Map(xslices.Filter(v.Partitions, match), planner.Partition.String)
}

// hidden lists the logs that brokers have and the metadata lacks: those of topics that an ACL denies to the user, and
// for a moment those of topics that were just created or deleted.
func (v *View) hidden() []string {
	var names []string
	for _, logs := range v.stored {
		for id := range logs {
			if find(v.Partitions, id) == nil {
				names = append(names, id.String())
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// isTransient reports a topic that goes away after the operation, and so must not count towards the balance.
func isTransient(topic string) bool { return topic == JournalTopic || proofTopic.MatchString(topic) }

// split returns the cluster with the topics that last, and with those that are transient.
func (v *View) split() (lasting, transient planner.Cluster) {
	lasting.Brokers, transient.Brokers = v.Brokers, v.Brokers
	for _, p := range v.Partitions {
		if isTransient(p.Topic) {
			transient.Partitions = append(transient.Partitions, p)
		} else {
			lasting.Partitions = append(lasting.Partitions, p)
		}
	}
	return lasting, transient
}

// Balance measures the topics that last.
func (v *View) Balance() Balance {
	lasting, _ := v.split()
	return lasting.Measure()
}

// revision stands in for Ister's placement revision, which Kafka lacks: it is a checksum of the brokers and of where
// the replicas are. It is never 0.
func (v *View) revision() uint64 {
	sum := fnv.New32a()
	lasting, _ := v.split()
	for _, b := range lasting.Brokers {
		_, _ = fmt.Fprintln(sum, b.ID, b.Rack, b.Down, b.Cordoned) // A hash never fails.
	}
	for _, p := range lasting.Partitions {
		_, _ = fmt.Fprintln(sum, p.PartitionID, p.Replicas)
	}
	return uint64(sum.Sum32()) + 1
}

// without returns the ids that are not among others.
func without[T comparable](ids, others []T) []T {
	const searchedMax = 32 // Replicas are few, but the entries of a throttle's list are many.
	if len(others) > searchedMax {
		isOther := make(map[T]bool, len(others))
		for _, id := range others {
			isOther[id] = true
		}
		return xslices.Filter(ids, func(id T) bool { return !isOther[id] })
	}
	return xslices.Filter(ids, func(id T) bool { return !slices.Contains(others, id) })
}

func isSameSet[T comparable](a, b []T) bool { return len(a) == len(b) && len(without(a, b)) == 0 }

func adding(m Move) []int32 { return without(m.To, m.From) }

// isMoving reports whether the reassignment under way for a move's partition is that move.
func (v *View) isMoving(m Move) bool { return isSameSet(v.Moving[m.PartitionID], m.To) }

// foreign adds a finding for the reassignments under way that are none of ours.
func (l *findings) foreign(v *View, ours []Move) {
	var names, hung []string
	var down []int32
	for id, target := range v.Moving {
		if slices.ContainsFunc(ours, func(m Move) bool { return m.PartitionID == id && v.isMoving(m) }) {
			continue
		}
		needed := target
		if p := find(v.Partitions, id); p != nil && p.Leader < 0 {
			needed = p.Replicas
		}
		if missing := xslices.Filter(needed, v.isDown); len(missing) > 0 {
			hung, down = append(hung, id.String()), append(down, without(missing, down)...)
		} else {
			names = append(names, id.String())
		}
	}
	if len(hung) > 0 {
		l.add(SeverityError, reasonConflict, "cluster",
			"another tool is moving "+some(hung)+", which may never end while broker "+some(xslices.Map(down, number))+
				" is down",
			"start that broker, or list those partitions in a file and cancel their moves with "+
				"`kafka-reassign-partitions.sh --cancel --reassignment-json-file FILE`")
	}
	if len(names) > 0 {
		l.add(SeverityError, reasonConflict, "cluster", "another tool is moving "+some(names),
			"wait until `kafka-reassign-partitions.sh --list` shows nothing, and pause any tool that balances by itself")
	}
}
