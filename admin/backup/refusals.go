package backup

import (
	"fmt"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// The reasons that this package gives beside those of the cluster.
const (
	ReasonNotFound  = "BACKUP_NOT_FOUND"
	ReasonDamaged   = "BACKUP_DAMAGED"
	ReasonAmbiguous = "BACKUP_AMBIGUOUS"
	ReasonDiffers   = "BACKUP_DIFFERS"
	ReasonNoMoment  = "BACKUP_NO_MOMENT"
	ReasonCompacted = "BACKUP_COMPACTED"
	ReasonRestoring = "BACKUP_RESTORING"
	// ReasonIncomplete says that a backup was made, but without all that was asked for.
	ReasonIncomplete = "BACKUP_INCOMPLETE"
)

func invalid(what, got, expected string) error {
	return &client.Refusal{
		Kind: adminv1.Refusal_INVALID, Reason: "INVALID_ARGUMENT", Subject: what,
		Message: fmt.Sprintf("%s: got %s, expected %s", what, got, expected),
	}
}

func notFound(message, advice string) error {
	return &client.Refusal{Kind: adminv1.Refusal_NOT_FOUND, Reason: ReasonNotFound, Message: message, Advice: advice}
}

func noTopic(name string) error {
	return &client.Refusal{
		Kind: adminv1.Refusal_NOT_FOUND, Reason: "TOPIC_NOT_FOUND", Subject: name,
		Message: fmt.Sprintf("there is no topic %s that you may see", name), Advice: "see `ister admin topics list`",
	}
}

func replacedMeanwhile(p partitionOf, offset int64) error {
	return &client.Refusal{
		Kind: adminv1.Refusal_UNAVAILABLE, Reason: ReasonNoMoment, Subject: p.topic,
		Message: fmt.Sprintf("no backup was made: %s lost records meanwhile, and has others at offset %d", p, offset),
		Advice:  "run the command again",
	}
}

func damaged(subject, message string) error {
	return &client.Refusal{
		Kind: adminv1.Refusal_PRECONDITION, Reason: ReasonDamaged, Subject: subject, Message: message,
		Advice: "use another backup, or restore the topics that are whole with --topic",
	}
}

func ambiguous(candidates []*Manifest) error {
	var words []string
	for _, m := range candidates {
		words = append(words, fmt.Sprintf("%s (cluster %s, %d offsets)", m.ID, m.Cluster, m.Offsets()))
	}
	return &client.Refusal{
		Kind: adminv1.Refusal_PRECONDITION, Reason: ReasonAmbiguous, Subject: "latest",
		Message: fmt.Sprintf("latest: got backups of %d clusters at this location, expected those of one", len(words)),
		Advice:  "name one with --backup; the newest of each cluster are " + strings.Join(words, ", "),
	}
}

// namesShownMax bounds how many names a message lists.
const namesShownMax = 10

func someOf(names []string) string { return plural.Few(names, namesShownMax) }

func partial(newest, older *Manifest, lacking []string) error {
	return &client.Refusal{
		Kind: adminv1.Refusal_PRECONDITION, Reason: ReasonAmbiguous, Subject: "latest",
		Message: fmt.Sprintf("latest: backup %s has only some topics, and lacks %s of the older backup %s",
			newest.ID, someOf(lacking), older.ID),
		Advice: fmt.Sprintf("for all topics as they were at one moment, give --backup %s; "+
			"for the newest state of each, give --backup %s first and then the older one", older.ID, newest.ID),
	}
}

func nothingToSalvage() error {
	return &client.Refusal{
		Kind: adminv1.Refusal_UNAVAILABLE, Reason: "NO_CONTROLLER",
		Message: "the cluster has no controller, and no broker that answers has a log open: " +
			"one that is started without a quorum opens none",
		Advice: "stop these brokers and copy their data directories",
	}
}

func hasController(address string) error {
	return &client.Refusal{
		Kind: adminv1.Refusal_UNAVAILABLE, Reason: "NO_CONTROLLER", Subject: address,
		Message: fmt.Sprintf("the broker that was asked knows no controller, but the one at %s does", address),
		Advice:  "run the command again with --admin-addr " + address,
	}
}

func exists(topic, message, advice string) error {
	return &client.Refusal{
		Kind: adminv1.Refusal_EXISTS, Reason: "TOPIC_EXISTS", Subject: topic, Message: message, Advice: advice,
	}
}

func originalExists(topic string) error {
	return exists(topic, fmt.Sprintf("topic %s exists, and is the one that the backup was made of", topic),
		"name the lost topics with --topic, or restore an old state beside the live one with --topic and --as")
}

func restoredAlready(id, first string, topics int) error {
	what := "topic " + first + " exists: it was"
	if topics > 1 {
		what = fmt.Sprintf("all %d topics exist: they were", topics)
	}
	return exists(first, fmt.Sprintf("%s restored from backup %s already, and nothing is left to do", what, id),
		"to look at the old state again, restore a topic beside the live one with --topic and --as")
}

func occupiedTopics(topics []string) error {
	return exists(topics[0], "not restored, because a topic of that name exists with other records: "+someOf(topics),
		"if applications created it before the restore, repeat with --set-aside, which keeps its records in "+
			"another topic; or restore beside it with --topic and --as")
}

func nameTaken(aside, topic string) error {
	return exists(aside, fmt.Sprintf("topic %s exists, and is needed for the records of %s", aside, topic),
		"delete it, and run the command again")
}

func differs(topic, got, expected string) error {
	return &client.Refusal{
		Kind: adminv1.Refusal_PRECONDITION, Reason: ReasonDiffers, Subject: topic,
		Message: fmt.Sprintf("topic %s is partly restored: got backup %q, expected %q", topic, got, expected),
		Advice:  "go on with the --backup and --topic that the restore began with, or delete the topic",
	}
}

func partlyRestored(topic string) error {
	return &client.Refusal{
		Kind: adminv1.Refusal_PRECONDITION, Reason: ReasonRestoring, Subject: topic,
		Message: fmt.Sprintf("topic %s is partly restored, so a backup of it would lack records", topic),
		Advice:  "wait for its restore, or run that again if it was interrupted",
	}
}

func noMoment(last error) error {
	return &client.Refusal{
		Kind: adminv1.Refusal_UNAVAILABLE, Reason: ReasonNoMoment,
		Message: fmt.Sprintf("found no moment between commits in %d attempts: %v", momentAttempts, last),
		Advice:  "see `ister admin cluster health`, and try again when every partition has a leader",
	}
}

func compactedMeanwhile(cause string) error {
	return &client.Refusal{
		Kind: adminv1.Refusal_UNAVAILABLE, Reason: ReasonCompacted,
		Message: "no backup was made, since it might lack keys: " + cause,
		Advice:  "run the command again",
	}
}

// Refusal is the error for a backup that has faults, or nil.
func (c Checked) Refusal() error {
	if len(c.Faults) == 0 {
		return nil
	}
	return damaged(c.Backup, fmt.Sprintf("backup %s is not whole: %d of %d partitions have faults", c.Backup, len(c.Faults), c.Partitions))
}
