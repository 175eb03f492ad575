package node

import (
	"context"

	"github.com/ister-mq/ister/broker/internal/adminapi"
	"github.com/ister-mq/ister/broker/internal/controlplane"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// backend is the node as the admin API sees it. What it does not answer by itself is the control plane's.
type backend struct {
	*controlplane.Plane
	adminapi.Groups
	adminapi.Transactions
	adminapi.Standbys
	n *Node
}

var (
	_ adminapi.Backend     = (*backend)(nil)
	_ adminapi.ReplicaLogs = (*backend)(nil)
)

func (b *backend) Ready() (bool, []string) { return b.n.Ready() }

func (b *backend) Propose(ctx context.Context, cmd metadata.Command) (any, error) {
	if err := metadata.CheckText(cmd); err != nil {
		return nil, err
	}
	switch c := cmd.(type) { // A hold involves the leaders of partitions, and needs no controller.
	case *metadata.HoldCompaction:
		return b.n.data.HoldCompaction(ctx, c)
	case *metadata.ReleaseCompaction:
		return nil, b.n.data.ReleaseCompaction(ctx, c)
	}
	return b.n.control.Propose(ctx, cmd)
}

// ReplicaLog implements adminapi.ReplicaLogs.
func (b *backend) ReplicaLog(id model.Partition) adminapi.ReplicaLog {
	if log := b.n.data.LogOf(id); log != nil {
		return log
	}
	return nil
}
