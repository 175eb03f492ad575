package broker

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/testkit/testissuer"
)

// These tests write packets out, since libraries refuse to send much of what devices do.

func mqttText(s string) string { return string(binary.BigEndian.AppendUint16(nil, uint16(len(s)))) + s }

func mqttSized(s string) string { return string(binary.AppendUvarint(nil, uint64(len(s)))) + s }

func mqttPacket(first byte, body string) *strings.Reader {
	return strings.NewReader(string([]byte{first}) + mqttSized(body))
}

// mqttProperties is empty in version 3.1.1.
func mqttProperties(level byte, properties string) string {
	if level != 5 {
		return ""
	}
	return mqttSized(properties)
}

// resume connects without a clean start, with a session of an hour, and returns Session Present.
func (d *device) resume(level byte, id string) bool {
	d.t.Helper()
	d.send(mqttPacket(0x10, mqttText("MQTT")+string([]byte{level, 0, 0, 0})+
		mqttProperties(level, "\x11\x00\x00\x0e\x10")+mqttText(id)))
	first, body := d.nextRaw()
	if first != 0x20 || body[1] != 0 {
		d.t.Fatalf("got %x %x, want a CONNACK that accepts", first, body)
	}
	return body[0] == 1
}

// nextRaw returns 0 at the end of the connection.
func (d *device) nextRaw() (first byte, body []byte) {
	d.t.Helper()
	d.must(d.conn.SetReadDeadline(time.Now().Add(30 * time.Second)))
	first, err := d.in.ReadByte()
	if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
		d.t.Fatal("the broker neither answers nor ends the connection")
	}
	if err != nil {
		return 0, nil
	}
	size, err := binary.ReadUvarint(d.in)
	d.must(err)
	body = make([]byte, size)
	_, err = io.ReadFull(d.in, body)
	d.must(err)
	return first, body
}

// valuesUpTo reads the values of a topic with one partition, up to and including the first value that equals last.
func (c *testCluster) valuesUpTo(topic, last string) (values []string) {
	c.t.Helper()
	reader := c.eagerClient(kgo.ConsumeTopics(topic))
	for ctx := c.context(); !slices.Contains(values, last); {
		if ctx.Err() != nil {
			c.t.Fatalf("%s has %.30q, and no %q", topic, values, last)
		}
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values
}

// awaitSessionStore creates the topic that keeps the sessions, and waits until it is served. A CONNECT waits only five
// seconds for that.
func (c *testCluster) awaitSessionStore() {
	c.t.Helper()
	topic := model.OffsetsTopic.Kafka()
	c.coordinator("any")
	c.awaitTopics(topic)
	c.listed(kadm.NewClient(c.eagerClient()).ListEndOffsets, topic)
	eventually(c.t, "the coordinators have loaded", func() bool {
		return ignoreResult(c.admin.Groups.ListGroups(c.context(), &adminv1.ListGroupsRequest{})) == nil
	})
}

// Every kind of message that cannot be written, in both versions and at each QoS, from a device that repeats what was
// not answered. The next message is written once, and the first is refused by its answer or is a dead letter.
func TestNoMessageSilencesADevice(t *testing.T) {
	t.Parallel()
	c := (&testCluster{t: t}).form(1, map[string]string{
		"mqtt-addr": "0", "mqtt-rules": "good/#=t0,small=small,missing=missing", "mqtt-packet-bytes-max": "8KiB",
		"auto-create-topics": "false",
	})
	c.topics(1)
	_, err := c.admin.Topics.CreateTopic(c.context(), &adminv1.CreateTopicRequest{
		Name: "/default/small", Config: map[string]string{"max.message.bytes": "2500"},
	})
	c.mustNot(err)
	var sent []string
	letters := 0
	for name, bad := range map[string]struct {
		flags                      byte
		topic, properties, payload string
	}{
		"no rule":           {topic: "other"},
		"no topic":          {topic: "missing"},
		"above the topic":   {topic: "small", payload: strings.Repeat("x", 3000)},
		"above the packets": {topic: "good", payload: strings.Repeat("x", 20_000)},
		"long name":         {topic: "good/" + strings.Repeat("x", 1100)},
		"longest name":      {topic: strings.Repeat("x", 65535)},
		"5: properties":     {topic: "good", properties: strings.Repeat("\x26\x00\x00\x00\x00", 300)},
		"5: retained":       {topic: "good", flags: 1},
	} {
		for _, level := range []byte{4, 5} {
			for qos := byte(0); qos <= 2 && (level == 5 || name[0] != '5'); qos++ {
				id, packetID := fmt.Sprint(name, level, qos), "\x00\x01"[:2*min(qos, 1)]
				d := dialMQTT(t, c.nodes[0].broker, nil)
				d.resume(level, id)
				d.send(mqttPacket(0x30|qos<<1|bad.flags,
					mqttText(bad.topic)+packetID+mqttProperties(level, bad.properties)+bad.payload))
				if qos > 0 {
					first, body := d.nextRaw()
					if first != 0x30+qos<<4 || level == 5 && (len(body) < 3 || body[2] < 0x80) {
						t.Fatalf("%s: got %x %x", id, first, body)
					}
				}
				// Only what the CONNACK has forbidden ends the connection.
				d.send(mqttPacket(0xc0, ""))
				if first, _ := d.nextRaw(); level == 5 && first == 0xe0 {
					d = dialMQTT(t, c.nodes[0].broker, nil)
					d.resume(level, id)
				}
				d.send(mqttPacket(0x32, mqttText("good")+"\x00\x02"+mqttProperties(level, "")+id))
				d.expectBytes("\x40\x02\x00\x02")
				if sent = append(sent, id); level == 4 {
					letters++
				}
			}
		}
	}
	if got := c.valuesUpTo("t0", sent[len(sent)-1]); !slices.Equal(got, sent) {
		t.Errorf("the topic has %.30q, want %q", got, sent)
	}
	d := dialMQTT(t, c.nodes[0].broker, nil).connect311()
	d.send(publish311(1, "other", "last"))
	d.expectBytes("\x40\x02\x00\x01")
	if got := len(c.valuesUpTo("mqtt-dead-letters", "last")); got <= letters {
		t.Errorf("there are %d dead letters, and version 3.1.1 alone was acknowledged %d", got-1, letters)
	}
}

// Each wrong packet, and each beginning of a valid packet, ends the connection without another answer.
func TestMalformedPacketsEndTheConnection(t *testing.T) {
	t.Parallel()
	c := mqttCluster(t, 1, "#=t")
	for _, level := range []byte{4, 5} {
		none := mqttProperties(level, "")
		subscribe := func(filter string, options byte) string {
			return "\x82" + mqttSized("\x00\x01"+none+mqttText(filter)+string([]byte{options}))
		}
		wrong := []string{"\xc0\x01\x00", "\xc1\x00", "\x40\x02\x00\x01", "\x60\x02\x00\x01", "\x62\x02\x00\x00", "\xf0\x00"}
		for _, filter := range []string{"", "a#", "#/a", "a+/b", "\xff", "a\x00"} {
			wrong = append(wrong, subscribe(filter, 0), "\xa2"+mqttSized("\x00\x01"+none+mqttText(filter)))
		}
		for _, options := range []byte{3, 0x30, 0x40, 0x80} {
			wrong = append(wrong, subscribe("a", options))
		}
		for first, body := range map[string]string{
			"\x82": subscribe("a", 0)[2:], "\x32": mqttText("a") + "\x00\x01" + none, "\x62": "\x00\x01",
		} {
			for size := range len(body) {
				wrong = append(wrong, first+mqttSized(body[:size]))
			}
		}
		if level == 5 {
			wrong = append(wrong, "\xc0\x80\x00", "\xe0\x01\x01", "\xe0\x04\x00\x02\x01\x00", "\x62\x03\x00\x01\x01",
				subscribe("$share//a", 0), subscribe("$share/g/a", 4), "\x82"+mqttSized("\x00\x01\x02\x0b\x00\x00\x01a\x00"))
			for _, properties := range []string{"\x80\x00", mqttSized("\x08" + mqttText("r/#")), mqttSized("\x0b\x01")} {
				wrong = append(wrong, "\x32"+mqttSized(mqttText("a")+"\x00\x01"+properties))
			}
		}
		for _, packet := range wrong {
			d := dialMQTT(t, c.nodes[0].broker, nil)
			d.resume(level, "d")
			d.send(strings.NewReader(packet))
			if first, body := d.nextRaw(); (level == 5) != (first == 0xe0 && body[0] > 0x80) || level == 4 && first != 0 {
				t.Errorf("level %d: %x got %x %x", level, packet, first, body)
			}
			d.must(d.conn.Close())
		}
	}
	dialMQTT(t, c.nodes[0].broker, nil).connect(packets.Connect{Properties: &packets.Properties{AuthData: []byte("x")}}, 0x82)
}

func TestSessionsFollowTheirClients(t *testing.T) {
	t.Parallel()
	c := mqttCluster(t, 3, "#=t0")
	c.inSync(c.topics(1))
	c.awaitSessionStore()
	at := func(node int) *device { return dialMQTT(t, c.nodes[node].broker, nil) }
	for _, level := range []byte{4, 5} {
		id := fmt.Sprint("meter", level)
		got := []bool{at(0).resume(level, id), at(0).resume(level, id), at(1).resume(level, id)}
		at(2).connect(packets.Connect{ClientID: id, CleanStart: true}, 0)
		if got = append(got, at(0).resume(level, id)); !slices.Equal(got, []bool{false, true, true, false}) {
			t.Errorf("level %d: Session Present was %v", level, got)
		}
	}
	// A bridge's message of QoS 2 is repeated on the same connection, on the next, and at another broker.
	const message = "\x00\x01a\x00\x07once"
	var d *device
	for i, node := range []int{0, 0, 1} {
		d = at(node)
		d.resume(0x84, "bridge")
		d.send(mqttPacket(0x34|byte(min(i, 1))<<3, message), mqttPacket(0x3c, message))
		d.expectBytes("\x50\x02\x00\x07\x50\x02\x00\x07")
		if i == 1 {
			d.must(d.conn.Close())
		}
	}
	d.send(mqttPacket(0x62, "\x00\x07"), mqttPacket(0x3c, message), publish311(8, "$SYS/broker/connection/b/state", "1"),
		publish311(9, "a", "last"))
	d.expectBytes("\x70\x02\x00\x07\x50\x02\x00\x07\x40\x02\x00\x08\x40\x02\x00\x09")
	if got := c.valuesUpTo("t0", "last"); !slices.Equal(got, []string{"once", "once", "last"}) {
		t.Errorf("the topic has %q, want one record for each use of the packet id", got)
	}
	for _, node := range c.nodes {
		node.kill()
	}
	var started sync.WaitGroup
	for _, node := range c.nodes {
		started.Go(func() { node.start(t) })
	}
	started.Wait()
	for _, node := range c.nodes {
		node.ready(t)
	}
	c.awaitSessionStore()
	if !at(2).resume(5, "meter5") {
		t.Error("a session has not outlived a crash of all brokers")
	}
}

// However a device goes away and comes back, its will is not written. The will of a device that stays away is written.
func TestALivingDeviceIsNotReportedDead(t *testing.T) {
	t.Parallel()
	issuer := testissuer.Start()
	defer issuer.Close()
	c := (&testCluster{t: t}).form(1, map[string]string{
		"mqtt-addr": "0", "mqtt-rules": "#=t0", "oidc-issuer": issuer.URL, "oidc-audience": "ister", "oidc-clock-skew": "0s",
	})
	c.topics(1)
	connect := func(id string, life time.Duration, delay uint32) *device {
		return dialMQTT(t, c.nodes[0].broker, nil).connect(packets.Connect{
			ClientID: id, WillTopic: id, WillMessage: []byte(id), Password: []byte(issuer.Token("fleet", life)),
			WillProperties: &packets.Properties{WillDelayInterval: &delay},
			Properties:     &packets.Properties{SessionExpiryInterval: &delay},
		}, 0)
	}
	c.awaitSessionStore()
	connect("first", time.Hour, 3600) // It has the keys of the issuer fetched, which takes a moment.
	for _, isClosed := range []bool{true, false} {
		if d := connect("returns", time.Hour, 3600); isClosed {
			d.must(d.conn.Close())
		}
	}
	connect("returns", time.Hour, 3600)
	gone := connect("stays away", time.Hour, 1)
	gone.must(gone.conn.Close())
	renews, dies := connect("renews", 4*time.Second, 0), connect("dies", 5*time.Second, 0)
	renews.expect(&packets.Disconnect{}, 0x87)
	connect("renews", time.Hour, 0)
	dies.expect(&packets.Disconnect{}, 0x87)
	if got := c.valuesUpTo("t0", "dies"); !slices.Equal(got, []string{"stays away", "dies"}) {
		t.Errorf("the wills of %q were written", got)
	}
}
