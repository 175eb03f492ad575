package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/text"
)

func (a *app) usersCommand() *cobra.Command {
	return newGroup("users", "Users, their passwords and roles",
		`Users, their passwords and roles.

Kafka clients log in with the same names and passwords (SCRAM).`,
		a.usersListCommand())
}

func init() {
	adjusts(ops.CreateUser, func(_ *app, c *cobra.Command, in *ops.NewUser) {
		c.Args = oneArgument("NAME", "anna")
		c.Flags().StringArrayVar(&in.Roles, "role", nil, "a role, as roles list shows them; can be repeated")
		passwordFlag(c, &in.Password, "file with the password")
	})
	printsWith(ops.CreateUser, func(w io.Writer, c *call, _ ops.NewUser, r *adminv1.CreateUserResponse) {
		user := r.GetUser()
		words := fmt.Sprintf("Created user %s, with %s.", user.GetName(), rolesOf(user))
		if slices.Contains(user.GetRoles(), "admin") && c.needsLogin() {
			words += " Authorization is on, so log in next: ister admin login " + text.Word(user.GetName())
		}
		c.printSecret(w, r.GetPassword(), words)
	})
	adjusts(ops.AlterUser, func(_ *app, c *cobra.Command, in *ops.UserChange) {
		c.Args = oneArgument("NAME", "anna")
		c.Flags().StringArrayVar(&in.Grant, "grant", nil, "a role to give; can be repeated")
		c.Flags().StringArrayVar(&in.Revoke, "revoke", nil, "a role to take away; can be repeated")
		passwordFlag(c, &in.Password, "file with the new password")
	})
	printsWith(ops.AlterUser, func(w io.Writer, c *call, in ops.UserChange, r *adminv1.AlterUserResponse) {
		words := fmt.Sprintf("%s has %s.", r.GetUser().GetName(), rolesOf(r.GetUser()))
		switch {
		case c.report.Result.Extent != client.Done:
			words = "That may be the password now."
		case in.NewPassword || in.Password != "":
			words += " The password is set, and tokens and logins from an earlier one are revoked."
		}
		c.printSecret(w, r.GetPassword(), words)
	})
	adjusts(ops.CreateToken, func(_ *app, c *cobra.Command, in *ops.NewToken) {
		afterInputs(c, func() error {
			if in.User == "" && c.Flags().Changed("user") { // It would be the caller's own.
				return (&call{command: c}).wrong("--user", "nothing", "the name of a user")
			}
			return nil
		})
	})
	printsWith(ops.CreateToken, func(w io.Writer, c *call, _ ops.NewToken, r *adminv1.CreateTokenResponse) {
		info := r.GetInfo()
		c.printSecret(w, r.GetToken(), fmt.Sprintf("Valid for %s until %s.", info.GetUser(), moment(info.GetExpiresAt())))
	})
}

// passwordFlag has a command read a password from the file that --password-file names.
func passwordFlag(c *cobra.Command, password *string, usage string) {
	file := c.Flags().String("password-file", "", usage)
	afterInputs(c, func() error { return (&call{command: c, stderr: c.ErrOrStderr()}).password(*file, password) })
}

// needsLogin reports that the cluster refuses this caller for want of a login, as it does after its first admin.
func (c *call) needsLogin() bool {
	_, err := c.Access.ListUsers(c.context, &adminv1.ListUsersRequest{})
	return client.IsReason(err, "LOGIN_REQUIRED")
}

func rolesOf(u *adminv1.User) string { return cmp.Or(strings.Join(u.GetRoles(), ", "), "no role") }

// printSecret puts a new password or token alone on the standard output, so that it can go to a file.
func (c *call) printSecret(w io.Writer, secret, words string) {
	if secret != "" {
		fmt.Fprintln(w, secret)
	}
	fmt.Fprintln(c.stderr, words)
}

func (a *app) usersListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the users and their roles", Args: noArguments,
		RunE: a.run(func(c *call) error {
			return show(c, c.Access.ListUsers, &adminv1.ListUsersRequest{},
				func(w io.Writer, r *adminv1.ListUsersResponse) {
					t := newTable("NAME", "ROLES", "MECHANISMS", "CREATED")
					for _, u := range r.GetUsers() {
						t.row(u.GetName(), orDash(strings.Join(u.GetRoles(), ",")), orDash(strings.Join(u.GetMechanisms(), ",")), moment(u.GetCreatedAt()))
					}
					t.print(w)
				})
		}),
	}
}

func (a *app) rolesCommand() *cobra.Command {
	show := &cobra.Command{
		Use: "list", Short: "List the roles and who has them", Args: noArguments,
		RunE: a.run(func(c *call) error {
			return show(c, c.Access.ListRoles, &adminv1.ListRolesRequest{},
				func(w io.Writer, r *adminv1.ListRolesResponse) {
					for _, role := range r.GetRoles() {
						fmt.Fprintf(w, "%s", role.GetName())
						if role.GetSummary() != "" {
							fmt.Fprintf(w, ": %s", role.GetSummary())
						}
						fmt.Fprintln(w)
						if len(role.GetUsers()) > 0 {
							fmt.Fprintf(w, "  users: %s\n", strings.Join(role.GetUsers(), ", "))
						}
						for _, rule := range role.GetRules() {
							if !rule.GetBuiltIn() {
								fmt.Fprintf(w, "  %s\n", ruleWords(rule))
							}
						}
					}
				})
		}),
	}
	return newGroup("roles", "Roles: ACLs that users share",
		`Roles: ACLs that users share.

admin, operator, writer and reader exist always. Any other role is made by its first
ACL, such as: ister admin acls allow Role:payments write 'topic:pay-*'. Users get roles
with users create and users alter.`, show)
}

func (a *app) tokensCommand() *cobra.Command {
	return newGroup("tokens", "Tokens with which programs authenticate to the admin API",
		`Tokens with which programs authenticate to the admin API.

Each belongs to a user, may what the user may, and expires. The cluster keeps only a hash.
A program sends it as "Authorization: Bearer TOKEN", or gives it to ister admin with
--token-file. People log in with ister admin login.`,
		a.tokensListCommand())
}

func (a *app) tokensListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the tokens, without their secrets", Args: noArguments,
		RunE: a.run(func(c *call) error {
			return show(c, c.Access.ListTokens, &adminv1.ListTokensRequest{},
				func(w io.Writer, r *adminv1.ListTokensResponse) {
					t := newTable("ID", "USER", "EXPIRES", "NOTE")
					for _, k := range r.GetTokens() {
						t.row(k.GetId(), k.GetUser(), expiry(k.GetExpiresAt(), k.GetExpired()), orDash(k.GetNote()))
					}
					t.print(w)
				})
		}),
	}
}
