//go:build plant_restore_forgets_groups

package backup

// plantForgetsGroups is a planted bug, for the simulator to catch:
// a restore that was interrupted sets no positions in the topics that it had created.
const plantForgetsGroups = true
