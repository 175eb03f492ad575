package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// Serve answers Kafka clients on ln until ctx ends or ln fails. At the end of ctx
// it closes ln, reads no further request, answers those already read for up to
// Config.DrainTimeout, closes every connection, waits for its goroutines and
// returns nil. The done callback of a Produce may still come afterwards.
func Serve(ctx context.Context, ln net.Listener, backend Backend, cfg Config) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if cfg.Listener != "" {
		backend = throughListener{backend, cfg.Listener}
	}
	l := &listener{backend: backend, cfg: cfg.withDefaults(), began: time.Now()}
	l.large = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))

	stop := context.AfterFunc(ctx, func() { _ = ln.Close() })
	defer stop()
	err := l.accept(ctx, ln)
	ended := ctx.Err() != nil
	cancel()
	_ = ln.Close()
	l.connections.Wait()
	if ended {
		return nil
	}
	return fmt.Errorf("accept kafka connections: %w", err)
}

// throughListener has clients given the addresses of the listener that they came by.
type throughListener struct {
	Backend
	name string
}

func (b throughListener) View() dataapi.View {
	v := b.Backend.View()
	v.Listener = b.name
	return v
}

// listener is what the connections of one Serve share.
type listener struct {
	backend Backend
	cfg     Config
	began   time.Time
	open    atomic.Int64
	// sessions counts the fetch sessions, for their ids.
	sessions atomic.Uint32
	// large holds a token for each large request that is decoded or answered, so that
	// small ones always find a free core. nil: no bound.
	large       chan struct{}
	whole       [metadataVersionsMax]atomic.Pointer[wholeMetadata] // by version
	connections sync.WaitGroup
	shares      shareSessions
	refused     refusedRuns
	strangers   atomic.Pointer[strangers] // what admitsStrangers found last
}

func (l *listener) accept(ctx context.Context, ln net.Listener) error {
	for {
		nc, err := ln.Accept()
		switch {
		case err == nil:
			l.start(ctx, nc)
		case ctx.Err() != nil || !passes(err):
			return err
		default:
			l.cfg.Logger.Warn("kafka connection not accepted", "reason", err.Error())
			_ = sleep.For(ctx, acceptPause)
		}
	}
}

// acceptPause is the wait after an Accept that failed for want of resources.
const acceptPause = 50 * time.Millisecond

// passes reports an error of Accept that the listener survives: the connection
// broke while it was accepted, or the process is out of descriptors or memory.
func passes(err error) bool {
	passing := []error{
		syscall.ECONNABORTED, syscall.ECONNRESET, syscall.EINTR, syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM,
	}
	return slices.ContainsFunc(passing, func(errno error) bool { return errors.Is(err, errno) })
}

// start serves a new connection, or closes it when there are too many.
func (l *listener) start(ctx context.Context, nc net.Conn) {
	if l.open.Add(1) > int64(l.cfg.ConnectionsMax) {
		l.open.Add(-1)
		l.cfg.Logger.Warn("kafka connection refused", "peer", nc.RemoteAddr().String(),
			"reason", "too many connections", "connections_max", l.cfg.ConnectionsMax)
		_ = nc.Close()
		return
	}
	l.cfg.Clients.expect()
	l.connections.Go(func() {
		defer l.open.Add(-1)
		c := newConnection(l, nc)
		c.presence.isExpected = true
		if err := c.serve(ctx); err != nil && ctx.Err() == nil {
			l.cfg.Logger.Debug("kafka connection closed", "peer", nc.RemoteAddr().String(), "reason", err.Error())
		}
	})
}
