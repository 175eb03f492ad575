package load

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// crowdBufferBytes is what each producer of a crowd may have without an answer.
	crowdBufferBytes = 1 << 20
	// crowdBatchBytes and crowdRequestTimeout are the Java client's batch.size and request.timeout.ms.
	crowdBatchBytes     = 16 << 10
	crowdRequestTimeout = 30 * time.Second
	// batchOverhead is room for the headers of a batch and of its one record, for a key and for a schema id.
	batchOverhead = 512
)

// crowd is the producer of a load with several producers. Its members take the records in turn, and a member whose
// buffer is full is skipped. So when the load offers more than the cluster takes, the cluster decides how much each
// member gets.
//
// Only the load's sender calls hasRoom, name and Produce.
type crowd struct {
	members []*crowdMember
	turn    int // the member that gets the next record
}

type crowdMember struct {
	*kgo.Client
	name     string       // in the history, and its client id
	buffered atomic.Int64 // bytes without an answer
}

// startCrowd replaces the load's producer.
func (l *Load) startCrowd() (err error) {
	c := &crowd{}
	for i := range l.config.Producers {
		member := &crowdMember{name: fmt.Sprintf("%s-%d", l.config.ID, i+1)}
		own := []kgo.Opt{
			kgo.ClientID(member.name),
			kgo.ProduceRequestTimeout(crowdRequestTimeout),
			l.config.batchOption(crowdBatchBytes),
		}
		options := slices.Concat(producerOptions(l.config.Bootstrap, l.acker), own, l.settings())
		if member.Client, err = kgo.NewClient(options...); err != nil {
			c.Close()
			return fmt.Errorf("make a producer: %w", err)
		}
		c.members = append(c.members, member)
	}
	if l.config.Consume {
		if l.follower, err = follow(l.config, l.recorder, false); err != nil {
			c.Close()
			return err
		}
	}
	l.producer, l.crowd = c, c
	return nil
}

// hasRoom gives the turn to the next member whose buffer is not full, and reports whether there is one.
func (c *crowd) hasRoom() bool {
	for range c.members {
		if c.members[c.turn].buffered.Load() < crowdBufferBytes {
			return true
		}
		c.turn = (c.turn + 1) % len(c.members)
	}
	return false
}

// name is the name of the member whose turn it is.
func (c *crowd) name() string { return c.members[c.turn].name }

// Produce gives the record to the member whose turn it is.
func (c *crowd) Produce(ctx context.Context, record *kgo.Record, done func(*kgo.Record, error)) {
	member, size := c.members[c.turn], int64(len(record.Value))
	c.turn = (c.turn + 1) % len(c.members)
	member.buffered.Add(size)
	member.Produce(ctx, record, func(record *kgo.Record, err error) {
		done(record, err)
		member.buffered.Add(-size)
	})
}

func (c *crowd) Flush(ctx context.Context) error {
	for _, member := range c.members {
		if err := member.Flush(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (c *crowd) Close() {
	for _, member := range c.members {
		member.Close()
	}
}

// errCrowd refuses what only a load with one producer can do.
var errCrowd = errors.New("it has several producers: start it without producers")

// Producers counts the clients that send the load's records.
func (l *Load) Producers() int { return max(l.config.Producers, 1) }

// hasRoom reports that the next record can be sent without waiting for an answer.
func (l *Load) hasRoom() bool {
	return l.pending.Load() < pendingMax && (l.crowd == nil || l.crowd.hasRoom())
}

// nextProducer names who keeps the order of the next record, which has this key.
func (l *Load) nextProducer(key string) string {
	if l.crowd != nil {
		return l.crowd.name()
	}
	return l.config.producerOf(key)
}
