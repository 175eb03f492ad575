#!/usr/bin/env bash
# Fails when the exported Go API has changed in a way that can break a program written against the release.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck source=.ci/lib.sh
. .ci/lib.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
module=$(go list -m)
export CGO_ENABLED=0 GOFLAGS="${GOFLAGS:-} -trimpath" # so that what was compiled in another directory is used again

go -C cmd/internal/compat build -o "$work/apidiff" golang.org/x/exp/cmd/apidiff
mkdir "$work/release"
git archive "$release" | tar -x -C "$work/release"
(cd "$work/release" && "$work/apidiff" -m -w "$work/api" "$module")
# apidiff exits with 0 whatever it finds, and names each internal package that it leaves out.
"$work/apidiff" -m -incompatible "$work/api" "$module" >"$work/breaks" 2>"$work/log" || { cat "$work/log" >&2; exit 1; }
if [ -s "$work/breaks" ]; then
  echo "These changes break programs that were written against $release:" >&2
  cat "$work/breaks" >&2
  exit 1
fi
echo "the Go API of $release is whole"
