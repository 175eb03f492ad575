package ops

import (
	"context"

	"github.com/ister-mq/ister/admin/adminv1"
)

// TLSChange sets the mode of TLS, or takes the next step to another CA.
type TLSChange struct {
	Mode     adminv1.Tls_Mode
	RotateCA bool
	DryRun   bool
}

// ChangeTLS changes the mode of TLS, or the CA.
var ChangeTLS = define(Op[TLSChange, *adminv1.ChangeTlsResponse]{
	Info: Info{Risk: Disruptive, Short: "Change the mode of TLS, or the CA"},
	Send: func(ctx context.Context, c Cluster, in TLSChange) (*adminv1.ChangeTlsResponse, error) {
		return c.Cluster.ChangeTls(ctx, &adminv1.ChangeTlsRequest{Mode: in.Mode, RotateCa: in.RotateCA, DryRun: in.DryRun})
	},
})
