package controlplane

import (
	"context"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/sizing"
	"github.com/ister-mq/ister/broker/internal/traffic"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// The controller notes the peaks of the last day, and each voter keeps a copy in memory. A voter fetches what is new, and
// gives a new controller all that it has. So the peaks last for as long as one voter runs.

const (
	// peaksEvery is the pace at which peaks are noted and fetched. Each busy partition slows the noting by peaksRest.
	peaksEvery, peaksRest = 5 * time.Second, time.Millisecond
	// peaksPerCall make about 100 kB.
	peaksPerCall = 1000
)

// peakCopy is this process's copy of the peaks.
type peakCopy struct {
	mu    sync.Mutex
	peaks traffic.Peaks
}

func (c *peakCopy) with(use func(*traffic.Peaks)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	use(&c.peaks)
}

func (c *peakCopy) highest(now time.Time) (highest map[model.Partition]placement.Traffic) {
	c.with(func(peaks *traffic.Peaks) { highest = peaks.Highest(now) })
	return highest
}

// notePeaks runs for a term.
func (term *controllerTerm) notePeaks(ctx context.Context) {
	p := term.plane
	var rates map[model.Partition]placement.Traffic
	for sleep.For(ctx, peaksEvery+time.Duration(len(rates))*peaksRest) == nil {
		term.meters.with(func(ledger *traffic.Ledger, now time.Time) { rates = ledger.Memorable(p.Image(), now) })
		p.peaks.with(func(peaks *traffic.Peaks) { peaks.Note(rates, p.now()) })
	}
}

// peakSource names a term of a controller. The versions of one mean nothing to another.
type peakSource struct {
	Node  model.NodeID   `json:"node"`
	Began model.Revision `json:"began"`
}

// peakNews is both request and response. Through is the version of Source up to which the voter has its peaks.
type peakNews struct {
	Peaks   []traffic.Peak `json:"peaks,omitempty"`
	Source  peakSource     `json:"source"`
	Through uint64         `json:"through,omitempty"`
	// Demands is a part of the sizing's memory. DemandsFrom is the controller's time up to which the voter has that.
	Demands     sizing.News `json:"demands,omitzero"`
	DemandsFrom time.Time   `json:"demands_from,omitzero"`
}

var verbPeaks = verb[peakNews, peakNews]{
	name:         "peaks",
	repeatable:   always[peakNews],
	needsNoProof: true,
	run: func(term *controllerTerm, _ context.Context, given peakNews) (peakNews, error) {
		news := peakNews{Source: peakSource{term.self, term.began}}
		if given.Source != news.Source {
			given.Through = 0
			given.DemandsFrom = time.Time{}
		}
		news.DemandsFrom = term.plane.now()
		term.plane.demands.merge(given.Demands, news.DemandsFrom)
		news.Demands = term.plane.demands.since(given.DemandsFrom)
		term.plane.peaks.with(func(peaks *traffic.Peaks) {
			peaks.Merge(given.Peaks, term.plane.now())
			news.Peaks, news.Through = peaks.Since(given.Through, peaksPerCall)
		})
		return news, nil
	},
}

// peakExchange is how far a voter has got with one controller.
type peakExchange struct {
	plane   *Plane
	source  peakSource
	fetched uint64 // a version of the controller's copy
	// given and owed are versions of the voter's copy. What it has beyond owed is from this controller.
	given, owed uint64
	// demandsFrom is peakNews.DemandsFrom. owesDemands says that the controller is new, and may lack the voter's.
	demandsFrom time.Time
	owesDemands bool
}

// run lasts for as long as the node attends.
func (x *peakExchange) run(ctx context.Context) {
	p := x.plane
	retry := p.timing.Heartbeat
	for ctx.Err() == nil {
		changed := p.controllers.C()
		began, rest := time.Now(), peaksEvery
		switch hasMore, err := x.step(ctx); {
		case err != nil: // The term has not begun yet, or the controller runs a release without peaks.
			rest = retry
			retry = min(2*retry, peaksEvery)
		case hasMore:
			rest = reportRest * time.Since(began) // Heartbeats need the same link.
		}
		select {
		case <-time.After(rest):
		case <-changed:
			retry = p.timing.Heartbeat
		case <-ctx.Done():
		}
	}
}

func (x *peakExchange) step(ctx context.Context) (hasMore bool, err error) {
	p := x.plane
	// Without a known controller, the call would use up the inquiry that a heartbeat needs.
	if _, isKnown := p.controllerTarget(); !isKnown || p.epoch.Load() == 0 {
		return false, errNoController
	}
	if p.term.Load() != nil || !model.HasNode(p.Voters(), p.store.get().Node) {
		return false, nil
	}
	request, given := peakNews{Source: x.source, Through: x.fetched}, x.given
	if x.given < x.owed {
		p.peaks.with(func(peaks *traffic.Peaks) { request.Peaks, given = peaks.Since(x.given, peaksPerCall) })
	}
	request.DemandsFrom = x.demandsFrom
	if x.owesDemands {
		request.Demands = p.demands.since(time.Time{})
	}
	ctx, cancel := p.withAskTimeout(ctx)
	defer cancel()
	news, err := askOnce(p, ctx, verbPeaks, request)
	if err != nil {
		return false, err
	}
	x.given, x.fetched = given, news.Through
	p.demands.merge(news.Demands, p.now())
	x.demandsFrom = news.DemandsFrom
	x.owesDemands = news.Source != x.source
	p.peaks.with(func(peaks *traffic.Peaks) {
		before := peaks.Version()
		peaks.Merge(news.Peaks, p.now())
		if news.Source != x.source {
			x.source, x.given, x.owed = news.Source, 0, before
		}
	})
	return x.given < x.owed || len(news.Peaks) == peaksPerCall, nil
}
