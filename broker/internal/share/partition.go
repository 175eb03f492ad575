package share

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Member names a member of the group.
type Member string

// Limits are the settings of a group that matter here.
type Limits struct {
	Lock       time.Duration // how long a delivered record is locked
	Deliveries int           // after how many a record is given up
	LocksMax   int           // from the start to the last record delivered
	NoRenewal  bool          // members may not prolong their locks
	IsOrdered  bool          // the records of a key go out one at a time, in the order of their offsets
}

// Answer is what a member says of a record, by Kafka's numbers.
type Answer int8

// The answers.
const (
	Gap     Answer = 0 // there is no such record
	Accept  Answer = 1
	Release Answer = 2 // others shall have it
	Reject  Answer = 3 // nobody can use it
	Renew   Answer = 4 // the member needs more time
)

// Acknowledgement is what a member says of records: one answer for all, or one for each.
type Acknowledgement struct {
	First, Last model.Offset
	Answers     []Answer
}

// Range is records that the log holds, from one offset to another.
type Range struct{ First, Last model.Offset }

// Locked is records that a member got, with how often they were delivered.
type Locked struct {
	Range
	Deliveries int16
}

type run struct {
	first, last model.Offset
	fate        Fate
	deliveries  int16
	member      Member // who has it locked; "" for nobody
	until       time.Time
	isRejected  bool // why it is givenUp
}

// isAvailable reports whether the records can be delivered.
func (r run) isAvailable() bool { return r.fate == Free && r.member == "" }

// Partition is what one group knows of one partition while its leader serves it.
type Partition struct {
	limits  Limits
	start   model.Offset
	runs    []run    // from start on, without a gap
	changed bool     // since State was called last
	giveUps int      // see GiveUps
	keys    keyIndex // empty unless limits.IsOrdered
}

// New goes on from a state with a start.
func New(limits Limits, s State) *Partition {
	p := &Partition{limits: limits, start: s.Start}
	for _, r := range s.Runs {
		if end := p.end(); r.First > end {
			p.runs = append(p.runs, run{first: end, last: r.First - 1})
		}
		p.runs = append(p.runs, run{first: r.First, last: r.Last, fate: r.Fate, deliveries: r.Deliveries})
	}
	p.advance()
	p.changed = false
	return p
}

// Configure changes the settings. Locks that are held keep their times.
func (p *Partition) Configure(limits Limits) {
	if p.limits = limits; !limits.IsOrdered {
		p.keys = keyIndex{}
	}
}

// Start is the first record that is not done.
func (p *Partition) Start() model.Offset { return p.start }

// end is the first record that was never delivered.
func (p *Partition) end() model.Offset {
	if n := len(p.runs); n > 0 {
		return p.runs[n-1].last + 1
	}
	return p.start
}

// find is the place of the first run that ends at an offset or later.
func (p *Partition) find(at model.Offset) int {
	i, _ := slices.BinarySearchFunc(p.runs, at, func(r run, at model.Offset) int { return cmp.Compare(r.last, at) })
	return i
}

// Next is where to read for somebody who wants records; false while nothing can be delivered.
func (p *Partition) Next() (model.Offset, bool) {
	for _, r := range p.runs {
		if r.isAvailable() {
			for part := range p.unblocked(Range{r.first, r.last}) {
				return part.First, true
			}
		}
	}
	at := p.end()
	if p.limits.IsOrdered {
		at = min(at, p.indexed())
	}
	return at, at < p.windowEnd()
}

// Lock gives a member records out of what the log holds, at most as many as it wants. With isWhole,
// a batch that was begun is given whole. Offsets between the batches hold nothing, and are done. With IsOrdered it gives
// only records that Index was told of.
func (p *Partition) Lock(now time.Time, member Member, batches []Range, most int, isWhole bool) []Locked {
	var out []Locked
	defer p.tidy()
	for _, b := range batches {
		if most <= 0 || b.First >= p.end() && int(p.end()-p.start) >= p.limits.LocksMax {
			break
		}
		if b.Last < p.start {
			continue
		}
		p.skipTo(b.First)
		if end := p.end(); b.Last >= end {
			p.runs = append(p.runs, run{first: end, last: b.Last})
		}
		size := int(b.Last - b.First + 1)
		for part := range p.unblocked(b) {
			want := most
			if isWhole {
				want = size
			}
			if suspect, portion, ok := p.suspect(part, size); ok {
				out = append(out, p.lockIn(now, member, Range{part.First, suspect.First - 1}, want)...)
				if len(out) == 0 {
					out = p.lockIn(now, member, suspect, min(want, portion))
				}
				return out
			}
			got := p.lockIn(now, member, part, want)
			for _, l := range got {
				most -= int(l.Last - l.First + 1)
			}
			out = append(out, got...)
		}
	}
	return out
}

// suspect finds the first free run of a batch that has used up half of its deliveries. One of its records may end every
// member that gets it, and must not take its neighbours along. So the portion, which is how many records a member may
// get at once, is halved with each delivery, and the last delivery is of one record alone.
func (p *Partition) suspect(batch Range, size int) (found Range, portion int, ok bool) {
	limit := p.limits.Deliveries
	threshold := max(2, (limit+1)/2)
	for _, r := range p.runs[p.find(batch.First):] {
		if r.first > batch.Last {
			break
		}
		n := int(r.deliveries)
		if !r.isAvailable() || n < threshold {
			continue
		}
		found = Range{max(r.first, batch.First), min(r.last, batch.Last)}
		if n >= limit-1 {
			return found, 1, true
		}
		return found, max(1, size>>(n-threshold+1)), true
	}
	return Range{}, 0, false
}

// skipTo notes that the log holds nothing between the last known record and an offset.
func (p *Partition) skipTo(to model.Offset) {
	if end := p.end(); to > end {
		p.runs = append(p.runs, run{first: end, last: to - 1, fate: Done})
	}
}

// Pass goes over the ranges of a read that hold nothing for members. It stops at the first of the read's batches that
// Lock has not reached yet, because everything before such a range counts as seen. Both lists ascend.
func (p *Partition) Pass(empty, batches []Range) {
	end := p.end()
	unseen := slices.IndexFunc(batches, func(b Range) bool { return b.Last >= end })
	for _, r := range empty {
		if unseen >= 0 && r.First > batches[unseen].First {
			return
		}
		p.nothing(r)
	}
}

// nothing notes that the log holds no record for members in a range: marks of transactions, records
// of aborted ones, or what compaction took.
func (p *Partition) nothing(r Range) {
	if r.Last < p.start {
		return
	}
	p.skipTo(r.First)
	if end := p.end(); r.Last >= end {
		p.runs = append(p.runs, run{first: end, last: r.Last})
	}
	p.each(r, func(r *run) {
		if r.isAvailable() {
			r.fate = Done
			p.changed = p.changed || p.limits.IsOrdered // its key is free once that is kept
		}
	})
	p.tidy()
}

func (p *Partition) lockIn(now time.Time, member Member, within Range, most int) []Locked {
	var out []Locked
	for i := p.find(within.First); i < len(p.runs) && most > 0 && within.First <= within.Last; i++ {
		r := p.runs[i]
		if !r.isAvailable() {
			continue
		}
		if r.first > within.Last {
			break
		}
		first, last := max(r.first, within.First), min(r.last, within.Last)
		last = min(last, first+model.Offset(most)-1)
		i = p.cut(i, first, last)
		got := &p.runs[i]
		got.member, got.until = member, now.Add(p.limits.Lock)
		got.deliveries++
		most -= int(last - first + 1)
		out = append(out, Locked{Range{first, last}, got.deliveries})
	}
	return out
}

// cut makes a part of a run one of its own, and returns its place.
func (p *Partition) cut(i int, first, last model.Offset) int {
	r := p.runs[i]
	if r.last > last {
		after := r
		after.first = last + 1
		p.runs = slices.Insert(p.runs, i+1, after)
		p.runs[i].last = last
	}
	if r.first < first {
		rest := p.runs[i]
		rest.first = first
		p.runs = slices.Insert(p.runs, i+1, rest)
		p.runs[i].last = first - 1
		i++
	}
	return i
}

// each calls a function for every run in a range, cut to it.
func (p *Partition) each(within Range, change func(*run)) {
	for i := p.find(within.First); i < len(p.runs) && p.runs[i].first <= within.Last; i++ {
		i = p.cut(i, max(p.runs[i].first, within.First), min(p.runs[i].last, within.Last))
		change(&p.runs[i])
	}
}

// Acknowledge applies what a member says, or nothing of it when it says anything of records that it
// has not locked. What is before the start was settled long ago.
func (p *Partition) Acknowledge(now time.Time, member Member, all []Acknowledgement) error {
	before := p.start
	for _, a := range all {
		if err := p.judge(member, a, before); err != nil {
			return err
		}
		before = max(before, a.Last+1)
	}
	for _, a := range all {
		answer := a.Answers[0]
		if len(a.Answers) == 1 {
			p.each(Range{a.First, a.Last}, func(r *run) { p.settle(now, r, answer) })
			continue
		}
		for i := 0; i < len(a.Answers); { // neighbours with the same answer at once
			j := i + 1
			for j < len(a.Answers) && a.Answers[j] == a.Answers[i] {
				j++
			}
			part := Range{a.First + model.Offset(i), a.First + model.Offset(j-1)}
			p.each(part, func(r *run) { p.settle(now, r, a.Answers[i]) })
			i = j
		}
	}
	p.tidy()
	return nil
}

func (p *Partition) judge(member Member, a Acknowledgement, before model.Offset) error {
	if n := a.Last - a.First + 1; n < 1 || a.First < 0 || len(a.Answers) != 1 && model.Offset(len(a.Answers)) != n {
		return refusal.New(refusal.InvalidArgument, "acknowledgement",
			fmt.Sprintf("%d answers for records %d to %d", len(a.Answers), a.First, a.Last), "give one for all, or one for each")
	}
	for _, answer := range a.Answers {
		if answer < Gap || answer > Renew {
			return refusal.New(refusal.InvalidArgument, "acknowledgement", fmt.Sprintf("the answer %d is not known", answer), "")
		}
	}
	switch {
	case a.Last < p.start:
		return nil
	case a.First < before && before > p.start:
		return refusal.New(refusal.InvalidArgument, "acknowledgement", "a record is acknowledged twice in one request", "")
	case len(p.runs) == 0:
		return errNotLocked(a)
	case a.Last >= p.end():
		return refusal.New(refusal.InvalidArgument, "acknowledgement",
			fmt.Sprintf("record %d is acknowledged, the last that this leader delivered is %d", a.Last, p.end()-1),
			"acknowledge only records that were acquired")
	case p.limits.NoRenewal && slices.Contains(a.Answers, Renew):
		return refusal.New(refusal.InvalidRecordState, "acknowledgement", "the group may not prolong locks",
			"set share.renew.acknowledge.enable=true for it")
	}
	for i := p.find(a.First); i < len(p.runs) && p.runs[i].first <= a.Last; i++ {
		if p.runs[i].member != member {
			return errNotLocked(a)
		}
	}
	return nil
}

func errNotLocked(a Acknowledgement) error {
	return refusal.New(refusal.InvalidRecordState, "acknowledgement",
		fmt.Sprintf("the member has not locked all records from %d to %d; its lock may be over", a.First, a.Last),
		"others get the records, or have got them")
}

// settle applies one answer to records that the member has locked.
func (p *Partition) settle(now time.Time, r *run, answer Answer) {
	if answer == Renew {
		r.until = now.Add(p.limits.Lock)
		return
	}
	r.member, r.until = "", time.Time{}
	p.changed = true
	switch answer {
	case Accept, Gap:
		r.fate = Done
	case Reject:
		p.giveUp(r, true)
	case Release:
		p.free(r)
	}
}

// free has records delivered again, or gives them up.
func (p *Partition) free(r *run) {
	r.member, r.until = "", time.Time{}
	p.changed = true
	if int(r.deliveries) >= p.limits.Deliveries {
		p.giveUp(r, false)
	}
}

// Leave frees what a member has locked. It reports whether others can have anything.
func (p *Partition) Leave(member Member) bool {
	return p.freeIf(func(r *run) bool { return r.member == member })
}

// GiveBack frees what a member has locked from an offset on, as if it had never been delivered. It reports whether
// there was anything.
func (p *Partition) GiveBack(member Member, from model.Offset) bool {
	freed := false
	p.each(Range{from, max(from, p.end())}, func(r *run) {
		if r.member == member {
			r.member, r.until, freed = "", time.Time{}, true
			r.deliveries--
		}
	})
	p.tidy()
	return freed
}

// Holds reports whether a member has a record locked.
func (p *Partition) Holds(member Member, at model.Offset) bool {
	i := p.find(at)
	return at >= p.start && i < len(p.runs) && p.runs[i].member == member
}

// HasLocks reports whether any record is locked.
func (p *Partition) HasLocks() bool {
	return slices.ContainsFunc(p.runs, func(r run) bool { return r.member != "" })
}

// Tick ends the locks whose time is over.
func (p *Partition) Tick(now time.Time) bool {
	return p.freeIf(func(r *run) bool { return !now.Before(r.until) })
}

func (p *Partition) freeIf(isOver func(*run) bool) bool {
	freed := false
	for i := range p.runs {
		if r := &p.runs[i]; r.member != "" && isOver(r) {
			p.free(r)
			freed = true
		}
	}
	if freed {
		p.tidy()
	}
	return freed
}

// Trim follows the start of the log: what it no longer holds is done. Records that are locked or given up are left
// alone, since they may still be owed a dead letter.
func (p *Partition) Trim(start model.Offset) {
	if start <= p.start {
		return
	}
	p.nothing(Range{p.start, start - 1})
}

// tidy moves the start behind what is done, and joins neighbours to which the same happened.
func (p *Partition) tidy() {
	p.advance()
	out := p.runs[:0]
	for _, r := range p.runs {
		if n := len(out); n > 0 {
			l := &out[n-1]
			isAlike := l.deliveries == r.deliveries && l.isRejected == r.isRejected || r.fate == Done
			if l.fate == r.fate && l.member == r.member && l.until.Equal(r.until) && isAlike {
				l.last = r.last
				continue
			}
		}
		out = append(out, r)
	}
	p.runs = out
}

func (p *Partition) advance() {
	n := 0
	for n < len(p.runs) && p.runs[n].fate == Done {
		p.start = p.runs[n].last + 1
		p.changed = true
		n++
	}
	p.runs = slices.Delete(p.runs, 0, n)
}

// IsChanged reports whether State gives another one than before.
func (p *Partition) IsChanged() bool { return p.changed }

// State is what has to be kept. A record that is locked, or waits for its dead letter, is kept as it was before its
// last delivery: another leader delivers it again.
func (p *Partition) State() State {
	s := State{Start: p.start}
	for _, r := range p.runs {
		if r.member != "" || r.fate == givenUp {
			r.fate, r.deliveries = Free, r.deliveries-1
		}
		if r.fate == Free && r.deliveries == 0 {
			continue
		}
		one := Run{First: r.first, Last: r.last, Fate: r.fate, Deliveries: r.deliveries}
		if n := len(s.Runs); n > 0 && s.Runs[n-1].Last+1 == one.First && s.Runs[n-1].Fate == one.Fate &&
			s.Runs[n-1].Deliveries == one.Deliveries {
			s.Runs[n-1].Last = one.Last
			continue
		}
		s.Runs = append(s.Runs, one)
	}
	p.changed = false
	return s
}

// String is one line for traces.
func (p *Partition) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "from %d", p.start)
	for _, r := range p.runs {
		fmt.Fprintf(&b, ", %d-%d ", r.first, r.last)
		switch {
		case r.fate == Done:
			b.WriteString("done")
		case r.fate == givenUp:
			b.WriteString("given up")
		case r.member != "":
			fmt.Fprintf(&b, "%s has it", r.member)
		default:
			b.WriteString("free")
		}
		if r.fate != Done {
			fmt.Fprintf(&b, " (%d)", r.deliveries)
		}
	}
	return b.String()
}

// Unkept notes that what State returned last may not have been kept.
func (p *Partition) Unkept() { p.changed = true }
