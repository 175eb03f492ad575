package node

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	rpc "connectrpc.com/connect"
	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/sim/simnet"
)

// adminMethods has every method of the admin API, by its name without the service.
var adminMethods = sync.OnceValue(func() map[string]protoreflect.MethodDescriptor {
	all := map[string]protoreflect.MethodDescriptor{}
	protoregistry.GlobalFiles.RangeFilesByPackage("ister.admin.v1", func(file protoreflect.FileDescriptor) bool {
		for s := range file.Services().Len() {
			methods := file.Services().Get(s).Methods()
			for m := range methods.Len() {
				all[string(methods.Get(m).Name())] = methods.Get(m)
			}
		}
		return true
	})
	return all
})

func idempotencyOf(method protoreflect.MethodDescriptor) rpc.IdempotencyLevel {
	return rpc.IdempotencyLevel(method.Options().(*descriptorpb.MethodOptions).GetIdempotencyLevel())
}

// adminRig is a virtual cluster whose admin calls and raft entries a test can watch and lose.
type adminRig struct {
	*virtualCluster
	token string // of the caller; "": none

	mu sync.Mutex // guards the fields below
	// onEntry is called before a node stores a raft entry.
	onEntry func(n *virtualNode, entry *raft.Log)
	// entries are those that each node has stored last at an index.
	entries map[*virtualNode]map[uint64]*raft.Log
	// nextChange is what happens to the next request with an id, and lastID the id of the latest.
	nextChange connectionFault
	lastID     string
}

// newAdminRig has to be called in a synctest bubble. Its three nodes are ready, and have the topic "orders".
func newAdminRig(t *testing.T, flags map[string]string) *adminRig {
	c := &virtualCluster{t: t, network: simnet.New(1)}
	c.client = c.network.PowerOn(clientHost)
	r := &adminRig{virtualCluster: c, entries: map[*virtualNode]map[uint64]*raft.Log{}}
	t.Cleanup(func() {
		r.killAll()
		time.Sleep(2 * time.Minute) // virtual: idle connections of the nodes time out
	})
	r.form(flags)
	return r
}

// form starts a new cluster, in the place of any earlier one.
func (r *adminRig) form(flags map[string]string) {
	r.killAll()
	r.nodes = nil
	hosts := []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}
	for _, host := range hosts {
		r.startNode(host, strings.Join(hosts, raftPort+",")+raftPort, flags)
	}
	r.awaitReady(r.nodes...)
	r.createTopic("orders")
}

func (r *adminRig) killAll() {
	for _, n := range r.nodes {
		n.kill()
	}
}

func (r *adminRig) startNode(host, seeds string, flags map[string]string) *virtualNode {
	n := r.newNode(host, seeds, flags)
	n.options.LogLevel = new(slog.LevelVar)
	open := n.options.OpenStore
	n.options.OpenStore = func(dir string, log *slog.Logger) (quorum.Store, raft.SnapshotStore, error) {
		store, snapshots, err := open(dir, log)
		return watchedStore{store, func(entry *raft.Log) { r.noteEntry(n, entry) }}, snapshots, err
	}
	r.nodes = append(r.nodes, n)
	r.start(n)
	return n
}

type watchedStore struct {
	quorum.Store
	before func(*raft.Log)
}

func (s watchedStore) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

func (s watchedStore) StoreLogs(entries []*raft.Log) error {
	for _, entry := range entries {
		s.before(entry)
	}
	return s.Store.StoreLogs(entries)
}

func (r *adminRig) noteEntry(n *virtualNode, entry *raft.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.entries[n] == nil {
		r.entries[n] = map[uint64]*raft.Log{}
	}
	r.entries[n][entry.Index] = new(*entry)
	if r.onEntry != nil {
		r.onEntry(n, entry)
	}
}

// countBatches counts the batches in the controller's log for which the function is true.
func (r *adminRig) countBatches(is func([]metadata.Record) bool) (count int) {
	controller := r.controller()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, entry := range r.entries[controller] {
		start := bytes.Index(entry.Data, []byte("ISMB"))
		if entry.Type != raft.LogCommand || start < 0 {
			continue
		}
		batches, err := metadata.DecodeBatches(entry.Data[start:])
		if err != nil {
			r.t.Fatal(err)
		}
		for _, b := range batches {
			if is(b.Records) {
				count++
			}
		}
	}
	return count
}

func hasRecord[R metadata.Record](records []metadata.Record) bool {
	return slices.ContainsFunc(records, func(r metadata.Record) bool { _, is := r.(R); return is })
}

// connectionFault is how the network between a client and a node fails.
type connectionFault int

const (
	noFault connectionFault = iota
	requestLost
	answerLost
	answerWithheld // The connection stays open, and silent.
)

var requestIDLine = regexp.MustCompile(`Ister-Request-Id: (\S+)`)

// faultyConn lets adminRig.nextChange happen.
type faultyConn struct {
	net.Conn
	rig   *adminRig
	fault connectionFault // guarded by rig.mu
}

func (c *faultyConn) faultAfter(written []byte) connectionFault {
	c.rig.mu.Lock()
	defer c.rig.mu.Unlock()
	if id := requestIDLine.FindSubmatch(written); id != nil {
		c.rig.lastID = string(id[1])
		c.fault = c.rig.nextChange
		c.rig.nextChange = noFault
	}
	return c.fault
}

func (c *faultyConn) Write(b []byte) (int, error) {
	if c.faultAfter(b) == requestLost {
		return len(b), c.Close()
	}
	return c.Conn.Write(b)
}

func (c *faultyConn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		switch fault := c.faultAfter(nil); {
		case fault == answerLost:
			return 0, io.ErrUnexpectedEOF
		case fault != answerWithheld:
			return n, err
		case err != nil:
			return 0, err
		}
	}
}

func (r *adminRig) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := r.client.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &faultyConn{Conn: conn, rig: r}, nil
}

// invoke calls a method with a request in JSON, and gives the answer in JSON without spaces.
func invoke(
	ctx context.Context, over rpc.HTTPClient, base, name, request string, header http.Header,
	options ...rpc.ClientOption,
) (string, error) {
	method := adminMethods()[name]
	message := dynamicpb.NewMessage(method.Input())
	if err := protojson.Unmarshal([]byte(request), message); err != nil {
		panic(fmt.Sprintf("%s %s: %v", name, request, err))
	}
	options = append(options, rpc.WithSchema(method), rpc.WithIdempotency(idempotencyOf(method)),
		rpc.WithResponseInitializer(func(_ rpc.Spec, response any) error {
			*response.(*dynamicpb.Message) = *dynamicpb.NewMessage(method.Output())
			return nil
		}))
	url := fmt.Sprintf("%s/%s/%s", base, method.Parent().FullName(), name)
	call := rpc.NewRequest(message)
	for key := range header {
		call.Header().Set(key, header.Get(key))
	}
	response, err := rpc.NewClient[dynamicpb.Message, dynamicpb.Message](over, url, options...).CallUnary(ctx, call)
	if err != nil {
		return "", err
	}
	answer, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(response.Msg)
	return strings.ReplaceAll(string(answer), " ", ""), err
}

// call calls as the CLI does. It asks the first node first.
func (r *adminRig) call(first *virtualNode, method, request string, timeout time.Duration) (answer string, err error) {
	options := client.Options{Dial: r.dial, Cleartext: true, Token: r.token, RepeatFor: timeout}
	options.Endpoints = []string{first.host + adminPort}
	for _, n := range r.others(first) {
		options.Endpoints = append(options.Endpoints, n.host+adminPort)
	}
	admin, err := client.New(options)
	if err != nil {
		return "", err
	}
	defer admin.Close()
	ctx, cancel := context.WithTimeout(r.t.Context(), timeout)
	defer cancel()
	err = client.Service(admin, func(over rpc.HTTPClient, base string, options ...rpc.ClientOption) error {
		answer, err = invoke(ctx, over, base, method, request, nil, options...)
		return err
	})
	return answer, err
}

// send makes one attempt with the given headers, as names and values in turn.
func (r *adminRig) send(to *virtualNode, method, request string, headers ...string) (string, error) {
	return r.sendUntil(r.t.Context(), to, method, request, headers...)
}

// sendUntil is send for a caller that hangs up when ctx ends.
func (r *adminRig) sendUntil(
	ctx context.Context, to *virtualNode, method, request string, headers ...string,
) (string, error) {
	header := http.Header{}
	if r.token != "" {
		header.Set("Authorization", "Bearer "+r.token)
	}
	for pair := range slices.Chunk(headers, 2) {
		header.Set(pair[0], pair[1])
	}
	over := &http.Client{Transport: &http.Transport{DialContext: r.client.Dial, DisableKeepAlives: true}}
	return invoke(ctx, over, "http://"+to.host+adminPort, method, request, header)
}

// do makes a call that prepares a test. It waits for what the cluster has to get ready first.
func (r *adminRig) do(method, request string, arguments ...any) string {
	r.t.Helper()
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) { // virtual
		answer, err := r.send(r.controller(), method, fmt.Sprintf(request, arguments...))
		if err == nil {
			return answer
		}
		if time.Since(began) > time.Minute {
			r.t.Fatalf("%s: %v", method, err)
		}
	}
}

// field is the first value of a name in an answer, without quotes; "" if there is none.
func field(answer, name string) string {
	if found := regexp.MustCompile(`"` + name + `":"?([^",}]*)`).FindStringSubmatch(answer); found != nil {
		return found[1]
	}
	return ""
}
