# shellcheck shell=bash
# What the gate and the search share: their build settings, their tools, and how a check is run and reported.
# They source it from the root of the repository.

# shellcheck source=.ci/lib.sh
. .ci/lib.sh

# Each set of build settings costs a compilation of everything. These are those of the Makefile, so tests, binaries
# and the simulator share one. -count=1 keeps results of earlier runs out of this one.
GOFLAGS="$(go env GOFLAGS) -trimpath -gcflags=all=-dwarf=false -count=1"
export GOFLAGS CGO_ENABLED=0

# An inconclusive run says nothing about the brokers, so it is run again. A failure counts at once.
# shellcheck disable=SC2034 # for the scripts that source this
scenario='bin/scenario run --ister-bin bin/ister --quiet --tries 3'

results=()
failures=()
trap 'exit 130' INT TERM HUP

# check LINE: runs a shell line with nothing beside it, notes how it ended, and goes on.
check() {
  local began=$SECONDS status=0 outcome=ok
  printf '\n== %s (at %ss)\n' "$1" "$SECONDS"
  bash -e -o pipefail -c "$1" </dev/null || status=$?
  if [ "$status" -ne 0 ]; then
    outcome="exit $status"
    failures+=("$1")
  fi
  results+=("$(printf '%-8s %5ss  %s' "$outcome" $((SECONDS - began)) "$1")")
}

# report: lists every check, and then the failures. It fails if there is one.
report() {
  printf '\n== %s checks in %ss\n' "${#results[@]}" "$SECONDS"
  printf '%s\n' "${results[@]}"
  [ "${#failures[@]}" -gt 0 ] || return 0
  printf '\nFAILED: %s of %s checks. To repeat one:\n' "${#failures[@]}" "${#results[@]}"
  printf "  export GOFLAGS='%s' CGO_ENABLED=0\n" "$GOFLAGS"
  printf '  %s\n' "${failures[@]}"
  return 1
}

# Some tests skip themselves without PostgreSQL or rclone. So these are installed too, and every machine runs the same.
install_gate_tools() {
  need kcat kcat
  need jq jq
  need curl curl
  need iptables iptables
  need ip iproute2
  need lsof lsof
  need ps procps
  need dockerd docker.io
  need pg_ctlcluster postgresql
  need gcc gcc libc6-dev
  need chromium chromium
  need mkfs.ext4 e2fsprogs
  install_needed
  need_rclone
  go version
  go mod download
}

install_search_tools() {
  local module
  need docker-compose docker-compose
  need promtool prometheus
  need sqlite3 sqlite3
  need zsh zsh
  need javac default-jdk-headless
  need mvn maven
  need mosquitto_pub mosquitto-clients
  need /usr/sbin/mosquitto mosquitto
  for module in confluent_kafka kafka lz4 snappy zstandard paho.mqtt; do
    /usr/bin/python3 -c "import $module" 2>/dev/null || missing+=(python3 "python3-${module/[_.]/-}")
  done
  /usr/bin/python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3-venv)
  install_gate_tools
}
