package kafkaops

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// proofTopic matches the topics of `ister prove`, by its default prefix or by one of NewProofPrefix.
var proofTopic = regexp.MustCompile(`^prove-(\d+-)?\d+$`)

// NewProofPrefix begins the names of one call's proof topics. The proof of a killed call lives on for a while and then
// deletes its topics by name, so no two calls share names.
func NewProofPrefix() string { return fmt.Sprintf("prove-%d-", rand.Uint32()) }

// ofCallsProof matches the topics with a prefix of NewProofPrefix.
var ofCallsProof = regexp.MustCompile(`^prove-\d+-\d+$`)

// isOfProof reports a topic of the proof that watches a call. Without a prefix that is an `ister prove` around the call.
// Other proofs have left their topics where the cluster refuses to delete them.
func isOfProof(topic, prefix string) bool {
	if prefix == "" {
		return proofTopic.MatchString(topic) && !ofCallsProof.MatchString(topic)
	}
	return strings.HasPrefix(topic, prefix) && proofTopic.MatchString(topic)
}

// endEarlierProof waits for the proof of a killed call to end, and to delete its topics. If that one is dead too, or is
// on another machine when ctx ends, it deletes them itself. A new proof would take them for the user's, and their
// deletion for a loss.
func (r *run) endEarlierProof(ctx context.Context) error {
	hasEnded, stillRuns := r.collectParts(ctx)
	prefix := r.state.Proof
	if stillRuns != nil || prefix == "" || prefix == r.options.ProofPrefix {
		return nil // A proof that runs needs its topics for its verdict.
	}
	lasting := context.WithoutCancel(ctx)
	waiting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		v, err := r.kafka.look(lasting, nil)
		if err != nil {
			return err
		}
		var left []string
		for _, p := range v.Partitions {
			if isOfProof(p.Topic, prefix) {
				left = append(left, p.Topic)
			}
		}
		if len(left) > 0 && !hasEnded {
			r.tell("waiting for the proof of the earlier call to delete its topics")
			if sleep.For(waiting, pollLast) == nil {
				continue
			}
		}
		for _, topic := range slices.Compact(left) {
			err := r.kafka.deleteTopic(lasting, topic)
			if refusal := client.AsRefusal(err); refusal != nil {
				r.found.add(SeverityWarning, refusal.Reason, "topic "+topic,
					"it stays, and holds only the traffic of a proof: "+refusal.Message, "")
			} else if err != nil {
				return err
			}
		}
		r.state.Proof = ""
		return nil
	}
}

// unreadable names the topics that the proof could not compare, which leaves it without a verdict.
func (l *findings) unreadable(v *View, goal Goal) {
	var topics []string
	for _, topic := range slices.Sorted(maps.Keys(v.unreadable)) {
		if v.unreadable[topic] && goal.Compared.Has(topic, false) {
			topics = append(topics, topic)
		}
	}
	if len(topics) > 0 {
		r := lacks("Read on Topic:" + some(topics))
		l.add(SeverityError, r.Reason, "proof", r.Message, r.Advice+"; or leave those topics out of --compare")
	}
}

// uncompared blocks a proof that would not start.
func (l *findings) uncompared(v *View, goal Goal) {
	topics := xslices.Map(v.byTopic(), func(partitions []planner.Partition) string { return partitions[0].Topic })
	if err := goal.Compared.Check(topics); err != nil {
		l.add(SeverityError, "TOPIC_NOT_FOUND", "proof", err.Error(), "correct --compare")
	}
}
