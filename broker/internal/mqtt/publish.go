package mqtt

import (
	"bytes"
	"context"
	"slices"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/gateway"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/text"
)

// What a message is charged in its account: its bytes in the packet and in a batch, and what describes it.
const (
	copies        = 2
	deliveryBytes = 512
	headerCost    = 96
)

// The headers that a dead letter gets, named as those of share groups (KIP-1191).
const (
	headerTopic   = "__dlq.errors.topic"
	headerMessage = "__dlq.errors.message"
)

// publish starts the write of a PUBLISH, whose body is in the account.
func (c *session) publish(ctx context.Context, first byte, body []byte) error {
	m, f := decodePublish(first, body, c.version)
	if f == nil {
		f = c.resolveAlias(&m)
	}
	if f != nil {
		return f
	}
	more := (copies-1)*(len(body)+len(m.topic)) + deliveryBytes + headerCost*len(m.headers)
	c.memory.Force(more) // Connections that each held a body and waited for more could wait for each other.
	d := &delivery{message: m, held: len(body) + more}
	if f := c.start(ctx, d, c.writer); f != nil && c.endsConnection(d, f) {
		return f
	}
	return nil
}

func (c *session) resolveAlias(m *message) *failure {
	switch {
	case m.alias == 0:
	case len(m.topic) > 0:
		c.memory.Give(len(c.aliases[m.alias]))
		c.memory.Force(len(m.topic))
		c.aliases[m.alias] = bytes.Clone(m.topic)
	case c.aliases[m.alias] == nil:
		return failf(protocolError, "topic alias %d has not been given a topic name", m.alias)
	default:
		m.topic = c.aliases[m.alias]
	}
	return nil
}

// publishWill has a writer of its own, since the connection may be ending for a failure of the other. No session
// outlives its connection, so a will is never delayed.
func (c *session) publishWill(ctx context.Context) {
	d := &delivery{message: *c.will, isWill: true}
	if f := c.start(ctx, d, c.cfg.Gateway.NewWriter(c.caller, c.clientID)); f != nil {
		c.cfg.Gateway.LogRefusal("mqtt will not written", "peer", c.nc.RemoteAddr().String(), "reason", f.message)
	}
}

// start puts a message in flight. It also returns a failure that is known at once.
func (c *session) start(ctx context.Context, d *delivery, w *gateway.Writer) *failure {
	var topic *metadata.Topic
	var f *failure
	if d.target, f = c.route(d.topic); f == nil {
		topic, f = c.find(ctx, d.target, c.mayCreate, nil)
	}
	if f != nil {
		d.isDone, d.failure = true, f
		c.flight.add(d)
		return f
	}
	c.flight.add(d)
	w.Write(topic, gateway.Record{Key: d.topic, Value: d.payload, Headers: d.headers}, func(r gateway.Result) {
		d.partition, d.offset, d.failure = r.Partition, r.Offset, failureOf(r.Err)
		c.flight.complete(d)
	})
	return nil
}

// route finds the topic for an MQTT topic name, if the client may write to it.
func (c *session) route(name []byte) (string, *failure) {
	topic := c.cfg.Rules.topicOf(name)
	if topic == "" {
		return "", failf(invalidTopicName, "no rule of --mqtt-rules matches %s", text.Show(string(name)))
	}
	return topic, failureOf(c.cfg.Gateway.Authorize(c.caller, access.Write,
		access.Resource{Type: access.Topic, Name: topic}))
}

// mayCreate decides as the Kafka port does for a client that asks for a topic.
func (c *session) mayCreate(topic string) bool {
	g := c.cfg.Gateway
	return c.cfg.CreatesTopics() &&
		(g.Allows(c.caller, access.Create, access.Resource{Type: access.Topic, Name: topic}) ||
			g.Allows(c.caller, access.Create, access.ClusterResource))
}

// find looks a topic up. One that is missing and may be created gets the config.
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
	code := serverUnavailable
	if r := refusal.As(err); r != nil {
		switch r.Kind {
		case refusal.Invalid:
			code = invalidPayloadFormat
		case refusal.Denied, refusal.Unauthenticated:
			code = notAuthorized
		case refusal.NotFound, refusal.Precondition:
			code = implementationError
		}
	}
	return &failure{code, err.Error()}
}

// canBeTold reports that the PUBACK of a message has room for a refusal.
func (c *session) canBeTold(d *delivery) bool { return c.version == version5 && d.id != 0 }

// endsConnection reports a failure after which the client has to connect again. It then sends again what was not
// acknowledged, which it would not after a PUBACK that refuses.
func (c *session) endsConnection(d *delivery, f *failure) bool {
	return !c.canBeTold(d) || f.reason == serverUnavailable || f.reason == notAuthorized &&
		c.cfg.Gateway.Check(c.caller) != nil
}

// bury writes the messages that their topic refused and whose client cannot be told to the dead letter topic. Those
// count as written then. The client needs no right to that topic: it had the right to the other.
func (c *session) bury(ctx context.Context, done []*delivery) {
	if c.cfg.DeadLetterTopic == "" {
		return
	}
	var dead []*delivery
	for _, d := range done {
		if d.failure != nil && d.failure.reason == invalidPayloadFormat && !c.canBeTold(d) {
			dead = append(dead, d)
		}
	}
	if len(dead) == 0 {
		return
	}
	letters := make([]gateway.Record, len(dead))
	for i, d := range dead {
		letters[i] = gateway.Record{Key: d.topic, Value: d.payload, Headers: append(slices.Clip(d.headers),
			gateway.Header{Key: headerTopic, Value: []byte(d.target)},
			gateway.Header{Key: headerMessage, Value: []byte(d.failure.message)},
		)}
	}
	topic, missing := c.find(ctx, c.cfg.DeadLetterTopic, func(string) bool { return true },
		metadata.DeadLetterConfig(c.cfg.PacketBytesMax))
	var results []gateway.Result
	if missing == nil {
		results = c.cfg.Gateway.NewOwnWriter().WriteAll(topic, letters)
	}
	for i, d := range dead {
		f := missing
		if f == nil {
			f = failureOf(results[i].Err)
		}
		if f == nil {
			d.failure, d.isDead = nil, true
		} else {
			d.failure = failf(d.failure.reason, "%s; and no dead letter was written: %s", d.failure.message, f.message)
		}
	}
}
