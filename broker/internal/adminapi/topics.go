package adminapi

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/names"
)

type topicsService struct{ *service }

// topicName reads a name that a caller gave.
func (s *service) topicName(text string) (model.TopicName, error) {
	name, err := s.backend.Image().ParseTopicName(text)
	if err != nil {
		return name, refusal.New(refusal.InvalidName, text, err.Error(), "give a name such as /default/orders")
	}
	return name, nil
}

func (s *service) topic(text string) (*metadata.Topic, error) {
	name, err := s.topicName(text)
	if err != nil {
		return nil, err
	}
	if t := s.backend.Image().Topic(name); t != nil {
		return t, nil
	}
	return nil, refusal.New(refusal.TopicNotFound, name, fmt.Sprintf("no topic has the name %s", name),
		"see `topics list` for the topics there are").Then(refusal.ListTopics)
}

// CreateTopic makes a topic.
func (s topicsService) CreateTopic(ctx context.Context, request *adminv1.CreateTopicRequest) (*adminv1.CreateTopicResponse, error) {
	name, err := s.topicName(request.GetName())
	if err != nil {
		return nil, err
	}
	if name == model.SchemasTopic { // With other settings it could lose schemas.
		return nil, refusal.New(refusal.InvalidName, name, "the schema registry creates "+name.Topic+" for itself",
			"choose another name; in a restore, name the other topics with --topic")
	}
	if n := request.GetPartitions(); n < 0 {
		return nil, refusal.New(refusal.InvalidPartition, name, fmt.Sprintf("partitions: got %d, expected 1 or more", n), "correct partitions")
	}
	if n := request.GetReplicationFactor(); n < 0 {
		return nil, refusal.New(refusal.InvalidReplicas, name, fmt.Sprintf("replication_factor: got %d, expected 1 or more", n), "correct replication_factor")
	}
	command := &metadata.CreateTopic{
		Name: name, Partitions: int(request.GetPartitions()), Replicas: int(request.GetReplicationFactor()),
		Config: request.GetConfig(), ValidateOnly: request.GetDryRun(),
	}
	if command.Dispatch, err = dispatch(request.GetDispatch()); err != nil {
		return nil, err
	}
	return proposeAnswering(ctx, s.service, command, func(d metadata.Decided) *adminv1.CreateTopicResponse {
		return &adminv1.CreateTopicResponse{Topic: decidedTopic(d), DryRun: command.ValidateOnly}
	})
}

// decidedTopic is a topic as a command that creates or alters it has left it.
func decidedTopic(d metadata.Decided) *adminv1.Topic {
	return topic(d.Result.(*metadata.TopicResult).Topic, seen{}, true)
}

func dispatch(d adminv1.Dispatch) (metadata.Dispatch, error) {
	if d == adminv1.Dispatch_DISPATCH_UNSPECIFIED {
		return "", nil
	}
	for ours, theirs := range dispatches {
		if theirs == d {
			return ours, nil
		}
	}
	return "", invalid("dispatch", d.String(), "RELIABLE or NON_RELIABLE")
}

// ListTopics lists topics by name.
func (s topicsService) ListTopics(_ context.Context, request *adminv1.ListTopicsRequest) (*adminv1.ListTopicsResponse, error) {
	im := s.backend.Image()
	broker, err := s.optionalMember("broker_id", request.GetBrokerId())
	if err != nil {
		return nil, err
	}
	if ns := request.GetNamespace(); ns != "" && im.Namespaces[ns] == nil {
		return nil, refusal.New(refusal.NamespaceNotFound, ns, fmt.Sprintf("no namespace has the name %q", ns), "see `namespaces list` for the namespaces there are")
	}
	out := &adminv1.ListTopicsResponse{}
	for _, t := range im.SortedTopics() {
		if ns := request.GetNamespace(); ns != "" && t.Name.Namespace != ns {
			continue
		}
		if broker != model.NoNode && !onBroker(t, broker) {
			continue
		}
		out.Topics = append(out.Topics, topic(t, seen{}, false))
	}
	return out, nil
}

func onBroker(t *metadata.Topic, broker model.NodeID) bool {
	return slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return model.HasNode(p.Replicas, broker) })
}

// DescribeTopic shows one topic with its partitions.
func (s topicsService) DescribeTopic(_ context.Context, request *adminv1.DescribeTopicRequest) (*adminv1.DescribeTopicResponse, error) {
	t, err := s.topic(request.GetName())
	if err != nil {
		return nil, err
	}
	out := topic(t, seen{s.backend.Observations().Progress, s.backend.World()}, true)
	for i, p := range t.Partitions {
		out.Partitions[i].OfflineReason = s.backend.Image().WhyOffline(p)
	}
	return &adminv1.DescribeTopicResponse{Topic: out}, nil
}

// DeleteTopic deletes a topic and its data.
func (s topicsService) DeleteTopic(ctx context.Context, request *adminv1.DeleteTopicRequest) (*adminv1.DeleteTopicResponse, error) {
	t, err := s.topic(request.GetName())
	if err != nil {
		return nil, err
	}
	// By id, so that a topic made anew under the name in between is not meant.
	command := &metadata.DeleteTopic{ID: t.ID, PlacementRevision: model.Revision(request.GetPlacementRevision())}
	out := &adminv1.DeleteTopicResponse{Name: t.Name.String(), TopicId: t.ID.String(), DryRun: request.GetDryRun()}
	return out, s.proposeUnless(withAnswer(ctx, out), request.GetDryRun(), command)
}

// AlterTopic changes settings of a topic.
func (s topicsService) AlterTopic(ctx context.Context, request *adminv1.AlterTopicRequest) (*adminv1.AlterTopicResponse, error) {
	t, err := s.topic(request.GetName())
	if err != nil {
		return nil, err
	}
	if meant := request.GetTopicId(); meant != "" && meant != t.ID.String() {
		return nil, refusal.New(refusal.TopicNotFound, t.Name,
			fmt.Sprintf("topic %s has the id %s, expected %q", t.Name, t.ID, meant),
			"see `topics list` for the topics there are").Then(refusal.ListTopics)
	}
	if err := judgeDeleted(t.Name, request); err != nil {
		return nil, err
	}
	command := &metadata.AlterTopic{
		ID: t.ID, Set: request.GetConfig(), Delete: request.GetDeleteConfig(), ValidateOnly: request.GetDryRun(),
	}
	return proposeAnswering(ctx, s.service, command, func(d metadata.Decided) *adminv1.AlterTopicResponse {
		return &adminv1.AlterTopicResponse{Topic: decidedTopic(d), DryRun: command.ValidateOnly}
	})
}

// judgeDeleted refuses to delete what is misspelt, or is set by the same request.
func judgeDeleted(topic model.TopicName, request *adminv1.AlterTopicRequest) error {
	for _, name := range request.GetDeleteConfig() {
		if _, known := metadata.LookupConfig(name); !known {
			show := refusal.Next{Do: refusal.ShowTopic, On: refusal.Subject{Topic: topic}}
			return refusal.New(refusal.InvalidConfig, name, fmt.Sprintf("setting %q is not known", name),
				"see `topics describe` for what is set").ThenDo(show)
		}
		if _, set := request.GetConfig()[name]; set {
			return refusal.New(refusal.InvalidConfig, name, fmt.Sprintf("setting %q is to be set and deleted", name), "ask for one of the two")
		}
	}
	return nil
}

// AddPartitions gives a topic more partitions.
func (s topicsService) AddPartitions(ctx context.Context, request *adminv1.AddPartitionsRequest) (*adminv1.AddPartitionsResponse, error) {
	t, err := s.topic(request.GetName())
	if err != nil {
		return nil, err
	}
	command := &metadata.AddPartitions{
		ID: t.ID, Partitions: int(request.GetPartitions()), ValidateOnly: request.GetDryRun(),
	}
	return proposeAnswering(ctx, s.service, command, func(d metadata.Decided) *adminv1.AddPartitionsResponse {
		return &adminv1.AddPartitionsResponse{Topic: decidedTopic(d), DryRun: command.ValidateOnly}
	})
}

// MoveTopic plans the move of a topic, and starts it unless on a dry run.
func (s topicsService) MoveTopic(ctx context.Context, request *adminv1.MoveTopicRequest) (*adminv1.MoveTopicResponse, error) {
	t, err := s.topic(request.GetName())
	if err != nil {
		return nil, err
	}
	to, err := s.optionalMember("to_broker_id", request.GetToBrokerId())
	if err != nil {
		return nil, err
	}
	wanted := operation.Request{
		Kind: metadata.OpMoveTopic, Topic: t.Name, To: to, Replicas: request.GetReplicas(), Actor: actor(ctx), DryRun: request.GetDryRun(),
		PlacementRevision: model.Revision(request.GetPlacementRevision()),
	}
	return startOperation(ctx, s.service, wanted, func(o startedOperation) *adminv1.MoveTopicResponse {
		return &adminv1.MoveTopicResponse{Plan: o.plan, Operation: o.operation, Attached: o.isAttached, DryRun: wanted.DryRun}
	})
}

// seen is what the nodes reported of their replicas; zero where it is not needed.
type seen struct {
	progress map[model.Partition]map[model.NodeID]operation.ReplicaProgress
	world    placement.World // without an Image, nothing is said of the remote store
}

func topic(t *metadata.Topic, reports seen, withPartitions bool) *adminv1.Topic {
	out := &adminv1.Topic{
		Name: t.Name.String(), KafkaName: t.Name.Kafka(), TopicId: t.ID.String(), Dispatch: dispatches[t.Dispatch],
		ReplicationFactor: int32(t.DesiredReplicas), PartitionCount: int32(len(t.Partitions)), MinInsyncReplicas: int32(t.MinISRInForce()),
		Config: t.ListedConfig(), CreatedAt: timestamp(t.CreatedAt), Follows: source(t.Follows),
	}
	if inherited := t.InheritedConfig(); len(inherited) > 0 {
		out.Inherited = &adminv1.InheritedConfig{Config: inherited}
	}
	if origin := t.RestoredFrom(); origin != "" {
		out.RestoredFrom = &origin
	}
	if t.CompactionStops > 0 {
		out.CompactionStops = new(t.CompactionStops)
	}
	var c counts
	c.add(t)
	out.OfflinePartitions, out.UnderReplicatedPartitions, out.UndersizedPartitions = c.offline, c.under, c.undersized
	var leaders []model.NodeID
	for _, p := range t.Partitions {
		if p.Leader != model.NoNode && !model.HasNode(leaders, p.Leader) {
			leaders = append(leaders, p.Leader)
		}
		if withPartitions {
			out.Partitions = append(out.Partitions, partition(t, p, reports))
		}
	}
	out.Leaders = ids(model.SortNodes(leaders))
	return out
}

// counts are of partitions that are not as they should be.
type counts struct {
	offline    int32 // no leader
	under      int32 // a replica is not in sync
	undersized int32 // fewer replicas than the topic wants
}

func (c *counts) add(t *metadata.Topic) {
	for _, p := range t.Partitions {
		if p.Leader == model.NoNode {
			c.offline++
		}
		behind := func(n model.NodeID) bool { return !slices.Contains(p.ISR, n) && !slices.Contains(p.Adding, n) }
		if slices.ContainsFunc(p.Replicas, behind) {
			c.under++
		}
		if len(p.Replicas) < t.DesiredReplicas {
			c.undersized++
		}
	}
}

func partition(t *metadata.Topic, p *metadata.Partition, reports seen) *adminv1.Partition {
	out := &adminv1.Partition{
		Index: p.ID.Index, Leader: int32(p.Leader), LeaderEpoch: int32(p.LeaderEpoch), Replicas: ids(p.Replicas), Isr: ids(p.ISR),
		Adding: ids(p.Adding), Removing: ids(p.Removing), OperationId: uint64(p.Operation), Retiring: ids(p.Retiring),
		MinInsyncReplicas: int32(t.MinISROf(p)),
	}
	if r, ok := reports.progress[p.ID][p.Leader]; ok {
		out.LogEndOffset = wrapperspb.Int64(int64(r.LogEnd))
	}
	if bytes, ok := reports.world.Bytes[p.ID]; ok {
		out.Bytes = wrapperspb.Int64(bytes)
	}
	if tail, ok := reports.world.Tails[p.ID]; ok { // Tiered replicas differ in size.
		out.Bytes = wrapperspb.Int64(tail.LocalBytes)
	}
	if im := reports.world.Image; im != nil && im.StorePrefix(p.ID) != "" {
		out.Stored = storedLog(reports.world, p.ID)
	}
	return out
}

type namespacesService struct{ *service }

// CreateNamespace makes a namespace.
func (s namespacesService) CreateNamespace(ctx context.Context, request *adminv1.CreateNamespaceRequest) (*adminv1.CreateNamespaceResponse, error) {
	if err := names.CheckNamespace(request.GetName()); err != nil {
		return nil, refusal.New(refusal.InvalidName, request.GetName(), err.Error(), "give a name such as payments")
	}
	out := &adminv1.CreateNamespaceResponse{Name: request.GetName(), DryRun: request.GetDryRun()}
	command := &metadata.CreateNamespace{Name: request.GetName()}
	return out, s.proposeUnless(withAnswer(ctx, out), request.GetDryRun(), command)
}

// DeleteNamespace deletes an empty namespace.
func (s namespacesService) DeleteNamespace(ctx context.Context, request *adminv1.DeleteNamespaceRequest) (*adminv1.DeleteNamespaceResponse, error) {
	command := &metadata.DeleteNamespace{Name: request.GetName(), PlacementRevision: model.Revision(request.GetPlacementRevision())}
	out := &adminv1.DeleteNamespaceResponse{Name: request.GetName(), DryRun: request.GetDryRun()}
	return out, s.proposeUnless(withAnswer(ctx, out), request.GetDryRun(), command)
}

// proposeUnless has a command decided, without writing on a dry run.
func (s *service) proposeUnless(ctx context.Context, dryRun bool, command metadata.Command) error {
	if dryRun {
		_, err := s.decide(command)
		return err
	}
	_, err := s.backend.Propose(ctx, command)
	return err
}

// ListNamespaces lists namespaces by name.
func (s namespacesService) ListNamespaces(context.Context, *adminv1.ListNamespacesRequest) (*adminv1.ListNamespacesResponse, error) {
	im := s.backend.Image()
	topics := make(map[string]int32)
	for _, t := range im.Topics.All() {
		topics[t.Name.Namespace]++
	}
	out := &adminv1.ListNamespacesResponse{}
	for _, name := range slices.Sorted(maps.Keys(im.Namespaces)) {
		out.Namespaces = append(out.Namespaces, &adminv1.Namespace{Name: name, CreatedAt: timestamp(im.Namespaces[name].CreatedAt), Topics: topics[name]})
	}
	return out, nil
}
