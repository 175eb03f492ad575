package mcp

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	protocol "github.com/mark3labs/mcp-go/mcp"
)

// progressEvery is the time between progress notifications. A call that is faster sends none.
const progressEvery = time.Second

type progressKey struct{}

// reportProgress sends progress notifications until stop is called, if the request has a progress token. Progress is
// the seconds so far, without a total: a wait may end at any time. Clients restart their timeout on each.
func (s *Server) reportProgress(ctx context.Context, t *tool, meta *protocol.Meta) (_ context.Context, stop func()) {
	if meta == nil || meta.ProgressToken == nil {
		return ctx, func() {}
	}
	var doing atomic.Value
	doing.Store(t.title)
	var sender sync.WaitGroup
	sending, cancel := context.WithCancel(ctx)
	sender.Go(func() {
		tick := time.NewTicker(progressEvery)
		defer tick.Stop()
		for seconds := 1; ; seconds++ {
			select {
			case <-sending.Done():
				return
			case <-tick.C:
			}
			params := map[string]any{"progressToken": meta.ProgressToken, "progress": seconds, "message": doing.Load()}
			// A client that does not keep up misses one.
			_ = s.mcp.SendNotificationToClient(sending, string(protocol.MethodNotificationProgress), params)
		}
	})
	return context.WithValue(ctx, progressKey{}, &doing), func() { cancel(); sender.Wait() }
}

// setProgress says what a call waits for, in its next progress notifications.
func setProgress(ctx context.Context, message string) {
	if doing, ok := ctx.Value(progressKey{}).(*atomic.Value); ok && message != "" {
		doing.Store(abridge(message))
	}
}
