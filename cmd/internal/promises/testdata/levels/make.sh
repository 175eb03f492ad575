#!/usr/bin/env bash
# make.sh LEVEL COMMIT builds a release, and lets it write LEVEL.tar.zst beside this file. That is done once for each
# format level, when its last release is known. docs/operate/upgrade.md lists the commits.
set -euo pipefail
cd "$(git rev-parse --show-toplevel)"
source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git archive "$2" | tar -x -C "$source"
CGO_ENABLED=0 go -C "$source" build -trimpath -ldflags "-X main.version=$2" -o ister ./cmd/ister
ln -s ister "$source/ister-$1" # A release starts brokers from its own binary only if that is called ister.
go test -tags promises -count=1 -timeout 30m ./cmd/internal/promises -run "TestMakeFixtures/level_$1" -binaries "$source"
