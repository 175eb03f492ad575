package ops

import (
	"context"
	"fmt"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// JoinTokenInput bounds a join token. The cluster has defaults for zero.
type JoinTokenInput struct {
	Uses  int32         `default:"1" min:"1" max:"1000" doc:"how many brokers may join with it"`
	Valid time.Duration `default:"1h" min:"1" max:"2592000" doc:"how long it is valid"`
}

// CreateJoinToken creates a join token.
var CreateJoinToken = define(Op[JoinTokenInput, *adminv1.CreateJoinTokenResponse]{
	Info: Info{
		Command: "cluster join-tokens create", Tool: "cluster_join_token", Risk: Additive,
		Short: "Create a token, and print it once",
		Long: `Create a token, and print it once.

The token is all that goes to the standard output, so that it can be written to the file
that --join-token-file names.`,
		Example: "  ister admin cluster join-tokens create --uses 2 > join-token",
	},
	Send: func(ctx context.Context, c Cluster, in JoinTokenInput) (*adminv1.CreateJoinTokenResponse, error) {
		return c.Cluster.CreateJoinToken(ctx, &adminv1.CreateJoinTokenRequest{
			Uses: in.Uses, ValidSeconds: int64(in.Valid / time.Second),
		})
	},
	Summary: func(_ JoinTokenInput, r *adminv1.CreateJoinTokenResponse) string {
		return fmt.Sprintf("Join token %s is good for %s; its text is told only now",
			r.GetInfo().GetId(), plural.Count(r.GetInfo().GetUsesLeft(), "broker"))
	},
})

// ListJoinTokens lists the join tokens.
var ListJoinTokens = define(Op[None, *adminv1.ListJoinTokensResponse]{
	Info: Info{Command: "cluster join-tokens list", Risk: ReadOnly, Short: "List the tokens, without their secrets"},
	Send: func(ctx context.Context, c Cluster, _ None) (*adminv1.ListJoinTokensResponse, error) {
		return c.Cluster.ListJoinTokens(ctx, &adminv1.ListJoinTokensRequest{})
	},
})

// RevokeJoinTokenInput names a join token.
type RevokeJoinTokenInput struct {
	ID string `arg:"ID" doc:"the token's id, as the list shows it"`
}

// RevokeJoinToken revokes a join token.
var RevokeJoinToken = define(Op[RevokeJoinTokenInput, *adminv1.RevokeJoinTokenResponse]{
	Info: Info{
		Command: "cluster join-tokens revoke ID", Risk: Destructive,
		Short: "Revoke a token; brokers that have joined with it stay",
	},
	Send: func(ctx context.Context, c Cluster, in RevokeJoinTokenInput) (*adminv1.RevokeJoinTokenResponse, error) {
		return c.Cluster.RevokeJoinToken(ctx, &adminv1.RevokeJoinTokenRequest{Id: in.ID})
	},
	Summary: func(in RevokeJoinTokenInput, _ *adminv1.RevokeJoinTokenResponse) string {
		return "Join token " + in.ID + " is revoked"
	},
})
