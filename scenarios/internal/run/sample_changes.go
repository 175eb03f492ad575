package run

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
)

const (
	// watchEvery is the least pause between two looks at the brokers while a step changes the cluster. A drain can be
	// over in less time than lies between two samples.
	watchEvery = 50 * time.Millisecond
	// watchRest is how many times as long as a look the pause after it is, so that watching costs a cluster little.
	watchRest = 20
)

// watch has the sampler look out for changes of the brokers, until end is called and once more after that.
func (s *sampler) watch() (end func()) {
	s.watchers.Add(1)
	s.wake()
	return func() {
		s.watchers.Add(-1)
		s.wake()
	}
}

func (s *sampler) wake() {
	select {
	case s.woken <- struct{}{}:
	default: // A look is due already, and it begins after this call.
	}
}

// nextWatch fires when the brokers are to be looked at again, or never.
func (s *sampler) nextWatch(ask *asker) <-chan time.Time {
	if s.watchers.Load() == 0 {
		return nil
	}
	return time.After(max(watchEvery, ask.spacing, watchRest*ask.took))
}

// change returns a sample if the brokers differ from those of the last one, and otherwise nil. It has that one's
// figures of the clients, since a rate over a few milliseconds is noise.
func (s *sampler) change(ctx context.Context, ask *asker, last runfile.Sample) *runfile.Sample {
	seen := last
	seen.Brokers, seen.Moves, seen.Voters, seen.UnderReplicated, seen.Controller = nil, nil, nil, nil, ""
	seen.Unread = maps.Clone(last.Unread)
	for _, member := range clusterMembers {
		delete(seen.Unread, member)
	}
	s.cluster(ctx, ask, &seen)
	isSame := slices.Equal(seen.Brokers, last.Brokers) && seen.Controller == last.Controller
	if seen.Brokers == nil || isSame {
		return nil // The regular samples tell of an outage.
	}
	return &seen
}
