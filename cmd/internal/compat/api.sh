#!/usr/bin/env bash
# Fails when a public Go package has changed in a way that can break a program written against the baseline, unless the
# changelog names the change, as in `client.Options.User`.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck source=.ci/lib.sh
. .ci/lib.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export CGO_ENABLED=0 GOFLAGS="${GOFLAGS:-} -trimpath" # so that what was compiled in another directory is used again

go -C cmd/internal/compat build -o "$work/apidiff" golang.org/x/exp/cmd/apidiff
mkdir "$work/baseline"
git archive "$baseline" | tar -x -C "$work/baseline"
# shellcheck disable=SC2016 # the backquotes are Markdown
packages=$(sed -n 's/^| `\([^`]*\)`.*/\1/p' docs/reference/go-packages.md)
status=0
for package in ${packages:?}; do
  (cd "$work/baseline" && "$work/apidiff" -w "$work/api" "./$package")
  # apidiff exits with 0 whatever it finds. Its lines read "- (*Client).Close: removed".
  "$work/apidiff" -incompatible "$work/api" "./$package" >"$work/breaks"
  while read -r _ change; do
    name=$(tr -d '(*)' <<<"${change%%:*}")
    case $change in *": added") continue ;; esac # A service may gain methods.
    if ! grep -qF "\`${package##*/}.$name\`" CHANGELOG.md; then
      echo "$package: $change; undo that, or give its step in CHANGELOG.md" >&2
      status=1
    fi
  done <"$work/breaks"
done
[ "$status" != 0 ] || echo "the public Go packages of $baseline are whole"
exit "$status"
