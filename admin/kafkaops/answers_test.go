package kafkaops

import (
	"context"
	"crypto/sha256"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// requestsMax kills a process that would never end.
const requestsMax = 50_000

var (
	errKilled = refuse(adminv1.Refusal_INTERNAL, "KILLED", "the process is dead", "")
	errLost   = errors.New("the connection broke")
)

var writing = []kmsg.Key{
	kmsg.Produce, kmsg.IncrementalAlterConfigs, kmsg.AlterPartitionAssignments, kmsg.ElectLeaders,
	kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.UnregisterBroker,
}

// process is one process's transport to the model.
type process struct {
	*model
	// requests counts what it has sent. At request number at, before calls back; an error fails the request. After
	// does so once the request has taken effect. next is the kind of that request.
	requests, at  int
	next          kmsg.Key
	before, after func() error
	isDead        bool
	// writes are the numbers of its requests that change something.
	writes []int
	// hasWritten says that it has begun to write the journal.
	hasWritten bool
}

func (m *model) connect() (*Cluster, *process) {
	p := &process{model: m}
	return &Cluster{kafka: &wire{p}}, p
}

func (p *process) request(ctx context.Context, key kmsg.Key, do func() error) error {
	time.Sleep(time.Millisecond)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.requests == requestsMax {
		p.t.Errorf("it does not end: %v, %s", p.Cluster, p.journal[max(0, len(p.journal)-1):])
		p.isDead = true
	}
	if p.isDead {
		return errKilled
	}
	p.advance()
	p.requests, p.next = p.requests+1, key
	if slices.Contains(writing, key) {
		p.writes = append(p.writes, p.requests)
	}
	if p.requests == p.at && p.before != nil {
		if err := p.before(); err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	err := p.checked(key, do)
	if p.requests == p.at && p.after != nil {
		return p.after()
	}
	return err
}

// checked fails the test if a request leaves a replica to be copied without a throttle.
func (p *process) checked(key kmsg.Key, do func() error) error {
	if key != kmsg.AlterPartitionAssignments && key != kmsg.IncrementalAlterConfigs {
		return do()
	}
	before := p.unthrottled()
	err := do()
	if fresh := without(p.unthrottled(), before); len(fresh) > 0 && time.Since(p.tampered) > raceWindow {
		p.t.Errorf("after %s, %v are copied without a throttle: %v", key.Name(), fresh, p.configs)
	}
	return err
}

// anyBroker stands for the broker that a client picks.
const anyBroker = -1

type brokerOf struct {
	*process
	id int32
}

func (p *process) broker(id int32) kmsg.Requestor { return brokerOf{p, id} }
func (p *process) forgetJournal()                 {}
func (p *process) close()                         {}

func (p *process) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	return brokerOf{p, anyBroker}.Request(ctx, request)
}

func (b brokerOf) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	response := request.ResponseKind()
	err := b.request(ctx, kmsg.Key(request.Key()), func() error {
		_, isLogDirs := request.(*kmsg.DescribeLogDirsRequest)
		if b.id != anyBroker && b.view().isDown(b.id) || isLogDirs && slices.Contains(b.silent, b.id) {
			return errLost
		}
		b.answer(request, response)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return response, nil
}

func (b brokerOf) answer(request kmsg.Request, response kmsg.Response) {
	switch request := request.(type) {
	case *kmsg.DescribeClusterRequest:
		b.describeCluster(response.(*kmsg.DescribeClusterResponse))
	case *kmsg.MetadataRequest:
		b.metadata(request, response.(*kmsg.MetadataResponse))
	case *kmsg.ListPartitionReassignmentsRequest:
		b.listMoves(response.(*kmsg.ListPartitionReassignmentsResponse))
	case *kmsg.DescribeLogDirsRequest:
		b.describeLogDirs(request, response.(*kmsg.DescribeLogDirsResponse))
	case *kmsg.AlterReplicaLogDirsRequest:
		b.alterLogDirs(request, response.(*kmsg.AlterReplicaLogDirsResponse))
	case *kmsg.DescribeConfigsRequest:
		b.describeConfigs(request, response.(*kmsg.DescribeConfigsResponse))
	case *kmsg.IncrementalAlterConfigsRequest:
		response.(*kmsg.IncrementalAlterConfigsResponse).Resources = []kmsg.IncrementalAlterConfigsResponseResource{
			{ErrorCode: codeOf(b.alterConfigs(request.Resources[0]))},
		}
	case *kmsg.AlterPartitionAssignmentsRequest:
		b.alterAssignments(request, response.(*kmsg.AlterPartitionAssignmentsResponse))
	case *kmsg.ElectLeadersRequest:
		b.electLeaders(request)
	case *kmsg.UnregisterBrokerRequest:
		response.(*kmsg.UnregisterBrokerResponse).ErrorCode = codeOf(b.unregister(request.BrokerID))
	case *kmsg.CreateTopicsRequest:
		response.(*kmsg.CreateTopicsResponse).Topics = []kmsg.CreateTopicsResponseTopic{
			{ErrorCode: codeOf(b.createTopic(request.Topics[0]))},
		}
	case *kmsg.DeleteTopicsRequest:
		response.(*kmsg.DeleteTopicsResponse).Topics = []kmsg.DeleteTopicsResponseTopic{
			{ErrorCode: codeOf(b.deleteTopic(request.TopicNames[0]))},
		}
	case *kmsg.DescribeQuorumRequest:
		voter := b.Brokers[0].ID
		response.(*kmsg.DescribeQuorumResponse).Topics = []kmsg.DescribeQuorumResponseTopic{{
			Partitions: []kmsg.DescribeQuorumResponseTopicPartition{{
				LeaderID: voter, CurrentVoters: []kmsg.DescribeQuorumResponseTopicPartitionReplicaState{{ReplicaID: voter}},
			}},
		}}
	case *kmsg.ListOffsetsRequest: // Nobody has produced.
		listed := response.(*kmsg.ListOffsetsResponse)
		for _, t := range request.Topics {
			listed.Topics = append(listed.Topics, kmsg.ListOffsetsResponseTopic{
				Topic: t.Topic,
				Partitions: xslices.Map(t.Partitions,
					func(p kmsg.ListOffsetsRequestTopicPartition) kmsg.ListOffsetsResponseTopicPartition {
						answer := kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition}
						if p.Timestamp >= 0 {
							answer.Offset = -1
						}
						return answer
					}),
			})
		}
	default:
		b.t.Errorf("the model does not serve %T", request)
	}
}

func codeOf(err *kerr.Error) int16 {
	if err == nil {
		return 0
	}
	return err.Code
}

func (m *model) describeCluster(response *kmsg.DescribeClusterResponse) {
	m.looks++
	response.Version, response.ClusterID, response.ClusterAuthorizedOperations = 1, "model", math.MaxInt32
	if m.version >= 40 {
		response.Version = 2
	}
	if m.mayNotAlter {
		response.ClusterAuthorizedOperations &^= 1 << kmsg.ACLOperationAlter
	}
	for _, b := range m.lagging().Brokers {
		listed := kmsg.DescribeClusterResponseBroker{NodeID: b.ID, IsFenced: b.Down}
		if b.Rack != "" {
			listed.Rack = &b.Rack
		}
		if !b.Down || m.version >= 40 {
			response.Brokers = append(response.Brokers, listed)
		}
	}
}

func (m *model) metadata(request *kmsg.MetadataRequest, response *kmsg.MetadataResponse) {
	seen := m.lagging()
	for _, b := range xslices.Filter(seen.Brokers, func(b planner.Broker) bool { return !b.Down }) {
		response.Brokers = append(response.Brokers, kmsg.MetadataResponseBroker{NodeID: b.ID})
	}
	unknown := xslices.Map(request.Topics, func(t kmsg.MetadataRequestTopic) string { return *t.Topic })
	for _, partitions := range (&View{Cluster: seen.Cluster}).byTopic() {
		name := partitions[0].Topic
		if request.Topics != nil && !slices.Contains(unknown, name) {
			continue
		}
		unknown = without(unknown, []string{name})
		id := sha256.Sum256(append([]byte(name), seen.generations[name]))
		topic := kmsg.MetadataResponseTopic{Topic: &name, TopicID: [16]byte(id[:]), AuthorizedOperations: math.MaxInt32}
		if m.unreadable[name] {
			topic.AuthorizedOperations &^= 1 << kmsg.ACLOperationRead
		}
		for _, p := range partitions {
			topic.Partitions = append(topic.Partitions,
				kmsg.MetadataResponseTopicPartition{Partition: p.Index, Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR})
		}
		response.Topics = append(response.Topics, topic)
	}
	for _, name := range unknown {
		response.Topics = append(response.Topics,
			kmsg.MetadataResponseTopic{Topic: &name, ErrorCode: kerr.UnknownTopicOrPartition.Code})
	}
}

func (m *model) listMoves(response *kmsg.ListPartitionReassignmentsResponse) {
	for id, r := range m.moving {
		replicas := find(m.Partitions, id).Replicas
		response.Topics = append(response.Topics, kmsg.ListPartitionReassignmentsResponseTopic{
			Topic: id.Topic,
			Partitions: []kmsg.ListPartitionReassignmentsResponseTopicPartition{{
				Partition: id.Index, Replicas: replicas, AddingReplicas: r.adding, RemovingReplicas: without(replicas, r.target),
			}},
		})
	}
}

func (b brokerOf) describeLogDirs(request *kmsg.DescribeLogDirsRequest, response *kmsg.DescribeLogDirsResponse) {
	response.Version = 4
	if b.version >= 43 {
		response.Version = 5
	}
	isAsked := func(id partitionID) bool {
		return request.Topics == nil || slices.ContainsFunc(request.Topics, func(t kmsg.DescribeLogDirsRequestTopic) bool {
			return t.Topic == id.Topic && slices.Contains(t.Partitions, id.Index)
		})
	}
	for _, d := range b.disks[b.id] {
		dir := kmsg.DescribeLogDirsResponseDir{Dir: d.path, ErrorCode: kerr.KafkaStorageError.Code, TotalBytes: -1, UsableBytes: -1}
		add := func(id partitionID, size int64) {
			dir.Topics = append(dir.Topics, kmsg.DescribeLogDirsResponseDirTopic{
				Topic: id.Topic, Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{{Partition: id.Index, Size: size}},
			})
		}
		if !d.isFailed {
			dir.ErrorCode, dir.TotalBytes, dir.UsableBytes = 0, d.total, max(0, d.total-b.used(d))
			dir.IsCordoned = b.lagging().configs[configKey{brokerResource(b.id), cordonedDirs}] == everything
			for id, log := range b.logs {
				if log.disk == d && isAsked(id.partitionID) {
					add(id.partitionID, log.size)
				}
			}
			for _, id := range xslices.Filter(b.hidden, isAsked) {
				if b.id == 1 {
					add(id, 1)
				}
			}
		}
		response.Dirs = append(response.Dirs, dir)
	}
}

func (b brokerOf) alterLogDirs(request *kmsg.AlterReplicaLogDirsRequest, response *kmsg.AlterReplicaLogDirsResponse) {
	for _, dir := range request.Dirs {
		for _, t := range dir.Topics {
			topic := kmsg.AlterReplicaLogDirsResponseTopic{Topic: t.Topic}
			for _, index := range t.Partitions {
				b.preferred[replicaID{partitionID{Topic: t.Topic, Index: index}, b.id}] = dir.Dir
				topic.Partitions = append(topic.Partitions,
					kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: index, ErrorCode: kerr.ReplicaNotAvailable.Code})
			}
			response.Topics = append(response.Topics, topic)
		}
	}
}

// resourceOf refuses a topic that the image lacks, and a broker other than this one.
func (b brokerOf) resourceOf(kind kmsg.ConfigResourceType, name string, in image) (resource, *kerr.Error) {
	switch {
	case kind == kmsg.ConfigResourceTypeTopic && find(in.Partitions, partitionID{Topic: name}) == nil:
		return resource{}, kerr.UnknownTopicOrPartition
	case kind == kmsg.ConfigResourceTypeTopic:
		return resource{Topic: name}, nil
	case name != number(b.id):
		return resource{}, kerr.InvalidRequest
	}
	return brokerResource(b.id), nil
}

func (b brokerOf) describeConfigs(request *kmsg.DescribeConfigsRequest, response *kmsg.DescribeConfigsResponse) {
	seen := b.lagging()
	for _, asked := range request.Resources {
		on, err := b.resourceOf(asked.ResourceType, asked.ResourceName, seen)
		described := kmsg.DescribeConfigsResponseResource{ResourceName: asked.ResourceName, ErrorCode: codeOf(err)}
		source := kmsg.ConfigSourceDynamicBrokerConfig
		if on.Topic != "" {
			source = kmsg.ConfigSourceDynamicTopicConfig
		}
		for _, name := range asked.ConfigNames {
			value, isSet := seen.configs[configKey{on, name}]
			if !isSet || err != nil {
				continue
			}
			config := kmsg.DescribeConfigsResponseResourceConfig{Name: name, Source: source}
			if name != cordonedDirs || b.version >= 43 { // A config that it does not know might be a secret.
				config.Value = &value
			}
			described.Configs = append(described.Configs, config)
		}
		response.Resources = append(response.Resources, described)
	}
}

func (b brokerOf) alterConfigs(request kmsg.IncrementalAlterConfigsRequestResource) *kerr.Error {
	on, err := b.resourceOf(request.ResourceType, request.ResourceName, b.image)
	if err != nil {
		return err
	}
	if slices.Contains(b.failing, on) {
		return kerr.UnknownServerError
	}
	if slices.Contains(b.guarded, on) {
		return kerr.PolicyViolation
	}
	for _, c := range request.Configs {
		isMixed := c.Value != nil && strings.Contains(*c.Value, everything) && *c.Value != everything
		if isMixed || c.Name == cordonedDirs && b.version >= 43 && b.metadataVersion < 43 {
			return kerr.InvalidConfig
		}
	}
	b.change()
	for _, c := range request.Configs {
		key := configKey{on, c.Name}
		delete(b.configs, key)
		if c.Value == nil {
			continue
		}
		b.configs[key] = strings.ReplaceAll(*c.Value, " ", "")
		if c.Name == followerRate {
			b.rates = append(b.rates, *c.Value)
		}
	}
	return nil
}

func (m *model) alterAssignments(
	request *kmsg.AlterPartitionAssignmentsRequest, response *kmsg.AlterPartitionAssignmentsResponse,
) {
	for _, t := range request.Topics {
		topic := kmsg.AlterPartitionAssignmentsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			id := partitionID{Topic: t.Topic, Index: p.Partition}
			err := m.assign(id, p.Replicas, request.AllowReplicationFactorChange)
			if request.AllowReplicationFactorChange && t.Topic != JournalTopic {
				m.t.Errorf("a request lets Kafka change the replication factor of %s", t.Topic)
			}
			topic.Partitions = append(topic.Partitions,
				kmsg.AlterPartitionAssignmentsResponseTopicPartition{Partition: p.Partition, ErrorCode: codeOf(err)})
		}
		response.Topics = append(response.Topics, topic)
	}
}

func (m *model) assign(id partitionID, target []int32, mayChangeFactor bool) *kerr.Error {
	p, r := find(m.Partitions, id), m.moving[id]
	isUnregistered := func(broker int32) bool {
		_, isKnown := m.view().Broker(broker)
		return !isKnown
	}
	switch {
	case p == nil:
		return kerr.UnknownTopicOrPartition
	case r != nil && r.isForeign && time.Since(m.tampered) > 2*time.Millisecond:
		m.t.Errorf("another tool's move of %s was changed to %v", id, target)
		r.isForeign = false // The call would otherwise repeat its request until requestsMax.
	case target == nil && r == nil:
		return kerr.NoReassignmentInProgress
	case target == nil && len(without(p.ISR, r.adding)) == 0:
		return kerr.InvalidReplicaAssignment // With unclean.leader.election.enable it would lose records instead.
	case target == nil:
		m.cancelMove(id)
	case slices.ContainsFunc(target, m.isCordoned), slices.ContainsFunc(target, isUnregistered):
		return kerr.InvalidReplicaAssignment
	case r == nil && len(target) != len(p.Replicas) && m.version >= 41 && !mayChangeFactor:
		return kerr.InvalidReplicationFactor
	case r == nil:
		m.startMove(id, target)
	}
	return nil
}

func (m *model) electLeaders(request *kmsg.ElectLeadersRequest) {
	m.change()
	m.elections++
	for _, t := range request.Topics {
		for _, index := range t.Partitions {
			p := find(m.Partitions, partitionID{Topic: t.Topic, Index: index})
			if p != nil && slices.Contains(p.ISR, p.Replicas[0]) && !m.isOffline(p.PartitionID, p.Replicas[0]) {
				p.Leader = p.Replicas[0]
			}
		}
	}
}

func (m *model) unregister(broker int32) *kerr.Error {
	if _, isKnown := m.view().Broker(broker); !isKnown {
		return kerr.BrokerIDNotRegistered
	}
	held := m.view().names(func(p planner.Partition) bool { return slices.Contains(p.Replicas, broker) })
	if len(held) > 0 || !m.view().isDown(broker) && time.Since(m.tampered) > raceWindow {
		m.t.Errorf("broker %d was unregistered while it ran or held %v", broker, held)
	}
	m.change()
	m.Brokers = slices.DeleteFunc(m.Brokers, func(b planner.Broker) bool { return b.ID == broker })
	return nil
}

func (m *model) createTopic(request kmsg.CreateTopicsRequestTopic) *kerr.Error {
	if find(m.Partitions, partitionID{Topic: request.Topic}) != nil {
		return kerr.TopicAlreadyExists
	}
	m.change()
	for _, p := range request.ReplicaAssignment {
		m.addPartition(partitionID{Topic: request.Topic, Index: p.Partition}, p.Replicas, 0)
	}
	for _, c := range request.Configs {
		m.configs[configKey{resource{Topic: request.Topic}, c.Name}] = *c.Value
	}
	return nil
}

func (m *model) deleteTopic(topic string) *kerr.Error {
	switch {
	case m.keepsTopics:
		return kerr.TopicDeletionDisabled
	case find(m.Partitions, partitionID{Topic: topic}) == nil:
		return kerr.UnknownTopicOrPartition
	}
	m.dropTopic(topic)
	return nil
}

func (p *process) fetchJournal(ctx context.Context, count int) (tail [][]byte, end int64, err error) {
	err = p.request(ctx, kmsg.Fetch, func() error {
		if journal := find(p.Partitions, partitionID{Topic: JournalTopic}); journal != nil && journal.Leader < 0 {
			return kerr.LeaderNotAvailable
		}
		tail, end = p.journal[max(0, len(p.journal)-count):], int64(len(p.journal))
		return nil
	})
	return tail, end, err
}

func (p *process) produceJournal(ctx context.Context, record []byte) (offset int64, err error) {
	err = p.request(ctx, kmsg.Produce, func() error {
		p.hasWritten = true
		journal := find(p.Partitions, partitionID{Topic: JournalTopic})
		needed, _ := strconv.Atoi(p.configs[configKey{resource{Topic: JournalTopic}, minISR}])
		switch {
		case journal == nil:
			return kerr.UnknownTopicOrPartition
		case journal.Leader < 0 || len(journal.ISR) < needed:
			return kerr.NotEnoughReplicas
		case len(record) > entryBytesMax:
			return kerr.MessageTooLarge
		}
		offset, p.journal = int64(len(p.journal)), append(p.journal, record)
		return nil
	})
	return offset, err
}
