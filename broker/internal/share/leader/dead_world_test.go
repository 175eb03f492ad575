package leader

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/kafka"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/share"
	"github.com/ister-mq/ister/broker/internal/telemetry"
)

// letterWorld is two nodes on real metadata. Node 1 leads the topic "work", which the group "g" reads, and node 2 the
// topic "dead" if a test creates it. Every stored state is checked: each given-up record that it marks as done must
// have its dead letter.
type letterWorld struct {
	t       *testing.T
	sharing *Sharing // of node 1
	metrics *telemetry.Metrics
	source  model.Partition

	mu       sync.Mutex // guards what follows
	im       *metadata.Image
	handlers map[string]peer.Handler // of node 2
	batches  [][]byte                // of the source
	logStart model.Offset
	kept     share.State
	owed     map[model.Offset]bool // the records that the member never accepts
	letters  map[model.Offset][]record.Rec
	log      bytes.Buffer
	// The errors of reads, appends and the coordinator; nil: they work.
	readErr, appendErr, keepErr error
	commitTime                  time.Duration
}

// letterNode is the world as one node has it.
type letterNode struct {
	*letterWorld
	id model.NodeID
}

var worker = kafka.ShareMember{Group: "g", Member: "m"}

func newLetterWorld(t *testing.T, settings map[string]string) *letterWorld {
	w := &letterWorld{
		t: t, im: metadata.Empty(), handlers: map[string]peer.Handler{},
		owed: map[model.Offset]bool{}, letters: map[model.Offset][]record.Rec{},
	}
	form := &metadata.FormCluster{Cluster: "c"}
	for id := range model.NodeID(2) {
		name := fmt.Sprint("n", id)
		form.Nodes = append(form.Nodes, metadata.NewNode{ID: id + 1, Incarnation: model.Incarnation(name),
			Endpoints: metadata.Endpoints{Kafka: name + ":1", Admin: name + ":2", Raft: name + ":3"}})
	}
	w.must(form)
	for _, n := range form.Nodes {
		r := w.must(&metadata.RegisterNode{
			Levels: metadata.Supported, ID: n.ID, Cluster: "c", Incarnation: n.Incarnation, Endpoints: n.Endpoints,
			Clean: true,
		})
		w.must(&metadata.UnfenceNode{ID: n.ID, Epoch: r.(*metadata.NodeResult).Epoch})
	}
	w.create("work", 1, nil)
	w.source = w.im.TopicByKafkaName("work").Partitions[0].ID
	w.configure(map[string]string{metadata.KeyDeadLetterTopic: "dead", metadata.KeyShareLocksMax: "10000"})
	w.configure(settings)
	other := letterNode{w, 2}
	t.Cleanup(Start(Config{Control: other, Log: other, States: other, Peers: other}).Close)
	w.startLeader()
	return w
}

// startLeader replaces the leader of the source by one that knows only what was kept.
func (w *letterWorld) startLeader() {
	if w.sharing != nil {
		w.sharing.Close()
	}
	n := letterNode{w, 1}
	w.metrics = telemetry.NewMetrics()
	w.sharing = Start(Config{
		Control: n, Log: n, States: n, Peers: n, Metrics: w.metrics, Logger: slog.New(slog.NewTextHandler(w, nil)),
	})
	w.t.Cleanup(w.sharing.Close)
}

func (w *letterWorld) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func topicName(name string) model.TopicName {
	return model.TopicName{Namespace: model.DefaultNamespace, Topic: name}
}

func (w *letterWorld) create(name string, on model.NodeID, config map[string]string) {
	w.must(&metadata.CreateTopic{Name: topicName(name), Assignment: [][]model.NodeID{{on}}, Config: config})
}

func limitOf(bytes int) map[string]string {
	return map[string]string{metadata.KeyMaxMessage: strconv.Itoa(bytes)}
}

func (w *letterWorld) configure(settings map[string]string) {
	w.must(&metadata.ConfigureGroup{Group: "g", Set: settings})
}

func (w *letterWorld) must(cmd metadata.Command) any {
	w.t.Helper()
	r, err := w.Propose(w.t.Context(), cmd)
	if err != nil {
		w.t.Fatalf("%T: %v", cmd, err)
	}
	return r
}

func (w *letterWorld) Propose(_ context.Context, cmd metadata.Command) (any, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	d, err := metadata.Decide(w.im, cmd, metadata.Env{Now: time.Unix(0, 0), NewUUID: func() [16]byte {
		return [16]byte{15: byte(w.im.Revision)}
	}})
	if err == nil && len(d.Records) > 0 {
		w.im, _ = w.im.Apply(metadata.Batch{Base: w.im.Revision, Records: d.Records})
	}
	return d.Result, err
}

func (w *letterWorld) Image() (im *metadata.Image) {
	w.set(func() { im = w.im })
	return im
}

func (n letterNode) Self() (model.NodeID, model.NodeEpoch) { return n.id, 1 }

func (letterNode) LeaseValid() bool { return true }

func (letterNode) Voters() []model.NodeID { return nil }

// Write takes the log of node 1.
func (w *letterWorld) Write(line []byte) (int, error) {
	w.set(func() { w.log.Write(line) })
	return len(line), nil
}

func (n letterNode) Handle(name string, _ peer.Access, handler peer.Handler) {
	if n.id == 2 {
		n.handlers[name] = handler
	}
}

func (n letterNode) Call(ctx context.Context, _ peer.Target, name string, request, _ any) error {
	raw, err := json.Marshal(request)
	if err != nil || len(raw) > peer.ControlSizeMax {
		return errors.Join(err, errors.New("the message is too long"))
	}
	_, err = n.handlers[name](ctx, peer.Identity{Node: n.id}, raw)
	return err
}

// produce appends one batch to the source.
func (w *letterWorld) produce(codec record.Codec, records ...record.Rec) {
	w.batches = append(w.batches, record.Build(record.BuildOptions{BaseOffset: w.end(), Codec: codec}, records...))
}

func (w *letterWorld) end() model.Offset {
	if len(w.batches) == 0 {
		return 0
	}
	h, _, _ := record.Parse(w.batches[len(w.batches)-1])
	return h.NextOffset()
}

func (w *letterWorld) Fetch(_ context.Context, r *dataapi.FetchRequest) dataapi.FetchResponse {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := dataapi.FetchResult{HighWatermark: w.end(), LogStart: w.logStart, Err: w.readErr}
	from := r.Partitions[0].Offset
	if from < w.logStart {
		out.Err = refusal.New(refusal.OffsetOutOfRange, "", "", "")
	}
	for _, b := range w.batches {
		if h, _, _ := record.Parse(b); out.Err == nil && h.LastOffset() >= from {
			if len(out.Records) > 0 && len(out.Records)+len(b) > r.MaxBytes {
				break
			}
			out.Records = append(out.Records, b...)
		}
	}
	return dataapi.FetchResponse{Partitions: []dataapi.FetchResult{out}}
}

func (*letterWorld) OffsetForLeaderEpoch(context.Context, []dataapi.EpochQuery) []dataapi.EpochAnswer {
	panic("no partition of this world has had a loss")
}

func (*letterWorld) ListOffsets(context.Context, []dataapi.OffsetQuery) []dataapi.OffsetAnswer {
	return []dataapi.OffsetAnswer{{}}
}

// Produce is the log of any dead letter topic.
func (w *letterWorld) Produce(r *dataapi.ProduceRequest, done func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer time.AfterFunc(w.commitTime, done)
	part := r.Partitions[0]
	if r.Results[0].Err = w.appendErr; part.Batch.Size() > w.im.Topics.Get(part.ID.Topic).MaxMessageBytes() {
		r.Results[0].Err = refusal.New(refusal.BatchTooLarge, "", "", "")
	}
	if r.Results[0].Err != nil {
		return
	}
	letters, err := record.Decode(bytes.Clone(part.Batch.Bytes()), record.MaxBatchBytes)
	if err != nil {
		w.t.Error(err)
	}
	for _, l := range letters {
		at, err := strconv.Atoi(header(l, headerOffset))
		if err != nil { // Only the record itself had room. Tests name such records by their keys.
			at, _ = strconv.Atoi(string(l.Key))
		}
		w.letters[model.Offset(at)] = append(w.letters[model.Offset(at)], l)
	}
}

func header(r record.Rec, key string) string {
	for _, h := range r.Headers {
		if h.Key == key {
			return string(h.Value)
		}
	}
	return ""
}

func (w *letterWorld) Shared(context.Context, *group.ShareRequest) (out group.Shared, err error) {
	w.set(func() { out.State, err = w.kept, w.keepErr })
	return out, err
}

func (w *letterWorld) KeepShared(_ context.Context, r *group.ShareRequest) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.keepErr != nil {
		return w.keepErr
	}
	if err := r.State.Check(); err != nil || !r.State.Follows(w.kept) {
		w.t.Errorf("%v cannot follow %v: %v", r.State, w.kept, err)
	}
	w.kept = *r.State
	for _, done := range append(w.kept.Runs[:len(w.kept.Runs):len(w.kept.Runs)],
		share.Run{Last: w.kept.Start - 1, Fate: share.Done}) {
		for at := done.First; at <= done.Last && done.Fate == share.Done; at++ {
			if w.owed[at] && len(w.letters[at]) == 0 {
				w.t.Errorf("record %d is done and has no dead letter", at)
				return nil
			}
		}
	}
	return nil
}

func (*letterWorld) OnShareReset(func(group.ID, []model.Partition)) {}

// fetch locks what the member can have.
func (w *letterWorld) fetch() (out []share.Locked) {
	request := &kafka.ShareFetch{
		Partitions: []model.Partition{w.source}, RecordsMax: 10_000, Reads: dataapi.FetchRequest{MaxBytes: 2 << 20},
	}
	for _, p := range w.sharing.FetchShares(w.t.Context(), worker, request).Partitions {
		out = append(out, p.Locked...)
	}
	return out
}

// answer acknowledges locked records in one request.
func (w *letterWorld) answer(locked []share.Locked, choose func(model.Offset) share.Answer) error {
	all := kafka.ShareAcknowledgement{ID: w.source}
	for _, l := range locked {
		a := share.Acknowledgement{First: l.First, Last: l.Last}
		for at := l.First; at <= l.Last; at++ {
			a.Answers = append(a.Answers, choose(at))
			w.set(func() { w.owed[at] = choose(at) != share.Accept })
		}
		all.Answers = append(all.Answers, a)
	}
	return w.sharing.AcknowledgeShares(w.t.Context(), worker, []kafka.ShareAcknowledgement{all})[0]
}

func rejectAll(model.Offset) share.Answer { return share.Reject }

// drain answers until the group is done with all records.
func (w *letterWorld) drain(choose func(model.Offset) share.Answer) {
	w.t.Helper()
	for began := time.Now(); ; time.Sleep(tickInterval) {
		for locked := w.fetch(); len(locked) > 0; locked = w.fetch() {
			_ = w.answer(locked, choose) // What it could not keep comes again, or is kept later.
		}
		var kept share.State
		w.set(func() { kept = w.kept })
		if kept.Start == w.end() {
			return
		}
		if time.Since(began) > time.Minute {
			w.t.Fatalf("the group stays at %v", kept)
		}
	}
}

// told is the log of node 1 and its metrics of dead letters.
func (w *letterWorld) told() (all string) {
	page := httptest.NewRecorder()
	w.metrics.Handler().ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	w.set(func() { all = w.log.String() })
	for line := range strings.Lines(page.Body.String()) {
		if strings.HasPrefix(line, "ister_share_dead") {
			all += line
		}
	}
	return all
}

func (w *letterWorld) expectTold(parts ...string) {
	w.t.Helper()
	told := w.told()
	for _, part := range parts {
		if text, isAbsent := strings.CutPrefix(part, "!"); strings.Contains(told, text) == isAbsent {
			w.t.Errorf("expected %q in\n%s", part, told)
		}
	}
}
