//go:build !plant_standby_stable_end

package standby

// plantStableEnd is a planted bug, for the simulator to catch. Off: the build tag
// plant_standby_stable_end is not given.
const plantStableEnd = false
