# shellcheck shell=bash
# What scale_up.sh and scale_down.sh share. They set `synopsis` and source it. It runs on the bash 3.2 of macOS.

name=${0##*/}
ister=${ISTER:-ister}
connection=() # flags of `ister admin` that say which cluster, and as whom
targets=()
timeout=1h
dry_run=false
confirmed=false

usage() {
  cat <<EOF
${synopsis:?}
  --dry-run             check, and change nothing
  --timeout DURATION    how long to wait for the replicas to move (default 1h)
  --admin-addr, --context, --ca-file, --certificate-file, --token-file, --practice
                        which cluster, as for "ister admin", whose variables and stored context work too

ISTER names the binary if it is not on the PATH. Running it again is safe, and continues an interrupted run.
Exit status: 0 done, 2 usage, and otherwise that of "ister admin": 3 not found, 4 refused, 6 unreachable or
not finished in time, 7 not authorized, 130 interrupted.
EOF
}

# fail STATUS MESSAGE
fail() {
  printf '%s: %s\n' "$name" "$2" >&2
  exit "$1"
}

# shellcheck disable=SC2034 # the scripts read these variables
parse_arguments() {
  while [ $# -gt 0 ]; do
    case $1 in
      -h | --help) usage && exit ;;
      --dry-run) dry_run=true ;;
      --yes) confirmed=true ;;
      --practice) connection+=("$1") ;;
      --*=*) set -- '' "${1%%=*}" "${1#*=}" "${@:2}" ;;
      --timeout | --admin-addr | --context | --ca-file | --certificate-file | --token-file)
        [ -n "${2:-}" ] || fail 2 "$1 needs a value"
        if [ "$1" = --timeout ]; then timeout=$2; else connection+=("$1" "$2"); fi
        shift
        ;;
      -*) fail 2 "unknown flag $1; see $name --help" ;;
      *) targets+=("$1") ;;
    esac
    shift
  done
}

admin() { "$ister" admin ${connection[@]+"${connection[@]}"} "$@"; }

step() { printf '\n== %s\n' "$1"; }

show_brokers() {
  command -v "$ister" >/dev/null || fail 2 "there is no program $ister: put ister on the PATH, or set ISTER to it"
  step 'Brokers'
  brokers=$(admin brokers list --timeout 10s) ||
    fail $? 'cannot read the cluster, and changed nothing; name it with --admin-addr or --context'
  printf '%s\n' "$brokers"
}

# change ARGUMENT...: an admin command that the controller carries on with, whatever becomes of this script.
change() {
  local status=0
  trap : INT # The command gets Ctrl-C too, and its status says so.
  admin "$@" --wait --timeout "$timeout" || status=$?
  trap - INT
  case $status in
    0) ;;
    6 | 130) fail "$status" 'not finished; the cluster goes on by itself. Run this again to follow it' ;;
    *) fail "$status" 'stopped; mend what the error above names, and run this again' ;;
  esac
}

show_result() {
  step 'Balance'
  admin brokers balance || fail $? 'the change is done, but the balance cannot be read'
  step 'Health'
  admin cluster health || echo "$name: the change is done, but the cluster is not healthy; see above" >&2
}
