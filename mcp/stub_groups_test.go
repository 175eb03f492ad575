package mcp

import (
	"context"

	"github.com/ister-mq/ister/admin/adminv1"
)

func (s *stub) ListGroups(context.Context, *adminv1.ListGroupsRequest) (*adminv1.ListGroupsResponse, error) {
	return &adminv1.ListGroupsResponse{Groups: []*adminv1.Group{{GroupId: "billing", State: "Empty"}}}, nil
}

func (s *stub) DescribeGroup(_ context.Context,
	r *adminv1.DescribeGroupRequest) (*adminv1.DescribeGroupResponse, error) {
	positions := []*adminv1.GroupPosition{{Topic: "/default/orders"}}
	return &adminv1.DescribeGroupResponse{Group: &adminv1.Group{GroupId: r.GetGroupId(), Positions: positions}}, nil
}

func (s *stub) ResetOffsets(_ context.Context, r *adminv1.ResetOffsetsRequest) (*adminv1.ResetOffsetsResponse, error) {
	if !r.GetDryRun() {
		s.changed("reset " + r.GetGroupId())
	}
	return &adminv1.ResetOffsetsResponse{Positions: []*adminv1.ResetPosition{{Topic: "/default/orders"}}}, nil
}

func (s *stub) DeleteGroup(_ context.Context, r *adminv1.DeleteGroupRequest) (*adminv1.DeleteGroupResponse, error) {
	if !r.GetDryRun() {
		s.changed("delete " + r.GetGroupId())
	}
	return &adminv1.DeleteGroupResponse{GroupId: r.GetGroupId()}, nil
}
