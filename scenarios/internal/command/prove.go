package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/changenote"
	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/shellword"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/run"
)

// withinMax leaves the steps around the command a day of the scenario's deadline.
const withinMax = 30 * 24 * time.Hour

// proof is what `prove` is told.
type proof struct {
	endpoint           string
	topics             string // how many, or the names of those that are mirrored
	compare, prefix    string
	since              string
	partitions, rate   int
	within, watch, gap time.Duration
}

// NewProveCommand is the scenario delivery-check as people type it: any change, on a cluster that runs, under live
// traffic, with a verdict. Its errors carry exit codes; see Failed.
func NewProveCommand() *cobra.Command {
	c := &common{setups: knownSetups}
	f := &runFlags{setup: "attach", keep: string(run.KeepNever), pause: string(run.PauseNever), pauseMax: run.PauseMax, repeat: 1, reports: run.Formats}
	p := &proof{}
	cmd := &cobra.Command{
		Use: "prove [flags] -- COMMAND...", Short: "Run a command on a live cluster, and prove that clients lost nothing by it",
		Long: `Run a command on a live cluster, and prove that clients lost nothing by it.

Before, during and after the command, a producer and a reader use topics of their own, named prove-1 and so on, which
are deleted at the end. Then everything is read again and judged: no acknowledged record is missing, doubled or out of
order, and no partition stood still for long. The command finds the names of the topics in $SCENARIO_TOPICS.
With --topics 1 the only topic has no number, and is named prove-.

Your own partitions are compared before and after, by their end offsets and by checksums of some records. They are only
read. One that has lost records fails the proof; one that cannot be read or compared makes it inconclusive.
One that has no leader, or too few replicas in sync, for longer than --gap fails it too. A group whose committed offsets
are gone or have gone back makes it inconclusive, unless --compare has an entry such as '*,except-group:console-*'.

With --topics orders,payments the traffic is like that of your topics: prove-orders and prove-payments get their
partitions, replicas and settings, as many records a second and of the same sizes. Your own topics are only read.

The cluster is the one of --admin-addr, or of the context in use, with its login. With --broker-addr it can be any
cluster that speaks the Kafka protocol, such as Apache Kafka or Redpanda, changed by its own tools. --command-config
logs in to it with the properties file that Kafka's tools take.

The traffic goes on until the moves that the command has started have ended. The command has to wait for any other
change itself. Both together may take hours, if --within says so.

` + exitCodes,
		Example: `  ister prove -- ister admin brokers rebalance --wait
  ister prove -- ister admin topics move prove-1 --wait
  ister prove --topics orders,payments -- ister admin brokers remove 2 --wait
  ister prove --broker-addr 10.0.0.1:9092 -- kubectl rollout restart statefulset/kafka`,
		SilenceErrors: true, SilenceUsage: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return &usageError{errors.New("there is no command to prove"), "give it after --, such as: ister prove -- ister admin brokers rebalance --wait"}
			}
			if p.within <= 0 || p.within > withinMax || p.watch < 0 || p.watch > withinMax-p.within {
				return &usageError{fmt.Errorf("--within %s and --watch %s: expected more than 0, and together at most 30d",
					p.within, p.watch), ""}
			}
			if p.endpoint != "" { // It outranks bootstrap.servers of the file.
				f.attach.admin = strings.Split(p.endpoint, ",")
			}
			if err := f.attach.readCommandConfig(); err != nil {
				return err
			}
			if f.attach.admin = nil; len(f.attach.bootstrap) == 0 {
				var err error
				if f.attach.admin, f.attach.login, err = p.admin(cmd.Context(), cmd.ErrOrStderr()); err != nil {
					return &usageError{err, "correct the flag, the variable or the context that says so"}
				}
			}
			f.params = p.params(args)
			return c.run(cmd, "delivery-check", f)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&p.endpoint, flagname.Admin, "", "admin addresses of brokers, comma-separated (default $"+client.EndpointVariable+" or "+client.DefaultEndpoint+")")
	flags.StringSliceVar(&f.attach.bootstrap, flagname.Kafka, nil, "Kafka addresses of a cluster without Ister's admin API")
	kafkalogin.AddFlag(flags, &f.attach.commandConfig)
	flags.StringVar(&p.topics, "topics", "4", "topics whose traffic is mirrored, comma-separated, or how many topics of its own get traffic")
	flags.StringVar(&p.compare, "compare", "*", "your topics that are compared before and after, comma-separated, with * for any text; '' compares none")
	flagname.Accumulate(flags, "compare")
	flags.StringVar(&p.since, runfile.SinceFlag, "", "")
	_ = flags.MarkHidden(runfile.SinceFlag) // It has just been added.
	flags.StringVar(&p.prefix, "prefix", "prove-", "what the names of its own topics begin with; with --topics 1, the whole name")
	flags.IntVar(&p.partitions, "partitions", 3, "partitions of each topic of its own; more if that takes a leader to every broker")
	flags.IntVar(&p.rate, "rate", 50, "records per second on each topic of its own")
	flags.DurationVar(&p.within, "within", 10*time.Minute, "how long the command may take, such as 12h; then it is killed")
	flags.DurationVar(&p.watch, "watch", 5*time.Second, "how long records flow on after it")
	flags.DurationVar(&p.gap, "gap", 10*time.Second, "how long writing or reading may stand still at most")
	flags.StringVar(&c.runsDir, "runs-dir", runfile.DefaultRunsDir, "directory of the evidence")
	flags.StringVarP(&c.output, "output", "o", "text", "text or json")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "show failures and the result only")
	progressFlag(cmd, &f.progress)
	return cmd
}

// params are those of the scenario.
func (p *proof) params(command []string) []string {
	text := command[0]
	if len(command) > 1 { // one word is a line for the shell
		quote := shellword.Quote
		if runtime.GOOS == "windows" {
			quote = platform.CmdWord
		}
		words := xslices.Map(command, quote)
		text = strings.Join(words, " ")
	}
	topics := "topics=" + p.topics
	if _, err := strconv.Atoi(p.topics); err != nil {
		topics = "like=" + p.topics
	}
	params := []string{
		"during=" + text, "prefix=" + p.prefix, topics, "compare=" + p.compare, fmt.Sprint("partitions=", p.partitions), fmt.Sprint("rate=", p.rate),
		fmt.Sprint("within=", p.within), fmt.Sprint("watch=", p.watch), fmt.Sprint("gap_max=", p.gap.Milliseconds()),
	}
	if p.since != "" {
		params = append(params, "since="+p.since)
	}
	return params
}

// admin are the admin addresses of all brokers, as the cluster lists them, or the given ones where it does not, and how
// clients log in.
func (p *proof) admin(ctx context.Context, stderr io.Writer) ([]string, client.Options, error) {
	var given client.Given
	if p.endpoint != "" {
		given.Endpoints = strings.Split(p.endpoint, ",")
		if err := os.Setenv(client.EndpointVariable, p.endpoint); err != nil { // the command asks the same cluster
			return nil, client.Options{}, fmt.Errorf("set %s: %w", client.EndpointVariable, err)
		}
		if err := os.Unsetenv(client.ContextVariable); err != nil { // It would outrank that variable.
			return nil, client.Options{}, fmt.Errorf("unset %s: %w", client.ContextVariable, err)
		}
	}
	as, err := client.Resolve(given)
	if err != nil {
		return nil, client.Options{}, err
	}
	if as.Name != "" && !given.NamesEndpoints() {
		_, _ = fmt.Fprintln(stderr, changenote.Line(as.Name, as.Endpoints))
	}
	options, err := as.Options()
	if err != nil {
		return nil, options, err
	}
	options.Actor, options.RetryFor = "prove", time.Second
	admin, err := client.New(options)
	if err != nil {
		return nil, options, err
	}
	defer admin.Close()
	known := make([]string, len(as.Endpoints))
	for i, endpoint := range as.Endpoints {
		known[i] = options.Endpoint(strings.TrimPrefix(strings.TrimSpace(endpoint), "http://"))
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	r, err := admin.Brokers.ListBrokers(ctx, &adminv1.ListBrokersRequest{})
	if err != nil {
		return known, options, nil // what is wrong is told by the run
	}
	var all []string
	for _, b := range r.GetBrokers() {
		if !b.GetFenced() {
			all = append(all, options.Endpoint(b.GetEndpoints().GetAdmin()))
		}
	}
	if len(all) == 0 {
		return known, options, nil
	}
	return all, options, nil
}

// Failed prints the error of a command of this package, unless all was said, and gives its exit status.
func Failed(errOut io.Writer, err error) int {
	var quiet interface{ Silent() bool }
	if err != nil && !(errors.As(err, &quiet) && quiet.Silent()) {
		fmt.Fprintln(errOut, "Error: "+err.Error())
	}
	return ExitCode(err)
}
