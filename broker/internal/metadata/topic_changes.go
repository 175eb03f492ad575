package metadata

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&ChangeTopics{}, "change_topics")
	registerResult(&TopicsResult{}, "topics")
}

const (
	// TopicChangesMax bounds the commands in a ChangeTopics, so that a failover never waits long behind it.
	TopicChangesMax = 250
	// topicChangesBytes bounds the records of two or more commands, well below the size of a log entry.
	topicChangesBytes = 256 << 10
)

// ChangeTopics lets the topics of one request share a commit. It decides its commands in order, each as if the earlier
// ones were committed. It stops before a command that is refused or does not fit, and the caller sends the rest again.
// So a refusal is always the first command's. Result: TopicsResult.
type ChangeTopics struct {
	Changes []TopicChange `json:"changes"`
}

// TopicChange holds exactly one command.
type TopicChange struct {
	Create *CreateTopic   `json:"create,omitempty"`
	Alter  *AlterTopic    `json:"alter,omitempty"`
	Grow   *AddPartitions `json:"grow,omitempty"`
	Delete *DeleteTopic   `json:"delete,omitempty"`
}

// Command returns the command, or nil if none is set.
func (c TopicChange) Command() Command {
	switch {
	case c.Create != nil:
		return c.Create
	case c.Alter != nil:
		return c.Alter
	case c.Grow != nil:
		return c.Grow
	case c.Delete != nil:
		return c.Delete
	}
	return nil
}

// TopicsResult has an element for each command that was carried out, and at least one. The element is the new topic
// for a CreateTopic, and otherwise nil.
type TopicsResult struct {
	Created []*Topic `json:"created"`
}

// isRepeatable reports whether all the commands are.
func (c *ChangeTopics) isRepeatable() bool {
	for _, change := range c.Changes {
		if cmd := change.Command(); cmd == nil || !Has(cmd, Repeatable) {
			return false
		}
	}
	return true
}

func (c *ChangeTopics) decide(im *Image, env Env) (Decision, error) {
	if len(c.Changes) == 0 || len(c.Changes) > TopicChangesMax {
		return Decision{}, refusal.New(refusal.InvalidArgument, "topics",
			fmt.Sprintf("got %d changes, expected 1 to %d", len(c.Changes), TopicChangesMax), "split the request")
	}
	result := &TopicsResult{}
	all := Decision{Result: result}
	bytes := 0
	for i, change := range c.Changes {
		d, size, err := change.decideAndMeasure(im, env)
		if i == 0 && err != nil {
			return Decision{}, err
		}
		bytes += size
		if i > 0 && (err != nil || bytes > topicChangesBytes) {
			break
		}
		var created *Topic
		if change.Create != nil {
			created = d.Result.(*TopicResult).Topic
		}
		result.Created = append(result.Created, created)
		all.Records = append(all.Records, d.Records...)
		im, _ = im.Apply(Batch{Base: im.Revision, Records: d.Records}) // The base is current.
	}
	return all, nil
}

// decideAndMeasure also returns the bytes that the decision takes in the log, or in the result if it writes nothing.
func (c TopicChange) decideAndMeasure(im *Image, env Env) (Decision, int, error) {
	cmd := c.Command()
	if cmd == nil {
		return Decision{}, 0, refusal.New(refusal.InvalidArgument, "topics", "got a change without a command",
			"run the same version on every node")
	}
	d, err := Decide(im, cmd, env)
	if err != nil {
		return Decision{}, 0, err
	}
	var encoded []byte
	if c.Create != nil && c.Create.ValidateOnly {
		encoded, err = EncodeResult(d.Result)
	} else {
		encoded, err = EncodeBatches([]Batch{{Records: d.Records}})
	}
	return d, len(encoded), err
}
