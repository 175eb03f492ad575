package devcluster

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/process"
)

// Kill ends a broker with SIGKILL and returns once it is dead. Its port then refuses connections.
func (c *Cluster) Kill(ctx context.Context, id int) error {
	return c.change(ctx, id, func(ctx context.Context, m *member) error {
		if !c.runs(id) {
			return fmt.Errorf("broker %d does not run", id)
		}
		return errors.Join(c.setup.Kill(ctx, m.name), m.closeProxy())
	})
}

// Restart starts a broker again on its data and ports; a running broker is stopped cleanly first. It then waits as
// settle does.
func (c *Cluster) Restart(ctx context.Context, id int) error {
	return c.change(ctx, id, func(ctx context.Context, m *member) error {
		if c.runs(id) {
			if _, err := c.setup.Stop(ctx, m.name, waitMax/2); err != nil {
				return err
			}
		}
		if err := m.closeProxy(); err != nil {
			return err
		}
		if exit, err := c.setup.Start(ctx, m.name); err != nil {
			return err
		} else if exit != nil {
			return process.AwaitReady(ctx, c.setup, m.name) // Its error quotes the broker's log.
		}
		if err := c.openProxy(m); err != nil {
			return err
		}
		return c.settle(ctx)
	})
}

// CutOff stalls all traffic between a broker and both Kafka clients and other brokers, as a network partition does:
// nothing is refused or reset. It lasts over a restart. The admin port stays reachable.
func (c *Cluster) CutOff(ctx context.Context, id int) error {
	return c.change(ctx, id, func(ctx context.Context, m *member) error {
		if err := c.setup.(setups.Faults).CutOff(ctx, m.name); err != nil {
			return err
		}
		c.clients.CutOff(m.name)
		m.isCutOff = true
		return nil
	})
}

// Heal ends CutOff. It then waits as settle does.
func (c *Cluster) Heal(ctx context.Context, id int) error {
	return c.change(ctx, id, func(ctx context.Context, m *member) error {
		if err := c.setup.(setups.Faults).Heal(ctx, m.name); err != nil {
			return err
		}
		c.clients.Heal(m.name)
		m.isCutOff = false
		return c.settle(ctx)
	})
}

// change runs an action on a broker, alone and with a deadline.
func (c *Cluster) change(ctx context.Context, id int, action func(context.Context, *member) error) error {
	if id < 1 || id > len(c.members) {
		return fmt.Errorf("got broker %d, expected an id from 1 to %d", id, len(c.members))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	return action(ctx, c.members[id-1])
}

func (c *Cluster) runs(id int) bool { return c.setup.Brokers()[id-1].Running }

// reachable lists the brokers that run and are not cut off, and whether they are a quorum; c.mu is held.
func (c *Cluster) reachable() (brokers []Broker, isQuorum bool) {
	for i, b := range c.Brokers() {
		if b.PID != 0 && !c.members[i].isCutOff {
			brokers = append(brokers, b)
		}
	}
	return brokers, 2*len(brokers) > len(c.members)
}

// settle waits until every reachable broker is ready. Without a quorum no broker can be ready, and it returns at once,
// so that the caller can bring back the next broker. c.mu is held.
func (c *Cluster) settle(ctx context.Context) error {
	brokers, isQuorum := c.reachable()
	if !isQuorum {
		return nil
	}
	for _, b := range brokers {
		if err := process.AwaitReady(ctx, c.setup, nameOf(b.ID)); err != nil {
			return err
		}
	}
	return nil
}

// openProxy lets clients reach a broker that listens. The proxy exists only while the broker does: a connection that
// is accepted and then closed looks to clients like a missing TLS or SASL setting, which they do not retry.
func (c *Cluster) openProxy(m *member) (err error) {
	if c.options.hasProxies() {
		m.proxy, err = c.clients.Listen(m.place.AdvertisedKafka, m.name,
			func(context.Context) (string, error) { return m.behindProxy, nil },
			func(net.Conn) (string, bool) { return "client", true })
	}
	return err
}

func (m *member) closeProxy() error {
	proxy := m.proxy
	if proxy == nil {
		return nil
	}
	m.proxy = nil
	return proxy.Close()
}
