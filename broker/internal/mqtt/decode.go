package mqtt

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/gateway"
)

// The limits of packets, in addition to Config.PacketBytesMax.
const (
	// connectBytesMax bounds a CONNECT, not counting the room for an OIDC token. It fits into the reserve of a memory
	// account.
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

	qos         byte
	isDuplicate bool          // the client may have sent it before
	delay       time.Duration // of a will
	refusal     *failure      // why this server does not take it, as far as the packet tells
	omitted     string        // what was not kept of it, as a dead letter says that
	part        part          // zero: the payload is whole
}

// connect is a CONNECT.
type connect struct {
	version        byte // 0 if the packet broke off before it
	clientID       string
	user, password string
	keepAlive      time.Duration // 0: none
	will           *message
	isClean        bool          // an earlier session ends
	sessionExpiry  time.Duration // for which the session is asked to outlive the connection

	// Of version 5:
	hasAuthData   bool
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

// decodeConnect returns the fields that it has read even with a failure, since the protocol version decides how the
// failure is reported.
func decodeConnect(body []byte) (c connect, _ *failure) {
	f := fields{left: body}
	name, level := string(f.text()), byte(f.number(1))
	if f.err != nil || name != "MQTT" && name != "MQIsdp" {
		return c, failf(malformedPacket, "the client does not speak MQTT")
	}
	if level == version311|bridgeBit {
		level = version311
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
	if c.isClean = flags&flagClean != 0; level == version5 {
		f.properties(ofConnect, func(p property) { c.set(&f, p) })
	} else if !c.isClean {
		c.sessionExpiry = sessionExpiryMax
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
	case f.refusal != nil:
		return c, f.refusal
	case c.hasAuthData:
		f.fail(protocolError, "CONNECT has authentication data, and no authentication method")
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
		c.sessionExpiry = time.Duration(p.number) * time.Second
	case propertyAuthData:
		c.hasAuthData = true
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

// decodePublish fails for a packet that is malformed. A well-formed message that this server does not accept has its
// refusal field set instead. QoS 2 and the retain flag are accepted in version 3.1.1, whose clients cannot be told that
// a server lacks them.
func decodePublish(first byte, body []byte, version byte) (m message, _ *failure) {
	f := fields{left: body}
	m.qos, m.isDuplicate = first&flagQoS>>1, first&flagDuplicate != 0
	switch {
	case m.qos == 3 || m.qos == 0 && m.isDuplicate:
		f.fail(malformedPacket, "the flags 0x%x of PUBLISH do not go together", first&0x0f)
	case m.qos == 2 && version == version5:
		f.refuse(qosNotSupported, "the message has QoS 2, expected 0 or 1")
	case first&flagRetain != 0 && version == version5:
		f.refuse(retainNotSupported, "the message is to be retained, and this server retains no messages")
	}
	m.topic = f.text()
	if m.qos > 0 {
		m.id = f.packetID()
	}
	if version == version5 {
		f.properties(ofPublish, func(p property) { m.set(&f, p) })
	}
	m.payload = f.take(len(f.left))
	if f.refusal != nil && f.refusal.reason == implementationError { // It has too many user properties.
		m.omitted = omittedHeaders
	}
	m.checkTopic(&f)
	m.refusal = f.refusal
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
		if p.id == propertyResponseTopic && (len(p.value) == 0 || bytes.ContainsAny(p.value, "+#")) {
			f.fail(protocolError, "the response topic is empty or has a wildcard")
		}
		m.headers = append(m.headers, gateway.Header{Key: propertyHeaders[p.id], Value: p.value})
	case propertyWillDelay:
		m.delay = time.Duration(p.number) * time.Second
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
	case bytes.ContainsAny(m.topic, "+#"):
		f.fail(invalidTopicName, "the topic name of a message has a wildcard")
	case len(m.topic) > topicBytesMax:
		f.refuse(invalidTopicName, "the topic name has %d bytes, expected at most %d", len(m.topic), topicBytesMax)
	}
}

// The options of a subscription in version 5. Version 3.1.1 has only the QoS.
const (
	optionQoS      = 0x03
	optionNoLocal  = 0x04
	optionRetained = 0x30
	optionReserved = 0xc0
)

// decodeFilters counts the filters of a SUBSCRIBE or an UNSUBSCRIBE, for an answer with a code for each.
func decodeFilters(first byte, body []byte, version byte) (id uint16, count int, _ *failure) {
	f := fields{left: body}
	id = f.packetID()
	reserved, allowed := uint32(0xff&^optionQoS), uint64(ofUnsubscribe)
	if first == packetSubscribe {
		allowed = ofSubscribe
	}
	if version == version5 {
		reserved = optionReserved
		f.properties(allowed, func(property) {})
	}
	for ; len(f.left) > 0; count++ {
		filter := string(f.text())
		rest, isShared := strings.CutPrefix(filter, "$share/")
		name, shared, _ := strings.Cut(rest, "/")
		isShared = isShared && version == version5
		if !isFilter(filter) || isShared && (name == "" || shared == "" || strings.ContainsAny(name, "+#")) {
			f.fail(malformedPacket, "%.80q is no topic filter", filter)
		}
		if first != packetSubscribe {
			continue
		}
		if o := f.number(1); o&reserved != 0 || o&optionQoS == optionQoS || o&optionRetained == optionRetained ||
			isShared && o&optionNoLocal != 0 {
			f.fail(malformedPacket, "the options 0x%02x of a subscription do not go together", o)
		}
	}
	if count == 0 {
		f.fail(protocolError, "the packet has no topic filter")
	}
	return id, count, f.err
}

// decodePubrel reads the packet id. A version 5 client has no QoS 2 message to release on this server, but may send a
// PUBREL anyway.
func decodePubrel(body []byte, version byte) (uint16, *failure) {
	f := fields{left: body}
	id := f.packetID()
	if version == version5 {
		f.ending(ofPubrel, func(property) {}, success, packetIDNotFound)
	}
	return id, f.end()
}

// disconnectReasons are those that a DISCONNECT may have (MQTT 5, section 3.14.2.1).
const disconnectReasons = "\x00\x04\x80\x81\x82\x83\x87\x89\x8b\x8d\x8e\x8f\x90\x93\x94\x95\x96\x97\x98\x99\x9a\x9b" +
	"\x9c\x9d\x9e\x9f\xa0\xa1\xa2"

// decodeDisconnect returns a new expiry of the session, or nil.
func (c *connect) decodeDisconnect(body []byte) (why reason, expiry *time.Duration, _ *failure) {
	f := fields{left: body}
	if c.version == version5 {
		why = f.ending(ofDisconnect, func(p property) {
			if p.id == propertySessionExpiry {
				expiry = new(time.Duration(p.number) * time.Second)
			}
		}, []reason(disconnectReasons)...)
	}
	if expiry != nil && *expiry > 0 && c.sessionExpiry == 0 {
		f.fail(protocolError, "DISCONNECT asks for a session, and CONNECT did not")
	}
	return why, expiry, f.end()
}

// ending reads a reason code and properties, which a packet of version 5 may leave out.
func (f *fields) ending(allowed uint64, each func(property), reasons ...reason) (why reason) {
	if len(f.left) > 0 {
		if why = reason(f.number(1)); !slices.Contains(reasons, why) {
			f.fail(malformedPacket, "the reason code 0x%02x does not belong in this packet", why)
		}
	}
	if len(f.left) > 0 {
		f.properties(allowed, each)
	}
	return why
}
