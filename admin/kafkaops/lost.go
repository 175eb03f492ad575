package kafkaops

import (
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// stateOf says what the partitions of Kafka's internal topics hold.
var stateOf = map[string]string{
	"__consumer_offsets":  "the committed offsets of the groups",
	"__transaction_state": "the state of the transactions",
	"__share_group_state": "the progress of the share groups",
}

// waysBack is the advice for partitions without a leader. What loses least comes first, and each way says what it
// loses. None touches another partition, as the deletion of a topic would.
func (v *View) waysBack(offline []planner.Partition) string {
	const elect = "`kafka-leader-election.sh --election-type unclean --topic TOPIC --partition N`"
	var withReplica, withNone, states []string
	for _, p := range offline {
		if slices.ContainsFunc(p.Replicas, func(id int32) bool { return !v.isDown(id) }) {
			withReplica = append(withReplica, p.String())
		} else {
			withNone = append(withNone, p.String())
		}
		if state := stateOf[p.Topic]; state != "" && !slices.Contains(states, state) {
			states = append(states, state)
		}
	}
	ways := []string{"start a broker that was in sync, with its data, which loses nothing"}
	if len(withReplica) > 0 {
		ways = append(ways, "if that data is lost for ever, give "+some(withReplica)+" a leader with "+elect+
			", which loses the records that the live replica lacks")
	}
	if len(withNone) > 0 {
		ways = append(ways, "if the data of all replicas of "+some(withNone)+" is lost for ever, start a broker with "+
			"the node.id of one and an empty log directory, and run "+elect+" if no leader comes, which loses all "+
			"records of those partitions and of no others")
	}
	if len(states) > 0 {
		ways = append(ways, "those records are "+strings.Join(states, " and ")+" that belong to those partitions")
	}
	return strings.Join(append(ways, "then repeat the command"), "; ")
}

// offlineOn lists the partitions without a leader of which a broker has a replica.
func offlineOn(all []planner.Partition, broker int32) []planner.Partition {
	return xslices.Filter(all, func(p planner.Partition) bool {
		return p.Leader < 0 && slices.Contains(p.Replicas, broker)
	})
}
