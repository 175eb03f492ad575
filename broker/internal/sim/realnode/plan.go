package realnode

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/controlplane"
	"github.com/ister-mq/ister/broker/internal/operation"
)

// fault is one thing that goes wrong, or that the operator does.
type fault struct {
	number int // in the plan, from 1
	kind   *kind
	at     time.Duration // after the first record was written
	length time.Duration
	// target and other are numbers of machines; what they mean is up to the kind.
	target, other int
	seed          uint64 // of what the kind draws by itself
}

// String is one line of a plan.
func (f fault) String() string {
	return fmt.Sprintf("#%d at %v: %s %d %d for %v",
		f.number, f.at.Round(time.Millisecond), f.kind.name, f.target, f.other, f.length.Round(time.Millisecond))
}

// plan is everything about a run that is drawn. It is drawn before anything runs, so
// that a seed keeps its plan however goroutines are scheduled, and so that faults can
// be taken away from it.
type plan struct {
	nodes  int // at the start
	faults []fault
	// pause is the time between two bursts of records to a partition, which have burst
	// records each.
	pause time.Duration
	burst int
	// parts are what the clients do beside writing to "kept".
	parts []string
	// timing is that of the control plane, internal how many partitions the topics of coordinators have.
	timing   controlplane.Timing
	internal int
	// retentionInterval, retiredGrace and chunkBytes are those of every node.
	retentionInterval, retiredGrace time.Duration
	chunkBytes                      int
	moveLimits                      operation.Limits
}

// What the clients of a seed may do. One cluster that has it all costs three times as much as one with a third of it,
// and finds less.
const (
	rollingPart   = "rolling"   // a topic from which retention takes
	tablePart     = "table"     // a compacted topic
	ageingPart    = "ageing"    // records whose age is known, and a topic that expires by time
	groupPart     = "group"     // a consumer group of the classic protocol
	consumersPart = "consumers" // a consumer group of the new protocol
	sharesPart    = "shares"    // a share group
	transfersPart = "transfers" // transactions
)

var (
	dataParts        = []string{rollingPart, tablePart}
	coordinatedParts = []string{groupPart, consumersPart, sharesPart, transfersPart}

	allParts = slices.Concat(dataParts, coordinatedParts, []string{ageingPart})
)

// namedParts run only where Setup.Parts names them, because each needs much CPU, a second cluster or a store. The
// file of a part adds it here.
var namedParts = map[string]func(*load) activity{}

func (p plan) has(part string) bool { return slices.Contains(p.parts, part) }

func (p plan) hasFault(kind string) bool {
	return slices.ContainsFunc(p.faults, func(f fault) bool { return f.kind.name == kind })
}

// losesMachine reports that a node is lost for ever in this run.
func (p plan) losesMachine() bool {
	return p.hasFault("replace") || p.hasFault("disk-lost")
}

const (
	shortFaults, longFaults = 6, 6
	shortGap                = 2 * time.Second
	shortLength             = 4 * time.Second
	// A long fault outlasts every lease, session and time of grace.
	longMin, longMax = 40 * time.Second, 60 * time.Second
)

// longGaps are at most how long after a long fault the next one begins: some clusters have them all at once, some nearly
// one by one.
var longGaps = []time.Duration{3 * time.Second, 6 * time.Second, 12 * time.Second, 25 * time.Second}

func draw(s Setup) plan {
	random := rand.New(rand.NewPCG(s.Seed, 0x4ea1))
	p := plan{nodes: []int{3, 3, 3, 3, 4, 5, 1, 2}[random.IntN(8)], pause: 20 * time.Millisecond, burst: 1}
	count, gap := shortFaults, shortGap
	if s.Long {
		p.nodes = 1 + random.IntN(7)
		p.pause, p.burst = 400*time.Millisecond, 4 // a request costs more to simulate than a record
		count, gap = longFaults, longGaps[random.IntN(len(longGaps))]
	}
	p.retentionInterval, p.retiredGrace = retentionInterval, retiredGrace
	p.drawClients(s)
	at, harmed := time.Duration(0), false
	if p.has(tierPart) {
		if !s.Long {
			count = tieredFaults
		}
		at, harmed = tieredLead, p.drawTier(s, count+2, time.Duration(count)*gap/2)
	}
	if p.has(busyPart) {
		at = max(at, busyLead)
	}
	first := at
	for i := range count {
		at += time.Duration(random.Int64N(int64(gap)))
		f := fault{
			number: i + 1, at: at, length: time.Duration(random.Int64N(int64(shortLength))),
			target: 1 + random.IntN(p.nodes), other: 1 + random.IntN(p.nodes), seed: random.Uint64(),
		}
		if s.Long && random.IntN(2) == 0 {
			f.length = longMin + time.Duration(random.Int64N(int64(longMax-longMin)))
		}
		if f.kind = drawKind(random, kinds, s.Kinds, p.nodes, harmed); f.kind == nil {
			continue
		}
		harmed = harmed || f.kind.harms
		if s.Keep == nil || slices.Contains(s.Keep, f.number) {
			p.faults = append(p.faults, f)
		}
	}
	p.drawIdentityFault(s, count+1, at, harmed)
	p.drawPause(s, first, at)
	p.drawQuorumFault(s, first, at)
	return p
}

// KnownParts reports whether there is a part of each name.
func KnownParts(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool {
		return !slices.Contains(allParts, name) && namedParts[name] == nil
	})
}

var busyTiming = controlplane.Timing{
	Heartbeat: 300 * time.Millisecond, Tick: 200 * time.Millisecond, Report: time.Second, Patience: 4,
}

// drawClients draws what is no fault, by itself, so that the faults of a seed stay what they are when this changes.
func (p *plan) drawClients(s Setup) {
	random := rand.New(rand.NewPCG(s.Seed, 0xc11e))
	p.internal = 2
	if random.IntN(4) > 0 {
		// Most of what a cluster says is signs of life. Three of four have fewer, as on machines that are busy.
		p.timing = busyTiming
	}
	for _, part := range dataParts {
		if random.IntN(2) == 0 {
			p.parts = append(p.parts, part)
		}
	}
	first := random.IntN(len(coordinatedParts))
	p.parts = append(p.parts, coordinatedParts[first])
	if second := random.IntN(2 * len(coordinatedParts)); second < len(coordinatedParts) && second != first {
		p.parts = append(p.parts, coordinatedParts[second])
	}
	if random.IntN(3) == 0 {
		p.parts = append(p.parts, ageingPart)
	}
	if slices.ContainsFunc(s.Parts, func(part string) bool { return namedParts[part] == nil || part == tierPart }) {
		p.parts = nil
	}
	p.parts = append(p.parts, s.Parts...)
	if s.Parts == nil && s.Seed%busyOneIn == 5 {
		p.parts = append(p.parts, busyPart)
	}
}

// drawKind draws by weight among the kinds that fit. Only one fault of a run may take
// data that was durable: a second could take the last copy, and no broker helps then.
func drawKind(random *rand.Rand, from []*kind, wanted []string, nodes int, harmed bool) *kind {
	var fit []*kind
	for _, k := range from {
		on := k.off == ""
		if wanted != nil {
			on = slices.Contains(wanted, k.name)
		}
		if !on || nodes < k.nodesMin || k.harms && harmed {
			continue
		}
		for range k.weight {
			fit = append(fit, k)
		}
	}
	if len(fit) == 0 {
		return nil
	}
	return fit[random.IntN(len(fit))]
}
