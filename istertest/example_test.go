package istertest_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/istertest"
)

// A test calls istertest.Start(t) in place of New and Close.
func Example() {
	ctx := context.Background()
	cluster, err := istertest.New(ctx, istertest.Topic("orders", 1))
	if err != nil {
		panic(err)
	}
	defer func() { _ = cluster.Close() }()

	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	if err != nil {
		panic(err)
	}
	defer client.Close()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("hello")}).FirstErr(); err != nil {
		panic(err)
	}
	for _, record := range client.PollFetches(ctx).Records() {
		fmt.Println(string(record.Value))
	}
	// Output: hello
}

func TestRecordsSurviveTheLossOfTheirLeader(t *testing.T) {
	t.Parallel()
	cluster := istertest.Start(t, istertest.Brokers(3), istertest.Topic("orders", 1))
	produce(t, cluster.Addrs(), "before")

	killed := cluster.Leader(t, "orders", 0)
	cluster.Kill(t, killed)
	if leader := cluster.Leader(t, "orders", 0); leader == killed {
		t.Fatalf("broker %d still leads after it was killed", killed)
	}
	produce(t, cluster.Addrs(), "after")

	cluster.Restart(t, killed)
	expectRecords(t, cluster.Addrs()[killed-1:killed], "before", "after")
}
