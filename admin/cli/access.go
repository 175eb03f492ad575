package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
)

func (a *app) accessCommand() *cobra.Command {
	return newGroup("access", "Who may do what: switch authorization on, and ask for reasons",
		`Who may do what: switch authorization on, and ask for reasons.

At first everybody may do everything. A cluster that was formed with --secure switches
authorization on with its first admin. Any other cluster also needs the last line:

  ister admin users create anna --role admin
  ister admin login anna
  ister admin access enable

From then on nobody may do anything that no ACL allows. ACLs are made with acls, and
come with the roles of users. The cluster refuses every change that would leave no admin.`,
		a.accessStatusCommand())
}

func (a *app) accessStatusCommand() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Say whether authorization is on, and who you are", Args: noArguments,
		RunE: a.run(func(c *call) error {
			return show(c, c.Access.GetAccess, &adminv1.GetAccessRequest{},
				func(w io.Writer, r *adminv1.GetAccessResponse) {
					if r.GetEnabled() {
						fmt.Fprintln(w, "Authorization is on: nobody may do anything that no ACL allows.")
					} else {
						fmt.Fprintln(w, "Authorization is off: everybody who reaches the cluster may do everything.")
					}
					roles := cmp.Or(strings.Join(r.GetRoles(), ", "), "no role")
					fmt.Fprintf(w, "You are %s, with %s, and may call %d admin methods.\n", r.GetPrincipal(), roles, len(r.GetMay()))
					if len(r.GetAdmins()) > 0 {
						fmt.Fprintf(w, "Admins: %s\n", strings.Join(r.GetAdmins(), ", "))
					}
				})
		}),
	}
}

func init() {
	alsoAs(ops.SwitchAccess,
		ops.Info{Command: "access disable", Short: "Switch authorization off: everybody may do everything again"},
		func(in *ops.Authorization) { in.Off = true })
	adjusts(ops.Explain, func(_ *app, c *cobra.Command, _ *ops.Question) {
		c.Args = arguments("USER ACTION RESOURCE", "anna read topic:orders")
	})
	printsWith(ops.Explain, func(w io.Writer, _ *call, in ops.Question, r *adminv1.ExplainResponse) {
		may := "may not"
		if r.GetAllowed() {
			may = "may"
		}
		fmt.Fprintf(w, "%s %s %s %s: ", in.User, may, in.Action, in.Resource)
		if r.GetRule() == nil {
			fmt.Fprintln(w, "no rule allows it.")
		} else {
			fmt.Fprintf(w, "a rule says %s.\n", ruleWords(r.GetRule()))
		}
		if !r.GetEnabled() {
			fmt.Fprintln(w, "Authorization is off, so the ACLs do not count yet: see `ister admin access --help`.")
		}
	})
}

// arguments wants as many arguments as there are words in names.
func arguments(names, example string) cobra.PositionalArgs {
	return func(command *cobra.Command, args []string) error {
		if want := len(strings.Fields(names)); len(args) != want {
			return misuse(command, fmt.Sprintf("%d arguments, expected %d: %s", len(args), want, names), fmt.Sprintf("for example: %s %s", command.CommandPath(), example))
		}
		return nil
	}
}

// ruleWords gives "allow User:anna read topic:orders".
func ruleWords(r *adminv1.Rule) string {
	s := fmt.Sprintf("%s %s %s %s", r.GetEffect(), r.GetPrincipal(), r.GetAction(), ruleResource(r))
	if r.GetHost() != "" {
		s += " from " + r.GetHost()
	}
	return s
}

// ruleResource tells a name that ends in a star from a prefix.
func ruleResource(r *adminv1.Rule) string {
	if r.GetLiteral() {
		return r.GetResource() + " --literal"
	}
	return r.GetResource()
}

// literally is the rule of a command with --literal.
func literally(rule *adminv1.Rule, isLiteral bool) []*adminv1.Rule {
	if isLiteral {
		rule.Literal = &isLiteral
	}
	return []*adminv1.Rule{rule}
}

func (c *call) changeRules(ctx context.Context, in ops.RuleChange) (*adminv1.ChangeRulesResponse, error) {
	return ops.ChangeRules.Call(ctx, c.Client, in)
}

const literalHelp = "take the names letter by letter: a * at the end of one is no wildcard"

func (a *app) aclsCommand() *cobra.Command {
	return newGroup("acls", "ACLs, which say who may do what",
		`ACLs, which say who may do what. kafka-acls shows and changes the same ones.

`+ops.RuleHelp+`

What an ACL denies no other ACL allows.`,
		a.aclsListCommand(), a.aclsAddCommand("allow", "Add an ACL that allows a user to do something"), a.aclsAddCommand("deny", "Add an ACL that forbids a user to do something, whatever other ACLs allow"), a.aclsRemoveCommand())
}

func (a *app) aclsListCommand() *cobra.Command {
	var request adminv1.ListRulesRequest
	c := &cobra.Command{
		Use: "list", Short: "List the ACLs", Args: noArguments,
		RunE: a.run(func(c *call) error {
			return show(c, c.Access.ListRules, &request, printRules)
		}),
	}
	c.Flags().StringVar(&request.Principal, "user", "", "only ACLs for this user, or Role:NAME")
	c.Flags().StringVar(&request.Resource, "resource", "", "only ACLs that concern this, such as topic:orders")
	return c
}

func printRules(w io.Writer, listed *adminv1.ListRulesResponse) {
	t := newTable("EFFECT", "WHO", "ACTION", "RESOURCE", "FROM")
	for _, r := range listed.GetRules() {
		t.row(r.GetEffect(), r.GetPrincipal(), r.GetAction(), ruleResource(r), orDash(r.GetHost()))
	}
	t.print(w)
}

func (a *app) aclsAddCommand(effect, short string) *cobra.Command {
	rule, isLiteral := &adminv1.Rule{Effect: effect}, false
	c := &cobra.Command{
		Use: effect + " USER ACTION RESOURCE", Short: short, Long: short + ".\n\n" + ops.RuleHelp,
		Example: fmt.Sprintf("  ister admin acls %s anna read topic:orders\n  ister admin acls %s Role:payments write 'topic:pay-*'", effect, effect),
		Args:    arguments("USER ACTION RESOURCE", "anna read topic:orders"),
		RunE: a.run(func(c *call) error {
			rule.Principal, rule.Action, rule.Resource = c.args[0], c.args[1], c.args[2]
			return show(c, c.changeRules, ops.RuleChange{Add: literally(rule, isLiteral), IsTyped: !isLiteral},
				func(w io.Writer, r *adminv1.ChangeRulesResponse) {
					for _, f := range r.GetWarnings() {
						warning := fmt.Sprintf("Warning: %s; %s. [%s]\n", capital(f.GetMessage()), f.GetRemedy(), f.GetCode())
						_, _ = c.stderr.Write(typed([]byte(warning), c.command))
					}
					fmt.Fprintf(w, "There is a rule now: %s.\n", ruleWords(r.GetAdded()[0]))
				})
		}),
	}
	c.Flags().StringVar(&rule.Host, "from", "", "only for connections from this IP address, or a range such as 10.0.0.0/8")
	c.Flags().BoolVar(&isLiteral, "literal", false, literalHelp)
	return c
}

func (a *app) aclsRemoveCommand() *cobra.Command {
	rule, isLiteral := &adminv1.Rule{}, false
	c := &cobra.Command{
		Use: "remove allow|deny USER ACTION RESOURCE", Short: "Remove an ACL, given as acls list shows it", Long: "Remove an ACL, given as acls list shows it.\n\n" + ops.RuleHelp,
		Args: arguments("allow|deny USER ACTION RESOURCE", "allow anna read topic:orders"),
		RunE: a.run(func(c *call) error {
			rule.Effect, rule.Principal, rule.Action, rule.Resource = c.args[0], c.args[1], c.args[2], c.args[3]
			return show(c, c.changeRules, ops.RuleChange{Remove: literally(rule, isLiteral), IsTyped: !isLiteral},
				func(w io.Writer, r *adminv1.ChangeRulesResponse) {
					fmt.Fprintf(w, "This rule is gone: %s.\n", ruleWords(r.GetRemoved()[0]))
				})
		}),
	}
	c.Flags().StringVar(&rule.Host, "from", "", "IP address or range of the ACL, if it has one")
	c.Flags().BoolVar(&isLiteral, "literal", false, literalHelp)
	return c
}

func (a *app) auditCommand() *cobra.Command {
	limit := int32(50)
	c := &cobra.Command{
		Use: "audit", Short: "List the latest changes: who asked for what, from where, and what became of it",
		Long: `List the latest changes: who asked for what, from where, and what became of it.

Every broker remembers the last 1000 since its start, and writes all of them to its log.`,
		Args: noArguments,
		RunE: a.run(func(c *call) error {
			r, unread, err := c.audit(limit)
			if err != nil {
				return err
			}
			err = c.print(r, func(w io.Writer) {
				t := newTable("TIME", "WHO", "FROM", "OUTCOME", "METHOD", "REQUEST")
				for _, e := range r.GetEntries() {
					outcome := cmp.Or(e.GetReason(), e.GetOutcome())
					who := e.GetPrincipal()
					if who == "User:ANONYMOUS" {
						who = "(" + e.GetClient() + ")"
					}
					request := e.GetRequest()
					if e.GetOperationId() != 0 {
						request = ops.OperationName(e.GetOperationId()) + " " + request
					}
					t.row(moment(e.GetAt()), who, e.GetHost(), outcome, e.GetMethod(), request)
				}
				t.print(w)
			})
			if err != nil || len(unread) == 0 {
				return err
			}
			return client.Result{
				Extent: client.Unknown, Reason: "NOT_READ",
				Message: "entries may be missing: " + strings.Join(unread, "; "),
				Advice:  "ask again when every broker answers, or read the logs of those that do not",
			}.Err()
		}),
	}
	c.Flags().Int32Var(&limit, "limit", limit, "how many at most, the newest first")
	return c
}

// audit asks every broker, since each remembers what it carried out itself.
func (c *call) audit(limit int32) (*adminv1.ListAuditResponse, []string, error) {
	if limit < 1 || limit > 1000 {
		return nil, nil, c.wrong("--limit", number(limit), "1 to 1000")
	}
	answers, err := askBrokers(c, 0, func(ctx context.Context, admin *client.Client) (*adminv1.ListAuditResponse, error) {
		return admin.Access.ListAudit(ctx, &adminv1.ListAuditRequest{Limit: limit})
	})
	if err != nil {
		return nil, nil, err
	}
	out := &adminv1.ListAuditResponse{}
	var unread []string
	for _, a := range answers {
		if a.err != nil {
			unread = append(unread, fmt.Sprintf("broker %d: %v", a.broker, a.err))
		}
		out.Entries = append(out.Entries, a.value.GetEntries()...)
	}
	slices.SortStableFunc(out.Entries, func(a, b *adminv1.AuditEntry) int { return b.GetAt().AsTime().Compare(a.GetAt().AsTime()) })
	out.Entries = out.Entries[:min(len(out.Entries), int(limit))]
	return out, unread, nil
}
