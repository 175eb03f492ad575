package dataplane

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/peer"
)

const (
	// interruptAfter is how long a parked fetch may keep a new position waiting. Others gather meanwhile.
	interruptAfter = 2 * time.Millisecond
	// interruptTimeout is how long the leader has to answer an interrupted fetch, beside the round trips. After that
	// the connection is taken for dead.
	interruptTimeout = 250 * time.Millisecond
	// reopenPerMember puts a new session off for each member, since it begins with the positions of all.
	reopenPerMember = 20 * time.Microsecond
)

// interruptRequest has the leader answer a request that is still parked, so that the next can carry new positions.
func (f *fetcher) interruptRequest(number uint64) {
	f.mu.Lock()
	client, members := f.parked(number), len(f.members)
	f.mu.Unlock()
	if client == nil {
		return
	}
	wait := time.Duration(members)*reopenPerMember + interruptTimeout + 2*f.plane.peers.SlowestRoundTrip()
	time.AfterFunc(wait, func() { f.abandonRequest(number) }) // first, since a dead connection may block the write
	client.Interrupt()
}

// abandonRequest ends the session of a request that is still parked, so that another begins at once.
func (f *fetcher) abandonRequest(number uint64) {
	f.mu.Lock()
	client := f.parked(number)
	f.retry = f.retry || client != nil
	f.mu.Unlock()
	if client != nil {
		_ = client.Close()
	}
}

// parked returns the client of a request whose response has not begun to arrive, or nil. Under mu.
func (f *fetcher) parked(number uint64) *peer.FetchClient {
	// A response that is arriving ends by itself. On a slow link it would be dear to fetch it again.
	if f.client == nil || f.request != number || f.client.IsReceiving() {
		return nil
	}
	return f.client
}
