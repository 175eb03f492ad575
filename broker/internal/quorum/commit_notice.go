package quorum

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// A raft follower learns of a commit from the next AppendEntries. When nothing
// follows, that is raft's CommitTimeout later, 50 to 100 ms. A shorter timeout
// costs idle CPU, and a trailing entry costs two syncs. So the leader sends an
// AppendEntries without entries on the same pipeline as soon as it has applied.
//
// It is a message raft itself may send at any time: term and previous entry are
// those of the last request on this pipeline, which the follower has processed
// before it, since a pipeline is in order; and the commit index never exceeds
// that previous entry. Raft's own decoder handles the answer. A notice passes
// maySend like any request, since a former leader applies its successor's entries.
//
// Raft's decoder stops reading answers at the first bad one, after which a
// sender would block for ever in the pipeline's hand-over. So this wrapper reads
// every answer itself, passes them on, and fails sends after a bad one.

// notifier knows the live pipelines of this node.
type notifier struct {
	mu        sync.Mutex // guards pipelines
	pipelines map[*notifyingPipeline]struct{}
}

func newNotifier() *notifier { return &notifier{pipelines: make(map[*notifyingPipeline]struct{})} }

// committed tells every follower that index is committed. It does not block.
func (n *notifier) committed(index uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for p := range n.pipelines {
		p.want(index)
	}
}

func (n *notifier) wrap(
	p raft.AppendPipeline, maySend func(term uint64) error, accepted func(*raft.AppendEntriesRequest),
) *notifyingPipeline {
	np := &notifyingPipeline{
		AppendPipeline: p,
		notifier:       n,
		maySend:        maySend,
		accepted:       accepted,
		wake:           make(chan struct{}, 1),
		done:           make(chan struct{}),
		answers:        make(chan raft.AppendFuture),
		sending:        make(chan struct{}, 1),
	}
	n.mu.Lock()
	n.pipelines[np] = struct{}{}
	n.mu.Unlock()
	np.wait.Go(np.run)
	np.wait.Go(np.forward)
	return np
}

// notifyingPipeline is one follower's pipeline.
type notifyingPipeline struct {
	raft.AppendPipeline
	notifier *notifier
	maySend  func(term uint64) error
	accepted func(*raft.AppendEntriesRequest) // is told of each request that the follower accepts
	wake     chan struct{}
	done     chan struct{}
	answers  chan raft.AppendFuture // to raft's decoder
	broken   atomic.Bool            // a bad answer came: the decoder reads no more
	once     sync.Once
	wait     sync.WaitGroup

	mu     sync.Mutex // guards wanted
	wanted uint64     // commit index to tell

	// sending has room for one: whoever fills it may send, and owns the fields
	// below. It keeps the sends in order, so it is held across I/O, which a mutex
	// must not be.
	sending chan struct{}
	last    *raft.AppendEntriesRequest // entries stripped, previous entry advanced
	told    uint64                     // commit index of the last request
}

// AppendEntries implements raft.AppendPipeline.
func (p *notifyingPipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.sending <- struct{}{}
	defer func() { <-p.sending }()
	if p.broken.Load() || p.maySend(req.Term) != nil {
		return nil, raft.ErrPipelineShutdown
	}
	f, err := p.AppendPipeline.AppendEntries(req, resp)
	if err != nil {
		return f, err
	}
	last := *req
	if n := len(req.Entries); n > 0 {
		last.PrevLogEntry, last.PrevLogTerm = req.Entries[n-1].Index, req.Entries[n-1].Term
	}
	last.Entries = nil
	p.last, p.told = &last, req.LeaderCommitIndex
	return f, nil
}

// Close implements raft.AppendPipeline.
func (p *notifyingPipeline) Close() error {
	p.once.Do(func() {
		close(p.done)
		p.notifier.mu.Lock()
		delete(p.notifier.pipelines, p)
		p.notifier.mu.Unlock()
	})
	err := p.AppendPipeline.Close()
	p.wait.Wait()
	return err
}

// Consumer implements raft.AppendPipeline.
func (p *notifyingPipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

// forward passes answers on, and reads on after a bad one until Close.
func (p *notifyingPipeline) forward() {
	in := p.AppendPipeline.Consumer()
	for {
		var f raft.AppendFuture
		select {
		case f = <-in:
		case <-p.done:
			return
		}
		if p.broken.Load() {
			continue
		}
		if f.Error() != nil || !f.Response().Success || f.Response().Term > f.Request().Term {
			p.broken.Store(true)
		} else {
			p.accepted(f.Request())
		}
		select {
		case p.answers <- f:
		case <-p.done:
			return
		}
	}
}

func (p *notifyingPipeline) want(index uint64) {
	p.mu.Lock()
	p.wanted = max(p.wanted, index)
	p.mu.Unlock()
	sleep.Wake(p.wake)
}

// run sends the notices, so that a slow follower blocks nobody else.
func (p *notifyingPipeline) run() {
	for {
		select {
		case <-p.wake:
		case <-p.done:
			return
		}
		p.mu.Lock()
		index := p.wanted
		p.mu.Unlock()
		if !p.tell(index) {
			return
		}
	}
}

// tell sends one notice unless the follower has been told already.
func (p *notifyingPipeline) tell(index uint64) bool {
	p.sending <- struct{}{}
	defer func() { <-p.sending }()
	if p.broken.Load() {
		return false
	}
	if p.last == nil || p.told >= index || p.last.PrevLogEntry == 0 {
		return true
	}
	// Never beyond what this pipeline has sent: an entry after it may differ.
	req := *p.last
	req.LeaderCommitIndex = min(index, req.PrevLogEntry)
	if req.LeaderCommitIndex <= p.told || p.maySend(req.Term) != nil {
		return true
	}
	if _, err := p.AppendPipeline.AppendEntries(&req, new(raft.AppendEntriesResponse)); err != nil {
		// Raft's own next send meets the same error and falls back.
		return false
	}
	p.told = req.LeaderCommitIndex
	return true
}
