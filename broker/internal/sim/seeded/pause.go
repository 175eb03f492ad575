package seeded

import (
	"context"
	"runtime/pprof"
	"sync/atomic"
	"time"
	"unsafe"
)

// pauseLabel is the key of the profiler label by which the edited runtime knows the goroutines of a Pause. Goroutines
// inherit labels, so one label covers all that a simulated process starts.
const pauseLabel = "#simulated-process"

// Pause stops a group of goroutines in a bubble as SIGSTOP stops a process: time passes, their timers expire and their
// sockets fill, and they learn of it all at once afterwards. Functions of time.AfterFunc belong to no group, and run
// on time. In a program that Link did not make, nothing is stopped. The zero value is ready.
type Pause struct {
	until atomic.Int64 // the end of the pause, in Unix nanoseconds
}

// Join adds the calling goroutine to the group, with all that it starts from now on.
func (p *Pause) Join() {
	// The runtime calls this whenever the goroutine has been woken. The label's value is the bytes of the variable.
	onWake := func() { time.Sleep(time.Duration(p.until.Load() - time.Now().UnixNano())) }
	value := unsafe.String((*byte)(unsafe.Pointer(&onWake)), unsafe.Sizeof(onWake))
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels(pauseLabel, value)))
}

// For stops the group for a time. A pause can be made longer, but not shorter.
func (p *Pause) For(d time.Duration) {
	p.until.Store(max(p.until.Load(), time.Now().Add(d).UnixNano()))
}

// IsOn reports that the group is stopped now.
func (p *Pause) IsOn() bool { return time.Now().UnixNano() < p.until.Load() }
