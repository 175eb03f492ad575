package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// NewCommand is `ister operate`.
func NewCommand() *cobra.Command {
	var s settings
	c := &cobra.Command{
		Use:   "operate",
		Short: "Run a cluster on Kubernetes: scale, restart and replace brokers safely",
		Long: `Run a cluster on Kubernetes. The Helm chart starts this beside the brokers; nobody has to type it.

The number of replicas of the StatefulSet is the wanted number of brokers, whoever sets it: helm upgrade, kubectl
scale or an autoscaler. Brokers that are too many are decommissioned together, and their pods end when
their data has moved. A pod that only restarts ends when every copy is in sync and no other broker is away.

What it does is in the events of the StatefulSet: kubectl describe statefulset NAME.`,
		Example: `  ister operate --stateful-set ister --join-secret ister-join`,
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if s.adminSecret != "" && s.caSecret == "" {
				return errors.New("--admin-secret needs --ca-secret, since the operator logs in with a certificate")
			}
			kube, err := connect()
			if err != nil {
				return err
			}
			return serve(c.Context(), s, kube, slog.New(slog.NewJSONHandler(c.ErrOrStderr(), nil)))
		},
	}
	f := c.Flags()
	f.StringVar(&s.set, "stateful-set", "", "name of the StatefulSet with the brokers")
	f.StringVar(&s.listen, "listen", "127.0.0.1:8080", "where pods ask whether they may end")
	f.StringVar(&s.joinSecret, "join-secret", "", "name of the Secret that gets the join token")
	f.StringVar(&s.caSecret, "ca-secret", "", "NAME/KEY of the Secret with the brokers' CA and its key; empty: they speak no TLS")
	f.BoolVar(&s.makeCA, "make-ca", false, "make that Secret when there is none")
	f.BoolVar(&s.keepVolumes, "keep-volumes", false, "leave the volumes of brokers that were taken out")
	f.StringVar(&s.tokenFile, "token-file", "", "file with a token of the admin API, in place of a certificate")
	f.StringVar(&s.adminSecret, "admin-secret", "",
		"name of the Secret with the password of the user admin: make that user and switch authorization on")
	f.BoolVar(&s.makeAdminSecret, "make-admin-secret", false, "make the Secret of --admin-secret when there is none")
	require(c, "stateful-set", "join-secret")
	c.AddCommand(newBeforeStart(), newBeforeStop())
	return c
}

func require(c *cobra.Command, names ...string) {
	for _, name := range names {
		if err := c.MarkFlagRequired(name); err != nil {
			panic(err) // the flag was misspelled here
		}
	}
}

// serve runs the operator until ctx ends.
func serve(ctx context.Context, s settings, kube *kubernetes, log *slog.Logger) error {
	o := &operator{settings: s, kube: kube, log: log, answers: newAnswers()}
	o.access = access{port: adminPort, tokenFile: s.tokenFile}
	listener, err := net.Listen("tcp", s.listen)
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	server := &http.Server{Handler: o.answers, ReadHeaderTimeout: 5 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	ctx, stop := context.WithCancelCause(ctx)
	defer func() { _ = server.Close() }()
	go func() { stop(<-failed) }()
	o.run(ctx)
	if err := context.Cause(ctx); !errors.Is(err, context.Canceled) {
		return fmt.Errorf("answer pods: %w", err)
	}
	o.shutDown(context.WithoutCancel(ctx))
	return nil
}

func newBeforeStart() *cobra.Command {
	b := beginning{createMarkID: newMarkID}
	c := &cobra.Command{
		Use: "before-start", Short: "Decide how a broker's pod begins, and write its settings",
		Long: `Decide how a broker's pod begins, and write its settings. It is the first container of the pod.

The first broker forms the cluster, once; all others join it, also one that comes back with an empty volume. It waits
while it is not certain which of them is right, and says for what.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if b.kube, err = connect(); err != nil {
				return err
			}
			b.pod = os.Getenv("POD_NAME")
			b.say = func(words string) { fmt.Fprintln(c.OutOrStdout(), words) }
			b.joinSecret = cmp.Or(b.joinSecret, b.set+"-join")
			return b.run(c.Context())
		},
	}
	f := c.Flags()
	f.StringVar(&b.set, "stateful-set", "", "name of the StatefulSet with the brokers")
	f.StringVar(&b.dataDir, "data-dir", "", "data directory of the broker")
	f.StringVar(&b.out, "write", "", "directory for broker.yaml, join-token and ca.pem")
	f.StringVar(&b.raftAddress, "raft-address", "", "advertised raft address of this broker")
	f.StringVar(&b.peers, "peers", "", "raft addresses that lead to the other brokers")
	f.StringVar(&b.machine, "machine", "", "the machine of this pod, whose zone is the broker's rack; empty: none")
	f.StringVar(&b.joinSecret, "join-secret", "", "name of the Secret with the join token (default STATEFUL-SET-join)")
	f.StringVar(&b.caSecret, "ca-secret", "", "NAME/KEY of the Secret with the CA and its key; empty: the brokers speak no TLS")
	f.StringVar(&b.external, "external-address", "", "HOST:PORT for clients outside of the Kubernetes cluster; {ordinal} is the number of the pod")
	f.BoolVar(&b.byOrdinal, "external-port-by-ordinal", false, "add the number of the pod to that port")
	f.StringVar(&b.certificate, "external-certificate", "", "PEM file with the certificate for that address, and its key")
	require(c, "stateful-set", "data-dir", "write", "raft-address", "peers")
	return c
}

func newBeforeStop() *cobra.Command {
	e := ending{client: http.DefaultClient, now: time.Now, pause: sleep.For}
	c := &cobra.Command{
		Use: "before-stop", Short: "Wait until a broker's pod may end",
		Long: `Wait until a broker's pod may end. It is the preStop hook of the pod: the broker serves on meanwhile.

While the operator is away it waits. It returns without the operator's word after --restart-wait if the pod is known
to come back, and after a minute if the operator's host name does not exist: then the release was removed.`,
		Args: cobra.NoArgs,
		Run: func(c *cobra.Command, _ []string) {
			e.pod = os.Getenv("POD_NAME")
			e.say = func(words string) { fmt.Fprintln(c.OutOrStdout(), words) }
			e.run(c.Context())
		},
	}
	c.Flags().StringVar(&e.operator, "operator", "", "URL of ister operate")
	c.Flags().DurationVar(&e.restartWait, "restart-wait", 15*time.Minute, "how long a pod waits that only restarts")
	require(c, "operator")
	return c
}
