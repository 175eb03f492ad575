package backup

import (
	"fmt"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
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
		Message: fmt.Sprintf("latest: got backups of %d clusters at this place, expected those of one", len(words)),
		Advice:  "name one with --backup; the newest of each cluster are " + strings.Join(words, ", "),
	}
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
