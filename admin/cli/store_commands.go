package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

const (
	storeExample    = "s3://bucket/ister"
	storedIDExample = "be60316dfdbb42c59e314720c63e0201-34"
)

func (a *app) storeCommand() *cobra.Command {
	return newGroup("store", "The remote store of tiered topics: list, restore, replace",
		`The remote store of tiered topics.

A LOCATION is a directory or s3://BUCKET/PREFIX, as the brokers reach it and with their
credentials. Without one, the cluster's own store is meant.`,
		a.storeListCommand(), a.storeRestoreCommand(), a.storePurgeCommand(), a.storeReplaceCommand())
}

func (c *call) storeService() adminv1connect.StoreServiceClient {
	return client.Service(c.Client, adminv1connect.NewStoreServiceClient)
}

func (c *call) listStore() (*adminv1.ListStoredTopicsResponse, error) {
	location, err := absoluteLocation(c.argument())
	if err != nil {
		return nil, err
	}
	r, err := c.storeService().ListStoredTopics(c.context, &adminv1.ListStoredTopicsRequest{Location: location})
	if err == nil && r.GetClusterId() == "" {
		err = &client.Refusal{
			Kind: adminv1.Refusal_INVALID, Reason: adminv1.Reason_INVALID_ARGUMENT.String(), Subject: r.GetLocation(),
			Message: r.GetLocation() + " is no remote store: the controller finds no object under owner/ there",
			Advice:  "give the location that the cluster had as --remote-store",
		}
	}
	return r, err
}

func (a *app) storeListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list [LOCATION]", Short: "List the topics that a remote store has",
		Long: `List the topics that a remote store has, also that of another cluster. Nothing is changed.
"store restore --dry-run" says which offsets it has of them.`,
		Example: "  ister admin store list\n  ister admin store list " + storeExample,
		Args:    optionalArgument("LOCATION"),
		RunE: a.run(func(c *call) error {
			r, err := c.listStore()
			if err != nil {
				return err
			}
			return c.print(r, func(w io.Writer) { printStoredTopics(w, r) })
		}),
	}
}

func printStoredTopics(w io.Writer, r *adminv1.ListStoredTopicsResponse) {
	owner := "cluster " + r.GetClusterId()
	if r.GetIsOwn() {
		owner = "this cluster"
	} else if at := r.GetLastHeartbeat(); at != nil {
		owner += ", which last wrote to it at " + at.AsTime().Format(time.RFC3339)
	}
	_, _ = fmt.Fprintf(w, "%s belongs to %s.\n", r.GetLocation(), owner)
	if len(r.GetTopics()) == 0 {
		_, _ = fmt.Fprintln(w, "It describes no topic. A cluster describes its tiered topics from format level 4 on.")
		return
	}
	t := newTable("TOPIC", "PARTITIONS", "REPLICAS", "IN THIS CLUSTER", "ID")
	for _, s := range r.GetTopics() {
		t.row(s.GetName(), number(s.GetPartitions()), number(s.GetReplicationFactor()),
			orDash(s.GetInUseAs()), s.GetId())
	}
	t.print(w)
}

// storeRestore is a restore of topics from a remote store.
type storeRestore struct {
	topics   []string
	as       string
	isDryRun bool
}

func (a *app) storeRestoreCommand() *cobra.Command {
	var o storeRestore
	c := &cobra.Command{
		Use: "restore [LOCATION]", Short: "Bring back tiered topics of which only the remote store is left",
		Long: `Bring back tiered topics of which only the remote store is left.

The topics get their names, settings, partitions and offsets, up to what was uploaded.
Nothing is copied: the objects become theirs. Deleted topics and records stay deleted.
Consumer groups, schemas, users and ACLs are not in the store.

The store of another cluster becomes this cluster's, which must have no tiered topic of
its own. The command first watches the store for up to 15 seconds, and refuses while that
cluster runs. Should it ever run again, it can no longer write or delete there.

Topics that the cluster has already are left alone, so the command can be repeated.`,
		Example: "  ister admin store restore " + storeExample + " --dry-run\n" +
			"  ister admin store restore " + storeExample + "\n" +
			"  ister admin store restore --topic orders --as orders-restored",
		Args: optionalArgument("LOCATION"),
		RunE: a.run(func(c *call) error { return c.restoreFromStore(o) }),
	}
	c.Flags().StringSliceVar(&o.topics, "topic", nil, "only this topic, by name or id; can be repeated (default: all)")
	c.Flags().StringVar(&o.as, "as", "", "another name for the one topic that is restored")
	dryRunFlag(c, &o.isDryRun)
	return c
}

// chosen are the topics that are asked for and that the cluster lacks.
func (o storeRestore) chosen(listed *adminv1.ListStoredTopicsResponse) (out []*adminv1.StoredTopic, _ error) {
	isNamed := func(t *adminv1.StoredTopic, name string) bool {
		return name == t.GetId() || namesTopic(name, t.GetName())
	}
	for _, name := range o.topics {
		if !slices.ContainsFunc(listed.GetTopics(), func(t *adminv1.StoredTopic) bool { return isNamed(t, name) }) {
			return nil, noStoredTopic(name, listed.GetLocation()+" describes no topic "+name)
		}
	}
	if len(listed.GetTopics()) == 0 {
		return nil, noStoredTopic(listed.GetLocation(), listed.GetLocation()+" describes no topic: "+
			"its cluster has no tiered one, or has not run `ister admin cluster upgrade finalize` for format level 4")
	}
	var inUseAs []string
	for _, t := range listed.GetTopics() {
		isAsked := len(o.topics) == 0 || slices.ContainsFunc(o.topics, func(n string) bool { return isNamed(t, n) })
		if isAsked && t.GetInUseAs() == "" {
			out = append(out, t)
		} else if isAsked {
			inUseAs = append(inUseAs, t.GetInUseAs())
		}
	}
	isRepeat := slices.ContainsFunc(inUseAs, func(full string) bool { return namesTopic(o.as, full) })
	if o.as != "" && len(out) == 0 && !isRepeat {
		return nil, &client.Refusal{
			Kind: adminv1.Refusal_EXISTS, Reason: adminv1.Reason_TOPIC_EXISTS.String(), Subject: inUseAs[0],
			Message: fmt.Sprintf("%s was not made: the objects belong to %s already, and cannot belong to two topics",
				o.as, strings.Join(inUseAs, ", ")),
			Advice: "use the topic under the name that it has; for a copy, restore a backup of it under another name",
		}
	}
	return out, nil
}

// namesTopic reports whether what was typed means the topic with a full name.
func namesTopic(typed, full string) bool {
	return typed == full || typed == names.KafkaTopic(full)
}

func noStoredTopic(subject, message string) error {
	return &client.Refusal{
		Kind: adminv1.Refusal_NOT_FOUND, Reason: adminv1.Reason_TOPIC_NOT_FOUND.String(), Subject: subject,
		Message: message, Advice: "`ister admin store list` with the same location shows what it has",
	}
}

func (c *call) restoreFromStore(o storeRestore) error {
	listed, err := c.listStore()
	if err != nil {
		return err
	}
	topics, err := o.chosen(listed)
	if err != nil {
		return err
	}
	if o.as != "" && len(topics) > 1 {
		return c.misuse("--as names one topic, and "+plural.Phrase(len(topics), "is", "are")+" to be restored",
			"give --topic with the id of one")
	}
	// A dry run comes first in any case, so that no store is taken over for topics that would be refused.
	out := &adminv1.RestoredTopics{Location: listed.GetLocation(), DryRun: o.isDryRun}
	if out.Topics, err = c.restoreEach(listed.GetLocation(), topics, o.as, true); err != nil {
		return err
	}
	if !listed.GetIsOwn() {
		request := &adminv1.TakeOverStoreRequest{Location: listed.GetLocation(), DryRun: o.isDryRun}
		if _, err := c.storeService().TakeOverStore(c.context, request); err != nil {
			return err
		}
		out.TakenOverFrom = listed.GetClusterId()
	}
	if !o.isDryRun {
		if out.Topics, err = c.restoreEach(listed.GetLocation(), topics, o.as, false); err != nil {
			return fmt.Errorf("%d of %d topics are restored; repeat the command: %w", len(out.Topics), len(topics), err)
		}
	}
	return c.print(out, func(w io.Writer) { printRestoredTopics(w, out) })
}

func (c *call) restoreEach(
	location string, topics []*adminv1.StoredTopic, as string, isDryRun bool,
) (out []*adminv1.RestoreStoredTopicResponse, _ error) {
	for i, t := range topics {
		isTwice := slices.ContainsFunc(topics[:i], func(o *adminv1.StoredTopic) bool {
			return o.GetName() == t.GetName()
		})
		if as == "" && (t.GetNameIsTaken() || isTwice) {
			return out, &client.Refusal{
				Kind: adminv1.Refusal_EXISTS, Reason: adminv1.Reason_TOPIC_EXISTS.String(), Subject: t.GetName(),
				Message: "another topic is called " + t.GetName(),
				Advice: fmt.Sprintf("give it a new name: `ister admin store restore '%s' --topic %s --as %s-restored`",
					location, t.GetId(), t.GetName()),
			}
		}
		request := &adminv1.RestoreStoredTopicRequest{Location: location, Id: t.GetId(), Name: as, DryRun: isDryRun}
		r, err := c.storeService().RestoreStoredTopic(c.context, request)
		if err != nil {
			return out, err
		}
		out = append(out, r)
	}
	return out, nil
}

func printRestoredTopics(w io.Writer, r *adminv1.RestoredTopics) {
	if len(r.GetTopics()) == 0 {
		_, _ = fmt.Fprintln(w, "The cluster has these topics already.")
		return
	}
	t := newTable("TOPIC", "PARTITION", "OFFSETS", "NEXT OFFSET", "BYTES", "NEWEST RECORD")
	for _, topic := range r.GetTopics() {
		for _, p := range topic.GetPartitions() {
			offsets, newest := "-", "-"
			if p.GetStartOffset() < p.GetEndOffset() {
				offsets = fmt.Sprintf("%d to %d", p.GetStartOffset(), p.GetEndOffset()-1)
			}
			if at := p.GetMaxTimestamp(); at != nil {
				newest = at.AsTime().Format(time.RFC3339)
			}
			t.row(topic.GetName(), number(p.GetPartition()), offsets, fmt.Sprint(p.GetEndOffset()),
				size(p.GetBytes()), newest)
		}
	}
	t.print(w)
	_, _ = fmt.Fprintln(w, "Records that had not been uploaded are lost, and their offsets are given out again.")
	switch from := r.GetTakenOverFrom(); {
	case r.GetDryRun() && from != "":
		_, _ = fmt.Fprintf(w, "Dry run: nothing was changed. The store would be taken over from cluster %s.\n", from)
	case r.GetDryRun():
		_, _ = fmt.Fprintln(w, "Dry run: nothing was changed.")
	case from != "":
		_, _ = fmt.Fprintf(w, "Restored. The store is this cluster's now; never start cluster %s again.\n", from)
	default:
		_, _ = fmt.Fprintln(w, "Restored.")
	}
}

func (a *app) storePurgeCommand() *cobra.Command {
	var request adminv1.PurgeStoredTopicRequest
	c := &cobra.Command{
		Use: "purge ID", Short: "Delete the objects of a topic that the cluster does not have",
		Long: `Delete the objects of a topic that the cluster's store has and the cluster has not: one that
was left out of a restore, or is newer than a restored snapshot. Its records are lost.
"store list" shows the ids.`,
		Example: "  ister admin store purge " + storedIDExample + " --dry-run",
		Args:    oneArgument("ID", storedIDExample),
		RunE: a.run(func(c *call) error {
			request.Id = c.args[0]
			r, err := c.storeService().PurgeStoredTopic(c.context, &request)
			if err != nil {
				return err
			}
			return c.print(r, func(w io.Writer) {
				words := "The records of %s are being deleted from the store.\n"
				if r.GetDryRun() {
					words = "Dry run: all records of %s would be deleted from the store.\n"
				}
				_, _ = fmt.Fprintf(w, words, cmp.Or(r.GetTopic().GetName(), request.Id))
			})
		}),
	}
	dryRunFlag(c, &request.DryRun)
	return c
}

func (a *app) storeReplaceCommand() *cobra.Command {
	var request adminv1.ReplaceStoreRequest
	c := &cobra.Command{
		Use: "replace LOCATION", Short: "Go on with an empty remote store, when the cluster's is lost for ever",
		Long: `Go on with an empty remote store, when the cluster's is lost for ever. It may have the old location.

Leaders upload again what their disks still have. Records that only the old store had are
lost: "cluster health" then names each such partition, with the command that gives them up.
Brokers that were started with another --remote-store have to be restarted without it.
To move a store that is not lost, stop the brokers, copy it, and give them the new location.`,
		Example: "  ister admin store replace " + storeExample + " --dry-run\n" +
			"  ister admin store replace " + storeExample + " --accept-data-loss",
		Args: oneArgument("LOCATION", storeExample),
		RunE: a.run(func(c *call) (err error) {
			if request.Location, err = absoluteLocation(c.args[0]); err != nil {
				return err
			}
			r, err := c.storeService().ReplaceStore(c.context, &request)
			if err != nil {
				return err
			}
			return c.print(r, func(w io.Writer) {
				words := "The remote store is %s now. Of the %s of %s in the old one, " +
					"only what the disks have is left.\n"
				if r.GetDryRun() {
					words = "Dry run: the remote store would be %s. Of the %s of %s in the old one, " +
						"only what the disks have would be left.\n"
				}
				_, _ = fmt.Fprintf(w, words, r.GetLocation(), size(r.GetStoredBytes()),
					plural.Count(r.GetTieredTopics(), "topic"))
			})
		}),
	}
	c.Flags().BoolVar(&request.AcceptDataLoss, "accept-data-loss", false,
		"needed, since records that only the old store had are lost")
	dryRunFlag(c, &request.DryRun)
	return c
}
