//go:build !plant_restore_forgets_groups

package backup

// plantForgetsGroups is a planted bug, for the simulator to catch. It is off without its build tag.
const plantForgetsGroups = false
