package coordinator

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Another node sets a position in a topic that it knows. The coordinator first hears of an earlier change of topics.
func TestPositionInATopicThatTheCoordinatorHasYetToHearOfIsKeptOrRefused(t *testing.T) {
	requests := map[string]func(context.Context, *Coordinator, model.TopicID) (struct{}, error){
		"consumer group": func(ctx context.Context, c *Coordinator, id model.TopicID) (struct{}, error) {
			one := group.Commit{TopicPartition: group.TopicPartition{Topic: "new"}}
			one.Offset = group.Offset{Offset: 7, TopicID: id}
			caller := group.Caller{Group: "g", Generation: group.NoGeneration}
			return c.commit(ctx, &group.CommitRequest{Caller: caller, Offsets: []group.Commit{one}})
		},
		"share group": func(ctx context.Context, c *Coordinator, id model.TopicID) (struct{}, error) {
			r := shareReset{Group: "g", Partitions: []model.Partition{{Topic: id}}, Starts: []model.Offset{7}}
			return c.startShared(ctx, r)
		},
	}
	for kind, request := range requests {
		for _, isNameTaken := range []bool{false, true} {
			for lag, want := range map[time.Duration]error{time.Second: nil, time.Minute: errUnavailable} {
				t.Run(fmt.Sprintf("%s/name taken %v/%v", kind, isNameTaken, lag), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						w := newWorld(t)
						c := w.start(1, 0)
						name := model.TopicName{Namespace: "default", Topic: "new"}
						earlier := model.TopicName{Namespace: "default", Topic: "earlier"}
						if isNameTaken {
							earlier = name
						}
						w.must(&metadata.CreateTopic{Name: earlier, Partitions: 1})
						if _, err := c.GroupCoordinator(t.Context(), "g"); err != nil {
							t.Fatal(err)
						}
						w.lead("g", 1)
						id, answer := model.TopicID{15: w.uuids + 1}, make(chan error, 1)
						go func() {
							_, err := request(t.Context(), c, id)
							answer <- err
						}()
						time.Sleep(lag)
						w.must(&metadata.DeleteTopic{Name: earlier})
						synctest.Wait()
						w.must(&metadata.CreateTopic{Name: name, Partitions: 1})
						err := <-answer
						synctest.Wait()

						o, _ := c.show(t.Context(), "g") // After a refusal there is no group.
						isKept := len(o.Positions) == 1 && o.Positions[0].Committed != nil
						if !errors.Is(err, want) || isKept != (err == nil) {
							t.Errorf("got %v, expected %v; the group has %+v", err, want, o.Positions)
						}
					})
				})
			}
		}
	}
}
