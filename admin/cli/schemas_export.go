package cli

import (
	"bytes"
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
	"github.com/ister-mq/ister/internal/atomicfile"
	"github.com/ister-mq/ister/internal/certs"
	"github.com/ister-mq/ister/internal/text"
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
	if err == nil && len(all.Stripped) > 0 {
		_, _ = fmt.Fprintf(c.stderr, "Warning: Ister has no data contracts, so metadata and rules are left out of: %s.\n",
			text.Line(strings.Join(all.Stripped, ", ")))
	}
	return all, err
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
			if all.Hidden > 0 {
				return &client.Refusal{
					Kind: adminv1.Refusal_DENIED, Reason: "NOT_AUTHORIZED",
					Message: "the export would lack " + plural(all.Hidden, "subject", "subjects") + " that you may not see",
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
				_, _ = fmt.Fprintf(w, "Wrote %s to %s.\n", plural(len(all.Versions), "version", "versions"), c.argument())
			})
		}),
	})
}

func (a *app) schemasImportCommand() *cobra.Command {
	var from otherRegistry
	var dryRun bool
	c := from.addTo(&cobra.Command{
		Use: "import [FILE]", Short: "Add the schemas of an export or of another registry, with their ids",
		Long: `Add the schemas of an export or of another registry, with their ids and versions, so that existing
records stay readable. If an id or a version stands for another schema here, nothing is changed.
What is here already stays as it is, so the command can be repeated to catch up.`,
		Example: `  ister admin schemas import --from http://old-registry:8081
  ister admin schemas import schemas.json --dry-run`,
		Args: optionalArgument("FILE"),
		RunE: a.runFor(exportTimeout, func(c *call) (err error) {
			var all client.SchemaExport
			switch isOther := c.command.Flags().Changed("from"); {
			case isOther == (len(c.args) > 0):
				err = c.misuse("expected either a FILE or --from", "give one, such as --from http://old-registry:8081")
			case isOther:
				all, err = from.export(c)
			default:
				all, err = c.readExport(c.args[0])
			}
			if err != nil {
				return err
			}
			added, err := c.Schemas().Import(c.context, all, dryRun)
			if err != nil {
				return err
			}
			result := map[string]any{"added": added, "present": len(all.Versions) - added, "dry_run": dryRun}
			return c.printPlain(result, func(w io.Writer) {
				_, _ = fmt.Fprintf(w, "%s %s; the registry had %d already.\n", map[bool]string{false: "Added", true: "Would add"}[dryRun],
					plural(added, "version", "versions"), len(all.Versions)-added)
			})
		}),
	})
	dryRunFlag(c, &dryRun)
	return c
}

func (c *call) readExport(file string) (all client.SchemaExport, _ error) {
	raw, err := c.readInput(file, exportBytesMax)
	if err != nil {
		return all, err
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	if err = decoder.Decode(&all); err == nil && decoder.More() {
		err = errors.New("more follows its end")
	}
	if err != nil {
		return all, c.misuse(fmt.Sprintf("%s is no export of schemas: %v", file, err),
			"make one with `ister admin schemas export`; a single schema takes `ister admin schemas register`")
	}
	return all, nil
}
