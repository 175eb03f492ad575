package mcp

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/changenote"
	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// TokenVariable is the environment variable with the bearer token.
const TokenVariable = "ISTER_MCP_TOKEN"

type flags struct {
	http          string
	tokenFile     string
	clusterTokens bool
	origins       []string
	hosts         []string
	readOnly      bool
	noDestructive bool
	allowCommands bool
	noElicitation bool
	carryOut      string
	toolsets      []string
	adminAddr     string
	given         client.Given
	kafkaBrokers  []string
	commandConfig string
	runsDir       string
	workDir       string
	auditLog      string
	listTools     bool
	format        string
}

// NewCommand makes the command. The name of the root command says how runs are
// started: with `scenario`, or else with `ister scenario`.
func NewCommand() *cobra.Command {
	f := &flags{}
	c := &cobra.Command{
		Use: "mcp", Short: "Serve scenarios and the admin API to AI agents (Model Context Protocol)",
		Long: `Serve scenarios and the admin API as tools of the Model Context Protocol: on standard input and output,
or with --http over streamable HTTP. Runs that a tool starts go on when the client or this process ends.

Tools that can disturb or destroy something in a cluster show a plan first and act only with its plan_id.
With prove, a tool makes its change under the traffic of ister prove, and ends with that verdict.
--read-only leaves only tools that change nothing; --no-destructive leaves out those that can disturb or
destroy. A tool may do in the cluster what the user may whose login the server has: make one for it with
ister admin users create and tokens create. No program or command of a client runs unless --allow-commands is
given: then with a plan_id. HTTP always needs a bearer token: --token-file, or ` + TokenVariable + `.
With --cluster-tokens each caller shows a token of the cluster instead, and may do what its user may.`,
		Example: `  ister mcp                                        # stdio, for an agent on this machine
  ister mcp --read-only --toolsets diagnose,cluster --admin-addr 10.0.0.1:50051,10.0.0.2:50051
  ister mcp --http 127.0.0.1:8765 --token-file token`,
		Args: cobra.NoArgs, SilenceUsage: true,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	c.Flags().StringVar(&f.http, "http", "",
		"serve HTTP on this address instead of stdio; a bare port is of the loopback interface, and any other interface needs http://")
	c.Flags().StringVar(&f.tokenFile, "token-file", "", "file with the bearer token for --http (default: "+TokenVariable+")")
	c.Flags().BoolVar(&f.clusterTokens, "cluster-tokens", false,
		"with --http: callers show their own tokens of the cluster and act as those users; no scenario tools")
	c.Flags().StringSliceVar(&f.origins, "allow-origin", nil, "origin of pages that may call, besides those of this machine; may be repeated")
	c.Flags().StringSliceVar(&f.hosts, "allow-host", nil, "host name that requests may call this by, besides loopback names and IP addresses; may be repeated")
	c.Flags().BoolVar(&f.readOnly, "read-only", false, "only tools that change nothing")
	c.Flags().BoolVar(&f.noDestructive, "no-destructive", false, "no tools that can disturb or destroy something in a cluster")
	c.Flags().BoolVar(&f.allowCommands, "allow-commands", false, "let a client run programs on this machine: program_test, app.* and hand.run in scenarios; not with the two above")
	c.Flags().BoolVar(&f.noElicitation, "no-elicitation", false,
		"carry out a plan without asking the client's user, for clients that run unattended")
	c.Flags().StringVar(&f.carryOut, carryOutFlag, "", "make the call in this file, as the command of a proof")
	_ = c.Flags().MarkHidden(carryOutFlag) // It has just been defined.
	c.Flags().StringSliceVar(&f.toolsets, "toolsets", nil, "only these: "+strings.Join(Toolsets, ", ")+", a scenario's name for its step tools, default, or all (default: the daily tools are listed, and clients reach all others)")
	c.Flags().StringVar(&f.adminAddr, flagname.Admin, "", "admin addresses of the cluster, comma-separated (default: "+client.EndpointVariable+", the context's, or "+client.DefaultEndpoint+")")
	c.Flags().StringVar(&f.given.Context, "context", "", "a cluster and a login that ister admin context add has stored (default: "+client.ContextVariable+", or the one in use)")
	c.Flags().StringVar(&f.given.CAFile, "ca-file", "", "PEM file with the CA of the cluster (default: "+client.CAVariable+")")
	c.Flags().StringVar(&f.given.CertificateFile, "certificate-file", "", "PEM file with a certificate and its key, for the cluster (default: "+client.CertificateVariable+")")
	c.Flags().StringVar(&f.given.TokenFile, "admin-token-file", "", "file with a token for the cluster, in place of the context's (default: "+client.TokenVariable+")")
	c.Flags().StringSliceVar(&f.kafkaBrokers, flagname.Kafka, nil, "addresses of a cluster of Apache Kafka, for the toolset kafka")
	kafkalogin.AddFlag(c.Flags(), &f.commandConfig)
	c.Flags().StringVar(&f.runsDir, "runs-dir", "runs", "directory of the runs of scenarios")
	c.Flags().StringVar(&f.workDir, "work-dir", "", "change to this directory first: the project, with its scenarios and programs")
	c.Flags().StringVar(&f.auditLog, "audit-log", "", "file that gets one line of JSON for each call; - is standard error")
	c.Flags().BoolVar(&f.listTools, "list-tools", false, "print the tools with their schemas, and end")
	c.Flags().StringVar(&f.format, "format", "json", "of --list-tools: json, or markdown for a page to read")
	userinput.AdoptFlags(c)
	return c
}

// expandHome replaces a leading tilde in each path. Clients start the server without a shell, which would do that.
func (f *flags) expandHome() error {
	for _, path := range []*string{
		&f.tokenFile, &f.given.CAFile, &f.given.CertificateFile, &f.given.TokenFile, &f.commandConfig,
		&f.runsDir, &f.workDir, &f.auditLog,
	} {
		rest, hasTilde := strings.CutPrefix(*path, "~")
		if !hasTilde || rest != "" && !os.IsPathSeparator(rest[0]) {
			continue
		}
		home, err := os.UserHomeDir()
		if err != nil {
			return fmt.Errorf("expand %s: %w; give the whole path", *path, err)
		}
		*path = filepath.Join(home, rest)
	}
	return nil
}

func (f *flags) run(c *cobra.Command) error {
	if err := f.expandHome(); err != nil {
		return err
	}
	if f.format != "json" && f.format != "markdown" {
		return fmt.Errorf("--format %s is not known: json or markdown", f.format)
	}
	if f.clusterTokens && (f.http == "" && !f.listTools || f.tokenFile != "" || f.allowCommands) {
		return errors.New("--cluster-tokens needs --http, and goes with neither --token-file nor --allow-commands")
	}
	if f.workDir != "" {
		if err := os.Chdir(f.workDir); err != nil {
			return fmt.Errorf("--work-dir: %w", err)
		}
	}
	var proven *provenCall
	if f.carryOut != "" {
		var err error
		if proven, err = readProvenCall(f.carryOut); err != nil {
			return err
		}
		f.adminAddr = strings.Join(proven.Admin, ",")
	}
	config, closeAudit, err := f.config(c)
	if err != nil {
		return err
	}
	defer closeAudit()
	s, err := New(config)
	if err != nil {
		return err
	}
	defer s.Close()
	switch {
	case proven != nil:
		return s.carryOut(c.Context(), proven, c.OutOrStdout())
	case f.listTools && f.format == "markdown":
		_, err = fmt.Fprint(c.OutOrStdout(), s.reference())
		return err
	case f.listTools:
		definitions, err := s.Tools()
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(c.OutOrStdout(), string(definitions))
		return err
	case f.http == "":
		return s.ServeStdio(c.Context(), c.InOrStdin(), c.OutOrStdout(), c.ErrOrStderr())
	}
	options := HTTPOptions{Token: userinput.Token(os.Getenv(TokenVariable)), Origins: f.origins, Hosts: f.hosts}
	if f.tokenFile != "" {
		token, err := userinput.ReadToken(f.tokenFile)
		if err != nil {
			return fmt.Errorf("read the token: %w", err)
		}
		options.Token = token
	}
	if err := options.check(config); err != nil {
		return err
	}
	address, err := listenAddress(f.http)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	fmt.Fprintf(c.ErrOrStderr(), "mcp serves http://%s%s\n", listener.Addr(), Path)
	return s.serveHTTP(c.Context(), listener, options)
}

// listenAddress reads --http. Tokens arrive without TLS, so an address that other machines reach has to say http://.
func listenAddress(given string) (string, error) {
	address, saysHTTP := strings.CutPrefix(given, "http://")
	if !strings.Contains(address, ":") {
		address = "127.0.0.1:" + address
	}
	host, _, err := net.SplitHostPort(address)
	switch {
	case err != nil:
		return "", fmt.Errorf("--http: got %s, expected PORT, HOST:PORT or http://HOST:PORT", given)
	case host == "":
		return "", fmt.Errorf("--http %s: name the interface, such as 127.0.0.1%s", given, address)
	case !saysHTTP && !isLoopback(host):
		return "", fmt.Errorf("--http %s would take tokens from other machines unencrypted: listen on 127.0.0.1 behind a "+
			"TLS proxy, or on a trusted network write http://%[1]s", given)
	}
	return address, nil
}

// config turns flags into a Config, and opens the audit log.
func (f *flags) config(c *cobra.Command) (Config, func(), error) {
	nothing := func() {}
	self, err := os.Executable()
	if err != nil {
		return Config{}, nothing, fmt.Errorf("find this executable: %w", err)
	}
	runner := []string{self, "scenario"}
	if c.Root().Name() == "scenario" {
		runner = []string{self}
	}
	warn := func(text string) { fmt.Fprintln(c.ErrOrStderr(), "mcp: "+text) }
	if f.adminAddr != "" {
		f.given.Endpoints = strings.Split(f.adminAddr, ",")
	}
	as, err := client.Resolve(f.given)
	if err != nil {
		return Config{}, nothing, err
	}
	if as.Name != "" && !f.given.NamesEndpoints() {
		warn(changenote.Line(as.Name, as.Endpoints))
	}
	login, err := as.Options()
	if err != nil {
		return Config{}, nothing, err
	}
	config := Config{
		Filter: Filter{f.toolsets, f.readOnly, f.noDestructive, f.allowCommands}, Endpoints: login.Endpoints, TLS: login.TLS, Token: login.Token, RunsDir: f.runsDir, Runner: runner, Warn: warn, Version: version(c),
		ClusterTokens: f.clusterTokens, KafkaBrokers: f.kafkaBrokers, KafkaCommandConfig: f.commandConfig,
		NoElicitation: f.noElicitation, given: login, loginFiles: loginFiles(as.CAFile, as.CertificateFile),
	}
	switch f.auditLog {
	case "":
	case "-":
		config.Audit = c.ErrOrStderr()
	default:
		file, err := os.OpenFile(f.auditLog, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return Config{}, nothing, fmt.Errorf("open the audit log: %w", err)
		}
		config.Audit = file
		return config, func() { _ = file.Close() }, nil
	}
	return config, nothing, nil
}

// version is that of the binary, where its root command has one.
func version(c *cobra.Command) string {
	if v := c.Root().Version; v != "" {
		return v
	}
	return "devel"
}
