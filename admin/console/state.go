package console

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/health"
	"github.com/ister-mq/ister/admin/ops"
)

const (
	// lookEvery is the least time between two looks at the cluster, however many pages are open.
	lookEvery = time.Second
	// lookTimeout bounds one look. A cluster without a controller answers late.
	lookTimeout = 10 * time.Second
	// accessTimeout bounds the question who looks. The health checks wait as long for a controller.
	accessTimeout = 3 * time.Second
	// looksMax bounds the looks that are under way, each for another login.
	looksMax = 8
	// operationsMax bounds the operations that the page is told of, newest first.
	operationsMax = 50
	// actor is how the admin API records who looks.
	actor = "ui"
)

// state is what the page shows of the cluster as a whole. Messages of the admin API keep
// its JSON. What could not be read is null.
type state struct {
	Self       int32             `json:"self"` // the broker that serves the page
	Health     health.Report     `json:"health"`
	Brokers    []json.RawMessage `json:"brokers"`
	Members    []json.RawMessage `json:"members"`
	Balance    json.RawMessage   `json:"balance"`
	Wanted     *ops.Wanted       `json:"wanted"`
	Operations []json.RawMessage `json:"operations"`
	Nodes      []node            `json:"nodes"`
	Access     json.RawMessage   `json:"access"` // who looks, and what he may
	// Session differs between two logins. Tabs share the cookie, so one learns from this of a login in another.
	Session string `json:"session"`
	// Denied is set for a user who may not describe the cluster. Only Access and Session are set with it.
	Denied map[string]any `json:"denied,omitempty"`
}

// node is what one broker says of itself.
type node struct {
	ID       int32    `json:"id"` // 0: not admitted to a cluster
	Address  string   `json:"address"`
	Answers  bool     `json:"answers"`
	WaitsFor []string `json:"waits_for"` // why it is not ready
	DiskFree *float64 `json:"disk_free"` // bytes
	DiskSize *float64 `json:"disk_size"`
	Traffic  *traffic `json:"traffic"`
}

// traffic holds counters since the broker started; the page shows how they change.
type traffic struct {
	Writes       float64 `json:"writes"` // acknowledged writes to partitions
	WrittenBytes float64 `json:"written_bytes"`
	ReadBytes    float64 `json:"read_bytes"` // by consumers
	// Latency counts writes by the seconds until their acknowledgement: how many took at
	// most so long. The last bucket has no bound and is left out.
	Latency map[string]float64 `json:"latency"`
}

// watcher answers GET /ui/state.
type watcher struct {
	options Options
	turns   chan struct{} // a semaphore for the looks at the cluster

	mu sync.Mutex // guards looks
	// looks has the latest look of each login. Requests share one while it is under way, and for lookEvery afterwards.
	looks map[string]*look
}

type look struct {
	done chan struct{}
	// These are set before done is closed.
	seen []byte
	err  error
}

func newWatcher(options Options) *watcher {
	return &watcher{options: options, turns: make(chan struct{}, looksMax), looks: map[string]*look{}}
}

// ServeHTTP implements http.Handler.
func (w *watcher) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	as := w.options.client(r)
	w.mu.Lock()
	l, isShared := w.looks[as.Token]
	if !isShared {
		l = &look{done: make(chan struct{})}
		w.looks[as.Token] = l
	}
	w.mu.Unlock()
	if !isShared {
		// Other requests may wait for this look, so it does not end with this one.
		l.seen, l.err = w.look(context.WithoutCancel(r.Context()), as)
		close(l.done)
		w.expire(as.Token, l)
	}
	<-l.done
	if l.err != nil {
		writeError(out, http.StatusServiceUnavailable, l.err)
		return
	}
	out.Header().Set("Content-Type", "application/json")
	_, _ = out.Write(l.seen) // the caller is gone if this fails
}

// expire forgets a look after lookEvery, or at once if it has failed.
func (w *watcher) expire(token string, l *look) {
	forget := func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.looks, token)
	}
	if l.err != nil {
		forget()
		return
	}
	time.AfterFunc(lookEvery, forget)
}

// look returns the state as JSON.
func (w *watcher) look(ctx context.Context, as client.Options) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	select {
	case w.turns <- struct{}{}:
		defer func() { <-w.turns }()
	case <-ctx.Done():
		return nil, fmt.Errorf("this broker is reading the cluster for %d other users already", looksMax)
	}
	// Only the controller answers GetAccess. Without one, that must not use up the time of the diagnosis.
	var who *adminv1.GetAccessResponse
	var whoErr error
	var asked sync.WaitGroup
	asked.Go(func() { who, whoErr = accessOf(ctx, as) })
	facts, err := health.Gather(ctx, as)
	asked.Wait()

	var seen state
	switch refusal := client.AsRefusal(whoErr); {
	case refusal != nil && refusal.Kind == adminv1.Refusal_UNAUTHENTICATED:
		return nil, whoErr
	case client.IsReason(err, "NOT_AUTHORIZED"):
		seen.Denied = problemOf(err)
	case err != nil:
		return nil, err
	default:
		seen = stateOf(facts, w.options.Admin)
	}
	seen.Session = fmt.Sprintf("%.8x", sha256.Sum256([]byte(as.Token)))
	if whoErr == nil {
		seen.Access = encode(who)
	}
	return json.Marshal(seen)
}

func accessOf(ctx context.Context, as client.Options) (*adminv1.GetAccessResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, accessTimeout)
	defer cancel()
	admin, err := client.New(as)
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	return admin.Access.GetAccess(ctx, &adminv1.GetAccessRequest{})
}

func stateOf(f health.Facts, self string) state {
	s := state{Health: health.Judge(f), Nodes: []node{}}
	if f.Brokers != nil {
		s.Brokers = encodeAll(f.Brokers)
	}
	if f.Members != nil {
		s.Members = encodeAll(f.Members.GetMembers())
	}
	if f.Balance != nil {
		s.Balance = encode(f.Balance)
		s.Wanted = new(ops.WantedOf(f.Wanted))
	}
	if f.Operations != nil {
		newest := f.Operations.GetOperations()
		s.Operations = encodeAll(newest[:min(len(newest), operationsMax)])
	}
	for _, n := range f.Nodes {
		if n.Address == self {
			s.Self = n.ID
		}
		s.Nodes = append(s.Nodes, nodeOf(n))
	}
	return s
}

func nodeOf(n health.Node) node {
	out := node{ID: n.ID, Address: n.Address, Answers: n.Status != nil, WaitsFor: n.Status.GetNotReadyReasons()}
	if n.Metrics == nil {
		return out
	}
	out.DiskFree = metric(n.Metrics, "ister_disk_free_bytes")
	out.DiskSize = metric(n.Metrics, "ister_disk_capacity_bytes")
	out.Traffic = &traffic{
		Writes:       n.Metrics[`ister_produce_requests_total{outcome="accepted"}`],
		WrittenBytes: n.Metrics["ister_produce_bytes_total"],
		ReadBytes:    n.Metrics[`ister_fetch_bytes_total{to="consumer"}`],
		Latency:      map[string]float64{},
	}
	for name, count := range n.Metrics {
		bound, isBucket := strings.CutPrefix(name, `ister_produce_latency_seconds_bucket{le="`)
		bound = strings.TrimSuffix(bound, `"}`)
		if _, err := strconv.ParseFloat(bound, 64); isBucket && err == nil && bound != "+Inf" {
			out.Traffic.Latency[bound] = count
		}
	}
	return out
}

// metric is nil when the broker does not say it.
func metric(metrics map[string]float64, name string) *float64 {
	value, ok := metrics[name]
	if !ok {
		return nil
	}
	return &value
}

func encodeAll[M proto.Message](messages []M) []json.RawMessage {
	out := make([]json.RawMessage, len(messages))
	for i, m := range messages {
		out[i] = encode(m)
	}
	return out
}

// encode writes a message as the admin API does, so that the page reads one kind of JSON.
func encode(m proto.Message) json.RawMessage {
	raw, err := protojson.MarshalOptions{UseProtoNames: true, EmitUnpopulated: true}.Marshal(m)
	if err != nil {
		return json.RawMessage("null") // only text that is not UTF-8 cannot be encoded
	}
	return raw
}
