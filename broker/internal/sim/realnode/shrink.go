package realnode

import "slices"

// A seed that failed fails again, as long as the code and the faults are the same. Any change
// shifts the order of goroutines, so that a defect may hide. Therefore a setup is tried
// with several schedules, and a fault counts as needed only when several runs without it held.
const (
	repeatMax = 20
	needRuns  = 4
)

// Shrink looks for the fewest faults with which a setup still fails, and returns the
// failure with them. run simulates one setup. ok is false when it never failed again.
func Shrink(setup Setup, run func(Setup) Result) (smallest Setup, failure Result, ok bool) {
	failure, ok = repeat(setup, repeatMax, run)
	if !ok {
		return setup, failure, false
	}
	if setup.Keep == nil && setup.Histories {
		for i := range failure.Faults {
			setup.Keep = append(setup.Keep, i+1)
		}
	}
	if setup.Keep == nil {
		for _, f := range draw(setup).faults {
			setup.Keep = append(setup.Keep, f.number)
		}
	}
	for _, number := range slices.Clone(setup.Keep) {
		less := setup
		less.Keep = slices.DeleteFunc(slices.Clone(setup.Keep), func(n int) bool { return n == number })
		if r, failed := repeat(less, needRuns, run); failed {
			setup, failure = less, r
		}
	}
	return setup, failure, true
}

// repeat runs a setup with its first n schedules, until it fails.
func repeat(setup Setup, n int, run func(Setup) Result) (r Result, failed bool) {
	for setup.Schedule = range n {
		if r = run(setup); r.Violation != nil {
			return r, true
		}
	}
	return r, false
}
