package peer

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

// bufferKeepMax bounds the buffer a session keeps between requests; a larger
// one is given up after use.
const bufferKeepMax = 8 << 20

// readAheadBytes lets the head and what follows it come by one read; longer bodies
// are read past it.
const readAheadBytes = 16 << 10

// FetchClient is the follower's side of a session. Not for concurrent use,
// except Close, Interrupt and IsReceiving.
type FetchClient struct {
	conn     *trackedConn
	reader   *bufio.Reader
	to       Target
	sequence uint32
	out      []byte // the last request
	in       []byte // meta and body of the last response

	isReceiving atomic.Bool
	writing     chan struct{} // holds a token while a message is written
}

// IsReceiving reports that the response to the present request has begun to arrive.
func (c *FetchClient) IsReceiving() bool { return c.isReceiving.Load() }

// OpenFetch opens a fetch session to a leader node. It waits out the back-off
// of an address that failed lately.
func (e *Endpoint) OpenFetch(ctx context.Context, to Target) (*FetchClient, error) {
	ctx, cancel := Extend(ctx, e.roundTrips(connectTrips+1, to.Address))
	defer cancel()
	c, _, _, err := e.dial(ctx, streamFetch, to, false)
	if err != nil {
		return nil, fmt.Errorf("open fetch session to node %v: %w", to.Node, err)
	}
	reader := bufio.NewReaderSize(c, readAheadBytes)
	return &FetchClient{conn: c, reader: reader, to: to, writing: make(chan struct{}, 1)}, nil
}

// Fetch makes one request. The batches of response belong to the client and are
// valid until the next Fetch or Close. Any error ends the session: Close it and
// open another. A *refusal.Refusal in the chain is the leader's word.
func (c *FetchClient) Fetch(ctx context.Context, request *FetchRequest, response *FetchResponse) error {
	var err error
	c.sequence++
	if c.out, err = appendRequest(c.out[:0], c.sequence, request); err != nil {
		return err
	}
	grace := fetchReadGrace + 2*c.conn.endpoint.SlowestRoundTrip()
	_ = c.conn.SetDeadline(time.Now().Add(request.MaxWait + grace))
	stop := context.AfterFunc(ctx, func() { _ = c.conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	err = c.exchange(response)
	if err != nil && ctx.Err() != nil {
		err = ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("fetch from node %v: %w", c.to.Node, err)
	}
	return nil
}

// Interrupt has the leader answer the request that it holds at once, or the next request if it holds none.
func (c *FetchClient) Interrupt() {
	if c.write(fetchHead{status: fetchInterrupt}.append(nil)) != nil {
		_ = c.Close() // A part of it may have been written. Fetch reports the end.
	}
}

func (c *FetchClient) write(message []byte) error {
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	_, err := c.conn.Write(message)
	return err
}

func (c *FetchClient) exchange(response *FetchResponse) error {
	if err := c.write(c.out); err != nil {
		return err
	}
	if cap(c.out) > bufferKeepMax {
		c.out = nil
	}
	var head [fetchHeadSize]byte
	if _, err := io.ReadFull(c.reader, head[:]); err != nil {
		return err
	}
	c.isReceiving.Store(true)
	defer c.isReceiving.Store(false)
	h, err := parseFetchHead(head[:])
	if err != nil {
		return err
	}
	// A session may end before its first request is read, hence with number 0.
	if h.sequence != c.sequence && h.status != fetchStatusEnd {
		return fmt.Errorf("%w: answer %d to request %d", errFetchFrame, h.sequence, c.sequence)
	}
	// The batches of the answer before were valid until now.
	c.in = sized(c.in, int(h.meta)+int(h.body))
	if _, err := io.ReadFull(c.reader, c.in); err != nil {
		return err
	}
	meta, body := c.in[:h.meta], c.in[h.meta:]
	if h.status != fetchStatusOK {
		return endReason(meta)
	}
	return parseResponse(meta, body, response)
}

// Close ends the session.
func (c *FetchClient) Close() error { return c.conn.Close() }

// sized gives a buffer of n bytes, reusing b when it is large enough and not
// wastefully so.
func sized(b []byte, n int) []byte {
	if cap(b) < n || cap(b) > bufferKeepMax && n <= bufferKeepMax {
		return make([]byte, n, max(n, min(2*n, bufferKeepMax)))
	}
	return b[:n]
}

// ending is how a leader tells why it ends a session.
type ending struct {
	Refusal *refusal.Refusal `json:"refusal,omitempty"`
	Fault   string           `json:"fault,omitempty"`
}

func endReason(meta []byte) error {
	var e ending
	if err := json.Unmarshal(meta, &e); err != nil {
		return fmt.Errorf("decode the end of a fetch session: %w", err)
	}
	if e.Refusal != nil {
		return e.Refusal
	}
	return errors.New(e.Fault)
}
