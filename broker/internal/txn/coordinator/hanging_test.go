package coordinator

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/txn"
)

// silentLog has one open transaction in the topic "t", whose producer has just fallen silent.
type silentLog struct {
	markerLog
	open *atomic.Pointer[segment.OpenTransaction]
}

func (l silentLog) SilentTransactions(silence time.Duration) map[model.Partition][]segment.OpenTransaction {
	if silence > abortSilence {
		return nil
	}
	id := model.Partition{Topic: l.im.TopicByKafkaName("t").ID}
	return map[model.Partition][]segment.OpenTransaction{id: {*l.open.Load()}}
}

func TestTransactionOfAnEarlierLeaderIsAbortedSoonIfNoCoordinatorKnowsIt(t *testing.T) {
	for _, story := range []struct {
		name                            string
		isInherited, isKnown, isAborted bool
	}{
		{name: "its marker was lost", isInherited: true, isAborted: true},
		{name: "it is still open at its coordinator", isInherited: true, isKnown: true},
		{name: "it began under this leader"},
	} {
		t.Run(story.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				markers := markerLog{newWorld(t), make(chan record.Marker, 10), make(chan struct{})}
				close(markers.release)
				open := &segment.OpenTransaction{Producer: 99}
				open.LeaderEpoch = markers.im.TopicByKafkaName("t").Partitions[0].LeaderEpoch
				if story.isInherited {
					open.LeaderEpoch--
				}
				log := silentLog{markers, new(atomic.Pointer[segment.OpenTransaction])}
				log.open.Store(open)
				c := Start(Config{Control: markers.world, Log: log})
				defer c.Close()
				synctest.Wait()
				if story.isKnown {
					known := *open
					known.Producer = beginTransaction(t, c).ID
					log.open.Store(&known)
				}
				time.Sleep(orphanInterval)
				synctest.Wait()
				if isAborted := len(markers.given) > 0; isAborted != story.isAborted {
					t.Errorf("it is aborted: %v, expected %v", isAborted, story.isAborted)
				}
			})
		})
	}
}

// longSilentLog has one open transaction in the topic "t", which has been silent for ever.
type longSilentLog struct{ markerLog }

func (l longSilentLog) SilentTransactions(time.Duration) map[model.Partition][]segment.OpenTransaction {
	return map[model.Partition][]segment.OpenTransaction{{Topic: l.im.TopicByKafkaName("t").ID}: {{Producer: 99}}}
}

// unaware is a node whose coordinator has yet to hear of its election.
type unaware struct{ *world }

func (unaware) OnImage(func(old, new *metadata.Image)) {}

func TestTransactionHangsOnlyIfEveryPartitionOfTheCoordinatorsSaysSo(t *testing.T) {
	for _, isAware := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			markers := markerLog{newWorld(t), make(chan record.Marker, 10), make(chan struct{})}
			close(markers.release)
			cfg := Config{Control: markers.world, Log: longSilentLog{markers}}
			if !isAware {
				cfg.Control = unaware{markers.world}
			}
			c := Start(cfg)
			defer c.Close()
			synctest.Wait()
			c.endHanging(t.Context())
			if isAborted := len(markers.given) > 0; isAborted != isAware {
				t.Errorf("its coordinator has loaded: %v, and it is aborted: %v", isAware, isAborted)
			}
		})
	}
}

func beginTransaction(t *testing.T, c *Coordinator) txn.Producer {
	t.Helper()
	answer := make(chan txn.Producer, 1)
	request := txn.InitRequest{ID: "x", Timeout: time.Minute, Known: txn.NoProducer}
	c.InitProducer(request, func(p txn.Producer, _ error) { answer <- p })
	caller := txn.Caller{ID: "x", Producer: <-answer}
	if _, err := c.Join(t.Context(), caller, []txn.Partition{named("t", 0)}, true); err != nil {
		t.Fatal(err)
	}
	return caller.Producer
}
