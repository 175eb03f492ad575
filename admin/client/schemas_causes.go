package client

import (
	"regexp"
	"strings"
)

// A registry explains an incompatibility in Confluent's form: a list of messages in braces, with quotes that are not
// escaped. The differences come first. Then come the version that they are with, all of its text, and the level.
var (
	avroDifference  = regexp.MustCompile(`(?s)\{errorType:'\w+', description:'(.*?)', additionalInfo:'(.*?)'\}`)
	otherDifference = regexp.MustCompile(`(?s)\{errorType:"\w+", description:"(.*?)"\}`)
	earlierVersion  = regexp.MustCompile(`(?s), \{oldSchemaVersion: (\d+)\}, \{oldSchema: .*compatibility: '(\w+)'\}$`)
)

// Explanation is Messages as one sentence, without the text of the earlier schema.
func (c Compatibility) Explanation() string { return explainMessages(strings.Join(c.Messages, ", ")) }

// explainIncompatible rewrites the message of INCOMPATIBLE_SCHEMA. One in another form stays as it is.
func explainIncompatible(message string) string {
	head, list, hasDetails := strings.Cut(message, ", details: [")
	if !hasDetails {
		return message
	}
	return head + ". " + explainMessages(strings.TrimSuffix(list, "]"))
}

func explainMessages(list string) string {
	against := ""
	if found := earlierVersion.FindStringSubmatch(list); found != nil {
		list = strings.TrimSuffix(list, found[0])
		against = "Against version " + found[1] + ", at the level " + found[2] + ": "
	}
	list = strings.ReplaceAll(list, "}, {errorType:", "}; {errorType:")
	list = avroDifference.ReplaceAllStringFunc(list, func(difference string) string {
		found := avroDifference.FindStringSubmatch(difference)
		if found[2] == "" {
			return found[1]
		}
		return found[1] + " (" + found[2] + ")"
	})
	return against + otherDifference.ReplaceAllString(list, "$1")
}
