package mcp

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	protocol "github.com/mark3labs/mcp-go/mcp"
)

const (
	// batchRevision is the one revision that has JSON-RPC batches. It demands that a server takes them.
	batchRevision = protocol.ProtocolVersion20250326
	// batchMax bounds the messages of a batch, whose responses are all held until the last is there.
	batchMax = 100
)

func isBatch(raw []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(raw), []byte("[")) }

// readBatch returns the messages of a batch from a client of a revision, or else the line that refuses it.
func readBatch(revision string, raw []byte) (messages []json.RawMessage, refusal []byte) {
	switch {
	case json.Unmarshal(raw, &messages) != nil:
		return nil, refusedRequest(nil, protocol.PARSE_ERROR, "Parse error", nil)
	case revision != batchRevision:
		message := "only revision " + batchRevision + " has batches: send one request at a time"
		return nil, refusedRequest(nil, protocol.INVALID_REQUEST, message, nil)
	case len(messages) == 0 || len(messages) > batchMax:
		message := fmt.Sprintf("got a batch of %d messages, expected 1 to %d", len(messages), batchMax)
		return nil, refusedRequest(nil, protocol.INVALID_REQUEST, message, nil)
	}
	return messages, nil
}

// answerBatch handles a client's messages in order. It returns the line with their responses, or nil if there is none.
// No progress is reported.
func answerBatch(
	ctx context.Context, messages []json.RawMessage, open *inflight, client string,
	handle func(context.Context, json.RawMessage) protocol.JSONRPCMessage,
) []byte {
	// All requests are entered first, so that one can be cancelled while it waits for its turn.
	envelopes, contexts := make([]envelope, len(messages)), make([]context.Context, len(messages))
	for i, raw := range messages {
		if envelopes[i], contexts[i] = envelopeOf(raw), ctx; envelopes[i].isRequest() {
			var over func()
			contexts[i], over = open.begin(ctx, keyOf(client, envelopes[i].ID))
			defer over()
		}
	}
	var responses []protocol.JSONRPCMessage
	for i, m := range envelopes {
		var response protocol.JSONRPCMessage
		isOfOtherRevision := m.Params.Meta.ProtocolVersion() != "" || m.isOfTask()
		switch {
		case contexts[i].Err() != nil:
		case !bytes.HasPrefix(messages[i], []byte("{")):
			response = notInBatch(m, "expected a JSON object")
		case m.isCancellation():
			open.cancel(keyOf(client, m.Params.RequestID))
		case m.isRequest() && (m.Method == string(protocol.MethodInitialize) || isOfOtherRevision):
			response = notInBatch(m, "this request cannot be part of a batch: send it alone")
		default:
			response = handle(contexts[i], messages[i])
		}
		if response != nil && !isCancelled(contexts[i]) {
			responses = append(responses, response)
		}
	}
	if len(responses) == 0 {
		return nil
	}
	return append(mustJSON(responses), '\n')
}

func notInBatch(m envelope, why string) protocol.JSONRPCMessage {
	return protocol.NewJSONRPCError(protocol.NewRequestId(m.ID), protocol.INVALID_REQUEST, why, nil)
}
