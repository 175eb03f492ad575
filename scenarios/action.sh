#!/usr/bin/env bash
# The steps of the GitHub Action in action.yml: find, prepare, run or finish. Inputs come in the environment, so that no
# input is ever shell text.
set -euo pipefail

refuse() {
  echo "Error: $1" >&2
  exit 2
}

# is_true NAME VALUE reads a switch.
is_true() {
  case $2 in
    true) return 0 ;;
    false | '') return 1 ;;
    *) refuse "the input $1 is '$2', expected true or false" ;;
  esac
}

# as_asked COMMAND... runs as root when the input says so. sudo has a PATH of its own.
as_asked() {
  if is_true sudo "${INPUT_SUDO:-}"; then
    sudo env "PATH=$PATH" "$@"
  else
    "$@"
  fi
}

runner() { as_asked "$ACTION_ISTER" scenario --runs-dir "$ACTION_EVIDENCE" "$@"; }

# The first file exists while ister runs brokers, and the second once the job is cancelled.
pid_file=${ACTION_EVIDENCE:-}/../ister.pid
cancelled_file=${ACTION_EVIDENCE:-}/../cancelled

# cancellable ARGUMENT... runs ister so that cancel reaches it, also behind sudo. The process writes its id before it
# looks for a cancellation, and cancel works in the other order, so at least one of them sees the other.
cancellable() {
  local status=0
  # shellcheck disable=SC2016 # The inner shell expands these.
  as_asked bash -c 'echo $$ >"$1"; [[ ! -e $2 ]] || exit 130; shift 2; exec "$@"' \
    ister "$pid_file" "$cancelled_file" "$ACTION_ISTER" "$@" || status=$?
  rm -f "$pid_file"
  return "$status"
}

# cancel interrupts ister, and keeps further runs from starting. At a second signal, ister kills its brokers.
cancel() {
  : >"$cancelled_file"
  # shellcheck disable=SC2016
  as_asked bash -c 'kill -TERM "$(cat "$1")"' cancel "$pid_file" 2>/dev/null || true # It may just have ended.
}

# of_the_job COMMAND prints the path of a command that the job has installed. It passes over those of offer_commands,
# so that one use of the action does not choose the binary of the next.
of_the_job() {
  local path
  while read -r path; do
    [[ -z $path || $path == */scenarios-??????/commands/"$1" ]] || { echo "$path" && return; }
  done <<<"$(type -aP "$1" || true)"
  return 1
}

# offer_commands ISTER DIRECTORY gives the job's later steps the commands ister and scenario, unless it has its own.
offer_commands() {
  mkdir "$2"
  of_the_job ister >/dev/null || printf '#!/usr/bin/env bash\nexec %q "$@"\n' "$1" >"$2/ister"
  of_the_job scenario >/dev/null || printf '#!/usr/bin/env bash\nexec %q scenario "$@"\n' "$1" >"$2/scenario"
  chmod -R +x "$2"
  [[ -z ${GITHUB_PATH:-} ]] || echo "$2" >>"$GITHUB_PATH"
}

# find_ister sets the output ister to a binary, or to nothing if one has to be compiled.
find_ister() {
  local ister='' status=0 download=$GITHUB_ACTION_PATH/packaging/download.sh
  if [[ -n ${INPUT_ISTER_BIN:-} ]]; then
    [[ -z ${INPUT_VERSION:-} ]] || refuse "the inputs ister-bin and version each choose the binary: give one of them"
    if ! ister=$(type -P -- "$INPUT_ISTER_BIN") || [[ ! -x $ister ]]; then
      refuse "the input ister-bin is '$INPUT_ISTER_BIN', expected an executable file"
    fi
  elif [[ -n ${INPUT_VERSION:-} ]]; then
    [[ $INPUT_VERSION == source ]] || ister=$(bash "$download" "$INPUT_VERSION")
  elif ! ister=$(of_the_job ister); then
    ister=$(bash "$download") || status=$?
    ((status == 0 || status == 3)) || return "$status"
    ((status == 0)) || echo "::notice::No release of ister could be downloaded, so it is compiled from source."
  fi
  [[ -z $ister || $ister == /* ]] || ister=$PWD/$ister
  echo "ister=$ister" >>"$GITHUB_OUTPUT"
}

prepare() {
  local work ister=${ACTION_ISTER:-}
  work=$(mktemp -d "$RUNNER_TEMP/scenarios-XXXXXX")
  if [[ -z $ister ]]; then
    ister=$work/ister
    CGO_ENABLED=0 go build -C "$GITHUB_ACTION_PATH" -buildvcs=false -trimpath -o "$ister" ./cmd/ister
  fi
  mkdir "$work/runs"
  offer_commands "$ister" "$work/commands"
  # Artifacts of one workflow run need names of their own.
  printf '%s\n' "ister=$ister" "evidence=$work/runs" "artifact=${work##*/}" >>"$GITHUB_OUTPUT"
}

# run_one SCENARIOS SETUP ASPECTS [FLAG...] is one `scenario run`, with a scenario on each line of SCENARIOS.
run_one() {
  local flags=(--seed="${INPUT_SEED:-0}" --tries="${INPUT_TRIES:-1}" "${@:4}") aspects word
  [[ -z ${INPUT_SHARD:-} ]] || flags+=(--shard="$INPUT_SHARD")
  if is_true fail-fast "${INPUT_FAIL_FAST:-}"; then flags+=(--fail-fast); fi
  [[ -z $2 ]] || flags+=(--setup="$2")
  read -r -d '' -a aspects <<<"$3" || true # It fails at the end of its input.
  for word in ${aspects[@]+"${aspects[@]}"}; do flags+=(--aspect="$word"); done
  while read -r word; do
    [[ -z $word ]] || flags+=(--param="$word")
  done <<<"${INPUT_PARAMS:-}"
  flags+=(--)
  while read -r word; do
    [[ -z $word ]] || flags+=("$word")
  done <<<"$1"
  cancellable scenario --runs-dir "$ACTION_EVIDENCE" run "${flags[@]}" </dev/null
}

# run_all runs the repository's matrix as one suite. The input setup asks for each scenario on each of those setups, as
# --setup does, so a cell that the matrix lacks is added. One that it has keeps its aspects.
run_all() {
  local jobs job status=0 code
  [[ -z ${INPUT_ASPECTS:-}${INPUT_PARAMS:-} ]] || refuse "the inputs aspects and params need the input scenario"
  jobs=$(runner matrix --own --format github | jq -c --arg setups "${INPUT_SETUP:-}" '
    .include | if $setups == "" then .[] else
      group_by([.scenario, .file])[] as $cells | ($setups | split(",")[] | gsub("\\s"; "")) as $setup |
      ($cells[] | select(.setup == $setup)) // ($cells[0] | {scenario, file, setup: $setup})
    end')
  if [[ $(runner run --help) == *--matrix* ]]; then
    jq -s . <<<"$jobs" >"$ACTION_EVIDENCE/matrix.json"
    run_one '' '' '' --matrix="$ACTION_EVIDENCE/matrix.json"
    return
  fi
  # The input version can name a release without suites. The result is then the first exit code that is not 0.
  while read -r job; do
    code=0
    run_one "$(jq -r .file <<<"$job")" "$(jq -r .setup <<<"$job")" "$(jq -r '.aspects[]?' <<<"$job")" || code=$?
    ((status != 0)) || status=$code
  done <<<"$jobs"
  return "$status"
}

# test_one ARGUMENT... is `ister test`, again while it is inconclusive. Its verdict goes on the job's page.
test_one() {
  local log=$ACTION_EVIDENCE/../test.log try code
  for ((try = 1; ; try++)); do
    code=0
    cancellable test --runs-dir "$ACTION_EVIDENCE" "$@" </dev/null 2>&1 | tee "$log" || code=$?
    ((code == 3 && try < INPUT_TRIES)) || break
  done
  # Indented, it is a block of code whatever the program has printed.
  { echo; sed -E -n '/^(PASS|FAIL|INCONCLUSIVE|ERROR|Error:) /,$s/^/    /p' "$log"; echo; } >>"$GITHUB_STEP_SUMMARY"
  return "$code"
}

# run_tests replays each recorded failure and then runs the test, and returns the first exit code that is not 0.
run_tests() {
  local pattern matches file files=() word words=() status=0 code
  local continuation=$'\\\n' # Bash 3.2 misreads this text inside a substitution.
  if [[ -n ${INPUT_SCENARIO:-}${INPUT_SETUP:-}${INPUT_ASPECTS:-}${INPUT_PARAMS:-}${INPUT_SHARD:-} ]] ||
    is_true fail-fast "${INPUT_FAIL_FAST:-}" || is_true matrix "${INPUT_MATRIX:-}"; then
    refuse "the inputs test and replay do not go with scenario, setup, aspects, params, shard, fail-fast or matrix: use a step for each"
  fi
  [[ ${INPUT_TRIES:=1} =~ ^[1-9][0-9]*$ ]] || refuse "the input tries is '$INPUT_TRIES', expected a number above 0"
  while read -r pattern; do
    [[ -n $pattern ]] || continue
    matches=$(compgen -G "$pattern") || refuse "the input replay has '$pattern', which matches no file"
    while read -r file; do files+=("$file"); done < <(sort <<<"$matches")
  done <<<"${INPUT_REPLAY:-}"
  if [[ -n ${INPUT_TEST:-} ]]; then
    # xargs splits at spaces and minds quotes as a shell does, but runs and expands nothing.
    xargs printf '%s\0' <<<"${INPUT_TEST//"$continuation"/ }" >"$ACTION_EVIDENCE/../words" ||
      refuse "the input test has a quote that does not end on its line"
    while IFS= read -r -d '' word; do words+=("$word"); done <"$ACTION_EVIDENCE/../words"
  elif ((${#files[@]} == 0)); then
    refuse "the input replay names no file"
  fi
  local seed=()
  [[ ${INPUT_SEED:-0} == 0 ]] || seed=(--seed="$INPUT_SEED")
  for file in ${files[@]+"${files[@]}"}; do
    code=0
    test_one --replay="$file" --times="${INPUT_REPLAY_TIMES:-1}" ${seed[@]+"${seed[@]}"} || code=$?
    ((status != 0)) || status=$code
  done
  code=0
  ((${#words[@]} == 0)) || test_one ${seed[@]+"${seed[@]}"} "${words[@]}" || code=$?
  return "$((status != 0 ? status : code))"
}

run() {
  local matrix
  if [[ -z ${INPUT_REPLAY:-} && ${INPUT_REPLAY_TIMES:-1} != 1 ]]; then
    refuse "the input replay-times needs the input replay"
  elif [[ -n ${INPUT_TEST:-}${INPUT_REPLAY:-} ]]; then
    run_tests
  elif is_true matrix "${INPUT_MATRIX:-}"; then
    runner lint
    matrix=$(runner matrix --own --format github)
    echo "matrix=$matrix" >>"$GITHUB_OUTPUT"
  elif [[ -n ${INPUT_SCENARIO:-} ]]; then
    run_one "$INPUT_SCENARIO" "${INPUT_SETUP:-}" "${INPUT_ASPECTS:-}"
  else
    run_all
  fi
}

# run_until_cancelled does the work in the background, since bash runs no trap while a command is in the foreground.
run_until_cancelled() {
  local status=0
  rm -f "$cancelled_file" "$pid_file"
  trap cancel INT TERM
  run &
  wait $! || status=$?
  until wait; do :; done # Each signal ends a wait early.
  [[ ! -e $cancelled_file ]] || status=130
  return "$status"
}

# finish ends what a cancelled run has left, and puts the summary of the suite, or else of each run, on the job's page.
finish() {
  local summary recording known status=0
  if [[ -e $pid_file ]]; then # The step's shell was killed before ister had ended, and clean spares a live run.
    : >"$cancelled_file"
    runner stop last || true # No run may have begun.
  fi
  [[ ! -e $cancelled_file ]] || printf '\nThe step was cancelled, or ran out of time.\n\n' >>"$GITHUB_STEP_SUMMARY"
  runner clean --all || status=$?
  if is_true sudo "${INPUT_SUDO:-}"; then sudo chown -R "$(id -u)" "$ACTION_EVIDENCE"; fi
  local summaries=("$ACTION_EVIDENCE"/*/summary.md) suites=("$ACTION_EVIDENCE"/*/suite.json)
  [[ ! -f ${suites[0]} ]] || summaries=("${suites[0]%/*}/summary.md")
  for summary in "${summaries[@]}"; do
    [[ ! -f $summary ]] || cat "$summary" >>"$GITHUB_STEP_SUMMARY"
  done
  for recording in "$ACTION_EVIDENCE"/*/replay.yaml; do
    [[ -f $recording ]] || continue
    { printf '\nTo replay the failure, save this file:\n\n'; sed 's/^/    /' "$recording"; } >>"$GITHUB_STEP_SUMMARY"
  done
  for known in "$ACTION_EVIDENCE"/*/known-failures.yaml; do
    [[ -f $known ]] || continue
    { printf '\nTo accept the failure, give this file with --known-failures:\n\n'; sed 's/^/    /' "$known"; } \
      >>"$GITHUB_STEP_SUMMARY"
  done
  return "$status"
}

case ${1:-} in
  find) find_ister ;;
  prepare) prepare ;;
  run) run_until_cancelled ;;
  finish) finish ;;
  *) refuse "the step is '${1:-}', expected find, prepare, run or finish" ;;
esac
