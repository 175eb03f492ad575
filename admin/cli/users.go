package cli

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/text"
)

func (a *app) usersCommand() *cobra.Command {
	return newGroup("users", "Users, their passwords and roles",
		`Users, their passwords and roles.

Kafka clients log in with the same names and passwords (SCRAM).`,
		a.usersCreateCommand(), a.usersListCommand(), a.usersAlterCommand(), a.usersDeleteCommand())
}

func (a *app) usersCreateCommand() *cobra.Command {
	var request adminv1.CreateUserRequest
	passwordFile := ""
	c := &cobra.Command{
		Use: "create NAME", Short: "Create a user, and print the password once",
		Long: `Create a user, and print the password once.

A password is made unless --password-file has one. The cluster keeps only what it can be
checked against. The first admin of a cluster that was formed with --secure switches
authorization on, so log in next.`,
		Example: "  ister admin users create anna --role admin\n  ister admin users create billing --password-file billing.txt",
		Args:    oneArgument("NAME", "anna"),
		RunE: a.run(func(c *call) error {
			request.Name = names.User(c.args[0])
			if err := c.password(passwordFile, &request.Password); err != nil {
				return err
			}
			r, err := c.Access.CreateUser(c.context, &request)
			if err != nil {
				return err
			}
			words := fmt.Sprintf("Created user %s, with %s.", request.GetName(), rolesOf(r.GetUser()))
			if slices.Contains(r.GetUser().GetRoles(), "admin") && c.needsLogin() {
				words += " Authorization is on, so log in next: ister admin login " + text.Word(request.GetName())
			}
			return c.printPassword(r, r.GetPassword(), words)
		}),
	}
	c.Flags().StringArrayVar(&request.Roles, "role", nil, "a role, as roles list shows them; can be repeated")
	c.Flags().StringVar(&passwordFile, "password-file", "", "file with the password")
	c.Flags().BoolVar(&request.WithoutPassword, "no-password", false, "for a user who only logs in with a certificate")
	return c
}

// needsLogin reports that the cluster refuses this caller for want of a login, as it does after its first admin.
func (c *call) needsLogin() bool {
	_, err := c.Access.ListUsers(c.context, &adminv1.ListUsersRequest{})
	return client.IsReason(err, "LOGIN_REQUIRED")
}

func rolesOf(u *adminv1.User) string { return cmp.Or(strings.Join(u.GetRoles(), ", "), "no role") }

// printPassword puts a new password alone on the standard output, so that it can go to a file.
func (c *call) printPassword(r proto.Message, password, words string) error {
	err := c.print(r, func(w io.Writer) {
		if password != "" {
			fmt.Fprintln(w, password)
		}
	})
	if err == nil && c.output == formatTable {
		fmt.Fprintln(c.stderr, words)
	}
	return err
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

func (a *app) usersAlterCommand() *cobra.Command {
	var request adminv1.AlterUserRequest
	passwordFile := ""
	c := &cobra.Command{
		Use: "alter NAME", Short: "Change the password or the roles of a user",
		Long: `Change the password or the roles of a user.

A new password revokes the user's tokens and logins, and ends the connections that used
them or the old password.`,
		Example: "  ister admin users alter anna --new-password\n  ister admin users alter anna --grant operator --revoke admin",
		Args:    oneArgument("NAME", "anna"),
		RunE: a.run(func(c *call) error {
			request.Name = names.User(c.args[0])
			if err := c.password(passwordFile, &request.Password); err != nil {
				return err
			}
			// A new password ends the user's logins. So it is made here, where it is still known if the answer is lost.
			made := ""
			if request.GetNewPassword() && request.GetPassword() == "" {
				made = rand.Text()
				request.Password = made
			}
			r, err := c.Access.AlterUser(c.context, &request)
			if err != nil {
				isUnknown := client.AsRefusal(err) == nil || client.IsReason(err, client.ReasonOutcomeUnknown)
				if made != "" && isUnknown {
					_ = c.printPassword(&adminv1.AlterUserResponse{Password: made}, made, "That may be the password now.")
				}
				return err
			}
			r.Password = made
			words := fmt.Sprintf("%s has %s.", request.GetName(), rolesOf(r.GetUser()))
			if request.GetPassword() != "" {
				words += " The password is set, and tokens and logins from an earlier one are revoked."
			}
			return c.printPassword(r, r.GetPassword(), words)
		}),
	}
	c.Flags().BoolVar(&request.NewPassword, "new-password", false, "make a new password, and print it once")
	c.Flags().StringVar(&passwordFile, "password-file", "", "file with the new password")
	c.Flags().StringArrayVar(&request.Grant, "grant", nil, "a role to give; can be repeated")
	c.Flags().StringArrayVar(&request.Revoke, "revoke", nil, "a role to take away; can be repeated")
	return c
}

func (a *app) usersDeleteCommand() *cobra.Command {
	return &cobra.Command{
		Use: "delete NAME", Short: "Delete a user with its password, roles, tokens and ACLs", Args: oneArgument("NAME", "anna"),
		Long: `Delete a user with its password, roles, tokens and ACLs.

ACLs that deny stay, since a certificate or an OIDC token may still have that name.`,
		RunE: a.run(func(c *call) error {
			return show(c, c.Access.DeleteUser, &adminv1.DeleteUserRequest{Name: names.User(c.args[0])},
				func(w io.Writer, r *adminv1.DeleteUserResponse) {
					fmt.Fprintf(w, "Deleted user %s.\n", names.User(c.args[0]))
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
		a.tokensCreateCommand(), a.tokensListCommand(), a.tokensRevokeCommand())
}

func (a *app) tokensCreateCommand() *cobra.Command {
	var request adminv1.CreateTokenRequest
	valid := 30 * 24 * time.Hour
	c := &cobra.Command{
		Use: "create", Short: "Create a token, and print it once", Example: "  ister admin tokens create --user ci --valid 24h --note nightly > token",
		Args: noArguments,
		RunE: a.run(func(c *call) error {
			if valid < time.Second {
				return c.wrong("--valid", valid.String(), "a second or more")
			}
			if request.GetUser() == "" && c.command.Flags().Changed("user") { // It would be the caller's own.
				return c.wrong("--user", "nothing", "the name of a user")
			}
			request.ValidSeconds = int64(valid / time.Second)
			r, err := c.Access.CreateToken(c.context, &request)
			if err != nil {
				return err
			}
			return c.printPassword(r, r.GetToken(), fmt.Sprintf("Valid for %s until %s.", r.GetInfo().GetUser(), moment(r.GetInfo().GetExpiresAt())))
		}),
	}
	c.Flags().StringVar(&request.User, "user", "", "whose token it is (default: yours)")
	c.Flags().DurationVar(&valid, "valid", valid, "how long it is valid")
	c.Flags().StringVar(&request.Note, "note", "", "what it is for")
	return c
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

func (a *app) tokensRevokeCommand() *cobra.Command {
	return &cobra.Command{
		Use: "revoke ID", Short: "Revoke a token", Args: oneArgument("ID", "3f9c1a7e5b20d844"),
		RunE: a.run(func(c *call) error {
			return show(c, c.Access.RevokeToken, &adminv1.RevokeTokenRequest{Id: c.args[0]},
				func(w io.Writer, r *adminv1.RevokeTokenResponse) { fmt.Fprintf(w, "Token %s is revoked.\n", c.args[0]) })
		}),
	}
}
