package node

import (
	"context"
	"path/filepath"

	"github.com/ister-mq/ister/broker/internal/adminapi"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/dataplane"
	"github.com/ister-mq/ister/broker/internal/kafka"
	"github.com/ister-mq/ister/broker/internal/model"
)

// host implements kafka.Host.
type host struct {
	*dataplane.Plane
	n *Node
}

// Storage names the directory in full, for whoever reads it on another machine.
func (h host) Storage() dataapi.Storage {
	s := h.Plane.Storage()
	if dir, err := filepath.Abs(s.Dir); err == nil {
		s.Dir = dir
	}
	return s
}

// Quorum asks the controller, which alone knows how far the members are.
func (h host) Quorum(ctx context.Context) (kafka.Quorum, error) {
	s, err := h.n.control.QuorumStatus(ctx)
	if err != nil {
		return kafka.Quorum{}, err
	}
	out := kafka.Quorum{Controller: s.Controller}
	if s.Term != nil {
		out.Term = *s.Term
	}
	if s.Applied != nil {
		out.Committed = *s.Applied
	}
	for _, m := range s.Members {
		one := kafka.QuorumMember{Node: m.Node, Voter: m.Voter, End: -1}
		if m.Lag != nil && s.LastIndex != nil {
			one.End = int64(*s.LastIndex) - int64(*m.Lag)
			one.CaughtUp = *m.Lag == 0 && m.Alive != nil && *m.Alive
		}
		if m.Node == s.Controller && s.LastIndex != nil {
			one.End, one.CaughtUp = int64(*s.LastIndex), true
		}
		out.Members = append(out.Members, one)
	}
	return out, nil
}

// Recover implements kafka.Host.
func (h host) Recover(ctx context.Context, ids []model.Partition) []error {
	recoveries := make([]adminapi.Recovery, len(ids))
	for i, id := range ids {
		recoveries[i].Partition = id
	}
	(&backend{Plane: h.n.control, n: h.n}).Recover(ctx, recoveries, false)
	out := make([]error, len(ids))
	for i, r := range recoveries {
		if r.Refusal != nil {
			out[i] = r.Refusal
		}
	}
	return out
}

var _ kafka.Host = host{}
