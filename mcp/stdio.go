package mcp

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"sync"
	"sync/atomic"

	protocol "github.com/mark3labs/mcp-go/mcp"
)

const (
	// workers bounds the calls at the same time on stdio: a wait takes one.
	workers = 32
	// openMax bounds the requests without a response. Beyond it, the input is not read.
	openMax = 1024
	// notificationsMax bounds the notifications that wait to be written for one request.
	notificationsMax = 64
)

// ServeStdio serves one client on a pair of streams until the input ends or ctx
// does. What was asked before the input ended is answered. Nothing but the
// protocol is written to out.
//
// The library's own transport has one session for the whole process, reads lines of any length, and cancels what is
// under way when the input ends.
func (s *Server) ServeStdio(ctx context.Context, in io.Reader, out, errOut io.Writer) error {
	ctx, end := context.WithCancel(ctx)
	d := &dialogue{server: s, out: out, errOut: errOut, end: end, inputEnded: make(chan struct{})}
	d.broadcasts = d.newStream(nil)
	d.open, d.calls = make(chan struct{}, openMax), make(chan struct{}, workers)
	defer d.streams.Wait()
	defer end()
	defer d.requests.Wait()
	defer close(d.inputEnded)
	lines, failed := make(chan []byte), make(chan error, 1)
	go func() { failed <- readLines(ctx, in, lines) }() // A read cannot be interrupted, so nobody waits for this.
	for {
		select {
		case line := <-lines:
			d.receive(ctx, line)
		case err := <-failed:
			return err
		case <-ctx.Done():
			return nil
		}
	}
}

// readLines passes on the lines that are not empty, also an unterminated last one; nil stands for a line too long.
func readLines(ctx context.Context, in io.Reader, lines chan<- []byte) error {
	reader := bufio.NewReaderSize(in, requestMax)
	for {
		line, err := reader.ReadSlice('\n')
		isLong := errors.Is(err, bufio.ErrBufferFull)
		for errors.Is(err, bufio.ErrBufferFull) {
			line = nil
			_, err = reader.ReadSlice('\n')
		}
		if line = bytes.TrimSpace(line); isLong || len(line) > 0 {
			select {
			case lines <- bytes.Clone(line):
			case <-ctx.Done():
				return nil
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read a request: %w", err)
		}
	}
}

// dialogue is the connection to one client.
type dialogue struct {
	server      *Server
	errOut      io.Writer
	end         func()
	inflight    inflight
	open, calls chan struct{}  // semaphores
	requests    sync.WaitGroup // they end by themselves
	streams     sync.WaitGroup // they end with the connection
	client      *string        // its name; nil before a handshake
	revision    string         // that the handshake agreed on
	hasForms    atomic.Bool    // its handshake said that it can ask its user
	broadcasts  *stream        // registered at the handshake
	questions   sync.Map       // by the id of a request to the client, the chan []byte that takes the response
	inputEnded  chan struct{}  // closed when no response can come any more

	mu  sync.Mutex
	out io.Writer // guarded by mu
}

// receive handles one message. A request can be cancelled from the moment that this returns.
func (d *dialogue) receive(ctx context.Context, raw []byte) {
	m := envelopeOf(raw)
	switch {
	case raw == nil:
		message := fmt.Sprintf("the message is longer than %d bytes", requestMax)
		d.write(ctx, refusedRequest(nil, protocol.INVALID_REQUEST, message, nil))
	case !json.Valid(raw):
		d.write(ctx, refusedRequest(nil, protocol.PARSE_ERROR, "Parse error", nil))
	case isBatch(raw):
		d.beginBatch(ctx, raw)
	case m.isCancellation():
		d.inflight.cancel(keyOf("", m.Params.RequestID))
	case m.isRequest():
		d.begin(ctx, m, raw)
	case m.ID == nil:
		d.send(ctx, d.server.mcp.HandleMessage(ctx, raw))
	default:
		d.answer(m.ID, raw)
	}
}

// begin serves a request in a goroutine of its own.
func (d *dialogue) begin(ctx context.Context, m envelope, raw []byte) {
	select {
	case d.open <- struct{}{}:
	case <-ctx.Done():
		return
	}
	if m.Method == string(protocol.MethodInitialize) && d.client == nil {
		d.client = &m.Params.ClientInfo.Name
		d.revision = protocol.NegotiateLegacyVersion(m.Params.ProtocolVersion)
		d.hasForms.Store(hasForms(&m.Params.Capabilities))
		d.forwardBroadcasts(ctx)
	}
	if d.client != nil {
		ctx = context.WithValue(ctx, clientKey{}, *d.client)
	}
	own, waited, unregister := d.newStream(nil), &d.requests, func() {}
	switch m.Method {
	case string(protocol.MethodSubscriptionsListen):
		own, waited = d.newStream(m.ID), &d.streams
		unregister = d.register(ctx, own)
	case string(protocol.MethodTasksResult): // It may wait for hours, so it does not hold the end up.
		waited = &d.streams
	}
	if m.isOfTask() { // The status of a task then goes to the stream of that id.
		own.id = d.broadcasts.id
	}
	ctx, over := d.inflight.begin(d.server.mcp.WithContext(ctx, own), keyOf("", m.ID))
	waited.Go(func() {
		defer func() { unregister(); over(); <-d.open }()
		var response protocol.JSONRPCMessage
		handled := make(chan struct{})
		go func() { defer close(handled); response = d.handle(ctx, m, raw) }()
		d.forward(ctx, own, handled)
		d.send(ctx, response)
	})
}

// beginBatch serves a batch in a goroutine of its own.
func (d *dialogue) beginBatch(ctx context.Context, raw []byte) {
	messages, refusal := readBatch(d.revision, raw)
	if refusal != nil {
		d.write(ctx, refusal)
		return
	}
	select {
	case d.open <- struct{}{}:
	case <-ctx.Done():
		return
	}
	ctx = context.WithValue(ctx, clientKey{}, *d.client) // A revision was agreed on, so there was a handshake.
	d.requests.Go(func() {
		defer func() { <-d.open }()
		handle := func(ctx context.Context, raw json.RawMessage) protocol.JSONRPCMessage {
			return d.handle(ctx, envelopeOf(raw), raw)
		}
		if responses := answerBatch(ctx, messages, &d.inflight, "", handle); responses != nil {
			d.write(ctx, responses)
		}
	})
}

func (d *dialogue) handle(ctx context.Context, m envelope, raw []byte) (response protocol.JSONRPCMessage) {
	defer func() {
		if bug := recover(); bug != nil {
			id := protocol.NewRequestId(m.ID)
			response = protocol.NewJSONRPCError(id, protocol.INTERNAL_ERROR, fmt.Sprint("bug: ", bug), nil)
		}
	}()
	if m.Method == string(protocol.MethodToolsCall) {
		select {
		case d.calls <- struct{}{}:
			defer func() { <-d.calls }()
		case <-ctx.Done():
			return nil
		}
	}
	return d.server.mcp.HandleMessage(ctx, raw)
}

// forwardBroadcasts sends list changes without a subscription, as the revisions with a handshake do.
func (d *dialogue) forwardBroadcasts(ctx context.Context) {
	unregister := d.register(ctx, d.broadcasts)
	d.streams.Go(func() { defer unregister(); d.forward(ctx, d.broadcasts, ctx.Done()) })
}

// register lets a stream get what the server broadcasts.
func (d *dialogue) register(ctx context.Context, to *stream) (unregister func()) {
	_ = d.server.mcp.RegisterSession(ctx, to) // It fails only for an id that is taken.
	return func() { d.server.mcp.UnregisterSession(ctx, to.id) }
}

// forward writes a stream's notifications until done is closed and none is left, so that all precede the response.
func (d *dialogue) forward(ctx context.Context, from *stream, done <-chan struct{}) {
	for {
		select {
		case n := <-from.notifications:
			d.send(ctx, from.tagged(n))
		case <-done:
			for len(from.notifications) > 0 {
				d.send(ctx, from.tagged(<-from.notifications))
			}
			return
		}
	}
}

func (d *dialogue) send(ctx context.Context, message protocol.JSONRPCMessage) {
	if message != nil {
		d.write(ctx, append(mustJSON(message), '\n'))
	}
}

// write writes a line, unless it belongs to a request that was cancelled.
func (d *dialogue) write(ctx context.Context, line []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if isCancelled(ctx) {
		return
	}
	if _, err := d.out.Write(line); err != nil && ctx.Err() == nil {
		_, _ = fmt.Fprintln(d.errOut, "mcp: write to the client:", err)
		d.end()
	}
}

// stream is what the library takes for a session: where the notifications of one request go.
type stream struct {
	dialogue      *dialogue
	id            string
	subscription  any // the id of its subscriptions/listen request, or nil
	notifications chan protocol.JSONRPCNotification
	filter        atomic.Value // a protocol.SubscriptionFilter
}

func (d *dialogue) newStream(subscription any) *stream {
	notifications := make(chan protocol.JSONRPCNotification, notificationsMax)
	return &stream{dialogue: d, id: rand.Text(), subscription: subscription, notifications: notifications}
}

func (s *stream) Initialize()       {}
func (s *stream) Initialized() bool { return true }
func (s *stream) SessionID() string { return s.id }

func (s *stream) NotificationChannel() chan<- protocol.JSONRPCNotification { return s.notifications }
func (s *stream) SetSubscriptionFilter(f protocol.SubscriptionFilter)      { s.filter.Store(f) }

// SubscriptionFilter lets nothing into a subscription that it has not asked for.
func (s *stream) SubscriptionFilter() (protocol.SubscriptionFilter, bool) {
	f, _ := s.filter.Load().(protocol.SubscriptionFilter)
	return f, s.subscription != nil
}

// tagged names the subscription in a notification. Its map is shared with those of other streams.
func (s *stream) tagged(n protocol.JSONRPCNotification) protocol.JSONRPCNotification {
	s.dialogue.server.tasks.correctNotification(n)
	if s.subscription != nil {
		meta := map[string]any{protocol.MetaKeySubscriptionID: s.subscription}
		maps.Copy(meta, n.Params.Meta)
		n.Params.Meta = meta
	}
	return n
}
