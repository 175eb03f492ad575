package kafkaops

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	aclDescribe       = "Describe on Cluster"
	aclDescribeTopics = "Describe on Topic:*"
	// cordonVersion is the first version of DescribeLogDirs that tells of cordons.
	cordonVersion = 5
	// fencedVersion is the first version of DescribeCluster that lists the brokers that are down.
	fencedVersion = 2
)

// look shows the brokers, every reassignment, and the given topics. With nil it shows all topics, and fills in the
// fields of a view that only a plan and a removal need.
func (w *wire) look(ctx context.Context, topics []string) (*View, error) {
	v, err := w.readMetadata(ctx, topics)
	if err != nil {
		return nil, err
	}
	all := xslices.Map(v.Brokers, func(b planner.Broker) int32 { return b.ID })
	if topics != nil {
		return v, w.readLogDirs(ctx, v, all, roundTimeout, v.logsWanted())
	}
	if err := w.readLogDirs(ctx, v, all, requestTimeout, nil); err != nil {
		return nil, err
	}
	if err := w.readQuorum(ctx, v); err != nil {
		return nil, err
	}
	if err := w.readMinISR(ctx, v); err != nil {
		return nil, err
	}
	if v.hasJournal() {
		j := &journal{kafka: w}
		v.journalErr = j.load(ctx)
		v.unproven = j.last.State.Unproven
		v.keepEmpty(j.last.State.Emptied)
	}
	return v, ctx.Err()
}

// lookAtMoves is the look of one round: it shows the topics of the moves and more, and the disks of their brokers.
func (w *wire) lookAtMoves(ctx context.Context, moves []Move, more []string) (*View, error) {
	topics := append([]string{}, more...)
	var brokers []int32
	isMoved := map[partitionID]bool{}
	for _, m := range moves {
		topics, brokers = append(topics, m.Topic), slices.Concat(brokers, m.From, m.To)
		isMoved[m.PartitionID] = true
	}
	slices.Sort(topics)
	v, err := w.readMetadata(ctx, slices.Compact(topics))
	if err != nil {
		return nil, err
	}
	v.Partitions = slices.DeleteFunc(v.Partitions, func(p planner.Partition) bool { return !isMoved[p.PartitionID] })
	if err := w.readLogDirs(ctx, v, brokers, roundTimeout, v.logsWanted()); err != nil {
		return nil, err
	}
	// min.insync.replicas matters only where a cancellation would take a replica out of the ISR.
	for _, m := range moves {
		if p := find(v.Partitions, m.PartitionID); p != nil && v.isMoving(m) && len(without(p.ISR, m.From)) > 0 {
			return v, w.readMinISR(ctx, v)
		}
	}
	return v, nil
}

func newView() *View {
	return &View{
		Moving: map[partitionID][]int32{}, TopicIDs: map[string]string{}, Dirs: map[int32][]LogDir{},
		stored: map[int32]map[partitionID]int64{}, canCordon: map[int32]bool{}, silent: map[int32]error{},
		deniedTopics: map[string]bool{}, unreadable: map[string]bool{},
	}
}

func (w *wire) readMetadata(ctx context.Context, topics []string) (*View, error) {
	v := newView()
	if err := w.readBrokers(ctx, v, topics); err != nil {
		return nil, err
	}
	if err := w.readMoves(ctx, v); err != nil {
		return nil, err
	}
	return v, w.readTopics(ctx, v, topics)
}

// missing names the operations that a bit field of authorized operations lacks. One that was not filled in lacks none.
func missing(authorized int32, on string, operations ...kmsg.ACLOperation) (acls []string) {
	names := map[kmsg.ACLOperation]string{
		kmsg.ACLOperationRead: "Read", kmsg.ACLOperationWrite: "Write", kmsg.ACLOperationAlter: "Alter",
		kmsg.ACLOperationDescribe: "Describe", kmsg.ACLOperationDescribeConfigs: "DescribeConfigs",
		kmsg.ACLOperationAlterConfigs: "AlterConfigs",
	}
	for _, operation := range operations {
		if authorized != math.MinInt32 && authorized&(1<<operation) == 0 {
			acls = append(acls, names[operation]+" on "+on)
		}
	}
	return acls
}

// readBrokers also sees, for a look at all topics, whether the user may see all of them.
func (w *wire) readBrokers(ctx context.Context, v *View, topics []string) error {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers, request.IncludeClusterAuthorizedOperations = true, topics == nil
	response, err := ask(ctx, w, request)
	if err == nil {
		err = check(response.ErrorCode, response.ErrorMessage, "describe the cluster", aclDescribe)
	}
	if err != nil {
		return err
	}
	v.ClusterID, v.showsFenced = response.ClusterID, response.Version >= fencedVersion
	for _, b := range response.Brokers {
		broker := planner.Broker{ID: b.NodeID, Down: b.IsFenced}
		if b.Rack != nil {
			broker.Rack = *b.Rack
		}
		v.Brokers = append(v.Brokers, broker)
	}
	if topics != nil {
		return nil
	}
	allowed := response.ClusterAuthorizedOperations
	v.denied = missing(allowed, "Cluster",
		kmsg.ACLOperationAlter, kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs)
	toRead := missing(allowed, "Cluster", kmsg.ACLOperationDescribe)
	mayHide, err := w.mayHideTopics(ctx)
	if err != nil {
		return err
	}
	if mayHide {
		toRead = append(toRead, aclDescribeTopics)
	}
	if len(toRead) > 0 {
		return lacks(append(toRead, v.denied...)...)
	}
	return nil
}

// mayHideTopics reports whether the user lacks Describe on some names. Metadata leaves such topics out without a word.
// Of a name that nobody has used it says whether it is unknown or denied.
func (w *wire) mayHideTopics(ctx context.Context) (bool, error) {
	probe, err := w.metadata(ctx, w, []string{rand.Text()})
	return err == nil && slices.ContainsFunc(probe.Topics, isDenied), err
}

func isDenied(t kmsg.MetadataResponseTopic) bool {
	return t.ErrorCode == kerr.TopicAuthorizationFailed.Code
}

func (w *wire) readMoves(ctx context.Context, v *View) error {
	request := kmsg.NewPtrListPartitionReassignmentsRequest()
	request.TimeoutMillis = int32(requestTimeout.Milliseconds())
	response, err := ask(ctx, w, request)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			v.Moving[partitionID{Topic: t.Topic, Index: p.Partition}] = without(p.Replicas, p.RemovingReplicas)
		}
	}
	return check(response.ErrorCode, response.ErrorMessage, "list the reassignments", aclDescribe)
}

// metadata is of all topics for nil.
func (w *wire) metadata(ctx context.Context, to kmsg.Requestor, topics []string) (*kmsg.MetadataResponse, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation, request.IncludeTopicAuthorizedOperations = false, true
	if topics != nil {
		request.Topics = xslices.Map(topics, func(name string) kmsg.MetadataRequestTopic {
			return kmsg.MetadataRequestTopic{Topic: &name}
		})
	}
	return ask(ctx, to, request)
}

func (w *wire) readTopics(ctx context.Context, v *View, topics []string) error {
	response, err := w.metadata(ctx, w, topics)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		if t.ErrorCode == kerr.UnknownTopicOrPartition.Code || t.Topic == nil {
			continue
		}
		name := *t.Topic
		if err := check(t.ErrorCode, nil, "describe topic "+name, "Describe on Topic:"+name); err != nil {
			return err
		}
		v.TopicIDs[name] = topicIDText(t.TopicID)
		v.deniedTopics[name] = len(missing(t.AuthorizedOperations, name, kmsg.ACLOperationAlterConfigs)) > 0
		v.unreadable[name] = len(missing(t.AuthorizedOperations, name, kmsg.ACLOperationRead)) > 0
		for _, p := range t.Partitions {
			id := partitionID{Topic: name, Index: p.Partition}
			if len(p.Replicas) == 0 {
				return fmt.Errorf("describe %s: the metadata has no replicas: %v", id, kerr.ErrorForCode(p.ErrorCode))
			}
			v.Partitions = append(v.Partitions,
				planner.Partition{PartitionID: id, Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR})
			for _, replica := range p.Replicas { // Before Kafka 4.0 only this tells of a broker that is down.
				if _, isKnown := v.Broker(replica); !isKnown {
					v.Brokers = append(v.Brokers, planner.Broker{ID: replica, Down: true})
				}
			}
		}
	}
	v.sortBrokers()
	slices.SortFunc(v.Partitions, func(a, b planner.Partition) int { return comparePartitions(a.PartitionID, b.PartitionID) })
	return nil
}

func (w *wire) readQuorum(ctx context.Context, v *View) error {
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}
	const what = "describe the KRaft quorum"
	response, err := ask(ctx, w, request)
	if err == nil {
		err = check(response.ErrorCode, response.ErrorMessage, what, aclDescribe)
	}
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if err := check(p.ErrorCode, p.ErrorMessage, what, aclDescribe); err != nil {
				return err
			}
			v.Controller = p.LeaderID
			for _, voter := range p.CurrentVoters {
				v.Voters = append(v.Voters, voter.ReplicaID)
			}
		}
	}
	if len(v.Voters) == 0 {
		return errors.New(what + ": it names no voters")
	}
	return nil
}

func (w *wire) readMinISR(ctx context.Context, v *View) error {
	request := kmsg.NewPtrDescribeConfigsRequest()
	for _, partitions := range v.byTopic() {
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: partitions[0].Topic,
			ConfigNames: []string{minISR},
		})
	}
	if len(request.Resources) == 0 {
		return nil
	}
	response, err := ask(ctx, w, request)
	if err != nil {
		return err
	}
	byTopic := map[string]int{}
	var denied []string
	for _, r := range response.Resources {
		err := check(r.ErrorCode, r.ErrorMessage, "describe the configs of topic "+r.ResourceName, "")
		if client.IsReason(err, reasonDenied) {
			denied = append(denied, r.ResourceName)
		} else if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return err
		}
		if len(r.Configs) > 0 && r.Configs[0].Value != nil {
			byTopic[r.ResourceName], _ = strconv.Atoi(*r.Configs[0].Value) // Kafka has checked it.
		}
	}
	if len(denied) > 0 {
		return lacks(append([]string{"DescribeConfigs on Topic:" + some(denied)}, v.denied...)...)
	}
	for i, p := range v.Partitions {
		v.Partitions[i].MinISR = byTopic[p.Topic]
	}
	return nil
}

// topicIDText is an id as Kafka's tools print it.
func topicIDText(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }
