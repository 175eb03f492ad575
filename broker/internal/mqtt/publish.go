package mqtt

import (
	"bytes"
	"context"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/gateway"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// A message's account is charged for its bytes twice, in the packet and in a batch, and for the structures that
// describe it.
const (
	copies        = 2
	deliveryBytes = 512
	headerCost    = 96
)

// publish starts the write of a PUBLISH, whose body is already charged to the account.
func (c *session) publish(ctx context.Context, first byte, body []byte) error {
	m, f := decodePublish(first, body, c.version)
	if f == nil {
		f = c.resolveAlias(&m)
	}
	if f != nil {
		return f
	}
	return c.start(ctx, m, len(body))
}

// start puts a message in flight. held is how many bytes of its packet are charged to the account. If a failure is
// known at once and ends the connection, start returns it, so that no later message is written.
func (c *session) start(ctx context.Context, m message, held int) error {
	if m.refusal == nil && c.isIgnored(&m) || c.isRepeated(&m) {
		c.reply(appendAck([]byte{}, ackOf(&m), m.id), held)
		return nil
	}
	more := (copies-1)*(held+len(m.topic)) + deliveryBytes + headerCost*len(m.headers)
	c.memory.Force(more) // Connections that each held a body and waited for more could wait for each other.
	d := &delivery{message: m, held: held + more}
	c.flight.add(d)
	f := c.write(ctx, d, c.writer, func() {
		if d.qos == 2 && d.failure == nil {
			c.unreleased.confirm(d.id)
		}
		c.flight.complete(d)
	})
	switch {
	case f == nil:
		return nil
	case f.mayPass, f.breaksLimit() && c.version == version5, !c.canBeTold(d) && !c.canBury():
		return f
	}
	c.writer.Count(held) // A dead letter has no quota of its own.
	return nil
}

func (c *session) resolveAlias(m *message) *failure {
	switch {
	case m.alias == 0:
	case len(m.topic) > 0:
		c.memory.Give(len(c.aliases[m.alias]))
		c.aliases[m.alias] = bytes.Clone(m.topic[:min(len(m.topic), topicBytesMax+1)]) // A long one stays too long.
		c.memory.Force(len(c.aliases[m.alias]))
	case c.aliases[m.alias] == nil:
		return failf(protocolError, "topic alias %d has not been given a topic name", m.alias)
	default:
		if m.topic = c.aliases[m.alias]; len(m.topic) > topicBytesMax && m.refusal == nil {
			m.refusal = failf(invalidTopicName, "the topic name of alias %d has more than %d bytes", m.alias, topicBytesMax)
		}
	}
	return nil
}

// write calls done when a message has its result. It also returns a failure that is known at once.
func (c *session) write(ctx context.Context, d *delivery, w *gateway.Writer, done func()) *failure {
	var topic *metadata.Topic
	target, f := c.route(d.topic)
	if d.target = target; d.refusal != nil && (f == nil || !f.mayPass) {
		f = d.refusal
	}
	if f == nil {
		topic, f = c.find(ctx, d.target, c.mayCreate, nil)
	}
	if f != nil {
		d.failure = f
		done()
		return f
	}
	w.Write(topic, gateway.Record{Key: d.topic, Value: d.payload, Headers: d.headers}, func(r gateway.Result) {
		d.partition, d.offset, d.failure = r.Partition, r.Offset, failureOf(r.Err)
		done()
	})
	return nil
}

// route finds the topic for an MQTT topic name, if the client may write to it. It does not return a denied topic.
// Otherwise the dead letter would name that topic, and a replay of dead letters would write there on the client's
// behalf.
func (c *session) route(name []byte) (string, *failure) {
	topic := c.cfg.Rules.topicOf(name)
	if topic == "" {
		shown := text.Show(string(name[:min(len(name), topicBytesMax)]))
		return "", failf(invalidTopicName, "no rule of --mqtt-rules matches %s", shown)
	}
	if err := c.cfg.Gateway.Authorize(c.caller, access.Write, access.Resource{Type: access.Topic, Name: topic}); err != nil {
		return "", failureOf(err)
	}
	return topic, nil
}

// isIgnored reports whether a message is a mosquitto bridge's notice that it is up or down, and no rule matches it.
// Every bridge sends these notices, and they are not data.
func (c *session) isIgnored(m *message) bool {
	isState := bytes.HasPrefix(m.topic, []byte("$SYS/broker/connection/")) && bytes.HasSuffix(m.topic, []byte("/state"))
	isUpOrDown := string(m.payload) == "1" || string(m.payload) == "0"
	return isState && isUpOrDown && c.cfg.Rules.topicOf(m.topic) == ""
}

// mayCreate reports whether the client may auto-create a topic, by the same rules as on the Kafka port.
func (c *session) mayCreate(topic string) bool {
	g := c.cfg.Gateway
	return c.cfg.CreatesTopics() &&
		(g.Allows(c.caller, access.Create, access.ClusterResource) ||
			g.Authorize(c.caller, access.Create, access.Resource{Type: access.Topic, Name: topic}) == nil)
}

// find looks a topic up. If the topic is missing and may be created, find creates it with config.
func (c *session) find(
	ctx context.Context, name string, mayCreate func(string) bool, config map[string]string,
) (*metadata.Topic, *failure) {
	g := c.cfg.Gateway
	if topic := g.Image().TopicByKafkaName(name); topic != nil {
		return topic, nil
	}
	if mayCreate(name) {
		if err := g.CreateTopic(ctx, name, config); err != nil {
			return nil, failureOf(err)
		}
	}
	topic, err := g.Topic(ctx, name)
	return topic, failureOf(err)
}

// failureOf is the reason code for an error of the gateway.
func failureOf(err error) *failure {
	if err == nil {
		return nil
	}
	f := passingf(serverUnavailable, "%v", err)
	if r := refusal.As(err); r != nil {
		switch r.Kind {
		case refusal.Invalid:
			f.reason, f.mayPass = invalidPayloadFormat, false
		case refusal.Denied:
			f.reason, f.mayPass = notAuthorized, false
		case refusal.Unauthenticated:
			f.reason = notAuthorized
		case refusal.NotFound, refusal.Precondition:
			f.reason, f.mayPass = implementationError, false
		}
	}
	return f
}

// canBeTold reports whether the PUBACK of a message can carry a refusal.
func (c *session) canBeTold(d *delivery) bool { return c.version == version5 && d.id != 0 }
