package kafka

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// countingNode notes the commands that it passes on, and can lose their answers.
type countingNode struct {
	*fakeNode
	proposed     []metadata.Command
	losesAnswers bool
}

func newCountingNode(t *testing.T) *countingNode {
	cluster, _ := startCluster(t, 3, Config{})
	return &countingNode{fakeNode: &fakeNode{fakeCluster: cluster, id: 1}}
}

func (n *countingNode) Propose(ctx context.Context, cmd metadata.Command) (any, error) {
	n.proposed = append(n.proposed, cmd)
	result, err := n.fakeNode.Propose(ctx, cmd)
	if n.losesAnswers {
		return nil, refusal.New(refusal.OutcomeUnknown, "", "the answer was lost", "")
	}
	return result, err
}

// outcomes commits the changes in requests of a size, and describes each answer and then each topic.
func (n *countingNode) outcomes(t *testing.T, changes []metadata.TopicChange, size int) []string {
	out := make([]string, len(changes))
	var batch topicBatch
	for i, change := range changes {
		batch.add(change, func(created *metadata.Topic, err error) { out[i] += fmt.Sprint(created != nil, err) })
		if (i+1)%size == 0 {
			batch.commit(t.Context(), n)
		}
	}
	for _, topic := range n.View().Image.SortedTopics() {
		for _, p := range topic.Partitions {
			out = append(out, fmt.Sprint(topic.Name, topic.Config, p.Replicas, p.Leader, p.PartitionEpoch))
		}
	}
	return out
}

func creations(count, partitions int) (changes []metadata.TopicChange) {
	for i := range count {
		name := model.TopicName{Namespace: model.DefaultNamespace, Topic: fmt.Sprint("t", i)}
		changes = append(changes, metadata.TopicChange{Create: &metadata.CreateTopic{Name: name, Partitions: partitions}})
	}
	return changes
}

// The reference is a request for each change.
func TestSharedCommitsChangeNoOutcome(t *testing.T) {
	for seed := range uint64(20) {
		draw := rand.New(rand.NewPCG(seed, 0))
		names := []string{"a.b", "a_b", "c", "d", "e", "\xff"}
		var changes []metadata.TopicChange
		for range 100 {
			name := model.TopicName{Namespace: model.DefaultNamespace, Topic: names[draw.IntN(len(names))]}
			n := draw.IntN(5)
			changes = append(changes, []metadata.TopicChange{
				{Create: &metadata.CreateTopic{Name: name, Partitions: 2, Replicas: n}},
				{Create: &metadata.CreateTopic{Name: name, ValidateOnly: n == 0}},
				{Alter: &metadata.AlterTopic{Name: name, Set: map[string]string{metadata.KeyMinISR: fmt.Sprint(n)}}},
				{Grow: &metadata.AddPartitions{Name: name, Partitions: n}},
				{Delete: &metadata.DeleteTopic{Name: name}},
			}[draw.IntN(5)])
		}
		want := newCountingNode(t).outcomes(t, changes, 1)
		if got := newCountingNode(t).outcomes(t, changes, len(changes)); !slices.Equal(got, want) {
			t.Fatalf("seed %d: got\n%q\nexpected\n%q", seed, got, want)
		}
	}
}

func TestTopicsShareACommitUnlessTheyAreLarge(t *testing.T) {
	for _, c := range []struct{ topics, partitions, commits int }{{100, 1, 1}, {3, metadata.TopicPartitionsMax, 3}} {
		n := newCountingNode(t)
		n.outcomes(t, creations(c.topics, c.partitions), c.topics)
		if got := n.View().Image.Topics.Len(); got != c.topics || len(n.proposed) != c.commits {
			t.Errorf("%+v: got %d topics by %d commits", c, got, len(n.proposed))
		}
	}
}

func TestLostAnswerLeavesEveryTopicOfTheCommitInDoubt(t *testing.T) {
	n := newCountingNode(t)
	n.losesAnswers = true
	var batch topicBatch
	inDoubt := 0
	for _, change := range creations(5, 1) {
		batch.add(change, func(_ *metadata.Topic, err error) {
			if refusal.Is(err, refusal.OutcomeUnknown) {
				inDoubt++
			}
		})
	}
	batch.commit(t.Context(), n)
	if inDoubt != 5 || len(n.proposed) != 1 {
		t.Errorf("%d of 5 topics are in doubt, after %d commands", inDoubt, len(n.proposed))
	}
}
