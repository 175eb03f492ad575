//go:build !plant_backup_keeps_aborted

package backup

// plantKeepsAborted is a planted bug, for the simulator to catch. It is off without its build tag.
const plantKeepsAborted = false
