//go:build jvm && unix

package kafka

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/kafkaops"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/setups/apachekafka"
)

// The test runs the binary in $ISTER against Apache Kafka with SASL and ACLs: make scale-kafka.

const (
	topic      = "orders"
	partitions = 12
	// Each partition begins with more than one fetch takes, so that a move under crawl does not end.
	largeRecords, largeBytes = 6, 500_000
	crawl                    = "--throttle=1KiB"
	recordsMin               = 200
	waitMax                  = 5 * time.Minute
)

var gap = flag.String("gap", "10s", "how long a proof's traffic may stand still; a busy machine needs more")

type rig struct {
	*testing.T
	kafka *apachekafka.Cluster
	// admin is a super user's. The tool and the load log in as operator, by the file login.
	admin  *kadm.Client
	client *kgo.Client
	login  string
	former map[string]string
	newID  int
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (r *rig) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) until(what string, holds func() bool) {
	r.Helper()
	if !sleep.Within(waitMax, 200*time.Millisecond, holds) {
		r.Fatalf("still waiting for %s", what)
	}
}

func newRig(t *testing.T, brokers int) *rig {
	release := must(apachekafka.Find(t.Context(), apachekafka.Options{}))
	secured := maps.Clone(properties)
	maps.Copy(secured, map[string]string{
		"listeners":                      "{listeners},SASL_PLAINTEXT://{extra}",
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms":        "PLAIN",
		"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                    "User:ANONYMOUS",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": "org.apache.kafka.common.security.plain.PlainLoginModule " +
			`required user_operator="secret";`,
	})
	r := &rig{T: t, login: filepath.Join(t.TempDir(), "admin.properties"), newID: brokers + 1}
	r.kafka = must(release.Start(t.Context(), apachekafka.Config{Dir: t.TempDir(), Nodes: brokers, Properties: secured}))
	t.Cleanup(r.kafka.Close)
	r.client = must(kgo.NewClient(kgo.SeedBrokers(r.kafka.Addresses()...), kgo.MetadataMinAge(100*time.Millisecond)))
	r.admin = kadm.NewClient(r.client)
	t.Cleanup(r.admin.Close)
	r.check(os.WriteFile(r.login, fmt.Appendf(nil, "bootstrap.servers=%s\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="operator" password="secret";`,
		r.kafka.Nodes()[0].Extra), 0o600))

	// The user has throttles that are inherited, a broker's own, and a topic's. No throttle is low enough to matter.
	must(r.admin.CreateTopic(t.Context(), partitions, int16(brokers), map[string]*string{
		"leader.replication.throttled.replicas": new("0:1, 1:1"), "min.insync.replicas": new(strconv.Itoa(min(brokers, 2))),
	}, topic))
	rate := func(name, value string) []kadm.AlterConfig {
		return []kadm.AlterConfig{{Name: name + ".replication.throttled.rate", Value: &value}}
	}
	must(r.admin.AlterBrokerConfigs(t.Context(), rate("follower", "900000001")))
	must(r.admin.AlterBrokerConfigs(t.Context(), rate("leader", "900000002"), 1))
	return r
}

// allow gives the operator the ACLs that docs/operate/scale-kafka.md lists.
func (r *rig) allow() {
	user := func() *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:operator").AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral)
	}
	own := []kadm.ACLOperation{kadm.OpCreate, kadm.OpDelete, kadm.OpRead, kadm.OpWrite}
	for _, acls := range []*kadm.ACLBuilder{
		user().Topics("*").Operations(kadm.OpDescribe, kadm.OpDescribeConfigs, kadm.OpAlterConfigs),
		user().Topics(kafkaops.JournalTopic).Operations(own...),
		user().Topics("prove-").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(own...),
		user().Topics(topic).Operations(kadm.OpRead, kadm.OpWrite),
		user().Clusters().Operations(kadm.OpDescribe, kadm.OpAlter, kadm.OpDescribeConfigs, kadm.OpAlterConfigs),
	} {
		must(r.admin.CreateACLs(r.Context(), acls))
	}
}

// configs has every topic, and each dynamic config with its source, as all live brokers tell them.
func (r *rig) configs() map[string]string {
	all := map[string]string{}
	topics := must(r.admin.ListTopicsWithInternal(r.Context())).Names()
	described := must(r.admin.DescribeTopicConfigs(r.Context(), topics...))
	for _, b := range must(r.admin.ListBrokers(r.Context())) {
		described = append(described, must(r.admin.DescribeBrokerConfigs(r.Context(), b.NodeID))...)
	}
	for _, resource := range described {
		all[resource.Name] = fmt.Sprint(resource.Err)
		for _, c := range resource.Configs {
			for _, s := range c.Synonyms {
				if strings.HasPrefix(s.Source.String(), "DYNAMIC") {
					all[fmt.Sprint(resource.Name, " ", c.Key, " ", s.Source)] = *s.Value
				}
			}
		}
	}
	return all
}

// expectFormer compares the configs with the configs from before. An emptied broker stays cordoned.
func (r *rig) expectFormer(isCordoned bool) {
	r.Helper()
	want := maps.Clone(r.former)
	if isCordoned {
		want[fmt.Sprint(r.newID, " cordoned.log.dirs DYNAMIC_BROKER_CONFIG")] = "*"
	}
	if !sleep.Within(20*time.Second, 200*time.Millisecond, func() bool { return maps.Equal(r.configs(), want) }) {
		r.Fatalf("the configs are\n%v\nexpected\n%v", r.configs(), want)
	}
	if r.isMoving() {
		r.Fatal("partitions still move")
	}
}

func (r *rig) isMoving() bool {
	listed := must(kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(r.Context(), r.client))
	return slices.ContainsFunc(listed.Topics, func(t kmsg.ListPartitionReassignmentsResponseTopic) bool { return t.Topic == topic })
}

// outcome is what `ister kafka` prints as JSON.
type outcome struct {
	kafkaops.Result
	State string
	Proof struct{ Verdict string }
	Error struct{ Reason, Message string }
}

// start runs `ister kafka` in a directory of its own. wait expects an exit status; -1 means killed.
func (r *rig) start(args ...string) (process *os.Process, wait func(status int) outcome) {
	if slices.Contains(args, "--prove") {
		args = append(args, "--gap", *gap)
	}
	cmd := exec.CommandContext(r.Context(), os.Getenv("ISTER"), append([]string{"kafka", "-ojson", "--command-config", r.login}, args...)...)
	var printed bytes.Buffer
	cmd.Dir, cmd.Stdout, cmd.Stderr = r.TempDir(), &printed, &printed
	began := time.Now()
	r.check(cmd.Start())
	return cmd.Process, func(status int) (out outcome) {
		r.Helper()
		_ = cmd.Wait()
		if got := cmd.ProcessState.ExitCode(); got != status {
			r.Fatalf("%v: exit status %d, expected %d:\n%s", args, got, status, strings.Join(strings.Fields(printed.String()), " "))
		}
		for decoder := json.NewDecoder(&printed); decoder.More(); {
			r.check(decoder.Decode(&out))
		}
		r.Logf("%v: exit status %d after %.0f s, %d moved %s%s", args, status, time.Since(began).Seconds(), out.Moved,
			out.Proof.Verdict, out.Error.Message)
		return out
	}
}

func (r *rig) ister(status int, args ...string) outcome {
	r.Helper()
	_, wait := r.start(args...)
	return wait(status)
}

// inMidMove returns a call whose copies crawl.
func (r *rig) inMidMove(args ...string) (*os.Process, func(int) outcome) {
	process, wait := r.start(append(args, crawl, "--batch=4")...)
	if !sleep.Within(waitMax, 200*time.Millisecond, r.isMoving) {
		_ = process.Kill() // It may have ended, as on a machine whose disk is too full for any move.
		r.Fatalf("no move has begun; the plan says %+v", wait(0).Plan.Findings)
	}
	return process, wait
}

func (r *rig) expectEven(out outcome) {
	r.Helper()
	if b := out.Balance; len(b.Brokers) != r.newID || *b.LeaderCV >= 0.25 || *b.ReplicaCV >= 0.25 {
		r.Fatalf("the balance is %+v", b.Brokers)
	}
	r.Logf("coefficients of variation: leaders %.3f, replicas %.3f", *out.Balance.LeaderCV, *out.Balance.ReplicaCV)
	r.expectFormer(false)
}

func (r *rig) expectProven(out outcome) outcome {
	r.Helper()
	if out.Proof.Verdict != "pass" {
		r.Fatalf("the proof's verdict is %q", out.Proof.Verdict)
	}
	return out
}

// load writes numbered records to every partition until verify, which expects each at the offset of its number.
func (r *rig) load() (verify func()) {
	client := must(must(kafkalogin.Read(r.login)).Connect(kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100*time.Millisecond)))
	r.Cleanup(client.Close)
	var rounds int64
	round := func(size int) error {
		var records []*kgo.Record
		for p := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Key: fmt.Append(nil, rounds), Value: make([]byte, size)})
		}
		rounds++
		return client.ProduceSync(r.Context(), records...).FirstErr()
	}
	for range largeRecords {
		r.check(round(largeBytes))
	}
	running, stop := context.WithCancel(r.Context())
	var loading sync.WaitGroup
	var failed error
	loading.Go(func() {
		for failed == nil && (sleep.For(running, 100*time.Millisecond) == nil || rounds < recordsMin) {
			failed = round(100)
		}
	})
	r.Cleanup(loading.Wait)
	return func() {
		stop()
		loading.Wait()
		r.check(failed)
		client.AddConsumeTopics(topic)
		ctx, cancel := context.WithTimeout(r.Context(), 2*time.Minute)
		defer cancel()
		var next [partitions]int64
		for slices.Min(next[:]) < rounds {
			fetches := client.PollFetches(ctx)
			r.check(fetches.Err())
			for record := range fetches.RecordsAll() {
				if want := next[record.Partition]; record.Offset != want || string(record.Key) != fmt.Sprint(want) {
					r.Fatalf("partition %d has record %s at offset %d, expected %d", record.Partition, record.Key, record.Offset, want)
				}
				next[record.Partition]++
			}
		}
		r.Logf("each of %d partitions has its %d acknowledged records at the offsets 0..%d", partitions, rounds, rounds-1)
	}
}

// agent calls tools of an MCP server, and returns their structured results.
func (r *rig) agent() func(tool string, args map[string]any) map[string]any {
	cmd := exec.CommandContext(r.Context(), os.Getenv("ISTER"), "mcp", "--command-config", r.login, "--runs-dir", r.TempDir())
	requests, responses := json.NewEncoder(must(cmd.StdinPipe())), json.NewDecoder(must(cmd.StdoutPipe()))
	r.check(cmd.Start())
	r.Cleanup(func() { _ = cmd.Wait() })
	call := func(method string, params map[string]any) map[string]any {
		var response struct {
			Result struct {
				IsError           bool
				Content           any
				StructuredContent map[string]any
			}
			Error any
		}
		r.check(requests.Encode(map[string]any{"jsonrpc": "2.0", "id": 1, "method": method, "params": params}))
		r.check(responses.Decode(&response))
		if response.Error != nil || response.Result.IsError {
			r.Fatalf("%v: %+v", params, response)
		}
		return response.Result.StructuredContent
	}
	call("initialize", map[string]any{
		"protocolVersion": "2025-06-18", "capabilities": map[string]any{}, "clientInfo": map[string]any{"name": "test", "version": "1"},
	})
	return func(tool string, args map[string]any) map[string]any {
		return call("tools/call", map[string]any{"name": tool, "arguments": args})
	}
}

// With -short the cluster grows from one broker to two, and only the tool is killed.
func TestScalingUnderLoadLeavesTheConfigsAsTheyWere(t *testing.T) {
	brokers := 3
	if testing.Short() {
		brokers = 1
	}
	r := newRig(t, brokers)
	if out := r.ister(7, "rebalance"); !strings.Contains(out.Error.Message, "Alter on Cluster") {
		t.Errorf("without ACLs: %s", out.Error.Message)
	}
	r.allow()
	must(r.kafka.Join(t.Context()))
	verify, id := r.load(), strconv.Itoa(r.newID)
	r.former = r.configs()

	if !testing.Short() {
		r.expectEven(r.expectProven(r.ister(0, "rebalance", "--prove")))
		r.anotherToolMoves(id)
		r.interrupts(id)
		r.decommissionByAgent()
		r.ister(0, "uncordon", id)
		r.targetDies()
		r.expectProven(r.ister(0, "decommission", id, "--prove"))
		r.ister(0, "uncordon", id)
	}

	tool, wait := r.inMidMove("rebalance", "--prove")
	r.check(tool.Kill())
	wait(-1)
	if maps.Equal(r.configs(), r.former) {
		t.Fatal("the killed call has left no throttle")
	}
	out := r.expectProven(r.ister(0, "rebalance", "--prove"))
	r.expectEven(out)
	if !out.Resumed {
		t.Error("the second call has begun anew")
	}

	if out := r.ister(0, "decommission", id); !out.SafeToRemove || len(out.Unregistered) > 0 {
		t.Fatalf("%+v", out.Removal)
	}
	r.expectFormer(true)
	r.check(r.kafka.Stop(t.Context(), r.newID))
	if out := r.ister(0, "decommission", id); len(out.Unregistered) != 1 {
		t.Fatalf("%+v", out.Removal)
	}
	r.ister(3, "decommission", id)
	maps.DeleteFunc(r.former, func(key, _ string) bool { return strings.Fields(key)[0] == id })
	r.expectFormer(false)
	verify()
}

// anotherToolMoves has a reassignment under way that its own throttle keeps from ending.
func (r *rig) anotherToolMoves(id string) {
	set := func(op kadm.IncrementalOp) {
		list := []kadm.AlterConfig{{Op: op, Name: "follower.replication.throttled.replicas", Value: new("*")}}
		rate := []kadm.AlterConfig{{Op: op, Name: "follower.replication.throttled.rate", Value: new("1")}}
		must(r.admin.AlterTopicConfigs(r.Context(), list, topic))
		must(r.admin.AlterBrokerConfigs(r.Context(), rate, 1, 2, 3, 4))
	}
	reassign := func(replicas []int32) {
		done := must(r.admin.AlterPartitionAssignments(r.Context(), kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}}))
		r.check(done.Error())
	}
	replicas := must(r.admin.ListTopics(r.Context(), topic))[topic].Partitions[0].Replicas
	set(kadm.SetConfig)
	reassign(append(slices.Clone(replicas), 1+2+3+4-replicas[0]-replicas[1]-replicas[2]))
	if out := r.ister(4, "decommission", id); !strings.Contains(out.Error.Message, "another tool is moving orders-0") {
		r.Errorf("beside another tool: %s", out.Error.Message)
	}
	reassign(nil)
	set(kadm.DeleteConfig)
	r.expectFormer(false)
}

// interrupts end a decommission by Ctrl-C, by cancel, and by a kill and cancel. Each leaves the replicas in their order.
func (r *rig) interrupts(id string) {
	placement := func() (all [partitions]string) {
		for _, p := range must(r.admin.ListTopics(r.Context(), topic))[topic].Partitions {
			all[p.Partition] = fmt.Sprint(p.Replicas)
		}
		return all
	}
	before := placement()
	for _, end := range []func(*os.Process, func(int) outcome){
		func(tool *os.Process, wait func(int) outcome) {
			r.check(tool.Signal(os.Interrupt))
			wait(130)
		},
		func(_ *os.Process, wait func(int) outcome) {
			r.ister(4, "decommission", id)
			r.ister(0, "cancel")
			wait(4)
		},
		func(tool *os.Process, wait func(int) outcome) {
			r.check(tool.Kill())
			wait(-1)
			if state := r.ister(0, "status").State; state != kafkaops.Interrupted || !r.isMoving() {
				r.Errorf("after a kill the state is %s, and the throttle holds: %t", state, r.isMoving())
			}
			r.ister(0, "cancel")
		},
	} {
		end(r.inMidMove("decommission", id))
		r.expectFormer(false)
		if placement() != before {
			r.Fatalf("the replicas are %v, and were %v", placement(), before)
		}
	}
}

func (r *rig) decommissionByAgent() {
	call, args := r.agent(), map[string]any{"broker_id": r.newID, "prove": true, "gap_s": int(must(time.ParseDuration(*gap)).Seconds())}
	args["plan_id"] = call("kafka_decommission", args)["plan_id"]
	status := call("kafka_decommission", args)
	r.until("the decommission", func() bool {
		status = call("kafka_status", map[string]any{"max_wait_s": 30})
		return status["state"] != kafkaops.Running
	})
	if summary := fmt.Sprint(status["summary"]); !strings.Contains(summary, "is safe to remove") || !strings.HasSuffix(summary, "pass") {
		r.Fatalf("the agent is told %v", status)
	}
	r.Log("kafka_decommission: ", status["summary"])
	r.expectFormer(true)
}

func (r *rig) targetDies() {
	_, wait := r.inMidMove("rebalance")
	r.check(r.kafka.Kill(r.newID))
	if out := wait(6); out.Error.Reason != "NODE_UNREACHABLE" || r.isMoving() {
		r.Fatal(out.Error.Message)
	}
	r.check(r.kafka.Restart(r.Context(), r.newID))
	r.expectEven(r.expectProven(r.ister(0, "rebalance", "--prove")))
}
