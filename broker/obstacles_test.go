package broker

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ports"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// obstacle is something that may keep a command from doing all of its work.
type obstacle struct {
	name string
	// raise begins it, and returns what ends it.
	raise func(*course) (lift func())
	// stops are the commands that cannot be done while it lasts. They show that it is one.
	stops []string
}

var obstacles = []obstacle{
	{name: "a signal", raise: (*course).signal},
	{"a frozen broker", (*course).freeze, []string{"consume", "admin backup create", "admin verify"}},
	{"a slow store", (*course).slowStore, []string{"consume", "admin backup create", "admin topics promote"}},
	{"a missing right", (*course).withholdRights, []string{"consume", "admin backup create"}},
	{name: "a competing operation", raise: (*course).compete},
	{"an open transaction", (*course).openTransaction, []string{"consume"}},
}

// Wherever a command ends with 0, another client confirms its result. Any other exit status is right before an
// obstacle, so no verdict depends on time. Without an obstacle every command has to end with 0.
func TestExitZeroMeansThatAllWasDone(t *testing.T) {
	t.Parallel()
	tests := map[string]func(*testing.T){}
	for _, o := range append([]obstacle{{name: "no obstacle"}}, obstacles...) {
		tests[o.name] = func(t *testing.T) { newCourse(t).runAgainst(o) }
	}
	runClusters(t, tests)
}

const (
	courseNodes = 4
	// A command that an obstacle holds up gets so long. A reader's time allows for several empty responses.
	readerTimeout, moverTimeout = "7s", "3s"
)

// course is a cluster with something for each command to work on.
type course struct {
	tierCluster
	ice *ice
	// orders has a partition on each broker, with one replica. The oldest records are only in the remote store.
	orders *tieredTopic
	// victim is the broker that is frozen, drained and unloaded. It is not the controller, and not among endpoints.
	victim    *testNode
	endpoints string
	backups   string   // has a backup of orders
	backedUp  []string // the records in that backup
	toMove    []*tieredTopic

	// What the obstacle changes about the commands.
	isClear, isSignalled, isFrozen bool
	tokenFile                      string
}

func newCourse(t *testing.T) *course {
	c := &course{ice: &ice{}, backups: t.TempDir()}
	c.store = &storeFaults{dir: t.TempDir()}
	c.testCluster = &testCluster{t: t, adjust: func(o *Options) {
		o.OpenRemote, o.ChunkBytes, o.InternalPartitions = c.store.open, tierChunkBytes, courseNodes
		o.RetentionInterval = 100 * time.Millisecond
		c.ice.cover(o)
	}}
	c.form(courseNodes, map[string]string{"remote-store": c.store.dir, "rack": ""})
	c.awaitStore()
	c.chooseVictim()
	c.mustRun("cluster", "balancing", "off")
	c.orders = c.create(&adminv1.CreateTopicRequest{Name: "orders", Partitions: courseNodes, ReplicationFactor: 1},
		tieredSettings...)
	c.orders.offload(40)
	c.spread(c.orders, 20)
	for _, name := range []string{"moved", "widened"} {
		topic := c.create(&adminv1.CreateTopicRequest{Name: name, Partitions: courseNodes, ReplicationFactor: 2},
			"segment.bytes", "1048576")
		c.spread(topic, 20)
		c.toMove = append(c.toMove, topic)
	}
	c.awaitDescribed("orders")
	pending := c.create(&adminv1.CreateTopicRequest{Name: "pending", Partitions: 1})
	for _, id := range courseNames {
		c.beginTransaction(pending, id, 0)
	}
	for _, group := range courseNames {
		var positions kadm.Offsets
		for partition := range int32(courseNodes) {
			positions.AddOffset("orders", partition, 1, -1)
		}
		c.mustNot(c.kadm().CommitAllOffsets(c.context(), group, positions))
	}
	c.register("teas-value", numbered(1))
	c.mustRun("backup", "create", c.backups, "--topic", "orders")
	c.backedUp = c.committed()
	return c
}

// chooseVictim also has the admin client avoid that broker.
func (c *course) chooseVictim() {
	status, err := c.admin.Cluster.GetStatus(c.context(), &adminv1.GetStatusRequest{})
	c.mustNot(err)
	var others []string
	for _, n := range c.nodes {
		if c.victim == nil && n.id() != status.GetControllerId() {
			c.victim = n
		} else {
			others = append(others, n.config.AdminAddr)
		}
	}
	c.endpoints = strings.Join(others, ",")
	c.connectAdmin("")
}

func (c *course) connectAdmin(token string) {
	admin, err := client.New(client.Options{Endpoints: strings.Split(c.endpoints, ","), Token: token})
	c.mustNot(err)
	c.t.Cleanup(admin.Close)
	c.admin = admin
}

func (c *course) beginTransaction(topic *tieredTopic, id string, partition int32) *kgo.Client {
	writer := topic.newProducer(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	c.mustNot(writer.BeginTransaction())
	c.mustNot(writer.ProduceSync(c.context(), &kgo.Record{Partition: partition, Key: []byte("open")}).FirstErr())
	return writer
}

// spread writes so many records to every partition.
func (c *course) spread(topic *tieredTopic, each int) {
	records := topic.records(each * courseNodes)
	for i, r := range records {
		r.Partition = int32(i % courseNodes)
	}
	topic.send(topic.producer, records...)
}

func (c *course) runAgainst(o obstacle) {
	lift := func() {}
	if c.isClear = o.raise == nil; !c.isClear {
		lift = sync.OnceFunc(o.raise(c))
	}
	defer lift()
	results := make([]typed, len(errands))
	try := func(i int) {
		e := errands[i]
		results[i] = c.try(e)
		if got := results[i]; got.exit == cli.ExitOK && e.confirm != nil {
			c.judge(got, e.confirm(c, got))
		}
	}
	var readers sync.WaitGroup
	for i, e := range errands {
		if !e.moves {
			readers.Go(func() { try(i) })
		}
	}
	readers.Wait()
	for i, e := range errands {
		if e.moves {
			try(i)
		}
	}
	lift()
	for i, e := range errands {
		got := results[i]
		c.t.Logf("exit %d: %s %.200s", got.exit, e.command, got.stderr)
		switch {
		case got.exit != cli.ExitOK && c.isClear, got.exit == cli.ExitUsage:
			c.t.Errorf("%s ends with %d: %s%s", got.line, got.exit, got.stdout, got.stderr)
		case got.exit == cli.ExitOK && slices.Contains(o.stops, e.command):
			c.judge(got, fmt.Errorf("%s does not allow that", o.name))
		case got.exit == cli.ExitOK && e.confirmLater != nil:
			c.judge(got, e.confirmLater(c, got))
		}
	}
}

func (c *course) judge(got typed, err error) {
	if err != nil {
		c.t.Errorf("%s ends with 0, but %v. It printed:\n%.1500s\n%s", got.line, err, got.stdout, got.stderr)
	}
}

// typed is a command that has ended.
type typed struct {
	line           string
	args           []string
	exit           int
	stdout, stderr string
	wasSignalled   bool
}

// try types a command before the obstacle. A signal comes later in each attempt, until the command is faster.
func (c *course) try(e errand) (got typed) {
	words := append(strings.Fields(e.command), e.args(c)...)
	timeout := readerTimeout
	if e.moves {
		timeout = moverTimeout
	}
	switch {
	case c.isClear: // A copy or a lag may have to settle first.
		for began := time.Now(); ; {
			if got = c.typeOnce(words, hangLimit.String(), 0); got.exit == cli.ExitOK || time.Since(began) > hangLimit {
				return got
			}
			<-time.After(100 * time.Millisecond)
		}
	case c.isSignalled:
		for signalAt := int64(1); ; signalAt += 1 + signalAt/2 {
			earlier := got
			got = c.typeOnce(words, timeout, signalAt)
			// A signal can come after the change was made. A repeated promotion then finds no standby.
			isRefusedRepeat := earlier.wasSignalled && got.exit == cli.ExitUsage
			if isRefusedRepeat {
				return earlier
			}
			if got.exit == cli.ExitOK || !got.wasSignalled {
				return got
			}
		}
	}
	return c.typeOnce(words, timeout, 0)
}

// typeOnce runs a command. If signalAt is not 0, it is interrupted at that write, to a broker or to its output.
func (c *course) typeOnce(words []string, timeout string, signalAt int64) typed {
	ctx, interrupt := context.WithCancel(c.t.Context())
	defer interrupt()
	var writes atomic.Int64
	onWrite := func() {
		if writes.Add(1) == signalAt {
			interrupt()
		}
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &hookedConn{conn, func() {}, onWrite}, nil
	}
	line := slices.Concat(words, []string{"--admin-addr", c.endpoints, "--timeout", timeout})
	if c.tokenFile != "" {
		line = append(line, "--token-file", c.tokenFile)
	}
	stdout, stderr := &hookedBuffer{onWrite: onWrite}, &hookedBuffer{onWrite: func() {}}
	exit := cli.Execute(ports.With(ctx, ports.Ports{Dial: dial}), commandTree(), line, stdout, stderr)
	return typed{strings.Join(words, " "), words, exit, stdout.text.String(), stderr.text.String(), ctx.Err() != nil}
}

func commandTree() *cobra.Command {
	root := &cobra.Command{Use: "ister", SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(append(cli.NewRecordCommands(), cli.NewCommand())...)
	return root
}

type hookedBuffer struct {
	onWrite func()
	mu      sync.Mutex // guards text
	text    bytes.Buffer
}

func (b *hookedBuffer) Write(p []byte) (int, error) {
	b.onWrite()
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

type hookedConn struct {
	net.Conn
	afterRead, beforeWrite func()
}

func (c *hookedConn) Read(p []byte) (int, error) {
	defer c.afterRead()
	return c.Conn.Read(p)
}

func (c *hookedConn) Write(p []byte) (int, error) {
	c.beforeWrite()
	return c.Conn.Write(p)
}

// ice freezes a node as the others see it: its connections stay open, and nothing passes through them.
type ice struct {
	nodes sync.Map // a listen address -> *sync.RWMutex, which is locked while the node is frozen
}

func (i *ice) cover(o *Options) {
	frozen := &sync.RWMutex{}
	o.Listen = func(network, address string) (net.Listener, error) {
		i.nodes.Store(address, frozen)
		listener, err := net.Listen(network, address)
		if err != nil {
			return nil, err
		}
		return icyListener{listener, frozen}, nil
	}
	o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return icyConn(conn, err, frozen)
	}
}

type icyListener struct {
	net.Listener
	frozen *sync.RWMutex
}

func (l icyListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return icyConn(conn, err, l.frozen)
}

func icyConn(conn net.Conn, err error, frozen *sync.RWMutex) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	awaitThaw := func() {
		frozen.RLock()
		defer frozen.RUnlock()
	}
	return &hookedConn{conn, awaitThaw, awaitThaw}, nil
}

func (c *course) signal() (lift func()) {
	c.isSignalled = true
	return func() {}
}

func (c *course) freeze() (lift func()) {
	c.isFrozen = true
	frozen, _ := c.ice.nodes.Load(c.victim.config.AdminAddr)
	frozen.(*sync.RWMutex).Lock()
	return frozen.(*sync.RWMutex).Unlock
}

// slowStore has no read of orders end. It first adds records that no broker has in its cache.
func (c *course) slowStore() (lift func()) {
	c.orders.offload(40)
	isFast := make(chan struct{})
	c.orders.fail(func(operation string, _ []byte) storeFault {
		if operation == "get" {
			<-isFast
		}
		return storeWorks
	})
	return func() { close(isFast) }
}

// withholdRights has the commands typed by an operator who may read every topic but orders.
func (c *course) withholdRights() (lift func()) {
	token := func(user, role string) string {
		c.mustRun("users", "create", user, "--role", role)
		made, err := c.admin.Access.CreateToken(c.context(), &adminv1.CreateTokenRequest{User: user})
		c.mustNot(err)
		return made.GetToken()
	}
	c.connectAdmin(token("anna", "admin"))
	c.tokenFile = filepath.Join(c.t.TempDir(), "token")
	c.mustNot(os.WriteFile(c.tokenFile, []byte(token("ben", "operator")), 0o600))
	c.mustRun("acls", "allow", "ben", "all", "topic:*")
	c.mustRun("acls", "allow", "ben", "all", "group:*")
	c.mustRun("acls", "deny", "ben", "read", "topic:orders")
	enforce := func(isOn bool) {
		_, err := c.admin.Access.SwitchAccess(c.context(), &adminv1.SwitchAccessRequest{Enabled: isOn})
		c.mustNot(err)
		c.awaitSpread()
	}
	enforce(true)
	return func() {
		enforce(false)
		c.tokenFile = ""
	}
}

// compete gives the topics more replicas, under a throttle that keeps that going.
func (c *course) compete() (lift func()) {
	for _, topic := range c.toMove {
		c.spread(topic, 400)
	}
	c.mustRun("cluster", "moves", "throttle", "64KiB")
	for _, topic := range []string{"moved", "widened", "orders"} {
		c.mustRun("topics", "set-replication", topic, "4")
	}
	return func() { c.mustRun("cluster", "moves", "throttle", "off") }
}

// openTransaction leaves one open in a partition of orders, with acknowledged records behind it.
func (c *course) openTransaction() (lift func()) {
	writer := c.beginTransaction(c.orders, "writer", 1)
	c.spread(c.orders, 20)
	return func() { c.mustNot(writer.EndTransaction(c.context(), kgo.TryAbort)) }
}

// awaitThawed waits until every broker serves again.
func (c *course) awaitThawed() {
	c.awaitImages("no broker is fenced", func(im *metadata.Image) bool {
		return !slices.ContainsFunc(im.SortedNodes(), func(n *metadata.Node) bool { return n.Fenced })
	})
}
