package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

func joinTokensGroup() *cobra.Command {
	return newGroup("join-tokens", "Tokens with which brokers join by themselves",
		`Tokens with which brokers join by themselves.

A broker that is started with --auto-join, --seed-nodes and --join-token-file is let in,
activated and given its share without another command. The cluster keeps only a hash of
each token.`)
}

func init() {
	printsWith(ops.CreateJoinToken, func(w io.Writer, c *call, _ ops.JoinTokenInput, r *adminv1.CreateJoinTokenResponse) {
		fmt.Fprintln(w, r.GetToken())
		fmt.Fprintf(c.stderr, "Valid for %s until %s.\n",
			plural.Count(r.GetInfo().GetUsesLeft(), "broker"), moment(r.GetInfo().GetExpiresAt()))
	})
	prints(ops.ListJoinTokens, func(w io.Writer, r *adminv1.ListJoinTokensResponse) {
		t := newTable("ID", "USES LEFT", "EXPIRES", "JOINED", "CREATED BY")
		for _, k := range r.GetTokens() {
			t.row(k.GetId(), number(k.GetUsesLeft()), expiry(k.GetExpiresAt(), k.GetExpired()), list(k.GetNodeIds()), orDash(k.GetActor()))
		}
		t.print(w)
	})
}
