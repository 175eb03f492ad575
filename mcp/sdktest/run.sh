#!/usr/bin/env bash
# Tests `ister mcp` with the official TypeScript and Python SDKs: over stdio and HTTP, with a handshake and without.
# The SDKs are installed on first use. Needs Node.js 26 and Python 3.15, or newer.
#
#   mcp/sdktest/run.sh ISTER_BINARY
set -euo pipefail
ISTER=$(realpath "${1:?give the ister binary}")
cd "$(dirname "$0")"

[ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --ignore-scripts --loglevel=error
venv=${XDG_CACHE_HOME:-$HOME/.cache}/ister-ci/mcp-sdk
if ! cmp -s requirements.txt "$venv/requirements.txt"; then
  python3 -m venv --clear "$venv"
  "$venv/bin/pip" install -q -r requirements.txt
  cp requirements.txt "$venv/"
fi

RUNS=$(mktemp -d)
export ISTER RUNS ISTER_MCP_TOKEN=a-token-for-the-sdk-tests
trap '"$ISTER" scenario stop idle --runs-dir "$RUNS" >/dev/null || true; rm -rf "$RUNS"' EXIT
"$ISTER" scenario run testdata/idle --detach --run-id idle --runs-dir "$RUNS" --ister-bin "$ISTER" \
  >"$RUNS/.started" 2>&1 || { cat "$RUNS/.started"; exit 1; }

"$venv/bin/python" -B -m unittest test_sdk &
python=$!
failed=0
{ node_modules/.bin/tsc && node build/sdk.test.js; } || failed=1
wait "$python" || failed=1
exit "$failed"
