package traffic

import (
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
)

const (
	// Peaks are kept for the present period and periodsKept before it, and so for 24 to 36 hours.
	period      = 12 * time.Hour
	periodsKept = 2
	// A peak is raised only by more than one part in peakSteps, so that steady traffic is no news.
	peakSteps = 16
)

// Peak is the highest traffic of a partition in one period.
type Peak struct {
	Partition model.Partition `json:"p"`
	// Period counts from the Unix epoch. It is by the wall clock, since peaks pass from node to node.
	Period  int64             `json:"t"`
	Traffic placement.Traffic `json:"v"`
}

type peakKey struct {
	partition model.Partition
	period    int64
}

func (p Peak) key() peakKey { return peakKey{p.Partition, p.Period} }

func periodOf(now time.Time) int64 { return now.Unix() / int64(period.Seconds()) }

// entry is a peak, and the version of its Peaks that brought it.
type entry struct {
	Peak
	version uint64
}

// Peaks remembers how busy each partition was in the last day. Taking in a peak twice, or out of order, does no harm, so
// copies agree once they have exchanged their news. The zero value is ready for use.
type Peaks struct {
	latest map[peakKey]*entry
	// log has the entries by rising version. Some have been replaced since.
	log     []*entry
	version uint64
	period  int64                                 // at the latest sweep
	highest map[model.Partition]placement.Traffic // nil after a change
}

// Note takes in the present traffic.
func (p *Peaks) Note(rates map[model.Partition]placement.Traffic, now time.Time) {
	for _, id := range slices.SortedFunc(maps.Keys(rates), model.Partition.Compare) {
		p.Merge([]Peak{{id, periodOf(now), rates[id]}}, now)
	}
}

// Merge takes in the peaks of another copy.
func (p *Peaks) Merge(peaks []Peak, now time.Time) {
	p.sweep(now)
	for _, peak := range peaks {
		var known placement.Traffic
		if e := p.latest[peak.key()]; e != nil {
			known = e.Traffic
		}
		if !p.isKept(peak) || !isClearlyAbove(peak.Traffic, known) {
			continue
		}
		peak.Traffic = higher(peak.Traffic, known)
		p.version++
		e := &entry{peak, p.version}
		p.latest[peak.key()] = e
		p.log = append(p.log, e)
		p.highest = nil
	}
}

// isKept allows for a clock that is a little ahead. One that is far ahead must not leave a peak that stays for years.
func (p *Peaks) isKept(peak Peak) bool {
	return p.period-periodsKept <= peak.Period && peak.Period <= p.period+1
}

// sweep drops the entries that have expired or been replaced, once that is worth a look at all.
func (p *Peaks) sweep(now time.Time) {
	if p.latest == nil {
		p.latest = map[peakKey]*entry{}
	}
	if p.period == periodOf(now) && len(p.log) <= 2*len(p.latest) {
		return
	}
	p.period, p.highest = periodOf(now), nil
	maps.DeleteFunc(p.latest, func(_ peakKey, e *entry) bool { return !p.isKept(e.Peak) })
	p.log = slices.DeleteFunc(p.log, func(e *entry) bool { return p.latest[e.key()] != e })
}

// Version rises with each change.
func (p *Peaks) Version() uint64 { return p.version }

// Since returns the first peaks that came after a version, and the version to go on from.
func (p *Peaks) Since(version uint64, limit int) (peaks []Peak, through uint64) {
	first := sort.Search(len(p.log), func(i int) bool { return p.log[i].version > version })
	for _, e := range p.log[first:] {
		if p.latest[e.key()] == e {
			peaks = append(peaks, e.Peak)
		}
		if len(peaks) == limit {
			return peaks, e.version
		}
	}
	return peaks, p.version
}

// Highest is the peak of each partition that had traffic. Callers share the map, and must not change it.
func (p *Peaks) Highest(now time.Time) map[model.Partition]placement.Traffic {
	p.sweep(now)
	if p.highest == nil {
		p.highest = map[model.Partition]placement.Traffic{}
		for _, e := range p.log {
			p.highest[e.Partition] = higher(p.highest[e.Partition], e.Traffic)
		}
	}
	return p.highest
}

func isClearlyAbove(t, known placement.Traffic) bool {
	isAbove := func(now, was int64) bool { return now-was > was/peakSteps }
	return isAbove(t.Written, known.Written) || isAbove(t.Read, known.Read) || isAbove(t.Requests, known.Requests)
}

func higher(t, u placement.Traffic) placement.Traffic {
	return placement.Traffic{
		Written: max(t.Written, u.Written), Read: max(t.Read, u.Read), Requests: max(t.Requests, u.Requests),
	}
}
