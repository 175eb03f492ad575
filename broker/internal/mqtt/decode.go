package mqtt

import (
	"bytes"
	"time"

	"github.com/ister-mq/ister/broker/internal/gateway"
)

// The limits of packets, beside Config.PacketBytesMax.
const (
	// connectBytesMax fits the reserve of an account, so a client takes no shared memory before it has authenticated.
	connectBytesMax   = 16 << 10
	topicBytesMax     = 1 << 10
	topicAliasesMax   = 16
	userPropertiesMax = 256
)

// offsetsProperty is the user property of a CONNECT that asks for partitions and offsets in PUBACKs.
const offsetsProperty = "ister.offsets"

// propertyHeaders are the headers for the properties that an application sets on a message.
var propertyHeaders = map[int]string{
	propertyContentType:     "content-type",
	propertyResponseTopic:   "mqtt.response-topic",
	propertyCorrelationData: "mqtt.correlation-data",
}

// message is a PUBLISH or a will. It aliases its packet.
type message struct {
	topic   []byte // empty where the alias stands for it
	payload []byte
	headers []gateway.Header
	id      uint16 // 0 at QoS 0
	alias   uint16 // 0: none
}

// connect is a CONNECT.
type connect struct {
	version        byte // 0 if the packet broke off before it
	clientID       string
	user, password string
	keepAlive      time.Duration // 0: none
	will           *message

	// Of version 5:
	wantsSession  bool // one that outlives the connection
	wantsOffsets  bool
	hidesProblems bool // it wants no reason strings in acknowledgements
	packetSizeMax int  // that it takes; 0: any
}

// The flags of a CONNECT.
const (
	flagReserved   = 0x01
	flagClean      = 0x02
	flagWill       = 0x04
	flagWillQoS    = 0x18
	flagWillRetain = 0x20
	flagPassword   = 0x40
	flagUser       = 0x80
)

// decodeConnect returns what it has read also with a failure, since the version decides how that is told.
func decodeConnect(body []byte) (c connect, _ *failure) {
	f := fields{left: body}
	name, level := string(f.text()), byte(f.number(1))
	if f.err != nil || name != "MQTT" && name != "MQIsdp" {
		return c, failf(malformedPacket, "the client does not speak MQTT")
	}
	if name != "MQTT" || level != version311 && level != version5 {
		c.version = version311
		return c, failf(unsupportedVersion, "got protocol level %d, expected MQTT 3.1.1 or 5", level)
	}
	c.version = level
	flags := f.number(1)
	c.keepAlive = time.Duration(f.number(2)) * time.Second
	willQoS := flags & flagWillQoS >> 3
	if flags&flagReserved != 0 || willQoS == 3 || flags&flagWill == 0 && flags&(flagWillQoS|flagWillRetain) != 0 ||
		level == version311 && flags&(flagUser|flagPassword) == flagPassword {
		f.fail(malformedPacket, "the flags 0x%02x of CONNECT do not go together", flags)
	}
	if level == version5 {
		f.properties(ofConnect, func(p property) { c.set(&f, p) })
	}
	c.clientID = string(f.text())
	if flags&flagWill != 0 {
		c.will = decodeWill(&f, level)
	}
	if flags&flagUser != 0 {
		c.user = string(f.text())
	}
	if flags&flagPassword != 0 {
		c.password = string(f.binary())
	}
	switch {
	case f.end() != nil:
	case level == version311 && c.clientID == "" && flags&flagClean == 0:
		f.fail(invalidClientID, "a client without an id has to ask for a clean session")
	case level == version5 && willQoS == 2:
		f.fail(qosNotSupported, "the will has QoS 2, expected 0 or 1")
	case level == version5 && flags&flagWillRetain != 0:
		f.fail(retainNotSupported, "the will is to be retained, and this server retains no messages")
	}
	return c, f.err
}

func (c *connect) set(f *fields, p property) {
	switch p.id {
	case propertySessionExpiry:
		c.wantsSession = p.number > 0
	case propertyRequestProblems:
		c.hidesProblems = p.number == 0
	case propertyUser:
		c.wantsOffsets = c.wantsOffsets || string(p.key) == offsetsProperty && string(p.value) == "true"
	case propertyAuthMethod:
		f.fail(badAuthMethod, "enhanced authentication is not supported: give a password or a token as the password")
	case propertyPacketSizeMax, propertyReceiveMax:
		if p.number == 0 {
			f.fail(protocolError, "property 0x%02x is 0, expected 1 or more", p.id)
		}
		if p.id == propertyPacketSizeMax {
			c.packetSizeMax = int(min(p.number, 1<<30))
		}
	}
}

func decodeWill(f *fields, version byte) *message {
	var m message
	if version == version5 {
		f.properties(ofWill, func(p property) { m.set(f, p) })
	}
	m.topic = f.text()
	m.payload = f.binary()
	m.checkTopic(f)
	return &m
}

// The flags of a PUBLISH.
const (
	flagRetain    = 0x01
	flagQoS       = 0x06
	flagDuplicate = 0x08
)

// decodePublish takes the retain flag of version 3.1.1, whose clients cannot be told that nothing is retained.
func decodePublish(first byte, body []byte, version byte) (m message, _ *failure) {
	f := fields{left: body}
	qos := first & flagQoS >> 1
	switch {
	case qos == 3 || qos == 0 && first&flagDuplicate != 0:
		f.fail(malformedPacket, "the flags 0x%x of PUBLISH do not go together", first&0x0f)
	case qos == 2:
		f.fail(qosNotSupported, "the message has QoS 2, expected 0 or 1")
	case first&flagRetain != 0 && version == version5:
		f.fail(retainNotSupported, "the message is to be retained, and this server retains no messages")
	}
	m.topic = f.text()
	if qos > 0 {
		m.id = f.packetID()
	}
	if version == version5 {
		f.properties(ofPublish, func(p property) { m.set(&f, p) })
	}
	m.payload = f.take(len(f.left))
	m.checkTopic(&f)
	return m, f.err
}

func (f *fields) packetID() uint16 {
	id := f.number(2)
	if id == 0 {
		f.fail(protocolError, "the packet id is 0, expected 1 or more")
	}
	return uint16(id)
}

func (m *message) set(f *fields, p property) {
	switch p.id {
	case propertyUser:
		m.headers = append(m.headers, gateway.Header{Key: string(p.key), Value: p.value})
	case propertyContentType, propertyResponseTopic, propertyCorrelationData:
		m.headers = append(m.headers, gateway.Header{Key: propertyHeaders[p.id], Value: p.value})
	case propertyTopicAlias:
		if m.alias = uint16(p.number); m.alias == 0 || m.alias > topicAliasesMax {
			f.fail(invalidTopicAlias, "got topic alias %d, expected 1 to %d", m.alias, topicAliasesMax)
		}
	}
}

func (m *message) checkTopic(f *fields) {
	switch {
	case len(m.topic) == 0 && m.alias == 0:
		f.fail(protocolError, "the message has no topic name")
	case len(m.topic) > topicBytesMax:
		f.fail(invalidTopicName, "the topic name has %d bytes, expected at most %d", len(m.topic), topicBytesMax)
	case bytes.ContainsAny(m.topic, "+#"):
		f.fail(invalidTopicName, "the topic name of a message has a wildcard")
	}
}

// decodeFilters counts the filters of a SUBSCRIBE or an UNSUBSCRIBE, for an answer with a code for each.
func decodeFilters(first byte, body []byte, version byte) (id uint16, count int, _ *failure) {
	f := fields{left: body}
	id = f.packetID()
	if version == version5 {
		f.take(f.varint())
	}
	for ; len(f.left) > 0; count++ {
		if f.text(); first == packetSubscribe {
			f.take(1)
		}
	}
	if count == 0 {
		f.fail(protocolError, "the packet has no topic filter")
	}
	return id, count, f.err
}
