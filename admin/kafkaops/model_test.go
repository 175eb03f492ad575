package kafkaops

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// lag is how far brokers are behind the controller.
	lag = 80 * time.Millisecond
	// linkRate is the bytes per second of a copy without a throttle.
	linkRate = 20 << 20
	// advanceEvery is the step in which copies advance between two looks.
	advanceEvery = 20 * time.Millisecond
	// raceWindow is how old the facts may be on which a round acts.
	raceWindow = 2 * time.Second
)

// release is a version of Kafka, as far as this package can tell.
type release struct {
	name string
	// version is the software's. metadataVersion is lower if an upgrade has not been finalized.
	version, metadataVersion int
}

var releases = []release{{"3.9.1", 39, 39}, {"4.1.1", 41, 41}, {"4.4.0-at-4.1", 44, 41}, {"4.4.0", 44, 44}}

// image is the metadata of the model at one time.
type image struct {
	at time.Time
	planner.Cluster
	configs map[configKey]string
	// generations counts how often each topic has been deleted, which gives it its id.
	generations map[string]byte
}

type reassignment struct {
	target, adding []int32
	began          int // in looks
	isForeign      bool
	// unthrottled is how long it has been copied without a throttle while a call was looking.
	unthrottled time.Duration
}

// disk is a log directory. Others is what it holds beside Kafka's logs.
type disk struct {
	path          string
	total, others int64
	isFailed      bool
}

type replicaID struct {
	partitionID
	broker int32
}

type replicaLog struct {
	disk *disk
	size int64
}

// model is a cluster of Kafka in the time of a synctest bubble. It answers kmsg's requests (answers_test.go), and
// contract_test.go holds those answers to recordings of real ones. It fails the test when a request does harm.
type model struct {
	t  *testing.T
	mu sync.Mutex
	release
	image
	// past has the image before each change. Reads are served from it.
	past    []image
	moving  map[partitionID]*reassignment
	journal [][]byte

	disks     map[int32][]*disk
	logs      map[replicaID]*replicaLog
	preferred map[replicaID]string
	// copiedUntil is the time up to which the copies have advanced.
	copiedUntil time.Time
	// changes counts those of the metadata. With placed and advancedLooks it spares work when nothing is new.
	changes, advancedLooks int
	placed                 [2]int
	// A new replica also needs copyLooks looks. Counted in time only, it would be done before any second call.
	looks, copyLooks int
	// unfetched are brokers that fetch nothing, and written is the bytes per second that each moving partition grows.
	unfetched []int32
	written   int64

	// rates has every throttle that was set, and copying the most partitions that were copied at a time.
	rates              []string
	copying, elections int
	// tampered is when a stranger last changed a config, a broker or a disk.
	tampered time.Time
	// hidden are partitions that only the logs of broker 1 show, and silent are live brokers that do not tell of those.
	hidden []partitionID
	silent []int32
	// mayNotAlter takes the ACL Alter on the cluster from the user. unreadable has the topics on which it lacks Read.
	mayNotAlter bool
	unreadable  map[string]bool
	// guarded are resources whose configs a policy lets nobody change. keepsTopics is delete.topic.enable=false.
	guarded     []resource
	keepsTopics bool
	// failing are resources whose configs cannot be changed, for an error that may pass.
	failing []resource
	// isScripted says that the requests are not those of the executor, so a copy may lack its throttle.
	isScripted bool
}

func emptyModel(t *testing.T, r release) *model {
	return &model{
		t: t, release: r, image: image{configs: map[configKey]string{}, generations: map[string]byte{}},
		moving: map[partitionID]*reassignment{}, disks: map[int32][]*disk{},
		logs: map[replicaID]*replicaLog{}, preferred: map[replicaID]string{}, copiedUntil: time.Now(),
	}
}

// newModel has the brokers 0 to 3 in two racks, of which 0 votes. The user has throttles of every kind.
func newModel(t *testing.T, replicas ...[]int32) *model {
	m := emptyModel(t, releases[len(releases)-1])
	m.copyLooks = 3
	for id := range int32(4) {
		m.addBroker(id, fmt.Sprint("r", id%2), 1<<40)
	}
	for i, on := range replicas {
		m.addPartition(partitionID{Topic: string(rune('a' + i/2)), Index: int32(i % 2)}, on, 100)
	}
	m.configs = map[configKey]string{
		{brokerResource(1), leaderRate}:          "777",
		{resource{Topic: "a"}, leaderReplicas}:   "0:1,1:2",
		{resource{Topic: "b"}, followerReplicas}: everything,
		{resource{Topic: "c"}, followerReplicas}: "",
	}
	return m
}

func (m *model) addBroker(id int32, rack string, diskBytes ...int64) {
	m.Brokers = append(m.Brokers, planner.Broker{ID: id, Rack: rack})
	for i, total := range diskBytes {
		m.disks[id] = append(m.disks[id], &disk{path: fmt.Sprintf("/data/%c", 'a'+i), total: total})
	}
}

func (m *model) addPartition(id partitionID, on []int32, bytes int64) {
	p := planner.Partition{PartitionID: id, Replicas: on, Bytes: bytes}
	p.ISR = slices.DeleteFunc(slices.Clone(on), m.view().isDown)
	p.Leader = append(slices.Clone(p.ISR), -1)[0]
	m.Partitions = append(m.Partitions, p)
	slices.SortFunc(m.Partitions,
		func(a, b planner.Partition) int { return comparePartitions(a.PartitionID, b.PartitionID) })
}

func (m *model) isCordoned(id int32) bool {
	return m.metadataVersion >= 43 && m.configs[configKey{brokerResource(id), cordonedDirs}] == everything
}

func (m *model) view() *View { return &View{Cluster: m.Cluster} }

// change keeps what lagging brokers still show.
func (m *model) change() {
	m.at = time.Now()
	m.changes++
	m.past = append(m.past, m.image)
	m.Brokers, m.Partitions = slices.Clone(m.Brokers), slices.Clone(m.Partitions)
	m.configs, m.generations = maps.Clone(m.configs), maps.Clone(m.generations)
}

func (m *model) lagging() image {
	for len(m.past) > 0 && time.Since(m.past[0].at) >= lag {
		m.past = m.past[1:]
	}
	if len(m.past) > 0 {
		return m.past[0]
	}
	return m.image
}

// isOffline reports a replica whose broker is down, or whose disk has failed.
func (m *model) isOffline(id partitionID, broker int32) bool {
	log := m.logs[replicaID{id, broker}]
	return m.view().isDown(broker) || log != nil && log.disk.isFailed
}

func (m *model) setDown(id int32, isDown bool) {
	m.change()
	m.tampered = time.Now()
	if at := slices.IndexFunc(m.Brokers, func(b planner.Broker) bool { return b.ID == id }); at >= 0 {
		m.Brokers[at].Down = isDown
	}
	m.renewISRs()
}

func (m *model) setFailed(d *disk, isFailed bool) {
	m.change()
	d.isFailed, m.tampered = isFailed, time.Now()
	m.renewISRs()
}

// renewISRs takes offline replicas out of each ISR, and those that are back in.
func (m *model) renewISRs() {
	for i := range m.Partitions {
		p := &m.Partitions[i]
		isr := xslices.Filter(p.Replicas, func(id int32) bool {
			isNew := m.moving[p.PartitionID] != nil && slices.Contains(m.moving[p.PartitionID].adding, id)
			return !m.isOffline(p.PartitionID, id) && (!isNew || slices.Contains(p.ISR, id))
		})
		if !slices.Contains(isr, p.Leader) {
			last := p.ISR
			p.Leader = append(slices.Clone(isr), -1)[0]
			// From 4.1 the last replica leaves the ISR too, and is remembered as an eligible leader.
			if len(isr) == 0 && m.metadataVersion < 41 {
				isr = last[:min(1, len(last))]
			}
		}
		p.ISR = isr
	}
}

func (m *model) used(d *disk) int64 {
	bytes := d.others
	for _, log := range m.logs {
		if log.disk == d {
			bytes += log.size
		}
	}
	return bytes
}

// place makes the logs that are missing, each in the preferred directory or else in the one with the fewest, and
// deletes those of replicas that have gone.
func (m *model) place() {
	maps.DeleteFunc(m.logs, func(id replicaID, _ *replicaLog) bool {
		p := find(m.Partitions, id.partitionID)
		return p == nil || !slices.Contains(p.Replicas, id.broker)
	})
	count := func(d *disk) (n int) {
		for _, log := range m.logs {
			if log.disk == d {
				n++
			}
		}
		return n
	}
	for _, p := range m.Partitions {
		for _, broker := range p.Replicas {
			id := replicaID{p.PartitionID, broker}
			if m.logs[id] != nil {
				continue
			}
			sound := xslices.Filter(m.disks[broker], func(d *disk) bool { return !d.isFailed })
			if len(sound) == 0 || m.view().isDown(broker) {
				continue
			}
			d, isPreferred := xslices.Find(sound, func(d *disk) bool { return d.path == m.preferred[id] })
			if !isPreferred {
				d = slices.MinFunc(sound, func(a, b *disk) int { return cmp.Compare(count(a), count(b)) })
			}
			m.logs[id] = &replicaLog{disk: d}
			if r := m.moving[p.PartitionID]; r == nil || !slices.Contains(r.adding, broker) {
				m.logs[id].size = p.Bytes
			}
		}
	}
}

// rateOf is the throttle that one side of a copy has, or 0.
func (m *model) rateOf(id partitionID, broker int32, isNew bool) int64 {
	list, rate := leaderReplicas, leaderRate
	if isNew {
		list, rate = followerReplicas, followerRate
	}
	listed := m.configs[configKey{resource{Topic: id.Topic}, list}]
	if listed != everything && !slices.Contains(entries(&listed), fmt.Sprintf("%d:%d", id.Index, broker)) {
		return 0
	}
	bytes, _ := strconv.ParseInt(m.configs[configKey{brokerResource(broker), rate}], 10, 64)
	return bytes
}

// unthrottled lists our copies that lack a throttle on one of their live brokers.
func (m *model) unthrottled() (ids []partitionID) {
	for id, r := range m.moving {
		lacks := func(broker int32) bool {
			return !m.view().isDown(broker) && m.rateOf(id, broker, slices.Contains(r.adding, broker)) == 0
		}
		if !r.isForeign && !m.isScripted && slices.ContainsFunc(find(m.Partitions, id).Replicas, lacks) {
			ids = append(ids, id)
		}
	}
	return ids
}

// advance copies what the time since the last request allows, and ends the moves that have caught up.
func (m *model) advance() {
	passed := time.Since(m.copiedUntil)
	if m.placed != [2]int{m.changes, len(m.Partitions)} {
		m.placed = [2]int{m.changes, len(m.Partitions)}
		m.place()
	}
	if passed < advanceEvery && m.looks == m.advancedLooks {
		return
	}
	m.copiedUntil, m.advancedLooks = time.Now(), m.looks
	isWatched := passed < 2*pollLast
	for _, id := range m.unthrottled() {
		if r := m.moving[id]; isWatched {
			r.unthrottled += passed
		}
	}
	for _, id := range slices.SortedFunc(maps.Keys(m.moving), comparePartitions) {
		r := m.moving[id]
		if r.unthrottled > unthrottledMax+2*raceWindow {
			m.t.Errorf("%s has been copied without a throttle for %s", id, r.unthrottled)
			r.unthrottled = 0
		}
		if r.isForeign || find(m.Partitions, id).Leader < 0 {
			continue
		}
		if m.written > 0 {
			m.grow(id, int64(passed.Seconds()*float64(m.written)))
		}
		if m.copy(id, r, passed, isWatched) && m.looks-r.began >= m.copyLooks {
			m.complete(id)
		}
	}
}

func (m *model) grow(id partitionID, bytes int64) {
	p := find(m.Partitions, id)
	p.Bytes += bytes
	for _, broker := range p.ISR {
		m.logs[replicaID{id, broker}].size = p.Bytes
	}
}

// copy reports whether all new replicas have caught up.
func (m *model) copy(id partitionID, r *reassignment, passed time.Duration, isWatched bool) bool {
	p, isWhole := find(m.Partitions, id), true
	for _, broker := range r.adding {
		log := m.logs[replicaID{id, broker}]
		if log == nil || m.isOffline(id, broker) || slices.Contains(m.unfetched, broker) {
			isWhole = false
			continue
		}
		sharing := xslices.Count(slices.Collect(maps.Values(m.moving)),
			func(other *reassignment) bool { return slices.Contains(other.adding, broker) })
		rate := min(cmp.Or(m.rateOf(id, p.Leader, false), linkRate), cmp.Or(m.rateOf(id, broker, true), linkRate))
		arrived := min(p.Bytes-log.size, int64(passed.Seconds()*float64(rate)/float64(sharing))+1)
		log.size += arrived
		isWhole = isWhole && log.size == p.Bytes
		// What others write while no call is looking, or in the moment before it can see that, is not its fault.
		isFault := isWatched && arrived > 0 && time.Since(m.tampered) > 2*raceWindow
		if d := log.disk; isFault && m.used(d) > d.total*(cancelPercent+1)/100 &&
			m.used(d)-arrived <= d.total*(cancelPercent+1)/100 {
			m.t.Errorf("the copy of %s has filled %s of broker %d to %d %%", id, d.path, broker, 100*m.used(d)/d.total)
		}
	}
	return isWhole
}

// needsWholeISR says that a move ends only when the replicas that stay are in sync too.
func (r release) needsWholeISR() bool { return r.version <= 41 }

func (m *model) complete(id partitionID) {
	r := m.moving[id]
	isOffline := func(broker int32) bool { return m.isOffline(id, broker) }
	if m.needsWholeISR() && slices.ContainsFunc(r.target, isOffline) {
		if joining := without(r.adding, find(m.Partitions, id).ISR); len(joining) > 0 {
			m.change()
			p := find(m.Partitions, id)
			p.ISR = slices.Concat(p.ISR, joining)
		}
		return
	}
	m.change()
	find(m.Partitions, id).Replicas = m.moving[id].target
	delete(m.moving, id)
	m.renewISRs()
}

func (m *model) startMove(id partitionID, target []int32) *reassignment {
	m.change()
	p := find(m.Partitions, id)
	r := &reassignment{target: target, adding: without(target, p.Replicas), began: m.looks}
	p.Replicas = target
	if len(r.adding) > 0 {
		p.Replicas = slices.Concat(target, without(find(m.past[len(m.past)-1].Partitions, id).Replicas, target))
		m.moving[id] = r
		m.copying = max(m.copying, len(m.moving))
	}
	return r
}

// cancelMove leaves the replicas in the order of the move, as Kafka does.
func (m *model) cancelMove(id partitionID) {
	m.change()
	p := find(m.Partitions, id)
	p.Replicas, p.ISR = without(p.Replicas, m.moving[id].adding), without(p.ISR, m.moving[id].adding)
	delete(m.moving, id)
}

func (m *model) dropTopic(topic string) {
	m.change()
	m.Partitions = slices.DeleteFunc(m.Partitions, func(p planner.Partition) bool { return p.Topic == topic })
	maps.DeleteFunc(m.moving, func(id partitionID, _ *reassignment) bool { return id.Topic == topic })
	maps.DeleteFunc(m.configs, func(key configKey, _ string) bool { return key.Topic == topic })
	m.generations[topic]++
	m.place()
	if topic == JournalTopic {
		m.journal = nil
	}
}
