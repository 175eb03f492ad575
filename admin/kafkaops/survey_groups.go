package kafkaops

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The kinds of groups. The first three use the classic protocol.
const (
	GroupEager       = "eager"
	GroupCooperative = "cooperative"
	GroupStatic      = "static"
	GroupConsumer    = "consumer"
	GroupShare       = "share"
)

const (
	aclDescribeGroups = "Describe on Group:*"
	// describedGroupsMax is how many groups one request names.
	describedGroupsMax = 200
)

// SurveyedGroup is a group of a survey.
type SurveyedGroup struct {
	Name, Kind string
	Members    int
	// Topics are those that it reads, sorted.
	Topics []string

	errorCode int16
}

// describeGroups asks a coordinator about groups of one type.
type describeGroups func(ctx context.Context, coordinator kmsg.Requestor, names []string) ([]SurveyedGroup, error)

// groupDescribers are by the type in ListGroups, which brokers before Kafka 3.8 leave empty.
var groupDescribers = map[string]describeGroups{
	"": describeClassicGroups, "classic": describeClassicGroups, "consumer": describeConsumerGroups,
	"share": describeShareGroups, "streams": describeStreamsGroups,
}

// surveyGroups asks each broker for the groups that it coordinates. It sends no FindCoordinator, which would create
// the offsets topic in a cluster that has none.
func (w *wire) surveyGroups(ctx context.Context, v *View) (groups []SurveyedGroup, unknown []string) {
	live := xslices.Filter(v.Brokers, func(b planner.Broker) bool { return !b.Down })
	found := make([][]SurveyedGroup, len(live))
	failures := make([]error, len(live))
	var asking sync.WaitGroup
	for i, b := range live {
		asking.Go(func() { found[i], failures[i] = groupsOf(ctx, w.broker(b.ID)) })
	}
	asking.Wait()

	var silent, undescribed []string
	for i, b := range live {
		if failures[i] != nil {
			silent = append(silent, number(b.ID))
		}
	}
	isDenied := false
	for _, g := range slices.Concat(found...) {
		switch {
		case g.errorCode == kerr.GroupAuthorizationFailed.Code:
			isDenied = true
		case g.errorCode == kerr.GroupIDNotFound.Code: // It has gone since it was listed.
		case g.errorCode != 0:
			undescribed = append(undescribed, g.Name)
		case g.Members > 0:
			slices.Sort(g.Topics)
			g.Topics = slices.Compact(g.Topics)
			groups = append(groups, g)
		}
	}
	slices.SortFunc(groups, func(a, b SurveyedGroup) int { return cmp.Compare(a.Name, b.Name) })
	if answered := slices.Index(failures, nil); answered >= 0 && !isDenied {
		isDenied = mayHideGroups(ctx, w.broker(live[answered].ID))
	}
	if isDenied {
		unknown = append(unknown, "any groups that the user may not see: "+lacks(aclDescribeGroups).Message)
	}
	if len(undescribed) > 0 {
		unknown = append(unknown,
			"the members of the group "+some(undescribed)+": it is rebalancing, or its coordinator has refused")
	}
	if len(silent) > 0 {
		unknown = append(unknown, "the groups of broker "+some(silent)+": "+cmp.Or(failures...).Error())
	}
	return groups, unknown
}

// mayHideGroups is mayHideTopics for groups. A broker checks the ACL before it looks whether it is the coordinator.
func mayHideGroups(ctx context.Context, broker kmsg.Requestor) bool {
	probe, err := ask(ctx, broker, &kmsg.DescribeGroupsRequest{Groups: []string{rand.Text()}})
	return err != nil || slices.ContainsFunc(probe.Groups, func(g kmsg.DescribeGroupsResponseGroup) bool {
		return g.ErrorCode == kerr.GroupAuthorizationFailed.Code
	})
}

// groupsOf returns what it has found so far with an error too.
func groupsOf(ctx context.Context, coordinator kmsg.Requestor) (groups []SurveyedGroup, err error) {
	listed, err := ask(ctx, coordinator, kmsg.NewPtrListGroupsRequest())
	if err == nil {
		err = check(listed.ErrorCode, nil, "list the groups", aclDescribeGroups)
	}
	if err != nil {
		return nil, err
	}
	byType := map[string][]string{}
	for _, g := range listed.Groups {
		if groupType := strings.ToLower(g.GroupType); g.GroupState != "Empty" {
			byType[groupType] = append(byType[groupType], g.Group)
		}
	}
	for _, groupType := range slices.Sorted(maps.Keys(byType)) {
		describe := groupDescribers[groupType]
		for names := range slices.Chunk(byType[groupType], describedGroupsMax) {
			if describe == nil { // The type is newer than this code.
				groups = append(groups, xslices.Map(names, func(name string) SurveyedGroup {
					return SurveyedGroup{Name: name, errorCode: kerr.UnsupportedVersion.Code}
				})...)
				continue
			}
			described, err := describe(ctx, coordinator, names)
			if err != nil {
				return groups, err
			}
			groups = append(groups, described...)
		}
	}
	return groups, nil
}

func describeClassicGroups(ctx context.Context, to kmsg.Requestor, names []string) (groups []SurveyedGroup, _ error) {
	response, err := ask(ctx, to, &kmsg.DescribeGroupsRequest{Groups: names})
	if err != nil {
		return nil, err
	}
	for _, g := range response.Groups {
		if g.ErrorCode == 0 && g.ProtocolType != "consumer" { // The workers of Connect, for example, read no topic.
			continue
		}
		group := SurveyedGroup{Name: g.Group, Kind: GroupEager, Members: len(g.Members), errorCode: g.ErrorCode}
		if strings.Contains(g.Protocol, "cooperative") {
			group.Kind = GroupCooperative
		}
		for _, m := range g.Members {
			if m.InstanceID != nil {
				group.Kind = GroupStatic
			}
			var subscription kmsg.ConsumerMemberMetadata
			if subscription.ReadFrom(m.ProtocolMetadata) == nil {
				group.Topics = append(group.Topics, subscription.Topics...)
			}
		}
		if group.Members > 0 && len(group.Topics) == 0 { // Only a stable group shows its subscriptions.
			group.errorCode = kerr.RebalanceInProgress.Code
		}
		groups = append(groups, group)
	}
	return groups, nil
}

func describeConsumerGroups(ctx context.Context, to kmsg.Requestor, names []string) (groups []SurveyedGroup, _ error) {
	response, err := ask(ctx, to, &kmsg.ConsumerGroupDescribeRequest{Groups: names})
	if err != nil {
		return nil, err
	}
	for _, g := range response.Groups {
		group := SurveyedGroup{Name: g.Group, Kind: GroupConsumer, Members: len(g.Members), errorCode: g.ErrorCode}
		for _, m := range g.Members {
			group.Topics = append(group.Topics, m.SubscribedTopics...)
			for _, assigned := range m.Assignment.TopicPartitions { // These are what a regular expression matches.
				group.Topics = append(group.Topics, assigned.Topic)
			}
		}
		groups = append(groups, group)
	}
	return groups, nil
}

func describeShareGroups(ctx context.Context, to kmsg.Requestor, names []string) (groups []SurveyedGroup, _ error) {
	response, err := ask(ctx, to, &kmsg.ShareGroupDescribeRequest{GroupIDs: names})
	if err != nil {
		return nil, err
	}
	for _, g := range response.Groups {
		group := SurveyedGroup{Name: g.GroupID, Kind: GroupShare, Members: len(g.Members), errorCode: g.ErrorCode}
		for _, m := range g.Members {
			group.Topics = append(group.Topics, m.SubscribedTopicNames...)
		}
		groups = append(groups, group)
	}
	return groups, nil
}

// describeStreamsGroups counts them as consumer groups, whose partitions the coordinator assigns too.
func describeStreamsGroups(ctx context.Context, to kmsg.Requestor, names []string) (groups []SurveyedGroup, _ error) {
	response, err := ask(ctx, to, &kmsg.StreamsGroupDescribeRequest{Groups: names})
	if err != nil {
		return nil, err
	}
	for _, g := range response.Groups {
		group := SurveyedGroup{Name: g.Group, Kind: GroupConsumer, Members: len(g.Members), errorCode: g.ErrorCode}
		if g.Topology != nil {
			for _, part := range g.Topology.Subtopologies {
				group.Topics = append(group.Topics, part.SourceTopics...)
				for _, repartitioned := range part.RepartitionSourceTopics {
					group.Topics = append(group.Topics, repartitioned.Topic)
				}
			}
		}
		groups = append(groups, group)
	}
	return groups, nil
}
