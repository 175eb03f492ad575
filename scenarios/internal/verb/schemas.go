package verb

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/schema"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type schemasStartInputs struct {
	Topics  []string      `json:"topics" required:"true" doc:"topics of the default namespace"`
	Writers int64         `json:"writers" default:"3" min:"1" max:"32" doc:"clients that register at the same time"`
	Every   time.Duration `json:"every" default:"100ms" doc:"how long each client pauses between two schemas"`
}

type schemasWaitInputs struct {
	More int64 `json:"more" required:"true" min:"1" doc:"wait for this many more schemas"`
}

type schemasCounts struct {
	Registered int64 `json:"registered" doc:"schemas that were acknowledged"`
	Deleted    int64 `json:"deleted" doc:"of them, those that were deleted permanently"`
	Unanswered int64 `json:"unanswered" doc:"requests that failed, with an unknown outcome"`
}

type schemasVerdict struct {
	Registered  int64   `json:"registered" doc:"schemas that were acknowledged"`
	Deleted     int64   `json:"deleted" doc:"of them, those that were deleted permanently"`
	Brokers     int64   `json:"brokers" doc:"brokers that were asked for all of them"`
	Missing     int64   `json:"missing" doc:"times that a broker lacks an acknowledged schema, or has another for its id"`
	Undeleted   int64   `json:"undeleted" doc:"times that a broker has a schema that was deleted permanently"`
	GivenTwice  int64   `json:"given_twice" doc:"ids that were acknowledged for two schemas"`
	StaleReads  int64   `json:"stale_reads" doc:"times that another broker did not know what was just acknowledged"`
	Differing   int64   `json:"differing" doc:"brokers whose registry differs from that of the first"`
	Refused     int64   `json:"refused" doc:"invalid records and incompatible schemas that were refused as such"`
	NotRefused  int64   `json:"not_refused" doc:"those that were not"`
	FirstFault  string  `json:"first_fault" doc:"the first of all these, in words"`
	WorstWaitMS float64 `json:"worst_wait_ms" doc:"longest time in which no schema was acknowledged"`
}

func init() {
	needs := []setups.Ability{setups.AbilityAdmin, setups.AbilityGateways}
	define(meta{
		name: "schemas.start", needs: needs, risk: spec.Additive,
		doc: "Have topics validate their values, and let clients register and delete schemas at all brokers. " +
			"A load that starts later writes each record with the newest schema of its topic.",
		command: "for t in {topics}; do ister admin schemas register $t-value <schema>; " +
			"ister admin topics alter $t --config value.schema.validation=payload; done",
	}, withAdmin(startSchemas), nil)
	define(meta{
		name: "schemas.wait", needs: needs, risk: spec.ReadOnly, doc: "Wait until more schemas are registered.",
		command: "<wait for the clients of the registry>", note: "registered {registered}, unanswered {unanswered}",
	}, waitForSchemas, nil)
	define(meta{
		name: "schemas.verify", needs: needs, risk: spec.Additive,
		doc: "Stop registering, compare the registry of every broker with what was acknowledged, " +
			"and try invalid records and incompatible schemas.",
		command: "ister admin schemas list --all-versions", note: "registered {registered}, deleted {deleted}",
		done: areZero("first_fault", "missing", "undeleted", "given_twice", "stale_reads", "differing", "not_refused"),
	}, verifySchemas, nil)
}

// schemaWriters are the clients of the registry in a run.
type schemaWriters struct {
	topics []string
	cancel context.CancelFunc // nil until they start
	work   sync.WaitGroup

	mu         sync.Mutex // guards everything below
	next       int        // numbers the schemas
	newest     map[string]int32
	acked      map[int32]ackedSchema
	ackedAt    time.Time
	unanswered int64
	verdict    schemasVerdict
}

type ackedSchema struct {
	text string
	// A schema whose deletion has begun may be there or not, until that is acknowledged.
	isDeleting, isDeleted bool
}

func (w *schemaWriters) close() {
	if w.cancel != nil {
		w.cancel()
	}
	w.work.Wait()
}

// numberedSchema has one field of bytes, and one that takes none. So a record is the same under all such schemas.
func numberedSchema(n int) client.Schema {
	return client.Schema{Text: fmt.Sprintf(`{"type":"record","name":"Load","fields":[{"name":"payload","type":"bytes"},`+
		`{"name":"revision_%d","type":"null","default":null}]}`, n)}
}

// frame writes a value with the newest schema of its topic, if that has one.
func (w *schemaWriters) frame(topic string, value []byte) []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.newest[topic] == 0 {
		return value
	}
	return append(binary.AppendVarint(schema.AppendHeader(nil, w.newest[topic]), int64(len(value))), value...)
}

// registries returns the registry port of each broker that runs.
func registries(env *ClusterEnv) (all []client.Schemas, _ error) {
	addresses, _ := env.addresses(func(b setups.Broker) string { return b.Gateways.SchemaRegistry })
	scheme := "http://"
	if env.TLS != nil {
		scheme = "https://"
	}
	for _, address := range addresses {
		one, err := client.SchemasAt(scheme+address, env.TLS)
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	if len(all) == 0 {
		return nil, errors.New("no broker has a port for the schema registry: put cluster.gateways before cluster.start")
	}
	return all, nil
}

func startSchemas(ctx context.Context, env *ClusterEnv, admin *client.Client, in schemasStartInputs) (none, error) {
	w := owned[schemaWriters](env)
	registries, err := registries(env)
	switch {
	case err != nil:
		return none{}, err
	case w.cancel != nil:
		return none{}, errors.New("schemas.start has run before: name all topics in one step")
	case len(in.Topics) == 0 || in.Every <= 0:
		return none{}, errors.New("expected at least one topic, and a pause of more than 0")
	}
	w.mu.Lock()
	w.topics, w.newest, w.acked = in.Topics, map[string]int32{}, map[int32]ackedSchema{}
	w.mu.Unlock()
	for _, topic := range in.Topics {
		_, err := w.register(ctx, registries[0], topic)
		if err == nil {
			request := ops.AlterTopicInput{Name: topic, Config: map[string]string{"value.schema.validation": "payload"}}
			_, err = ops.AlterTopic.Call(ctx, admin, request)
		}
		if err != nil {
			return none{}, fmt.Errorf("have topic %s validate its values: %w", topic, err)
		}
	}
	ctx, w.cancel = context.WithCancel(context.WithoutCancel(ctx))
	for writer := range int(in.Writers) {
		w.work.Go(func() {
			for turn := writer; sleep.For(ctx, in.Every) == nil; turn++ {
				if err := w.takeTurn(ctx, env, writer, turn); err != nil && ctx.Err() == nil {
					w.note(func() { w.unanswered++ })
				}
			}
		})
	}
	return none{}, nil
}

// deleteEvery is how often a turn registers a schema only to delete it: its id is the highest, and must not come again.
const deleteEvery = 5

// takeTurn registers a schema at one broker, and looks for it at the next.
func (w *schemaWriters) takeTurn(ctx context.Context, env *ClusterEnv, writer, turn int) error {
	registries, err := registries(env)
	if err != nil {
		return err
	}
	at, other := registries[turn%len(registries)], registries[(turn+1)%len(registries)]
	topic := w.topics[turn/len(registries)%len(w.topics)]
	if turn%deleteEvery == 0 {
		topic = fmt.Sprintf("passing-%d-%d", writer, turn)
	}
	s, err := w.register(ctx, at, topic)
	if err != nil {
		return err
	}
	found, err := other.Lookup(ctx, s.Subject, client.Schema{Text: s.Text}, false)
	if r := client.AsRefusal(err); r != nil && r.Kind == adminv1.Refusal_NOT_FOUND || err == nil && found.ID != s.ID {
		w.note(func() { w.fault(&w.verdict.StaleReads, "id %d was acknowledged, and then not found: %v", s.ID, err) })
	}
	if err != nil || turn%deleteEvery != 0 {
		return err
	}
	w.note(func() { w.acked[s.ID] = ackedSchema{text: s.Text, isDeleting: true} })
	if _, err = other.Delete(ctx, s.Subject, 0, false); err == nil {
		_, err = at.Delete(ctx, s.Subject, 0, true)
	}
	if err == nil {
		w.note(func() { w.acked[s.ID] = ackedSchema{text: s.Text, isDeleted: true}; w.verdict.Deleted++ })
	}
	return err
}

// register gives the values of a topic a schema that nobody had before.
func (w *schemaWriters) register(ctx context.Context, at client.Schemas, topic string) (s client.Schema, err error) {
	w.note(func() { s, w.next = numberedSchema(w.next), w.next+1 })
	subject := topic + "-value"
	id, err := at.Register(ctx, subject, s, false)
	if s.Subject, s.ID = subject, id; err != nil {
		return s, err
	}
	w.note(func() {
		if _, isGiven := w.acked[id]; isGiven {
			w.fault(&w.verdict.GivenTwice, "id %d was acknowledged for two schemas", id)
		}
		if !w.ackedAt.IsZero() {
			w.verdict.WorstWaitMS = max(w.verdict.WorstWaitMS, float64(time.Since(w.ackedAt).Milliseconds()))
		}
		w.acked[id], w.newest[topic], w.ackedAt = ackedSchema{text: s.Text}, id, time.Now()
		w.verdict.Registered++
	})
	return s, nil
}

func (w *schemaWriters) note(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

// fault counts something that must not happen. The caller holds mu, or the writers have ended.
func (w *schemaWriters) fault(count *int64, format string, args ...any) {
	*count++
	w.verdict.FirstFault = cmp.Or(w.verdict.FirstFault, fmt.Sprintf(format, args...))
}

var errNoSchemaWriters = errors.New("nobody registers schemas: put schemas.start before this step")

func waitForSchemas(ctx context.Context, env *ClusterEnv, in schemasWaitInputs) (out schemasCounts, _ error) {
	w := owned[schemaWriters](env)
	if w.cancel == nil {
		return out, errNoSchemaWriters
	}
	count := func() { out = schemasCounts{w.verdict.Registered, w.verdict.Deleted, w.unanswered} }
	w.note(count)
	wanted := out.Registered + in.More
	err := poll(ctx, 20*time.Millisecond, func() (bool, string, error) {
		w.note(count)
		return out.Registered >= wanted, fmt.Sprintf("%d of %d schemas", out.Registered, wanted), nil
	})
	return out, err
}

func verifySchemas(ctx context.Context, env *ClusterEnv, _ none) (schemasVerdict, error) {
	w := owned[schemaWriters](env)
	if w.cancel == nil {
		return schemasVerdict{}, errNoSchemaWriters
	}
	w.close()
	registries, err := registries(env)
	if err != nil {
		return w.verdict, err
	}
	// A request that was given up may still be under way. The leader has decided it before it answers the next one.
	if _, err := w.register(ctx, registries[0], w.topics[0]); err != nil {
		return w.verdict, err
	}
	var first []client.Schema
	for i, at := range registries {
		all, err := at.List(ctx, "", false, true)
		if err != nil {
			return w.verdict, err
		}
		all = w.compare(all)
		isSame := func(a, b client.Schema) bool { return a.Subject == b.Subject && a.Version == b.Version && a.ID == b.ID }
		w.verdict.Brokers++
		if i == 0 {
			first = all
		} else if !slices.EqualFunc(first, all, isSame) {
			w.fault(&w.verdict.Differing, "two brokers list other versions: %d and %d", len(first), len(all))
		}
		_, err = at.Register(ctx, w.topics[0]+"-value", client.Schema{Text: `"string"`}, false)
		w.expectRefusal(client.IsReason(err, "INCOMPATIBLE_SCHEMA"), "an incompatible schema", err)
	}
	err = w.tryInvalidRecords(ctx, env)
	return w.verdict, err
}

// compare judges what one broker lists, and returns the versions of it that all brokers have to agree on.
func (w *schemaWriters) compare(all []client.Schema) []client.Schema {
	texts := map[int32]string{}
	for _, s := range all {
		texts[s.ID] = s.Text
	}
	for id, s := range w.acked {
		switch text := texts[id]; {
		case s.isDeleted && text != "":
			w.fault(&w.verdict.Undeleted, "id %d is there after its permanent deletion", id)
		case !s.isDeleted && text != s.text && (text != "" || !s.isDeleting):
			w.fault(&w.verdict.Missing, "id %d is %q, expected %q", id, text, s.text)
		}
	}
	return slices.DeleteFunc(all,
		func(s client.Schema) bool { return w.acked[s.ID].text == "" || w.acked[s.ID].isDeleting })
}

func (w *schemaWriters) expectRefusal(isRefused bool, what string, err error) {
	if isRefused {
		w.verdict.Refused++
	} else {
		w.fault(&w.verdict.NotRefused, "%s was answered with: %v", what, err)
	}
}

func (w *schemaWriters) tryInvalidRecords(ctx context.Context, env *ClusterEnv) error {
	producer, err := kgo.NewClient(env.bootstrap().Options()...)
	if err != nil {
		return err
	}
	defer producer.Close()
	for _, topic := range w.topics {
		good := w.frame(topic, []byte("payload"))
		for what, value := range map[string][]byte{
			"a record without an id":      []byte("plain"),
			"a record with an unknown id": append(schema.AppendHeader(nil, 1<<30), 0),
			"a record that is cut short":  good[:len(good)-1],
		} {
			err := producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: value}).FirstErr()
			w.expectRefusal(errors.Is(err, kerr.InvalidRecord), what, err)
		}
	}
	return ctx.Err()
}
