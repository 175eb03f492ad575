package uptime

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/broker/internal/sim/simnet"
)

const (
	roundTime = time.Minute
	// samplesEach is the number of rounds in a row that are measured. What comes and goes is low in one of them.
	samplesEach = 3
)

// With fewer than 12 rounds, what is kept for ten minutes has not levelled off at the first measurement.
var rounds = flag.Int("rounds", 0, "compare the cluster after so many rounds and after ten times as many")

// round is the life of one tenant.
type round struct {
	*cluster
	name                string // of its user, topic, groups, clients and keys
	machine             *simnet.Machine
	password, userToken string
}

func (c *cluster) playRound(number int, application *kgo.GroupTransactSession) {
	ctx, cancel := context.WithTimeout(c.t.Context(), roundTime)
	defer cancel()
	r := &round{cluster: c, name: fmt.Sprintf("tenant-%05d", number), machine: c.network.PowerOn(c.newHost())}
	r.admitTenant()
	r.mistypePassword(ctx)
	r.produce(ctx)
	r.stream(ctx, application)
	r.withNewBroker(func() {
		r.transact(ctx)
		r.consume(ctx)
		r.useHTTP()
		r.useMQTT(ctx)
		r.inspect()
	})
	r.dismissTenant()
	c.must(ctx.Err())
	<-ctx.Done()
}

// play plays the rounds from first to last, and returns the figures after each of the last few.
func (c *cluster) play(first, last int, application *kgo.GroupTransactSession) (samples []figures) {
	for number := first; number <= last; number++ {
		c.playRound(number, application)
		if last-number < samplesEach {
			samples = append(samples, c.measure())
		}
	}
	return samples
}

// leaderships are the controller's term and the leader epochs. A new leader begins afresh, which would hide a leak.
func (c *cluster) leaderships() map[string]int64 {
	epochs := map[string]int64{"controller": int64(c.nodes[0].Term())}
	for _, topic := range c.nodes[0].Image().Topics.All() {
		for _, p := range topic.Partitions {
			epochs[fmt.Sprint(topic.Name, "/", p.ID.Index)] = int64(p.LeaderEpoch)
		}
	}
	return epochs
}

func TestAClusterLevelsOff(t *testing.T) {
	n := *rounds
	if n == 0 {
		t.Skip("it takes minutes; make sim-uptime runs it")
	}
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.setUp()
		c.scheduleBackups()
		time.Sleep(time.Second) // virtual: each backup begins a second before a round ends
		application := c.newApplication()
		early := c.play(1, n, application)
		before := c.leaderships()
		late := c.play(n+1, 10*n, application)
		if after := c.leaderships(); !maps.Equal(before, after) {
			t.Errorf("leaders have changed, from %v to %v", before, after)
		}
		t.Logf("after %d and %d rounds:\n%s", n, 10*n, table(early[len(early)-1], late[len(late)-1]))
		for _, leak := range findLeaks(early, late, 9*n) {
			t.Error(leak)
		}
	})
}
