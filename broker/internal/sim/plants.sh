#!/bin/sh
# Builds with each planted bug and demands that it is caught: by the seeds of the pure
# simulator, or by a story, which is a test that fails with the bug and holds without.
# SEEDS bounds how many seeds may be needed.
set -u
cd "$(dirname "$0")/../../.." || exit 2
seeds=${SEEDS:-200}
program=$(mktemp) || exit 2
trap 'rm -f "$program"' EXIT
missed=0

# by_seeds TAG
by_seeds() {
	printf '%-30s ' "$1"
	go build -tags "$1" -o "$program" ./broker/internal/sim/cmd || exit 2
	"$program" -expect-failure -seeds "$seeds" || missed=1
}

# by_nodes TAG PARTS [KINDS]: seeds of whole nodes, with any faults or only those of some kinds
by_nodes() {
	printf '%-30s ' "$1"
	go build -tags "$1" -o "$program" ./broker/internal/sim/realnode/cmd || exit 2
	"$program" -expect-failure -seeds "$seeds" -parts "$2" -kinds "${3:-}" || missed=1
}

# by_story TAG PACKAGE TEST
by_story() {
	printf '%-30s ' "$1"
	go test -tags "$1" -c -o "$program" "./broker/internal/$2" || exit 2
	if (cd "broker/internal/$2" && "$program" -test.run "^$3\$" >/dev/null 2>&1); then
		echo "$3 in $2 did not catch the planted bug"
		missed=1
	else
		echo "caught by $3 in $2"
	fi
}

for tag in plant_ack_early plant_hw_below_min_isr plant_remove_early plant_stale_epoch_ack; do
	by_seeds "$tag"
done
by_nodes plant_ack_gathered busy
by_nodes plant_unproven_lease "" pause
by_nodes plant_backup_keeps_aborted backup
by_nodes plant_restore_forgets_groups backup
by_nodes plant_standby_stable_end standby
by_nodes plant_tier_head_past_failure tier store-throttles
by_nodes plant_tier_unstable tier store-slow
by_nodes plant_tier_short_leader tier short-leader
by_nodes plant_tier_early_delete tier store-away
by_story plant_isr_below_epoch_start replication TestStories
by_story plant_switch_without_min_isr operation TestStories
by_story plant_any_node_epoch metadata TestStories
by_story plant_replayed_image dataplane TestImageOfBeforeThisStartIsNotActedOn
by_story plant_stale_read dataplane TestFollowerIsNotSentWhatWasReadInAnEpochThatIsOver
by_story plant_free_unsynced_journal segment TestJournalIsKeptWhileItsLogsCannotBeSynced
by_story plant_late_lease controlplane TestLeaseCountsFromTheRequest
exit $missed
