//go:build jvm && unix

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/internal/testkit/securedkafka"
	"github.com/ister-mq/ister/setups/apachekafka"
	"github.com/ister-mq/ister/setups/porttest"
)

// These tests need Java and Maven: make prove-kafka

// realKafka is an Apache Kafka whose first node is its only controller.
type realKafka struct {
	*apachekafka.Cluster
	t     *testing.T
	admin *kadm.Client
}

func startRealKafka(t *testing.T, properties map[string]string) *realKafka {
	k := &realKafka{t: t}
	release, err := apachekafka.Find(t.Context(), apachekafka.Options{})
	k.must(err)
	k.Cluster, err = release.Start(t.Context(), apachekafka.Config{Dir: t.TempDir(), Nodes: 1, Properties: properties})
	k.must(err)
	t.Cleanup(k.Close)
	k.admin = kadm.NewClient(k.connect(kgo.MetadataMinAge(100 * time.Millisecond)))
	return k
}

func (k *realKafka) must(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}

func (k *realKafka) connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(k.Nodes()[0].Address))...)
	k.must(err)
	k.t.Cleanup(client.Close)
	return client
}

func (k *realKafka) until(what string, holds func() bool) {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), 5*time.Minute)
	defer cancel()
	for !holds() {
		if sleep.For(ctx, 200*time.Millisecond) != nil {
			k.t.Fatalf("expected that %s", what)
		}
	}
}

// create makes a topic of one partition on these brokers.
func (k *realKafka) create(topic string, replicas []int32, config ...string) {
	one := kmsg.CreateTopicsRequestTopic{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}
	for _, setting := range config {
		name, value, _ := strings.Cut(setting, "=")
		one.Configs = append(one.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, one)
	_, err := request.RequestWith(k.t.Context(), k.connect())
	k.must(err)
	k.awaitInSync(topic, replicas...)
}

// awaitInSync waits until exactly these replicas are in sync, and one of them leads.
func (k *realKafka) awaitInSync(topic string, replicas ...int32) {
	k.t.Helper()
	k.until(fmt.Sprintf("%s is in sync on %v", topic, replicas), func() bool {
		all, _ := k.admin.ListTopics(k.t.Context())
		p := all[topic].Partitions[0]
		return slices.Contains(replicas, p.Leader) && slices.Equal(slices.Sorted(slices.Values(p.ISR)), replicas)
	})
}

func (k *realKafka) reassign(topic string, replicas ...int32) {
	_, err := k.admin.AlterPartitionAssignments(k.t.Context(), kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}})
	k.must(err)
	k.awaitInSync(topic, replicas...)
}

func (k *realKafka) end(topic string) int64 {
	ends, _ := k.admin.ListEndOffsets(k.t.Context(), topic)
	return ends[topic][0].Offset
}

// write appends n records with acks=1, and waits until consumers can read them.
func (k *realKafka) write(topic string, n int) {
	client, end := k.connect(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()), k.end(topic)+int64(n)
	for i := range n {
		client.Produce(k.t.Context(), &kgo.Record{Topic: topic, Key: fmt.Append(nil, i%10), Value: []byte("order")}, nil)
	}
	k.must(client.Flush(k.t.Context()))
	k.until("the records can be read", func() bool { return k.end(topic) >= end })
}

// prove starts a proof, and returns once its command runs. The command ends when verdict is called.
func (k *realKafka) prove(flags string) (verdict func() map[string]runfile.Check) {
	dir := k.t.TempDir()
	script := "touch " + dir + "/begun; until [ -e " + dir + "/done ]; do sleep 0.2; done"
	args := append(strings.Fields("prove -o json -q --gap 10m --within 1h --watch 2s --runs-dir "+dir+" "+flags),
		"--broker-addr", k.Nodes()[0].Address, "--", script)
	var out, errOut strings.Builder
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		run(k.t.Context(), args, &out, &errOut)
	}()
	k.t.Cleanup(func() { <-ended })
	k.until("the command runs", func() bool {
		select {
		case <-ended:
			k.t.Fatalf("the proof has ended:\n%s%s", &out, &errOut)
		default:
		}
		_, err := os.Stat(dir + "/begun")
		return err == nil
	})
	return func() map[string]runfile.Check {
		k.must(os.WriteFile(dir+"/done", nil, 0o600))
		<-ended
		var r runfile.Run
		k.must(json.Unmarshal([]byte(out.String()), &r))
		checks := map[string]runfile.Check{"verdict": {Observed: string(r.Verdict)}}
		k.t.Logf("ister prove %s: %s, exit code %d", flags, r.Verdict, r.ExitCode)
		for _, c := range append(r.Guards, r.Criteria...) {
			if checks[c.ID] = c; c.Status != runfile.CheckPass || c.ID == "lost" || c.ID == "kept" {
				k.t.Logf("  %s: %s: %s (%s)", c.Status, c.Title, c.Observed, c.Detail)
			}
		}
		for _, f := range r.Failures {
			k.t.Logf("  %s", f.Message)
		}
		return checks
	}
}

func (k *realKafka) expect(checks map[string]runfile.Check, verdict runfile.Verdict, lost, kept runfile.CheckStatus) {
	k.t.Helper()
	if checks["verdict"].Observed != string(verdict) || checks["lost"].Status != lost || checks["kept"].Status != kept {
		k.t.Errorf("expected the verdict %s, with lost: %s and kept: %s", verdict, lost, kept)
	}
}

// A sound reassignment passes. Then a follower is down while its leader acknowledges records alone, the leader dies,
// and the follower is elected. One proof has its own traffic on that leader, and another only compares orders.
func TestRealKafkaThatLosesRecordsFailsTheProof(t *testing.T) {
	k, ctx := startRealKafka(t, nil), t.Context()
	for range 2 {
		_, err := k.Join(ctx)
		k.must(err)
	}
	k.create("orders", []int32{1, 2}, "unclean.leader.election.enable=true", "min.insync.replicas=1")
	k.create("balances", []int32{1}, "cleanup.policy=compact")
	k.write("orders", 100)
	writer := k.connect(kgo.TransactionalID("balances"), kgo.DefaultProduceTopic("balances"))
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		k.must(writer.BeginTransaction())
		k.must(writer.ProduceSync(ctx, kgo.KeyStringRecord("anna", "1")).FirstErr())
		k.must(writer.EndTransaction(ctx, end))
	}

	sound := k.prove("--topics 1")
	k.reassign("orders", 2, 3)
	k.reassign("balances", 3)
	k.expect(sound(), runfile.Pass, runfile.CheckPass, runfile.CheckPass)

	ownTraffic := k.prove("--topics orders --compare=")
	k.reassign("prove-orders", 2, 3)
	k.must(k.Stop(ctx, 3))
	k.awaitInSync("orders", 2)
	k.awaitInSync("prove-orders", 2)
	k.write("orders", 50)
	alone := k.end("prove-orders")
	usersTopic := k.prove("--topics 1 --compare orders")
	k.until("the leader has acknowledged records alone", func() bool { return k.end("prove-orders") > alone+2 })
	k.must(k.Kill(2))
	k.must(k.Restart(ctx, 3))
	k.awaitInSync("orders", 3)
	k.awaitInSync("prove-orders", 3)
	k.write("orders", 80) // The end offset no longer shows the loss.
	k.must(k.Restart(ctx, 2))
	k.expect(usersTopic(), runfile.Fail, runfile.CheckPass, runfile.CheckFail)
	k.expect(ownTraffic(), runfile.Fail, runfile.CheckFail, runfile.CheckPass)
}

func TestRealKafkaAdmitsEachLogin(t *testing.T) {
	dir, password := t.TempDir(), securedkafka.Secret
	for _, line := range []string{
		"-genkeypair -alias broker -keyalg RSA -dname CN=broker -ext san=ip:127.0.0.1 -keystore broker.p12",
		"-exportcert -alias broker -file broker.der -keystore broker.p12",
		"-importcert -alias broker -file broker.der -keystore trust.p12",
		"-genkeypair -alias alice -keyalg RSA -dname CN=alice -keystore alice.jks -storetype JKS -keypass key-" + password,
		"-importcert -alias broker -file broker.der -keystore alice.jks",
		"-exportcert -alias alice -file alice.der -keystore alice.jks",
		"-importcert -alias alice -file alice.der -keystore broker.p12",
		"-importkeystore -srckeystore alice.jks -srcalias alice -destkeystore alice.p12 -srcstorepass " + password +
			" -srckeypass key-" + password + " -destkeypass " + password,
	} {
		keytool := exec.CommandContext(t.Context(), "keytool",
			strings.Fields(line+" -noprompt -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC -storepass "+password)...)
		keytool.Dir = dir
		if out, err := keytool.CombinedOutput(); err != nil {
			t.Fatalf("keytool %s: %v\n%s", line, err, out)
		}
	}
	const module = "org.apache.kafka.common.security."
	at, store := porttest.Addresses(t, 2), filepath.Join(dir, "broker.p12")
	k := startRealKafka(t, map[string]string{
		"listeners":                      "{listeners},USERS://" + at[0] + ",MUTUAL://" + at[1],
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_SSL,MUTUAL:SSL",
		"sasl.enabled.mechanisms":        "PLAIN,SCRAM-SHA-512",
		"ssl.keystore.location":          store, "ssl.keystore.password": password,
		"ssl.truststore.location": store, "ssl.truststore.password": password,

		"listener.name.mutual.ssl.client.auth":               "required",
		"listener.name.users.plain.sasl.jaas.config":         module + `plain.PlainLoginModule required user_alice="` + password + `";`,
		"listener.name.users.scram-sha-512.sasl.jaas.config": module + "scram.ScramLoginModule required;",
	})
	_, err := k.admin.AlterUserSCRAMs(t.Context(), nil,
		[]kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}})
	k.must(err)
	k.create("orders", []int32{1})
	users := "bootstrap.servers=" + at[0] + "\nsecurity.protocol=SASL_SSL\nsasl.jaas.config=" + module
	mutual := "bootstrap.servers=" + at[1] + "\nsecurity.protocol=SSL\nssl.keystore.password=PASSWORD\n"
	const user = ` required username="alice" password="PASSWORD";`
	for name, text := range map[string]string{
		"PLAIN":         users + "plain.PlainLoginModule" + user + "\nsasl.mechanism=PLAIN",
		"SCRAM-SHA-512": users + "scram.ScramLoginModule" + user + "\nsasl.mechanism=SCRAM-SHA-512",
		"mTLS JKS":      mutual + "ssl.keystore.location=" + dir + "/alice.jks\nssl.key.password=key-PASSWORD",
		"mTLS PKCS12":   mutual + "ssl.keystore.location=" + dir + "/alice.p12",
	} {
		text += "\nssl.truststore.location=" + dir + "/trust.p12\nssl.truststore.password=" + password
		file := filepath.Join(dir, "client.properties")
		expand := strings.NewReplacer("FILE", "--command-config "+file, "RUNS", t.TempDir())
		k.must(os.WriteFile(file, []byte(strings.ReplaceAll(text, "PASSWORD", password)), 0o600))
		for _, command := range kafkaCommands[:4] {
			status, printed := typed(t, "hello\n", expand.Replace(command[0]))
			if status != 0 && status != runfile.ExitInconclusive || !strings.Contains(printed, command[1]) {
				t.Errorf("%s: %s: status %d:\n%s", name, command[0], status, printed)
			}
		}
		wrong := strings.NewReplacer("PASSWORD", "wrong", "ssl.keystore.location", "#").Replace(text)
		k.must(os.WriteFile(file, []byte(wrong), 0o600))
		status, printed := typed(t, "", expand.Replace(kafkaCommands[1][0]))
		t.Logf("%s with a wrong password or no certificate: %s", name, printed)
		if status == 0 {
			t.Errorf("%s: the broker admits a stranger", name)
		}
	}
}
