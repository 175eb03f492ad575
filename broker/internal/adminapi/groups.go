package adminapi

import (
	"context"
	"maps"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// Groups is the consumer groups of the whole cluster. Any node can answer.
type Groups interface {
	AllGroups(ctx context.Context) ([]group.Listed, error)
	Overview(ctx context.Context, id group.ID) (group.Overview, error)
	// ResetOffsets returns the positions that change.
	ResetOffsets(ctx context.Context, r group.Reset) ([]group.Changed, error)
	Remove(ctx context.Context, id group.ID, dryRun bool) error
}

// groupsService needs no controller: it asks the nodes that coordinate. hereIfKnown has the one exception.
type groupsService struct{ *service }

// ListGroups lists groups by id.
func (s groupsService) ListGroups(ctx context.Context,
	_ *adminv1.ListGroupsRequest) (*adminv1.ListGroupsResponse, error) {
	groups, err := s.backend.AllGroups(ctx)
	if err != nil {
		return nil, err
	}
	out := &adminv1.ListGroupsResponse{}
	for _, g := range groups {
		out.Groups = append(
			out.Groups,
			&adminv1.Group{GroupId: string(g.ID), Type: string(g.Kind), State: string(g.Phase), ProtocolType: g.ProtocolType},
		)
	}
	return out, nil
}

// DescribeGroup shows one group with its members and how far it has read.
func (s groupsService) DescribeGroup(ctx context.Context,
	request *adminv1.DescribeGroupRequest) (*adminv1.DescribeGroupResponse, error) {
	o, err := s.backend.Overview(ctx, group.ID(request.GetGroupId()))
	if err != nil {
		return nil, err
	}
	v := s.viewer(callerOf(ctx))
	o = v.visibleOverview(o)
	out := &adminv1.Group{
		GroupId: string(o.ID), Type: string(o.Kind), State: string(o.Phase), ProtocolType: o.ProtocolType, Protocol: o.Protocol,
		Generation: int32(o.Generation), Coordinator: int32(o.Coordinator), Lag: records(o.Lag()),
	}
	if v.may(access.DescribeConfigs, groupResource(string(o.ID))) {
		out.Config = v.im.Groups[string(o.ID)]
	}
	for _, m := range o.Members {
		out.Members = append(out.Members, &adminv1.GroupMember{
			MemberId: string(m.Member), InstanceId: string(m.Instance), ClientId: m.ClientID, ClientHost: m.ClientHost,
			Partitions: int32(m.Partitions),
		})
	}
	im := s.backend.Image()
	for _, p := range o.Positions {
		one := &adminv1.GroupPosition{
			Topic:     fullName(im, p.Topic),
			Partition: p.Partition,
			MemberId:  string(p.Member),
			Lag:       records(p.Lag()),
			LogEnd:    offset(p.End),
		}
		if c := p.Committed; c != nil {
			one.Committed, one.Metadata = wrapperspb.Int64(int64(c.Offset)), c.Metadata
			if c.CommittedAt > 0 {
				one.CommittedAt = timestamppb.New(time.UnixMilli(c.CommittedAt))
			}
		}
		out.Positions = append(out.Positions, one)
	}
	return &adminv1.DescribeGroupResponse{Group: out}, nil
}

// visibleOverview leaves out the topics that the caller may not describe, as Kafka's OffsetFetch does. Kafka describes
// no member of a group whose coordinator has assigned such a topic.
func (v viewer) visibleOverview(o group.Overview) group.Overview {
	var visible []group.Position
	isAssignedHidden := false
	for _, p := range o.Positions {
		if v.sees(topicResource(p.Topic)) {
			visible = append(visible, p)
		} else if p.Member != "" {
			isAssignedHidden = true
		}
	}
	o.Positions = visible
	if isAssignedHidden && o.Kind != group.Classic {
		o.Members = nil
		for i := range visible {
			visible[i].Member = ""
		}
	}
	return o
}

func records(n int64, isKnown bool) *wrapperspb.Int64Value {
	if !isKnown {
		return nil
	}
	return wrapperspb.Int64(n)
}

// fullName is the name people use for a topic that Kafka clients call name.
func fullName(im *metadata.Image, name string) string {
	if t := im.TopicByKafkaName(name); t != nil {
		return t.Name.String()
	}
	return name
}

// ResetOffsets has a group go on elsewhere.
func (s groupsService) ResetOffsets(ctx context.Context,
	request *adminv1.ResetOffsetsRequest) (*adminv1.ResetOffsetsResponse, error) {
	r := group.Reset{Group: group.ID(request.GetGroupId()), DryRun: request.GetDryRun()}
	isResumed := resumed(ctx, &r.Planned)
	if err := s.mayReset(ctx, r, request.GetTopics()); err != nil {
		return nil, err
	}
	if isResumed {
		s.identifyTopics(r.Planned)
		return s.resetAsPlanned(ctx, r)
	}
	if err := s.narrowReset(&r, request.GetTopics()); err != nil {
		return nil, err
	}
	if err := aim(&r, request); err != nil {
		return nil, err
	}
	if err := s.narrowToVisible(ctx, &r); err != nil {
		return nil, err
	}
	if err := s.checkResetOffset(ctx, r); err != nil {
		return nil, err
	}
	// A shift would be made twice, and the end of a log moves. So a request that may be repeated fixes its offsets first.
	r.DryRun = r.DryRun || hasReceipt(ctx)
	changes, err := s.resetAsPreviewed(ctx, r, request.GetPreviewed())
	if err != nil {
		return nil, err
	}
	if hasReceipt(ctx) && len(changes) > 0 {
		return s.resetAsPlanned(ctx, group.Reset{Group: r.Group, Planned: changes})
	}
	return s.resetResponse(changes, request.GetDryRun()), nil
}

func (s groupsService) resetAsPlanned(ctx context.Context, r group.Reset) (*adminv1.ResetOffsetsResponse, error) {
	r.IsResumed = resumed(ctx, new([]group.Changed))
	mayAct, err := s.mayActOnGroup(ctx, r.Group, r.Planned)
	switch {
	case r.IsResumed && refusal.Is(err, refusal.GroupNotFound):
		return nil, errGroupMovedOn()
	case err != nil:
		return nil, err
	case !mayAct:
		return s.resetResponse(r.Planned, false), s.confirmReset(ctx, r)
	}
	if err := s.beginAnywhere(ctx, r.Planned); err != nil {
		return nil, err
	}
	_, err = s.backend.ResetOffsets(ctx, r)
	if r.IsResumed && refusal.Is(err, refusal.StaleRevision) {
		return nil, errReceiptLost(refusal.As(err).Message)
	}
	return s.resetResponse(r.Planned, false), unfinished(ctx, err)
}

func (s groupsService) resetResponse(changes []group.Changed, dryRun bool) *adminv1.ResetOffsetsResponse {
	out := &adminv1.ResetOffsetsResponse{DryRun: dryRun}
	im := s.backend.Image()
	for _, c := range changes {
		one := &adminv1.ResetPosition{Topic: fullName(im, c.Topic), Partition: c.Partition, To: int64(c.To), From: offset(c.From)}
		out.Positions = append(out.Positions, one)
	}
	return out
}

// checkResetOffset refuses a time that was given as a number. It would be clamped to the end of each log.
func (s groupsService) checkResetOffset(ctx context.Context, r group.Reset) error {
	if _, isTime := userinput.NumberAsTime(r.Value, s.now()); r.To != group.ResetToOffset || !isTime {
		return nil
	}
	r.DryRun = true
	changes, err := s.backend.ResetOffsets(ctx, r)
	if err != nil || len(changes) == 0 {
		return err
	}
	end := int64(0)
	for _, c := range changes {
		end = max(end, int64(c.To))
	}
	if err := userinput.CheckOffset(r.Value, end, s.now()); err != nil {
		return refusal.New(refusal.InvalidArgument, "to_offset", err.Error(), "give the time in that form, or latest")
	}
	return nil
}

func aim(r *group.Reset, request *adminv1.ResetOffsetsRequest) error {
	const expected = "one of to_earliest, to_latest, to_offset, to_time and shift_by"
	switch target := request.GetTarget().(type) {
	case *adminv1.ResetOffsetsRequest_ToEarliest:
		r.To = group.ResetToEarliest
		if !target.ToEarliest {
			return invalid("to_earliest", "false", "true, or another target")
		}
	case *adminv1.ResetOffsetsRequest_ToLatest:
		r.To = group.ResetToLatest
		if !target.ToLatest {
			return invalid("to_latest", "false", "true, or another target")
		}
	case *adminv1.ResetOffsetsRequest_ToOffset:
		r.To, r.Value = group.ResetToOffset, target.ToOffset
		if target.ToOffset < 0 {
			return invalid("to_offset", "a negative number", "0 or more")
		}
	case *adminv1.ResetOffsetsRequest_ToTime:
		r.To, r.Value = group.ResetToTime, target.ToTime.AsTime().UnixMilli()
		if !target.ToTime.IsValid() || r.Value < 0 {
			return invalid("to_time", target.ToTime.String(), "a time since 1970")
		}
	case *adminv1.ResetOffsetsRequest_ShiftBy:
		r.To, r.Value = group.ResetByShift, target.ShiftBy
	default:
		return invalid("target", "none", expected)
	}
	return nil
}

// AlterGroup changes settings of a group.
func (s groupsService) AlterGroup(ctx context.Context,
	request *adminv1.AlterGroupRequest) (*adminv1.AlterGroupResponse, error) {
	for _, name := range request.GetDeleteConfig() {
		if _, isKnown := metadata.GroupKey(name); !isKnown {
			return nil, invalid("delete_config", name, "a setting of groups")
		}
		if _, isSet := request.GetConfig()[name]; isSet {
			return nil, invalid("delete_config", name+", which is also to be set", "one of the two")
		}
	}
	who, config, deadLetters := callerOf(ctx), maps.Clone(request.GetConfig()), ""
	if given := strings.TrimSpace(config[metadata.KeyDeadLetterTopic]); given != "" {
		name, err := s.topicName(given)
		if err != nil {
			return nil, err
		}
		deadLetters = name.Kafka()
		config[metadata.KeyDeadLetterTopic] = deadLetters
	}
	if err := s.backend.Access().CheckDeadLetters(who.principal, who.host, deadLetters); err != nil {
		return nil, err
	}
	if metadata.CopiesDeadLetters(config, request.GetDeleteConfig()) {
		if err := s.mayCopyFrom(ctx, group.ID(request.GetGroupId())); err != nil {
			return nil, err
		}
	}
	command := &metadata.ConfigureGroup{
		Group: request.GetGroupId(), Set: config, Delete: request.GetDeleteConfig(), ValidateOnly: request.GetDryRun(),
	}
	answer := func(result any) *adminv1.AlterGroupResponse {
		out := &adminv1.AlterGroupResponse{GroupId: request.GetGroupId(), DryRun: request.GetDryRun()}
		if changed, ok := result.(*metadata.GroupResult); ok {
			out.Config = changed.Config
		}
		return out
	}
	// This node need not be the controller, so the answer that goes with the command is that of a dry run here.
	foreseen, _ := s.decide(command)
	result, err := s.backend.Propose(withAnswer(ctx, answer(foreseen.Result)), command)
	return answer(result), err
}

// mayCopyFrom refuses a caller that may not read all that a group could write to a dead letter topic.
func (s groupsService) mayCopyFrom(ctx context.Context, id group.ID) error {
	v := s.viewer(callerOf(ctx))
	if !v.state.Enabled {
		return nil
	}
	o, err := s.backend.Overview(ctx, id)
	if err != nil && !refusal.Is(err, refusal.GroupNotFound) {
		return err
	}
	return s.refuse(v.caller, v.state.CheckLetterSources(v.principal, v.host, o.SharedTopics()))
}

// DeleteGroup forgets a group.
func (s groupsService) DeleteGroup(ctx context.Context,
	request *adminv1.DeleteGroupRequest) (*adminv1.DeleteGroupResponse, error) {
	id := group.ID(request.GetGroupId())
	out := &adminv1.DeleteGroupResponse{GroupId: request.GetGroupId(), DryRun: request.GetDryRun()}
	if !hasReceipt(ctx) {
		return out, s.backend.Remove(ctx, id, request.GetDryRun())
	}
	// The receipt says that the group was there, so that a later attempt takes its absence for success.
	isResumed := resumed(ctx, new(bool))
	if !isResumed {
		if err := s.backend.Remove(ctx, id, true); err != nil {
			return nil, err
		}
	}
	switch mayAct, err := s.mayActOnGroup(ctx, id, nil); {
	case isResumed && refusal.Is(err, refusal.GroupNotFound):
		return out, nil
	case err != nil:
		return nil, err
	case !mayAct:
		return nil, errGroupMovedOn()
	}
	if err := s.beginAnywhere(ctx, true); err != nil {
		return nil, err
	}
	if err := s.backend.Remove(ctx, id, false); !refusal.Is(err, refusal.GroupNotFound) {
		return out, unfinished(ctx, err)
	}
	return out, nil
}
