package mqtt

import (
	"hash/fnv"
	"maps"
	"sync"
)

// A message of QoS 2 is written when it arrives, and its PUBREC follows the commit. Its packet id is remembered until
// its PUBREL, so that the message is not written again when the client resends it. The packet ids are handed from
// connection to connection only in memory, so a broker's crash may duplicate a message. Version 5 clients are therefore
// told that the maximum QoS is 1.

// unreleasedBytes is how much the account is charged for each message that waits for its PUBREL.
const unreleasedBytes = 32

// digests has a hash of each message by its packet id. The hash ensures that a stale packet id never causes a new
// message to be dropped.
type digests map[uint16]uint64

// unreleased is the messages of QoS 2 that wait for their PUBREL.
type unreleased struct {
	mu   sync.Mutex // guards what follows
	open digests
	// underWay has the packet ids in open that are not written yet.
	underWay map[uint16]bool
}

func digestOf(m *message) uint64 {
	h := fnv.New64a()
	for _, part := range [][]byte{m.topic, {0}, m.payload} {
		_, _ = h.Write(part) // It never fails.
	}
	return h.Sum64()
}

// add records a message, and reports whether it is a resend. isGrown reports that the set has grown by one.
func (u *unreleased) add(m *message) (isRepeated, isGrown bool) {
	digest := digestOf(m)
	u.mu.Lock()
	defer u.mu.Unlock()
	was, isKnown := u.open[m.id]
	if u.open == nil {
		u.open = digests{}
	}
	if u.underWay == nil {
		u.underWay = map[uint16]bool{}
	}
	isRepeated = isKnown && was == digest && m.isDuplicate
	if !isRepeated && (isKnown || len(u.open) < inFlightMax) {
		u.open[m.id], u.underWay[m.id], isGrown = digest, true, !isKnown
	}
	return isRepeated, isGrown
}

// confirm notes that a message is written.
func (u *unreleased) confirm(id uint16) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.underWay, id)
}

// remove forgets a message that was released or not written, and reports whether it was known.
func (u *unreleased) remove(id uint16) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	_, isKnown := u.open[id]
	delete(u.open, id)
	delete(u.underWay, id)
	return isKnown
}

// written returns the messages that a later connection need not write again.
func (u *unreleased) written() digests {
	u.mu.Lock()
	defer u.mu.Unlock()
	all := maps.Clone(u.open)
	maps.DeleteFunc(all, func(id uint16, _ uint64) bool { return u.underWay[id] })
	return all
}

// inherit takes over what the client's last connection has left.
func (c *session) inherit(left digests) {
	c.unreleased.mu.Lock()
	defer c.unreleased.mu.Unlock()
	c.unreleased.open = maps.Clone(left)
	c.memory.Force(len(left) * unreleasedBytes)
}

// isRepeated reports a message of QoS 2 that is written already, or on its way. The last part of a payload
// does not identify its message, so a message in parts is written again.
func (c *session) isRepeated(m *message) bool {
	if m.qos != 2 || c.version != version311 || m.isPart() {
		return false
	}
	isRepeated, isGrown := c.unreleased.add(m)
	if isGrown {
		c.memory.Force(unreleasedBytes)
	}
	return isRepeated
}

func (c *session) release(id uint16) {
	if c.unreleased.remove(id) {
		c.memory.Give(unreleasedBytes)
	}
}
