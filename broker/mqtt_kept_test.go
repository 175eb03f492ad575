package broker

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
)

// keptMessages reads topics with one partition to their ends, and returns each message as "name=payload". It joins the
// parts of dead letters as the manual says, and leaves out the messages that lack a part.
func (c *testCluster) keptMessages(topics ...string) map[string]bool {
	c.t.Helper()
	kept, joined := map[string]bool{}, map[string][]byte{}
	for _, topic := range topics {
		end := c.listed(kadm.NewClient(c.eagerClient()).ListEndOffsets, topic)
		reader := c.eagerClient(kgo.ConsumeTopics(topic))
		parts := map[string]map[int][]byte{}
		for next, ctx := int64(0), c.context(); next < end; {
			c.mustNot(ctx.Err())
			for _, r := range reader.PollFetches(ctx).Records() {
				next = r.Offset + 1
				headers := map[string]string{}
				for _, h := range r.Headers {
					headers[h.Key] = string(h.Value)
				}
				id := headers["__dlq.errors.part.id"]
				if id == "" {
					kept[string(r.Key)+"="+string(r.Value)] = true
					continue
				}
				offset, err := strconv.Atoi(headers["__dlq.errors.part.offset"])
				c.mustNot(err)
				if parts[id] == nil {
					parts[id] = map[int][]byte{}
				}
				parts[id][offset] = r.Value
				for len(parts[id][len(joined[id])]) > 0 {
					joined[id] = append(joined[id], parts[id][len(joined[id])]...)
				}
				if strconv.Itoa(len(joined[id])) == headers["__dlq.errors.part.total"] {
					kept[string(r.Key)+"="+string(joined[id])] = true
				}
			}
		}
	}
	return kept
}

// drawnMessage is a message that may have any of the reasons for a refusal.
type drawnMessage struct {
	level, qos, flags byte
	name, payload     string
}

func drawMessage(random *rand.Rand, nameBytesMax int) drawnMessage {
	m := drawnMessage{level: []byte{4, 4, 5}[random.IntN(3)], qos: byte(random.IntN(3))}
	if random.IntN(6) == 0 {
		m.flags = 1 // It is to be retained.
	}
	m.name = []string{"good/", "good/", "small/", "missing/", "no rule/"}[random.IntN(5)]
	m.name += fmt.Sprintf("%0*d", []int{1, 1, 1, 1100, nameBytesMax - 10}[random.IntN(5)], random.Uint32())
	if random.IntN(10) == 0 {
		m.name = "$SYS/broker/connection/" + fmt.Sprint(random.Uint32()) + "/state"
	}
	m.payload = drawPayload(random, []int{0, 10, 2500, 8 << 10, 40_000}[random.IntN(5)]+random.IntN(2)*random.IntN(200))
	return m
}

func drawPayload(random *rand.Rand, size int) string {
	var b []byte
	for len(b) < size {
		b = binary.BigEndian.AppendUint64(b, random.Uint64())
	}
	return string(b[:size])
}

// sendTo reports whether the broker has taken the message: by its acknowledgement, or at QoS 0 in version 3.1.1 by that
// of a later message. isAnswered is false if the connection has ended without any acknowledgement.
func (m drawnMessage) sendTo(t *testing.T, b *Broker) (isTaken, isAnswered bool) {
	d := dialMQTT(t, b, nil)
	defer func() { d.must(d.conn.Close()) }()
	none := mqttProperties(m.level, "")
	d.send(mqttPacket(0x10, mqttText("MQTT")+string([]byte{m.level, 2, 0, 0})+none+mqttText("")))
	if first, body := d.nextRaw(); first != 0x20 || body[1] != 0 {
		t.Fatalf("got %x %x, want a CONNACK that accepts", first, body)
	}
	var out bytes.Buffer
	_, err := out.ReadFrom(io.MultiReader(
		mqttPacket(0x30|m.qos<<1|m.flags, mqttText(m.name)+"\x00\x01"[:2*min(m.qos, 1)]+none+m.payload),
		mqttPacket(0x32, mqttText("good/next")+"\x00\x02"+none)))
	d.must(err)
	_, _ = out.WriteTo(d.conn) // The broker may end the connection meanwhile, which the read shows.
	first, body := d.nextRaw()
	isAnswered = first == 0x40 || first == 0x50
	return isAnswered && (len(body) == 2 || body[2] < 0x80), isAnswered
}

// Whatever is acknowledged can be read back whole, from its topic or as a dead letter. Where the dead letter topic
// takes letters, every message with a packet id is answered too, so none of them blocks its device.
func TestMQTTAcknowledgesOnlyWhatItKeeps(t *testing.T) {
	t.Parallel()
	for name, letters := range map[string]struct {
		flag         string
		config       map[string]string // nil: the broker creates the topic
		nameBytesMax int
		answersAll   bool
	}{
		"the broker's topic": {"letters", nil, 65535, true},
		"a small topic":      {"letters", map[string]string{"max.message.bytes": "4000"}, 2000, true},
		"a tiny topic":       {"letters", map[string]string{"max.message.bytes": "700"}, 65535, false},
		"no topic":           {"none", map[string]string{}, 65535, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := (&testCluster{t: t}).form(1, map[string]string{
				"mqtt-addr": "0", "mqtt-rules": "good/#=good,small/#=small,missing/#=missing",
				"mqtt-packet-bytes-max": "8KiB", "mqtt-dead-letter-topic": letters.flag, "auto-create-topics": "false",
			})
			for topic, config := range map[string]map[string]string{
				"good": {}, "small": {"max.message.bytes": "2500"}, "letters": letters.config,
			} {
				if config != nil {
					request := &adminv1.CreateTopicRequest{Name: "/default/" + topic, Partitions: 1, Config: config}
					c.mustNot(ignoreResult(c.admin.Topics.CreateTopic(c.context(), request)))
				}
			}
			random := rand.New(rand.NewPCG(1, uint64(len(name))))
			var messages, taken []drawnMessage
			for range 80 {
				messages = append(messages, drawMessage(random, letters.nameBytesMax))
			}
			if letters.config == nil { // The first fits one letter, and the second needs several.
				messages = append(messages, drawnMessage{4, 1, 0, "good/photo", drawPayload(random, 1_200_000)},
					drawnMessage{4, 2, 0, "good/film", drawPayload(random, 17<<20)})
			}
			for _, m := range messages {
				isTaken, isAnswered := m.sendTo(t, c.nodes[0].broker)
				if isTaken {
					taken = append(taken, m)
				}
				if letters.answersAll && !isAnswered && (m.level == 4 || m.qos > 0) {
					t.Errorf("no answer to %.30q with %d bytes, level %d, QoS %d", m.name, len(m.payload), m.level, m.qos)
				}
			}
			kept := c.keptMessages("good", "small", "letters")
			for _, m := range taken {
				if !kept[m.name+"="+m.payload] {
					t.Errorf("lost %.30q with %d bytes, level %d, QoS %d", m.name, len(m.payload), m.level, m.qos)
				}
			}
			if len(taken) == 0 {
				t.Error("no message was taken")
			}
		})
	}
}

// A CONNACK accepts the will too.
func TestMQTTKeepsAWillThatIsTooLargeForADeadLetter(t *testing.T) {
	t.Parallel()
	c := mqttCluster(t, 1, "good/#=good")
	config := map[string]string{"max.message.bytes": "2000"}
	request := &adminv1.CreateTopicRequest{Name: "/default/mqtt-dead-letters", Partitions: 1, Config: config}
	c.mustNot(ignoreResult(c.admin.Topics.CreateTopic(c.context(), request)))
	will := drawPayload(rand.New(rand.NewPCG(1, 2)), 10_000)
	d := dialMQTT(t, c.nodes[0].broker, nil)
	d.send(mqttPacket(0x10, mqttText("MQTT")+"\x04\x06\x00\x00"+mqttText("")+mqttText("other")+mqttText(will)))
	d.expectBytes("\x20\x02\x00\x00")
	d.send(mqttPacket(0xf0, "")) // The broker writes the will before it closes the connection.
	d.expectEnd()
	if !c.keptMessages("mqtt-dead-letters")["other="+will] {
		t.Error("the will is lost")
	}
}
