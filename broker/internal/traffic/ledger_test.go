package traffic

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
)

const (
	tick = 500 * time.Millisecond
	rate = 1_000_000
)

// cluster is two nodes that report to a ledger. Node 1 leads all partitions at first.
type cluster struct {
	t        *testing.T
	image    *metadata.Image
	topic    *metadata.Topic
	now      time.Time
	ledger   *Ledger
	epoch    model.NodeEpoch
	outboxes [3]Outbox
	counted  [3]Counts
	isLost   func() bool // asked for each request and each response
}

func newCluster(t *testing.T, partitions int32) *cluster {
	c := &cluster{t: t, now: time.Unix(1_700_000_000, 0), epoch: 1, isLost: func() bool { return false }}
	c.ledger = NewLedger(c.now)
	c.counted = [3]Counts{{}, {}, {}}
	c.place(partitions, 1)
	return c
}

func (c *cluster) place(partitions int32, leader model.NodeID) {
	c.topic = &metadata.Topic{Name: model.TopicName{Namespace: "default", Topic: "t"}}
	c.topic.ID[0] = 1
	for i := range partitions {
		both := []model.NodeID{1, 2}
		c.topic.Partitions = append(c.topic.Partitions,
			&metadata.Partition{ID: model.Partition{Topic: c.topic.ID, Index: i}, Leader: leader, Replicas: both, ISR: both})
	}
	c.image, _ = metadata.Empty().Apply(metadata.Batch{Records: []metadata.Record{
		&metadata.NodeChanged{Node: &metadata.Node{ID: 1, State: metadata.NodeActive}},
		&metadata.NodeChanged{Node: &metadata.Node{ID: 2, State: metadata.NodeActive}},
		&metadata.TopicCreated{Topic: c.topic},
	}})
}

// run has clients read so many bytes per second from each partition.
func (c *cluster) run(d time.Duration, perSecond int64) {
	for range d / tick {
		c.now = c.now.Add(tick)
		for _, p := range c.topic.Partitions {
			if counts := c.counted[p.Leader]; perSecond > 0 {
				counts[p.ID] = counts[p.ID].Plus(placement.Traffic{Read: perSecond / int64(time.Second/tick)})
			}
		}
		c.report(1)
		c.report(2)
	}
}

func (c *cluster) report(node model.NodeID) {
	sample := c.outboxes[node].Next(c.now, 4, func() Counts {
		counts := c.counted[node]
		c.counted[node] = Counts{}
		return counts
	})
	if c.isLost() {
		return
	}
	c.ledger.Add(node, c.epoch, *sample, c.now)
	if !c.isLost() {
		c.outboxes[node].Acknowledge()
	}
}

func (c *cluster) expect(when string, got map[model.Partition]placement.Traffic, want float64) {
	c.t.Helper()
	for _, p := range c.topic.Partitions {
		if read := float64(got[p.ID].Read); math.Abs(read-want) > want/10 {
			c.t.Fatalf("%s: partition %d has %.0f bytes per second, expected %.0f", when, p.ID.Index, read, want)
		}
	}
}

func TestYoungTrafficHasItsRate(t *testing.T) {
	for _, before := range []int64{0, rate / 1000} {
		for _, quiet := range []time.Duration{tick, 2 * tick, 21 * tick, time.Hour} {
			c := newCluster(t, 1)
			c.run(quiet, before)
			c.run(3*time.Second, rate)
			for range 80 {
				c.run(tick, rate)
				c.expect("after a quiet "+quiet.String(), c.ledger.Recent(c.image), rate)
			}
		}
	}
}

func TestRareBatchesAreNoYoungTraffic(t *testing.T) {
	c := newCluster(t, 1)
	for i := range 300 {
		perSecond := int64(0)
		if i%20 == 0 {
			perSecond = 20 * rate
		}
		c.run(tick, perSecond)
		if i > 60 {
			c.expect("with a batch in 10 s", c.ledger.Recent(c.image), rate)
		}
	}
}

func TestTrafficOutlivesElectionsAndRestarts(t *testing.T) {
	c := newCluster(t, 2)
	c.run(time.Minute, rate)
	for i := range 100 {
		c.place(2, model.NodeID(1+i/7%2))
		if i%13 == 0 {
			c.epoch++
			c.outboxes = [3]Outbox{}
		}
		c.run(tick, rate)
		c.expect("between leaders", c.ledger.Recent(c.image), rate)
	}
}

func TestSplitLostAndRepeatedSamplesCountOnce(t *testing.T) {
	c, dice := newCluster(t, 10), rand.New(rand.NewPCG(1, 2))
	c.isLost = func() bool { return dice.IntN(4) == 0 }
	c.run(time.Minute, rate)
	for range 500 {
		c.run(tick, rate)
		c.expect("on a bad link", c.ledger.Recent(c.image), rate)
	}
}

func TestUnknownTrafficIsNotZero(t *testing.T) {
	c := newCluster(t, 2)
	expect := func(when string, unmeasured int) {
		t.Helper()
		got := c.ledger.Unmeasured(c.image, c.now)
		if len(got) != unmeasured || c.ledger.IsMeasured(c.image, c.now) != (unmeasured == 0) {
			t.Fatalf("%s: %d partitions are unmeasured, expected %d", when, len(got), unmeasured)
		}
	}
	expect("before any report", 2)
	c.run(tick, 0)
	expect("in an idle cluster", 0)
	c.run(time.Minute, rate)
	c.ledger = NewLedger(c.now)
	c.run(tick, rate)
	expect("under a new controller", 2)
	c.run(WarmUp, rate)
	expect("after its warm-up", 0)
	c.isLost = func() bool { return true }
	c.run(time.Minute, rate)
	expect("without reports", 2)
	c.expect("without reports", c.ledger.Recent(c.image), rate)
}

func TestBurstsDoNotLastAndIdlePartitionsAreForgotten(t *testing.T) {
	c := newCluster(t, 1)
	c.run(lastingWindow+10*time.Second, rate)
	c.run(90*time.Second, 100*rate)
	for range lastingBuckets {
		c.run(lastingStep, rate)
		c.expect("after a burst", c.ledger.Lasting(c.image), rate)
	}
	c.run(recentWindow+2*recentStep, 0)
	c.expect("once idle", c.ledger.Recent(c.image), 0)
	c.run(lastingWindow, 0)
	if !c.ledger.IsIdle() {
		t.Error("an idle partition keeps its history")
	}
}
