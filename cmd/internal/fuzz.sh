#!/usr/bin/env bash
# Runs every fuzz target for a time, one after the other: fuzz.sh 10m [pattern of names].
# A count such as 50000x may stand for the time. CI gives one, since Go can take the end of the time for a failure.
# What a target finds is written into its testdata; run that again with `go test`.
# An input that reaches new code is made smaller in 100 tries. By default Go takes up to a
# minute for each, and runs nothing else meanwhile: where goroutines make coverage differ
# from run to run, a target then spends its whole time on its first few inputs.
set -euo pipefail
cd "$(dirname "$0")/../.."
lasting=${1:?how long each target runs, such as 10m}
wanted=${2:-.}
failed=()
while IFS=: read -r file target; do
  [[ $target =~ $wanted ]] || continue
  package=./$(dirname "$file")
  echo "== $package $target, $lasting"
  go test -run '^$' -fuzz "^$target\$" -fuzztime "$lasting" -fuzzminimizetime 100x "$package" || failed+=("$package $target")
done < <(git grep -o '^func Fuzz[A-Za-z0-9]*' -- '*_test.go' | sed 's/func //')
if [ "${#failed[@]}" -gt 0 ]; then
  printf 'FAILED: %s\n' "${failed[@]}" >&2
  exit 1
fi
