package platform

import (
	"runtime"
	"time"
)

// CPUTimes says how much processor time this process has used, and how much it could get. The times are sums since some
// fixed moment.
type CPUTimes struct {
	Used time.Duration
	// Waited is how long its threads have waited for a processor. Idle is how long the processors on which it may run
	// have had no work. Only Linux tells: elsewhere, Waited is 0 and all time that the process has not used is idle.
	Waited, Idle time.Duration
	// Cores is the number of those processors.
	Cores int
	// Quota is the limit of its container in processors, or 0 for none.
	Quota float64
}

// ReadCPUTimes returns the zero value if the system does not say.
func ReadCPUTimes() CPUTimes {
	used, err := ownCPUTime()
	if err != nil {
		return CPUTimes{}
	}
	times := CPUTimes{Used: used, Cores: runtime.NumCPU()}
	times.Idle = time.Duration(times.Cores)*time.Since(processBegan) - used
	addCPULimits(&times)
	return times
}

var processBegan = time.Now()
