package cli

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/atomicfile"
	"github.com/ister-mq/ister/internal/leaf/certs"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
)

const (
	// exportTimeout is for another registry, which is read version by version.
	exportTimeout  = time.Hour
	exportBytesMax = 512 << 20
)

// otherRegistry are the flags that name a registry which is not the cluster's.
type otherRegistry struct{ address, passwordFile, caFile string }

func (o *otherRegistry) addTo(c *cobra.Command) *cobra.Command {
	c.Flags().StringVar(&o.address, "from", "", "URL of another registry, such as https://USER@registry:8081")
	c.Flags().StringVar(&o.passwordFile, "from-password-file", "", "file with the password of that URL's user")
	c.Flags().StringVar(&o.caFile, "from-ca-file", "", "PEM file with the CA of that registry")
	return c
}

func (o *otherRegistry) connect(c *call) (_ client.Schemas, err error) {
	address := o.address
	if u, bad := url.Parse(address); bad == nil && o.passwordFile != "" {
		password, _, err := c.readPassword(o.passwordFile)
		if err != nil {
			return client.Schemas{}, err
		}
		u.User = url.UserPassword(u.User.Username(), password)
		address = u.String()
	}
	var secure *tls.Config
	if o.caFile != "" {
		if secure, err = certs.ClientConfig(o.caFile, ""); err != nil {
			return client.Schemas{}, c.misuse("--from-ca-file: "+err.Error(), "name a PEM file")
		}
	}
	other, err := client.SchemasAt(address, secure)
	if err != nil {
		return other, c.misuse("--from: "+err.Error(), "correct it")
	}
	return other, nil
}

// export reads the other registry if one is named, and otherwise the cluster's.
func (o *otherRegistry) export(c *call) (all client.SchemaExport, err error) {
	if !c.command.Flags().Changed("from") {
		return c.Schemas().Export(c.context)
	}
	other, err := o.connect(c)
	if err != nil {
		return all, err
	}
	all, err = other.Export(c.context)
	if lost, ok := errors.AsType[*client.Unreachable](err); ok && c.context.Err() == nil { // Its advice is about brokers.
		err = &client.Refusal{
			Kind: adminv1.Refusal_UNAVAILABLE, Reason: "UNREACHABLE", Message: lost.Error(),
			Advice: "check --from and --from-ca-file",
		}
	}
	return all, err
}

func (c *call) warnOfStripped(all client.SchemaExport) {
	if len(all.Stripped) > 0 {
		_, _ = fmt.Fprintf(c.stderr, "Warning: Ister has no data contracts or aliases, so these are left out: %s.\n",
			text.Line(strings.Join(all.Stripped, ", ")))
	}
}

func (a *app) schemasExportCommand() *cobra.Command {
	var from otherRegistry
	return from.addTo(&cobra.Command{
		Use: "export [FILE]", Short: "Write all schemas with their ids as JSON",
		Long: `Write all schemas with their ids, versions and settings as JSON, to FILE or the standard output.
With --from they are those of another registry, and no broker is asked.`,
		Args: optionalArgument("FILE"),
		RunE: a.runFor(exportTimeout, func(c *call) error {
			all, err := from.export(c)
			if err != nil {
				return err
			}
			c.warnOfStripped(all)
			if all.Hidden > 0 {
				return &client.Refusal{
					Kind: adminv1.Refusal_DENIED, Reason: "NOT_AUTHORIZED",
					Message: "the export would lack " + plural.Count(all.Hidden, "subject") + " that you may not see",
					Advice:  "run it as a user who may describe all topics",
				}
			}
			encoded, err := json.MarshalIndent(all, "", "  ")
			if encoded = append(text.JSON(encoded), '\n'); err != nil {
				return err
			}
			if file := c.argument(); file == "" || file == "-" {
				_, err = c.stdout.Write(encoded)
				return err
			}
			if err := atomicfile.Write(c.argument(), encoded, 0o644); err != nil {
				return c.misuse(err.Error(), "name a file that can be written")
			}
			return c.printPlain(map[string]any{"file": c.argument(), "versions": len(all.Versions)}, func(w io.Writer) {
				_, _ = fmt.Fprintf(w, "Wrote %s to %s.\n", plural.Count(len(all.Versions), "version"), c.argument())
			})
		}),
	})
}
