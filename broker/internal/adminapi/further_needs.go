package adminapi

import (
	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/names"
)

// furtherNeed is what a method needs beside its permission, because it does the work of several of Kafka's APIs.
type furtherNeed struct {
	note  string
	check func(v viewer, request any) error
}

func further[Request any](note string, check func(viewer, Request) error) furtherNeed {
	return furtherNeed{note, func(v viewer, request any) error { return check(v, request.(Request)) }}
}

var furtherNeeds = map[string]furtherNeed{
	adminv1connect.TopicsServiceFollowTopicProcedure: further(
		"and create topic or cluster; for a source in this cluster read, describe and describe-configs", mayFollow),
	adminv1connect.TopicsServiceGetStandbyProcedure: further(
		"and describe for a source in this cluster",
		func(v viewer, r *adminv1.GetStandbyRequest) error { return maySeeSource(v, r.GetName()) }),
	adminv1connect.StoreServiceRestoreStoredTopicProcedure: further(
		"and create cluster, or create topic for the name that is given", mayRestore),
	adminv1connect.OperationsServiceVerifyReplicasProcedure: further(
		"and describe for a topic that is named; leaves out the others that the caller may not describe", mayVerify),
	adminv1connect.SalvageServiceDescribeHoldingsProcedure: further(
		"and describe and describe-configs for every topic and group", maySeeHoldings),
}

// mayFollow: a standby is a new topic, with the records, partitions and settings of its source. Others may read it.
func mayFollow(v viewer, r *adminv1.FollowTopicRequest) error {
	if err := v.needCreate(names.KafkaTopic(r.GetName())); err != nil || r.GetSource().GetCluster() != "" {
		return err
	}
	source := topicResource(names.KafkaTopic(r.GetSource().GetTopic()))
	return v.need(source, access.Read, access.Describe, access.DescribeConfigs)
}

// maySeeSource: the status of a standby has the offsets of its source.
func maySeeSource(v viewer, standby string) error {
	t := v.im.TopicByKafkaName(names.KafkaTopic(standby))
	if t == nil || t.Follows == nil || t.Follows.Cluster != "" {
		return nil
	}
	return withoutName(v.need(topicResource(t.Follows.Topic), access.Describe), "the source of this standby")
}

// mayRestore: without a name in the request, only the store knows which topic is created.
func mayRestore(v viewer, r *adminv1.RestoreStoredTopicRequest) error {
	if r.GetName() == "" {
		return v.need(access.ClusterResource, access.Create)
	}
	return v.needCreate(names.KafkaTopic(r.GetName()))
}

func mayVerify(v viewer, r *adminv1.VerifyReplicasRequest) error {
	if r.GetTopic() == "" {
		return nil
	}
	return v.need(topicResource(names.KafkaTopic(r.GetTopic())), access.Describe)
}

// maySeeHoldings refuses where a list would leave out, since a backup takes the answer for all that there is. The
// handler asks for the groups that have offsets, which only the logs know.
func maySeeHoldings(v viewer, _ *adminv1.DescribeHoldingsRequest) error {
	for _, t := range v.im.SortedTopics() {
		if err := v.needHeld(topicResource(t.Name.Kafka())); err != nil {
			return err
		}
	}
	for id := range v.im.Groups {
		if err := v.needHeld(groupResource(id)); err != nil {
			return err
		}
	}
	return nil
}

func (v viewer) needHeld(r access.Resource) error {
	return withoutName(v.need(r, access.Describe, access.DescribeConfigs), "every "+r.Type.String())
}

// withoutName words a denial so that it does not tell the caller the name of the resource. The log has the name.
func withoutName(err error, what string) error {
	denied, isDenial := err.(*access.DeniedError)
	if !isDenial {
		return err
	}
	message := denied.Principal.String() + " may not " + denied.Action.String() + " " + what
	denied.Refusal = refusal.New(refusal.NotAuthorized, what, message, "ask an admin; the broker's log names the ACL")
	return denied
}
