package controlplane

import (
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/placement"
)

// shownTrafficLasts is how long somebody may take to read a plan.
const shownTrafficLasts = 15 * time.Minute

// shownTraffic is the traffic that the latest dry run was planned on. Traffic changes every second, so without it the
// request that confirms a plan would get another plan. Sizes and disks are not kept, since the hard goals need them fresh.
type shownTraffic struct {
	mu         sync.Mutex
	key        string
	revision   model.Revision
	at         time.Time
	traffic    map[model.Partition]placement.Traffic
	peaks      map[model.Partition]placement.Traffic
	unmeasured map[model.Partition]bool
}

// apply remembers the traffic of a dry run, or gives it to the request that names that run's placement revision.
func (s *shownTraffic) apply(r operation.Request, w *placement.World, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case r.DryRun:
		s.key, s.revision, s.at = r.Key(), w.Image.PlacementRevision, now
		s.traffic, s.peaks, s.unmeasured = w.Traffic, w.Peaks, w.Unmeasured
	case r.Key() == s.key && r.PlacementRevision == s.revision && now.Sub(s.at) < shownTrafficLasts:
		w.Traffic, w.Peaks, w.Unmeasured = s.traffic, s.peaks, s.unmeasured
	}
}
