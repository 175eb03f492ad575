package membership

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	steps "github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Agreement is what the members have answered when they were asked for the digest of their metadata at one raft index.
type Agreement struct {
	Index  model.Index
	Voters []model.NodeID
	// Digests has the members that gave one, and Unknown has the reason for each of the others.
	Digests map[model.NodeID]metadata.Digest
	Unknown map[model.NodeID]string
	// Healed are the members that have replaced forked metadata since their start.
	Healed []model.NodeID
}

// Majority is the digest that more than half of all voters have. A voter whose digest is unknown counts against it.
func (a Agreement) Majority() (digest metadata.Digest, isFound bool) {
	counts := map[metadata.Digest]int{}
	for _, voter := range a.Voters {
		if digest, isKnown := a.Digests[voter]; isKnown {
			counts[digest]++
			if 2*counts[digest] > len(a.Voters) {
				return digest, true
			}
		}
	}
	return 0, false
}

// groups has the members by their digest, in the order of their ids.
func (a Agreement) groups() [][]model.NodeID {
	var groups [][]model.NodeID
	for _, node := range slices.Sorted(maps.Keys(a.Digests)) {
		at := slices.IndexFunc(groups, func(g []model.NodeID) bool { return a.Digests[g[0]] == a.Digests[node] })
		if at < 0 {
			groups = append(groups, []model.NodeID{node})
		} else {
			groups[at] = append(groups[at], node)
		}
	}
	return groups
}

// IsDisputed reports that members differ, and that no majority says which of them are right.
func (a Agreement) IsDisputed() bool {
	_, hasMajority := a.Majority()
	return !hasMajority && len(a.groups()) > 1
}

// Sides sorts the members that gave a digest. In a dispute all of them differ.
func (a Agreement) Sides() (agreeing, differing []model.NodeID) {
	majority, hasMajority := a.Majority()
	isDisputed := a.IsDisputed()
	for _, node := range slices.Sorted(maps.Keys(a.Digests)) {
		if isDisputed || hasMajority && a.Digests[node] != majority {
			differing = append(differing, node)
		} else {
			agreeing = append(agreeing, node)
		}
	}
	return agreeing, differing
}

// Findings names the members that differ, and those that could not be compared.
func (a Agreement) Findings() (found refusal.Findings) {
	if agreeing, differing := a.Sides(); a.IsDisputed() {
		found = a.Dispute(refusal.Object{Name: "quorum"})
	} else {
		for _, node := range differing {
			found.Advise(refusal.SeverityError, "METADATA_FORKED", refusal.OfNode(node),
				fmt.Sprintf("at index %d, the metadata of broker %d differs from that of the majority, brokers %v",
					a.Index, node, agreeing),
				steps.Say("wait: it stops serving and takes the majority's metadata by itself"),
				steps.Run("%s then names any records that it has set aside", "cluster", "health"))
		}
	}
	for _, node := range slices.Sorted(maps.Keys(a.Unknown)) {
		found.Advise(refusal.SeverityWarning, "METADATA_NOT_COMPARED", refusal.OfNode(node),
			fmt.Sprintf("the metadata of broker %d could not be compared: %s", node, a.Unknown[node]),
			steps.Say("verify again when it runs this release and has caught up"))
	}
	return found
}

// Dispute is the finding for IsDisputed.
func (a Agreement) Dispute(about refusal.Object) (found refusal.Findings) {
	groups := xslices.Map(a.groups(), func(g []model.NodeID) string { return fmt.Sprint(g) })
	// A voter that catches up copies the controller, so the choice has to come before anything else.
	choose := steps.Run("choose the broker whose metadata is to stay, and make it the controller with %s",
		"cluster", "transfer-leadership", "--to", "ID")
	step := steps.Run("then %s for each voter that differs from it", "cluster", "demote-node", "--node-id", "ID").
		If("the changes that only those voters have may be given up")
	silent := xslices.Filter(a.Voters, func(voter model.NodeID) bool { return a.Unknown[voter] != "" })
	if len(silent) > 0 {
		step = steps.Say(fmt.Sprintf(
			"then start or upgrade the voters %v: one that is behind takes the controller's side", silent))
	}
	found.Advise(refusal.SeverityError, "METADATA_DISPUTED", about,
		fmt.Sprintf("at index %d, brokers %s have different metadata, and none has a majority of the voters %v",
			a.Index, strings.Join(groups, " and "), a.Voters),
		choose, step)
	return found
}
