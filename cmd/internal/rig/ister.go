package rig

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/process"
)

const (
	isterStartBound = 2 * time.Minute
	lookEvery       = 100 * time.Millisecond
)

// Options describe a cluster of Ister.
type Options struct {
	// Dir gets the data and the logs.
	Dir string
	// Binary is the broker's; "" builds this source.
	Binary string
	// Brokers is how many form the cluster.
	Brokers int
	// Flags are added to the command of each broker.
	Flags []string
	// CAFile has a CA with its key. If it is set, the brokers speak TLS on every port.
	CAFile string
	// Gateways are the optional ports to open.
	Gateways setups.GatewayChoice
	// Place chooses each broker's addresses; nil takes free ones.
	Place func(name string) (process.Place, error)
	// Front, unless nil, returns the address of a proxy by which the other brokers are to reach a broker.
	Front func(name, listens string) (string, error)
}

// Ister is a cluster of Ister's brokers.
type Ister struct {
	Setup  setups.Cluster // for what Cluster lacks
	Binary string
	TLS    *tls.Config    // for clients; nil without a CAFile
	Admin  *client.Client // does not log in; closed with the cluster

	untie func()
}

// Binary returns the path of a broker binary, as StartIster finds or builds it.
func Binary(ctx context.Context, o Options) (string, error) {
	c, err := newIster(ctx, o)
	if err != nil {
		return "", err
	}
	return c.Binary, nil
}

func newIster(ctx context.Context, o Options) (c *Ister, err error) {
	options := setups.Options{
		Dir: o.Dir, CacheDir: filepath.Join("bin", "cache"), Binary: o.Binary, CAFile: o.CAFile, Say: Say,
	}
	c = &Ister{}
	if c.Setup, err = (process.Setup{NoDigest: true}).New(ctx, options); err != nil {
		return nil, err
	}
	c.Binary, _ = c.Setup.Binary()
	c.TLS, err = options.TLS()
	return c, err
}

// StartIster returns when every broker is ready. After an error none runs.
func StartIster(ctx context.Context, o Options) (*Ister, error) {
	c, err := newIster(ctx, o)
	if err != nil {
		return nil, err
	}
	c.Setup.(process.Flagged).SetFlags(o.Flags...)
	c.Setup.(process.Placer).Place(o.Place)
	c.Setup.(setups.Fronter).Front(o.Front)
	c.Setup.(setups.GatewayOpener).OpenGateways(o.Gateways)
	if c.untie, err = process.Tie(c.Setup, ""); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, isterStartBound)
	defer cancel()
	if _, err = c.Setup.Form(ctx, o.Brokers); err == nil {
		c.Admin, err = client.New(c.adminOptions())
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Ister) adminOptions() client.Options {
	return client.Options{
		Endpoints: c.AdminAddresses(), TLS: c.TLS, Cleartext: true, Actor: "rig", UnreachableFor: 10 * time.Second,
	}
}

// Brokers lists the brokers by id, whether they run or not.
func (c *Ister) Brokers() []setups.Broker { return c.Setup.Brokers() }

// AdminAddresses are those of the brokers' admin ports.
func (c *Ister) AdminAddresses() []string {
	return xslices.Map(c.Brokers(), func(b setups.Broker) string { return b.Admin })
}

func (c *Ister) Addresses() []string {
	return xslices.Map(c.Brokers(), func(b setups.Broker) string { return b.Kafka })
}

func (c *Ister) running() []setups.Broker {
	return xslices.Filter(c.Brokers(), func(b setups.Broker) bool { return b.Running })
}

func (c *Ister) PIDs() []int {
	return xslices.Map(c.running(), func(b setups.Broker) int { return b.PID })
}

// name is what the setup calls a broker.
func name(id int) string { return fmt.Sprint("b", id) }

func (c *Ister) Kill(ctx context.Context, id int) error { return c.Setup.Kill(ctx, name(id)) }

func (c *Ister) Restart(ctx context.Context, id int) error {
	return process.StartReady(ctx, c.Setup, name(id))
}

func (c *Ister) Join(ctx context.Context) error {
	token, err := c.Admin.Cluster.CreateJoinToken(ctx, &adminv1.CreateJoinTokenRequest{Uses: 1})
	if err != nil {
		return fmt.Errorf("make a join token: %w", err)
	}
	_, err = c.Setup.(setups.Joiner).Join(ctx, setups.Joining{Token: token.GetToken()})
	return err
}

// EnableAuthorization creates an admin, who switches authorization on.
func (c *Ister) EnableAuthorization(ctx context.Context, user, password string) error {
	create := &adminv1.CreateUserRequest{Name: user, Password: password, Roles: []string{"admin"}}
	if _, err := c.Admin.Access.CreateUser(ctx, create); err != nil {
		return fmt.Errorf("create an admin: %w", err)
	}
	options := c.adminOptions()
	options.User, options.Password = user, password
	admin, err := client.New(options)
	if err != nil {
		return err
	}
	defer admin.Close()
	if _, err := admin.Access.SwitchAccess(ctx, &adminv1.SwitchAccessRequest{Enabled: true}); err != nil {
		return fmt.Errorf("switch authorization on: %w", err)
	}
	return nil
}

// status asks one broker alone.
func (c *Ister) status(ctx context.Context, b setups.Broker) (*adminv1.GetStatusResponse, error) {
	admin, err := c.Admin.At(b.Admin)
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	return admin.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
}

func (c *Ister) AwaitShare(ctx context.Context, id int) error {
	if err := process.AwaitReady(ctx, c.Setup, name(id)); err != nil {
		return err
	}
	return sleep.Until(ctx, lookEvery, func() (string, error) {
		got, err := c.Admin.Brokers.GetBalance(ctx, &adminv1.GetBalanceRequest{})
		balance := got.GetBalance()
		for _, load := range balance.GetBrokers() {
			// Half of an even share is enough, so that the next event may meet partitions that still move.
			if int(load.GetBrokerId()) == id && 2*load.GetLeaders()*balance.GetBrokerCount() >= balance.GetLeaders() {
				return "", nil
			}
		}
		return fmt.Sprintf("broker %d has not got its share: %v %v", id, balance.GetBrokers(), err), nil
	})
}

func (c *Ister) AwaitInSync(ctx context.Context, id int) error {
	return sleep.Until(ctx, lookEvery, func() (string, error) {
		status, err := c.status(ctx, c.Brokers()[id-1])
		if behind := status.GetUnderReplicatedPartitions(); !status.GetReady() || behind == nil || behind.Value > 0 {
			return fmt.Sprintf("broker %d has not caught up: %v %v", id, behind, err), nil
		}
		return "", nil
	})
}

func (c *Ister) Controller(ctx context.Context) (id int, err error) {
	err = sleep.Until(ctx, lookEvery, func() (string, error) {
		status, err := c.Admin.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
		if id = int(status.GetControllerId()); id == 0 {
			return fmt.Sprintf("there is no controller: %v", err), nil
		}
		return "", nil
	})
	return id, err
}

func (c *Ister) Propagate(ctx context.Context) error {
	var newest uint64
	first := true
	return sleep.Until(ctx, lookEvery, func() (string, error) {
		oldest := ^uint64(0)
		for _, b := range c.running() {
			status, err := c.status(ctx, b)
			if err != nil {
				return fmt.Sprintf("%s does not answer: %v", b.Name, err), nil
			}
			if oldest = min(oldest, status.GetLastApplied()); first {
				newest = max(newest, status.GetLastApplied())
			}
		}
		if first = false; oldest < newest {
			return fmt.Sprintf("a broker has applied index %d of %d", oldest, newest), nil
		}
		return "", nil
	})
}

func (c *Ister) Close() {
	if c.Admin != nil {
		c.Admin.Close()
	}
	for _, left := range c.Setup.Close(context.Background()) {
		fmt.Fprintln(os.Stderr, "left behind:", left)
	}
	c.untie()
}
