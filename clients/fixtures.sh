#!/usr/bin/env bash
# Installs the pytest plugin and builds the JUnit extension, each from a copy, and runs their tests side by side.
#
#   clients/fixtures.sh ISTER-BINARY
set -euo pipefail
ISTER_BIN=$(realpath "${1:?give the ister binary}")
export ISTER_BIN
work=$(mktemp -d)
trap 'wait; rm -rf "$work"' EXIT
cp -R "$(dirname "$0")"/{pytest,junit} "$work"
cd "$work"

test_pytest() {
  python3 -m venv venv &&
    venv/bin/pip install -q --disable-pip-version-check ./pytest confluent-kafka &&
    venv/bin/pytest -q pytest/tests
}

test_pytest >pytest.log 2>&1 &
pytest=$!
failed=0
jvm=-XX:TieredStopAtLevel=1
MAVEN_OPTS="$jvm ${MAVEN_OPTS:-}" mvn -B -ntp -f junit test -DargLine=$jvm >junit.log 2>&1 || failed=1
if [ "$failed" = 0 ]; then grep 'Tests run:' junit.log | tail -n 1; else cat junit.log; fi
wait "$pytest" || failed=1
cat pytest.log
exit "$failed"
