package dataplane

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/segment"
)

func TestTimeReachesIdleReplicas(t *testing.T) {
	for setting, isDone := range map[string]func(*segment.Log) bool{
		"segment.ms":   (*segment.Log).HasSealed,
		"retention.ms": func(log *segment.Log) bool { return log.LogStart() == 1 },
	} {
		inVirtualTime(t, metadata.LevelNewest, 2, func(t *testing.T, c *cluster) {
			id := c.topic("orders", map[string]string{setting: "130000"}, 1, 2)
			c.send(id, "a")
			for minute, want := range []bool{false, false, true} {
				c.becomeIdle()
				for _, m := range c.nodes {
					if got := isDone(m.plane.LogOf(id)); got != want {
						t.Errorf("%s of 130 s on node %d after %d minutes: applied %v", setting, m.id, minute+1, got)
					}
				}
			}
		})
	}
}

func TestIdleReplicaSavesItsAge(t *testing.T) {
	inVirtualTime(t, metadata.LevelNewest, 1, func(t *testing.T, c *cluster) {
		id := c.topic("orders", nil, 1)
		c.send(id, "a")
		c.becomeIdle()
		log := c.nodes[0].plane.LogOf(id)
		wasUnsaved := log.HasUnsavedAge()
		c.pass(ageLossMax)
		if !wasUnsaved || log.HasUnsavedAge() {
			t.Errorf("unsaved: %v when the replica became idle, and %v at the end", wasUnsaved, log.HasUnsavedAge())
		}
	})
}

func TestIdleLeaderDropsASilentFollowerOnceItIsWrittenTo(t *testing.T) {
	inVirtualTime(t, metadata.LevelNewest, 3, func(_ *testing.T, c *cluster) {
		id := c.topic("orders", nil, 1, 2, 3)
		c.becomeIdle()
		c.cutPower(c.nodes[2], 1)
		c.send(id, "a")
		c.isr(id, 1, 2)
		c.must(&metadata.FenceNode{ID: 3, Epoch: c.nodes[2].epoch, Reason: "silent"})
		c.becomeIdle()
		c.start(c.nodes[2], false)
		c.isr(id, 1, 2, 3)
	})
}

func TestAuditFindsAReplicaThatChangedWhileIdle(t *testing.T) {
	inVirtualTime(t, metadata.LevelNewest, 1, func(t *testing.T, c *cluster) {
		id := c.topic("orders", nil, 1)
		c.send(id, "a")
		c.becomeIdle()
		l := c.nodes[0].plane.local(id)
		l.own()
		_, err := l.log.Roll(0)
		l.mu.Unlock()
		if err != nil {
			t.Fatal(err)
		}
		if l.plane.Audit() == nil {
			t.Error("the audit has found nothing")
		}
		c.becomeIdle() // The audit has activated it, so the next one passes.
	})
}

func TestNewPartitionDoesNotWaitForAParkedFetch(t *testing.T) {
	inVirtualTime(t, metadata.LevelNewest, 2, func(t *testing.T, c *cluster) {
		leader := c.nodes[0]
		l := leader.plane.local(c.topic("first", nil, 1, 2))
		sessionNow := func() *session {
			c.becomeIdle()
			l.mu.Lock()
			defer l.mu.Unlock()
			return l.follows[0].session
		}
		before, began := sessionNow(), time.Now()
		for i := range 3 {
			c.send(c.topic(fmt.Sprint("new", i), nil, 1, 2), "a")
			time.Sleep(10 * time.Millisecond) // The follower's next fetch is parked by then.
		}
		if took := time.Since(began); took >= interruptTimeout {
			t.Errorf("the first records of three topics took %v", took)
		}
		if sessionNow() != before {
			t.Error("the session was reopened")
		}
	})
}

// Topics come, grow and go at random, with pauses in which replicas become idle between two reports.
func TestReportsAndCheckpointAgreeWithAFullPass(t *testing.T) {
	inVirtualTime(t, metadata.LevelNewest, 1, func(t *testing.T, c *cluster) {
		c.must(&metadata.CreateTopic{
			Name:       model.TopicName{Namespace: "default", Topic: "idle"},
			Assignment: slices.Repeat([][]model.NodeID{{1}}, progressAllMax+1),
		})
		p, draw := c.nodes[0].plane, rand.New(rand.NewPCG(1, 2))
		var merged membership.Report
		var ids []model.Partition
		for step := range 40 {
			switch kind := draw.IntN(4); {
			case kind == 0 || len(ids) < 3:
				ids = append(ids, c.topic(fmt.Sprint("t", step), nil, 1))
			case kind == 1:
				c.must(&metadata.DeleteTopic{ID: ids[0].Topic})
				ids = ids[1:]
			default:
				c.send(ids[draw.IntN(len(ids))], "a")
			}
			time.Sleep(p.cfg.CheckpointInterval + time.Second)
			synctest.Wait()
			sizes, marks := map[model.Partition]int64{}, map[model.Partition]model.Offset{}
			for _, r := range p.Replicas() {
				sizes[r.Partition], marks[r.Partition] = p.LogOf(r.Partition).Bytes(), r.HighWatermark
			}
			if merged = merged.Merge(p.Report()); !maps.Equal(merged.Bytes, sizes) {
				t.Fatalf("step %d: the reports give %v, want %v", step, merged.Bytes, sizes)
			}
			if got := p.readMarks(); !maps.Equal(got, marks) {
				t.Fatalf("step %d: the checkpoint has %v, want %v", step, got, marks)
			}
		}
	})
}

func TestMoveWaitsForNoTick(t *testing.T) {
	inVirtualTime(t, metadata.LevelNewest, 4, func(t *testing.T, c *cluster) {
		c.topic("parked", nil, 1, 4)
		id := c.topic("orders", nil, 1, 2, 3)
		c.send(id, "a")
		c.becomeIdle()
		began := time.Now()
		c.startMove(id)
		c.isr(id, 1, 2, 3, 4)
		if took := time.Since(began); took >= tickInterval/2 {
			t.Errorf("the new replica was in the ISR after %v", took)
		}
	})
}
