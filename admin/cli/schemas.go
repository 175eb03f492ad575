package cli

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/schema"
)

const subjectExample = "orders-value"

func (a *app) schemasCommand() *cobra.Command {
	return newGroup("schemas", "Schemas in the schema registry",
		`Schemas in the schema registry: Avro, Protobuf and JSON Schema.

A SUBJECT is a list of versions that have to be compatible. Serializers use TOPIC-value and TOPIC-key.
These commands need only the admin port; applications need --schema-registry-addr on a broker.`,
		a.schemasListCommand(), a.schemasGetCommand(), a.schemasRegisterCommand(), a.schemasCheckCommand(),
		a.schemasDeleteCommand(), a.schemasConfigCommand(), a.schemasModeCommand(),
		a.schemasExportCommand(), a.schemasImportCommand())
}

// optionalArgument wants one argument or none.
func optionalArgument(name string) cobra.PositionalArgs {
	return func(command *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		if args[0] == "" { // An unset variable in a script must not come to mean everything.
			return misuse(command, name+" is empty", "give one, or leave the argument out")
		}
		return oneArgument(name, "")(command, args)
	}
}

// argument is the optional argument, or "".
func (c *call) argument() string { return strings.Join(c.args, "") }

// subjectsOf is for completion, which has no words without a response.
func subjectsOf(ctx context.Context, admin *client.Client) []string {
	subjects, _ := admin.Schemas().Subjects(ctx, false)
	return xslices.Map(subjects, shown)
}

func schemaType(s client.Schema) string { return cmp.Or(s.Type, string(schema.Avro)) }

func (a *app) schemasListCommand() *cobra.Command {
	var allVersions, deleted bool
	c := &cobra.Command{
		Use: "list [PREFIX]", Short: "List subjects with their latest version", Args: optionalArgument("PREFIX"),
		RunE: a.run(func(c *call) error {
			all, err := c.Schemas().List(c.context, c.argument(), !allVersions, deleted)
			if err != nil {
				return err
			}
			for i := range all {
				all[i].Type = schemaType(all[i])
			}
			return c.printPlain(map[string]any{"schemas": all}, func(w io.Writer) { printSchemas(w, all) })
		}),
	}
	c.Flags().BoolVar(&allVersions, "all-versions", false, "list every version")
	c.Flags().BoolVar(&deleted, "deleted", false, "count soft-deleted versions too")
	return c
}

func printSchemas(w io.Writer, all []client.Schema) {
	if len(all) == 0 {
		_, _ = fmt.Fprintln(w, "No subjects. Add one with `ister admin schemas register SUBJECT FILE`.")
		return
	}
	t := newTable("SUBJECT", "VERSION", "ID", "TYPE", "")
	for _, s := range all {
		note := ""
		if s.Deleted {
			note = "soft-deleted"
		}
		t.row(shown(s.Subject), number(s.Version), number(s.ID), s.Type, note)
	}
	t.print(w)
}

// schemaVersion is a flag for a version, or latest.
type schemaVersion struct{ value *int32 }

func (v schemaVersion) Type() string { return "number|latest" }

func (v schemaVersion) String() string {
	if v.value == nil || *v.value == 0 {
		return ""
	}
	return strings.Replace(number(*v.value), "-1", "latest", 1)
}

func (v schemaVersion) Set(given string) error {
	n, err := strconv.ParseInt(given, 10, 32)
	if strings.EqualFold(given, "latest") {
		n = client.LatestVersion
	} else if err != nil || n < 1 {
		return fmt.Errorf("got %q, expected a version from 1 on, or latest", given)
	}
	*v.value = int32(n)
	return nil
}

func (a *app) schemasGetCommand() *cobra.Command {
	var id, version int32
	var deleted bool
	c := &cobra.Command{
		Use: "get [SUBJECT]", Short: "Print a schema, by its subject or its id",
		Long: `Print a schema, by its subject or its id. With --output json its numbers and references come too.`,
		Example: `  ister admin schemas get orders-value > order.avsc
  ister admin schemas get --id 7`,
		Args: optionalArgument("SUBJECT"), ValidArgsFunction: a.complete(subjectsOf),
		RunE: a.run(func(c *call) (err error) {
			var s client.Schema
			switch byID := c.command.Flags().Changed("id"); {
			case byID == (len(c.args) > 0) || byID && version != 0:
				return c.misuse("expected either a SUBJECT or --id", "give one, such as "+subjectExample+" or --id 7")
			case byID:
				s, err = c.Schemas().ByID(c.context, id)
			default:
				s, err = c.Schemas().Version(c.context, c.args[0], cmp.Or(version, client.LatestVersion), deleted)
			}
			if err != nil {
				return err
			}
			if s.Type = schemaType(s); c.output != formatTable {
				return c.printPlain(s, nil)
			}
			_, err = fmt.Fprintln(c.stdout, text.Lines(strings.TrimRight(s.Text, "\n")))
			return err
		}),
	}
	c.Flags().Int32Var(&id, "id", 0, "the id that records carry, in place of a SUBJECT")
	c.Flags().Var(schemaVersion{&version}, "version", "the version (default latest)")
	c.Flags().BoolVar(&deleted, "deleted", false, "count soft-deleted versions too")
	return c
}

// schemaFile are the flags of the commands that take SUBJECT FILE.
type schemaFile struct {
	kind       string
	references []string
}

func (f *schemaFile) addTo(c *cobra.Command) *cobra.Command {
	c.Args = func(command *cobra.Command, args []string) error {
		if len(args) != 2 || args[0] == "" {
			return misuse(command, fmt.Sprintf("got %s, expected SUBJECT and FILE", plural.Count(len(args), "argument")),
				fmt.Sprintf("give them, such as: %s %s order.avsc", command.CommandPath(), subjectExample))
		}
		return nil
	}
	c.Flags().StringVar(&f.kind, "type", "", "avro, protobuf or json (default: by the file's name and text)")
	c.Flags().StringArrayVar(&f.references, "reference", nil,
		"NAME=SUBJECT[:VERSION]: a registered schema that this one imports as NAME; may be repeated")
	return c
}

// read returns the schema in the file that the command names; "-" is the standard input.
func (f *schemaFile) read(c *call) (s client.Schema, _ error) {
	raw, err := c.readInput(c.args[1], schema.TextMaxBytes)
	if err != nil {
		return s, err
	}
	s.Text = string(raw)
	kind, err := schema.ParseType(cmp.Or(f.kind, string(schema.GuessType(c.args[1], s.Text))))
	if err != nil {
		return s, c.wrong("--type", f.kind, "avro, protobuf or json")
	}
	s.Type = string(kind)
	for _, given := range f.references {
		name, subject, _ := strings.Cut(given, "=")
		r := client.SchemaReference{Name: name, Subject: subject, Version: client.LatestVersion}
		if i := strings.LastIndex(subject, ":"); i >= 0 && (schemaVersion{&r.Version}).Set(subject[i+1:]) == nil {
			r.Subject = subject[:i]
		}
		if r.Name == "" || r.Subject == "" {
			return s, c.wrong("--reference", given, "NAME=SUBJECT[:VERSION], such as common.proto=common:1")
		}
		s.References = append(s.References, r)
	}
	return s, nil
}

// readInput reads a text file, or for "-" the standard input.
func (c *call) readInput(name string, limit int64) (raw []byte, err error) {
	if name != "-" {
		raw, err = userinput.ReadFile(name, limit)
	} else {
		raw, err = io.ReadAll(io.LimitReader(userinput.NewReader(c.command.InOrStdin()), limit+1))
	}
	if int64(len(raw)) > limit {
		err = fmt.Errorf("the input has more than %d bytes", limit)
	}
	if err != nil {
		return nil, c.misuse(err.Error(), "name another file, or - for the standard input")
	}
	for i, line := range bytes.Split(raw, []byte("\n")) {
		if !utf8.Valid(line) { // JSON would carry other characters in place of these.
			return nil, c.misuse(fmt.Sprintf("line %d of %s is not UTF-8", i+1, name),
				"save it as UTF-8, or convert it, as with iconv -f latin1 -t utf-8")
		}
	}
	return raw, nil
}

func (a *app) schemasRegisterCommand() *cobra.Command {
	var file schemaFile
	var normalize bool
	c := file.addTo(&cobra.Command{
		Use: "register SUBJECT FILE", Short: "Make a schema the next version of a subject",
		Long: `Make a schema the next version of a subject, if it is compatible. A schema that the subject has
already keeps its version and id, so the command can be repeated.`,
		Example: `  ister admin schemas register orders-value order.avsc
  ister admin schemas register orders-value order.proto --reference money.proto=money:1`,
		RunE: a.run(func(c *call) error {
			s, err := file.read(c)
			if err == nil {
				s, err = c.Schemas().RegisterVersion(c.context, c.args[0], s, normalize)
			}
			if err != nil {
				return err
			}
			if names.IsFull(s.Subject) {
				_, _ = fmt.Fprintf(c.stderr, "Warning: no topic uses the subject %s. Clients and ACLs go by a topic's Kafka name, "+
					"so register %s.\n", shown(s.Subject), shown(names.KafkaTopic(s.Subject)))
			}
			s.Type = schemaType(s)
			return c.printPlain(s, func(w io.Writer) {
				_, _ = fmt.Fprintf(w, "The %s schema is version %d of %s, with id %d.\n", s.Type, s.Version, shown(s.Subject), s.ID)
			})
		}),
	})
	c.Flags().BoolVar(&normalize, "normalize", false, "store the schema in its normal form")
	return c
}

func (a *app) schemasCheckCommand() *cobra.Command {
	var file schemaFile
	return file.addTo(&cobra.Command{
		Use: "check SUBJECT FILE", Short: "Say whether a subject would take a schema, and change nothing",
		Long: `Say whether a subject would take a schema, and change nothing. The exit status is 4 if it is not
compatible, and 2 if it is no valid schema.`,
		RunE: a.run(func(c *call) error {
			s, err := file.read(c)
			if err != nil {
				return err
			}
			r, err := c.Schemas().Check(c.context, c.args[0], s)
			if err == nil {
				err = c.printPlain(r, func(w io.Writer) { printCompatibility(w, r) })
			}
			if err != nil || r.IsCompatible {
				return err
			}
			return &client.Refusal{
				Kind: adminv1.Refusal_PRECONDITION, Reason: "INCOMPATIBLE_SCHEMA", Subject: c.args[0],
				Message: "the schema is not compatible with the subject " + shown(c.args[0]),
				Advice:  "change the schema, or the subject's level with `ister admin schemas config`",
			}
		}),
	})
}

func printCompatibility(w io.Writer, r client.Compatibility) {
	if r.IsCompatible {
		_, _ = fmt.Fprintln(w, "The schema is compatible.")
		return
	}
	_, _ = fmt.Fprintln(w, text.Line(r.Explanation()))
}

func (a *app) schemasDeleteCommand() *cobra.Command {
	var version int32
	var permanent bool
	c := &cobra.Command{
		Use: "delete SUBJECT", Short: "Delete a subject, or one of its versions",
		Long: `Delete a subject, or one of its versions. The first deletion is soft: records with those ids can still
be read and written. A second one with --permanent removes the schemas, unless another subject has them.`,
		Args: oneArgument("SUBJECT", subjectExample), ValidArgsFunction: a.complete(subjectsOf),
		RunE: a.run(func(c *call) error {
			versions, err := c.Schemas().Delete(c.context, c.args[0], version, permanent)
			if err != nil {
				return err
			}
			result := map[string]any{"subject": c.args[0], "versions": versions, "permanent": permanent}
			return c.printPlain(result, func(w io.Writer) {
				how := map[bool]string{false: "Soft-deleted", true: "Permanently deleted"}[permanent]
				_, _ = fmt.Fprintf(w, "%s %s of %s: %s.\n",
					how, plural.Count(len(versions), "version"), shown(c.args[0]), list(versions))
			})
		}),
	}
	c.Flags().Var(schemaVersion{&version}, "version", "only this version")
	c.Flags().BoolVar(&permanent, "permanent", false,
		"remove what was soft-deleted; its records cannot be decoded any more")
	return c
}

// subjectSetting is a command that shows, sets or unsets one setting of a subject or of the registry.
type subjectSetting struct {
	name   string
	values []string
	get    func(c *call) (string, error)
	set    func(c *call, value string) error
}

func (a *app) subjectSettingCommand(c *cobra.Command, s subjectSetting) *cobra.Command {
	var value string
	var unset bool
	c.Args, c.ValidArgsFunction = optionalArgument("SUBJECT"), a.complete(subjectsOf)
	c.RunE = a.run(func(c *call) error {
		value, isGiven := strings.ToUpper(strings.ReplaceAll(value, "-", "_")), c.command.Flags().Changed("set")
		switch {
		case isGiven && unset:
			return c.misuse("--set and --unset contradict each other", "give one of them")
		case isGiven && !slices.Contains(s.values, value):
			return c.wrong("--set", value, "one of "+strings.Join(s.values, ", "))
		case !isGiven && !unset && slices.Contains(s.values, c.argument()):
			return c.misuse(c.argument()+" would be taken for a subject", "did you mean --set "+c.argument()+"?")
		case isGiven || unset:
			if err := s.set(c, value); err != nil && (isGiven || !client.IsReason(err, "SUBJECT_NOT_FOUND")) {
				return err
			}
		}
		inForce, err := s.get(c)
		if err != nil {
			return err
		}
		return c.printPlain(map[string]string{"subject": c.argument(), s.name: inForce}, func(w io.Writer) {
			_, _ = fmt.Fprintf(w, "The %s of %s is %s.\n", s.name, text.Line(cmp.Or(c.argument(), "the registry")), inForce)
		})
	})
	c.Flags().StringVar(&value, "set", "", "one of "+strings.Join(s.values, ", "))
	c.Flags().BoolVar(&unset, "unset", false, "go back to what the registry has, or to the default")
	_ = c.RegisterFlagCompletionFunc("set", words(s.values...)) // The flag exists.
	return c
}

func (a *app) schemasConfigCommand() *cobra.Command {
	return a.subjectSettingCommand(&cobra.Command{
		Use: "config [SUBJECT]", Short: "Show or set the compatibility level of a subject, or of the registry",
		Long: `Show or set the compatibility level of a subject, or of the registry.

BACKWARD, the default: a new schema reads the records of the latest one. FORWARD: the latest one reads
those of the new. FULL: both. With _TRANSITIVE that holds for all versions. NONE: anything goes.`,
		Example: `  ister admin schemas config orders-value --set FULL_TRANSITIVE`,
	}, subjectSetting{
		name: "compatibility", values: xslices.Map(schema.Levels, func(l schema.Level) string { return string(l) }),
		get: func(c *call) (string, error) { return c.Schemas().Level(c.context, c.argument()) },
		set: func(c *call, level string) error { return c.Schemas().SetLevel(c.context, c.argument(), level) },
	})
}

func (a *app) schemasModeCommand() *cobra.Command {
	var force bool
	c := a.subjectSettingCommand(&cobra.Command{
		Use: "mode [SUBJECT]", Short: "Show or set the mode of a subject, or of the registry",
		Long: `Show or set the mode of a subject, or of the registry.

READONLY refuses changes; READONLY_OVERRIDE also in subjects with a mode of their own. IMPORT lets other
tools register schemas with given ids; 'ister admin schemas import' does not need it.`,
	}, subjectSetting{
		name: "mode", values: []string{"READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"},
		get: func(c *call) (string, error) { return c.Schemas().Mode(c.context, c.argument()) },
		set: func(c *call, mode string) error { return c.Schemas().SetMode(c.context, c.argument(), mode, force) },
	})
	c.Flags().BoolVar(&force, "force", false, "set IMPORT although there are schemas")
	return c
}
