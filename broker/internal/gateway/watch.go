package gateway

import "sync"

// watchers are the callers that hold a connection or a long poll open without a request that Check would refuse.
type watchers struct {
	mu  sync.Mutex // guards all
	all map[*watcher]struct{}
}

type watcher struct {
	caller Caller
	end    func(error)
}

// Watch calls end once, with the refusal, when the caller's credentials have expired or were withdrawn. End must not
// block. It is not called after stop has returned.
func (g *Gateway) Watch(c Caller, end func(error)) (stop func()) {
	w := &watcher{c, end}
	g.watchers.mu.Lock()
	defer g.watchers.mu.Unlock()
	if g.watchers.all == nil {
		g.watchers.all = map[*watcher]struct{}{}
	}
	g.watchers.all[w] = struct{}{}
	return func() {
		g.watchers.mu.Lock()
		defer g.watchers.mu.Unlock()
		delete(g.watchers.all, w)
	}
}

// EndWithdrawn ends the watched callers that Check refuses.
func (g *Gateway) EndWithdrawn() {
	g.watchers.mu.Lock()
	defer g.watchers.mu.Unlock()
	for w := range g.watchers.all {
		if err := g.Check(w.caller); err != nil {
			delete(g.watchers.all, w)
			w.end(err)
		}
	}
}
