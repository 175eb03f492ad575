package mcp

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
)

// withKafka is a cluster with the topic orders, whose users may read it from anywhere, and write it from nowhere.
type withKafka struct {
	adminv1connect.UnimplementedTopicsServiceHandler
	adminv1connect.UnimplementedAccessServiceHandler
	kafka, url     string
	guarded        bool
	own, inherited map[string]string // settings of the topic; set before the first call
	fake           *kfake.Cluster
}

func newWithKafka(t *testing.T, guarded bool, options ...kfake.Opt) *withKafka {
	kafka := kfake.MustCluster(append(options, kfake.NumBrokers(1), kfake.SeedTopics(2, "orders"))...)
	t.Cleanup(kafka.Close)
	c, mux := &withKafka{kafka: kafka.ListenAddrs()[0], guarded: guarded, fake: kafka}, http.NewServeMux()
	mux.Handle(adminv1connect.NewTopicsServiceHandler(c))
	mux.Handle(adminv1connect.NewAccessServiceHandler(c))
	h := httptest.NewServer(mux)
	t.Cleanup(h.Close)
	c.url = h.URL
	return c
}

func (c *withKafka) DescribeTopic(context.Context,
	*adminv1.DescribeTopicRequest) (*adminv1.DescribeTopicResponse, error) {
	topic := &adminv1.Topic{Name: "/default/orders", KafkaName: "orders", PartitionCount: 2, Config: c.own}
	topic.Inherited = &adminv1.InheritedConfig{Config: c.inherited}
	return &adminv1.DescribeTopicResponse{Topic: topic}, nil
}

func (c *withKafka) GetAccess(context.Context, *adminv1.GetAccessRequest) (*adminv1.GetAccessResponse, error) {
	return &adminv1.GetAccessResponse{Enabled: c.guarded, Principal: "User:anna", KafkaAddress: c.kafka}, nil
}

func (c *withKafka) Explain(_ context.Context, r *adminv1.ExplainRequest) (*adminv1.ExplainResponse, error) {
	return &adminv1.ExplainResponse{Allowed: r.GetAction() == "read"}, nil
}

// firstNext is the first call that a result suggests.
func firstNext(body map[string]any) (string, map[string]any) {
	next, _ := body["next"].([]any)
	if len(next) == 0 {
		return "", nil
	}
	call := next[0].(map[string]any)
	return call["tool"].(string), call["args"].(map[string]any)
}

func TestRecordsAreWrittenAndReadBack(t *testing.T) {
	t.Parallel()
	cluster := newWithKafka(t, false)
	var audit strings.Builder
	s := newTestServer(t, func(c *Config) { c.Endpoints, c.Audit = []string{cluster.url}, &audit })
	c, _ := overPipes(t, s, revisions[1])
	wrote := c.ok("records_write", map[string]any{
		"name": "orders", "partition": 1, "values": []string{"private", ""}, "keys": []string{"k"},
		"headers": map[string]string{"h": "\x1b[2J"},
	})
	if got := fmt.Sprint(wrote["written"]); got != "[1:0 1:1]" || strings.Contains(audit.String(), "private") {
		t.Errorf("wrote %s; audit log: %s", got, &audit)
	}
	got := string(mustJSON(c.ok(firstNext(wrote))["records"]))
	if !strings.Contains(got, `"headers":[["h","\u001b[2J"]],"key":"k","offset":1`) ||
		!strings.Contains(got, `"value":""`) {
		t.Errorf("read %s", got)
	}
	for tool, wrong := range map[string][]map[string]any{
		"records_write": {{"values": []string{}}, {"values": []string{"a"}, "keys": []string{"a", "b"}}},
		"records_read":  {{"partition": 2}, {"from": "soon"}, {"from": "latest", "contains": "a"}, {"cursor": "7"}},
	} {
		for _, args := range wrong {
			args["name"] = "orders"
			c.fails(tool, args, codeInvalidArgument)
		}
	}
}

func TestAKeyOfACompactedTopicIsReplacedOnlyAfterAPlan(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		own, inherited string
		isCompacted    bool
	}{
		{"", "", false}, {"delete", "compact", false},
		{"compact", "", true}, {"compact,delete", "", true}, {"", "compact", true},
	} {
		for _, isCareful := range []bool{false, true} {
			cluster := newWithKafka(t, false)
			cluster.own = map[string]string{"cleanup.policy": c.own}
			cluster.inherited = map[string]string{"cleanup.policy": c.inherited}
			s := newTestServer(t, func(c *Config) { c.Endpoints, c.Filter.NoDestructive = []string{cluster.url}, isCareful })
			agent, _ := overPipes(t, s, revisions[1])
			args := map[string]any{"name": "orders", "partition": 0, "keys": []string{"k"}, "values": []string{"v"}}
			switch {
			case c.isCompacted && isCareful:
				agent.fails(recordsWriteName, args, codeInvalidArgument)
				if got := agent.ok("records_read", map[string]any{"name": "orders"})["records"]; fmt.Sprint(got) != "[]" {
					t.Errorf("%+v: the topic has %v", c, got)
				}
				continue
			case c.isCompacted:
				_, args = fixIn(agent.fails(recordsWriteName, args, codePlanRequired))
				other := map[string]any{"name": "orders", "keys": "l", "values": "v", "plan_id": args["plan_id"]}
				agent.fails(recordsWriteName, other, codePlanArguments)
			}
			if got := fmt.Sprint(agent.ok(recordsWriteName, args)["written"]); got != "[0:0]" {
				t.Errorf("%+v: wrote %s, expected the first record of the topic", c, got)
			}
		}
	}
}

func TestPagesOfLargeRecordsLeaveNoneOut(t *testing.T) {
	t.Parallel()
	cluster := newWithKafka(t, false)
	producer, err := kgo.NewClient(kgo.SeedBrokers(cluster.kafka), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	var written []*kgo.Record
	for i := range 60 {
		filler := []string{"a", "\xff", "\x01"}[i%3]
		written = append(written, &kgo.Record{Topic: "orders", Value: []byte(strings.Repeat(filler, 20_000))})
	}
	if err := producer.ProduceSync(t.Context(), written...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	c, _ := overPipes(t, newTestServer(t, func(c *Config) { c.Endpoints = []string{cluster.url} }), revisions[1])
	seen, count := map[string]bool{}, 0
	for tool, args := "records_read", map[string]any{"name": "orders", "from": "earliest", "limit": 50}; tool != ""; {
		page := c.ok(tool, args)
		for _, one := range page["records"].([]any) {
			r := one.(map[string]any)
			seen[fmt.Sprint(r["partition"], ":", r["offset"])], count = true, count+1
			if r["cut_from_bytes"] != 20_000.0 || page["shortened"] != nil {
				t.Fatalf("%.300v", page)
			}
		}
		tool, args = firstNext(page)
	}
	if len(seen) != 60 || count != 60 {
		t.Errorf("%d records, %d different ones", count, len(seen))
	}
}

func TestCallersReachRecordsAsThemselves(t *testing.T) {
	t.Parallel()
	cluster := newWithKafka(t, true, kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-256", "a-token-for-tests", "only"))
	s := newTestServer(t, func(c *Config) {
		c.Endpoints, c.Token, c.ClusterTokens = []string{cluster.url}, "of-the-server", true
	})
	c, _ := overHTTP(t, s, revisions[1])
	c.ok("records_read", map[string]any{"name": "orders"})
	c.fails("records_write", map[string]any{"name": "orders", "values": []string{"a"}}, "NOT_AUTHORIZED")
	c.fails("records_read", map[string]any{"name": "orders", "run_id": "last"}, codeUnknownArgument)
}

func TestNewestRecordsThatDoNotFitAreCounted(t *testing.T) {
	t.Parallel()
	cluster := newWithKafka(t, false)
	c, _ := overPipes(t, newTestServer(t, func(c *Config) { c.Endpoints = []string{cluster.url} }), revisions[1])
	values := slices.Repeat([]string{strings.Repeat("a", 100)}, 60)
	c.ok("records_write", map[string]any{"name": "orders", "partition": 1, "values": values})
	page := c.ok("records_read", map[string]any{"name": "orders", "partition": 1, "limit": 50})
	want := fmt.Sprintf("; %d older ones did not fit", 50-len(page["records"].([]any)))
	if !strings.Contains(page["summary"].(string), want) {
		t.Fatal(page["summary"])
	}
	if first := c.ok(firstNext(page))["records"].([]any)[0].(map[string]any); first["offset"] != 10.0 {
		t.Errorf("next begins at %v", first)
	}
	page = c.ok("records_read", map[string]any{"name": "orders", "limit": 50})
	if first := c.ok(firstNext(page))["records"].([]any)[0].(map[string]any); first["offset"].(float64) > 10 {
		t.Errorf("over all partitions, next begins at %v", first)
	}
	if page = c.ok("records_read", map[string]any{"name": "orders"}); strings.Contains(page["summary"].(string), "fit") {
		t.Error(page["summary"])
	}
}

func TestANullValueNamesTheCommandForATombstone(t *testing.T) {
	t.Parallel()
	c, _ := overPipes(t, newTestServer(t, nil), revisions[2])
	args := map[string]any{"name": "orders", "keys": []string{"k"}, "values": []any{nil}}
	refusal := c.fails("records_write", args, codeInvalidArgument)
	if !strings.HasSuffix(fmt.Sprint(refusal["advice"]), "--tombstone`"+byPerson) {
		t.Error(refusal)
	}
}

func TestRecordsAreReadWhereTheEndIsUnknown(t *testing.T) {
	t.Parallel()
	cluster := newWithKafka(t, false)
	c, _ := overPipes(t, newTestServer(t, func(c *Config) { c.Endpoints = []string{cluster.url} }), revisions[1])
	c.ok("records_write", map[string]any{"name": "orders", "partition": 1, "values": []string{"tea"}})
	cluster.fake.Fault(kfake.Fault{
		Keys: []kmsg.Key{kmsg.ListOffsets}, Partitions: []int32{1}, Err: kerr.OffsetNotAvailable, Count: -1,
		When: func(r kmsg.Request) bool {
			const earliest = -2
			return r.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp != earliest
		},
	})
	got := fmt.Sprint(c.fails("records_read", map[string]any{"name": "orders"}, "NOT_FINISHED"))
	for _, want := range []string{"value:tea", "at least 1 offsets", "partition 1 has committed records from offset 1 on"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in %s", want, got)
		}
	}
}
