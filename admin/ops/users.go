package ops

import (
	"context"
	"crypto/rand"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/names"
)

// NewUser is a user to create. Without a password, the cluster makes one.
type NewUser struct {
	Name       string `arg:"NAME" doc:"the user"`
	NoPassword bool   `doc:"for a user who only logs in with a certificate"`
	Roles      []string
	Password   string
}

// CreateUser creates a user.
var CreateUser = define(Op[NewUser, *adminv1.CreateUserResponse]{
	Info: Info{
		Command: "users create NAME", Risk: Additive, Short: "Create a user, and print the password once",
		Long: `Create a user, and print the password once.

A password is made unless --password-file has one. The cluster keeps only what it can be
checked against. The first admin of a cluster that was formed with --secure switches
authorization on, so log in next.`,
		Example: `  ister admin users create anna --role admin
  ister admin users create billing --password-file billing.txt`,
	},
	Send: func(ctx context.Context, c Cluster, in NewUser) (*adminv1.CreateUserResponse, error) {
		return c.Access.CreateUser(ctx, &adminv1.CreateUserRequest{
			Name: names.User(in.Name), Password: in.Password, Roles: in.Roles, WithoutPassword: in.NoPassword,
		})
	},
})

// UserChange changes the password or the roles of a user.
type UserChange struct {
	Name          string `arg:"NAME" doc:"the user"`
	NewPassword   bool   `doc:"make a new password, and print it once"`
	Password      string
	Grant, Revoke []string
}

// AlterUser changes a user. If it is unknown whether a new password was set, the error comes with that password.
var AlterUser = define(Op[UserChange, *adminv1.AlterUserResponse]{
	Info: Info{
		Command: "users alter NAME", Risk: Disruptive, Short: "Change the password or the roles of a user",
		Long: `Change the password or the roles of a user.

A new password revokes the user's tokens and logins, and ends the connections that used
them or the old password.`,
		Example: `  ister admin users alter anna --new-password
  ister admin users alter anna --grant operator --revoke admin`,
	},
	Send: func(ctx context.Context, c Cluster, in UserChange) (*adminv1.AlterUserResponse, error) {
		// A new password ends the user's logins. So it is made here, where it is still known if the answer is lost.
		made := ""
		if in.NewPassword && in.Password == "" {
			made = rand.Text()
			in.Password = made
		}
		r, err := c.Access.AlterUser(ctx, &adminv1.AlterUserRequest{
			Name: names.User(in.Name), Password: in.Password, NewPassword: in.NewPassword, Grant: in.Grant, Revoke: in.Revoke,
		})
		isUnknown := client.AsRefusal(err) == nil || client.IsReason(err, client.ReasonOutcomeUnknown)
		switch {
		case err == nil:
			r.Password = made
		case made != "" && isUnknown:
			r = &adminv1.AlterUserResponse{Password: made}
		}
		return r, err
	},
})

// UserName names a user.
type UserName struct {
	Name string `arg:"NAME" doc:"the user"`
}

// DeleteUser deletes a user.
var DeleteUser = define(Op[UserName, *adminv1.DeleteUserResponse]{
	Info: Info{
		Command: "users delete NAME", Risk: Destructive, Short: "Delete a user with its password, roles, tokens and ACLs",
		Long: `Delete a user with its password, roles, tokens and ACLs.

ACLs that deny stay, since a certificate or an OIDC token may still have that name.`,
	},
	Send: func(ctx context.Context, c Cluster, in UserName) (*adminv1.DeleteUserResponse, error) {
		return c.Access.DeleteUser(ctx, &adminv1.DeleteUserRequest{Name: names.User(in.Name)})
	},
	Summary: func(in UserName, _ *adminv1.DeleteUserResponse) string { return "Deleted user " + names.User(in.Name) },
})
