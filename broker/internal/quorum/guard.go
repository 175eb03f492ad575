package quorum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"time"
)

// Raft's transport decodes whatever a connection brings, and makes room for a text in
// small steps, copying what it has at each: one long text keeps a core busy and takes
// any memory. So the messages are followed on their way in, and a connection with one
// that no member sends is cut.
const (
	// textSizeMax bounds one text of a message. The longest is an entry.
	textSizeMax = EntrySizeMax + 64<<10
	// valuesMax bounds the values of a message. An entry of the log has 13.
	valuesMax = 32 * maxAppendEntries
	// shortMessage is what a message may take without a turn.
	shortMessage = 256 << 10
	// longMessages is how many longer ones a member receives at a time.
	longMessages = 2
	// messageSizeMax bounds all texts of a message. A network of 1 Gbit/s does not carry
	// more in the time that its sender has.
	messageSizeMax = 256 << 20
	// messageTimeout is how long a long message may take. Its sender gives up earlier.
	messageTimeout = 5 * ioTimeout
)

var errMessage = errors.New("no message of raft")

// installSnapshot is the type of the message that the bytes of a snapshot follow.
const installSnapshot = 2

// messages follows what a raft connection receives. Each message is a byte for its type
// and one value of msgpack, in which texts have a length and maps and lists a number of
// values that follow. A snapshot comes after its message, and goes to the disk.
type messages struct {
	count  int // of the messages that have begun
	begun  bool
	kind   byte
	values int64  // that are still to come in this message
	head   []byte // the begun head of the next value: its type, and a length or number
	skip   int64  // bytes of a text, or of a snapshot, that follow
	short  bool   // the present text is kept in word
	word   []byte // the last short text: the name of the number after it
	after  int64  // size of the snapshot that follows the message
	size   int64  // what the message has taken so far
}

// take follows b, which comes next.
func (m *messages) take(b []byte) error {
	for len(b) > 0 {
		switch {
		case m.skip > 0:
			n := min(m.skip, int64(len(b)))
			if m.short {
				m.word = append(m.word, b[:n]...)
			}
			m.skip, b = m.skip-n, b[n:]
		case !m.begun:
			*m = messages{count: m.count + 1, begun: true, kind: b[0], values: 1, head: m.head[:0], word: m.word[:0]}
			b = b[1:]
			continue
		default:
			m.head, b = append(m.head, b[0]), b[1:]
			if len(m.head) <= numberSize(m.head[0]) {
				continue
			}
			if err := m.value(); err != nil {
				return err
			}
			m.head = m.head[:0]
		}
		if m.skip == 0 && m.values == 0 {
			m.begun, m.skip, m.after, m.short = m.after > 0, m.after, 0, false
		}
	}
	return nil
}

// numberSize is how many bytes of length or number follow the type of a value.
func numberSize(kind byte) int {
	switch {
	case kind >= 0xc4 && kind <= 0xc6: // bytes
		return 1 << (kind - 0xc4)
	case kind >= 0xc7 && kind <= 0xc9: // extensions
		return 1 << (kind - 0xc7)
	case kind == 0xca, kind == 0xcb: // numbers with a point
		return 4 << (kind - 0xca)
	case kind >= 0xcc && kind <= 0xcf: // numbers without a sign
		return 1 << (kind - 0xcc)
	case kind >= 0xd0 && kind <= 0xd3: // numbers with a sign
		return 1 << (kind - 0xd0)
	case kind >= 0xd9 && kind <= 0xdb: // text
		return 1 << (kind - 0xd9)
	case kind >= 0xdc && kind <= 0xdf: // lists and maps
		return 2 << (kind & 1)
	}
	return 0
}

// value looks at a value whose head is whole.
func (m *messages) value() error {
	kind := m.head[0]
	var wide [8]byte
	copy(wide[8-len(m.head)+1:], m.head[1:])
	number := binary.BigEndian.Uint64(wide[:])
	var text, more uint64
	switch {
	case kind >= 0xcc && kind <= 0xd3:
		if m.kind == installSnapshot && string(m.word) == "Size" {
			m.after = max(int64(number), 0)
		}
	case kind >= 0x80 && kind <= 0x8f:
		more = 2 * uint64(kind&0x0f)
	case kind >= 0x90 && kind <= 0x9f:
		more = uint64(kind & 0x0f)
	case kind >= 0xa0 && kind <= 0xbf:
		text = uint64(kind & 0x1f)
	case kind >= 0xc4 && kind <= 0xc6, kind >= 0xd9 && kind <= 0xdb:
		text = number
	case kind >= 0xc7 && kind <= 0xc9:
		text = number + 1 // the type of the extension
	case kind >= 0xd4 && kind <= 0xd8:
		text = 1<<(kind-0xd4) + 1
	case kind == 0xdc, kind == 0xdd:
		more = number
	case kind == 0xde, kind == 0xdf:
		more = 2 * number
	case kind <= 0x7f && m.kind == installSnapshot && string(m.word) == "Size":
		m.after = int64(kind)
	}
	if text > textSizeMax || more > valuesMax {
		return fmt.Errorf("%w: it has a text of %d bytes or %d values, at most %d and %d", errMessage, text, more, textSizeMax, valuesMax)
	}
	m.values += int64(more) - 1
	if m.values > valuesMax {
		return fmt.Errorf("%w: it has more than %d values", errMessage, valuesMax)
	}
	m.size += int64(len(m.head)) + int64(text)
	if m.size > messageSizeMax {
		return fmt.Errorf("%w: it has more than %d bytes", errMessage, messageSizeMax)
	}
	m.skip, m.short, m.word = int64(text), text <= 8, m.word[:0]
	return nil
}

// long reports whether the message under way takes more than every connection may.
func (m *messages) long() bool { return m.begun && m.size > shortMessage }

// guarded is a connection of another member, whose messages are followed.
type guarded struct {
	net.Conn
	messages messages
	turns    chan struct{}        // of all connections; a long message holds one
	turn     int                  // the message that the connection has a turn for; 0: none
	pauseMax func() time.Duration // between the bytes of a snapshot
	failure  error                // of a read inside a snapshot
}

// Read implements net.Conn. Only raft's goroutine of the connection calls it and Close,
// and it reads on when it has answered the message before.
func (g *guarded) Read(b []byte) (int, error) {
	if err := g.settle(); err != nil {
		return 0, err
	}
	n, err := g.read(b)
	if bad := g.messages.take(b[:n]); bad != nil {
		return 0, bad
	}
	return n, err
}

// read gives a snapshot up when its bytes pause. Raft's main loop reads a snapshot, and grants no vote meanwhile. If
// the sender has died, its successor may need that vote. The deadline stays, since a connection ends with its snapshot.
func (g *guarded) read(b []byte) (n int, err error) {
	// A long message keeps the deadline of its turn.
	isInSnapshot := g.messages.begun && g.messages.kind == installSnapshot && g.turn == 0
	if !isInSnapshot {
		return g.Conn.Read(b)
	}
	// Raft reads on after a failure, and would take the rest of the snapshot for a message.
	if g.failure == nil {
		g.failure = g.SetReadDeadline(time.Now().Add(g.pauseMax()))
	}
	if g.failure == nil {
		n, g.failure = g.Conn.Read(b)
	}
	return n, g.failure
}

// settle takes a turn for a long message, or gives back that of the one before.
func (g *guarded) settle() error {
	switch long := g.messages.long(); {
	case long && g.turn == 0:
		limit := time.NewTimer(messageTimeout)
		defer limit.Stop()
		select {
		case g.turns <- struct{}{}:
		case <-limit.C:
			return fmt.Errorf("%d long messages are under way already", longMessages)
		}
	case long && g.turn == g.messages.count, !long && g.turn == 0:
		return nil
	case !long:
		g.giveBack()
		return g.SetReadDeadline(time.Time{})
	}
	g.turn = g.messages.count
	return g.SetReadDeadline(time.Now().Add(messageTimeout))
}

func (g *guarded) giveBack() {
	if g.turn != 0 {
		<-g.turns
		g.turn = 0
	}
}

// Close implements net.Conn.
func (g *guarded) Close() error {
	g.giveBack()
	return g.Conn.Close()
}
