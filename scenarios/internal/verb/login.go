package verb

import (
	"context"

	"github.com/ister-mq/ister/admin/ops"
)

// In a secure run clients log in by certificate, as this user, and the cluster serves nobody else.
const (
	User = "scenario"
	// CAFile and CertificateFile are in the directory of the run.
	CAFile          = "ca.pem"
	CertificateFile = "client.pem"
)

// requireLogins makes the user of this run, and has the cluster serve only those who may.
func requireLogins(ctx context.Context, env *ClusterEnv) error {
	admin, err := env.Admin()
	if err != nil {
		return err
	}
	if _, err := ops.CreateUser.Call(ctx, admin, ops.NewUser{Name: User, Roles: []string{"admin"}}); err != nil {
		return err
	}
	// That admin has switched authorization on, unless the brokers are of an earlier release.
	_, err = ops.SwitchAccess.Call(ctx, admin, ops.Authorization{})
	return err
}
