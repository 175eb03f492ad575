package standby

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/registry"
	"github.com/ister-mq/ister/internal/schema"
)

// registryReadTimeout bounds one read of another cluster's registry. Callers wait for schemasTimeout at most.
const registryReadTimeout = time.Minute

// registries are the schema registries of other clusters, which all standbys of a node share.
type registries struct {
	mu  sync.Mutex // guards all
	all map[string]*sourceRegistry
}

func (r *registries) of(cluster string) *sourceRegistry {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.all == nil {
		r.all = map[string]*sourceRegistry{}
	}
	if r.all[cluster] == nil {
		r.all[cluster] = &sourceRegistry{cluster: cluster}
	}
	return r.all[cluster]
}

func (r *registries) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = nil
}

// sourceRegistry is the registry of another Ister cluster. It is read from its topic, so it needs only the address and
// credentials that the records need.
type sourceRegistry struct {
	cluster string

	mu sync.Mutex // guards the fields below
	// known is from the last successful read, so it is still available if the source is lost. err is the error of the
	// last read.
	known   registryCopy
	err     error
	began   time.Time     // of the last read that has ended
	reading chan struct{} // is closed when the read under way ends; nil: there is none
}

// registryCopy is a registry up to an offset of its topic. The state never changes, and is nil if there is no topic.
type registryCopy struct {
	state *registry.State
	topic model.TopicID
	end   model.Offset
}

// read returns the registry as it was at asOf or later. If that fails, it returns the last known state with the error.
func (r *sourceRegistry) read(ctx context.Context, s *Standbys, asOf time.Time) (*registry.State, error) {
	ctx, cancel := context.WithTimeout(ctx, schemasTimeout)
	defer cancel()
	for {
		r.mu.Lock()
		known, err, isFresh := r.known, r.err, !r.began.Before(asOf)
		if !isFresh && r.reading == nil && s.ctx.Err() == nil {
			r.reading = make(chan struct{})
			s.work.Go(func() { r.refresh(s, known) })
		}
		ended := r.reading
		r.mu.Unlock()
		if isFresh {
			return known.state, err
		}
		select {
		case <-ended:
		case <-ctx.Done():
			return known.state, cmp.Or(err, ctx.Err())
		}
	}
}

func (r *sourceRegistry) refresh(s *Standbys, known registryCopy) {
	ctx, cancel := context.WithTimeout(s.ctx, registryReadTimeout)
	defer cancel()
	began := time.Now()
	from, err := s.connect(&metadata.Source{Cluster: r.cluster, Topic: model.SchemasTopic.Kafka()})
	if err == nil {
		known, err = from.readRegistry(ctx, known)
		from.close()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.reading)
	r.known, r.err, r.began, r.reading = known, err, began, nil
}

// readRegistry replays the topic of a registry. It returns the known copy if nothing has changed, and also when it
// returns an error.
func (r *remote) readRegistry(ctx context.Context, known registryCopy) (registryCopy, error) {
	found := r.metadata(ctx, r.client)
	if found.isAnswered && isLost(found.err) {
		return known, nil // The source is no Ister, or has no schemas.
	}
	leader := found.leaderOf(0)
	if found.err != nil || leader == model.NoNode {
		return known, cmp.Or(found.err, error(errNoLeader))
	}
	// Read the start first. The end that is read afterwards then lies beyond the whole snapshot that begins at that
	// start.
	start := r.listOffsets(ctx, found.id, leader, query{[]int32{0}, dataapi.TimestampEarliest, false})[0]
	end := r.listOffsets(ctx, found.id, leader, query{[]int32{0}, dataapi.TimestampLatest, false})[0]
	if err := cmp.Or(start.err, end.err); err != nil || known.topic == found.id && known.end == end.offset {
		return known, err
	}
	state := registry.New(noCache{})
	for at := start.offset; at < end.offset; {
		answers, err := r.fetch(ctx, found.id, leader, []want{{0, at, partBytes}})
		if err == nil {
			at, err = replay(state, answers[0], at)
		}
		if err != nil {
			return known, err
		}
	}
	return registryCopy{state, found.id, end.offset}, nil
}

// replay applies the records of a fetch response from an offset on, and returns the offset after them.
func replay(state *registry.State, got fetched, at model.Offset) (model.Offset, error) {
	if got.isOutside {
		return at, fmt.Errorf("its log was written anew while offset %d was read", at)
	}
	for rest := got.records; ; {
		batch, after, h, err := record.Next(rest)
		if err != nil || len(batch) == 0 { // The last batch of an answer may be cut short.
			return at, got.err
		}
		records, err := record.Decode(batch, unpackedMax)
		for i := 0; err == nil && i < len(records); i++ {
			if records[i].Offset >= at && !h.IsControl() {
				err = state.Apply(records[i])
			}
		}
		if err != nil {
			return at, err
		}
		at, rest = max(at, h.NextOffset()), after
	}
}

// noCache is for a registry whose schemas are copied, and never parsed.
type noCache struct{}

func (noCache) Get(*registry.Entry) *schema.Schema  { return nil }
func (noCache) Put(*registry.Entry, *schema.Schema) {}

func (noCache) Likeness(_ *registry.Entry, compute func() schema.Likeness) schema.Likeness {
	return compute()
}
