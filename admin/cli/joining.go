package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

func (a *app) joinTokensCommand() *cobra.Command {
	return newGroup("join-tokens", "Tokens with which brokers join by themselves",
		`Tokens with which brokers join by themselves.

A broker that is started with --auto-join, --seed-nodes and --join-token-file is let in,
activated and given its share without another command. The cluster keeps only a hash of
each token.`,
		a.createTokenCommand(), a.listTokensCommand(), a.revokeTokenCommand())
}

func (a *app) createTokenCommand() *cobra.Command {
	var request adminv1.CreateJoinTokenRequest
	valid := time.Hour
	c := &cobra.Command{
		Use: "create", Short: "Create a token, and print it once",
		Long: `Create a token, and print it once.

The token is all that goes to the standard output, so that it can be written to the file
that --join-token-file names.`,
		Example: "  ister admin cluster join-tokens create --uses 2 > join-token",
		Args:    noArguments,
		RunE: a.run(func(c *call) error {
			if valid < time.Second {
				return c.misuse(fmt.Sprintf("--valid: got %s, expected a second or more", valid), "give a time such as 30m or 24h")
			}
			request.ValidSeconds = int64(valid / time.Second)
			r, err := c.Cluster.CreateJoinToken(c.context, &request)
			if err != nil {
				return err
			}
			if err := c.print(r, func(w io.Writer) { fmt.Fprintln(w, r.GetToken()) }); err != nil {
				return err
			}
			if c.output == formatTable {
				fmt.Fprintf(c.stderr, "Valid for %s until %s.\n", plural.Count(int(r.GetInfo().GetUsesLeft()), "broker"), moment(r.GetInfo().GetExpiresAt()))
			}
			return nil
		}),
	}
	c.Flags().DurationVar(&valid, "valid", valid, "how long it is valid")
	c.Flags().Int32Var(&request.Uses, "uses", 1, "how many brokers may join with it")
	return c
}

func (a *app) listTokensCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the tokens, without their secrets", Args: noArguments,
		RunE: a.run(func(c *call) error {
			return show(c, c.Cluster.ListJoinTokens, &adminv1.ListJoinTokensRequest{},
				func(w io.Writer, r *adminv1.ListJoinTokensResponse) {
					t := newTable("ID", "USES LEFT", "EXPIRES", "JOINED", "CREATED BY")
					for _, k := range r.GetTokens() {
						t.row(k.GetId(), number(k.GetUsesLeft()), expiry(k.GetExpiresAt(), k.GetExpired()), list(k.GetNodeIds()), orDash(k.GetActor()))
					}
					t.print(w)
				})
		}),
	}
}

func (a *app) revokeTokenCommand() *cobra.Command {
	return &cobra.Command{
		Use: "revoke ID", Short: "Revoke a token; brokers that have joined with it stay", Args: oneArgument("ID", "3f9c1a7e"),
		RunE: a.run(func(c *call) error {
			return show(c, c.Cluster.RevokeJoinToken, &adminv1.RevokeJoinTokenRequest{Id: c.args[0]},
				func(w io.Writer, r *adminv1.RevokeJoinTokenResponse) {
					fmt.Fprintf(w, "Join token %s is revoked.\n", c.args[0])
				})
		}),
	}
}

func (a *app) votersCommand() *cobra.Command {
	var accepted *fewerVoters
	set := &cobra.Command{
		Use: "set N", Short: "Have the controller keep 1, 3, 5 or 7 voters by itself",
		Long: `Have the controller keep 1, 3, 5 or 7 voters by itself.

It promotes active brokers while there are fewer, and a successor before a voter is
decommissioned. It never takes a vote away by itself: see cluster demote-node. With 0
voters are chosen by hand.`,
		Args: oneArgument("N", "3"),
		RunE: a.run(func(c *call) error {
			n, err := userinput.Int(c.args[0])
			if err != nil || n != int64(int32(n)) {
				return c.misuse(fmt.Sprintf("N: got %q, expected a number", c.args[0]), "give 1, 3, 5 or 7, or 0")
			}
			r, err := c.Cluster.SetVoters(c.context, &adminv1.SetVotersRequest{Voters: int32(n)})
			if err != nil {
				return err
			}
			accepted.mark(r.GetWarnings())
			return c.print(r, func(w io.Writer) {
				if r.GetWantedVoters() == 0 {
					fmt.Fprintln(w, "Voters are chosen by hand.")
				} else {
					fmt.Fprintf(w, "The controller keeps %s.\n", plural.Count(r.GetWantedVoters(), "voter"))
				}
				printFindings(w, r.GetWarnings())
				fmt.Fprintf(w, "Voters: %s\n", list(r.GetVoters()))
			})
		}),
	}
	accepted = acceptFewerVotersFlag(set)
	return newGroup("voters", "How many voters the controller keeps by itself", "How many voters the controller keeps by itself. cluster status shows them.", set)
}
