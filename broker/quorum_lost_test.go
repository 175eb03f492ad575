package broker

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// Two of three voters are gone for good. What the third holds alone is written and read on, also by
// clients that are new.
func TestDataGoesOnWithoutAQuorum(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	c.mustCreate(&adminv1.CreateTopicRequest{Name: "/default/alone", Partitions: 3, ReplicationFactor: 1})
	survivor := c.nodes[0]
	var held []int32
	for _, p := range survivor.broker.Image().TopicByKafkaName("alone").Partitions {
		if int32(p.Leader) == survivor.id() {
			held = append(held, p.ID.Index)
		}
	}
	if len(held) == 0 {
		t.Fatal("the broker holds none of three partitions on three brokers")
	}
	for _, n := range c.nodes[1:] {
		n.kill()
	}
	eventually(t, "the lease is out", func() bool { ready, _ := survivor.broker.Ready(); return !ready })

	connect := func(options ...kgo.Opt) *kgo.Client {
		// A dead broker that no controller has fenced is still listed, as in Kafka. The client asks any broker for its
		// producer id, and by default doubles its pause each time it meets a dead one: six in a row take twelve seconds.
		options = append(options, kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))
		client, err := kgo.NewClient(append(options, kgo.SeedBrokers(survivor.config.BrokerAddr), kgo.FetchMaxWait(100*time.Millisecond))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		return client
	}
	producer := connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(10*time.Second))
	for i := range 50 {
		r := &kgo.Record{Topic: "alone", Partition: held[0], Value: []byte(fmt.Sprint(i))}
		if err := producer.ProduceSync(c.context(), r).FirstErr(); err != nil {
			t.Fatalf("record %d: %v", i, err)
		}
	}
	consumer := connect(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"alone": {held[0]: kgo.NewOffset().AtStart()}}))
	var read []string
	for ctx := c.context(); len(read) < 50 && ctx.Err() == nil; {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { read = append(read, string(r.Value)) })
	}
	if len(read) != 50 || read[49] != "49" {
		t.Errorf("read %d records: %v", len(read), read)
	}

	admin, err := client.New(client.Options{Endpoints: []string{survivor.config.AdminAddr}, RetryFor: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	ctx, cancel := context.WithTimeout(c.context(), 10*time.Second)
	defer cancel()
	if _, err := admin.Topics.CreateTopic(ctx, &adminv1.CreateTopicRequest{Name: "/default/late", Partitions: 1}); err == nil {
		t.Error("metadata was changed without a quorum")
	}
}

// Three of five brokers are gone for good, all of them voters. One command has the others go on, with every
// record that a copy in sync holds. A lost voter that comes back all the same is sent away.
func TestClusterIsRecoveredFromTwoOfFive(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	token := c.joinToken(&adminv1.CreateJoinTokenRequest{Uses: 2})
	for range 2 {
		c.join(token.Token).ready(t)
	}
	eventually(t, "the newcomers have their share", func() bool {
		r, err := c.admin.Brokers.ListBrokers(c.context(), &adminv1.ListBrokersRequest{})
		return err == nil && !slices.ContainsFunc(r.Brokers, func(b *adminv1.Broker) bool { return b.State != adminv1.Node_ACTIVE })
	})
	// Two replicas each: some partitions are on lost brokers only, others not at all.
	c.mustCreate(&adminv1.CreateTopicRequest{
		Name: "/default/kept", Partitions: 10, ReplicationFactor: 2, Config: map[string]string{"min.insync.replicas": "1"},
	})
	survivors := c.nodes[3:]
	left := []int32{survivors[0].id(), survivors[1].id()}
	produced := c.fillEach("kept", 10, 20)

	for _, n := range c.nodes[:3] {
		n.kill()
	}
	admin, err := client.New(client.Options{Endpoints: []string{survivors[1].config.AdminAddr}})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	confirm := func(confirmation string, acceptsLoss bool) error {
		request := &adminv1.RecoverClusterRequest{Confirmation: confirmation, AcceptDataLoss: acceptsLoss}
		return ignoreResult(admin.Cluster.RecoverCluster(c.context(), request))
	}
	var plan *adminv1.RecoverClusterResponse
	var started time.Time
	// A survivor may still be writing the last entries of the lost controller. They can outdate a plan, whose refusal
	// advises another dry run.
	eventually(t, "a plan is still true when it is confirmed", func() bool {
		plan, err = admin.Cluster.RecoverCluster(c.context(), &adminv1.RecoverClusterRequest{DryRun: true})
		if err != nil {
			return false
		}
		if !slices.Equal(plan.Survivors, left) || len(plan.Lost) != 3 {
			t.Fatalf("the plan is %v", plan)
		}
		if confirm("lose-0", true) == nil {
			t.Fatal("a cluster was recovered without the right confirmation")
		}
		if confirm(plan.Confirmation, false) == nil {
			t.Fatal("records were given up although nobody accepted their loss")
		}
		started = time.Now()
		err = confirm(plan.Confirmation, true)
		return !client.IsReason(err, "STALE_REVISION")
	})
	c.mustNot(err)
	t.Logf("recovered after %v: %v", time.Since(started).Round(time.Millisecond), plan)
	eventually(t, "the cluster has two members, and both serve", func() bool {
		s, err := admin.Cluster.GetStatus(c.context(), &adminv1.GetStatusRequest{})
		return err == nil && s.ControllerId != 0 && len(s.Voters)+len(s.Learners) == 2 &&
			!slices.ContainsFunc(survivors, func(n *testNode) bool { ready, _ := n.broker.Ready(); return !ready })
	})
	t.Logf("both serve after %v", time.Since(started).Round(time.Millisecond))

	damaged := map[int32]bool{}
	for _, d := range plan.Damaged {
		if d.Topic == "/default/kept" {
			damaged[d.Partition] = true
		}
	}
	if len(damaged) == 0 || len(damaged) == 10 {
		t.Fatalf("%d of 10 partitions are damaged: the test shows nothing", len(damaged))
	}
	read := readAll(t, c, survivors, "kept", produced, damaged)
	for p, n := range produced {
		if !damaged[p] && read[p] != n {
			t.Errorf("partition %d has %d records of %d", p, read[p], n)
		}
	}
	if _, err := admin.Topics.CreateTopic(c.context(), &adminv1.CreateTopicRequest{Name: "/default/later", Partitions: 2}); err != nil {
		t.Error(err)
	}

	returned, err := New(c.nodes[0].config, Options{Version: "test"})
	if err == nil { // A start waits only a second for the others. It then learns of its removal at the next contact.
		err = returned.Wait(c.context())
		returned.Kill()
	}
	if ExitStatus(err) != ExitRemoved {
		t.Errorf("a voter that was given up comes back: %v", err)
	}
}

// fillEach writes n records to each partition and returns how many each has.
func (c *testCluster) fillEach(topic string, partitions int32, n int) map[int32]int {
	c.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.nodes[0].config.BrokerAddr), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		c.t.Fatal(err)
	}
	defer client.Close()
	out := map[int32]int{}
	for p := range partitions {
		for i := range n {
			if err := client.ProduceSync(c.context(), &kgo.Record{Topic: topic, Partition: p, Value: []byte(fmt.Sprint(i))}).FirstErr(); err != nil {
				c.t.Fatalf("partition %d: %v", p, err)
			}
			out[p]++
		}
	}
	return out
}

// readAll reads what whole partitions hold, until all is there.
func readAll(t *testing.T, c *testCluster, from []*testNode, topic string, wanted map[int32]int, but map[int32]bool) map[int32]int {
	t.Helper()
	starts, missing := map[int32]kgo.Offset{}, 0
	for p, n := range wanted {
		if !but[p] {
			starts[p], missing = kgo.NewOffset().AtStart(), missing+n
		}
	}
	var seeds []string
	for _, n := range from {
		seeds = append(seeds, n.config.BrokerAddr)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: starts}))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	read := map[int32]int{}
	for ctx := c.context(); missing > 0 && ctx.Err() == nil; {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { read[r.Partition]++; missing-- })
	}
	return read
}

// A broker that starts without a quorum has applied none of the metadata. All the same it knows from its disk who may
// give the other brokers up.
func TestRecoveryNeedsALoginAlsoAfterARestart(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	made, err := c.admin.Access.CreateUser(c.context(), &adminv1.CreateUserRequest{Name: "root", Roles: []string{"admin"}})
	if err != nil {
		t.Fatal(err)
	}
	last := c.nodes[0]
	root, err := client.New(client.Options{Endpoints: []string{last.config.AdminAddr}, User: "root", Password: made.Password})
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	if _, err := root.Access.SwitchAccess(c.context(), &adminv1.SwitchAccessRequest{Enabled: true}); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.nodes {
		n.kill()
	}
	last.start(t)
	stranger, err := client.New(client.Options{Endpoints: []string{last.config.AdminAddr}, RetryFor: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer stranger.Close()
	if _, err := stranger.Cluster.RecoverCluster(c.context(), &adminv1.RecoverClusterRequest{DryRun: true}); !client.IsReason(err, "NOT_AUTHORIZED") && !client.IsReason(err, "LOGIN_REQUIRED") {
		t.Errorf("a stranger is told %v", err)
	}
	eventually(t, "an administrator sees what is lost", func() bool {
		plan, err := root.Cluster.RecoverCluster(c.context(), &adminv1.RecoverClusterRequest{DryRun: true})
		return err == nil && len(plan.Lost) == 2
	})
}

// Where TLS is required, the key of the CA is on the disks of voters. When all of them are lost, the cluster makes
// another one, and grows again.
func TestSecureClusterIsRecoveredWithoutItsVoters(t *testing.T) {
	t.Parallel()
	c, _ := secureCluster(t, 3)
	token := c.joinToken(&adminv1.CreateJoinTokenRequest{})
	left := c.joinWith(token.Token, map[string]string{"secure": "true"})
	left.ready(t)
	for _, n := range c.nodes[:3] {
		n.kill()
	}
	admin, err := client.New(client.Options{Endpoints: []string{left.config.AdminAddr}, TLS: c.tls})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	var plan *adminv1.RecoverClusterResponse
	eventually(t, "the loss is seen", func() bool {
		plan, err = admin.Cluster.RecoverCluster(c.context(), &adminv1.RecoverClusterRequest{DryRun: true})
		return err == nil && len(plan.Lost) == 3
	})
	request := &adminv1.RecoverClusterRequest{Confirmation: plan.Confirmation, AcceptDataLoss: true}
	if _, err := admin.Cluster.RecoverCluster(c.context(), request); err != nil {
		t.Fatal(err)
	}
	left.ready(t)
	// Two steps: it is trusted, and it signs.
	for range 2 {
		eventually(t, "there is another CA", func() bool {
			_, err = admin.Cluster.ChangeTls(c.context(), &adminv1.ChangeTlsRequest{RotateCa: true})
			if err != nil {
				t.Log(err)
			}
			return err == nil
		})
	}
	if token, err = admin.Cluster.CreateJoinToken(c.context(), &adminv1.CreateJoinTokenRequest{}); err != nil {
		t.Fatal(err)
	}
	c.joinWith(token.Token, map[string]string{"secure": "true", "seed-nodes": left.config.RaftAddr}).ready(t)
}
