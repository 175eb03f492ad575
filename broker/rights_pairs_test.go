package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The tables of TestNoPortGivesMoreThanKafka. A route is an admin method, or the path of another port.

// pair is one thing that can be done by a route, and by Kafka's requests together. Neither changes anything that the
// test looks at.
type pair struct {
	route, body string
	kafka       []string // names in kafkaRequests
}

func paired(route, body string, kafka ...string) pair { return pair{route, body, kafka} }

const (
	ofPayroll = `{"name":"payroll"}`
	dryRun    = `{"dry_run":true}`
	produceAt = "/v1/topics/{topic}/produce"
)

var twins = []pair{
	paired("CreateTopic", `{"name":"fresh","dry_run":true}`, "create topic"),
	paired("FollowTopic", `{"name":"fresh","source":{"topic":"payroll"},"dry_run":true}`,
		"create topic", "fetch", "metadata", "topic configs"),
	paired("RestoreStoredTopic", `{"id":"x","name":"fresh","dry_run":true}`, "create topic"),
	paired("RestoreStoredTopic", `{"id":"x","dry_run":true}`, "create topic"),
	paired("DeleteTopic", `{"name":"fresh","dry_run":true}`, "delete topic"),
	paired("AlterTopic", `{"name":"payroll","config":{"segment.ms":"3600000"},"dry_run":true}`, "alter topic"),
	paired("AddPartitions", `{"name":"payroll","partitions":2,"dry_run":true}`, "create partitions"),
	paired("DeleteRecords", `{"name":"payroll","offset":"1","dry_run":true}`, "delete records"),
	paired("DescribeTopic", ofPayroll, "metadata"),
	paired("GetStandby", ofPayroll, "list offsets"),
	paired("GetStandby", `{"name":"copy"}`, "offsets of the source"),
	paired("VerifyReplicas", `{"topic":"payroll"}`, "list offsets", "log dirs"),
	paired("ReadReplica", ofPayroll, "fetch"),
	paired("MoveTopic", `{"name":"payroll","dry_run":true}`, "reassign"),
	paired("SetReplication", `{"name":"payroll","replication_factor":1,"dry_run":true}`, "reassign"),
	paired("Rebalance", dryRun, "reassign"),
	paired("Unload", `{"broker_id":1,"dry_run":true}`, "reassign"),
	paired("Onboard", `{"node_id":99}`, "reassign"),
	paired("CancelOperation", `{"operation_id":"99","dry_run":true}`, "reassign"),
	paired("RecoverTopic", `{"name":"payroll","dry_run":true}`, "elect"),
	paired("ListMoves", `{}`, "reassignments"),
	paired("ListOperations", `{}`, "reassignments"),
	paired("GetOperation", `{"operation_id":"99"}`, "reassignments"),
	paired("GetBalance", `{"check":true}`, "log dirs"),
	paired("DescribeHoldings", `{}`, "metadata", "topic configs", "offsets", "group configs"),
	paired("RemoveNode", `{"node_id":99,"dry_run":true}`, "unregister"),

	paired("DescribeGroup", `{"group_id":"billing"}`, "describe group"),
	paired("ResetOffsets", `{"group_id":"billing","topics":["payroll"],"to_latest":true,"dry_run":true}`,
		"commit", "offsets", "list offsets"),
	paired("ResetOffsets", `{"group_id":"billing","to_latest":true,"dry_run":true}`, "describe group"),
	paired("AlterGroup", `{"group_id":"billing","config":{"share.delivery.count.limit":"3"},"dry_run":true}`,
		"alter group"),
	paired("DeleteGroup", `{"group_id":"nobody","dry_run":true}`, "delete group"),
	paired("DescribeTransaction", `{"transactional_id":"transfers"}`, "describe transaction"),
	paired("AbortTransaction", `{"transactional_id":"transfers","dry_run":true}`, "end transaction"),

	paired("GetBrokerConfig", `{}`, "broker configs"),
	paired("GetSettings", `{}`, "broker configs"),
	paired("AlterBrokerConfig", `{"config":{"num.partitions":"2"},"dry_run":true}`, "alter broker"),
	paired("SetLogLevel", `{"level":"none of them"}`, "alter broker"),

	paired("ListRules", `{}`, "acls"),
	paired("ListRoles", `{}`, "acls", "users"),
	paired("Explain", `{"principal":"anna","action":"read","resource":"topic:x"}`, "acls"),
	paired("ChangeRules", `{}`, "create acls"),
	paired("ListUsers", `{}`, "users"),
	paired("CreateUser", `{"name":"*","without_password":true}`, "alter user"),
	paired("AlterUser", `{"name":"nobody","grant":["reader"]}`, "alter user"),
	paired("DeleteUser", `{"name":"nobody"}`, "alter user"),

	paired(produceAt, `x`, "produce"),
	paired(produceAt+"-batch", `{"records":[{"value":"x"}]}`, "produce"),
	paired("/v1/groups/{group}/receive", ``, "join share group", "fetch"),
	paired("/v1/groups/{group}/acknowledge", `{"accept":[]}`, "acknowledge"),
	paired("MQTT", `x`, "produce"),
}

// reads have no twin that Kafka could refuse. They are called, and their answers are searched for secrets.
var reads = map[string]string{
	"ListTopics": `{}`, "ListGroups": `{}`, "ListTransactions": `{}`, "ListNamespaces": `{}`, "ListTokens": `{}`,
	"GetAccess": `{"check":true}`, "ListAudit": `{"limit":1000}`, "VerifyReplicas": `{}`, "ListStoredTopics": `{}`,
	"GetStatus": `{}`, "ListMembers": `{}`, "ListBrokers": `{}`, "GetLeaderBroker": `{}`, "GetTls": `{}`,
	"GetUpgrade": `{}`, "GetBalancing": `{}`, "ListJoinTokens": `{}`, "CheckBroker": `{}`,
	"GetDecommission": `{"node_ids":[1]}`, "GetDrainCertificate": `{"broker_id":1}`, "GetOnboarding": `{"node_id":1}`,
	"GetScaleIn": `{"node_id":1}`, "Preflight": `{"change":"DECOMMISSION","node_ids":[1]}`,
	"/metrics": ``, "/healthz": ``, "/readyz": ``, "/ister/node": ``, "/subjects": ``, "/schemas": ``,
}

// withoutTwin are the routes that do what no Kafka API does, by why that is so.
var withoutTwin = map[string][]string{
	"Kafka's brokers join and leave by their own settings": {
		"Activate", "Cordon", "Uncordon", "AddNode", "Decommission", "TakeScaleInStep", "CreateJoinToken",
		"RevokeJoinToken", "PromoteNode", "DemoteNode", "SetVoters", "TransferLeadership", "RecoverCluster",
		"ProbeListener", "ChangeTls",
	},
	"UpdateFeatures changes no level here": {"FinalizeUpgrade"},
	"Kafka has no balancer, namespaces, standbys, or holds for backups": {
		"SetBalancing", "ThrottleMoves", "CreateNamespace", "DeleteNamespace", "PromoteTopic", "HoldCompaction",
		"ReleaseCompaction", "HoldCommits", "ReleaseCommits",
	},
	"these are about objects of no topic that the cluster has": {"PurgeStoredTopic", "ReplaceStore", "TakeOverStore"},
	"delegation tokens are not served, and Kafka's authorizer is a setting": {
		"CreateToken", "RevokeToken", "SwitchAccess",
	},
	"the console calls the other ports as its user": {"/ui/", "/{$}", "/"},
	"Kafka has no schemas; a subject has the ACLs of its topic": {
		"/contexts", "/v1", "/compatibility", "/config", "/mode", "/ister",
	},
}

// secret is something that only some callers may learn.
type secret struct {
	// shown is in an answer that tells it: of any route, or only of those in routes.
	shown  string
	routes []string
	// Kafka tells it if all requests in one of the ways are allowed.
	ways [][]string
}

func told(shown string, kafka ...string) secret { return secret{shown: shown, ways: [][]string{kafka}} }

func (s secret) by(routes ...string) secret {
	s.routes = routes
	return s
}

func (s secret) or(kafka ...string) secret {
	s.ways = append(s.ways, kafka)
	return s
}

var secrets = []secret{
	told("payroll", "metadata").or("log dirs").or("acls"),
	told("payroll", "metadata").by("ListTopics", "DescribeGroup", "DescribeTransaction", "AbortTransaction",
		"VerifyReplicas"),
	told(`name:\"payroll`, "metadata").by("ListAudit"),
	told("/default/payroll", "commit", "offsets").by("ResetOffsets"),
	told("billing", "describe group").or("acls"),
	told("transfers", "describe transaction").or("acls"),
	told("note-of-the-offset", "offsets"),
	told(`"987654321`, "topic configs"),
	told(`"min_insync_replicas":1`, "topic configs").by("DescribeTopic", "AlterTopic", "AddPartitions"),
	told(`"777111`, "group configs"),
	told(`"54321098`, "broker configs"),
	told("quota-of-*", "quotas"),
	told("acl-of-somebody", "acls"),
	told("anna", "users"),
	told(`"bytes":"`, "log dirs").by("DescribeTopic"),
}

// kafkaRequests are about the topic payroll with that id, the group billing and the transactional id transfers.
func kafkaRequests(payroll [16]byte) map[string]kmsg.Request {
	const topic, group = "payroll", "billing"
	describeConfigs := func(kind kmsg.ConfigResourceType, name string) kmsg.Request {
		return &kmsg.DescribeConfigsRequest{
			Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}},
		}
	}
	alterConfigs := func(kind kmsg.ConfigResourceType, name string) kmsg.Request {
		return &kmsg.IncrementalAlterConfigsRequest{
			ValidateOnly: true,
			Resources:    []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kind, ResourceName: name}},
		}
	}
	return map[string]kmsg.Request{
		"metadata": &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(topic)}}},
		"produce": &kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{{
			Topic: topic, TopicID: payroll, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: 9}},
		}}},
		"fetch": &kmsg.FetchRequest{SessionEpoch: -1, Topics: []kmsg.FetchRequestTopic{{
			Topic: topic, TopicID: payroll, Partitions: []kmsg.FetchRequestTopicPartition{{Partition: 9}},
		}}},
		"list offsets": &kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{}},
		}}},
		"offsets of the source": &kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: "source", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{}},
		}}},
		"create topic": &kmsg.CreateTopicsRequest{
			ValidateOnly: true, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "fresh"}},
		},
		"delete topic": &kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("fresh")}}},
		"create partitions": &kmsg.CreatePartitionsRequest{
			ValidateOnly: true, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic}},
		},
		"delete records": &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{
			Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: 9}},
		}}},
		"topic configs":  describeConfigs(kmsg.ConfigResourceTypeTopic, topic),
		"group configs":  describeConfigs(kmsg.ConfigResourceTypeGroupConfig, group),
		"broker configs": describeConfigs(kmsg.ConfigResourceTypeBroker, ""),
		"alter topic":    alterConfigs(kmsg.ConfigResourceTypeTopic, topic),
		"alter group":    alterConfigs(kmsg.ConfigResourceTypeGroupConfig, group),
		"alter broker":   alterConfigs(kmsg.ConfigResourceTypeBroker, ""),

		"reassign":      &kmsg.AlterPartitionAssignmentsRequest{},
		"reassignments": &kmsg.ListPartitionReassignmentsRequest{},
		"elect":         &kmsg.ElectLeadersRequest{Topics: []kmsg.ElectLeadersRequestTopic{}},
		"log dirs":      &kmsg.DescribeLogDirsRequest{},
		"unregister":    &kmsg.UnregisterBrokerRequest{BrokerID: 99},

		"describe group": &kmsg.DescribeGroupsRequest{Groups: []string{group}},
		"delete group":   &kmsg.DeleteGroupsRequest{Groups: []string{"nobody"}},
		"offsets": &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{
			Group: group, MemberEpoch: -1,
			Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, TopicID: payroll, Partitions: []int32{0}}},
		}}},
		"commit": &kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: topic, TopicID: payroll, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 9}},
		}}},
		"join share group": &kmsg.ShareGroupHeartbeatRequest{
			GroupID: "workers", MemberID: "unknown", MemberEpoch: 5, SubscribedTopicNames: []string{topic},
		},
		"acknowledge":          &kmsg.ShareAcknowledgeRequest{GroupID: new("workers"), MemberID: new("unknown")},
		"describe transaction": &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"transfers"}},
		"end transaction":      &kmsg.EndTxnRequest{TransactionalID: "transfers", ProducerID: 1 << 40},

		"acls": &kmsg.DescribeACLsRequest{
			ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
		},
		"create acls": &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{}}},
		"users":       &kmsg.DescribeUserSCRAMCredentialsRequest{},
		"alter user": &kmsg.AlterUserSCRAMCredentialsRequest{
			Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "nobody", Mechanism: 1}},
		},
		"quotas": &kmsg.DescribeClientQuotasRequest{},
	}
}
