package node

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/mqtt"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/internal/userinput"
)

// callTakeOver asks a node to end the MQTT connections of some clients.
const callTakeOver = "mqtt-take-over"

// The bounds of --mqtt-packet-bytes-max. The upper one is the protocol's.
const (
	mqttPacketBytesLeast = 1 << 10
	mqttPacketBytesMost  = 256 << 20
)

func init() { onPort(portMQTT, (*Node).serveMQTT) }

func mqttRules(c *Config, v string) error {
	c.MQTTRules = v
	_, err := mqtt.ParseRules(v)
	return err
}

func mqttDeadLetterTopic(c *Config, v string) (err error) {
	if c.MQTTDeadLetterTopic = ""; v != "" && v != "none" {
		c.MQTTDeadLetterTopic, err = mqtt.ParseTopic(v)
	}
	return err
}

func mqttPacketBytesMax(c *Config, v string) error {
	n, err := userinput.Size(v)
	if err == nil && (n < mqttPacketBytesLeast || n > mqttPacketBytesMost) {
		err = errors.New("expected 1KiB to 256MiB")
	}
	c.MQTTPacketBytesMax = int(n)
	return err
}

// checkMQTT refuses a port that would take no message.
func (c *Config) checkMQTT() error {
	rules, err := mqtt.ParseRules(c.MQTTRules)
	switch {
	case err != nil:
		return usage("--mqtt-rules: %v", err)
	case c.MQTTAddr != "" && len(rules) == 0:
		return usage("--mqtt-addr needs --mqtt-rules, which say where messages go, such as 'sensors/#=readings'")
	}
	return nil
}

func (n *Node) serveMQTT(l net.Listener) (stop func()) {
	rules, _ := mqtt.ParseRules(n.cfg.MQTTRules) // checkMQTT has refused wrong ones.
	count := n.metrics.MQTTMessages.WithLabelValues
	server := mqtt.Serve(l, mqtt.Config{
		Gateway: n.gateway, Logger: n.logger, Rules: rules, DeadLetterTopic: n.cfg.MQTTDeadLetterTopic,
		PacketBytesMax: n.cfg.MQTTPacketBytesMax, TakeOver: n.takeOverMQTT,
		CreatesTopics: func() bool {
			return n.Image().BrokerBool(n.gateway.Self(), metadata.BrokerAutoCreate, n.cfg.AutoCreateTopics)
		},
		Counters: mqtt.Counters{
			Written: count("written"), DeadLetters: count("dead_letter"),
			Refused: count("refused"), Failed: count("failed"),
		},
	})
	n.endpoint.Handle(callTakeOver, peer.MembersOnly,
		peer.Decoded(func(ctx context.Context, _ peer.Identity, clients []mqtt.ClientKey) (any, error) {
			server.Evict(ctx, clients)
			return struct{}{}, nil
		}))
	n.gateways.drains = append(n.gateways.drains, server.Drain)
	return server.Wait
}

// takeOverMQTT calls every other live node. One that has no MQTT port does not know the call, and one that does not
// answer ends the old connection by its keep-alive.
func (n *Node) takeOverMQTT(ctx context.Context, clients []mqtt.ClientKey) {
	self, _ := n.Self()
	var calls sync.WaitGroup
	for id, other := range n.Image().Nodes {
		if id != self && !other.Fenced {
			to := peer.Target{Address: other.Endpoints.Raft, Node: id, Incarnation: other.Incarnation}
			calls.Go(func() { _ = n.endpoint.Call(ctx, to, callTakeOver, clients, nil) })
		}
	}
	calls.Wait()
}
