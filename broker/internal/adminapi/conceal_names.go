package adminapi

import (
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// Answers about brokers and placement name topics in moves, findings and advice, always by their full names. Such an
// entry stays, so that counts and verdicts are right, but loses the name of a topic that the caller may not know.

// hiddenName stands for something that the caller may not see.
const hiddenName = "(hidden)"

var (
	// fullNameInText matches /namespace/topic, with the character before it. A longer path has no match.
	fullNameInText = regexp.MustCompile(`(^|[^\w./-])(/[\w-]+/[\w.-]+)`)
	// afterTopic matches what may follow a topic's name in a match: its partition, and the end of a sentence.
	afterTopic = regexp.MustCompile(`(-\d+)?\.*$`)
)

// concealNames replaces the names of hidden topics in every string of an answer.
func (v viewer) concealNames(answer proto.Message) {
	if r, isPaged := answer.(*adminv1.VerifyReplicasResponse); isPaged {
		defer func(next string) { r.Next = next }(r.GetNext()) // The caller has to send it back as it is.
	}
	text.MapMessage(answer, func(s string) string {
		if !strings.Contains(s, "/") {
			return s
		}
		return fullNameInText.ReplaceAllStringFunc(s, func(match string) string {
			before, name, _ := strings.Cut(match, "/")
			if v.knowsName("/" + name) {
				return match
			}
			return before + hiddenName
		})
	})
}

// knowsName reports whether the caller may read a word that looks like the full name of a topic or of a partition.
func (v viewer) knowsName(word string) bool {
	name, err := names.SplitTopic(word)
	if err != nil || v.im.Namespaces[name.Namespace] == nil {
		return true
	}
	whole := name.Kafka()
	readings := []string{whole, strings.TrimRight(whole, "."), afterTopic.ReplaceAllString(whole, "")}
	for _, reading := range readings {
		if v.im.TopicByKafkaName(reading) != nil {
			return !v.hidesInPlacement(reading)
		}
	}
	return !slices.ContainsFunc(readings, v.hidesInPlacement) // An operation outlives its topic.
}

// hidesInPlacement: whoever may describe the placement gets all names from Kafka's DescribeLogDirs. As with Kafka's
// ListGroups here, that right covers only what no ACL denies.
func (v viewer) hidesInPlacement(kafkaName string) bool {
	d := v.state.Authorize(v.principal, v.host, access.Describe, topicResource(kafkaName))
	return !d.Allowed && (d.Rule != nil || !v.sees(access.PlacementPart))
}
