package gateway

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/oidc"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Node is what a gateway needs of its node.
type Node interface {
	// Image is the newest metadata here.
	Image() *metadata.Image
	Self() model.NodeID
	// Rules returns the ACLs and users in force. It returns false while the node does not have current metadata.
	Rules() (*access.State, bool)
	// Dial opens a relay stream to a node, which may be this one.
	Dial(ctx context.Context, to *metadata.Node) (net.Conn, error)
	// RequestBytesMax is the largest request that a relay takes.
	RequestBytesMax() int
	AllocateProducerID(ctx context.Context) (model.ProducerID, error)
	// Produced and Consumed count bytes against a client's quota, and return how long it has to pause.
	Consumed(rules *access.State, user, client string, bytes int) time.Duration
	Produced(rules *access.State, user, client string, bytes int) time.Duration
}

// Config of a Gateway.
type Config struct {
	Node   Node
	Memory *budget.Budget // of all clients of the node
	Logger *slog.Logger
	// OthersLogIn requires clients on other machines to authenticate even while authorization is off.
	OthersLogIn bool
	// Tokens checks the tokens of an OIDC issuer; nil: they are refused.
	Tokens *oidc.Verifier
	// Denied is told what the ACLs refuse; nil: nobody is.
	Denied access.Reporter
	// HasNoController reports that the metadata here may be out of date; nil: never.
	HasNoController func() bool
	// WriteTimeout is how long the write of a record is retried. Default 25 s.
	WriteTimeout time.Duration
}

const (
	defaultWriteTimeout = 25 * time.Second
	// newsWait is how long a request waits for a topic or a token that another node may have just created.
	newsWait = 250 * time.Millisecond
	newsPoll = 5 * time.Millisecond
	// refusalsLogged is how many refusals are logged in a second, since clients can cause any number.
	refusalsLogged = 20
)

// Gateway serves the ports of one node. Its methods may be called concurrently. Life: New, Drain, Close.
type Gateway struct {
	cfg       Config
	passwords *passwords
	strangers atomic.Pointer[strangers]
	watchers  watchers
	logged    *rate.Limiter
	unlogged  atomic.Int64  // refusals since the last that was logged
	creating  chan struct{} // full while a topic is created
	// isOverdrawn is set while one Intake is allowed to exceed the budget.
	isOverdrawn atomic.Bool

	stopping chan struct{}
	drain    func()
	// lifetime ends at Close. Batches have no caller whose context could bound them.
	lifetime context.Context
	end      context.CancelFunc
	senders  sync.WaitGroup

	mu         sync.Mutex // guards what follows, and the queues of all partitions
	isClosed   bool
	partitions map[model.Partition]*partition
	sweepAt    int // the number of partitions at which those of deleted topics are dropped
	links      map[linkKey]*link
}

// New makes a gateway. It has no goroutine and no connection before the first write.
func New(cfg Config) *Gateway {
	if cfg.WriteTimeout == 0 {
		cfg.WriteTimeout = defaultWriteTimeout
	}
	g := &Gateway{
		cfg: cfg, passwords: newPasswords(), logged: rate.NewLimiter(refusalsLogged, refusalsLogged),
		creating: make(chan struct{}, 1), stopping: make(chan struct{}),
		partitions: map[model.Partition]*partition{}, links: map[linkKey]*link{},
	}
	g.drain = sync.OnceFunc(func() { close(g.stopping) })
	g.lifetime, g.end = context.WithCancel(context.Background())
	return g
}

// Image is the newest metadata here.
func (g *Gateway) Image() *metadata.Image { return g.cfg.Node.Image() }

// Self is the id of this node.
func (g *Gateway) Self() model.NodeID { return g.cfg.Node.Self() }

// Memory is the budget of all clients of the node.
func (g *Gateway) Memory() *budget.Budget { return g.cfg.Memory }

// TokenBytesMax is the room that a port has to leave for a token of an OIDC issuer; 0 when there is no issuer.
func (g *Gateway) TokenBytesMax() int {
	if g.cfg.Tokens == nil {
		return 0
	}
	return oidc.TokenBytesMax
}

// Consumed counts bytes that a caller read against its consumer_byte_rate, and returns how long it has to pause.
func (g *Gateway) Consumed(caller Caller, clientID string, bytes int) time.Duration {
	rules, _ := g.cfg.Node.Rules()
	if len(rules.Quotas) == 0 {
		return 0
	}
	return g.cfg.Node.Consumed(rules, caller.Principal.Name, clientID, bytes)
}

// Stopping is closed when the node begins to stop. Long polls end then, while writes go on until Close.
func (g *Gateway) Stopping() <-chan struct{} { return g.stopping }

// Drain closes Stopping.
func (g *Gateway) Drain() { g.drain() }

// Close fails the records that are not committed yet, and returns when all have their result.
func (g *Gateway) Close() {
	g.drain()
	g.mu.Lock()
	g.isClosed = true
	g.mu.Unlock()
	g.end()
	g.senders.Wait()
	for _, l := range g.links { // Only senders use them.
		if l.conn != nil {
			l.conn.Close()
		}
	}
}

func errStopping() error {
	return refusal.New(refusal.NodeNotReady, "node", "the broker is stopping", "try another broker")
}

// LogRefusal writes a refused login, connection or message to the log, at a bounded rate.
func (g *Gateway) LogRefusal(message string, attributes ...any) {
	if !g.logged.Allow() {
		g.unlogged.Add(1)
		return
	}
	if more := g.unlogged.Swap(0); more > 0 {
		attributes = append(attributes, "not_logged", more)
	}
	g.cfg.Logger.Warn(message, attributes...)
}
