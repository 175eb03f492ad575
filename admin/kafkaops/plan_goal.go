package kafkaops

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
)

// Kind says what an operation is for.
type Kind string

// The kinds.
const (
	Rebalance    Kind = "rebalance"
	Decommission Kind = "decommission"
	MoveTopic    Kind = "move"
)

// Goal is what an operation is to reach.
type Goal struct {
	Kind Kind `json:"kind"`
	// Brokers are those that a decommission empties, ascending, or the one that a topic moves to, if it is given.
	Brokers []int32 `json:"broker_ids,omitempty"`
	// MovesMax bounds the partitions that a rebalance touches; 0 is no bound.
	MovesMax int `json:"max_moves,omitempty"`
	// Topic is the one that moves. With Replicas its data does, and otherwise only its leadership.
	Topic    string `json:"topic,omitempty"`
	Replicas bool   `json:"replicas,omitempty"`
	// Topics, unless it is empty, has the only topics that a rebalance looks at, and Excluded those that it does not
	// change. Both are sorted names, in which * stands for any text.
	Topics   []string `json:"topics,omitempty"`
	Excluded []string `json:"exclude,omitempty"`
	// Receivers, unless it is empty, has the only brokers that get new replicas, ascending.
	Receivers []int32 `json:"to_broker_ids,omitempty"`
	// PlanFile names the saved plan that is run, and PlanDigest is of its content. Only LoadGoal sets them.
	PlanFile   string `json:"plan_file,omitempty"`
	PlanDigest string `json:"plan_digest,omitempty"`
	saved      *planFile
	// Compared are the topics that a proof of the moves has to read. Each call may choose them anew.
	Compared runfile.Compared `json:"-"`
}

// String is the goal as a shell takes its command.
func (g Goal) String() string { return strings.Join(xslices.Map(g.Words(), text.Word), " ") }

// isSame takes a saved plan for the same wherever its file is.
func (g Goal) isSame(other Goal) bool {
	return g.PlanDigest == other.PlanDigest && (g.PlanDigest != "" || slices.Equal(g.Words(), other.Words()))
}

// Words are the arguments of `ister kafka` for the goal.
func (g Goal) Words() []string {
	if g.PlanFile != "" {
		return []string{"run", g.PlanFile}
	}
	words := []string{string(g.Kind)}
	if g.Topic != "" {
		words = append(words, g.Topic)
	}
	words = append(words, xslices.Map(g.Brokers, number)...)
	if g.MovesMax > 0 {
		words = append(words, "--max-moves", fmt.Sprint(g.MovesMax))
	}
	if g.Replicas {
		words = append(words, "--replicas")
	}
	addList := func(flag string, values []string) {
		if len(values) > 0 {
			words = append(words, flag, strings.Join(values, ","))
		}
	}
	addList("--topics", g.Topics)
	addList("--exclude", g.Excluded)
	addList("--to", xslices.Map(g.Receivers, number))
	return words
}

func (g Goal) empties(broker int32) bool {
	return g.Kind == Decommission && slices.Contains(g.Brokers, broker)
}
