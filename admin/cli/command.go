package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/user"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/admin/ports"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// The default of --timeout, without and with --wait.
const (
	defaultTimeout     = 30 * time.Second
	defaultWaitTimeout = time.Hour
)

// app holds the global flags.
type app struct {
	adminAddr string
	given     client.Given // without the endpoints
	output    string
	timeout   time.Duration
}

// call is one run of a command.
type call struct {
	fileLogin *kafkalogin.Login // see commandConfig

	*client.Client
	as      client.Context // the cluster, and who calls
	options client.Options // of the client
	context context.Context
	command *cobra.Command
	args    []string
	output  string
	stdout  io.Writer
	stderr  io.Writer
	started time.Time
	report  ops.Report // of the operation that it has performed last
}

// NewCommand is the command tree `admin`. Its errors are to be printed by
// Execute or PrintError.
func NewCommand() *cobra.Command {
	a := &app{}
	root := &cobra.Command{
		Use:   "admin",
		Short: "Administer a running cluster",
		Long: `Administer a running cluster over its admin API.

Any node of the cluster can be asked: what needs the controller is sent on to it.
--admin-addr takes several admin addresses, of which one has to work. Whoever has stored
a cluster and credentials with context add and login needs no flag.

` + exitHelp,
		Example: `  ister admin cluster status
  ister admin brokers unload 4 --wait
  ister admin brokers balance --output json | jq .coefficient_of_variation
  ister admin --admin-addr 127.0.0.1:50052,127.0.0.1:50053 topics list`,
		Args: cobra.ArbitraryArgs, RunE: group,
		SilenceErrors: true, SilenceUsage: true,
	}
	root.SetFlagErrorFunc(flagError)
	a.addFlags(root.PersistentFlags())
	_ = root.RegisterFlagCompletionFunc("output", words(formatTable, formatJSON, formatYAML))
	root.AddCommand(a.verifyCommand(), a.schemasCommand(), a.storeCommand())
	root.AddCommand(a.clusterCommand(), a.brokersCommand(), a.topicsCommand(), newGroup("namespaces", "Namespaces, which group topics", "Namespaces, which group topics."), a.groupsCommand(), a.transactionsCommand(), a.backupCommand(), a.capacityCommand(),
		a.logLevelCommand(), a.configCommand(),
		a.contextCommand(), a.loginCommand(), a.logoutCommand(), a.accessCommand(), a.usersCommand(), a.rolesCommand(), a.aclsCommand(), a.quotasCommand(), a.tokensCommand(), a.auditCommand())
	a.addOperations(root)
	addFewerVotersFlags(root)
	addWatch(root)
	a.acceptPlainIDs(root)
	addAliases(root)
	userinput.AdoptFlags(root)
	return root
}

// addFlags adds the flags that every command has.
func (a *app) addFlags(flags *pflag.FlagSet) {
	a.output = formatTable
	flags.StringVar(&a.adminAddr, flagname.Admin, "", "admin addresses of brokers, comma-separated (default $"+client.EndpointVariable+", the context's, or "+client.DefaultEndpoint+")")
	flags.StringVar(&a.given.Context, "context", "", "a cluster and credentials that context add has stored (default $"+client.ContextVariable+", or the one in use)")
	flags.StringVar(&a.given.CAFile, "ca-file", "", "PEM file with the CA of the cluster (default $"+client.CAVariable+")")
	flags.StringVar(&a.given.CertificateFile, "certificate-file", "", "PEM file with your certificate and its key (default $"+client.CertificateVariable+")")
	flags.StringVar(&a.given.TokenFile, "token-file", "", "file with a token, in place of the context's (default $"+client.TokenVariable+")")
	flags.VarP(choiceValue{&a.output, []string{formatTable, formatJSON, formatYAML}}, "output", "o", "how results are printed")
	flags.DurationVar(&a.timeout, "timeout", 0, "how long to go on at most, such as 90s (default 30s; 1h with --wait)")
}

// run makes a command's RunE out of what it does with a client.
func (a *app) run(do func(*call) error) func(*cobra.Command, []string) error {
	return a.runFor(defaultTimeout, do)
}

// runFor is run for commands that may take another time where --timeout does not say.
func (a *app) runFor(usual time.Duration, do func(*call) error) func(*cobra.Command, []string) error {
	once := a.once(usual, do)
	return func(command *cobra.Command, args []string) error {
		if f := command.Flags().Lookup("watch"); f != nil && f.Changed {
			every, err := command.Flags().GetDuration("watch")
			if err != nil || every <= 0 {
				return misuse(command, fmt.Sprintf("--watch: got %s, expected more than 0", f.Value), "give a time such as --watch=5s")
			}
			return watch(command, args, every, once)
		}
		return once(command, args)
	}
}

// once does a command one time.
func (a *app) once(usual time.Duration, do func(*call) error) func(*cobra.Command, []string) error {
	return func(command *cobra.Command, args []string) error {
		timeout := a.timeout
		if command.Flags().Changed("timeout") && timeout <= 0 {
			return misuse(command, fmt.Sprintf("--timeout: got %s, expected more than 0", timeout), "give a time such as 30s, 5m or 1h")
		}
		// An empty --topic, as of a shell variable that is not set, would stand for all topics.
		if f := command.Flags().Lookup("topic"); f != nil && f.Changed && strings.Trim(f.Value.String(), `[]"`) == "" {
			return misuse(command, "--topic: got nothing, expected the name of a topic", "name one, or leave the flag out")
		}
		repeatFor := cmp.Or(timeout, usual) // The hour of --wait is for the operation, and not for starting it.
		if timeout == 0 {
			timeout = usual
			if waits, err := command.Flags().GetBool("wait"); err == nil && waits {
				timeout = defaultWaitTimeout
			}
		}
		as, options, err := a.options()
		if given := ports.Of(command.Context()).Cluster; given != nil {
			as, options, err = client.Context{Endpoints: given.Endpoints}, *given, nil
		}
		if err != nil {
			return misuse(command, err.Error(), "correct the flag, the variable or the context that says so")
		}
		options.RetryFor, options.Dial = min(10*time.Second, timeout), ports.Of(command.Context()).Dial
		options.RepeatFor = repeatFor
		admin, err := client.New(options)
		if err != nil {
			return misuse(command, err.Error(), "give it with --admin-addr or "+client.EndpointVariable)
		}
		defer admin.Close()
		ctx, cancel := context.WithTimeout(command.Context(), timeout)
		defer cancel()
		c := &call{
			Client: admin, as: as, options: options, context: ctx, command: command, args: args, output: a.output,
			stdout: command.OutOrStdout(), stderr: command.ErrOrStderr(), started: time.Now(),
		}
		if as.Name != "" && !a.givenCluster().NamesEndpoints() {
			return c.namingContext(do)
		}
		return do(c)
	}
}

// givenCluster is what the flags say of the cluster.
func (a *app) givenCluster() client.Given {
	given := a.given
	for _, text := range strings.Split(a.adminAddr, ",") {
		if text = strings.TrimSpace(text); text != "" {
			given.Endpoints = append(given.Endpoints, text)
		}
	}
	return given
}

// options are those of a client for the cluster that was given.
func (a *app) options() (client.Context, client.Options, error) {
	as, err := client.Resolve(a.givenCluster())
	if err != nil {
		return as, client.Options{}, err
	}
	options, err := as.Options()
	options.Actor = actor()
	return as, options, err
}

// actor names who runs the command, for the record.
func actor() string {
	if u, err := user.Current(); err == nil && u.Username != "" {
		return "cli:" + u.Username
	}
	if name := os.Getenv("USER"); name != "" {
		return "cli:" + name
	}
	return "cli"
}

// newGroup is a command that only holds others.
func newGroup(use, short, long string, commands ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, Long: long, Args: cobra.ArbitraryArgs, RunE: group}
	c.AddCommand(commands...)
	return c
}

func dryRunFlag(c *cobra.Command, value *bool) {
	c.Flags().BoolVar(value, "dry-run", false, "show what would be done, and change nothing")
}

// commandAt finds a command of a constant list.
func commandAt(root *cobra.Command, path string) *cobra.Command {
	c, rest, err := root.Find(strings.Fields(path))
	if err != nil || len(rest) > 0 {
		panic("cli: there is no command " + path)
	}
	return c
}
