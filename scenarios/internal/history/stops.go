package history

import (
	"sort"
	"time"
)

const (
	// heartbeatEvery is how often the recorder shows that its process runs.
	heartbeatEvery = 20 * time.Millisecond
	// stopMin is how late a heartbeat has to be for the process to count as stopped.
	stopMin = 250 * time.Millisecond
)

// Stop is a time in which the runner's own process did not run, as after SIGSTOP or in a paused virtual machine. Its
// clients could take no response then, so that time says nothing about the cluster.
type Stop struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// Stops are in order of time, and do not overlap.
type Stops []Stop

// Within is how much of the time between two instants the runner was stopped.
func (stops Stops) Within(from, to int64) (ns int64) {
	first := sort.Search(len(stops), func(i int) bool { return stops[i].To > from })
	for _, s := range stops[first:] {
		if s.From >= to {
			break
		}
		ns += max(0, min(s.To, to)-max(s.From, from))
	}
	return ns
}

// WatchStops records the stops of this process until end is called.
func (r *Recorder) WatchStops() (end func()) {
	r.mu.Lock()
	r.isWatched, r.heartbeat = true, r.Now()
	r.mu.Unlock()
	ending, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		ticker := time.NewTicker(heartbeatEvery)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				r.Stops()
			case <-ending:
				return
			}
		}
	}()
	return func() {
		close(ending)
		<-ended
		r.mu.Lock()
		defer r.mu.Unlock()
		r.isWatched = false
	}
}

// Stops lists the stops so far. The caller must not change the list.
func (r *Recorder) Stops() Stops {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stops()
}

// stops is a heartbeat too: after a stop, whoever measures a wait may run before the ticker does. r.mu is held.
func (r *Recorder) stops() Stops {
	now, due := r.Now(), r.heartbeat+int64(heartbeatEvery)
	if r.isWatched && now-due >= int64(stopMin) {
		r.h.Stops = append(r.h.Stops, Stop{due, now})
	}
	r.heartbeat = now
	return r.h.Stops
}
