#!/usr/bin/env bash
# Prints the flags with which go test runs the race detector.
#
# Go 1.26 runs all timers of a testing/synctest bubble in one context of the detector. But a goroutine that receives
# from a timer which is due runs that timer itself. Two threads can then use the context at once, and the detector
# crashes (https://go.dev/issue/78156). The overlay gives such a timer its processor's context, as outside a bubble.
set -euo pipefail
cd "$(dirname "$0")/../.."
source=$(go env GOROOT)/src/runtime/time.go
overlay=$PWD/bin/race

# Go refuses an overlay for a toolchain that it has downloaded.
if [[ $source == "$(go env GOMODCACHE)"/* ]]; then
  echo "this Go lies in the module cache, so its race detector may crash in a test under testing/synctest" >&2
  echo -race
  exit
fi
mkdir -p "$overlay"
# t.ts is nil for a timer that is in no heap. The function copies it to ts before it unlocks the timer.
sed -e '/var tsLocal \*timers/,/tsLocal = &bubble/s/if bubble == nil {/if bubble == nil || t.ts == nil {/' \
  -e '/throw("unexpected racectx")/,/gp.racectx = bubble/s/if bubble == nil {/if bubble == nil || ts == nil {/' \
  "$source" >"$overlay/time.go.txt"
printf '{"Replace": {"%s": "%s"}}\n' "$source" "$overlay/time.go.txt" >"$overlay/overlay.json"
echo -race -overlay bin/race/overlay.json
