package mqtt

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strconv"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/gateway"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// A client that cannot be told of a refusal sends the message again on every connection, and none of its later messages
// would ever arrive. So a message that can never be written becomes a dead letter, and is acknowledged once the dead
// letter is committed. The client then forgets the message, so the letter must have all of it, in parts if need be.

// The headers that a dead letter gets, named as for share groups (KIP-1191).
const (
	headerTopic   = "__dlq.errors.topic"
	headerMessage = "__dlq.errors.message"
	headerOmitted = "__dlq.errors.omitted"
)

// The headers of a dead letter that has a part of a payload.
const (
	headerPartID     = "__dlq.errors.part.id"
	headerPartOffset = "__dlq.errors.part.offset"
	headerPartTotal  = "__dlq.errors.part.total"
)

// omittedHeaders marks a letter that lacks the user properties above the limit. Only a message that gets no
// acknowledgement can become such a letter.
const omittedHeaders = "headers: too large"

const (
	// wholeLetterBytes is the payload that stays in one dead letter, however low the limit for packets is.
	wholeLetterBytes = 16 << 20
	// partBytesMin bounds the number of parts. A topic that does not take a part of this size takes no letter.
	partBytesMin = 256
)

// part says where some bytes lie in the payload of a message.
type part struct {
	id            string // the same for all parts of one attempt to send the message
	offset, total int
}

func newPart(total int) part { return part{id: rand.Text(), total: total} }

func (m *message) isPart() bool { return m.part.id != "" }

// isEarlyPart reports whether more of the payload follows.
func (m *message) isEarlyPart() bool { return m.part.offset+len(m.payload) < m.part.total }

// letterBytesMax is the largest payload that a connection holds for one dead letter.
func (c *Config) letterBytesMax() int {
	return min(max(c.PacketBytesMax, wholeLetterBytes), c.heldBytesMax())
}

// mayWrite reports that the client may write to the topic of some rule.
func (c *session) mayWrite() bool {
	return slices.ContainsFunc(c.cfg.Rules, func(r rule) bool {
		return c.cfg.Gateway.Allows(c.caller, access.Write, access.Resource{Type: access.Topic, Name: r.topic})
	})
}

// canBury reports whether the client's messages may become dead letters. The client needs no ACL for the dead letter
// topic. It must be allowed to write to some rule's topic, since it could cause dead letters through that topic anyway.
func (c *session) canBury() bool { return c.cfg.DeadLetterTopic != "" && c.mayWrite() }

// bury writes dead letters for the refused messages whose client cannot be told of the refusal. Those messages then
// count as written.
func (c *session) bury(ctx context.Context, done []*delivery) {
	var dead []*delivery
	for _, d := range done {
		if d.failure != nil && !d.failure.mayPass && !c.canBeTold(d) {
			dead = append(dead, d)
		}
	}
	if len(dead) == 0 || !c.canBury() {
		return
	}
	topic, missing := c.find(ctx, c.cfg.DeadLetterTopic, func(string) bool { return true },
		metadata.DeadLetterConfig(max(c.cfg.PacketBytesMax, wholeLetterBytes)))
	var results []gateway.Result
	if missing == nil {
		results = c.writeLetters(topic, dead)
	}
	for i, d := range dead {
		f := missing
		if f == nil {
			f = failureOf(results[i].Err)
		}
		if f == nil {
			c.cfg.Gateway.LogRefusal("mqtt message kept as a dead letter", c.logAttributes(d.failure)...)
			d.failure, d.isDead = nil, true
		} else {
			d.failure = failf(d.failure.reason, "%s; and no dead letter was written: %s", d.failure.message, f.message)
			d.failure.mayPass = f.mayPass
		}
	}
}

// writeLetters writes the dead letters. A letter that is too large for the topic is written again in parts.
func (c *session) writeLetters(topic *metadata.Topic, dead []*delivery) []gateway.Result {
	letters := make([]gateway.Record, len(dead))
	for i, d := range dead {
		letters[i] = d.letter(d.payload, d.part)
	}
	w := c.cfg.Gateway.NewOwnWriter()
	results := w.WriteAll(topic, letters)
	for i, d := range dead {
		if errors.Is(results[i].Err, gateway.ErrTooLarge) && len(d.payload) > partBytesMin {
			results[i] = d.writeParts(w, topic)
		}
	}
	return results
}

// writeParts halves the size of the parts until the topic takes them. It returns the first failure, or the result of
// the last part.
func (d *delivery) writeParts(w *gateway.Writer, topic *metadata.Topic) (result gateway.Result) {
	at := d.part
	if !d.isPart() {
		at = newPart(len(d.payload))
	}
	for left, size := d.payload, len(d.payload)-len(d.payload)/2; len(left) > 0; {
		size = min(size, len(left))
		result = w.WriteAll(topic, []gateway.Record{d.letter(left[:size], at)})[0]
		switch {
		case result.Err == nil:
			left = left[size:]
			at.offset += size
		case errors.Is(result.Err, gateway.ErrTooLarge) && size > partBytesMin:
			size -= size / 2
		default:
			return result
		}
	}
	return result
}

func (d *delivery) letter(payload []byte, at part) gateway.Record {
	added := [][2]string{{headerTopic, d.target}, {headerMessage, d.failure.message}, {headerOmitted, d.omitted}}
	if at.id != "" {
		added = append(added, [][2]string{
			{headerPartID, at.id}, {headerPartOffset, strconv.Itoa(at.offset)}, {headerPartTotal, strconv.Itoa(at.total)},
		}...)
	}
	headers := slices.Clip(d.headers)
	for _, h := range added {
		if h[1] != "" {
			headers = append(headers, gateway.Header{Key: h[0], Value: []byte(h[1])})
		}
	}
	return gateway.Record{Key: d.topic, Value: payload, Headers: headers}
}
