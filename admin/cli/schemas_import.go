package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
)

type importOptions struct {
	from                        otherRegistry
	context                     string
	dryRun, skipRefused, mirror bool
}

// importResult is what `schemas import` prints.
type importResult struct {
	Added    int              `json:"added"`
	Present  int              `json:"present"`
	DryRun   bool             `json:"dry_run"`
	LeftOut  []leftOutVersion `json:"left_out,omitempty"`
	Stripped []string         `json:"stripped,omitempty"`
	// Mirrored are the differences that were removed, and Differences those that remain.
	Mirrored    []schemaDifference `json:"mirrored,omitempty"`
	Differences []schemaDifference `json:"differences,omitempty"`
}

func (a *app) schemasImportCommand() *cobra.Command {
	var o importOptions
	c := o.from.addTo(&cobra.Command{
		Use: "import [FILE]", Short: "Add the schemas of an export or of another registry, with their ids",
		Long: `Add the schemas of an export or of another registry, with their ids and versions, so that existing
records stay readable. If an id or a version stands for another schema here, nothing is changed. Nor is
it if Ister refuses some versions: they are all listed, and --skip-refused brings the others.

The command can be repeated to catch up. What is here already stays as it is, and where it differs from
the source, that is listed. --mirror brings the source's deletions and compatibility levels too.`,
		Example: `  ister admin schemas import --from http://old-registry:8081
  ister admin schemas import --from http://old-registry:8081 --mirror
  ister admin schemas import schemas.json --dry-run`,
		Args: optionalArgument("FILE"),
		RunE: a.runFor(exportTimeout, func(c *call) error {
			source, err := o.read(c)
			if err != nil {
				return err
			}
			c.warnOfStripped(source)
			result, err := o.run(c, source)
			if err != nil {
				return err
			}
			return c.printPlain(result, result.print)
		}),
	})
	dryRunFlag(c, &o.dryRun)
	c.Flags().BoolVar(&o.skipRefused, "skip-refused", false,
		"leave out the versions that Ister refuses and those that refer to them, and list them")
	c.Flags().BoolVar(&o.mirror, "mirror", false,
		"in the source's subjects, soft-delete what it has deleted, and set its compatibility levels")
	c.Flags().StringVar(&o.context, "from-context", "", "import only this context of the source, as the default one")
	return c
}

func (o importOptions) read(c *call) (source client.SchemaExport, err error) {
	switch isOther := c.command.Flags().Changed("from"); {
	case isOther == (len(c.args) > 0):
		err = c.misuse("expected either a FILE or --from", "give one, such as --from http://old-registry:8081")
	case isOther:
		source, err = o.from.export(c)
	default:
		source, err = c.readExport(c.args[0])
	}
	if err != nil || !c.command.Flags().Changed("from-context") {
		return source, err
	}
	if source = onlyContext(source, o.context); len(source.Versions) == 0 {
		err = c.wrong("--from-context", o.context,
			"a context in which the source has subjects, such as .test for :.test:orders")
	}
	return source, err
}

func (o importOptions) run(c *call, source client.SchemaExport) (r importResult, _ error) {
	here, err := c.Schemas().Export(c.context)
	if err != nil {
		return r, err
	}
	source = withPlainReferences(source, here)
	taken, leftOut := splitRefused(source, here)
	if len(leftOut) > 0 && !o.skipRefused {
		return r, errRefusedVersions(leftOut)
	}
	r = importResult{DryRun: o.dryRun, LeftOut: leftOut, Stripped: source.Stripped}
	if r.Added, err = c.Schemas().Import(c.context, taken, o.dryRun); err != nil {
		return r, err
	}
	r.Present = len(taken.Versions) - r.Added
	for _, d := range differences(source, here) {
		if !o.mirror || d.mend == nil {
			r.Differences = append(r.Differences, d)
			continue
		}
		if !o.dryRun {
			if err := d.mend(c.context, c.Schemas()); err != nil {
				return r, fmt.Errorf("the versions are imported, but in subject %s %s: %w", shown(d.Subject), d.What, err)
			}
		}
		r.Mirrored = append(r.Mirrored, d)
	}
	return r, nil
}

func errRefusedVersions(leftOut []leftOutVersion) error {
	var lines strings.Builder
	for _, v := range leftOut {
		lines.WriteString("; " + v.String())
	}
	return &client.Refusal{
		Kind: adminv1.Refusal_INVALID, Reason: "INVALID_SCHEMA",
		Message: "nothing was imported, since Ister refuses " + plural.Count(len(leftOut), "version") + lines.String(),
		Advice: "import the others with --skip-refused; a context takes a cluster of its own, and --from-context; " +
			"leave a subject with a data contract at its registry, or take its entries out of \"contracts\" in an export",
	}
}

func (r importResult) print(w io.Writer) {
	added, leftOut, mirrored := "Added", "Left out", "Mirrored"
	if r.DryRun {
		added, leftOut, mirrored = "Would add", "Would leave out", "Would mirror"
	}
	_, _ = fmt.Fprintf(w, "%s %s; the registry had %d already.\n", added, plural.Count(r.Added, "version"),
		r.Present)
	for _, v := range r.LeftOut {
		_, _ = fmt.Fprintf(w, "%s %s.\n", leftOut, text.Line(v.String()))
	}
	for _, d := range r.Mirrored {
		_, _ = fmt.Fprintf(w, "%s %s.\n", mirrored, d)
	}
	canMirror := false
	for _, d := range r.Differences {
		_, _ = fmt.Fprintf(w, "A difference remains in %s.\n", d)
		canMirror = canMirror || d.mend != nil
	}
	if canMirror {
		_, _ = fmt.Fprintln(w, "Repeat the command with --mirror to bring the source's deletions and levels.")
	}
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
