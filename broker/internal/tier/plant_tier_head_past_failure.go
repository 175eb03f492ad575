//go:build plant_tier_head_past_failure

package tier

// plantHeadPastFailure is a planted bug, for the simulator to catch:
// a manifest lists a chunk whose upload has failed.
const plantHeadPastFailure = true
