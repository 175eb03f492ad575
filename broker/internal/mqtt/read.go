package mqtt

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"time"

	"github.com/ister-mq/ister/broker/internal/budget"
)

// headWait is how long a version 5 client has to send the packet id of a message that exceeds the announced size limit.
const headWait = time.Second

// patientReader bounds the silence before each read, and not the time for a packet: a slow link may need a long time
// for one packet.
type patientReader struct {
	nc       net.Conn
	patience time.Duration // 0: no bound
	stopped  func() error  // of the connection's context; nil: the caller sets deadlines itself
}

// Read checks for a stop after it has set the deadline, so that the new deadline cannot undo a stop.
func (r *patientReader) Read(b []byte) (int, error) {
	if r.stopped != nil {
		var deadline time.Time
		if r.patience > 0 {
			deadline = time.Now().Add(r.patience)
		}
		if err := cmp.Or(r.nc.SetReadDeadline(deadline), r.stopped()); err != nil {
			return 0, err
		}
	}
	return r.nc.Read(b)
}

// readPacket reads and handles one packet.
func (c *session) readPacket(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	c.source.patience = c.keepAlive * 3 / 2
	first, size, isShortest, err := readHeader(c.in)
	if err != nil {
		return err
	}
	if !isShortest && c.version == version5 {
		return errLongLength
	}
	c.source.patience = max(c.source.patience, stallTimeout)
	if size > c.cfg.PacketBytesMax-headerBytes(size) {
		return c.refusePacket(ctx, first, size)
	}
	body, err := c.readBody(ctx, size)
	if err != nil {
		return err
	}
	return c.handle(ctx, first, body)
}

func headerBytes(size int) int {
	n := 2
	for ; size >= 0x80; size >>= 7 {
		n++
	}
	return n
}

// readBody reads a packet's body, which stays charged to the account.
func (c *session) readBody(ctx context.Context, size int) ([]byte, error) {
	intake := c.cfg.Gateway.NewIntake(c.memory)
	defer intake.End()
	body, err := intake.Read(ctx, c.in, size)
	if err == nil && len(body) < size {
		err = io.ErrUnexpectedEOF
	}
	if errors.Is(err, budget.ErrShort) {
		err = passingf(serverBusy, "the broker has no memory for the message (--client-memory-bytes)")
	}
	return body, err
}

// refusePacket refuses a packet above the limit. The client would resend a PUBLISH for ever unless it gets an answer.
// In version 5 the answer is a refusal, so the payload is discarded. In version 3.1.1 it can only be a success, so the
// payload has to be kept.
func (c *session) refusePacket(ctx context.Context, first byte, size int) error {
	tooLarge := failf(packetTooLarge, "a packet has %d bytes, expected at most %d (--mqtt-packet-bytes-max)",
		size+headerBytes(size), c.cfg.PacketBytesMax)
	m := message{qos: first & flagQoS >> 1, isDuplicate: first&flagDuplicate != 0, refusal: tooLarge}
	if first&0xf0 != packetPublish || m.qos == 3 || c.version == version5 && m.qos == 0 ||
		c.version == version311 && !c.canBury() {
		return tooLarge
	}
	patience := c.source.patience
	if c.version == version5 {
		c.source.patience = headWait
	}
	read, isWhole := c.readHead(ctx, &m)
	if c.source.patience = patience; !isWhole || read > size {
		return tooLarge
	}
	if c.version == version311 {
		return c.keepPayload(ctx, m, size-read)
	}
	if _, err := c.in.Discard(size - read); err != nil {
		return err
	}
	c.writer.Count(size)
	return c.start(ctx, m, len(m.topic))
}

// readHead reads the topic name, which stays charged to the account, and the packet id.
func (c *session) readHead(ctx context.Context, m *message) (read int, isWhole bool) {
	var length uint16
	err := binary.Read(c.in, binary.BigEndian, &length)
	if err == nil {
		m.topic, err = c.readBody(ctx, int(length))
	}
	if err != nil || m.qos == 0 {
		return 2 + int(length), err == nil
	}
	err = binary.Read(c.in, binary.BigEndian, &m.id)
	return 4 + int(length), err == nil && m.id != 0
}

// keepPayload reads the payload of a refused message, and starts its dead letter. A payload that the connection may not
// hold at once goes in parts. Only the last part has the packet id. Answers are in order, and none follows a part that
// was not written, so the client gets its acknowledgement only after all parts are committed.
func (c *session) keepPayload(ctx context.Context, m message, size int) error {
	most := c.cfg.letterBytesMax()
	if size > most {
		m.part = newPart(size)
	}
	for ; size > most; size -= most {
		early := message{topic: m.topic, refusal: m.refusal, part: m.part}
		if err := c.startPayload(ctx, early, most, 0); err != nil {
			return err
		}
		if err := c.flight.enter(ctx); err != nil {
			return err
		}
		m.part.offset += most
	}
	return c.startPayload(ctx, m, size, len(m.topic))
}

// startPayload reads size bytes as the payload of m, and puts m in flight. The account is already charged for held
// other bytes of m.
func (c *session) startPayload(ctx context.Context, m message, size, held int) (err error) {
	if m.payload, err = c.readBody(ctx, size); err != nil {
		return err
	}
	if size == 0 {
		m.payload = []byte{} // A nil value would be a tombstone.
	}
	return c.start(ctx, m, held+size)
}
