package explore

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/nemesis"
)

// defaultSetup is the one that a file need not name.
const defaultSetup = "process"

// Target is the setup and the machine that plans run on.
type Target struct {
	Setup string
	// IsKafka says that the brokers are Apache Kafka's.
	IsKafka bool
	// IsOwn says that the runner starts the brokers itself, in any number and with any flags.
	IsOwn bool
	// CanUpgrade says that there is a second build.
	CanUpgrade bool
	// Clients are those that are installed, beside the runner's own. They may be set until the first draw.
	Clients []string
	// Can is nil if the setup has what the steps of a file need.
	Can func(file []byte) error
}

// Space is everything that can be drawn for a target.
type Space struct {
	Target
	// LeftOut says why an operation, a fault or an oracle is not drawn, by its name.
	LeftOut map[string]string

	sizes      []int
	operations []*Operation
	kinds      []*nemesis.Kind
	checks     Checks
	pairs      []string // sorted
}

// ErrNoFaults says that a setup can do no fault.
var ErrNoFaults = errors.New("it can do none of the faults")

// NewSpace asks the target for each operation, fault and oracle whether it can do it.
func NewSpace(t Target) (*Space, error) {
	s := &Space{Target: t, LeftOut: map[string]string{}, sizes: []int{3}}
	if t.IsOwn {
		s.sizes = []int{1, 3, 3, 3, 3, 4, 4}
	}
	s.findOperations()
	s.findKinds()
	s.findChecks()
	if len(s.kinds) == 0 {
		return nil, fmt.Errorf("%w: %s", ErrNoFaults, s.LeftOut[nemesis.Kill])
	}
	s.findPairs()
	return s, nil
}

// can reports that the target can run a plan, and else notes why not.
func (s *Space) can(name string, p Plan) bool {
	p.Partitions = 1
	err := s.Can(s.File(p, "probe"))
	if err != nil {
		s.LeftOut[name] = err.Error()
	}
	return err == nil
}

func (s *Space) findOperations() {
	for _, o := range operations {
		size, hasSize := xslices.Find(o.Brokers, func(n int) bool { return slices.Contains(s.sizes, n) })
		switch {
		case s.IsKafka && !o.ForKafka, !s.IsKafka && !o.ForIster:
		case o.Name == Upgrade && !s.CanUpgrade:
			s.LeftOut[o.Name] = "no second build is given"
		case !hasSize:
			s.LeftOut[o.Name] = fmt.Sprintf("it needs a cluster of %d brokers", o.Brokers[0])
		case s.can(o.Name, Plan{Brokers: size, Operation: o}):
			s.operations = append(s.operations, o)
		}
	}
}

// operationsOn lists the operations that fit a size of cluster. Where none does, nil stands for faults alone.
func (s *Space) operationsOn(size int) []*Operation {
	fitting := xslices.Filter(s.operations, func(o *Operation) bool { return slices.Contains(o.Brokers, size) })
	if len(fitting) == 0 {
		return []*Operation{nil}
	}
	return fitting
}

func (s *Space) findKinds() {
	for i := range nemesis.Kinds {
		k := &nemesis.Kinds[i]
		f := Fault{Kind: k, Broker: brokersOf(k, nil)[0], For: time.Second}
		switch {
		case k.Name == nemesis.OneWay && s.Setup != defaultSetup:
			s.LeftOut[k.Name] = "only the setup process cuts one direction"
		case k.Effect == nemesis.Damages && s.IsKafka:
			s.LeftOut[k.Name] = "Apache Kafka does not promise to repair a replica's files"
		case k.TurnsClientsAway && s.IsKafka:
			s.LeftOut[k.Name] = "max.connections does not bound the listener that Kafka's brokers share with clients"
		case s.can(k.Name, Plan{Brokers: replicas, Faults: []Fault{f}}):
			s.kinds = append(s.kinds, k)
		}
	}
}

func (s *Space) findChecks() {
	s.checks = CheckLiveness | CheckGivenUp
	if s.can("recovery", Plan{Brokers: replicas, Checks: CheckRecovery}) {
		s.checks |= CheckRecovery
	}
	if s.IsKafka {
		s.LeftOut["health"] = "Apache Kafka has no such command"
	} else if s.can("health", Plan{Brokers: replicas, Checks: CheckAllClear}) {
		s.checks |= CheckHealth | CheckAllClear
	}
	// Elsewhere a proxy may stand in front of a broker, which accepts connections whether or not the broker does.
	if s.Setup == defaultSetup {
		s.checks |= CheckConnections
	}
	// A rebalance would also move the topics of whoever owns an attached cluster.
	if s.IsOwn {
		s.checks |= CheckLeaders
	}
}

// brokersOf lists what a fault may hit beside an operation. What is listed twice is drawn twice as often.
func brokersOf(k *nemesis.Kind, o *Operation) []string {
	switch {
	case k.OnStore:
		return []string{""}
	case o != nil && o.Subject != "":
		return []string{"b1", "b2", "b3", all}
	}
	return []string{controller, controller, other, other, follower, leader, all}
}

// findPairs lists the pairs that some valid plan has.
func (s *Space) findPairs() {
	found := map[string]bool{}
	for _, size := range slices.Compact(slices.Clone(s.sizes)) {
		for _, o := range s.operationsOn(size) {
			var faults []Fault
			for _, k := range s.kinds {
				for _, broker := range slices.Compact(brokersOf(k, o)) {
					faults = append(faults, Fault{Kind: k, Broker: broker})
				}
			}
			note := func(faults ...Fault) {
				if p := (Plan{Brokers: size, Operation: o, Faults: faults}); p.IsValid() {
					for _, pair := range p.pairs() {
						found[pair] = true
					}
				}
			}
			for _, first := range faults {
				note(first)
				for _, second := range faults {
					note(first, second)
				}
			}
		}
	}
	for pair := range found {
		s.pairs = append(s.pairs, pair)
	}
	slices.Sort(s.pairs)
}

const (
	// candidates is how many valid plans are compared for each that is drawn.
	candidates = 60
	// attemptsMax bounds the search for them.
	attemptsMax = 20_000
	// instant is the shortest fault, and the unit of the brief ones.
	instant = 100 * time.Millisecond
	// aloneMax bounds how long the first broker is back before the others.
	aloneMax = 16 * time.Second
)

// Draw returns the plan with the most that is new among some valid ones. It reports false if all are shunned.
func (s *Space) Draw(rng *rand.Rand, tried *Coverage, isShunned func(Plan) bool) (Plan, bool) {
	// The size and the number of faults are drawn first. Otherwise those with the most pairs would always win.
	size, count := nemesis.OneOf(rng, s.sizes...), nemesis.OneOf(rng, 1, 2, 2, 2, 3, 3)
	if size < replicas {
		count = nemesis.OneOf(rng, 1, 1, 1, 2) // A second fault can only be one of the store.
	}
	// On a single broker no other replica makes up for a fault, and a run is short. Those few plans come early.
	if rng.IntN(2) == 0 && s.hasUntriedSingle(tried, isShunned) {
		size, count = 1, 1
	}
	for _, shape := range []struct{ size, faults int }{{size, count}, {replicas, 1}} {
		best, bestScore, seen := Plan{}, -1.0, 0
		for attempt := 0; attempt < attemptsMax && seen < candidates; attempt++ {
			p := s.candidate(rng, shape.size, shape.faults)
			if !p.IsValid() || isShunned(p) {
				continue
			}
			seen++
			if score := tried.novelty(p); score > bestScore {
				best, bestScore = p, score
			}
		}
		if seen > 0 {
			return best, true
		}
	}
	return Plan{}, false
}

// hasUntriedSingle reports that some fault has not been drawn on a single broker yet.
func (s *Space) hasUntriedSingle(tried *Coverage, isShunned func(Plan) bool) bool {
	if !slices.Contains(s.sizes, 1) {
		return false
	}
	for _, k := range s.kinds {
		for variant := range k.Variants {
			for _, broker := range brokersOf(k, nil) {
				p := Plan{Brokers: 1, Faults: []Fault{{Kind: k, Variant: variant, Broker: broker, For: brief}}}
				if p.IsValid() && tried.isNew(p) && !isShunned(p) {
					return true
				}
			}
		}
	}
	return false
}

// candidate draws a plan, which need not be valid.
func (s *Space) candidate(rng *rand.Rand, size, faults int) Plan {
	p := Plan{
		Brokers: size, Partitions: nemesis.OneOf(rng, 3, 4, 6),
		Operation: nemesis.OneOf(rng, s.operationsOn(size)...), Checks: s.checks,
	}
	if len(s.Clients) > 0 && rng.IntN(4) == 0 {
		p.Client = nemesis.OneOf(rng, s.Clients...)
	} else if rng.IntN(6) == 0 {
		p.Group = nemesis.OneOf(rng, "eager", "cooperative", "consumer")
		p.IsLagging = rng.IntN(2) == 0
	}
	if rng.IntN(8) == 0 {
		p.LingerMS = nemesis.OneOf(rng, 20, 200)
	}
	for range faults {
		k := nemesis.OneOf(rng, s.kinds...)
		f := Fault{Kind: k, Variant: rng.IntN(len(k.Variants)), Broker: nemesis.OneOf(rng, brokersOf(k, p.Operation)...)}
		f.For = brief
		if k.Longest > 0 && rng.IntN(6) == 0 {
			f.For = max(nemesis.UpTo(rng, brief).Truncate(instant), instant)
		} else if k.Longest > 0 {
			f.For = (brief + nemesis.UpTo(rng, k.Longest)).Round(time.Second)
		}
		if k.Effect == nemesis.Ends && f.Broker == all && p.Brokers > 1 && rng.IntN(2) == 0 {
			f.Alone = nemesis.UpTo(rng, aloneMax).Round(time.Second)
		}
		p.Faults = append(p.Faults, f)
	}
	// The faults that take a broker out keep the order in which they were drawn.
	rank := func(f Fault) nemesis.Effect { return min(f.Effect, nemesis.Impairs) }
	slices.SortStableFunc(p.Faults, func(a, b Fault) int { return int(rank(a) - rank(b)) })
	p.HasBacklog = p.Operation != nil && p.Operation.Copies || p.has(Fault.needsBacklog)
	return p
}
