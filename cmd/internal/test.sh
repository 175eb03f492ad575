#!/usr/bin/env bash
# Runs Go tests, and prints each package when it has ended: test.sh quick|long|all [FLAG of go test...]
# The long ones are those of long-tests.txt, and the quick ones are all others.
#
# PACKAGES='./broker/...' names the packages. PART=2/3 takes every third of them, beginning with the second.
set -euo pipefail
cd "$(dirname "$0")/../.."
which=${1:?quick, long or all}
shift

listed() { grep "$1" cmd/internal/long-tests.txt; }
long_packages=$(listed '^\./')
long_names="^($(listed '^[A-Z]' | paste -sd'|' -))\$"

# Go starts packages in the order in which they are named. The slowest go first, or they would run alone at the end.
slowest='./scenarios/internal/command ./cmd/ister ./broker ./mcp ./setups/setuptest ./broker/internal/dataplane
./broker/internal/controlplane ./admin/cli ./scenarios/internal/intercept ./broker/internal/node
./scenarios/internal/load ./cmd/scenario ./broker/internal/segment ./broker/internal/sim'

if ! [[ ${PART:=1/1} =~ ^[1-9][0-9]*/[1-9][0-9]*$ ]] || [ "${PART%/*}" -gt "${PART#*/}" ]; then
  echo "got PART=$PART, expected a part such as 2/3" >&2
  exit 2
fi
# shellcheck disable=SC2086 # a word for each package
named=$(go list -find -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ${PACKAGES:-./...} |
  sed "s#^$(go list -m)#.#")
# shellcheck disable=SC2086
packages=$(printf '%s\n' $slowest $named | { grep -xF "$named" || true; } | awk 'NF && !seen[$0]++' |
  awk -v part="${PART%/*}" -v parts="${PART#*/}" '(NR - 1) % parts == part - 1')
if [ -z "$packages" ]; then
  echo "got PACKAGES=${PACKAGES:-} PART=$PART, expected some package with tests" >&2
  exit 2
fi
other_packages=$(grep -vxF "$long_packages" <<<"$packages" || true)

jobs=$(go run ./cmd/internal/testjobs)
flags=(-vet=off -timeout 20m -p "$jobs")
# The jobs fill the processors, so a compiler gains nothing from a second thread. It collects garbage rarely, until it
# nears a job's memory. These settings leave its output, and the build cache, as they are.
flags+=(-toolexec 'env GOMAXPROCS=1 GOGC=400 GOMEMLIMIT=1GiB' "$@")
# run PACKAGES FLAG...
run() {
  [ -n "$1" ] || return 0
  # shellcheck disable=SC2086
  go test -json "${flags[@]}" "${@:2}" $1 | go run ./cmd/internal/testreport -slow "${slow:-0}"
}

case $which in
  all) run "$packages" ;;
  quick) slow=5s run "$other_packages" -skip "$long_names" ;;
  long)
    status=0
    run "$(grep -xF "$long_packages" <<<"$packages" || true)" || status=$?
    # Only the packages that have a long test are linked again.
    with_long=$(for package in $other_packages; do
      if sed -n 's/^func \([A-Za-z0-9_]*\)(.*/\1/p' "$package"/*_test.go | grep -E "$long_names" >/dev/null; then
        echo "$package"
      fi
    done)
    run "$with_long" -run "$long_names" || status=$?
    exit "$status"
    ;;
  *)
    echo "got '$which', expected quick, long or all" >&2
    exit 2
    ;;
esac
