//go:build plant_standby_stable_end

package standby

// plantStableEnd is a planted bug, for the simulator to catch: the records behind an open transaction of the source are
// not counted as lacking.
const plantStableEnd = true
