//go:build plant_backup_keeps_aborted

package backup

// plantKeepsAborted is a planted bug, for the simulator to catch:
// a backup keeps the records of aborted transactions.
const plantKeepsAborted = true
