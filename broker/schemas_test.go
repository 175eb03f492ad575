package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/internal/schema"
)

// numbered is one of a family of schemas that are all compatible, and whose records are all one int.
func numbered(n int) client.Schema {
	const text = `{"type":"record","name":"R","fields":[{"name":"f%d","type":"int","default":0}]}`
	return client.Schema{Text: fmt.Sprintf(text, n)}
}

func withID(id int32) []byte { return append(schema.AppendHeader(nil, id), 2) }

// schemasAt is the registry as one node answers it.
func (c *testCluster) schemasAt(n *testNode) client.Schemas {
	c.t.Helper()
	admin, err := c.admin.At(n.config.AdminAddr)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(admin.Close)
	return admin.Schemas()
}

func (c *testCluster) register(subject string, s client.Schema) int32 {
	c.t.Helper()
	id, err := c.admin.Schemas().Register(c.context(), subject, s, false)
	if err != nil {
		c.t.Fatal(err)
	}
	return id
}

func (c *testCluster) validatedTopic(name string, partitions, replicas int32) {
	c.t.Helper()
	c.mustCreate(&adminv1.CreateTopicRequest{
		Name: name, Partitions: partitions, ReplicationFactor: replicas,
		Config: map[string]string{"value.schema.validation": "payload"},
	})
}

// exchange is a request and its answer: "METHOD PATH BODY", and "STATUS BODY" or its beginning up to "...".
type exchange struct{ request, answer string }

func expectAll(t *testing.T, base string, exchanges []exchange) {
	t.Helper()
	for _, x := range exchanges {
		words := strings.SplitN(x.request+" ", " ", 3)
		request, err := http.NewRequestWithContext(t.Context(), words[0], base+words[1], strings.NewReader(words[2]))
		if err != nil {
			t.Fatal(err)
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		if err = errors.Join(err, response.Body.Close()); err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprint(response.StatusCode, " ", string(body))
		beginning, isPart := strings.CutSuffix(x.answer, "...")
		if got != x.answer && (!isPart || !strings.HasPrefix(got, beginning)) {
			t.Errorf("%.200s\n     got %.300s\nexpected %s", x.request, got, x.answer)
		}
	}
}

func refused(code int) string {
	return fmt.Sprintf(`%.3s {"error_code":%d,...`, fmt.Sprint(code), code)
}

func TestRegistrySpeaksConfluentsAPI(t *testing.T) {
	t.Parallel()
	c := (&testCluster{t: t}).form(1, map[string]string{"schema-registry-addr": "127.0.0.1:0"})
	base := "http://" + c.nodes[0].broker.Gateways().SchemaRegistry
	const integer, long, text = ` {"schema":"\"int\""}`, ` {"schema":"\"long\""}`, ` {"schema":"\"string\""}`
	expectAll(t, base, []exchange{
		{"GET /subjects", "200 []"},
		{"DELETE /subjects/s", refused(40401)},
		{`POST /subjects/s/versions {"schema":"{"}`, refused(42201)},
	})
	if c.nodes[0].broker.Image().Topic(model.SchemasTopic) != nil {
		t.Error("the topic was created before the first change")
	}
	expectAll(t, base, []exchange{
		{"POST /subjects/s/versions" + integer, `200 {"id":1}`},
		{"POST /subjects/a%2Fb/versions/" + integer, `200 {"id":1}`},
		{"POST /subjects/s/versions" + text, refused(40901)},
		{"POST /compatibility/subjects/s/versions/latest" + text, `200 {"is_compatible":false}`},
		{"POST /compatibility/subjects/s/versions?verbose=true" + long, `200 {"is_compatible":true,"messages":[]}`},
		{"POST /subjects/s/versions" + long, `200 {"id":2}`},
		{"POST /subjects/s" + long, `200 {"subject":"s","version":2,"id":2,"schema":"\"long\""}`},
		{"POST /subjects/s" + text, refused(40403)},
		{"GET /subjects?offset=1&limit=5", `200 ["s"]`},
		{"GET /subjects?subjectPrefix=:*:a", `200 ["a/b"]`},
		{"GET /schemas?latestOnly=true&subjectPrefix=s", `200 [{"subject":"s","version":2,"id":2,"schema":"\"long\""}]`},
		{"GET /schemas/ids/1?fetchMaxId=true", `200 {"schema":"\"int\"","maxId":2}`},
		{"GET /schemas/ids/1/versions", `200 [{"subject":"a/b","version":1},{"subject":"s","version":1}]`},
		{"GET /subjects/s/versions/-1/schema", `200 "long"`},
		{"GET /subjects/s/versions/0", refused(42202)},
		{"GET /subjects/s/versions/3", refused(40402)},
		{"GET /config/s", refused(40408)},
		{"GET /config/s?defaultToGlobal=true", `200 {"compatibilityLevel":"BACKWARD"}`},
		{`PUT /config/s {"compatibility":"sideways"}`, refused(42203)},
		{`PUT /config/s {"compatibility":"none"}`, `200 {"compatibility":"NONE"}`},
		{"GET /mode/s", refused(40409)},
		{`PUT /mode {"mode":"IMPORT"}`, refused(42205)},
		{"DELETE /subjects/s/versions/2?permanent=true", refused(40407)},
		{"DELETE /subjects/s/versions/latest", "200 2"},
		{"DELETE /subjects/s/versions/2", refused(40406)},
		{"DELETE /subjects/s?permanent=true", refused(40405)},
		{"DELETE /subjects/s", "200 [1]"},
		{"DELETE /subjects/s", refused(40404)},
		{"GET /config/s", `200 {"compatibilityLevel":"NONE"}`},
		{"GET /subjects?deletedOnly=true", `200 ["s"]`},
		{"GET /schemas/ids/2/schema", `200 "long"`},
		{"DELETE /subjects/s?permanent=true", "200 [1,2]"},
		{"GET /schemas/ids/2", refused(40403)},
		{"GET /config/s", refused(40408)},
		{"POST /subjects/s/versions" + long, `200 {"id":3}`},
		{"POST /subjects/s/versions" + integer, refused(40901)},
		{"POST /subjects/s/versions?force=true" + integer, `200 {"id":1}`},

		{"GET /contexts?offset=1", "200 []"},
		{`PUT /mode/:.__GLOBAL: {"mode":"READONLY"}`, `200 {"mode":"READONLY"}`},
		{"GET /mode", `200 {"mode":"READONLY"}`},
		{`PUT /mode {"mode":null}`, "200 {}"},
		{"GET /mode", `200 {"mode":"READWRITE"}`},
		{`PUT /mode {"mod":"READONLY"}`, refused(42204)},
		{`PUT /mode/s {"mode":"READONLY"}`, "200 ..."},
		{"DELETE /mode?recursive=true", "200 ..."},
		{"GET /mode/s", refused(40409)},

		{"GET /nothing", refused(404)},
		{"PUT /subjects", refused(405)},
		{"POST /subjects/s/versions {", refused(400)},
		{`POST /subjects/s/versions {"schema":{"type":"int"}}`, refused(42201)},
		{`POST /subjects/s/versions {"schema":"\"int\"","ruleSet":{"domainRules":[{"name":"x"}]}}`, refused(42210)},
		{`POST /subjects/s/versions {"schema":"\"int\"","ruleSet":{"encodingRules":[{"name":"x"}]}}`, refused(42210)},
		{`POST /subjects/s/versions {"schema":"\"int\"","metadata":{"tags":{"a":["PII"]}}}`, refused(42210)},
		{`POST /subjects/s/versions {"schema":"\"int\"","schemaTagsToAdd":[{"tags":["PII"]}]}`, refused(42210)},
		{"POST /subjects/%00/versions" + long, refused(42208)},
		{`POST /subjects/s/versions {"schema":"` + strings.Repeat("x", schema.TextMaxBytes+1) + `"}`, refused(42209)},
	})
	writer := c.client(kgo.DefaultProduceTopic(model.SchemasTopic.Topic))
	forged := writer.ProduceSync(c.context(), kgo.KeyStringRecord("next-id", "1"))
	if err := forged.FirstErr(); !errors.Is(err, kerr.InvalidTopicException) {
		t.Errorf("a client wrote to the registry's topic: %v", err)
	}

	for name, roles := range map[string][]string{"root": {"admin"}, "anna": nil} {
		request := &adminv1.CreateUserRequest{Name: name, Password: "long-enough-password", Roles: roles}
		if _, err := c.admin.Access.CreateUser(c.context(), request); err != nil {
			t.Fatal(err)
		}
	}
	root, err := client.New(client.Options{
		Endpoints: []string{c.nodes[0].config.AdminAddr}, User: "root", Password: "long-enough-password",
	})
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	_, err = root.Access.ChangeRules(c.context(), &adminv1.ChangeRulesRequest{Add: []*adminv1.Rule{
		{Effect: "allow", Principal: "User:anna", Action: "write", Resource: "topic:orders"},
		{Effect: "allow", Principal: "User:anna", Action: "write", Resource: "topic:pay"},
		{Effect: "allow", Principal: "User:anna", Action: "alter-configs", Resource: "topic:orders"},
	}})
	_, other := root.Access.SwitchAccess(c.context(), &adminv1.SwitchAccessRequest{Enabled: true})
	if err != nil || other != nil {
		t.Fatal(err, other)
	}
	expectAll(t, base, []exchange{{"GET /schemas/ids/1", refused(40101)}})
	expectAll(t, "http://anna:long-enough-password@"+c.nodes[0].config.AdminAddr+client.SchemaRegistryPath, []exchange{
		{"POST /subjects/orders-value/versions" + integer, `200 {"id":1}`},
		{"GET /subjects", `200 ["orders-value"]`},
		{"GET /schemas/ids/1/subjects", `200 ["orders-value"]`},
		{"GET /ister/export", `200 {"next_id":4,"hidden":2,"versions":[{"subject":"orders-value",...`},
		{"GET /schemas/ids/3", `403 {"error_code":40301,"message":"User:anna may not describe the topic of any subject...`},
		{"GET /subjects/s/versions", refused(40301)},
		{"POST /subjects/s/versions" + long, refused(40301)},
		{`POST /subjects/orders-key/versions {"schema":"\"int\"","references":[{"name":"n","subject":"s","version":1}]}`,
			refused(40301)},
		{"DELETE /subjects/orders-value", refused(40301)},
		{`PUT /config/orders-value {"compatibility":"FULL"}`, "200 ..."},
		{`PUT /config {"compatibility":"NONE"}`, refused(40301)},
		{`PUT /mode/orders-key {"mode":"IMPORT"}`, refused(40301)},
		{"POST /ister/import {}", refused(40301)},
		{"POST /subjects/pay-value/versions" + integer, `200 {"id":1}`},
		{"POST /subjects/pay-value/versions?force=true" + text, refused(40901)},
	})
}

// produceOnce sends one batch to the leader of a partition, and does not repeat it.
func (c *testCluster) produceOnce(at *kgo.Broker, topic string, partition int32, values ...[]byte) (int16, string) {
	c.t.Helper()
	var records []record.Rec
	for _, v := range values {
		records = append(records, record.Rec{Value: v})
	}
	request := kmsg.NewPtrProduceRequest()
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{
		{Partition: partition, Records: record.Build(record.BuildOptions{Codec: record.LZ4}, records...)},
	}}}
	for _, n := range c.nodes {
		if n.broker != nil && n.broker.Image().TopicByKafkaName(topic) != nil {
			request.Topics[0].TopicID = n.broker.Image().TopicByKafkaName(topic).ID
		}
	}
	response, err := request.RequestWith(c.context(), at)
	if err != nil {
		c.t.Fatal(err)
	}
	answer := response.Topics[0].Partitions[0]
	if answer.ErrorMessage == nil {
		return answer.ErrorCode, ""
	}
	return answer.ErrorCode, *answer.ErrorMessage
}

func TestSchemasSurviveTheirLeaderTheQuorumAndTheCluster(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	c.validatedTopic("t", 3, 1)
	given := c.registerThroughFailover()

	// A schema counts at once on a node that has not heard of it.
	var left []*testNode
	for _, n := range c.nodes {
		if n.broker != nil {
			left = append(left, n)
		}
	}
	last, partition := left[0], int32(0)
	for last.broker.Image().TopicByKafkaName("t").Partitions[partition].Leader != model.NodeID(last.id()) {
		partition++
	}
	at := c.client().Broker(int(last.id()))
	id, err := c.schemasAt(left[1]).Register(c.context(), "t-value", numbered(999), false)
	if code, message := c.produceOnce(at, "t", partition, withID(id), nil); err != nil || code != 0 {
		t.Fatal(err, code, message)
	}
	given[id] = numbered(999).Text
	code, message := c.produceOnce(at, "t", partition, withID(id), withID(id+1))
	if code != kerr.InvalidRecord.Code || !strings.Contains(message, fmt.Sprint("id ", id+1)) ||
		!strings.Contains(message, "number 1") {
		t.Fatal(code, message)
	}

	// Without a leader that can commit, known schemas still count, and others are neither good nor bad.
	left[1].kill()
	if code, message := c.produceOnce(at, "t", partition, withID(id+1)); code != kerr.NotEnoughReplicas.Code {
		t.Fatal(code, message)
	}
	if got, err := c.schemasAt(last).ByID(c.context(), id); err != nil || got.Text != given[id] {
		t.Fatal(got, err)
	}
	c.admin.Close()
	// Each call has one attempt, and the node waits up to 4 s for the others before it answers.
	c.admin, err = client.New(client.Options{
		Endpoints: []string{last.config.AdminAddr}, RetryFor: time.Millisecond, ReadTimeout: hangLimit,
	})
	if err != nil {
		t.Fatal(err)
	}
	store, _ := newStore(t)
	options := c.backupOptions(store)
	options.WithoutQuorum = true
	made, err := backup.Create(c.context(), options, nil)
	if err != nil {
		t.Fatal(err)
	}
	restored := restoredCluster(t, store, made.Manifest)
	for id, text := range given {
		if got, err := restored.admin.Schemas().ByID(c.context(), id); err != nil || got.Text != text {
			t.Fatalf("id %d: %v, %v", id, got, err)
		}
	}
}

// registerThroughFailover makes every node register schemas while the registry's leader is killed. It returns the ids
// that were acknowledged.
func (c *testCluster) registerThroughFailover() map[int32]string {
	const each = 12
	ctx, cancel := context.WithCancel(c.context())
	defer cancel()
	given := map[int32]string{}
	var mu sync.Mutex // guards given
	var writers sync.WaitGroup
	begun := make(chan struct{}, 3*each)
	for w, n := range c.nodes {
		own, other := c.schemasAt(n), c.schemasAt(c.nodes[(w+1)%3])
		writers.Go(func() {
			for i := range each {
				s, subject := numbered(w*each+i), fmt.Sprint("s", i%2)
				id, err := own.Register(ctx, subject, s, false)
				for err != nil && ctx.Err() == nil {
					id, err = c.admin.Schemas().Register(ctx, subject, s, false)
				}
				found, stale := other.Lookup(ctx, subject, s, false)
				mu.Lock()
				if err != nil || given[id] != "" || stale == nil && found.ID != id || client.IsReason(stale, "SCHEMA_NOT_FOUND") {
					c.t.Errorf("id %d: %v; it was that of %q; another node says %d, %v", id, err, given[id], found.ID, stale)
				}
				given[id] = s.Text
				mu.Unlock()
				begun <- struct{}{}
			}
		})
	}
	for range each {
		<-begun
	}
	c.nodes[c.leader(model.SchemasTopic.Topic)].kill()
	writers.Wait()
	return given
}

func TestRestoreKeepsSchemaIDsOrChangesNothing(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	c.validatedTopic("t", 1, 1)
	c.register("inner-value", numbered(1))
	outer := client.Schema{
		Text: `["null","R"]`, References: []client.SchemaReference{{Name: "R", Subject: "inner-value", Version: 1}},
	}
	id := c.register("t-value", outer)
	c.register("other-value", numbered(2))
	valid := &kgo.Record{Topic: "t", Value: append(withID(id), 2)}
	if err := c.client().ProduceSync(c.context(), valid).FirstErr(); err != nil {
		t.Fatal(err)
	}
	store, _ := newStore(t)
	m := c.backUp(store).Manifest
	late := c.register("other-value", numbered(3))
	if _, err := c.admin.Schemas().Delete(c.context(), "other-value", 1, false); err != nil {
		t.Fatal(err)
	}
	// A move reads another registry by Confluent's calls alone, and has to find what an export has.
	other, err := client.SchemasAt("http://"+c.nodes[0].config.AdminAddr+client.SchemaRegistryPath, nil)
	if err != nil {
		t.Fatal(err)
	}
	walked, err := other.Export(c.context())
	exported, failed := c.admin.Schemas().Export(c.context())
	for i := range exported.Versions {
		exported.Versions[i].Type = "" // Those calls leave AVRO out.
	}
	if err != nil || failed != nil || len(walked.Versions) != 4 || !reflect.DeepEqual(walked.Versions, exported.Versions) {
		t.Fatal(err, failed, walked, exported)
	}

	target := newTestCluster(t, 1)
	target.register("early", numbered(4))
	what := backup.What{Topics: []string{"t"}}
	_, err = backup.Restore(c.context(), target.backupOptions(store), m, what)
	if !client.IsReason(err, client.ReasonSchemaConflict) ||
		target.nodes[0].broker.Image().TopicByKafkaName("t") != nil {
		t.Fatalf("got %v, expected a conflict before any topic is created", err)
	}
	for _, isPermanent := range []bool{false, true} {
		if _, err := target.admin.Schemas().Delete(c.context(), "early", 0, isPermanent); err != nil {
			t.Fatal(err)
		}
	}
	if done, err := backup.Restore(c.context(), target.backupOptions(store), m, what); err != nil || done.Schemas != 2 {
		t.Fatal(done, err)
	}
	if got := target.register("t-value", outer); got != id {
		t.Errorf("id %d, expected %d", got, id)
	}
	if got := target.register("new", numbered(5)); got <= late {
		t.Errorf("id %d was given, and the old cluster had come to %d", got, late)
	}
}
