package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

func (a *app) tlsCommand() *cobra.Command {
	return newGroup("tls", "TLS of brokers and clients, and their certificates",
		`TLS of brokers and clients, and their certificates.

A cluster that was started without --secure comes to TLS while it runs: make it optional,
change the clients one by one, and then make it required. The file tls/ca.crt in the data
directory of any broker is what clients need.`,
		a.tlsStatusCommand())
}

func (a *app) tlsStatusCommand() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the mode, the CAs, and when certificates expire", Args: noArguments,
		RunE: a.run(func(c *call) error {
			return show(c, c.Cluster.GetTls, &adminv1.GetTlsRequest{}, func(w io.Writer, r *adminv1.GetTlsResponse) {
				printTLS(w, r.GetTls())
			})
		}),
	}
}

func init() {
	alsoAs(ops.ChangeTLS, ops.Info{
		Command: "cluster tls optional", Short: "Serve clients with and without TLS",
		Long: `Serve clients with and without TLS.

The first time this makes a CA, and every broker gets a certificate. Brokers go on calling
each other without TLS until it is required.`,
	}, func(in *ops.TLSChange) { in.Mode = adminv1.Tls_OPTIONAL })
	alsoAs(ops.ChangeTLS, ops.Info{
		Command: "cluster tls required", Short: "Serve nobody without TLS, brokers included",
		Long: `Serve nobody without TLS, brokers included.

Refused while a broker has no certificate or does not run: it could not come back. Clients
that speak no TLS are cut off; status says how many there are.`,
	}, func(in *ops.TLSChange) { in.Mode = adminv1.Tls_REQUIRED })
	alsoAs(ops.ChangeTLS, ops.Info{
		Command: "cluster tls rotate-ca", Short: "Take the next of three steps to another CA",
		Long: `Take the next of three steps to another CA.

The first step has every broker trust a new CA beside the old one; give clients the new
tls/ca.crt then, which has both. The second has the new one sign, and brokers get new
certificates. The third ends the trust in the old one. Each is refused while a broker has
not followed the one before.`,
	}, func(in *ops.TLSChange) { in.RotateCA = true })
	printsWith(ops.ChangeTLS, func(w io.Writer, c *call, in ops.TLSChange, r *adminv1.ChangeTlsResponse) {
		mode := c.command.Name()
		switch {
		case in.RotateCA && r.GetDryRun():
			fmt.Fprintln(w, "Dry run: every broker is ready for the next step; nothing was changed.")
		case in.RotateCA:
			printTLS(w, r.GetTls())
		case r.GetBefore() == in.Mode:
			fmt.Fprintf(w, "TLS is %s already; nothing was changed.\n", mode)
		case r.GetDryRun():
			fmt.Fprintf(w, "Dry run: TLS would be %s; nothing was changed.\n", mode)
		default:
			fmt.Fprintf(w, "TLS is %s from now on.\n", mode)
		}
	})
}

var authorityUses = map[adminv1.Authority_Use]string{
	adminv1.Authority_SIGNS: "signs", adminv1.Authority_SIGNS_NEXT: "signs next", adminv1.Authority_RETIRES: "retires",
}

func printTLS(w io.Writer, tls *adminv1.Tls) {
	var f fields
	f.add("TLS", map[adminv1.Tls_Mode]string{adminv1.Tls_OFF: "off", adminv1.Tls_OPTIONAL: "optional", adminv1.Tls_REQUIRED: "required"}[tls.GetMode()])
	f.print(w)
	if tls.GetMode() == adminv1.Tls_OFF {
		fmt.Fprintln(w, "Next: cluster tls optional")
		return
	}
	fmt.Fprintln(w)
	t := newTable("CA", "USE", "EXPIRES", "SHA-256")
	for _, a := range tls.GetAuthorities() {
		t.row(a.GetName(), authorityUses[a.GetUse()], a.GetExpiresAt().AsTime().Format(time.DateOnly), a.GetSha256()[:min(16, len(a.GetSha256()))])
	}
	t.print(w)
	fmt.Fprintln(w)
	t = newTable("BROKER", "CERTIFICATE OF", "EXPIRES", "CLIENTS WITHOUT TLS", "PROBLEM")
	for _, n := range tls.GetNodes() {
		until := ""
		if n.GetExpiresAt() != nil {
			until = n.GetExpiresAt().AsTime().Format(time.DateOnly)
		}
		t.row(number(n.GetNodeId()), orDash(n.GetAuthority()), orDash(until), number(n.GetPlainClients()), orDash(n.GetProblem()))
	}
	t.print(w)
	switch a := tls.GetAuthorities(); {
	case len(a) > 1 && a[1].GetUse() == adminv1.Authority_SIGNS_NEXT:
		fmt.Fprintln(w, "Next: give clients the new tls/ca.crt, then cluster tls rotate-ca")
	case len(a) > 1:
		fmt.Fprintln(w, "Next: cluster tls rotate-ca, once every broker has a certificate of the new CA")
	case tls.GetMode() == adminv1.Tls_OPTIONAL:
		fmt.Fprintln(w, "Next: change the clients that speak no TLS, then cluster tls required")
	}
}
