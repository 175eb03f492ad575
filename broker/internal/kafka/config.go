package kafka

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/oidc"
)

// Config bounds a listener. A zero field takes its default.
type Config struct {
	// Listener is the name of this listener, when it is one of several: see metadata.Endpoints. Default "": the first.
	Listener string
	// Logger receives connection events at debug level and refused connections at
	// warn. Default: discards.
	Logger *slog.Logger
	// LogLevel is the level of what the node logs, which clients may change; nil: it stays.
	LogLevel *slog.LevelVar
	// RequestBytesMax is the largest request taken, in bytes; a longer one closes
	// the connection. Default 100 MiB, as Kafka's socket.request.max.bytes, or less
	// where Memory has no room for it.
	RequestBytesMax int
	// Memory bounds what all connections hold together: requests, records read for
	// them, answers. Default: a budget of 512 MiB.
	Memory *budget.Budget
	// RequestsInFlightMax bounds the unanswered requests of one connection; the
	// listener stops reading at the bound. Default 1,024.
	RequestsInFlightMax int
	// ConnectionsMax bounds open connections; more are closed at once. Default
	// 10,000.
	ConnectionsMax int
	// FetchBytesMax caps what a client may ask for in one fetch. Default 55 MiB,
	// as Kafka's fetch.max.bytes.
	FetchBytesMax int
	// IdleTimeout closes a connection without requests. Default 10 minutes.
	IdleTimeout time.Duration
	// StallTimeout closes a connection that stops in the middle of a request, or
	// does not read its answers, for that long. Large ones get the time that they
	// take at PaceMin on top. Default 60 seconds.
	StallTimeout time.Duration
	// PaceMin is the slowest pace at which large requests and answers may move, in
	// bytes a second. Default 512 KiB.
	PaceMin int
	// DrainTimeout bounds the wait for open answers after the last request of a
	// connection, or once the listener stops. Default 2 seconds.
	DrainTimeout time.Duration
	// MetadataWait is how long after its start a node keeps new connections waiting
	// while it replays its metadata; then they are closed, so that a gateway tries another
	// node. Clients must not be let in that early: they take the close for final. Default 5 seconds.
	MetadataWait time.Duration
	// AutoCreateTopics creates topics that clients ask for and that do not exist, if the client
	// allows it. Default: false.
	AutoCreateTopics bool
	// DefaultPartitions is how many partitions a topic gets for which no number is given, and
	// DefaultReplicas how many replicas each, fewer while the cluster is smaller. Default 1 and 3.
	DefaultPartitions, DefaultReplicas int
	// Started has the settings that the node was started with and that no other field has, by Kafka's names. Clients
	// are told of them.
	Started map[string]string
	// Quotas count what clients use of their limits. Listeners of the same node share them. Default: its own.
	Quotas *Quotas
	// Clients notes the open connections, and sheds them. Listeners of the same node share it. Default nil: neither.
	Clients *Clients
	// Schemas validates the records of topics that ask for it. Default nil: such topics take none.
	Schemas Schemas
	// OthersLogIn has clients on other machines log in also while authorization is off. Default false.
	OthersLogIn bool
	// Denied is told what the ACLs refuse. Default nil: nobody is.
	Denied access.Reporter
	// Overview describes a group wherever it is coordinated. Default nil: no group has topics to protect.
	Overview func(context.Context, group.ID) (group.Overview, error)
	// LoginMax is after how long clients with a password have to log in again (KIP-368). Those that do not are
	// disconnected at their next request. Default 0: never.
	LoginMax time.Duration
	// Tokens checks the tokens of OAUTHBEARER. Default nil: that mechanism is not offered.
	Tokens *oidc.Verifier
	// WaitMax caps the time that a client may ask to wait for: a topic change, an
	// acknowledgement, or the long poll of a fetch. Default 60 seconds.
	WaitMax time.Duration
}

const (
	defaultRequestBytesMax     = 100 << 20
	defaultMemoryBytes         = 512 << 20
	defaultRequestsInFlightMax = 1024
	defaultConnectionsMax      = 10_000
	defaultFetchBytesMax       = 55 << 20
	defaultIdleTimeout         = 10 * time.Minute
	defaultStallTimeout        = time.Minute
	defaultPaceMin             = 512 << 10
	defaultDrainTimeout        = 2 * time.Second
	defaultMetadataWait        = 5 * time.Second
	defaultWaitMax             = time.Minute
	defaultPartitions          = 1
	defaultReplicas            = 3
)

// withDefaults fills zero fields.
func (c Config) withDefaults() Config {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	orInt(&c.RequestBytesMax, defaultRequestBytesMax)
	if c.Memory == nil {
		c.Memory = budget.New(defaultMemoryBytes)
	}
	c.RequestBytesMax = min(c.RequestBytesMax, largestBody(c.Memory.Largest()))
	if c.Quotas == nil {
		c.Quotas = NewQuotas()
	}
	orInt(&c.RequestsInFlightMax, defaultRequestsInFlightMax)
	orInt(&c.ConnectionsMax, defaultConnectionsMax)
	orInt(&c.FetchBytesMax, defaultFetchBytesMax)
	orTime(&c.IdleTimeout, defaultIdleTimeout)
	orTime(&c.StallTimeout, defaultStallTimeout)
	orInt(&c.PaceMin, defaultPaceMin)
	orTime(&c.DrainTimeout, defaultDrainTimeout)
	orTime(&c.MetadataWait, defaultMetadataWait)
	orTime(&c.WaitMax, defaultWaitMax)
	orInt(&c.DefaultPartitions, defaultPartitions)
	orInt(&c.DefaultReplicas, defaultReplicas)
	return c
}

func orInt(field *int, value int) {
	if *field == 0 {
		*field = value
	}
}

func orTime(field *time.Duration, value time.Duration) {
	if *field == 0 {
		*field = value
	}
}
