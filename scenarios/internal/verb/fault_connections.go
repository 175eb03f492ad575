package verb

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type connectionsInputs struct {
	Broker string `json:"broker" required:"true" doc:"name or role of one broker or several"`
	Max    int64  `json:"max" default:"20000" min:"1" max:"100000" doc:"most connections to open to each"`
}

type connectionsOutputs struct {
	faultOutputs
	Held int64  `json:"held" doc:"connections that were open when the step ended"`
	Full bool   `json:"full" doc:"each of the brokers refused a further connection"`
	Why  string `json:"why" doc:"why not"`
}

const (
	// A broker closes a connection that has been idle for 10 s to let another in, so each is used more often.
	useEvery = 4 * time.Second
	// refillEvery is the pace at which places are taken that others have left.
	refillEvery = 100 * time.Millisecond
	// connectionWait bounds the opening of a connection, and an answer.
	connectionWait = 3 * time.Second
	// filesKept are the file descriptors that this process keeps for its loads and its evidence. Under a low
	// limit it keeps half.
	filesKept = 1024
	// apiVersionsBytesMax bounds the answer that is read.
	apiVersionsBytesMax = 1 << 20
)

func init() {
	define(meta{
		name: "connections.fill", undo: "connections.free", core: true, note: "{broker}, held {held}",
		needs: []setups.Ability{setups.AbilityConnections}, risk: spec.Disruptive, done: outcomes{isTrue("full", "why")},
		doc: "Open Kafka connections to a broker until it refuses one, keep them busy, and take every slot that " +
			"comes free. A low max.connections in the cluster's settings makes that quick. It counts as a " +
			"disturbance until connections.free.",
		command: "<open connections to {broker}, and send ApiVersions on each every 4s>",
	}, fillConnections, nil)
	define(meta{
		name: "connections.free", main: "broker", note: undoNote, risk: spec.Additive,
		doc: "Close the connections of connections.fill.", command: "<close them>",
	}, undo(faultConnections), nil)
}

func fillConnections(ctx context.Context, env *FaultEnv, in connectionsInputs) (out connectionsOutputs, err error) {
	if _, isBorrowed := env.Cluster.(setups.Borrowed); isBorrowed {
		return out, &EnvironmentError{errors.New("the cluster is somebody else's, and its clients need their connections")}
	}
	brokers := len(splitBrokers(in.Broker)) + len(env.faults.of("", faultConnections))
	most := int(in.Max)
	if files := platform.DescriptorsMax(); files > 0 {
		most = min(most, max(1, (files-min(filesKept, files/2))/max(1, brokers)))
	}
	out.faultOutputs, err = onEachBroker(env.ClusterEnv, faultConnections, in.Broker, func(f fault) error {
		b, _ := env.broker(f.broker) // onEach has found it.
		if !b.Running {
			return fmt.Errorf("%s does not run", b.Name)
		}
		lasts, cancel := context.WithCancel(context.WithoutCancel(ctx))
		crowd := &crowd{address: b.Kafka, secure: env.TLS, most: most, lasts: lasts}
		f.stop = func() {
			cancel()
			crowd.members.Wait()
		}
		// The step is not under way until the broker is full, and must not keep the turn for so long.
		if err := env.inflict(WithStep(ctx, stepOf(ctx), nil), f, "", func() error { return nil }); err != nil {
			return err
		}
		why := crowd.fill(ctx)
		if why != "" && out.Why == "" {
			out.Why = b.Name + " " + why
		}
		out.Held += int64(crowd.size())
		crowd.members.Go(func() {
			for sleep.For(lasts, refillEvery) == nil {
				_ = crowd.grow(lasts) // A broker that is full refuses.
			}
		})
		return ctx.Err()
	})
	underWay(ctx)
	out.Full = err == nil && out.Why == ""
	return out, err
}

// crowd keeps connections to one broker open.
type crowd struct {
	address string
	secure  *tls.Config // nil: without TLS
	most    int
	lasts   context.Context // until the fault is undone
	members sync.WaitGroup

	mu   sync.Mutex
	open []*member // guarded by mu
}

// member is one connection of a crowd.
type member struct {
	conn net.Conn
	mu   sync.Mutex // held for a request and its response
}

func (c *crowd) size() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.open)
}

// fill opens connections until the broker is at its limit, or else says why it is not.
func (c *crowd) fill(ctx context.Context) (why string) {
	err := c.grow(ctx)
	switch {
	case err == nil:
		return fmt.Sprintf("has taken %d connections, and this step may open no more: lower max.connections in settings", c.size())
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return ""
	}
	// Apache Kafka at its limit lets the caller wait. So does a frozen broker, but that answers nobody.
	c.mu.Lock()
	held := slices.Clone(c.open)
	c.mu.Unlock()
	timeout, _ := errors.AsType[net.Error](err)
	if timeout != nil && timeout.Timeout() && ctx.Err() == nil && len(held) > 0 && held[0].use() == nil {
		return ""
	}
	return fmt.Sprintf("did not come to its limit after %d connections: %v", len(held), err)
}

// grow opens connections until one fails, or with nil until there may be no more.
func (c *crowd) grow(ctx context.Context) error {
	for c.size() < c.most {
		if err := c.connect(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (c *crowd) connect(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, connectionWait)
	defer cancel()
	m := &member{}
	if c.secure != nil {
		m.conn, err = (&tls.Dialer{Config: c.secure}).DialContext(ctx, "tcp", c.address)
	} else {
		m.conn, err = new(net.Dialer).DialContext(ctx, "tcp", c.address)
	}
	if err != nil {
		return err
	}
	release := context.AfterFunc(c.lasts, func() { _ = m.conn.Close() }) // That also ends a read.
	leave := func() {
		release()
		_ = m.conn.Close()
	}
	if err := m.use(); err != nil {
		leave()
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open = append(c.open, m)
	c.members.Go(func() {
		for sleep.For(c.lasts, useEvery) == nil {
			if m.use() != nil {
				break
			}
		}
		leave()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.open = slices.DeleteFunc(c.open, func(other *member) bool { return other == m })
	})
	return nil
}

// use sends ApiVersions, which needs no login, and reads the response.
func (m *member) use() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.conn.SetDeadline(time.Now().Add(connectionWait)); err != nil {
		return err
	}
	if _, err := m.conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)); err != nil {
		return err
	}
	var size uint32
	if err := binary.Read(m.conn, binary.BigEndian, &size); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, m.conn, int64(min(size, apiVersionsBytesMax)))
	return err
}
