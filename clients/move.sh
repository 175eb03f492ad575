#!/usr/bin/env bash
# Runs the reliable topic move of broker-scaling with the library of each language, two at a time.
#
#   clients/move.sh ISTER-BINARY [FLAG...]    flags of `scenario run`, such as --secure
set -euo pipefail
ister=$(realpath "${1:?usage: clients/move.sh ISTER-BINARY [FLAG...]}")
shift
cd "$(dirname "$0")/.."
# shellcheck source=.ci/lib.sh
. .ci/lib.sh

need javac default-jdk-headless
need mvn maven
/usr/bin/python3 -c 'import confluent_kafka' 2>/dev/null || missing+=(python3-confluent-kafka)
need_rust_example

printf '%s\n' rust java python go | xargs -t -P 2 -I CLIENT \
  "$ister" scenario run broker-scaling --aspect reliable-topic-move --client CLIENT --quiet --tries 3 "$@"
