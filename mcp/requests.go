package mcp

import (
	"context"
	"encoding/json"
	"errors"

	protocol "github.com/mark3labs/mcp-go/mcp"
	"github.com/mark3labs/mcp-go/server"
)

// unknownName is the tool that gets the calls of tools which the server does not have. No list shows it. The library
// has thus made all checks of the request's revision before such a call is refused, and chooses the HTTP status.
const unknownName = "unknown"

// routeUnknown sends a call of a tool that the server does not have to refuseUnknown, with the name as its arguments.
func (s *Server) routeUnknown(_ context.Context, _ any, r *protocol.CallToolRequest) {
	name := r.Params.Name
	if s.lists(name) || s.reachesAll() && s.find(name) != nil {
		return
	}
	r.Params.Name, r.Params.Arguments, r.Params.Task = unknownName, name, nil
}

// refuseUnknown gives the error of the protocol, with what to do, which the library's own does not say.
func (s *Server) refuseUnknown(ctx context.Context, r protocol.CallToolRequest) (*protocol.CallToolResult, error) {
	name, _ := r.Params.Arguments.(string)
	f := s.unknownTool(name)
	s.audit.write(entry{
		At: s.config.Now().UTC(), Actor: actor(ctx), Tool: abridge(name), Args: map[string]any{},
		Outcome: "error", Code: f.Code,
	})
	return nil, server.NewHandlerError(clientMistake{errors.New(f.Message), protocol.INVALID_PARAMS, f})
}

// clientMistake is an error of a handler that the library reports with this code, not as an internal one.
type clientMistake struct {
	error
	code int
	data any
}

// JSONRPCError implements server.JSONRPCErrorProvider.
func (m clientMistake) JSONRPCError() protocol.JSONRPCError {
	return protocol.NewJSONRPCError(protocol.RequestId{}, m.code, m.Error(), m.data)
}

// refusedRequest is an error of the protocol, as one line.
func refusedRequest(id json.RawMessage, code int, message string, data any) []byte {
	if id == nil {
		id = json.RawMessage("null")
	}
	err := map[string]any{"code": code, "message": message}
	if data != nil {
		err["data"] = data
	}
	return append(mustJSON(map[string]any{"jsonrpc": "2.0", "id": id, "error": err}), '\n')
}
