package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// diskLastsLeast is how long a disk has to last without the store for an outage to be only a warning.
const diskLastsLeast = time.Hour

// hasStore reports whether any broker knows of a remote store.
func (j *judge) hasStore() bool {
	return slices.ContainsFunc(j.facts.Nodes, func(n Node) bool { return n.Status.GetRemoteStore() != nil })
}

// store checks that every broker reaches the remote store of tiered topics, and that nothing in it is damaged.
func (j *judge) store() string {
	var cluster *adminv1.RemoteStore // as the controller has it, or else any broker
	asked, reached, more := 0, 0, 0
	isLost := !slices.ContainsFunc(j.facts.Nodes, func(n Node) bool {
		return n.Status.GetRemoteStore() != nil && !n.Status.GetRemoteStore().GetIsMissing()
	})
	for _, n := range j.facts.Nodes {
		s := n.Status.GetRemoteStore()
		if s == nil {
			continue
		}
		asked++
		if cluster == nil || n.ID == j.report.Controller {
			cluster = s
		}
		switch s.GetState() {
		case adminv1.RemoteStore_REACHED:
			reached++
			if s.GetLacksAudit() {
				j.found(Unknown, "NOT_READ", node(n.ID), "ask again, or run `ister admin verify`, which waits for it",
					"%s has not finished comparing the remote store with the metadata", broker(n.ID))
			}
		case adminv1.RemoteStore_AWAY, adminv1.RemoteStore_REFUSED:
			j.storeFails(n, s, isLost)
		default:
			j.found(Unknown, "NOT_READ", node(n.ID), "ask again",
				"%s has no answer of the remote store yet", broker(n.ID))
		}
		for _, d := range s.GetDamage() {
			j.storeDamaged(n, d)
		}
		for _, t := range s.GetUnknownTopics() {
			j.storeHasUnknown(t)
		}
		more += max(int(s.GetDamagedPartitions())-len(s.GetDamage()), 0)
	}
	if more > 0 {
		j.found(Error, "STORE_DAMAGED", object{name: "remote store"},
			"do what the other findings advise, and ask again for the next ones",
			"the remote store is damaged in %s, besides those named here", plural.Count(more, "more partition"))
	}
	j.neverReached(cluster)
	if stuck := cluster.GetStuckPurges(); len(stuck) > 0 {
		j.found(Warning, "STORE_PURGE_STUCK", object{name: "remote store"},
			"check that the brokers may list and delete objects; the controller's log has the cause",
			"objects of deleted topics are still in the remote store, under %s", strings.Join(stuck, ", "))
	}
	return fmt.Sprintf("%s has %s of %s; reached by %d of %s", cluster.GetLocation(),
		userinput.FormatSize(cluster.GetStoredBytes()), plural.Count(cluster.GetTieredTopics(), "topic"),
		reached, plural.Count(asked, "broker"))
}

// storeFails tells of a broker whose requests fail: why, what waits, and how long its disk can take that.
// isLost says that no broker finds the store at its location.
func (j *judge) storeFails(n Node, s *adminv1.RemoteStore, isLost bool) {
	severity, code, what := Warning, "STORE_AWAY", "has not reached"
	remedy := "bring the store back, or the way to it; writes go on, and uploads resume by themselves"
	if s.GetState() == adminv1.RemoteStore_REFUSED {
		severity, code, what = Error, "STORE_REFUSED", "has been refused by"
		remedy = "check the credentials of the broker, and its --remote-store"
	}
	_, isFreeKnown := n.Metrics["ister_disk_free_bytes"]
	var outlook string
	switch rate := s.GetPendingBytesPerSecond(); {
	case rate == nil || !isFreeKnown:
		outlook = "how long its disk lasts is not known yet"
	case rate.GetValue() == 0:
		outlook = "that does not grow at present"
	default:
		seconds := float64(diskOf(n).Left()) / float64(rate.GetValue())
		if seconds < diskLastsLeast.Seconds() {
			severity = Error
		}
		outlook = fmt.Sprintf("at %s/s its disk lasts %s", userinput.FormatSize(rate.GetValue()), lasts(seconds))
	}
	// Equal findings are joined into one sentence, which names a cause once.
	steps := advice.Of(cmp.Or(s.GetAdvice(), remedy), nil)
	if isLost {
		steps = append(steps, advice.Run("if the store is lost for ever, and with it the records that only it had: %s",
			"ister", "admin", "store", "replace", s.GetLocation(), "--accept-data-loss").
			If("the store is lost for ever").Losing())
	}
	remedy = steps.String()
	cause := " (" + s.GetProblem() + ")"
	if slices.ContainsFunc(j.report.Findings, func(f Finding) bool {
		return f.Code == code && f.Severity == severity && f.Remedy == remedy && strings.Contains(f.Message, cause)
	}) {
		cause = ""
	}
	j.advise(severity, code, node(n.ID), steps,
		"%s %s the remote store for %s%s: %s wait for upload, and %s", broker(n.ID), what,
		time.Duration(s.GetFailingSeconds())*time.Second, cause,
		userinput.FormatSize(s.GetPendingBytes()), outlook)
}

func (j *judge) storeDamaged(n Node, d *adminv1.StoreDamage) {
	steps := advice.Advice{advice.Say("the leader uploads the records again from its disk; ask again in a moment")}
	if id := d.GetAwaitedBrokerId(); id != 0 {
		steps = advice.Advice{
			advice.Say(broker(id) + " may have the records, and uploads them again once it is in sync"),
			advice.Do(advice.StartBroker, "if it is down, start it, or replace it if it is lost for ever").If("it is down"),
			advice.Say("then ask again"),
		}
	} else if before := d.GetGiveUpBefore(); before > 0 {
		steps = advice.Advice{
			advice.Do(advice.RestoreObjects, "put the objects back"),
			advice.Run(fmt.Sprintf("or give up the records before offset %d for ever, with %%s", before),
				"ister", "admin", "topics", "delete-records", d.GetTopic(),
				"--partition", fmt.Sprint(d.GetPartition()), "--before", fmt.Sprint(before)).Losing(),
		}
	}
	j.advise(Error, "STORE_DAMAGED", node(n.ID), steps,
		"%s cannot read records of %s/%d in the remote store, and deletes nothing local of it: %s",
		broker(n.ID), d.GetTopic(), d.GetPartition(), d.GetCause())
}

// storeHasUnknown tells of a topic that the store has and the metadata has not.
func (j *judge) storeHasUnknown(t *adminv1.StoredTopic) {
	restore := []string{"ister", "admin", "store", "restore", "--topic", t.GetId()}
	if t.GetNameIsTaken() {
		restore = append(restore, "--as", fmt.Sprintf("%s-%.8s", t.GetName(), t.GetId()))
	}
	steps := advice.Advice{
		advice.Run("bring it back with %s", restore...),
		advice.Run("if nobody needs it, %s with that id deletes its records", "store", "purge").If("nobody needs it").Losing(),
	}
	j.advise(Warning, "STORE_UNKNOWN_TOPIC", object{name: "remote store"}, steps,
		"the remote store has a topic %s that the cluster has not", t.GetName())
}

// neverReached tells of members that run and have never proved that they see the cluster's store.
func (j *judge) neverReached(cluster *adminv1.RemoteStore) {
	for _, b := range j.facts.Brokers {
		id := b.GetBrokerId()
		if slices.Contains(cluster.GetUnreachedBy(), id) && !b.GetFenced() && b.GetState() != adminv1.Node_JOINING {
			j.found(Warning, "STORE_NEVER_REACHED", node(id),
				"give it the credentials of the store, or mount the directory; --remote-store names another path for it",
				"%s has never reached the remote store, so it can neither upload nor read old records", broker(id))
		}
	}
}

// lasts is a time that is left, in words.
func lasts(seconds float64) string {
	switch {
	case seconds > (365 * 24 * time.Hour).Seconds():
		return "more than a year"
	case seconds < (2 * time.Hour).Seconds():
		return "about " + plural.Count(int(seconds/60), "minute")
	}
	return "about " + span(time.Duration(seconds)*time.Second)
}
