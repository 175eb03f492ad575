package gateway

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

const (
	clientID = "ister-gateway"
	// sendTimeout bounds the writing of a request to a node that does not read.
	sendTimeout      = 10 * time.Second
	responseBytesMax = record.MaxBatchBytes + 1<<20
)

var formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID))

// Conn carries Kafka requests to one node, which applies no ACL to them. It may be used concurrently. Responses come in
// the order of the requests, so a long poll needs a Conn of its own.
type Conn struct {
	nc     net.Conn
	turn   chan struct{} // full while a request is written
	broken chan struct{}
	reader sync.WaitGroup

	mu      sync.Mutex    // guards what follows
	waiting []chan []byte // for responses, the oldest first
	err     error         // why broken is closed
}

// Dial connects to a node, which may be this one.
func (g *Gateway) Dial(ctx context.Context, id model.NodeID) (*Conn, error) {
	node := g.Image().Nodes[id]
	if node == nil {
		return nil, fmt.Errorf("connect to node %d: it is no member of the cluster", id)
	}
	nc, err := g.cfg.Node.Dial(ctx, node)
	if err != nil {
		return nil, err
	}
	c := &Conn{nc: nc, turn: make(chan struct{}, 1), broken: make(chan struct{})}
	c.reader.Go(func() { c.fail(c.read()) })
	return c, nil
}

// Request sends a request in its own version, and waits for the response. After an error, the request may still have
// been carried out.
func (c *Conn) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	answer := make(chan []byte, 1)
	if err := c.send(ctx, req, answer); err != nil {
		return nil, err
	}
	select {
	case body := <-answer:
		return decodeResponse(req, body)
	case <-c.broken:
		if len(answer) > 0 { // A node that stops answers first.
			return decodeResponse(req, <-answer)
		}
		return nil, c.Err()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (c *Conn) send(ctx context.Context, req kmsg.Request, answer chan []byte) error {
	frame := formatter.AppendRequest(nil, req, 0)
	if frame == nil {
		return fmt.Errorf("the %s request has a string of over 32767 bytes", kmsg.NameForKey(req.Key()))
	}
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-c.broken:
		return c.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
	c.mu.Lock()
	c.waiting = append(c.waiting, answer)
	c.mu.Unlock()
	// Half a request cannot be taken back, so the connection is closed if ctx ends during the write.
	defer context.AfterFunc(ctx, func() { c.fail(ctx.Err()) })()
	err := c.nc.SetWriteDeadline(time.Now().Add(sendTimeout))
	if err == nil {
		_, err = c.nc.Write(frame)
	}
	if err != nil {
		c.fail(err)
		return c.Err()
	}
	return nil
}

func decodeResponse(req kmsg.Request, body []byte) (kmsg.Response, error) {
	resp := req.ResponseKind()
	r := kbin.Reader{Src: body}
	r.Int32() // the correlation id
	if resp.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
		kmsg.SkipTags(&r)
	}
	if err := errors.Join(r.Complete(), resp.ReadFrom(r.Src)); err != nil {
		return nil, fmt.Errorf("decode the response to %s: %w", kmsg.NameForKey(req.Key()), err)
	}
	return resp, nil
}

// read hands each response to the oldest request, until the connection breaks.
func (c *Conn) read() error {
	in := bufio.NewReader(c.nc)
	var prefix [4]byte
	for {
		if _, err := io.ReadFull(in, prefix[:]); err != nil {
			return err
		}
		size := binary.BigEndian.Uint32(prefix[:])
		if size > responseBytesMax {
			return fmt.Errorf("a response of %d bytes, expected at most %d", size, responseBytesMax)
		}
		body := make([]byte, size)
		if _, err := io.ReadFull(in, body); err != nil {
			return err
		}
		c.mu.Lock()
		if len(c.waiting) == 0 {
			c.mu.Unlock()
			return errors.New("a response without a request")
		}
		c.waiting[0] <- body // It has room for one.
		c.waiting[0], c.waiting = nil, c.waiting[1:]
		c.mu.Unlock()
	}
}

// fail closes the connection. Only the first cause is kept.
func (c *Conn) fail(cause error) {
	c.mu.Lock()
	if c.err == nil {
		c.err = fmt.Errorf("the connection to the node broke: %v", cause) // Not wrapped: it may be another request's.
		close(c.broken)
	}
	c.mu.Unlock()
	_ = c.nc.Close() // It may be closed already.
}

// Err is nil until the connection is broken.
func (c *Conn) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// Close ends the connection and the requests that wait.
func (c *Conn) Close() {
	c.fail(net.ErrClosed)
	c.reader.Wait()
}

// largeBatchBytes is the size above which a batch uses the second link to its leader. A saturated leader reads a
// connection only as fast as it admits its batches, and small batches must not wait behind a flood of large batches.
const largeBatchBytes = 16 << 10

// linkKey names one of the two links to a node.
type linkKey struct {
	node    model.NodeID
	isLarge bool
}

// link is a connection to a node that the batches of all its partitions share.
type link struct {
	turn chan struct{} // full while conn is looked at or dialled
	conn *Conn
}

func (g *Gateway) link(ctx context.Context, id model.NodeID, batchBytes int) (*Conn, error) {
	key := linkKey{id, batchBytes > largeBatchBytes}
	g.mu.Lock()
	l := g.links[key]
	if l == nil {
		g.dropDepartedLinks()
		l = &link{turn: make(chan struct{}, 1)}
		g.links[key] = l
	}
	g.mu.Unlock()
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var err error
	if l.conn != nil && l.conn.Err() != nil {
		l.conn.Close()
		l.conn = nil
	}
	if l.conn == nil {
		l.conn, err = g.Dial(ctx, id)
	}
	return l.conn, err
}

// dropDepartedLinks closes the links to removed nodes. The caller is a sender, and holds mu.
func (g *Gateway) dropDepartedLinks() {
	im := g.Image()
	for key, l := range g.links {
		if im.Tombstones[key.node] == nil {
			continue
		}
		delete(g.links, key)
		g.senders.Go(func() {
			// A sender that gets its turn later cannot dial again, since the image no longer has the node's address.
			l.turn <- struct{}{}
			defer func() { <-l.turn }()
			if l.conn != nil {
				l.conn.Close()
			}
		})
	}
}
