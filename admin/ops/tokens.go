package ops

import (
	"context"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
)

// NewToken is a token to create.
type NewToken struct {
	User  string        `doc:"whose token it is (default: yours)"`
	Valid time.Duration `default:"720h" min:"1" doc:"how long it is valid"`
	Note  string        `doc:"what it is for"`
}

// CreateToken creates a token for the admin API.
var CreateToken = define(Op[NewToken, *adminv1.CreateTokenResponse]{
	Info: Info{
		Command: "tokens create", Risk: Additive, Short: "Create a token, and print it once",
		Example: "  ister admin tokens create --user ci --valid 24h --note nightly > token",
	},
	Send: func(ctx context.Context, c Cluster, in NewToken) (*adminv1.CreateTokenResponse, error) {
		return c.Access.CreateToken(ctx, &adminv1.CreateTokenRequest{
			User: in.User, ValidSeconds: int64(in.Valid / time.Second), Note: in.Note,
		})
	},
})

// TokenID names a token.
type TokenID struct {
	ID string `arg:"ID" doc:"the token's id, as the list shows it"`
}

// RevokeToken revokes a token.
var RevokeToken = define(Op[TokenID, *adminv1.RevokeTokenResponse]{
	Info: Info{Command: "tokens revoke ID", Risk: Destructive, Short: "Revoke a token"},
	Send: func(ctx context.Context, c Cluster, in TokenID) (*adminv1.RevokeTokenResponse, error) {
		return c.Access.RevokeToken(ctx, &adminv1.RevokeTokenRequest{Id: in.ID})
	},
	Summary: func(in TokenID, _ *adminv1.RevokeTokenResponse) string { return "Token " + in.ID + " is revoked" },
})
