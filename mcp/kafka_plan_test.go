package mcp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/ister-mq/ister/admin/kafkaops"
)

func TestAnAgentNarrowsSavesAndReviewsAPlanForKafka(t *testing.T) {
	t.Parallel()
	cluster := kfake.MustCluster(kfake.NumBrokers(2), kfake.SeedTopics(4, "orders", "audit"))
	defer cluster.Close()
	addQuorum(t, cluster)
	s := newTestServer(t, func(c *Config) { c.KafkaBrokers = cluster.ListenAddrs() })
	c, _ := overPipes(t, s, revisions[1])
	made := fmt.Sprint(c.ok("kafka_rebalance", map[string]any{"exclude": []string{"aud*"}, "to_broker_ids": "1,0", "save_as": "first"}))
	for _, want := range []string{"rebalance --exclude 'aud*' --to 0,1", "estimated_seconds", "disk_percent", "first.json"} {
		if !strings.Contains(made, want) || strings.Contains(made, "topic:audit") {
			t.Errorf("expected %q, and no move of audit: %s", want, made)
		}
	}
	if body := c.ok(kafkaRunName, map[string]any{"plan": "first"}); body["status"] != statusPlanned {
		t.Errorf("the saved plan gives %v", body)
	}
	c.fails(kafkaRunName, map[string]any{"plan": "second"}, "INVALID_ARGUMENT")
	c.fails("kafka_rebalance", map[string]any{"exclude": []string{"adit"}}, "TOPIC_NOT_FOUND")
	for want, goal := range map[string]kafkaops.Goal{
		"kafka_run map[plan:first]":                             {PlanFile: s.kafkaPlanFile("first")},
		"kafka_rebalance map[max_moves:0 topics:[a b]]":         {Kind: kafkaops.Rebalance, Topics: []string{"a", "b"}},
		"kafka_decommission map[broker_id:1 to_broker_ids:2,3]": {Kind: kafkaops.Decommission, Brokers: []int32{1}, Receivers: []int32{2, 3}},
	} {
		if got := fmt.Sprint(s.kafkaRepeats(&goal)); !strings.Contains(got, want) {
			t.Errorf("got %s, expected %s", got, want)
		}
	}
}

func TestAPlanForKafkaHoldsThoughItsMovesVary(t *testing.T) {
	t.Parallel()
	with := func(goal string, moves int, vary bool) string {
		return (&effect{what: map[string]any{"goal": goal, "moves": moves}, movesVary: vary}).identity()
	}
	if with("a", 1, true) != with("a", 2, true) || with("a", 1, true) == with("b", 1, true) || with("a", 1, false) == with("a", 2, false) {
		t.Error("only the moves, and only where they vary, may be left out")
	}
}
