package mcp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"

	protocol "github.com/mark3labs/mcp-go/mcp"
)

// envelope is what the transports read of a JSON-RPC message.
type envelope struct {
	ID     any    `json:"id"`
	Method string `json:"method"`
	Params struct {
		RequestID  any `json:"requestId"` // of a cancellation
		ClientInfo struct {
			Name string `json:"name"`
		} `json:"clientInfo"` // of the handshake
		Capabilities    protocol.ClientCapabilities `json:"capabilities"`    // of the handshake
		ProtocolVersion string                      `json:"protocolVersion"` // of the handshake
		Meta            *protocol.Meta              `json:"_meta"`
		Task            *struct{}                   `json:"task"` // of a call that is to be a task
	} `json:"params"`
}

// envelopeOf reads as much as is well formed. The library reports the rest.
func envelopeOf(raw []byte) envelope {
	var m envelope
	_ = json.Unmarshal(raw, &m)
	return m
}

func (m envelope) isRequest() bool { return m.ID != nil && m.Method != "" }

// isOfTask reports a request that creates a task or asks about one. The library shows a task only to its own session.
func (m envelope) isOfTask() bool {
	return m.Params.Task != nil || strings.HasPrefix(m.Method, "tasks/")
}

func (m envelope) isCancellation() bool {
	return m.ID == nil && m.Method == string(protocol.MethodNotificationCancelled)
}

// errCancelled is the cause of a request's end when its client has cancelled it. Such a request gets no response.
var errCancelled = errors.New("the client cancelled the request")

// inflight has the requests that can be cancelled. The library has such a table too, but without sessions its key is
// the request id alone, and all clients count ids from the same start. So no cancellation is passed on to it.
type inflight struct {
	mu   sync.Mutex
	open map[requestKey]*context.CancelCauseFunc // guarded by mu
}

type requestKey struct{ client, id string }

func keyOf(client string, id any) requestKey { return requestKey{client, fmt.Sprintf("%T %v", id, id)} }

// begin returns the context of a request, and the function to call when it is over.
func (f *inflight) begin(ctx context.Context, key requestKey) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.open == nil {
		f.open = map[requestKey]*context.CancelCauseFunc{}
	}
	f.open[key] = &cancel
	return ctx, func() {
		cancel(nil)
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.open[key] == &cancel { // The client may have used the id again.
			delete(f.open, key)
		}
	}
}

// cancel ends a request. One that is over already is ignored, as the protocol demands.
func (f *inflight) cancel(key requestKey) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if cancel := f.open[key]; cancel != nil {
		(*cancel)(errCancelled)
	}
}

func isCancelled(ctx context.Context) bool { return errors.Is(context.Cause(ctx), errCancelled) }
