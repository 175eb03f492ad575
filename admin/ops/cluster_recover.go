package ops

import (
	"context"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// Recovery confirms the loss that a dry run has named. Without a confirmation, nothing is changed.
type Recovery struct {
	Confirm        string `doc:"do it, and lose what the dry run with this confirmation named"`
	AcceptDataLoss bool   `doc:"give up the records that no survivor has"`
	DryRun         bool
}

// RecoverCluster makes a quorum of the brokers that are left.
var RecoverCluster = define(Op[Recovery, *adminv1.RecoverClusterResponse]{
	Info: Info{
		Command: "cluster recover", Risk: Destructive,
		Short: "Go on without the majority of the voters, when it is lost for ever",
		Long: `Go on without the majority of the voters, when it is lost for ever.

A cluster elects no controller while most of its voters are down. If you can start one
of them again, do that, and nothing is lost. If their machines or disks are gone for
ever, ask any broker that is left. The one with the newest metadata becomes the only
voter, the others that answer follow it by themselves, and no broker has to be
restarted. Brokers that do not answer are given up: their replicas are made anew on
others, and they are told to stop when they come back.

Without --confirm, or with --dry-run, nothing is changed. The command then says what is
lost, and which confirmation to give. If a partition would lose records, --accept-data-loss
is needed too.`,
		Example: `  ister admin cluster recover --unsafe --dry-run
  ister admin cluster recover --unsafe --confirm lose-1f2e3d4c`,
	},
	Send: func(ctx context.Context, c Cluster, in Recovery) (*adminv1.RecoverClusterResponse, error) {
		return c.Cluster.RecoverCluster(ctx, &adminv1.RecoverClusterRequest{
			DryRun: in.DryRun || in.Confirm == "", Confirmation: in.Confirm, AcceptDataLoss: in.AcceptDataLoss,
		})
	},
	Judge: func(_ context.Context, _ Cluster, in Recovery, r *adminv1.RecoverClusterResponse, _ bool) client.Result {
		if in.Confirm != "" {
			return client.Whole
		}
		return client.Result{
			Extent: client.Partly, Reason: adminv1.Reason_UNCLEAN_ELECTION_REFUSED.String(), Subject: "confirmation",
			Message: "the cluster was not recovered: the loss is not confirmed",
			Advice:  "repeat the command with " + ConfirmationFlags(r),
		}
	},
})

// ConfirmationFlags are those that carry out the recovery of a dry run.
func ConfirmationFlags(r *adminv1.RecoverClusterResponse) string {
	flags := "--confirm " + r.GetConfirmation()
	if len(r.GetDamaged()) > 0 {
		flags += " --accept-data-loss"
	}
	return flags
}
