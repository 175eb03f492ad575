package ops

import (
	"context"

	"github.com/ister-mq/ister/admin/adminv1"
)

// BrokerSettings change for one broker, or with the id 0 for all.
type BrokerSettings struct {
	BrokerID int32
	Set      map[string]string
	Unset    []string
	DryRun   bool
}

// AlterBrokerConfig changes settings of running brokers.
var AlterBrokerConfig = define(Op[BrokerSettings, *adminv1.AlterBrokerConfigResponse]{
	Info: Info{Risk: Destructive, IsRepeatable: true, Short: "Change settings of running brokers"},
	Send: func(ctx context.Context, c Cluster, in BrokerSettings) (*adminv1.AlterBrokerConfigResponse, error) {
		return c.BrokerConfig.AlterBrokerConfig(ctx, &adminv1.AlterBrokerConfigRequest{
			BrokerId: in.BrokerID, Config: in.Set, DeleteConfig: in.Unset, DryRun: in.DryRun,
		})
	},
})
