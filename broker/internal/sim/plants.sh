#!/bin/sh
# Builds with each planted bug and demands that it is caught: by the seeds of a simulator, or by a story, which is a
# test that fails with the bug and holds without. SEEDS bounds how many seeds may be needed.
#
#   plants.sh          every bug
#   plants.sh TAG...   these bugs
#   plants.sh 2/3      the second of three parts, which together have every bug
set -u
cd "$(dirname "$0")/../../.." || exit 2
seeds=${SEEDS:-200}

# Each row is a build tag, the function that catches it, and that function's arguments.
plants='plant_ack_early by_seeds
plant_hw_below_min_isr by_seeds
plant_remove_early by_seeds
plant_stale_epoch_ack by_seeds
plant_ack_gathered by_nodes -parts busy
plant_unproven_lease by_nodes -kinds pause
plant_backup_keeps_aborted by_nodes -parts backup
plant_restore_forgets_groups by_nodes -parts backup
plant_standby_stable_end by_nodes -parts standby
plant_tier_head_past_failure by_nodes -parts tier -kinds store-throttles
plant_tier_unstable by_nodes -parts tier -kinds store-slow
plant_tier_short_leader by_nodes -parts tier -kinds short-leader
plant_tier_early_delete by_nodes -parts tier -kinds store-away
plant_backup_drops_overflow by_nodes -histories -parts backups,limits
plant_old_abort by_nodes -histories -parts transactions
plant_one_copy by_nodes -histories -parts shortages
plant_move_without_producers by_nodes -histories -parts tiering,moves,retries
plant_isr_below_epoch_start by_story replication TestStories
plant_switch_without_min_isr by_story operation TestStories
plant_any_node_epoch by_story metadata TestStories
plant_replayed_image by_story dataplane TestImageOfBeforeThisStartIsNotActedOn
plant_stale_read by_story dataplane TestFollowerIsNotSentWhatWasReadInAnEpochThatIsOver
plant_free_unsynced_journal by_story segment TestJournalIsKeptWhileItsLogsCannotBeSynced
plant_late_lease by_story controlplane TestLeaseCountsFromTheRequest'

# The seeded runtime needs -trimpath. With it everywhere, each package is compiled once for a tag.
export GOFLAGS="${GOFLAGS:-$(go env GOFLAGS)} -trimpath"

# by_seeds TAG: seeds of the pure simulator
by_seeds() {
	go build -tags "$1" -ldflags='-s -w' -o "$dir/program" ./broker/internal/sim/cmd || exit 2
	"$dir/program" -expect-failure -seeds "$seeds"
}

# by_nodes TAG FLAG...: seeds of whole nodes. Only the worker, which the driver links, needs the tag.
by_nodes() {
	[ -e "$dir/driver" ] || go build -ldflags='-s -w' -o "$dir/driver" ./broker/internal/sim/realnode/cmd || exit 2
	tagged="$GOFLAGS -tags=$1"
	shift
	GOFLAGS=$tagged "$dir/driver" -expect-failure -seeds "$seeds" "$@"
}

# by_story TAG PACKAGE TEST
by_story() {
	go test -tags "$1" -vet=off -ldflags='-s -w' -c -o "$dir/program" "./broker/internal/$2" || exit 2
	if (cd "broker/internal/$2" && "$dir/program" -test.run "^$3\$" >/dev/null 2>&1); then
		echo "$3 in $2 did not catch the planted bug"
		return 1
	fi
	echo "caught by $3 in $2"
}

# rows_of ARGUMENT prints the rows of a tag or of a part.
rows_of() {
	echo "$plants" | awk -v wanted="$1" '
		BEGIN { isPart = wanted ~ /^[1-9][0-9]*\/[1-9][0-9]*$/; split(wanted, part, "/") }
		isPart ? (NR - 1) % part[2] == part[1] - 1 : $1 == wanted'
}

[ $# -gt 0 ] || set -- 1/1
for argument; do
	if [ -z "$(rows_of "$argument")" ]; then
		echo "plants.sh: got '$argument', expected a part such as 1/3, or one of these tags:" >&2
		echo "$plants" | awk '{ print "  " $1 }' >&2
		exit 2
	fi
done

dir=$(mktemp -d) || exit 2
trap 'rm -rf "$dir"' EXIT
for argument; do
	rows_of "$argument"
done >"$dir/rows"
missed=0
while read -r tag catch arguments <&3; do
	printf '%-30s ' "$tag"
	# shellcheck disable=SC2086 # The arguments are several words.
	case $catch in
	by_seeds) by_seeds "$tag" ;;
	by_nodes) by_nodes "$tag" $arguments ;;
	by_story) by_story "$tag" $arguments ;;
	esac || missed=1
done 3<"$dir/rows"
exit $missed
