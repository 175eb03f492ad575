package node

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/registry"
)

// change is one request of a changing admin method, for TestEveryChangeHappensOnce.
type change struct {
	method string
	// variant names a further case of a method. Only the first is tried with the guards.
	variant string
	flags   map[string]string
	// prepare makes the request possible, and returns the arguments for its format.
	prepare func(*adminRig) []any
	// beforeFence is what a request with a placement revision needs first.
	beforeFence func(*adminRig)
	request     string
	answerHas   string
	// effects rises by one with each effect. Default effectsInLog, which fits an effect of one command.
	effects func(*adminRig) int
	// undo changes the cluster so that the request would have its effect again.
	undo func(*adminRig)
	// mayBeRefused says that the request needs every broker, or the controller that it began with. The loss of the
	// controller may then get it refused, which is true only if it has no effect.
	mayBeRefused bool
	// idleAfterLoss is in an answer which says that the loss has left nothing to do.
	idleAfterLoss string
	// timeout is that of the call. Default 30 s.
	timeout time.Duration

	keepsNoReceipt     bool
	isNotRepeated      bool
	hasNoEffectToCount bool
}

// prepared makes the request possible, and returns it.
func (c change) prepared(r *adminRig) string {
	if c.prepare != nil {
		if arguments := c.prepare(r); arguments != nil {
			return fmt.Sprintf(c.request, arguments...)
		}
	}
	return c.request
}

func (c change) countEffects(r *adminRig) int {
	if c.effects != nil {
		return c.effects(r)
	}
	return effectsInLog(r)
}

func (c change) name() string { return strings.TrimSpace(c.method + " " + c.variant) }

// doing is a prepare of calls, as methods and requests in turn.
func doing(calls ...string) func(*adminRig) []any {
	return func(r *adminRig) []any {
		for i := 0; i < len(calls); i += 2 {
			r.do(calls[i], "%s", calls[i+1])
		}
		return nil
	}
}

func undoing(calls ...string) func(*adminRig) { return func(r *adminRig) { doing(calls...)(r) } }

// fieldOf is a prepare that gives a field of the answer of a call.
func fieldOf(name, method, request string) func(*adminRig) []any {
	return func(r *adminRig) []any { return []any{field(r.do(method, "%s", request), name)} }
}

// then runs prepares one after the other, and gives the arguments of all.
func then(prepares ...func(*adminRig) []any) func(*adminRig) []any {
	return func(r *adminRig) (arguments []any) {
		for _, prepare := range prepares {
			arguments = append(arguments, prepare(r)...)
		}
		return arguments
	}
}

func oneIf(is bool) int {
	if is {
		return 1
	}
	return 0
}

const (
	fourthHost   = "10.0.0.4"
	addFourth    = `{"node_addr":"` + fourthHost + adminPort + `"}`
	anna         = `{"name":"anna","roles":["admin"]}`
	readRule     = `[{"principal":"User:ben","action":"read","resource":"topic:orders"}]`
	followOrders = `{"name":"copy","source":{"topic":"orders"}}`
	fixedRate    = `{"mode":"FIXED","bytes_per_second":1048576}`
)

func waitingNode(r *adminRig) []any {
	r.startNode(fourthHost, "", map[string]string{"join": "true"})
	return nil
}

var (
	candidate  = then(waitingNode, doing("AddNode", withField(addFourth, "dry_run", true)))
	learner    = then(waitingNode, doing("AddNode", addFourth), awaitFourth)
	activeNode = then(learner, doing("Activate", `{"broker_id":4}`))
)

// awaitFourth waits until node 4 passes the gates of a join.
func awaitFourth(r *adminRig) []any {
	r.awaitReady(r.nodes[3])
	r.do("PromoteNode", `{"node_id":4,"dry_run":true}`)
	return nil
}

func follower(r *adminRig) []any {
	id, _ := r.others(r.controller())[0].control.Self()
	return []any{id}
}

func controllerID(r *adminRig) []any {
	id, _ := r.controller().control.Self()
	return []any{id}
}

func voterCount(r *adminRig) int { return strings.Count(r.do("ListMembers", `{}`), `"VOTER"`) }

// isGone counts a removal from its point of no return.
func isGone(r *adminRig) int {
	n := r.controller().Image().Nodes[4]
	return oneIf(n == nil || n.State == metadata.NodeLeaving)
}

// loggedIn switches authorization on, and has the caller be an admin with a token, whose id it gives.
func loggedIn(r *adminRig) []any {
	r.do("CreateUser", anna)
	r.do("CreateUser", `{"name":"root","roles":["admin"]}`)
	made := r.do("CreateToken", `{"user":"anna"}`)
	r.token = field(made, "token")
	return []any{field(made, "id")}
}

func withAccessOn(r *adminRig) []any {
	return then(loggedIn, doing("SwitchAccess", `{"enabled":true}`))(r)
}

func noArguments(prepare func(*adminRig) []any) func(*adminRig) []any {
	return func(r *adminRig) []any {
		prepare(r)
		return nil
	}
}

// records writes some to each partition of "orders".
func records(r *adminRig) []any {
	for range 4 {
		r.writeWithin(time.Minute, "before the call")
		time.Sleep(time.Millisecond) // virtual: the next producer id comes from the clock
	}
	return nil
}

// askKafka repeats a request at each node in turn until the answer has no error code.
func askKafka[Response kmsg.Response](r *adminRig, request kmsg.Request, code func(Response) int16) (answer Response) {
	turn := 0
	eventually(r.t, fmt.Sprintf("%T is answered", request), func() bool {
		turn++
		conn, err := r.client.Dial(r.t.Context(), "tcp", r.nodes[turn%3].host+kafkaPort)
		if err != nil {
			return false
		}
		defer func() { _ = conn.Close() }()
		response, err := exchange(conn, request)
		answer, _ = response.(Response)
		return err == nil && code(answer) == 0
	})
	return answer
}

func findCoordinator(r *adminRig, key string, keyType int8) {
	askKafka(r, &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: key, CoordinatorType: keyType},
		func(a *kmsg.FindCoordinatorResponse) int16 { return a.ErrorCode })
}

// groupAtZero has the group "billing" commit offset 0 of partition 0.
func groupAtZero(r *adminRig) []any {
	findCoordinator(r, "billing", 0)
	partitions := []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}
	askKafka(r, &kmsg.OffsetCommitRequest{
		Version: 6, Group: "billing", Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "orders", Partitions: partitions}},
	}, func(a *kmsg.OffsetCommitResponse) int16 { return a.Topics[0].Partitions[0].ErrorCode })
	return nil
}

func openTransaction(r *adminRig) []any {
	findCoordinator(r, "payer", 1)
	producer := askKafka(r, &kmsg.InitProducerIDRequest{
		Version: 1, TransactionalID: new("payer"), TransactionTimeoutMillis: 600_000,
	}, func(a *kmsg.InitProducerIDResponse) int16 { return a.ErrorCode })
	askKafka(r, &kmsg.AddPartitionsToTxnRequest{
		Version: 1, TransactionalID: "payer", ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "orders", Partitions: []int32{0}}},
	}, func(a *kmsg.AddPartitionsToTxnResponse) int16 { return a.Topics[0].Partitions[0].ErrorCode })
	return nil
}

// number reads a field of the answer of a call, which is absent while it is 0.
func (r *adminRig) number(name, method, request string) int {
	n, _ := strconv.Atoi(field(r.do(method, "%s", request), name))
	return n
}

// deletedOfFour is 1 once the log of partition 0 starts after its first four records, and more if it starts later.
func deletedOfFour(r *adminRig) int {
	const dryRun = `{"name":"orders","partitions":[0],"offset":0,"dry_run":true}`
	start := ""
	eventually(r.t, "the leader answers", func() bool {
		start = field(r.do("DeleteRecords", dryRun), "log_start_before")
		return start != ""
	})
	offset, _ := strconv.Atoi(start)
	return (offset + 3) / 4
}

// lostReplica leaves the topic "single" with its only replica on a node that is dead.
func lostReplica(r *adminRig) []any {
	activeNode(r)
	r.must(&metadata.CreateTopic{
		Name:       model.TopicName{Namespace: model.DefaultNamespace, Topic: "single"},
		Assignment: [][]model.NodeID{{4}},
	})
	loseSingle(r)
	return nil
}

func single(r *adminRig) *metadata.Partition {
	return r.controller().Image().TopicByKafkaName("single").Partitions[0]
}

// loseSingle kills the node with the only replica of "single".
func loseSingle(r *adminRig) {
	r.nodeOf(single(r).Replicas[0]).kill()
	eventually(r.t, "the partition has no leader", func() bool { return single(r).Leader == model.NoNode })
}

func (r *adminRig) nodeOf(id model.NodeID) *virtualNode {
	address := r.controller().Image().Nodes[id].Endpoints.Raft
	return r.nodes[slices.IndexFunc(r.nodes, func(n *virtualNode) bool { return n.host+raftPort == address })]
}

// lossesOfSingle counts the recoveries with a loss.
func lossesOfSingle(r *adminRig) int {
	epochs := map[model.LeaderEpoch]bool{}
	r.countBatches(func(records []metadata.Record) bool {
		for _, record := range records {
			if changed, ok := record.(*metadata.PartitionChanged); ok && changed.Partition.LossEpoch > 0 {
				epochs[changed.Partition.LossEpoch] = true
			}
		}
		return false
	})
	return len(epochs)
}

// ordersOnFourth leaves "orders" with one replica, on node 4.
func ordersOnFourth(r *adminRig) []any {
	activeNode(r)
	r.do("DeleteTopic", `{"name":"orders"}`)
	r.must(&metadata.CreateTopic{
		Name:       model.TopicName{Namespace: model.DefaultNamespace, Topic: "orders"},
		Assignment: [][]model.NodeID{{4}, {4}, {4}},
	})
	return records(r)
}

// reuseOffsets loses the replicas of ordersOnFourth, and writes other records at the same offsets.
func reuseOffsets(r *adminRig) {
	r.nodes[3].kill()
	eventually(r.t, "node 4 is fenced", func() bool { return !r.controller().Image().Unfenced(4) })
	r.do("RecoverTopic", `{"name":"orders","partitions":[0,1,2],"accept_data_loss":true}`)
	records(r)
}

// isServing is 1 while node 4 is active, or on its way there.
func isServing(r *adminRig) int {
	n := r.controller().Image().Nodes[4]
	if n == nil {
		return 0
	}
	return oneIf(n.State == metadata.NodeActive || n.Goal == metadata.GoalServe || n.Goal == metadata.GoalStay)
}

// anotherAtTheAddress removes node 4, and starts a node with an empty disk in its place.
func anotherAtTheAddress(r *adminRig) {
	r.do("RemoveNode", `{"node_id":4}`)
	r.nodes[3].kill()
	r.nodes = r.nodes[:3]
	candidate(r)
}

func nodesAdded(r *adminRig) int { return int(r.controller().Image().NextNode) }

func raftTerm(r *adminRig) int { return r.number("term", "GetStatus", `{}`) }

// orphanedStore replaces the cluster with a new one. It gives the store of the old one, which describes a topic.
func orphanedStore(r *adminRig) []any {
	store := r.t.TempDir()
	r.form(map[string]string{"remote-store": store})
	r.do("CreateTopic", `{"name":"old","partitions":1,"config":{"remote.storage.enable":"true"}}`)
	// The heartbeat decides how long a takeover waits, so the old cluster must not end before its first one.
	eventually(r.t, "the store describes the topic, and has a heartbeat", func() bool {
		described, _ := filepath.Glob(filepath.Join(store, "catalog", "*", "*"))
		heartbeats, _ := filepath.Glob(filepath.Join(store, "heartbeat", "[0-9]*"))
		return len(described) > 0 && len(heartbeats) > 0
	})
	r.form(nil)
	return []any{store}
}

// storedTopic takes such a store over, and gives the id of its topic.
func storedTopic(r *adminRig) []any {
	r.do("TakeOverStore", `{"location":%q}`, orphanedStore(r)...)
	// A restore needs the schema registry, whose start reads every topic once in a cluster's life.
	if _, err := r.controller().schemas.Change(r.t.Context(), registry.Reserve(2)); err != nil {
		r.t.Fatal(err)
	}
	return fieldOf("id", "ListStoredTopics", `{}`)(r)
}

// runningOperation gives the id of an operation that does not end: node 4, to which it moves replicas, has a disk
// that hardly writes.
func runningOperation(r *adminRig) []any {
	activeNode(r)
	records(r)
	r.nodes[3].narrowDisk.bytesPerSecond.Store(1)
	r.t.Cleanup(func() { r.nodes[3].narrowDisk.bytesPerSecond.Store(0) })
	return fieldOf("operation_id", "SetReplication", `{"name":"orders","replication_factor":4}`)(r)
}

var changes = []change{
	{
		method: "CreateTopic", request: `{"name":"new","partitions":2}`, answerHas: `"partition_count":2`,
		undo: undoing("DeleteTopic", `{"name":"new"}`),
	},
	{
		method: "DeleteTopic", request: `{"name":"orders"}`, answerHas: `"topic_id"`,
		undo: undoing("CreateTopic", `{"name":"orders"}`),
	},
	{
		method: "AlterTopic", request: `{"name":"orders","config":{"retention.ms":"1234567"}}`, answerHas: "1234567",
		undo: undoing("AlterTopic", `{"name":"orders","config":{"retention.ms":"7654321"}}`),
	},
	{method: "AddPartitions", request: `{"name":"orders","partitions":5}`, answerHas: `"partition_count":5`},
	{
		method: "MoveTopic", prepare: activeNode, request: `{"name":"orders","to_broker_id":4,"replicas":true}`,
		answerHas: `"operation_id"`, mayBeRefused: true,
	},
	{
		method: "SetReplication", request: `{"name":"orders","replication_factor":2}`, answerHas: `"operation_id"`,
		mayBeRefused: true,
	},
	{
		method: "DeleteRecords", prepare: records, request: `{"name":"orders","everything":true}`,
		answerHas: `{"log_start_before":"0","log_start_after":"4"}`, effects: deletedOfFour,
		undo: func(r *adminRig) { records(r) },
	},
	{
		method: "DeleteRecords", variant: "before a recovery", prepare: ordersOnFourth,
		request: `{"name":"orders","everything":true}`, effects: deletedOfFour, undo: reuseOffsets,
	},
	{
		method: "RecoverTopic", prepare: lostReplica, request: `{"name":"single","partitions":[0],"accept_data_loss":true}`,
		answerHas: `"empty":true`,
		effects:   lossesOfSingle, undo: loseSingle,
	},
	{
		method: "FollowTopic", request: followOrders, answerHas: `"follows"`,
		undo: undoing("DeleteTopic", `{"name":"copy"}`),
	},
	{
		method: "PromoteTopic", prepare: doing("FollowTopic", followOrders),
		request: `{"name":"copy","accept_data_loss":true}`, answerHas: `"topic":"orders"`,
	},
	{
		method: "PromoteTopic", variant: "forced", request: `{"name":"copy","force":true}`, answerHas: `"topic":"orders"`,
		prepare:      doing("FollowTopic", followOrders, "PromoteTopic", `{"name":"copy","force":true,"dry_run":true}`),
		mayBeRefused: true,
	},
	{
		method: "HoldCompaction", prepare: fieldOf("topic_id", "DescribeTopic", `{"name":"orders"}`),
		request: `{"topic_ids":[%q]}`, answerHas: `"hold_id"`, keepsNoReceipt: true, hasNoEffectToCount: true,
	},
	{
		method: "ReleaseCompaction", request: `{"hold_id":%q}`, keepsNoReceipt: true,
		prepare: func(r *adminRig) []any {
			id := r.controller().Image().TopicByKafkaName("orders").ID
			return []any{field(r.do("HoldCompaction", `{"topic_ids":["%s"]}`, id), "hold_id")}
		},
		effects: func(r *adminRig) int { return -len(r.controller().Image().CompactionHolds) },
	},
	{
		method: "CreateNamespace", request: `{"name":"shop"}`, answerHas: "shop",
		undo: undoing("DeleteNamespace", `{"name":"shop"}`),
	},
	{
		method: "DeleteNamespace", prepare: doing("CreateNamespace", `{"name":"shop"}`), request: `{"name":"shop"}`,
		undo: undoing("CreateNamespace", `{"name":"shop"}`),
	},

	{
		method: "ResetOffsets", prepare: then(records, groupAtZero), request: `{"group_id":"billing","shift_by":1}`,
		answerHas: `"to":"1"`,
		effects:   func(r *adminRig) int { return r.number("committed", "DescribeGroup", `{"group_id":"billing"}`) },
		undo:      func(r *adminRig) { groupAtZero(r) },
	},
	{
		method: "AlterGroup", request: `{"group_id":"billing","config":{"share.auto.offset.reset":"earliest"}}`,
		answerHas: "earliest",
		undo:      undoing("AlterGroup", `{"group_id":"billing","delete_config":["share.auto.offset.reset"]}`),
	},
	{
		method: "DeleteGroup", prepare: groupAtZero, request: `{"group_id":"billing"}`,
		effects: func(r *adminRig) int { return -strings.Count(r.do("ListGroups", `{}`), "billing") },
		undo:    func(r *adminRig) { groupAtZero(r) },
	},
	{
		method: "AbortTransaction", prepare: openTransaction, request: `{"transactional_id":"payer"}`, answerHas: "Ongoing",
		effects: func(r *adminRig) int {
			return r.number("producer_epoch", "DescribeTransaction", `{"transactional_id":"payer"}`)
		},
		undo: func(r *adminRig) { openTransaction(r) },
	},
	{method: "HoldCommits", request: `{}`, answerHas: `"hold_id"`, keepsNoReceipt: true, hasNoEffectToCount: true},
	{
		method: "ReleaseCommits", prepare: fieldOf("hold_id", "HoldCommits", `{}`), request: `{"hold_id":%q}`,
		keepsNoReceipt: true, hasNoEffectToCount: true,
	},

	{
		method: "AddNode", prepare: candidate,
		request: withField(addFourth, "serve", true), answerHas: `"node_id":4`,
		effects: nodesAdded,
	},
	{
		method: "AddNode", variant: "as a learner", prepare: candidate, request: addFourth, answerHas: `"node_id":4`,
		effects: nodesAdded, undo: anotherAtTheAddress,
	},
	{
		method: "AddNode", variant: "into service", prepare: candidate, request: withField(addFourth, "serve", true),
		effects: isServing,
		undo: func(r *adminRig) {
			eventually(r.t, "node 4 has its share", func() bool { return r.controller().Image().Nodes[4].Goal == "" })
			r.do("Cordon", `{"broker_id":4}`)
		},
	},
	{
		method: "PromoteNode", prepare: learner, request: `{"node_id":4}`, effects: voterCount,
		undo: undoing("DemoteNode", `{"node_id":4}`), mayBeRefused: true,
	},
	{
		method: "DemoteNode", prepare: then(learner, doing("PromoteNode", `{"node_id":4}`)), request: `{"node_id":4}`,
		effects: func(r *adminRig) int { return -voterCount(r) },
		undo:    undoing("PromoteNode", `{"node_id":4}`), mayBeRefused: true,
	},
	{
		method: "RemoveNode", prepare: learner, request: `{"node_id":4}`, answerHas: `"removed":true`, effects: isGone,
		mayBeRefused: true,
	},
	{
		method: "TransferLeadership", request: `{}`, answerHas: `"controller_id"`, hasNoEffectToCount: true,
		effects: raftTerm,
	},
	{
		method: "TransferLeadership", variant: "to", prepare: doing("TransferLeadership", `{"to_node_id":1}`),
		request: `{"to_node_id":2}`, answerHas: `"controller_id":2`, hasNoEffectToCount: true,
		effects: func(r *adminRig) int { return oneIf(r.controller() == r.nodeOf(2)) },
		undo:    undoing("TransferLeadership", `{"to_node_id":1}`),
	},
	{
		method: "TransferLeadership", variant: "from and to", prepare: then(controllerID, follower),
		request: `{"from_node_id":%d,"to_node_id":%d}`, answerHas: `"controller_id"`, hasNoEffectToCount: true,
		effects:      raftTerm,
		mayBeRefused: true,
	},
	{method: "CreateJoinToken", request: `{}`, answerHas: `"token"`},
	{method: "RevokeJoinToken", prepare: fieldOf("id", "CreateJoinToken", `{}`), request: `{"id":%q}`},
	{method: "SetVoters", request: `{"voters":5}`, undo: undoing("SetVoters", `{"voters":3}`)},
	{
		method: "SetBalancing", request: `{"balancing":{"mode":"OFF"}}`, answerHas: "OFF",
		undo: undoing("SetBalancing", `{"balancing":{"mode":"JOINED"}}`),
	},
	{
		method: "Decommission", prepare: activeNode, request: `{"node_ids":[4]}`, answerHas: `"node_id":4`,
		mayBeRefused: true,
	},
	{
		// A cluster that has its quorum refuses it. That shows as well that the request is not sent again.
		method: "RecoverCluster", variant: "not repeated", request: `{"confirmation":"x"}`, keepsNoReceipt: true,
		hasNoEffectToCount: true, isNotRepeated: true,
	},
	{method: "ChangeTls", request: `{"mode":"OPTIONAL"}`, answerHas: `"mode":"OPTIONAL"`},
	{
		method: "FinalizeUpgrade", request: `{}`, keepsNoReceipt: true, hasNoEffectToCount: true,
	},
	{
		method: "SetLogLevel", request: `{"level":"debug"}`, answerHas: "debug", keepsNoReceipt: true,
		hasNoEffectToCount: true,
	},
	{
		method: "AlterBrokerConfig", request: `{"config":{"log.retention.ms":"1234567"}}`, answerHas: "1234567",
		undo: undoing("AlterBrokerConfig", `{"delete_config":["log.retention.ms"]}`),
	},

	{
		method: "Rebalance", prepare: activeNode, request: `{"max_moves":1}`, answerHas: `"operation_id"`,
		mayBeRefused: true,
	},
	{
		method: "Unload", prepare: activeNode, request: `{"broker_id":4}`, answerHas: `"operation_id"`,
		mayBeRefused: true,
	},
	{
		method: "Activate", prepare: learner, request: `{"broker_id":4}`, answerHas: "ACTIVE",
		undo: undoing("Cordon", `{"broker_id":4}`), mayBeRefused: true,
	},
	{method: "Cordon", request: `{"broker_id":2}`, answerHas: "CORDONED", undo: undoing("Uncordon", `{"broker_id":2}`)},
	{
		method: "Uncordon", prepare: doing("Cordon", `{"broker_id":2}`), request: `{"broker_id":2}`, answerHas: "ACTIVE",
		undo: undoing("Cordon", `{"broker_id":2}`),
	},
	{method: "CancelOperation", prepare: runningOperation, request: `{"operation_id":%s}`, answerHas: "CANCEL"},
	{method: "ThrottleMoves", request: fixedRate, answerHas: "FIXED", undo: undoing("ThrottleMoves", `{"mode":"AUTO"}`)},
	{
		method: "Onboard", prepare: activeNode, request: `{"node_id":4,"step":"START"}`, answerHas: `"node_id":4`,
		idleAfterLoss: `"balanced":true`,
		// Only the controller that has shown a plan starts it.
		beforeFence:  undoing("GetOnboarding", `{"node_id":4}`),
		mayBeRefused: true,
	},
	{
		method: "TakeScaleInStep", prepare: activeNode, request: `{"node_id":4,"step":"START"}`, answerHas: `"node_id":4`,
		undo: undoing("Uncordon", `{"broker_id":4}`), mayBeRefused: true,
	},
	{
		method: "TakeScaleInStep", variant: "cancel", request: `{"node_id":4,"step":"CANCEL"}`, answerHas: "ACTIVE",
		prepare: then(activeNode, doing("TakeScaleInStep", `{"node_id":4,"step":"START"}`)),
		effects: isServing, undo: undoing("Cordon", `{"broker_id":4}`),
	},
	{
		method: "TakeScaleInStep", variant: "remove", request: `{"node_id":4,"step":"REMOVE","revision":%s}`,
		prepare: then(activeNode, func(r *adminRig) []any {
			doing("TakeScaleInStep", `{"node_id":4,"step":"START"}`, "TakeScaleInStep", `{"node_id":4,"step":"DRAIN"}`)(r)
			eventually(r.t, "node 4 may go", func() bool {
				return field(r.do("GetScaleIn", `{"node_id":4}`), "safe_to_remove") != ""
			})
			return fieldOf("revision", "GetScaleIn", `{"node_id":4}`)(r)
		}),
		answerHas: `"removed":true`, effects: isGone, mayBeRefused: true,
	},

	{method: "TakeOverStore", prepare: orphanedStore, request: `{"location":%q}`, timeout: 2 * time.Minute},
	{method: "RestoreStoredTopic", prepare: storedTopic, request: `{"id":%q}`, answerHas: "/default/old"},
	{method: "PurgeStoredTopic", prepare: storedTopic, request: `{"id":%q}`, answerHas: "/default/old"},
	{
		method: "ReplaceStore", prepare: func(r *adminRig) []any { return []any{r.t.TempDir()} },
		request: `{"location":%q,"accept_data_loss":true}`,
	},

	{method: "SwitchAccess", prepare: noArguments(loggedIn), request: `{"enabled":true}`, answerHas: "true"},
	{method: "CreateUser", request: anna, answerHas: `"password"`, undo: undoing("DeleteUser", `{"name":"anna"}`)},
	{
		method: "AlterUser", prepare: doing("CreateUser", anna), request: `{"name":"anna","new_password":true}`,
		answerHas: `"password"`,
	},
	{
		method: "DeleteUser", prepare: doing("CreateUser", anna), request: `{"name":"anna"}`,
		undo: undoing("CreateUser", anna),
	},
	{method: "DeleteUser", variant: "the caller", prepare: noArguments(withAccessOn), request: `{"name":"anna"}`},
	{
		method: "ChangeRules", prepare: doing("ChangeRules", `{"add":`+readRule+`}`), request: `{"remove":` + readRule + `}`,
		answerHas: `"removed"`, undo: undoing("ChangeRules", `{"add":`+readRule+`}`),
	},
	{method: "CreateToken", prepare: doing("CreateUser", anna), request: `{"user":"anna"}`, answerHas: `"token"`},
	{method: "RevokeToken", prepare: withAccessOn, request: `{"id":%q}`},
}
