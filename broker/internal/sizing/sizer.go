package sizing

import (
	"cmp"
	"math"
	"time"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Policy is what an operator sets. Zero fields take the default.
type Policy struct {
	// Target is the client load that the busiest broker is to stay below.
	Target float64
	// Hold is how long fewer brokers must have been enough before the number falls.
	Hold time.Duration
}

// Sizer decides for one term of a controller. It is owned by one goroutine.
type Sizer struct {
	policy Policy
	// needed is the number that the load has asked for.
	needed int
	// kept counts the present brokers that have not been found to be too many. So those that somebody has added leave by
	// the same rules, and are not asked for again if somebody removes them.
	kept int
	// crest is the highest calm level of demand since needed last rose. A new controller takes it from the
	// memory. Without one, it is infinite until the first rise.
	crest float64
	// asked is when needed rose above the members, until those brokers are active.
	asked time.Time

	previous  time.Time // of the latest reading
	members   *members
	topics    topicIndex
	history   history
	calmLevel Demand // the latest
	overload  overload
	workCost  workCost
	spread    spread
	hold      hold
	forecasts *forecasts // nil: none is kept
	join      join
}

// join is the forecast for the next larger size.
type join struct {
	at      time.Time
	from    int // members
	brokers int
	copied  float64
}

// NewSizer begins with the number that the previous controller needed, or with 0 if that is unknown.
func NewSizer(policy Policy, needed int) *Sizer {
	policy.Target = cmp.Or(policy.Target, DefaultTarget)
	policy.Hold = cmp.Or(policy.Hold, DefaultHold)
	return &Sizer{policy: policy, needed: needed, crest: math.Inf(1)}
}

// Needed is what the next controller begins with.
func (s *Sizer) Needed() int { return s.needed }

// round is one call of Decide.
type round struct {
	*Sizer
	Reading
	usage usage
	lead  time.Duration
	// outlook is zero unless isKnown.
	outlook
	isKnown bool

	obstacle       Reason // to a fall, or empty
	obstacleDetail string
	mayFall        bool
}

// Decide takes a reading, once in Interval. It reads and updates the memory.
func (s *Sizer) Decide(reading Reading, memory *Memory) Wish {
	r := &round{Sizer: s, Reading: reading, usage: measure(reading.Brokers)}
	r.followMembers(memory)
	r.lead = r.leadTime(s.join, s.policy.Target, memory)
	r.expect(memory)

	r.obstacle, r.obstacleDetail = r.findObstacle()
	if r.obstacle != "" { // A fall that nobody has followed yet is taken back.
		s.kept = len(s.members.staying)
	}
	sound := min(r.Now.Sub(s.previous), s.policy.Hold/2)
	if r.obstacle != "" || s.previous.IsZero() {
		sound = 0
	}
	switch {
	case s.members.isChanging:
		s.spread = spread{}
	case s.members.fault == "" && !s.previous.IsZero() && r.Now.After(s.previous):
		s.spread.note(r.Brokers, r.Now.Sub(s.previous))
	}
	s.previous = r.Now
	s.hold.pass(sound, s.policy.Hold, r.ahead)

	r.mayFall = r.obstacle == "" && !s.members.isChanging && s.hold.isOver(s.policy.Hold)
	chosen := r.choose(memory)
	if chosen.size != s.number() && s.forecasts != nil && r.Now.Sub(s.forecasts.at) > forecastFresh {
		s.forecasts = nil
		chosen = r.choose(memory)
	}
	r.setNumber(chosen.size)

	wish := Wish{Brokers: s.number(), Policy: s.policy, members: s.members, fit: chosen}
	if r.usage.cost[linkIn] > 0 {
		// Brokers that are asked for late meet a load above the target, which leaves less to spare.
		load := max(s.policy.Target, r.level[linkOut]/float64(max(1, r.usage.loaded)))
		wish.Lead = r.leadTime(r.joinFor(wish.Brokers), load, memory)
	}
	r.explain(&wish)
	return wish
}

func (s *Sizer) number() int { return max(s.needed, s.kept) }

func (r *round) setNumber(size int) {
	r.kept = min(r.kept, size)
	switch {
	case size < r.needed:
		r.needed = size
		r.asked = time.Time{} // Nobody has started them.
	case size > r.number():
		r.needed = size
		r.crest = 0
		r.workCost.noteRise(r.members)
		if size > len(r.Image.Nodes) && r.asked.IsZero() {
			r.asked = r.Now
		}
	}
}

func (r *round) followMembers(memory *Memory) {
	before := r.members
	if before != nil && before.image == r.Image {
		return
	}
	r.members = membersOf(r.Image, &r.topics)
	present := len(r.members.staying)
	r.needed = cmp.Or(r.needed, present)
	r.kept = min(r.kept, present)
	if before == nil || present > len(before.staying) {
		r.kept = present
		r.hold.restart()
	}
	isActive := func(n *metadata.Node) bool { return n.State == metadata.NodeActive }
	if !r.asked.IsZero() && xslices.Count(r.members.staying, isActive) >= r.needed {
		if took := r.Now.Sub(r.asked); took <= startMax {
			memory.start = Start{Took: took, At: r.Now}
		}
		r.asked = time.Time{}
	}
}

// forecast returns the forecasts that are kept, or new ones.
func (r *round) forecast() *forecasts {
	if r.forecasts == nil || !r.forecasts.holdFor(r.members, r.level, r.usage.fill, r.policy.Target, r.Now) {
		r.forecasts = newForecasts(r.Gather(), r.members, r.level, r.usage.fill, r.Now)
		r.forecasts.usual = r.spread.usual()
	}
	return r.forecasts
}

// leadTime is a broker's start, plus the bytes of a join over the bandwidth that brokers can spare at a load.
func (r *round) leadTime(j join, load float64, memory *Memory) time.Duration {
	start := memory.startTime()
	if r.usage.cost[linkIn] == 0 || r.usage.cost[linkOut] == 0 {
		return start
	}
	spare := func(link resource, load float64, brokers int) float64 {
		capacity := 1 / r.usage.cost[link]
		use := bandwidth.Use{Clients: int64(load * capacity), Capacity: int64(capacity)}
		return float64(use.Spare()) * float64(max(1, brokers))
	}
	sent := spare(linkOut, min(load, 1), len(r.members.staying))
	received := spare(linkIn, r.policy.Target/2, j.brokers) // A new broker goes from no load to the target.
	// The plan may be from before the latest brokers came, and a share shrinks as the cluster grows.
	copied := j.copied * float64(j.from+j.brokers) / float64(len(r.members.staying)+j.brokers)
	seconds := copied * float64(r.usage.heldBytes) / min(sent, received)
	return start + time.Duration(min(seconds, 1e9)*float64(time.Second))
}

// expect sets the level and the demand ahead.
func (r *round) expect(memory *Memory) {
	if !r.usage.isKnown {
		return
	}
	lead := min(r.lead, leadMax)
	steadied := r.workCost.steadied(r.usage, r.members, r.policy.Target, r.Now)
	demand, isUrgent := r.overload.correct(r, steadied, r.calmLevel)
	if latest, isKnown := memory.latest(r.Now); isKnown && r.history.samples == nil {
		r.history.seed(latest, r.Now)
		r.crest = memory.highest(slotAt(r.Now.Add(-crestKept)), slotAt(r.Now)).highest()
	}
	r.history.add(demand, r.Now)
	if isUrgent { // Each broker that comes reveals more of one step, which would look like a ramp.
		r.history.trendFrom = r.Now
	}

	window := min(r.policy.Hold/calmPart, calmWindowMax)
	calm, isKnown := r.history.outlook(window, max(lead, 2*window), lead, r.Now)
	if isKnown {
		memory.note(Slot{slotAt(r.Now.Add(-window / 2)), calm.level})
		r.calmLevel = calm.level
		r.crest = max(r.crest, calm.level.highest())
		r.outlook = calm
		r.ahead = calm.ahead.atLeast(calm.level.plus(memory.rise(lead, r.Now)))
	}
	quick, _ := r.history.outlook(quickWindow, lead, lead, r.Now)
	if quick.ahead.highest() > surgeTimes*calm.level.highest() {
		r.outlook = r.atLeast(quick)
	}
	if isUrgent {
		r.outlook = r.atLeast(outlook{demand, demand})
	}
	r.isKnown = isKnown || isUrgent
	r.planJoin()
}

// planJoin keeps the lead time's plan up to date, while the cluster is at rest and has traffic.
func (r *round) planJoin() {
	present := len(r.members.staying)
	isOutdated := present != r.join.from || r.Now.Sub(r.join.at) >= joinKept
	isDue := r.join.at.IsZero() || isOutdated && !r.members.isChanging
	if isDue && r.isKnown && r.usage.cost[linkIn] > 0 {
		next := r.members.sizeFrom(present + 1)
		r.join = join{at: r.Now, from: present, brokers: next - present, copied: r.forecast().of(next).copied}
	}
}

// joinFor is the join of the brokers that are missing to a size, if that has been planned, or else the next join.
func (r *round) joinFor(size int) join {
	present := len(r.members.staying)
	if r.forecasts != nil && size > present {
		if planned, isPlanned := r.forecasts.bySize[size]; isPlanned {
			return join{from: present, brokers: size - present, copied: planned.copied}
		}
	}
	return r.join
}

// choose returns the size that is needed now.
func (r *round) choose(memory *Memory) fit {
	least, _ := r.members.least(r.Voters)
	size, target := max(r.number(), least), r.policy.Target
	if !r.isKnown {
		return fit{size: size}
	}
	chosen := r.fitOf(size)
	riseFrom := 1.0
	if r.members.isChanging {
		riseFrom = riseBesideMovesFrom
	}
	if chosen.pressure(target) >= riseFrom && !r.overload.isImminent {
		chosen = r.forecast().grown(size, r.ahead, target)
	}
	if !r.mayFall || chosen.size > r.number() {
		return chosen
	}
	// A broker that would be wanted again within a hold time stays.
	held := r.hold.highest().atLeast(r.level.plus(memory.rise(r.lead+r.policy.Hold, r.Now)))
	bound := r.leaveBound()
	first := max(least, r.members.sizeFor(held, bound*target), r.sizeForWeakest())
	if first >= size {
		return chosen
	}
	if fewer, isFound := r.forecast().shrunk(first, size, held, target, bound); isFound {
		return fewer
	}
	return chosen
}

// fitOf plans only if the readings leave a doubt that a size is enough.
func (r *round) fitOf(size int) fit {
	crowding := max(1, float64(len(r.Image.Nodes))/float64(size))
	measured := fit{size, r.ahead.times(r.usage.busiest).scaled(crowding), r.usage.fill * crowding}
	doubtFrom := otherSizeDoubtFrom
	if size == len(r.Image.Nodes) && len(r.members.leaving) == 0 {
		doubtFrom = 1
	}
	if measured.pressure(r.policy.Target) < doubtFrom {
		return measured
	}
	return r.forecast().fit(size, r.ahead)
}

// leaveBound is the pressure that fewer brokers must stay below.
func (r *round) leaveBound() float64 {
	if r.hold.highest().highest() < leaveBelow*r.crest {
		return leaveBelow
	}
	return leaveAtCrestBelow
}

// sizeForWeakest keeps a broker from getting busy whose disk or link is slower than that of its peers.
func (r *round) sizeForWeakest() int {
	var highest float64
	for _, b := range r.Brokers {
		highest = max(highest, b.Figure.Ratio)
	}
	return r.members.sizeFor(Demand{highest * float64(len(r.Brokers))}, busyTimes*r.policy.Target)
}
