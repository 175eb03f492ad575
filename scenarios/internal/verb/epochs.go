package verb

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

type watchInputs struct {
	Topics []string `json:"topics" required:"true" doc:"topics"`
}

type watchOutputs struct {
	Topics int64 `json:"topics" doc:"how many topics"`
}

type epochOutputs struct {
	Views      int64  `json:"views" doc:"responses of brokers that were checked"`
	Leaders    int64  `json:"leaders" doc:"pairs of partition and leader epoch that had a leader"`
	Changed    int64  `json:"changed" doc:"partitions of which more than one leader epoch was seen"`
	Unlisted   int64  `json:"unlisted" doc:"brokers that a response left out after an earlier one had listed them, as happens to a fenced one"`
	Conflicts  int64  `json:"conflicts" doc:"leader epochs for which two brokers were named leader"`
	Regressed  int64  `json:"regressed" doc:"times that a broker named an older leader epoch than it had named before"`
	FirstFault string `json:"first_fault" doc:"the first of these, in words"`
}

func init() {
	define(meta{
		name: "epochs.watch", note: "topics {topics}", risk: spec.Additive,
		doc: "Record the leaders and leader epochs that each broker reports, ten times a second until the run " +
			"ends. Brokers that are cut off are asked too.",
		command: "kcat -L -b <each broker>",
	}, epochsWatch, nil)
	define(meta{
		name: "epochs.check", note: "views {views}, changed {changed}, conflicts {conflicts}", risk: spec.ReadOnly,
		doc: "Check what epochs.watch has seen: each leader epoch has one leader, and no broker went back to an " +
			"older one.",
		command: "<compare the answers>",
		done:    append(areZero("first_fault", "conflicts", "regressed"), isNot("views", 0)),
	}, epochsCheck, nil)
}

const (
	epochsEvery   = 100 * time.Millisecond
	epochsTimeout = time.Second
)

// epochWatch collects who led what, as each broker tells it.
type epochWatch struct {
	topics []string
	stop   context.CancelFunc
	wait   sync.WaitGroup
	asking map[string]bool // broker names; only the goroutine that watches uses it

	mu      sync.Mutex
	leaders map[tenure]int32 // guarded by mu
	newest  map[view]int32   // guarded by mu: the newest leader epoch
	first   map[history.Slot]int32
	dropped map[int32]bool // guarded by mu: each broker that was ever listed, and whether it was left out since
	out     epochOutputs   // guarded by mu
}

// tenure is a partition in one of its leader epochs.
type tenure struct {
	history.Slot
	epoch int32
}

// view is a partition as one start of a broker tells it.
type view struct {
	history.Slot
	broker string
}

func epochsWatch(_ context.Context, env *ClusterEnv, in watchInputs) (watchOutputs, error) {
	if env.epochs != nil {
		return watchOutputs{}, errors.New("epochs are watched already: one epochs.watch is enough for a run")
	}
	ctx, cancel := context.WithCancel(context.Background())
	w := &epochWatch{topics: in.Topics, stop: cancel, asking: map[string]bool{}, leaders: map[tenure]int32{}, newest: map[view]int32{}, first: map[history.Slot]int32{}}
	env.epochs = w
	w.wait.Go(func() { w.watch(ctx, env) })
	return watchOutputs{Topics: int64(len(in.Topics))}, nil
}

// watch starts one asker for each broker, as they come.
func (w *epochWatch) watch(ctx context.Context, env *ClusterEnv) {
	ticker := time.NewTicker(epochsEvery)
	defer ticker.Stop()
	for {
		for _, b := range env.Cluster.Brokers() {
			if b.Running && !w.asking[b.Name] {
				w.asking[b.Name] = true
				w.wait.Go(func() { w.ask(ctx, b.Name, b.Kafka, env.TLS) })
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// ask asks one broker again and again. No answer is none: it may be dead.
func (w *epochWatch) ask(ctx context.Context, name, address string, secure *tls.Config) {
	client, err := kgo.NewClient(append(load.OnlyTo(address, secure), kgo.SeedBrokers(address), kgo.RequestRetries(0), kgo.RetryTimeout(epochsTimeout))...)
	if err != nil {
		return // an address that the setup gave, so it does not happen
	}
	defer client.Close()
	for range sleep.Every(ctx, epochsEvery) {
		request := kmsg.NewPtrMetadataRequest()
		for _, topic := range w.topics {
			t := kmsg.NewMetadataRequestTopic()
			t.Topic = kmsg.StringPtr(topic)
			request.Topics = append(request.Topics, t)
		}
		bounded, cancel := context.WithTimeout(ctx, epochsTimeout)
		answer, err := request.RequestWith(bounded, client.SeedBrokers()[0])
		cancel()
		w.note(name, answer, err)
	}
}

func (w *epochWatch) note(broker string, answer *kmsg.MetadataResponse, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		// It may come back as another process, which learns anew: what it says then
		// may be older than what it said before.
		maps.DeleteFunc(w.newest, func(v view, _ int32) bool { return v.broker == broker })
		return
	}
	w.out.Views++
	w.noteListed(answer.Brokers)
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			if t.Topic != nil && p.Leader >= 0 {
				w.add(broker, tenure{history.Slot{Topic: *t.Topic, Partition: p.Partition}, p.LeaderEpoch}, p.Leader)
			}
		}
	}
}

// noteListed counts each broker once that is no longer listed; w.mu is held.
func (w *epochWatch) noteListed(listed []kmsg.MetadataResponseBroker) {
	for id, isCounted := range w.dropped {
		isListed := slices.ContainsFunc(listed, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id })
		if !isListed && !isCounted {
			w.dropped[id] = true
			w.out.Unlisted++
		}
	}
	if w.dropped == nil {
		w.dropped = map[int32]bool{}
	}
	for _, b := range listed {
		if _, isKnown := w.dropped[b.NodeID]; !isKnown {
			w.dropped[b.NodeID] = false
		}
	}
}

// add notes that a broker named a leader; w.mu is held.
func (w *epochWatch) add(broker string, t tenure, leader int32) {
	before, seen := w.leaders[t]
	if !seen {
		w.leaders[t] = leader
		w.out.Leaders++
		if first, known := w.first[t.Slot]; !known {
			w.first[t.Slot] = t.epoch
		} else if first != t.epoch && first >= 0 {
			w.first[t.Slot] = -1 // counted once
			w.out.Changed++
		}
	} else if before != leader {
		w.out.Conflicts++
		w.fault("partition %d of %s: leader epoch %d is of node %d, says %s; another said of node %d", t.Partition, t.Topic, t.epoch, leader, broker, before)
	}
	v := view{t.Slot, broker}
	if newest, known := w.newest[v]; known && t.epoch < newest {
		w.out.Regressed++
		w.fault("partition %d of %s: %s named leader epoch %d after %d", t.Partition, t.Topic, broker, t.epoch, newest)
	}
	w.newest[v] = t.epoch
}

// fault keeps the first fault; w.mu is held.
func (w *epochWatch) fault(format string, args ...any) {
	w.out.FirstFault = cmp.Or(w.out.FirstFault, fmt.Sprintf(format, args...))
}

func (w *epochWatch) close() {
	w.stop()
	w.wait.Wait()
}

func epochsCheck(_ context.Context, env *ClusterEnv, _ none) (epochOutputs, error) {
	w := env.epochs
	if w == nil {
		return epochOutputs{}, errors.New("nobody watched the leader epochs: put epochs.watch before the disturbance")
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.out, nil
}
