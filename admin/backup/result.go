package backup

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Create, verify and restore all judge a backup by its manifest, so they agree, whichever release has made it.

// isExcused reports an entry of LeftOut that leaves a backup whole: the cluster itself has deleted that meanwhile.
// A topic that was asked for by name is no such thing.
func (m *Manifest) isExcused(leftOut string) bool {
	isNamedTopic := len(m.Only) > 0 && isAboutWholeTopic(leftOut)
	return gapsOf(leftOut) == gapDeleted && !isNamedTopic
}

func isAboutWholeTopic(leftOut string) bool { return strings.HasPrefix(leftOut, "topic ") }

// DeletedMeanwhile names what a backup lacks only because the cluster deleted it before it was copied.
func (m *Manifest) DeletedMeanwhile() []string { return xslices.Filter(m.LeftOut, m.isExcused) }

// missing names all that a backup was asked for and does not have, or may not have.
func (m *Manifest) missing() []string {
	out := slices.DeleteFunc(slices.Clone(m.LeftOut), m.isExcused)
	isAccessNamed := slices.ContainsFunc(out, func(what string) bool { return gapsOf(what) == gapAccess })
	if m.gaps()&gapAccess != 0 && !isAccessNamed {
		out = append(out, accessWords)
	}
	switch {
	case m.WithoutQuorum:
		out = append(out, "perhaps parts of transactions, since the cluster had no quorum "+
			"(it may also have records that were never acknowledged)")
	case !m.Consistent:
		out = append(out, "perhaps parts of transactions and keys of compacted topics")
	}
	return out
}

// Result says whether a backup has all that it was asked for.
func (m *Manifest) Result() client.Result {
	return lacking(m.ID, "lacks", m.missing(), "keep the older backups until you have made a complete one")
}

// Refusal is the error for a backup that was made without all that was asked for, or nil.
func (c Created) Refusal() error {
	if c.Manifest == nil {
		return nil
	}
	return lacking(c.Manifest.ID, "was made, but lacks", c.Manifest.missing(), c.advice()).Err()
}

// advice says how the next backup gets what this one lacks.
func (c Created) advice() string {
	switch m := c.Manifest; {
	case len(c.Denied) > 0:
		return "let this user describe all topics and groups, as the role operator does, and remove what denies that " +
			"(`ister admin acls list`)"
	case len(c.Lost) > 0 && m.lacks.isInStore:
		return "keep the older backups, the remote store and the brokers' disks: " +
			"`ister admin cluster recover` brings a cluster back that reads the store"
	case len(c.Lost) > 0 || m.WithoutQuorum:
		return "keep the older backups, and the disks of the brokers that are down"
	case len(m.unknownTails()) > 0:
		return "keep the older backups, bring the other replicas back, and make a backup again"
	case len(m.Only) > 0 && len(m.lacks.deleted) > 0:
		return "keep the older backups that have what was deleted, and leave it out of --topic from now on"
	case len(c.Restoring) > 0:
		return "keep the backup that is being restored, and make a backup again when that has ended"
	}
	return "give this user the roles operator and reader, and remove what denies them (`ister admin acls list`)"
}

// missingFor is the part of missing that a restore was asked to bring.
func (m *Manifest) missingFor(what What) []string {
	unasked := gapAccess // With What.Access, a backup without them is refused.
	if len(what.Topics) > 0 {
		unasked |= gapTopics | gapBrokerSettings | gapNamespaces
	}
	if what.As != "" {
		unasked |= gapGroups | gapGroupSettings
	}
	if what.WithoutSchemas {
		unasked |= gapSchemas
	}
	return slices.DeleteFunc(m.missing(), func(leftOut string) bool {
		isOtherTopic := len(what.Topics) > 0 && isAboutWholeTopic(leftOut)
		return gapsOf(leftOut)&^unasked == 0 || isOtherTopic
	})
}

// Result says whether a restore has brought all that it was asked for, or would.
func (r Restored) Result() client.Result {
	advice := "if an older backup has that, restore from it with --backup, --topic and --as"
	missing := r.LeftOut
	if r.Access != nil && len(r.Access.Ambiguous) > 0 {
		missing = append(slices.Clone(missing), "the allow ACLs whose name ends in *")
		advice = "add those of the ACLs that were for a prefix"
	}
	done := "was restored, but without"
	if r.DryRun {
		done = "would be restored without"
	}
	return lacking(r.Backup, done, missing, advice)
}

func lacking(id, predicate string, missing []string, advice string) client.Result {
	if len(missing) == 0 {
		return client.Whole
	}
	return client.Result{
		Extent: client.Partly, Reason: ReasonIncomplete, Subject: id,
		Message: fmt.Sprintf("backup %s %s %s", id, predicate, someOf(missing)), Advice: advice,
	}
}
