package realnode

import (
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// One cluster of fewDeliveriesEvery has shareDeliveriesFew in place of ShareDeliveries, rejects records too, and has
	// a dead letter topic.
	shareDeliveriesFew = 3
	fewDeliveriesEvery = 4

	// shareLife is how many fetches a member makes before it leaves, or dies without a word.
	shareLife = 20
	// One range of locked records in releaseEvery is given back, one in silentEvery is never answered.
	releaseEvery, silentEvery = 7, 19
	// With few deliveries, one in rejectEvery is rejected.
	rejectEvery = 5
)

// shares is a share group (KIP-932) whose members speak the protocol by hand.
type shares struct {
	cluster *cluster
	id      string
	load    *load
	topic   model.TopicID
	limit   int16 // of deliveries
	work    sync.WaitGroup

	mu     sync.Mutex // guards what follows
	fates  map[int32]map[int64]*fate
	fronts map[partitionKey]keyFront // nil without order per key
	buried map[letterKey]bool        // the records whose dead letters were read
	lives  int
	takes  int // ranges of records that were delivered
}

// fate is what is known of a record that was delivered.
type fate struct {
	isSaid bool      // a member accepted it, maybe without an answer
	done   time.Time // when that was acknowledged; zero: never
}

func newShares(l *load, id string) *shares {
	t := l.cluster.image().TopicByKafkaName(keptTopic)
	g := &shares{cluster: l.cluster, load: l, topic: t.ID, id: id, limit: ShareDeliveries, fates: map[int32]map[int64]*fate{}}
	if l.cluster.setup.Seed%fewDeliveriesEvery == 0 {
		g.limit = shareDeliveriesFew
	}
	if l.cluster.hasKeyOrder() {
		g.fronts = map[partitionKey]keyFront{}
	}
	for i := range t.Partitions {
		g.fates[int32(i)] = map[int64]*fate{}
	}
	return g
}

func (g *shares) begin() {
	for range groupMembers {
		g.work.Go(func() { g.live(g.load.isOver) })
	}
}

func (g *shares) rest()  { g.work.Wait() }
func (g *shares) close() { g.work.Wait() }

// live is one member after the other.
func (g *shares) live(isOver func() bool) {
	client := g.load.client(kgo.RequestRetries(0))
	defer client.Close()
	letters, isCreated := g.deadLetterTopic()
	if !isCreated || !g.load.configure(client, g.id, map[string]string{
		metadata.KeyDeadLetterTopic: letters,
		metadata.KeyShareReset:      metadata.ResetEarliest,
		metadata.KeyShareLock:       strconv.FormatInt(ShareLock.Milliseconds(), 10),
		metadata.KeyShareSession:    strconv.FormatInt(GroupSession.Milliseconds(), 10),
		metadata.KeyShareDeliveries: strconv.Itoa(int(g.limit)),
		metadata.KeyShareKeyOrder:   strconv.FormatBool(g.fronts != nil),
	}, isOver) {
		return
	}
	for ; !isOver(); _ = sleep.For(g.cluster.ctx, groupPause) {
		g.mu.Lock()
		g.lives++
		life := g.lives
		g.mu.Unlock()
		m := &ShareClient{Application: g, GroupClient: GroupClient{
			Client: client, Group: g.id, Member: fmt.Sprintf("%s-%d", g.id, life), Topic: keptTopic, TopicID: g.topic,
		}}
		for step := 0; step < shareLife && !isOver() && m.Poll(g.cluster.ctx, g.cluster.image); step++ {
			_ = sleep.For(g.cluster.ctx, max(groupPause, g.cluster.plan.pause))
		}
		if life%3 > 0 {
			m.ShareLeave(g.cluster.ctx)
		}
	}
}

// Delivered implements ShareApplication.
func (g *shares) Delivered(member string, p *kmsg.ShareFetchResponseTopicPartition, asked time.Time) []Acknowledgement {
	var answers []Acknowledgement
	for _, r := range p.AcquiredRecords {
		if a := g.delivered(member, p.Partition, r, asked); a.Type != 0 {
			answers = append(answers, a)
		}
	}
	if g.fronts != nil {
		g.judgeOrder(p, asked)
	}
	return answers
}

// Acknowledging notes what is about to be accepted.
func (g *shares) Acknowledging(index int32, all []Acknowledgement) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, a := range all {
		for at := a.First; at <= a.Last && a.Type == AcceptShare; at++ {
			g.fates[index][at].isSaid = true
		}
	}
}

// Acknowledged notes what was acknowledged as accepted.
func (g *shares) Acknowledged(index int32, all []Acknowledgement) {
	g.mu.Lock()
	defer g.mu.Unlock()
	shared := 0
	for _, a := range all {
		for at := a.First; at <= a.Last && a.Type == AcceptShare; at++ {
			g.fates[index][at].done = time.Now()
			shared++
		}
	}
	g.cluster.mu.Lock()
	defer g.cluster.mu.Unlock()
	g.cluster.counts.Shared += shared
}

// delivered judges records that a member got, and decides what it says of them.
func (g *shares) delivered(member string, index int32, r kmsg.ShareFetchResponseTopicPartitionAcquiredRecord, asked time.Time) Acknowledgement {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.takes++
	if r.DeliveryCount < 1 || r.DeliveryCount > g.limit {
		g.cluster.fail("deliveries-bound", "records %d to %d of partition %d were delivered to %s for the %d. time, and the limit is %d",
			r.FirstOffset, r.LastOffset, index, member, r.DeliveryCount, g.limit)
	}
	for at := r.FirstOffset; at <= r.LastOffset; at++ {
		f := g.fates[index][at]
		if f == nil {
			f = &fate{}
			g.fates[index][at] = f
		}
		if !f.done.IsZero() && f.done.Before(asked.Add(-ShareOverlap)) {
			g.cluster.fail("accepted-once", "record at offset %d of partition %d was delivered to %s, and had been accepted before", at, index, member)
		}
	}
	a := Acknowledgement{First: r.FirstOffset, Last: r.LastOffset, Type: AcceptShare}
	switch {
	case g.givesUp() && g.load.stopped():
		// Records that come again would come one at a time, which says nothing about how fast the cluster heals.
	case g.takes%silentEvery == 0 && g.fronts != nil && g.load.stopped():
		// With order per key, each silence would stop the partition for a whole lock.
	case g.takes%silentEvery == 0:
		a.Type = 0
	case g.takes%releaseEvery == 0:
		a.Type = ReleaseShare
	case g.takes%rejectEvery == 0 && g.givesUp():
		a.Type = RejectShare
	}
	return a
}

// goesOn is for judge to see to.
func (g *shares) goesOn() bool { return true }

// judge has one more member read on until every acknowledged record was accepted, or has its dead letter.
func (g *shares) judge() {
	done := make(chan struct{})
	stopReading := g.readLetters()
	g.work.Go(func() {
		g.live(func() bool {
			select {
			case <-done:
				return true
			default:
				return g.cluster.ctx.Err() != nil
			}
		})
	})
	g.awaitSuspects()
	g.cluster.until("every record is accepted or buried by share group "+g.id, readBound, g.missing)
	close(done)
	stopReading()
	g.work.Wait()
}

// missing names a record that nobody accepted, and that has no dead letter.
func (g *shares) missing() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, s := range g.load.streams {
		if s.topic != keptTopic {
			continue
		}
		fates := g.fates[s.partition]
		for offset, number := range s.acked {
			if f := fates[offset]; (f == nil || !f.isSaid) && !g.buried[letterKey{s.partition, offset}] {
				return fmt.Sprintf("record %d at offset %d of %v (delivered: %v)", number, offset, s, f != nil)
			}
		}
	}
	return ""
}
