package kafka

import (
	"context"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// topicBatch collects the topic changes of one request, so that they share metadata commits. Each change has the
// outcome that it would have had by itself, in the same order.
type topicBatch struct {
	changes []metadata.TopicChange
	answers []topicAnswer
}

// topicAnswer takes the outcome of a change. created is set only for a CreateTopic that has succeeded.
type topicAnswer func(created *metadata.Topic, err error)

// add queues a change. Its answer is called exactly once, by add or by commit.
func (b *topicBatch) add(change metadata.TopicChange, answer topicAnswer) {
	// Propose makes this check too, but would blame the first change of the batch.
	if err := metadata.CheckText(change.Command()); err != nil {
		answer(nil, err)
		return
	}
	b.changes = append(b.changes, change)
	b.answers = append(b.answers, answer)
}

// commit carries out the queued changes, and leaves the batch empty.
func (b *topicBatch) commit(ctx context.Context, data Data) {
	count := metadata.TopicChangesMax
	for len(b.changes) > 0 {
		count = min(count, metadata.TopicChangesMax, len(b.changes))
		created, err := proposeChanges(ctx, data, b.changes[:count])
		switch {
		case err == nil:
			for _, topic := range created {
				b.answerFirst(topic, nil)
			}
			count = 2 * len(created)
		case refusal.As(err) == nil, refusal.Is(err, refusal.OutcomeUnknown):
			// Any of these changes may have been made. Sent again, it would be refused for its own effect.
			for range count {
				b.answerFirst(nil, err)
			}
		default:
			b.answerFirst(nil, err)
			count = 1 // A request of topics that all exist must not be sent whole for each of them.
		}
	}
}

func (b *topicBatch) answerFirst(created *metadata.Topic, err error) {
	b.answers[0](created, err)
	b.changes = b.changes[1:]
	b.answers = b.answers[1:]
}

// proposeChanges returns metadata.TopicsResult.Created. It sends a single change in the form that every release reads.
func proposeChanges(ctx context.Context, data Data, changes []metadata.TopicChange) ([]*metadata.Topic, error) {
	cmd := changes[0].Command()
	if len(changes) > 1 {
		cmd = &metadata.ChangeTopics{Changes: changes}
	}
	result, err := data.Propose(ctx, cmd)
	switch {
	case err != nil:
		return nil, err
	case len(changes) > 1:
		return result.(*metadata.TopicsResult).Created, nil
	case changes[0].Create != nil:
		return []*metadata.Topic{result.(*metadata.TopicResult).Topic}, nil
	}
	return []*metadata.Topic{nil}, nil
}
