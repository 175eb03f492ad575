package adminapi

import (
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// codeTopicsHidden is the code of the finding that a verification leaves topics out.
const codeTopicsHidden = "TOPICS_HIDDEN"

// conceal takes out of an answer what it tells in passing, and what Kafka's API tells only with another right.
func (v viewer) conceal(answer any) {
	switch r := answer.(type) {
	case interface{ GetTopic() *adminv1.Topic }:
		v.concealTopic(r.GetTopic())
	case *adminv1.ListTopicsResponse:
		for _, t := range r.GetTopics() {
			v.concealTopic(t)
		}
	case *adminv1.AlterGroupResponse:
		if !v.may(access.DescribeConfigs, groupResource(r.GetGroupId())) {
			r.Config = nil
		}
	case *adminv1.AlterBrokerConfigResponse:
		if !v.may(access.DescribeConfigs, access.ClusterResource) {
			r.Config = nil
		}
	case interface{ GetTransaction() *adminv1.Transaction }:
		v.concealTransaction(r.GetTransaction())
	case *adminv1.ListStoredTopicsResponse:
		for _, t := range r.GetTopics() {
			v.concealStored(t)
		}
	case *adminv1.PurgeStoredTopicResponse:
		v.concealStored(r.GetTopic())
	case *adminv1.GetStatusResponse:
		for _, t := range r.GetRemoteStore().GetUnknownTopics() {
			v.concealStored(t)
		}
	case *adminv1.VerifyReplicasResponse:
		v.concealChecks(r)
	case *adminv1.GetAccessResponse:
		if !v.may(access.DescribeConfigs, access.AccessPart) {
			isOfQuota := func(f *adminv1.Finding) bool { return f.GetCode() == codeQuotaNeverMatches }
			r.Findings = slices.DeleteFunc(r.GetFindings(), isOfQuota)
		}
	}
}

func (v viewer) concealTopic(t *adminv1.Topic) {
	if t == nil {
		return
	}
	topic := topicResource(t.GetKafkaName())
	if !v.may(access.DescribeConfigs, topic) {
		t.Config, t.Inherited, t.MinInsyncReplicas = nil, nil, 0
		for _, p := range t.GetPartitions() {
			p.MinInsyncReplicas = 0
		}
	}
	if !v.sees(topic) { // The caller has created or altered it.
		t.Partitions, t.Leaders = nil, nil
	}
	source := t.GetFollows()
	if source != nil && source.GetCluster() == "" && !v.sees(topicResource(source.GetTopic())) {
		source.Topic = hiddenName
	}
	if v.sees(access.PlacementPart) {
		return
	}
	// Kafka tells these by DescribeLogDirs and ListPartitionReassignments.
	for _, p := range t.GetPartitions() {
		p.Bytes, p.Adding, p.Removing, p.Retiring, p.OperationId = nil, nil, nil, nil, 0
	}
}

func (v viewer) concealTransaction(t *adminv1.Transaction) {
	if t != nil {
		t.Partitions = slices.DeleteFunc(t.GetPartitions(), func(p *adminv1.TransactionPartition) bool {
			return !v.sees(topicResource(names.KafkaTopic(p.GetTopic())))
		})
	}
}

func (v viewer) concealStored(t *adminv1.StoredTopic) {
	for _, name := range []string{t.GetName(), t.GetInUseAs()} {
		if name != "" && !v.may(access.DescribeConfigs, topicResource(names.KafkaTopic(name))) {
			t.Config = nil
		}
	}
}

// concealChecks leaves out the partitions whose offsets the caller may not know, and says so.
func (v viewer) concealChecks(r *adminv1.VerifyReplicasResponse) {
	all := len(r.GetPartitions())
	r.Partitions = slices.DeleteFunc(r.GetPartitions(), func(p *adminv1.PartitionCheck) bool {
		return !v.sees(topicResource(names.KafkaTopic(p.GetTopic())))
	})
	if hidden := all - len(r.GetPartitions()); hidden > 0 {
		r.Findings = append(r.Findings, &adminv1.Finding{
			Code: codeTopicsHidden, Severity: adminv1.Finding_INFO, Count: int32(hidden),
			Message: "the result lacks " + plural.Count(hidden, "partition") + " of topics hidden from you",
			Remedy:  "verify as a user who may describe every topic",
		})
	}
}
