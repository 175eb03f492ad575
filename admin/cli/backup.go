package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/shellword"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// How long a backup, a restore and a schedule may take where --timeout does not say.
const (
	backupTimeout = 24 * time.Hour
	forever       = 100 * 365 * 24 * time.Hour
)

// backupOptions are the flags that the commands which copy records share.
type backupOptions struct {
	topics     []string
	rate       string
	trustStore bool
	// withoutQuorum is not a flag: create has it, and schedule waits for the controller.
	withoutQuorum bool
	// schedule is the interval of the schedule that makes the backups, which tells it from other schedules.
	schedule string
}

func (a *app) backupCommand() *cobra.Command {
	return newGroup("backup", "Back up topics and consumer groups, and restore them",
		`Back up topics, their settings and the committed offsets of consumer groups, and
restore them: into an empty cluster of any size, or one topic beside the live one.

`+placeHelp+`

A backup has every record that was acknowledged before it began, and each transaction as a
whole or not at all. The next one copies only what is new since, and compacted topics.
Records come back at the offsets that they had.`,
		a.backupCreateCommand(), a.backupListCommand(), a.backupVerifyCommand(), a.backupRestoreCommand(), a.backupScheduleCommand())
}

func (o *backupOptions) flags(c *cobra.Command) {
	c.Flags().StringSliceVar(&o.topics, "topic", nil, "only this topic; can be repeated (default: all)")
	c.Flags().StringVar(&o.rate, "rate", "", "throttle in bytes per second, such as 50MB (default: a backup leaves the brokers to their clients for most of the time, a restore has no bound)")
}

func (o *backupOptions) createFlags(c *cobra.Command) {
	o.flags(c)
	c.Flags().BoolVar(&o.trustStore, "trust-store", false,
		"build on what earlier backups have copied without reading all of it; damage in it is passed on")
}

// backup connects to the store and the cluster, and does something with them.
func (c *call) backup(o backupOptions, do func(backup.Options) error) error {
	rate, err := userinput.Rate(cmp.Or(o.rate, "0"))
	if err != nil {
		return c.unreadable("--rate", o.rate, err)
	}
	return c.withStore(func(with backup.Options) error {
		if with.Kafka, err = c.kafkaClient(); err != nil {
			return err
		}
		defer with.Kafka.Close()
		with.Admin, with.BytesPerSecond, with.TrustStore = c.Client, rate, o.trustStore
		with.WithoutQuorum = o.withoutQuorum
		with.Schedule = o.schedule
		if err = do(with); client.AsRefusal(err) == nil && kerr.IsRetriable(err) { // as without a leader
			return notServed(err)
		}
		return err
	})
}

// withStore does something with the store alone, and shows its progress. It needs no cluster.
func (c *call) withStore(do func(backup.Options) error) error {
	store, err := c.store()
	if err != nil {
		return err
	}
	bar := newProgress(c)
	defer bar.end()
	var shown time.Time
	show := func(p backup.Progress) {
		if time.Since(shown) < time.Second {
			return
		}
		shown = time.Now()
		line := fmt.Sprintf("%d of %s, %s", p.PartitionsDone, plural.Count(p.Partitions, "partition"), size(p.Bytes))
		bar.line(line, line+", "+round(time.Since(c.started)).String())
	}
	return do(backup.Options{Store: store, Progress: show})
}

// warnOfDeleted writes to the standard error, so that people see it also where a program reads the result.
func (c *call) warnOfDeleted(m *backup.Manifest) {
	for _, what := range m.DeletedMeanwhile() {
		_, _ = fmt.Fprintf(c.stderr, "Warning: Backup %s lacks %s.\n", m.ID, what)
	}
}

// warnOfAmbiguousACLs names each ACL that was left out because it might grant more than it did before.
func (c *call) warnOfAmbiguousACLs(m *backup.Manifest, restored *backup.AccessRestored) {
	if restored == nil || len(restored.Ambiguous) == 0 {
		return
	}
	_, _ = fmt.Fprintf(c.stderr, "Warning: Backup %s is of an older release, and does not say whether a name that ends "+
		"in * is a prefix or a literal name, which only Kafka's tools make. These ACLs are not restored; add those that "+
		"were for a prefix: [BACKUP_ACL_AMBIGUOUS]\n", m.ID)
	for _, r := range restored.Ambiguous {
		words := []string{r.Principal, r.Action, r.Resource}
		if r.Host != "" {
			words = append(words, "--from", r.Host)
		}
		_, _ = fmt.Fprintf(c.stderr, "  ister admin acls allow %s\n", shellword.Join(words))
	}
}

// created is the result as JSON.
type created struct {
	Backup      string   `json:"backup"`
	Topics      int      `json:"topics"`
	Groups      int      `json:"groups"`
	BytesCopied int64    `json:"bytes_copied"`
	BytesReused int64    `json:"bytes_reused"`
	Damaged     []string `json:"damaged_chunks,omitempty"`
	Restoring   []string `json:"left_out_restoring,omitempty"`
	LeftOut     []string `json:"left_out,omitempty"`
	Consistent  bool     `json:"consistent"`
	Access      bool     `json:"access"` // users, rules and quotas are in it
}

func (c *call) createBackup(o backupOptions) error {
	var made backup.Created
	err := c.backup(o, func(with backup.Options) (err error) {
		made, err = backup.Create(c.context, with, o.topics)
		return err
	})
	if err != nil {
		return err
	}
	m := made.Manifest
	c.warnOfDeleted(m)
	r := created{
		Backup: m.ID, Topics: len(m.Topics), Groups: len(m.Groups),
		Consistent: m.Consistent, Access: m.Access != nil, LeftOut: m.LeftOut,
		BytesCopied: made.BytesCopied, BytesReused: made.BytesReused, Damaged: made.Damaged, Restoring: made.Restoring,
	}
	err = c.printPlain(r, func(w io.Writer) {
		fmt.Fprintf(w, "Backup %s: %s, %s. Copied %s; %s were there already.\n", r.Backup,
			plural.Count(r.Topics, "topic"),
			plural.Count(r.Groups, "consumer group"), size(r.BytesCopied), size(r.BytesReused))
		for _, topic := range r.Restoring {
			fmt.Fprintf(w, "Topic %s is not in it: its restore has not ended.\n", topic)
		}
		for _, chunk := range r.Damaged {
			fmt.Fprintf(w, "%s was damaged, and its records were copied again. Verify older backups.\n", chunk)
		}
	})
	return cmp.Or(err, made.Refusal())
}

func (a *app) backupCreateCommand() *cobra.Command {
	o := backupOptions{withoutQuorum: true}
	c := &cobra.Command{
		Use: "create LOCATION", Short: "Make a backup now",
		Long: `Make a backup now, of all topics or of some.

Only what the last backup at LOCATION does not have is copied. One that was interrupted
goes on where it stopped: run the command again.

Where the cluster has lost its quorum, it saves the best replica of each partition that a
broker still has. Do that before 'ister admin cluster recover --unsafe'.

Exit status 4 with BACKUP_INCOMPLETE: the backup was made, but lacks something, such as what
you may not see or records that no replica could give, or it may have parts of transactions.`,
		Example: `  ister admin backup create ` + placeExample + `
  ister admin backup create s3://company-backups/ister --rate 50MB`,
		Args: oneArgument("LOCATION", placeExample),
		RunE: a.runFor(backupTimeout, func(c *call) error { return c.createBackup(o) }),
	}
	o.createFlags(c)
	return c
}

// listed is one backup as JSON.
type listed struct {
	Backup     string    `json:"backup"`
	Cluster    string    `json:"cluster"`
	Began      time.Time `json:"began"`
	Topics     int       `json:"topics"`
	Groups     int       `json:"groups"`
	Records    int64     `json:"offsets"`
	Consistent bool      `json:"consistent"`
	Only       []string  `json:"only,omitempty"`
	LeftOut    []string  `json:"left_out,omitempty"`

	isIncomplete bool
}

func (b listed) note() string {
	var notes []string
	if len(b.Only) > 0 {
		notes = append(notes, "only the topics that were named")
	}
	if b.isIncomplete {
		notes = append(notes, "incomplete")
	}
	return strings.Join(notes, ", ")
}

func (a *app) backupListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list LOCATION", Short: "List the backups at a backup location", Example: "  ister admin backup list " + placeExample,
		Args: oneArgument("LOCATION", placeExample),
		RunE: a.run(func(c *call) error {
			store, err := c.store()
			if err != nil {
				return err
			}
			ids, err := backup.IDs(c.context, store)
			if err != nil {
				return err
			}
			out := []listed{}
			for _, id := range ids {
				m, err := backup.Load(c.context, store, id)
				if err != nil {
					return err
				}
				one := listed{Backup: id, Cluster: m.Cluster, Began: m.Began, Topics: len(m.Topics), Groups: len(m.Groups)}
				one.Records, one.Consistent = m.Offsets(), m.Consistent
				one.Only, one.LeftOut, one.isIncomplete = m.Only, m.LeftOut, m.Result() != client.Whole
				out = append(out, one)
			}
			return c.printPlain(out, func(w io.Writer) {
				if len(out) == 0 {
					fmt.Fprintf(w, "There is no backup at %s.\n", c.args[0])
					return
				}
				t := newTable("BACKUP", "CLUSTER", "TOPICS", "GROUPS", "OFFSETS", "CONSISTENT", "")
				for _, b := range out {
					t.row(b.Backup, b.Cluster,
						fmt.Sprint(b.Topics), fmt.Sprint(b.Groups), fmt.Sprint(b.Records), yesNo(b.Consistent), b.note())
				}
				t.print(w)
			})
		}),
	}
}

func backupFlag(c *cobra.Command, id *string) {
	c.Flags().StringVar(id, "backup", "latest", "which backup, as list names it")
}

func (a *app) backupVerifyCommand() *cobra.Command {
	id := ""
	c := &cobra.Command{
		Use: "verify LOCATION", Short: "Read a backup and check that it is whole",
		Long: `Read a whole backup and check that every offset is there and every batch intact.
It needs no cluster.

Exit status 4: something is damaged, or the backup was incomplete when it was made. It says what.`,
		Example: "  ister admin backup verify " + placeExample,
		Args:    oneArgument("LOCATION", placeExample),
		RunE: a.runFor(backupTimeout, func(c *call) error {
			return c.withStore(func(with backup.Options) error {
				m, err := backup.Load(c.context, with.Store, id)
				if err != nil {
					return err
				}
				c.warnOfDeleted(m)
				r, err := backup.Verify(c.context, with, m)
				if err != nil {
					return err
				}
				err = c.printPlain(r, func(w io.Writer) {
					fmt.Fprintf(w, "Backup %s: read %s of %s.\n", r.Backup, size(r.Bytes), plural.Count(r.Partitions, "partition"))
					for _, fault := range r.Faults {
						fmt.Fprintln(w, "  "+fault)
					}
				})
				return cmp.Or(err, r.Refusal(), m.Result().Err())
			})
		}),
	}
	backupFlag(c, &id)
	return c
}

func (a *app) backupRestoreCommand() *cobra.Command {
	var o backupOptions
	var what backup.What
	id := ""
	c := &cobra.Command{
		Use: "restore LOCATION", Short: "Bring topics and consumer groups back",
		Long: `Bring topics of a backup back, at the offsets that they had, with the committed offsets of
consumer groups. Applications may run meanwhile: they wait until their topics are whole.

A restore that was interrupted goes on when the command is run again with the same backup.
Where the newest backup at LOCATION has only some topics, or LOCATION has records of several
clusters, --backup has to name one.

No record of the cluster is deleted. A topic that applications have created before the
restore is replaced if it is empty. If it has records, the other topics come back and the
exit status is 3; --set-aside then moves those records to another topic. While a topic that
the backup was made of still exists, the command refuses before it changes anything.

With --access the users come back with their roles, and ACLs and quotas. A backup has no
passwords: give each user a new one with 'ister admin users alter NAME --new-password'.
Users that the cluster has are left alone, and authorization stays on or off. This also
works after the topics are back.

Exit status 4 with BACKUP_INCOMPLETE: what the backup has is back, but it lacks some of what
was asked for.`,
		Example: `  ister admin backup restore ` + placeExample + ` --dry-run
  ister admin backup restore ` + placeExample + ` --topic orders --as /default/orders-of-monday`,
		Args: oneArgument("LOCATION", placeExample),
		RunE: a.runFor(backupTimeout, func(c *call) error {
			what.Topics = o.topics
			return c.backup(o, func(with backup.Options) error {
				m, err := backup.LoadToRestoreTopics(c.context, with.Store, id, what.Topics)
				if err != nil {
					return err
				}
				if what.As, err = c.restoredName(what.As, m); err != nil {
					return err
				}
				c.warnOfDeleted(m)
				if len(m.Only) > 0 && len(what.Topics) == 0 {
					fmt.Fprintf(c.stderr, "Warning: Backup %s has only the topics that its maker named.\n", m.ID)
				}
				r, err := backup.Restore(c.context, with, m, what)
				c.warnOfAmbiguousACLs(m, r.Access)
				if err != nil && len(r.Occupied) == 0 {
					if c.context.Err() != nil && !what.DryRun {
						fmt.Fprintln(c.stderr, "Warning: Topics that are not whole stay closed to clients. "+
							"Run the same command again: it goes on where it stopped.")
					}
					return err
				}
				return cmp.Or(c.printPlain(r, func(w io.Writer) { printRestored(w, r) }), err, r.Result().Err())
			})
		}),
	}
	o.flags(c)
	backupFlag(c, &id)
	c.Flags().BoolVar(&what.Access, "access", false, "bring users, ACLs and quotas back, too")
	c.Flags().BoolVar(&what.WithoutSchemas, "without-schemas", false,
		"bring no schemas back, although records may then name ids that it lacks or has for other schemas")
	c.Flags().BoolVar(&what.SetAside, "set-aside", false,
		"replace a topic that applications have created and written to; its records are kept in another topic")
	c.Flags().StringVar(&what.As, "as", "", "another name for the one --topic, so that it comes back beside the live one")
	dryRunFlag(c, &what.DryRun)
	return c
}

// restoredName is the full name for --as. A dot in a Kafka name ends a namespace of the cluster or of the backup.
func (c *call) restoredName(as string, m *backup.Manifest) (string, error) {
	if as == "" {
		return "", nil
	}
	var namespaces []string
	if !names.IsFull(names.FullTopic(as)) {
		listed, err := c.Namespaces.ListNamespaces(c.context, &adminv1.ListNamespacesRequest{})
		if err != nil {
			return "", err
		}
		namespaces = xslices.Map(listed.GetNamespaces(), (*adminv1.Namespace).GetName)
	}
	for _, t := range m.Topics {
		saved, _ := names.SplitTopic(t.Name) // It was a topic's name.
		namespaces = append(namespaces, saved.Namespace)
	}
	name, err := names.ParseTopic(as, func(namespace string) bool { return slices.Contains(namespaces, namespace) })
	if err != nil {
		return "", c.unreadable("--as", as, err)
	}
	return name.String(), nil
}

func printRestored(w io.Writer, r backup.Restored) {
	fmt.Fprintf(w, "Backup %s:\n", r.Backup)
	t := newTable("TOPIC", "PARTITIONS", "OFFSETS", "")
	for _, one := range r.Topics {
		note := ""
		switch {
		case one.Continued && one.SetAside != "":
			note = "goes on; the records of the topic that it replaced are kept in " + one.SetAside
		case one.Continued:
			note = "goes on where an earlier restore stopped"
		case one.Finished:
			note = "was restored before, and stays as it is"
		case one.SetAside != "":
			note = "replaces a topic whose records are kept in " + one.SetAside
		case one.Replaced:
			note = "replaces a topic without records"
		}
		if one.Untiered {
			note = strings.TrimPrefix(note+"; was tiered, and is local here", "; ")
		}
		t.row(one.Name, fmt.Sprint(one.Partitions), fmt.Sprint(one.Offsets), note)
	}
	t.print(w)
	if r.WithoutRemoteStore {
		fmt.Fprintln(w, "The cluster has no remote store, so no topic is tiered, and the disks hold all records. "+
			"To change that, start the brokers with --remote-store and set remote.storage.enable and local.retention.ms.")
	}
	if len(r.ConfigLeftOut) > 0 {
		fmt.Fprintf(w, "The cluster has other topics, so these settings of brokers were not set: %s. See config set.\n",
			strings.Join(r.ConfigLeftOut, ", "))
	}
	if r.Schemas > 0 {
		fmt.Fprintf(w, "Schemas: %s, with their ids.\n", plural.Count(r.Schemas, "version"))
	}
	if a := r.Access; a != nil {
		fmt.Fprintf(w, "Access: %s without a password, %s and %s.\n", plural.Count(a.Users, "user"), plural.Count(a.Rules, "ACL"),
			plural.Count(a.Quotas, "quota"))
		if len(a.Kept) > 0 {
			fmt.Fprintf(w, "These users are there already and stay as they are: %s.\n", strings.Join(a.Kept, ", "))
		}
	}
	put := "Put"
	if r.DryRun {
		put = "Would put"
	}
	fmt.Fprintf(w, "%s %s where they were.\n", put, plural.Count(r.Groups, "consumer group"))
	if r.DryRun {
		fmt.Fprintln(w, "Dry run: nothing was changed.")
	}
}
