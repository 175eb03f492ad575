package mcp

import (
	"cmp"
	"context"
	"crypto/rand"
	"mime"
	"net/http"

	protocol "github.com/mark3labs/mcp-go/mcp"
	"github.com/mark3labs/mcp-go/server"
)

// sessionKey is the key of an HTTP client's session id in a context.
type sessionKey struct{}

// sessions tells HTTP clients apart, so that each can cancel only its own requests.
//
// A session id is given out at the handshake and stored nowhere: it costs nothing, and stays valid after a restart.
// A client without one, as in revision 2026-07-28, cancels by closing the request's connection.
type sessions struct {
	transport http.Handler
	inflight  inflight
}

// clientOf names the client of a request: its principal, if it has one, and its session.
func clientOf(r *http.Request) string {
	principal, _ := r.Context().Value(principalKey{}).(string)
	return principal + " " + r.Header.Get(server.HeaderKeySessionID)
}

// serveBatch answers a batch, which the transport cannot.
func (s *sessions) serveBatch(w http.ResponseWriter, r *http.Request, body []byte, to *server.MCPServer) {
	if mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); mediaType != mimeJSON {
		refuseHTTP(w, http.StatusBadRequest, "CONTENT_TYPE", "expected the header Content-Type: "+mimeJSON)
		return
	}
	// The header came with the revision after that of batches, so its absence stands for that one.
	messages, refusal := readBatch(cmp.Or(r.Header.Get(protocol.HeaderProtocolVersion), batchRevision), body)
	if refusal != nil {
		w.Header().Set("Content-Type", mimeJSON)
		w.WriteHeader(http.StatusBadRequest)
		_, _ = w.Write(refusal) // The client has gone.
		return
	}
	ctx, open := r.Context(), &s.inflight
	if session := r.Header.Get(server.HeaderKeySessionID); session != "" {
		ctx = context.WithValue(ctx, sessionKey{}, session)
	} else {
		open = &inflight{} // Clients without a session cannot be told apart, so none cancels for another.
	}
	responses := answerBatch(ctx, messages, open, clientOf(r), to.HandleMessage)
	if responses == nil {
		w.WriteHeader(http.StatusAccepted)
		return
	}
	w.Header().Set("Content-Type", mimeJSON)
	_, _ = w.Write(responses) // The client has gone.
}

// serve passes a request with this body to the transport.
func (s *sessions) serve(w http.ResponseWriter, r *http.Request, body []byte) {
	m, session, client := envelopeOf(body), r.Header.Get(server.HeaderKeySessionID), clientOf(r)
	revision := r.Header.Get(protocol.HeaderProtocolVersion)
	isUnknownRevision := revision != "" && !protocol.IsValidProtocolVersion(revision) // The transport refuses it.
	switch {
	case m.isCancellation() && !isUnknownRevision:
		s.inflight.cancel(keyOf(client, m.Params.RequestID))
		w.WriteHeader(http.StatusAccepted)
		return
	case m.Method == string(protocol.MethodInitialize):
		w.Header().Set(server.HeaderKeySessionID, rand.Text())
	}
	ctx := r.Context()
	if session != "" && m.isRequest() {
		var over func()
		ctx, over = s.inflight.begin(context.WithValue(ctx, sessionKey{}, session), keyOf(client, m.ID))
		defer over()
	}
	// The library shares one channel of notifications among all requests with the same session id, also an empty one.
	// With an id for each request, progress goes to the response of its call, and a list change to every GET stream.
	r = r.Clone(ctx)
	r.Header.Set(server.HeaderKeySessionID, rand.Text())
	if m.isOfTask() {
		r.Header.Set(server.HeaderKeySessionID, hash(client))
	}
	s.transport.ServeHTTP(w, r)
	if isCancelled(ctx) && w.Header().Get("Content-Type") == "" {
		w.Header().Set("Content-Type", "text/event-stream") // an event stream that ends without a response
	}
}
