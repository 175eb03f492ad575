package app

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/scenarios/internal/effect"
)

const (
	// Of every rareEvery inputs, those at these places are in a transaction, slow or poison, where the test has such.
	rareEvery                       = 50
	transactionAt, slowAt, poisonAt = 3, 30, 45

	// Timestamps begin epochBefore ago, so that the inputs that close all windows, closingAfter later, are in the past
	// and the first are within the default retention.
	epochBefore, closingAfter = 5 * 24 * time.Hour, 48 * time.Hour
	timeStepMax               = time.Minute
	closingMax                = 1000
)

// tape is the inputs in their order. It depends on the seed and the settings, never on timing.
type tape struct {
	config   Config
	sources  map[string]*source          // by topic
	slow     []*source                   // for the first input topic
	encoders map[string]*records.Encoder // by topic; nil for inputs without a schema
	counts   map[string]int              // of partitions, by topic
	keys     []string
	first    int64 // the number in the first id
	epoch    time.Time

	random *rand.Rand
	turn   int
	seqs   map[string]int // by key
	held   [][]input      // of further topics, for each of the next turns
}

// newTape checks the settings of the inputs. The tape can be played once it is loaded.
func newTape(c Config) (_ *tape, err error) {
	t := &tape{
		config: c, encoders: map[string]*records.Encoder{}, first: max(1, c.FirstID), seqs: map[string]int{},
		random: rand.New(rand.NewPCG(uint64(c.Seed), 2)), epoch: c.epoch,
	}
	if t.epoch.IsZero() {
		t.epoch = time.Now().UTC().Add(-epochBefore).Truncate(24 * time.Hour)
	}
	if t.sources, err = c.sources(); err != nil {
		return nil, err
	}
	for _, template := range c.Slow {
		own := c
		own.Template, own.Sample = template, ""
		s, err := newSource(own)
		if err != nil {
			return nil, mistake("slow", "%w", err)
		}
		t.slow = append(t.slow, s)
	}
	return t, nil
}

// load tells the tape how many partitions its topics have.
func (t *tape) load(counts map[string]int) {
	partitions := counts[t.config.Input]
	t.counts, t.keys = counts, spreadKeys(cmp.Or(t.config.Keys, 2*partitions), partitions)
}

// least is how many turns a run needs to have tried all kinds of inputs.
func (t *tape) least() int {
	const comparedMin = 200
	rounds := max(len(t.slow), len(t.config.Poison))
	if t.config.isCompared() {
		return max(comparedMin, rounds*rareEvery)
	}
	return rounds * rareEvery
}

func (t *tape) draw(key string) draw {
	d := draw{turn: t.turn, number: t.first + int64(t.turn), key: key, seq: t.seqs[key] + 1}
	d.at = t.epoch.Add(time.Duration(t.turn) * t.config.TimeStep)
	t.turn++
	return d
}

// next returns the inputs of one turn. Under same-result each id goes to every topic, and to the further ones some
// turns later, so that a join always has something that waits.
func (t *tape) next() ([]input, error) {
	const lag = 8
	inputs, err := t.nextID()
	if err != nil {
		return nil, err
	}
	if t.held = append(t.held, inputs[1:]); len(t.held) <= lag {
		return inputs[:1:1], nil
	}
	due := t.held[0]
	t.held = t.held[1:]
	return append(inputs[:1:1], due...), nil
}

// end returns the inputs that are still held.
func (t *tape) end() []input {
	held := slices.Concat(t.held...)
	t.held = nil
	return held
}

// nextID returns one input, or under same-result one for each topic.
func (t *tape) nextID() ([]input, error) {
	c, topics := t.config, t.topics()
	d := t.draw(t.keys[t.random.IntN(len(t.keys))])
	place, round := d.turn%rareEvery, d.turn/rareEvery
	isSlow, isPoison := place == slowAt && len(t.slow) > 0, place == poisonAt && len(c.Poison) > 0
	if chosen := t.random.IntN(len(topics)); isSlow || isPoison {
		topics = topics[:1]
	} else if !c.isCompared() {
		topics = topics[chosen : chosen+1]
	}
	s := t.sources[c.Input]
	switch {
	case place == transactionAt && c.handedBy() == "":
		return t.inTransaction(topics, d, round)
	case isPoison:
		in, err := t.record(c.Input, s, d)
		return []input{t.poisoned(in, c.Poison[round%len(c.Poison)], d)}, err
	case isSlow:
		t.seqs[d.key]++
		in, err := t.record(c.Input, t.slow[round%len(t.slow)], d)
		return []input{in}, err
	}
	t.seqs[d.key]++
	return t.make(topics, d)
}

// inTransaction returns the inputs of a turn whose first is in a transaction. Of three of those, two are aborted.
func (t *tape) inTransaction(topics []string, d draw, round int) ([]input, error) {
	isCommitted := round%3 == 1
	// A program that reads aborted inputs too must not find their numbers again.
	if isCommitted || t.config.Expect != effect.ExactlyOnce {
		t.seqs[d.key]++
	}
	if !isCommitted { // A join would wait for it in vain.
		topics = topics[:1]
	}
	inputs, err := t.make(topics, d)
	if err == nil {
		inputs[0].isCommitted, inputs[0].isAborted = isCommitted, !isCommitted
	}
	return inputs, err
}

func (t *tape) topics() []string { return append([]string{t.config.Input}, t.config.MoreInputs...) }

// poisoned gives an input another value. It needs no output, unless it can be told by its id among dead letters.
func (t *tape) poisoned(in input, value string, d draw) input {
	if in.record == nil {
		return in
	}
	values := t.sources[t.config.Input].values(d)
	values["id"] = in.id
	in.record.Value = []byte(expand(value, values))
	in.text, in.want, in.isPoison = excerpt(string(in.record.Value)), effect.Want{Max: effect.Unbounded}, true
	if len(t.config.DeadLetters) > 0 && t.sources[t.config.Input].id.read(in.record) == in.id {
		in.want.Min = 1
	}
	return in
}

// forEachKey returns inputs of these topics for every key, with timestamps that are later by so much.
func (t *tape) forEachKey(topics []string, later time.Duration) ([]input, error) {
	var all []input
	for _, topic := range topics {
		n := len(t.keys)
		if s := t.sources[topic]; s.keyField != "" {
			n = max(n, min(len(s.samples), closingMax))
		}
		for i := range n {
			d := draw{turn: i, number: t.first + int64(t.turn+i), key: t.keys[i%len(t.keys)], seq: 1}
			d.at = t.epoch.Add(time.Duration(t.turn)*t.config.TimeStep + later)
			in, err := t.record(topic, t.sources[topic], d)
			if err != nil {
				return nil, err
			}
			all = append(all, in)
		}
	}
	return all, nil
}

func (t *tape) make(topics []string, d draw) (inputs []input, err error) {
	inputs = make([]input, len(topics))
	for i, topic := range topics {
		if inputs[i], err = t.record(topic, t.sources[topic], d); err != nil {
			return nil, err
		}
	}
	return inputs, nil
}

func (t *tape) record(topic string, s *source, d draw) (in input, err error) {
	if in, err = s.make(d); err != nil {
		return input{}, fmt.Errorf("make an input: %w", err)
	}
	r := in.record
	in.text = excerpt(string(r.Value))
	if r.Value, err = t.encoders[topic].Encode(r.Value); err != nil {
		return input{}, fmt.Errorf("input %s %w", excerpt(in.id), err)
	}
	if t.config.handedBy() == "" {
		pad(r, t.config.Seed, d.turn)
	}
	r.Topic, r.Partition = topic, partitionOf(r.Key, t.counts[topic])
	if t.config.isCompared() {
		r.Timestamp, in.id, in.want = d.at, in.id+" of "+topic, effect.Want{Max: effect.Unbounded}
	}
	return in, nil
}
