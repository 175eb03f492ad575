//go:build !plant_tier_head_past_failure

package tier

// plantHeadPastFailure is a planted bug, for the simulator to catch. It is off.
const plantHeadPastFailure = false
