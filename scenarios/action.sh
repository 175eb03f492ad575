#!/usr/bin/env bash
# The steps of the GitHub Action in action.yml: prepare, run or finish. Inputs come in the environment, so that no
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

# runner ARGUMENT... is `ister scenario`, as root when the input says so. sudo has a PATH of its own.
runner() {
  if is_true sudo "${INPUT_SUDO:-}"; then
    sudo env "PATH=$PATH" "$ACTION_ISTER" scenario --runs-dir "$ACTION_EVIDENCE" "$@"
  else
    "$ACTION_ISTER" scenario --runs-dir "$ACTION_EVIDENCE" "$@"
  fi
}

prepare() {
  local work ister=${INPUT_ISTER_BIN:-}
  work=$(mktemp -d "$RUNNER_TEMP/scenarios-XXXXXX")
  if [[ -z $ister ]]; then
    ister=$work/ister
    CGO_ENABLED=0 go build -C "$GITHUB_ACTION_PATH" -buildvcs=false -trimpath -o "$ister" ./cmd/ister
  elif ! ister=$(command -v -- "$ister") || [[ ! -x $ister ]]; then
    refuse "the input ister-bin is '$INPUT_ISTER_BIN', expected an executable file"
  fi
  [[ $ister == /* ]] || ister=$PWD/$ister
  mkdir "$work/runs"
  # Artifacts of one workflow run need names of their own.
  printf '%s\n' "ister=$ister" "evidence=$work/runs" "artifact=${work##*/}" >>"$GITHUB_OUTPUT"
}

# run_one SCENARIO SETUP ASPECTS
run_one() {
  local flags=(--seed="${INPUT_SEED:-0}" --tries="${INPUT_TRIES:-1}") aspects word
  [[ -z $2 ]] || flags+=(--setup="$2")
  read -r -d '' -a aspects <<<"$3" || true # It fails at the end of its input.
  for word in ${aspects[@]+"${aspects[@]}"}; do flags+=(--aspect="$word"); done
  while read -r word; do
    [[ -z $word ]] || flags+=(--param="$word")
  done <<<"${INPUT_PARAMS:-}"
  runner run "${flags[@]}" -- "$1" </dev/null
}

# run_all runs every job of the matrix, also after one has failed, and returns the first exit code that is not 0.
run_all() {
  local jobs job status=0 code
  [[ -z ${INPUT_ASPECTS:-}${INPUT_PARAMS:-} ]] || refuse "the inputs aspects and params need the input scenario"
  jobs=$(runner matrix --own --format github |
    jq -c --arg setup "${INPUT_SETUP:-}" '.include[] | select($setup == "" or .setup == $setup)')
  [[ -n $jobs ]] || refuse "no scenario of this repository runs on the setup '${INPUT_SETUP:-}'"
  while read -r job; do
    code=0
    run_one "$(jq -r .file <<<"$job")" "$(jq -r .setup <<<"$job")" "$(jq -r '.aspects[]?' <<<"$job")" || code=$?
    ((status != 0)) || status=$code
  done <<<"$jobs"
  return "$status"
}

run() {
  local matrix
  if is_true matrix "${INPUT_MATRIX:-}"; then
    runner lint
    matrix=$(runner matrix --own --format github)
    echo "matrix=$matrix" >>"$GITHUB_OUTPUT"
  elif [[ -n ${INPUT_SCENARIO:-} ]]; then
    run_one "$INPUT_SCENARIO" "${INPUT_SETUP:-}" "${INPUT_ASPECTS:-}"
  else
    run_all
  fi
}

# finish ends what a cancelled run has left, and puts each run's summary on the job's page.
finish() {
  local summary status=0
  runner clean --all || status=$?
  if is_true sudo "${INPUT_SUDO:-}"; then sudo chown -R "$(id -u)" "$ACTION_EVIDENCE"; fi
  for summary in "$ACTION_EVIDENCE"/*/summary.md; do
    [[ ! -f $summary ]] || cat "$summary" >>"$GITHUB_STEP_SUMMARY"
  done
  return "$status"
}

case ${1:-} in
  prepare) prepare ;;
  run) run ;;
  finish) finish ;;
  *) refuse "the step is '${1:-}', expected prepare, run or finish" ;;
esac
