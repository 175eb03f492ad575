package command

import (
	"runtime/debug"
	"slices"
	"sync"
	"testing"
)

// A pause on the fake cluster measures only the machine, so these parameters merely end a hang. The bounds themselves
// are tested with stalls that a test causes.
const (
	anyGap   = "gap_max=60000"
	anyPause = "pause_max=60000"
)

// sideBySide returns a t.Run that waits only for its turn. Its subtests mostly wait for a clock, so more of them run at
// a time than -parallel would allow.
func sideBySide(t *testing.T) (start func(string, func(*testing.T)), wait func()) {
	atOnce := 8
	if hasRaceDetector() {
		atOnce = 2 // A load keeps its rate, so more of them would fall further and further behind.
	}
	turns := make(chan struct{}, atOnce)
	var running sync.WaitGroup
	return func(name string, test func(*testing.T)) {
		turns <- struct{}{}
		running.Go(func() {
			defer func() { <-turns }()
			t.Run(name, test)
		})
	}, running.Wait
}

func hasRaceDetector() bool {
	build, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
