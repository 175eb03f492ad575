package broker

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/certs"
)

// Packets of MQTT 5 are made and read by Eclipse Paho's library, and those of 3.1.1 are written out.

func mqttCluster(t *testing.T, nodes int, rules string) *testCluster {
	return (&testCluster{t: t}).form(nodes, map[string]string{"mqtt-addr": "0", "mqtt-rules": rules})
}

// device is one MQTT connection.
type device struct {
	t    testing.TB
	conn net.Conn
	in   *bufio.Reader
}

func dialMQTT(t testing.TB, b *Broker, secure *tls.Config) *device {
	t.Helper()
	conn, err := net.Dial("tcp", b.Gateways().MQTT)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if secure != nil {
		secure = secure.Clone()
		secure.ServerName = "localhost"
		conn = tls.Client(conn, secure)
	}
	return &device{t, conn, bufio.NewReader(conn)}
}

func (d *device) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *device) send(all ...io.WriterTo) {
	d.t.Helper()
	for _, p := range all {
		_, err := p.WriteTo(d.conn)
		d.must(err)
	}
}

func (d *device) next() packets.Packet {
	d.t.Helper()
	d.must(d.conn.SetReadDeadline(time.Now().Add(30 * time.Second)))
	p, err := packets.ReadPacket(d.in)
	d.must(err)
	return p.Content
}

// expect reads a packet of version 5 with this reason code.
func (d *device) expect(kind packets.Packet, want byte) {
	d.t.Helper()
	p, got := d.next(), byte(0)
	switch p := p.(type) {
	case *packets.Connack:
		got = p.ReasonCode
	case *packets.Puback:
		got = p.ReasonCode
	case *packets.Disconnect:
		got = p.ReasonCode
	case *packets.Suback:
		got = p.Reasons[0]
	}
	if got != want || fmt.Sprintf("%T", p) != fmt.Sprintf("%T", kind) {
		d.t.Fatalf("got %v, want a %T with reason 0x%02x", p, kind, want)
	}
}

// connect sends a CONNECT of version 5, and expects this reason code.
func (d *device) connect(p packets.Connect, want byte) *device {
	d.t.Helper()
	p.ProtocolName, p.ProtocolVersion = "MQTT", 5
	p.UsernameFlag, p.PasswordFlag, p.WillFlag = p.Username != "", p.Password != nil, p.WillTopic != ""
	d.send(&p)
	d.expect(&packets.Connack{}, want)
	return d
}

// connect311 is accepted as a client of version 3.1.1.
func (d *device) connect311() *device {
	d.t.Helper()
	d.send(strings.NewReader("\x10\x0c\x00\x04MQTT\x04\x02\x00\x00\x00\x00"))
	d.expectBytes("\x20\x02\x00\x00")
	return d
}

func (d *device) expectBytes(want string) {
	d.t.Helper()
	d.must(d.conn.SetReadDeadline(time.Now().Add(30 * time.Second)))
	got := make([]byte, len(want))
	if _, err := io.ReadFull(d.in, got); err != nil || string(got) != want {
		d.t.Fatalf("got %q (%v), want %q", got, err, want)
	}
}

func (d *device) expectEnd() {
	d.t.Helper()
	d.must(d.conn.SetReadDeadline(time.Now().Add(30 * time.Second)))
	if rest, err := io.ReadAll(d.in); len(rest) > 0 || err != nil {
		d.t.Fatalf("got %q (%v), want the end of the connection", rest, err)
	}
	d.must(d.conn.Close())
}

func publish(id int, topic, payload string) *packets.Publish {
	return &packets.Publish{QoS: byte(min(id, 1)), PacketID: uint16(id), Topic: topic, Payload: []byte(payload)}
}

// publish311 has QoS 1.
func publish311(id byte, topic, payload string) *strings.Reader {
	body := string([]byte{0, byte(len(topic))}) + topic + string([]byte{0, id}) + payload
	return strings.NewReader(string(binary.AppendUvarint([]byte{0x32}, uint64(len(body)))) + body)
}

// expectRecords compares the beginning of a topic, each record as "key=value header:value ...".
func (c *testCluster) expectRecords(topic string, want ...string) {
	c.t.Helper()
	reader := c.eagerClient(kgo.ConsumeTopics(topic))
	var got []string
	for ctx := c.context(); len(got) < len(want) && ctx.Err() == nil; {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			text := fmt.Sprintf("%s=%.10s", r.Key, r.Value)
			for _, h := range r.Headers {
				text += fmt.Sprintf(" %s:%.15s", h.Key, h.Value)
			}
			got = append(got, text)
		})
	}
	if !slices.Equal(got, want) {
		c.t.Fatalf("%s has %q, want %q", topic, got, want)
	}
}

func TestMQTTOnOneNode(t *testing.T) {
	t.Parallel()
	c := mqttCluster(t, 1, "a/#=a,small/#=small,will/#=will")
	dial := func(t *testing.T) *device { return dialMQTT(t, c.nodes[0].broker, nil) }
	_, err := c.admin.Topics.CreateTopic(c.context(), &adminv1.CreateTopicRequest{
		Name: "/default/small", Config: map[string]string{"max.message.bytes": "2000"},
	})
	c.mustNot(err)
	large := strings.Repeat("x", 3000)

	d := dial(t).connect(packets.Connect{}, 0)
	first, second := publish(1, "a/1", "one"), publish(0, "", "two")
	first.Properties = &packets.Properties{TopicAlias: new(uint16(2)), User: []packets.User{{Key: "unit", Value: "C"}}}
	second.Properties = &packets.Properties{TopicAlias: new(uint16(2))}
	d.send(first, second, publish(2, "small/1", large), publish(3, "other", "x"), publish(4, "small/1", "fits"),
		&packets.Subscribe{PacketID: 5, Subscriptions: []packets.SubOptions{{Topic: "a/#"}}})
	for _, want := range []byte{0, 0x99, 0x90, 0} {
		d.expect(&packets.Puback{}, want)
	}
	d.expect(&packets.Suback{}, 0x83)
	d.send(&packets.Pingreq{})
	d.expect(&packets.Pingresp{}, 0)
	d.send(strings.NewReader("\x32\xff\xff\xff\x7f")) // The claim of 256 MB alone.
	d.expect(&packets.Disconnect{}, 0x95)
	d.expectEnd()
	c.expectRecords("a", "a/1=one unit:C", "a/1=two")

	// Version 3.1.1 cannot be told no.
	d = dial(t).connect311()
	d.send(publish311(1, "small/2", large), publish311(2, "small/2", "fits"), publish311(3, "other", "x"),
		publish311(4, "small/2", "goes on"))
	d.expectBytes("\x40\x02\x00\x01\x40\x02\x00\x02\x40\x02\x00\x03\x40\x02\x00\x04")
	c.expectRecords("small", "small/1=fits", "small/2=fits", "small/2=goes on")
	c.expectRecords("mqtt-dead-letters",
		"small/2=xxxxxxxxxx __dlq.errors.topic:small __dlq.errors.message:BATCH_TOO_LARGE",
		"other=x __dlq.errors.message:no rule of --mq")
	// The largest packet is too large for a topic with default settings, but not for the dead letter topic.
	d = dial(t).connect311()
	d.send(publish311(1, "a/2", strings.Repeat("y", 1<<20-16)))
	d.expectBytes("\x40\x02\x00\x01")

	dial(t).connect(packets.Connect{WillTopic: "other"}, 0x90).expectEnd()
	d = dial(t).connect(packets.Connect{WillTopic: "will/polite"}, 0)
	d.send(&packets.Disconnect{})
	d.expectEnd()
	d = dial(t).connect(packets.Connect{WillTopic: "will/silent", WillMessage: []byte("gone"), KeepAlive: 1}, 0)
	d.expect(&packets.Disconnect{}, 0x8d)
	c.expectRecords("will", "will/silent=gone")

	d = dial(t).connect(packets.Connect{}, 0)
	c.nodes[0].stop(t)
	d.expect(&packets.Disconnect{}, 0x8b)
}

func TestMQTTOnThreeNodes(t *testing.T) {
	t.Parallel()
	c := mqttCluster(t, 3, "state/#=t1,#=t0")
	c.inSync(c.topics(2))

	// A device moves to another node, and is not declared dead after its return.
	for i, node := range []int{0, 1, 1} {
		d := dialMQTT(t, c.nodes[node].broker, nil)
		d.connect(packets.Connect{ClientID: "pump", WillTopic: "state/pump", WillMessage: fmt.Append(nil, "off", i)}, 0)
		d.send(publish(1, "state/pump", fmt.Sprint("on", i)))
		d.expect(&packets.Puback{}, 0)
		if i < 2 {
			defer d.expect(&packets.Disconnect{}, 0x8e)
		}
	}
	c.expectRecords("t1", "state/pump=on0", "state/pump=off0", "state/pump=on1", "state/pump=off1", "state/pump=on2")

	// Its leader dies while messages are in flight at another node.
	leader := c.leader("t0")
	d := dialMQTT(t, c.nodes[(leader+1)%3].broker, nil)
	d.connect(packets.Connect{Properties: &packets.Properties{User: []packets.User{{Key: "ister.offsets",
		Value: "true"}}}}, 0)
	const messages, inFlight = 2000, 500
	for i := range messages + inFlight {
		if i < messages {
			d.send(publish(i+1, "n", strconv.Itoa(i)))
		}
		if i == messages/2 {
			c.nodes[leader].kill()
		}
		if n := i - inFlight; n >= 0 {
			ack := d.next().(*packets.Puback)
			if int(ack.PacketID) != n+1 || ack.ReasonCode != 0 || ack.Properties.User[1].Value != strconv.Itoa(n) {
				t.Fatalf("message %d got %v", n, ack)
			}
		}
	}
	if got := c.read("t0", messages); len(got) != messages || !slices.IsSorted(got) ||
		len(slices.Compact(got)) != messages {
		t.Errorf("the log has %d records, want each of %d once and in order", len(got), messages)
	}
}

func TestMQTTOnASecuredCluster(t *testing.T) {
	t.Parallel()
	c, caFile := secureCluster(t, 2)
	c.inSync(c.topics(2))
	// Only the node that does not lead has the port.
	node := c.nodes[1-c.leader("t0")]
	node.stop(t)
	node.config.MQTTAddr, node.config.MQTTRules = "127.0.0.1:0", "allowed/#=t0,#=t1"
	node.start(t)
	node.ready(t)
	root := c.firstAdmin(node)
	_, err := root.Access.CreateUser(c.context(), &adminv1.CreateUserRequest{Name: "anna", Password: "a password of anna"})
	c.mustNot(err)
	token, err := root.Access.CreateToken(c.context(), &adminv1.CreateTokenRequest{})
	c.mustNot(err)
	_, err = root.Access.ChangeRules(c.context(), &adminv1.ChangeRulesRequest{Add: []*adminv1.Rule{
		{Effect: "allow", Principal: "User:anna", Action: "write", Resource: "topic:t0"},
	}})
	c.mustNot(err)
	eventually(t, "the node has the ACL", func() bool { return node.broker.Image().Access.Count() == 1 })

	dialMQTT(t, node.broker, c.tls).connect(packets.Connect{}, 0x87).expectEnd()
	dialMQTT(t, node.broker, c.tls).connect(packets.Connect{Username: "anna", Password: []byte("wrong")},
		0x86).expectEnd()
	anna := packets.Connect{ClientID: "same", Username: "anna", Password: []byte("a password of anna")}
	byPassword := dialMQTT(t, node.broker, c.tls).connect(anna, 0)
	// The same client id of another user takes nothing over.
	dialMQTT(t, node.broker, c.tls).connect(packets.Connect{ClientID: "same", Password: []byte(token.Token)}, 0)
	byCertificate := dialMQTT(t, node.broker, withCertificate(t, c.tls, caFile, "anna")).connect(packets.Connect{}, 0)
	for _, d := range []*device{byPassword, byCertificate} {
		d.send(publish(1, "denied", "x"), publish(2, "allowed", "x"))
		d.expect(&packets.Puback{}, 0x87)
		d.expect(&packets.Puback{}, 0)
	}
	// Only a client that may write somewhere has dead letters.
	for user, want := range map[string]string{"ben": "", "anna": "\x40\x02\x00\x01"} {
		d := dialMQTT(t, node.broker, withCertificate(t, c.tls, caFile, user)).connect311()
		d.send(publish311(1, "denied", "x"))
		d.expectBytes(want)
		if want == "" {
			d.expectEnd()
		}
	}
	anna.WillTopic = "denied"
	dialMQTT(t, node.broker, c.tls).connect(anna, 0x87).expectEnd()

	_, err = root.Access.DeleteUser(c.context(), &adminv1.DeleteUserRequest{Name: "anna"})
	c.mustNot(err)
	// The broker closes the connection unasked, so a packet sent now could meet a closed socket.
	byPassword.expect(&packets.Disconnect{}, 0x87)
}

func withCertificate(t *testing.T, base *tls.Config, caFile, user string) *tls.Config {
	t.Helper()
	must := (&device{t: t}).must
	authority, err := certs.ReadAuthority(caFile)
	must(err)
	key, err := certs.NewKey()
	must(err)
	leaf, err := authority.Issue(certs.Request{
		Identity: certs.Identity{Role: certs.RoleClient, Name: user}, Key: key.Public(), Valid: time.Hour,
	}, time.Now())
	must(err)
	config := base.Clone()
	config.Certificates = []tls.Certificate{{Certificate: [][]byte{leaf.Raw}, PrivateKey: key}}
	return config
}

func TestMQTTFollowsTheClusterToTLS(t *testing.T) {
	t.Parallel()
	c := mqttCluster(t, 1, "#=t")
	node := c.nodes[0]
	plain := dialMQTT(t, node.broker, nil).connect(packets.Connect{}, 0)
	c.change(&adminv1.ChangeTlsRequest{Mode: adminv1.Tls_OPTIONAL})
	c.change(&adminv1.ChangeTlsRequest{Mode: adminv1.Tls_REQUIRED, DryRun: true}) // The node has a certificate.
	c.trust(node)
	secure := dialMQTT(t, node.broker, c.tls).connect(packets.Connect{}, 0)
	dialMQTT(t, node.broker, nil).connect311()
	c.change(&adminv1.ChangeTlsRequest{Mode: adminv1.Tls_REQUIRED})
	plain.expectEnd()
	secure.send(publish(1, "a", "x"))
	secure.expect(&packets.Puback{}, 0)
}
