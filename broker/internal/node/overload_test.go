package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/admission"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// narrowRate is the bandwidth of a slow link or disk, in bytes a second.
const narrowRate = 2 << 20

func heavyProducer(acks int16) func() *producer {
	return func() *producer {
		return &producer{topic: "flood", partitions: 4, batchBytes: 32 << 10, acks: acks, inFlight: 5}
	}
}

func (c *virtualCluster) wait(d time.Duration) { _ = sleep.For(c.t.Context(), d) }

// standing lists the leaders, ISRs and their epochs, and the fences, so that any change of them shows.
func (c *virtualCluster) standing() string {
	var b strings.Builder
	im := c.controller().control.Image()
	for _, p := range im.SortedPartitions() {
		fmt.Fprintln(&b, im.PartitionName(p.ID), p.Leader, p.LeaderEpoch, p.ISR, p.PartitionEpoch)
	}
	for _, n := range c.nodes {
		id, epoch := n.Self()
		fmt.Fprintln(&b, "node", id, epoch, im.Unfenced(id))
	}
	return b.String()
}

func (c *virtualCluster) awaitNothingInFlight() {
	c.t.Helper()
	for _, n := range c.nodes {
		if n.Node != nil {
			eventually(c.t, n.host+" has all admitted bytes back", func() bool { return n.AdmittedBytes() == 0 })
		}
	}
}

// Twenty producers keep 12 MiB of requests open, which is 6 s of what the cluster takes.
func TestOverloadSlowsOnlyThoseWhoCauseIt(t *testing.T) {
	// A simulated link or disk has one queue, so the light producer waits for a window of the others.
	const lightMax = 400 * time.Millisecond
	narrowLinks := func(c *virtualCluster, leader *virtualNode) { c.narrow(leader, narrowRate, c.others(leader)...) }
	for _, one := range []struct {
		name    string
		slow    func(c *virtualCluster, leader *virtualNode)
		by      admission.Resource
		acks    int16
		rateMin int // of the heavy producers together, in bytes a second
		percent int // of the light one's requests take lightMax at most
	}{
		{"slow links", narrowLinks, admission.Replication, -1, narrowRate * 9 / 10, 99},
		{"slow links, acks=1", narrowLinks, admission.Replication, 1, narrowRate * 9 / 10, 99},
		{"slow links, acks=0", narrowLinks, admission.Replication, 0, 0, 99},
		{"one link is a little slower", func(c *virtualCluster, leader *virtualNode) {
			c.narrow(leader, narrowRate, c.others(leader)[0])
			c.narrow(leader, narrowRate*3/2, c.others(leader)[1])
		}, admission.Replication, -1, narrowRate * 9 / 10, 99},
		// The journal writes small batches a second time. The sync of a segment takes this disk for all of its bytes.
		{"a slow disk", func(_ *virtualCluster, leader *virtualNode) {
			leader.narrowDisk.bytesPerSecond.Store(3 * narrowRate)
		}, admission.Disk, -1, narrowRate * 8 / 10, 50},
	} {
		t.Run(one.name, func(t *testing.T) {
			inVirtualTime(t, nil, func(c *virtualCluster) {
				const measured = 8 * time.Second
				leader := c.controller() // Its heartbeat responses and raft's messages share the slow links.
				c.createLedBy(leader, "flood", 4)
				c.createLedBy(leader, "small", 1)
				before := c.standing()
				one.slow(c, leader)
				heavy := flood(20, heavyProducer(one.acks))
				light := &producer{
					id: "light", topic: "small", partitions: 1, batchBytes: 100, acks: -1, inFlight: 1,
					pause: 20 * time.Millisecond,
				}
				all := append([]*producer{light}, heavy...)
				stop := c.startProducers(leader, all...)
				c.wait(3 * time.Second)
				for _, p := range all {
					p.reset()
				}
				c.wait(measured)
				report, findings := leader.data.Admitter().Saturation(), leader.data.Checks().Findings()
				stop()

				if after := c.standing(); after != before {
					t.Errorf("load alone has changed\n%sto\n%s", before, after)
				}
				total, least := 0, heavy[0].acked
				for _, p := range heavy {
					total += p.acked
					least = min(least, p.acked)
					if one.acks != 0 && (p.throttled == 0 || len(p.errors) > 0) {
						t.Errorf("%s was told to pause %d times, and got the errors %v", p.id, p.throttled, p.errors)
					}
				}
				rate := total / int(measured/time.Second)
				t.Logf("%d bytes a second; the slowest has %d of a mean of %d; the light p50 is %v, its p99 %v",
					rate, least, total/len(heavy), light.percentile(50), light.percentile(99))
				if rate < one.rateMin || least < total/len(heavy)*7/10 {
					t.Errorf("want %d bytes a second, and 70 %% of the mean for each", one.rateMin)
				}
				if light.percentile(one.percent) > lightMax || light.throttled > 0 || len(light.errors) > 0 {
					t.Errorf("the light producer is slow, or got %d pauses and the errors %v", light.throttled, light.errors)
				}
				if report.By != one.by || len(report.Users) == 0 || !strings.HasPrefix(report.Users[0].ID, "heavy-") {
					t.Errorf("the report is %+v, want it saturated by %s", report, one.by)
				}
				isInfo := len(findings) == 1 && findings[0].Severity == refusal.SeverityInfo
				if !isInfo || findings[0].Code != "BROKER_SATURATED" || !strings.Contains(findings[0].Message, "heavy-") {
					t.Errorf("the findings are %+v", findings)
				}
				c.narrow(leader, 0, c.others(leader)...)
				c.awaitNothingInFlight()
				eventually(t, "the finding is gone", func() bool { return len(leader.data.Checks().Findings()) == 0 })
			})
		})
	}
}

func (c *virtualCluster) isInSync(n *virtualNode, topic string) bool {
	id, _ := n.Self()
	partitions := c.controller().control.Image().TopicByKafkaName(topic).Partitions
	return slices.ContainsFunc(partitions, func(p *metadata.Partition) bool { return model.HasNode(p.ISR, id) })
}

// The crawling follower takes each window well within the lag limit, so it would stay, and set the pace for ever.
func TestSickFollowerLeavesAndHoldsNobodyBack(t *testing.T) {
	for name, sicken := range map[string]func(c *virtualCluster, leader, sick *virtualNode){
		"it crawls": func(c *virtualCluster, leader, sick *virtualNode) { c.narrow(leader, 300<<10, sick) },
		"its disk hangs": func(_ *virtualCluster, _, sick *virtualNode) {
			sick.narrowDisk.bytesPerSecond.Store(1 << 10)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, nil, func(c *virtualCluster) {
				leader := c.others(c.controller())[0]
				sick := c.others(c.controller())[1]
				c.createLedBy(leader, "flood", 4)
				c.narrow(leader, 2*narrowRate, c.others(leader)...)
				heavy := flood(8, heavyProducer(-1))
				stop := c.startProducers(leader, heavy...)
				c.wait(time.Second)
				sicken(c, leader, sick)
				began := time.Now()
				eventually(t, "the follower leaves", func() bool { return !c.isInSync(sick, "flood") })
				took := time.Since(began)
				t.Logf("it has left after %v", took)
				if took > 8*time.Second {
					t.Error("that is more than four lag limits")
				}
				c.wait(time.Second)
				for _, p := range heavy {
					p.reset()
				}
				c.wait(2 * time.Second)
				stop()
				total := 0
				for _, p := range heavy {
					total += p.acked
				}
				if rate := total / 2; rate < 2*narrowRate*8/10 {
					t.Errorf("without it the producers get %d bytes a second of %d", rate, 2*narrowRate)
				}
			})
		})
	}
}

// Whatever ends the wait for a commit gives its bytes back, and producers that wait for admission hear of it at once.
func TestAdmittedBytesComeBack(t *testing.T) {
	for name, end := range map[string]func(c *virtualCluster, leader *virtualNode){
		"the topic is deleted": func(c *virtualCluster, _ *virtualNode) {
			c.must(&metadata.DeleteTopic{ID: c.controller().control.Image().TopicByKafkaName("flood").ID})
		},
		"another node leads": func(c *virtualCluster, leader *virtualNode) {
			next, _ := c.others(leader)[0].Self()
			var command metadata.ElectLeaders
			for _, p := range c.controller().control.Image().TopicByKafkaName("flood").Partitions {
				command.Elections = append(command.Elections, metadata.Election{Partition: p.ID, Leader: next})
			}
			c.must(&command)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, nil, func(c *virtualCluster) {
				leader := c.others(c.controller())[0]
				c.createLedBy(leader, "flood", 4)
				c.narrow(leader, narrowRate, c.others(leader)...)
				heavy := flood(30, heavyProducer(-1))
				for _, p := range heavy {
					p.inFlight = 1
					p.pause = 200 * time.Millisecond
				}
				stop := c.startProducers(leader, heavy...)
				c.wait(2 * time.Second)
				if leader.AdmittedBytes() == 0 {
					t.Error("nothing is in flight")
				}
				end(c, leader)
				c.wait(500 * time.Millisecond)
				left := leader.AdmittedBytes()
				stop()
				if left != 0 {
					t.Errorf("%d bytes are still in flight", left)
				}
				for _, p := range heavy {
					if len(p.errors) == 0 {
						t.Errorf("%s still waits", p.id)
					}
				}
			})
		})
	}
}

func TestLagLimitIsASetting(t *testing.T) {
	hungFollowerLeavesAfter(t, 2*time.Second, "")
	hungFollowerLeavesAfter(t, 6*time.Second, "6000")
}

func hungFollowerLeavesAfter(t *testing.T, want time.Duration, setting string) {
	inVirtualTime(t, nil, func(c *virtualCluster) {
		leader := c.controller()
		sick := c.others(leader)[0]
		c.createLedBy(leader, "small", 1)
		if setting != "" {
			c.must(&metadata.ConfigureBrokers{Set: map[string]string{metadata.BrokerReplicaLagMax: setting}})
		}
		sick.narrowDisk.bytesPerSecond.Store(1)
		stop := c.startProducers(leader, &producer{
			topic: "small", partitions: 1, batchBytes: 100, acks: -1, inFlight: 1, pause: 50 * time.Millisecond,
		})
		defer stop()
		began := time.Now()
		eventually(t, "the follower leaves", func() bool { return !c.isInSync(sick, "small") })
		if took := time.Since(began); took < want || took > want+time.Second {
			t.Errorf("it has left after %v, want %v", took, want)
		}
	})
}

// A batch that has waited too long is refused. The one behind it would fit, and must not overtake its retry.
func TestRefusalByAdmissionKeepsTheOrder(t *testing.T) {
	for _, isIdempotent := range []bool{true, false} {
		inVirtualTime(t, nil, func(c *virtualCluster) {
			leader := c.controller()
			c.createLedBy(leader, "flood", 4)
			c.must(&metadata.ConfigureBrokers{Set: map[string]string{metadata.BrokerReplicaLagMax: "60000"}})
			c.others(leader)[0].narrowDisk.bytesPerSecond.Store(1)
			stop := c.startProducers(leader, flood(3, heavyProducer(-1))...)
			c.wait(3 * time.Second)
			stop()
			log := leader.data.LogOf(c.firstPartition("flood").ID)
			before := log.LogEnd()

			connection, err := c.client.Dial(c.t.Context(), "tcp", leader.host+kafkaPort)
			if err != nil {
				c.t.Fatal(err)
			}
			defer func() { _ = connection.Close() }()
			request := func(sequence int32, bytes int) *kmsg.ProduceRequest {
				var options record.BuildOptions
				if isIdempotent {
					options.Producer = &record.Producer{ID: 1, Sequence: sequence}
				}
				batch := record.Build(options, record.Rec{Timestamp: time.Now().UnixMilli(), Value: make([]byte, bytes)})
				return &kmsg.ProduceRequest{Version: 7, Acks: 1, TimeoutMillis: 4000, Topics: []kmsg.ProduceRequestTopic{{
					Topic: "flood", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
				}}}
			}
			codeOf := func(response kmsg.Response) error {
				return kerr.ErrorForCode(response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
			}
			if _, err := connection.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request(0, 500<<10), 1)); err != nil {
				c.t.Fatal(err)
			}
			first, err := exchange(connection, request(1, 10)) // Each exchange reads the response to the request before.
			if err != nil || codeOf(first) != kerr.RequestTimedOut {
				c.t.Fatalf("the first request: %v, %+v", err, first)
			}
			c.others(leader)[0].narrowDisk.bytesPerSecond.Store(0)
			second, err := exchange(connection, request(2, 10))
			if isIdempotent && (err != nil || !kerr.IsRetriable(codeOf(second))) || !isIdempotent && err == nil {
				c.t.Errorf("idempotent %v: the second request: %v, %+v", isIdempotent, err, second)
			}
			if end := log.LogEnd(); end != before {
				c.t.Errorf("idempotent %v: %d batches have overtaken the refused one", isIdempotent, end-before)
			}
		})
	}
}
