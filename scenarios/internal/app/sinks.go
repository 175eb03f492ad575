package app

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// sinks are all outputs of a program, as one sink.
type sinks []sink

func (all sinks) String() string { return strings.Join(xslices.Map(all, sink.String), " or ") }

func (all sinks) run(ctx context.Context) {
	var running sync.WaitGroup
	for _, s := range all {
		running.Go(func() { s.run(ctx) })
	}
	running.Wait()
}

func (all sinks) sync(ctx context.Context) error {
	for _, s := range all {
		if err := s.sync(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (all sinks) refresh(ctx context.Context) {
	for _, s := range all {
		s.refresh(ctx)
	}
}

func (all sinks) failure() error { return cmp.Or(xslices.Map(all, sink.failure)...) }

// openSinks opens every output, and starts to read it until life ends.
func (a *App) openSinks(ctx, life context.Context) error {
	c, e := a.config, &a.ledger.evidence
	var all sinks
	defer func() { a.sink = all; a.workers.Go(func() { all.run(life) }) }() // Also to close them after an error.
	open := func(topic string, target int) error {
		ends, err := endOffsets(ctx, a.feeder.client, topic)
		if err != nil {
			return err
		}
		s, err := a.newTopicSink(topic, ends, func(ctx context.Context, s *topicSink, read []*kgo.Record) {
			a.take(ctx, s, target, read)
		})
		if err == nil {
			all = append(all, s)
		}
		return err
	}
	lists := c.outputs()
	if c.isCompared() { // A record that is in another topic is another result.
		lists = slices.Collect(slices.Chunk(c.written(), 1))
	}
	for target, topics := range lists {
		e.Targets = append(e.Targets, strings.Join(topics, " or "))
		for _, topic := range topics {
			if err := open(topic, target); err != nil {
				return err
			}
		}
	}
	for _, topic := range c.DeadLetters {
		if c.isCompared() {
			break
		}
		if err := open(topic, effect.DeadLetter); err != nil {
			return err
		}
	}
	for _, l := range a.listings() {
		all = append(all, a.openListing(ctx, l, len(e.Targets)))
		e.Targets = append(e.Targets, l.name)
	}
	return nil
}

// listings are the outputs that are no topics.
func (a *App) listings() []listing {
	var all []listing
	if a.config.OutputCommand != "" {
		all = append(all, listing{name: commandListing, list: a.runOutputCommand})
	}
	return append(all, a.dependencies.listings...)
}

// take brings records of an output topic into the ledger.
func (a *App) take(ctx context.Context, s *topicSink, target int, read []*kgo.Record) {
	var outputs []effect.Output
	var results []effect.Result
	for _, r := range read {
		at := effect.Position{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset}
		if a.config.isCompared() {
			plain, _ := s.decoded(ctx, r, []records.Part{records.Key, records.Value}) // Else its bytes are compared.
			results = append(results, effect.Result{
				Position: at, Target: target, Key: string(plain.Key), Value: string(plain.Value), Deleted: r.Value == nil,
				At: time.Now(),
			})
			continue
		}
		out := a.outputOf(ctx, s, r, target == effect.DeadLetter)
		out.Position, out.At, out.Target = at, time.Now(), target
		outputs = append(outputs, out)
	}
	a.ledger.add(outputs)
	a.ledger.addResults(results)
}

// outputOf reads a record. A dead letter may be the input itself, or have it anywhere inside.
func (a *App) outputOf(ctx context.Context, s *topicSink, r *kgo.Record, isDeadLetter bool) effect.Output {
	plain, problem := s.decoded(ctx, r, a.extractor.parts())
	out := a.extractor.record(plain)
	if out.ID == "" && problem != nil {
		out.Text = excerpt(problem.Error())
	}
	if own := a.inputID; isDeadLetter { // The envelope and the input's own members may have ids too.
		candidates := append(own.search(plain.Value), own.read(plain), out.ID)
		awaited, _ := xslices.Find(candidates, a.ledger.awaits)
		known, _ := xslices.Find(slices.Concat([]string{own.read(plain), out.ID}, candidates), a.ledger.knows)
		out.ID = cmp.Or(awaited, known)
	}
	return out
}

// elsewhere looks for the inputs that lack outputs in the other topics that the program has written. A topic that
// has most of the other inputs too is no place for failures, and does not count.
func (a *App) elsewhere(ctx context.Context) (map[string]string, error) {
	lacking, found := a.ledger.lacking(), map[string]string{}
	if len(lacking) == 0 {
		return nil, nil
	}
	for _, topic := range a.sideTopics() {
		ids, err := a.idsIn(ctx, topic)
		if err != nil {
			return nil, fmt.Errorf("look for the missing inputs in topic %s: %w", topic, err)
		}
		total := len(ids)
		maps.DeleteFunc(ids, func(id, _ string) bool { return !lacking[id] })
		if others := total - len(ids); 2*others < a.ledger.tally().inputs-len(lacking) {
			maps.Copy(found, ids)
		}
	}
	return found, nil
}

// reached looks for the inputs that lack outputs in the topics between the program's stages. It only explains a loss, so
// a topic that cannot be read is passed over.
func (a *App) reached(ctx context.Context) map[string]string {
	lacking, found := a.ledger.lacking(), map[string]string{}
	var writing, fetching []string
	for _, s := range a.proxy.Statuses() {
		writing, fetching = append(writing, s.Writing...), append(fetching, s.Fetching...)
	}
	for _, topic := range distinct(writing) {
		isInput := a.ledger.partitions[intercept.Partition{Topic: topic}] != nil
		if len(lacking) == 0 || isInput || !slices.Contains(fetching, topic) {
			continue
		}
		ids, _ := a.idsIn(ctx, topic)
		for id := range lacking {
			if ids[id] != "" {
				found[id] = strings.TrimPrefix(found[id]+" and "+topic, " and ")
			}
		}
	}
	return found
}

// sideTopics are those that the program writes, does not read again, and is not said to write.
func (a *App) sideTopics() []string {
	var writing []string
	taken := a.config.written()
	for _, s := range a.proxy.Statuses() {
		writing, taken = append(writing, s.Writing...), slices.Concat(taken, s.Fetching, s.Missing)
	}
	return slices.DeleteFunc(distinct(writing), func(topic string) bool { return slices.Contains(taken, topic) })
}

// idsIn returns the topic by the id of each input that it has.
func (a *App) idsIn(ctx context.Context, topic string) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, a.syncMax())
	defer cancel()
	from, err := startOffsets(ctx, a.feeder.client, topic)
	if err != nil {
		return nil, err
	}
	ids := map[string]string{}
	s, err := a.newTopicSink(topic, from, func(ctx context.Context, s *topicSink, read []*kgo.Record) {
		for _, r := range read {
			if id := a.outputOf(ctx, s, r, true).ID; id != "" {
				ids[id] = topic
			}
		}
	})
	if err != nil {
		return nil, err
	}
	var reading sync.WaitGroup
	reading.Go(func() { s.run(ctx) })
	err = s.sync(ctx)
	cancel()
	reading.Wait()
	return ids, err
}
