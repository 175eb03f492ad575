package mqtt

import (
	"bytes"
	"cmp"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/ister-mq/ister/broker/internal/gateway"
)

// split has Paho encode a packet.
func split(t testing.TB, p io.WriterTo) (first byte, body []byte) {
	t.Helper()
	var b bytes.Buffer
	if _, err := p.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	whole := b.Len()
	first, size, _, err := readHeader(&b)
	if err != nil || size != b.Len() || size+headerBytes(size) != whole {
		t.Fatalf("the header says %d of %d bytes (%v), and %d follow", size, whole, err, b.Len())
	}
	return first, b.Bytes()
}

func fullConnect() *packets.Connect {
	return &packets.Connect{
		ProtocolName: "MQTT", ProtocolVersion: 5, ClientID: "pump", KeepAlive: 30,
		UsernameFlag: true, Username: "anna", PasswordFlag: true, Password: []byte("secret"),
		WillFlag: true, WillQOS: 1, WillTopic: "state/pump", WillMessage: []byte("gone"),
		WillProperties: &packets.Properties{WillDelayInterval: new(uint32(5)),
			User: []packets.User{{Key: "a", Value: "b"}}},
		Properties: &packets.Properties{
			SessionExpiryInterval: new(uint32(60)), MaximumPacketSize: new(uint32(999)), ReceiveMaximum: new(uint16(5)),
			User: []packets.User{{Key: offsetsProperty, Value: "true"}},
		},
	}
}

func fullPublish() *packets.Publish {
	return &packets.Publish{
		Topic: "a/b", QoS: 1, PacketID: 7, Payload: bytes.Repeat([]byte("x"), 200),
		Properties: &packets.Properties{
			ContentType: "text/plain", TopicAlias: new(uint16(3)), MessageExpiry: new(uint32(9)),
			User: []packets.User{{Key: "k", Value: "1"}, {Key: "k", Value: "2"}},
		},
	}
}

func TestPacketsOfPahoAreRead(t *testing.T) {
	_, body := split(t, fullConnect())
	header := func(key, value string) gateway.Header { return gateway.Header{Key: key, Value: []byte(value)} }
	wantConnect := connect{
		version: 5, clientID: "pump", user: "anna", password: "secret", keepAlive: 30 * time.Second,
		will: &message{topic: []byte("state/pump"), payload: []byte("gone"),
			headers: []gateway.Header{header("a", "b")}, delay: 5 * time.Second},
		sessionExpiry: time.Minute, wantsOffsets: true, packetSizeMax: 999,
	}
	if got, f := decodeConnect(body); f != nil || !reflect.DeepEqual(got, wantConnect) {
		t.Errorf("got %+v (%v), want %+v", got, f, wantConnect)
	}
	first, body := split(t, fullPublish())
	want := message{
		topic: []byte("a/b"), payload: fullPublish().Payload, id: 7, alias: 3, qos: 1,
		headers: []gateway.Header{header("content-type", "text/plain"), header("k", "1"), header("k", "2")},
	}
	if got, f := decodePublish(first, body, version5); f != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v (%v), want %+v", got, f, want)
	}
}

func TestAnEmptyPayloadIsNoTombstone(t *testing.T) {
	if m, f := decodePublish(packetPublish|flagRetain, []byte("\x00\x01a"), version311); f != nil || m.payload == nil {
		t.Errorf("got payload %#v (%v), want one that is empty", m.payload, f)
	}
}

func TestWrongPacketsGetTheirReason(t *testing.T) {
	for name, c := range map[string]struct {
		first byte
		body  string
		want  reason
	}{
		"HTTP":             {packetConnect, "GET / HTTP/1.1", malformedPacket},
		"MQTT 3.1":         {packetConnect, "\x00\x06MQIsdp\x03\x02\x00\x00\x00\x01a", unsupportedVersion},
		"reserved flag":    {packetConnect, "\x00\x04MQTT\x04\x03\x00\x00\x00\x01a", malformedPacket},
		"no id, not clean": {packetConnect, "\x00\x04MQTT\x04\x00\x00\x00\x00\x00", invalidClientID},
		"bytes at the end": {packetConnect, "\x00\x04MQTT\x04\x02\x00\x00\x00\x01ab", malformedPacket},
		"enhanced auth": {packetConnect, "\x00\x04MQTT\x05\x02\x00\x00\x04\x15\x00\x01x\x00\x00",
			badAuthMethod},
		"will of QoS 2": {packetConnect, "\x00\x04MQTT\x05\x16\x00\x00\x00\x00\x00\x00\x00\x01a\x00\x00",
			qosNotSupported},
		"QoS 2":                 {0x34, "\x00\x01a\x00\x01\x00", qosNotSupported},
		"QoS 3":                 {0x36, "\x00\x01a\x00\x01\x00", malformedPacket},
		"retain":                {0x31, "\x00\x01a\x00", retainNotSupported},
		"packet id 0":           {0x32, "\x00\x01a\x00\x00\x00", protocolError},
		"no topic":              {0x30, "\x00\x00\x00", protocolError},
		"wildcard":              {0x30, "\x00\x01#\x00", invalidTopicName},
		"not UTF-8":             {0x30, "\x00\x01\xff\x00", malformedPacket},
		"null character":        {0x30, "\x00\x01\x00\x00", malformedPacket},
		"long topic":            {0x30, "\x04\x01" + strings.Repeat("a", 1025) + "\x00", invalidTopicName},
		"short field":           {0x30, "\xff\xffa", malformedPacket},
		"alias 17":              {0x30, "\x00\x01a\x03\x23\x00\x11", invalidTopicAlias},
		"property twice":        {0x30, "\x00\x01a\x04\x01\x00\x01\x00", protocolError},
		"property of a CONNECT": {0x30, "\x00\x01a\x03\x21\x00\x01", malformedPacket},
		"property 300":          {0x30, "\x00\x01a\x02\xac\x02", malformedPacket},
		"257 user properties": {0x30, "\x00\x01a\x85\x0a" + strings.Repeat("\x26\x00\x00\x00\x00", 257),
			implementationError},
	} {
		m, f := decodePublish(c.first, []byte(c.body), version5)
		f = cmp.Or(f, m.refusal)
		if c.first == packetConnect {
			_, f = decodeConnect([]byte(c.body))
		}
		if f == nil || f.reason != c.want {
			t.Errorf("%s: got %#v, want reason 0x%02x", name, f, c.want)
		}
	}
}

func TestReasonStringsRespectTheClient(t *testing.T) {
	why := failf(notAuthorized, "%s", strings.Repeat("ä", 1000))
	for _, c := range []struct {
		client connect
		want   int
	}{{connect{}, reasonBytesMax}, {connect{packetSizeMax: 100}, 0}, {connect{hidesProblems: true}, 0}} {
		p, err := packets.ReadPacket(bytes.NewReader(c.client.appendRefused(nil, &message{id: 9}, why)))
		if err != nil {
			t.Fatal(err)
		}
		ack := p.Content.(*packets.Puback)
		if ack.PacketID != 9 || ack.ReasonCode != 0x87 || len(ack.Properties.ReasonString) != c.want {
			t.Errorf("%+v got %v, want a reason of %d bytes", c.client, ack, c.want)
		}
	}
}

// FuzzPacket: no input panics, what is accepted means the same to Paho, and Paho reads every answer.
func FuzzPacket(f *testing.F) {
	subscribe := &packets.Subscribe{PacketID: 1, Subscriptions: []packets.SubOptions{{Topic: "a/#"}}}
	for _, p := range []io.WriterTo{fullConnect(), fullPublish(), subscribe} {
		first, body := split(f, p)
		f.Add(appendPacket(nil, first, body))
	}
	f.Fuzz(func(t *testing.T, packet []byte) {
		in := bytes.NewBuffer(packet)
		first, size, _, err := readHeader(in)
		if err != nil {
			return
		}
		body := in.Next(size)
		answer := decodeAsServer(t, first, body)
		if _, err := packets.ReadPacket(bytes.NewReader(answer)); len(answer) > 0 && err != nil {
			t.Errorf("Paho does not read the answer %x: %v", answer, err)
		}
	})
}

// decodeAsServer returns what a client of version 5 is answered.
func decodeAsServer(t *testing.T, first byte, body []byte) []byte {
	client := connect{version: version5}
	switch first {
	case packetConnect:
		if _, f := decodeConnect(body); f != nil {
			return client.refusal(f)
		}
		return nil
	case packetSubscribe, packetUnsubscribe:
		id, count, f := decodeFilters(first, body, version5)
		if f != nil {
			return client.disconnect(f)
		}
		return client.filtersReply(first, id, count)
	}
	first = packetPublish | first&0x0f
	if m, f := decodePublish(first, body, version311); f == nil && !bytes.HasSuffix(body, m.payload) {
		t.Errorf("the payload %x is not the end of %x", m.payload, body)
	}
	m, f := decodePublish(first, body, version5)
	if f != nil {
		return client.disconnect(f)
	}
	// Paho is stricter about some numbers, and says nothing then.
	if other, err := packets.ReadPacket(bytes.NewReader(appendPacket(nil, first, body))); err == nil {
		p := other.Content.(*packets.Publish)
		if p.Topic != string(m.topic) || !bytes.Equal(p.Payload, m.payload) || p.PacketID != m.id {
			t.Errorf("got %+v, and Paho %v", m, p)
		}
	}
	return nil
}
