package metadata

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/model"
)

// everyChange gives each command at least once, and touches no topic of nodes 1 to 3.
func (r *costRun) everyChange() {
	r.changeCluster()
	r.changeAccess()
	r.changeTopics()
	r.changeMoves()
	r.changeReplicas()
	r.changeStore()
	r.changeNodes()
}

func newNode(id int) NewNode {
	return NewNode{ID: model.NodeID(id), Incarnation: incarnation(id), Endpoints: endpoints(id), Levels: Supported}
}

func inDefault(name string) model.TopicName {
	return model.TopicName{Namespace: model.DefaultNamespace, Topic: name}
}

func (r *costRun) epoch(id model.NodeID) model.NodeEpoch { return r.image.Nodes[id].Epoch }

func (r *costRun) start(id int) {
	n := newNode(id)
	r.do(&RegisterNode{ID: n.ID, Cluster: "c1", Incarnation: n.Incarnation, Endpoints: n.Endpoints, Levels: n.Levels})
	r.do(&UnfenceNode{ID: n.ID, Epoch: r.epoch(n.ID)})
}

func (r *costRun) create(name string, config map[string]string, replicas ...model.NodeID) model.Partition {
	cmd := &CreateTopic{Name: inDefault(name), Config: config, Assignment: [][]model.NodeID{replicas}}
	return r.do(cmd).(*TopicResult).Topic.Partitions[0].ID
}

func (r *costRun) setISR(id model.Partition, nodes ...model.NodeID) {
	p := r.image.Partition(id)
	change := ISRChange{Partition: id, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
	for _, node := range nodes {
		change.ISR = append(change.ISR, ISRMember{Node: node, Epoch: r.epoch(node)})
	}
	r.do(&AlterISR{Leader: p.Leader, Epoch: r.epoch(p.Leader), Changes: []ISRChange{change}})
}

func (r *costRun) changeCluster() {
	r.do(&RaiseLevel{To: LevelNewest})
	r.do(&SetVoters{Count: 5})
	r.do(&SetBalancing{Balancing: Balancing{Mode: BalancingOn}})
	r.do(&ThrottleMoves{Throttle: MoveThrottle{Mode: ThrottleFixed, BytesPerSecond: 1 << 24}})
	r.do(&AllocateProducers{Node: 4, Count: 10})
	// A default that topics inherit is a change of every topic, so this setting is not one.
	r.do(&ConfigureBrokers{Set: map[string]string{BrokerPartitions: "2"}})
	r.do(&ConfigureGroup{Group: "g", Set: map[string]string{KeyConsumerSession: "50000"}})
	r.do(&CreateNamespace{Name: "other"})
	r.do(&DeleteNamespace{Name: "other"})
	r.do(&KeepReceipt{Claim: Claim{Receipt: Receipt{Key: "key", Attempt: "first"}}})
	r.ask(&AwaitAllNodes{})
	r.ask(&Propagate{})
}

func (r *costRun) changeAccess() {
	later := costTime.Add(time.Hour)
	r.do(&ChangeUser{Name: "admin", Set: password(r.t), Grant: []string{access.AdminRole}})
	r.do(&ChangeUser{Name: "app", Set: password(r.t)})
	r.do(&SwitchAccess{Enabled: true, By: "User:admin"})
	r.do(&ChangeRules{Add: []access.Rule{{
		Principal: access.User("app"), Host: access.AnyHost, Resource: access.Resource{Type: access.Topic, Name: "t"},
		Pattern: access.Literal, Action: access.Read, Effect: access.Allow,
	}}})
	token, _, err := access.NewToken("0a", "secret", []byte("12345678"))
	if err != nil {
		r.t.Fatal(err)
	}
	token.User = "app"
	token.ExpiresAt = later
	r.do(&CreateToken{Token: token})
	r.do(&RevokeToken{ID: token.ID})
	r.do(&ChangeQuotas{Changes: []access.QuotaChange{{
		Entity: access.Entity{User: access.Named("app")}, Set: map[string]float64{access.ConsumerByteRate: 1 << 20},
	}}})
	r.do(&RemoveUser{Name: "app"})
	r.do(&CreateJoinToken{Token: JoinToken{ID: "ab12", Hash: HashJoinSecret("secret"), ExpiresAt: later, Uses: 1}})
	r.do(&RevokeJoinToken{ID: "ab12"})
	r.do(&ReportKey{ID: 4, Epoch: r.epoch(4), Key: []byte("key")})
	r.do(&SetSecurity{After: &Security{Mode: SecurityOptional, Authorities: [][]byte{[]byte("ca")}}})
}

func (r *costRun) changeTopics() {
	on := [][]model.NodeID{{4, 5, 6}}
	id := r.create("t", map[string]string{KeyCleanup: "compact"}, 4, 5, 6).Topic
	r.do(&AlterTopic{ID: id, Set: map[string]string{KeyMinISR: "1"}})
	r.do(&AddPartitions{ID: id, Partitions: 2, Assignment: on})
	r.do(&LowerDesiredReplicas{Name: inDefault("t"), Replicas: 2})
	r.do(&HoldCompaction{Topics: []model.TopicID{id}})
	r.ask(&BeginCompaction{Topic: id})
	r.do(&ReleaseCompaction{ID: r.image.CompactionHolds[0].ID})
	r.do(&DeleteTopic{ID: id})
	r.do(&ReplicaRetired{Node: 4, Epoch: r.epoch(4), Topics: []model.TopicID{id}})

	r.do(&ChangeTopics{Changes: []TopicChange{
		{Create: &CreateTopic{Name: inDefault("placed")}},
		{Create: &CreateTopic{Name: inDefault("standby"), Assignment: on, Follows: &Source{Topic: "t", Cluster: "h:1"}}},
	}})
	standby := r.image.TopicByKafkaName("standby").ID
	r.do(&IdentifySource{ID: standby, SourceID: id})
	r.do(&MarkSource{ID: standby, Ends: map[int32]model.Offset{0: 5}})
	r.do(&PromoteTopic{ID: standby})
}

func (r *costRun) changeMoves() {
	move := func(name string) []*Move {
		return []*Move{{Partition: r.create(name, nil, 4, 5), From: []model.NodeID{4, 5}, To: []model.NodeID{4, 6}}}
	}
	first, second := move("first"), move("second")
	start := &StartOperation{Kind: OpRebalance, Key: "k", Moves: first, PlacementRevision: r.image.PlacementRevision}
	operation := r.do(start).(*OperationResult).ID
	r.do(&ExtendOperation{Operation: operation, Moves: second})
	moved := first[0].Partition
	r.do(&AdvanceMove{Operation: operation, Partition: moved, To: MoveAdding})
	r.setISR(moved, 4, 5, 6)
	r.do(&AdvanceMove{Operation: operation, Partition: moved, To: MoveSwitched})
	r.do(&ReplicaRetired{Node: 5, Epoch: r.epoch(5), Partitions: []model.Partition{moved}})
	r.ask(&AdvanceMove{Operation: operation, Partition: moved, To: MoveDone})
	r.do(&CancelOperation{Operation: operation})
	dropped := &AdvanceMove{Operation: operation, Partition: second[0].Partition, To: MoveCancelled}
	r.do(&AdvanceMoves{Moves: []*AdvanceMove{dropped}})
	r.do(&FinishOperation{Operation: operation, State: OpCancelled})
	r.do(&Reassign{Changes: []Reassignment{{Partition: moved, To: []model.NodeID{4, 5}}}})
}

func (r *costRun) changeReplicas() {
	id := r.create("replicas", nil, 4, 5, 6)
	r.do(&RaiseLogStarts{Leader: 4, Starts: []LogStart{{Partition: id, Offset: 5}}})
	r.do(&ElectLeaders{Elections: []Election{{Partition: id, Leader: 5}}})
	r.do(&ReportCopies{Node: 6, Epoch: r.epoch(6), Copies: []CopyReport{{Partition: id, State: CopyBroken}}})
	alone := r.create("alone", nil, 6)
	r.do(&FenceNode{ID: 6, Epoch: r.epoch(6)})
	r.do(&BeginAgain{Partitions: []model.Partition{alone}})
	r.start(6)
}

func (r *costRun) changeStore() {
	tiered := map[string]string{KeyRemoteStorage: "true"}
	id := r.create("tiered", tiered, 6)
	writer := HeadWriter{Partition: id, Prefix: r.image.StorePrefix(id)}
	r.do(&AdvanceTierClock{ByMs: 10, StepMs: 10})
	r.do(&RaiseHead{HeadWriter: writer})
	r.do(&CommitHead{HeadWriter: writer, Head: Head{Generation: 1, End: 5}})
	r.do(&FenceNode{ID: 6, Epoch: r.epoch(6)})
	r.do(&RecoverFromStore{Partition: id})
	r.start(6)
	r.do(&RestoreFromStore{
		Token: "token", Prefix: "topics/kept/", Heads: []Head{{End: 5}},
		Topic: TopicDescription{Name: inDefault("restored"), Config: tiered, RetentionMs: -1, RetentionBytes: -1},
	})
	r.do(&PurgeFromStore{Prefix: "topics/old/"})
	r.do(&EndPurge{Prefix: "topics/old/"})
}

func (r *costRun) changeNodes() {
	r.do(&AddNode{Node: newNode(7)})
	r.start(7)
	r.do(&ReachStore{Node: 7, Location: "file:///store", Token: "token"})
	r.do(&ReportLevels{ID: 7, Epoch: r.epoch(7), Levels: Levels{Lowest: Level2, Highest: LevelNewest}})
	r.do(&SetUnreachable{ID: 7, Epoch: r.epoch(7), IsUnreachable: true})
	r.do(&SetLease{ID: 7, Lease: time.Minute})
	r.do(&ReplaceNode{Old: 6, New: 7})
	r.do(&Serve{Nodes: []model.NodeID{7}})
	r.do(&PursueGoal{ID: 7, From: GoalServe})
	r.do(&SetNodeState{ID: 6, State: NodeCordoned})
	r.do(&Decommission{Nodes: []model.NodeID{7}})
	r.do(&RemoveNode{ID: 7})
}
