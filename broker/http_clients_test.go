package broker

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/testkit/testissuer"
)

// For each way in which a group's first call can meet its topic, the group gets every record from then on, in every
// partition, although later calls say nothing of where to begin and go to other brokers.
func TestAGroupBeginsEverywhereAtOnce(t *testing.T) {
	t.Parallel()
	c := (&testCluster{t: t}).form(3, withHTTP)
	const partitions = 6
	for i, first := range []string{"earliest", "latest", "setting", "one Kafka fetch", "made later", "made again"} {
		name, at := fmt.Sprint("g", i), httpCaller{t: t, node: c.nodes[i%3]}
		receive := "groups/" + name + "/receive?topic=" + name
		if first == "one Kafka fetch" {
			name, receive = "numbers", "groups/s/receive?topic=numbers"
		}
		fill := func(value string) {
			var records []string
			for p := range partitions {
				records = append(records, fmt.Sprintf(`{"value":%q,"partition":%d}`, value, p))
			}
			at.post(200, "topics/"+name+"/produce-batch", `{"records":[`+strings.Join(records, ",")+"]}")
		}
		want := map[string]int{"new": partitions}
		var got []httpRecord
		switch first {
		case "made later":
			at.post(404, receive, "")
			c.queue(t, name, partitions)
		case "made again":
			c.queue(t, name, 1)
			at.post(200, receive, "")
			c.mustChange("TOPIC_NOT_FOUND", func() error {
				request := &adminv1.DeleteTopicRequest{Name: "/default/" + name}
				return ignoreResult(c.admin.Topics.DeleteTopic(c.context(), request))
			})
			for _, n := range c.nodes {
				eventually(t, "the topic is gone", func() bool { return n.broker.Image().TopicByKafkaName(name) == nil })
			}
			c.queue(t, name, partitions)
		case "one Kafka fetch":
			c.queue(t, name, partitions)
			at.post(404, "groups/s/receive?topic=other", "") // This makes the group.
			c.configureGroup("s", map[string]string{"share.auto.offset.reset": "earliest"})
			fill("old")
			(&shareSession{c: c, client: c.eagerClient()}).next()
			c.configureGroup("s", map[string]string{"share.auto.offset.reset": "latest"})
			want["old"] = partitions - 1
		default:
			c.queue(t, name, partitions)
			fill("old")
			from := map[string]string{"earliest": "&from=earliest&wait=30s", "latest": "&from=latest"}[first]
			if got = at.post(200, receive+from, "").Records; first == "earliest" {
				want["old"] = partitions
			}
		}
		fill("new")
		for turn := 1; len(got) < want["old"]+want["new"]; turn++ {
			more := httpCaller{t: t, node: c.nodes[(i+turn)%3]}.post(200, receive+"&max=100&wait=10s", "").Records
			if got = append(got, more...); len(more) == 0 {
				break
			}
		}
		for _, r := range got {
			want[*r.Value]--
		}
		if want["old"] != 0 || want["new"] != 0 {
			t.Errorf("%s: the group lacks %v", first, want)
		}
	}
}

func (h httpCaller) head(method, path string, headers ...string) (int, http.Header) {
	h.t.Helper()
	r, err := http.NewRequestWithContext(h.t.Context(), method, "http://"+h.node.broker.Gateways().HTTP+path, nil)
	if err != nil {
		h.t.Fatal(err)
	}
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		h.t.Fatal(err)
	}
	_ = resp.Body.Close() // Only the head counts.
	return resp.StatusCode, resp.Header
}

func TestEventsKeepTheirAttributes(t *testing.T) {
	t.Parallel()
	h := (&testCluster{t: t}).form(1, withHTTP).queue(t, "events", 1)[0]
	const structured = "application/cloudevents+json"
	for _, c := range []struct {
		headers []string
		want    string
	}{
		{[]string{"Content-Type", "text/plain"}, "[]"},
		{[]string{"Content-Type", structured}, "[{content-type " + structured + "}]"},
		{[]string{"Content-Type", "text/plain", "ce-id", "17", "CE-Subject", "gr%C3%BCn"},
			"[{ce_id 17} {ce_subject grün} {content-type text/plain}]"},
		{[]string{"ce-a", `"a \"b\""`, "ce-b", "100%", "ce-partitionkey", "k"}, `k[{ce_a a "b"} {ce_b 100%} {ce_partitionkey k}]`},
	} {
		h.post(200, "topics/events/produce", "{}", c.headers...)
		r := h.receive("events", 1)[0]
		got := fmt.Sprint(r.Headers)
		if r.Key != nil {
			got = *r.Key + got
		}
		if got != c.want {
			t.Errorf("%q: got %s, want %s", c.headers, got, c.want)
		}
	}
	h.post(400, "topics/events/produce", "{}", "ce-id", "%ff")
	h.post(400, "topics/events/produce-batch", `{"records":[{"value":"a"}]}`, "ce-id", "17")
}

// Every route challenges for a token and answers pages of allowed origins alone, and every port takes the largest token.
func TestEveryRouteServesTokensAndPages(t *testing.T) {
	t.Parallel()
	issuer := testissuer.Start()
	defer issuer.Close()
	const page = "https://app.example"
	c := (&testCluster{t: t}).form(1, map[string]string{
		"http-addr": "127.0.0.1:0", "mqtt-addr": "0", "mqtt-rules": "#=t", "oidc-issuer": issuer.URL, "oidc-audience": "ister",
		"http-allowed-origins": "HTTPS://App.example:443/",
	})
	h, expired := c.queue(t, "t", 1)[0], "Bearer "+issuer.Token("anna", -time.Hour)
	for _, route := range []string{"topics/t/produce", "topics/t/produce-batch", "groups/g/receive", "groups/g/acknowledge"} {
		for origin, want := range map[string][2]int{page: {204, 401}, page + ".evil": {405, 403}} {
			asked, preflight := h.head(http.MethodOptions, "/v1/"+route, "Origin", origin, "Access-Control-Request-Headers", "ce-id")
			status, header := h.head(http.MethodPost, "/v1/"+route, "Origin", origin, "Authorization", expired)
			isServed := preflight.Get("Access-Control-Allow-Headers") == "ce-id" && header.Get("Access-Control-Allow-Origin") == origin &&
				strings.HasSuffix(header.Get("WWW-Authenticate"), `Bearer realm="ister", error="invalid_token"`)
			if [2]int{asked, status} != want || isServed != (origin == page) {
				t.Errorf("%s from %s: got %d %v, and %d %v", route, origin, asked, preflight, status, header)
			}
		}
	}
	for _, probe := range []string{"/healthz", "/readyz"} {
		if status, _ := h.head(http.MethodGet, probe, "Authorization", expired); status != http.StatusOK {
			t.Errorf("%s: got %d", probe, status)
		}
	}

	token := issuer.Sign(map[string]any{"sub": "anna", "exp": 1 << 40, "groups": strings.Repeat("x", 24_100)})
	h.post(200, "topics/t/produce", "x", "Authorization", "Bearer "+token)
	httpCaller{t, h.node, "anna", token}.post(200, "topics/t/produce", "x")
	dialMQTT(t, h.node.broker, nil).connect(packets.Connect{Password: []byte(token), WillTopic: "gone"}, 0)
	options := client.Options{Endpoints: []string{h.node.config.AdminAddr}, Token: token}
	admin, err := client.New(options)
	c.mustNot(err)
	defer admin.Close()
	_, err = admin.Cluster.GetStatus(c.context(), &adminv1.GetStatusRequest{})
	c.mustNot(err)
	mechanism, _ := options.KafkaSASL()
	c.mustNot(c.eagerClient(kgo.SASL(mechanism)).ProduceSync(c.context(), &kgo.Record{Topic: "t"}).FirstErr())
}

func TestTheCertificateNamesEveryPort(t *testing.T) {
	t.Parallel()
	c, _ := secureCluster(t, 1)
	node := c.nodes[0]
	if l, err := net.Listen("tcp", "127.0.0.5:0"); err != nil || l.Close() != nil {
		t.Skip("this machine has only one loopback address")
	}
	node.stop(t)
	node.config.HTTPAddr, node.config.SchemaRegistryAddr = "127.0.0.5:0", "127.0.0.6:0"
	node.config.MQTTAddr, node.config.MQTTRules = "127.0.0.7:0", "#=t"
	node.start(t)
	node.ready(t)
	at := node.broker.Gateways()
	for _, address := range []string{at.HTTP, at.SchemaRegistry, at.MQTT} {
		conn, err := (&tls.Dialer{Config: c.tls}).DialContext(c.context(), "tcp", address)
		c.mustNot(err)
		c.mustNot(conn.Close())
	}
}
