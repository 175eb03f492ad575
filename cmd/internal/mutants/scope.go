package main

// mutatedFiles are patterns for the code that deletes, copies and deduplicates records.
var mutatedFiles = []string{
	// Deleting.
	"broker/internal/segment/clean.go",
	"broker/internal/segment/compact.go",
	"broker/internal/segment/reset.go",
	"broker/internal/segment/truncate.go",
	"broker/internal/replication/start.go",
	"broker/internal/replication/truncation.go",
	"broker/internal/replica/deletion.go",
	"broker/internal/dataplane/deletion.go",
	"broker/internal/dataplane/retention.go",
	"broker/internal/dataplane/tier_delete.go",
	"broker/internal/remote/delete.go",
	"broker/internal/tiering/disk.go",
	"broker/internal/tiering/garbage.go",
	"broker/internal/tiering/retention.go",
	"broker/internal/tiering/start.go",
	"broker/internal/tiering/sweep.go",
	"broker/internal/tier/sweep.go",
	"admin/backup/prune.go",
	// Copying.
	"broker/internal/replica/follower.go",
	"broker/internal/replica/restore.go",
	"broker/internal/replica/tiered.go",
	"broker/internal/tiering/follower.go",
	"broker/internal/tiering/upload.go",
	"broker/internal/tier/upload.go",
	"broker/internal/standby/copy.go",
	"admin/backup/chunk.go",
	"admin/backup/copy.go",
	"admin/backup/write.go",
	// Deduplicating, and hiding what was aborted.
	"broker/internal/segment/lost_markers.go",
	"broker/internal/segment/producers.go",
	"broker/internal/segment/transactions.go",
}

// checkedPackages are those whose tests try the mutants.
var checkedPackages = []string{
	"admin/backup",
	"broker",
	"broker/internal/dataplane",
	"broker/internal/replica",
	"broker/internal/replication",
	"broker/internal/segment",
	"broker/internal/sim/realnode",
	"broker/internal/standby",
	"broker/internal/tier",
	"broker/internal/tiering",
}

// simulator is the command that runs the operators' histories.
const simulator = "broker/internal/sim/realnode/cmd"
