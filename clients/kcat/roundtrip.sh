#!/usr/bin/env bash
# Produces 10,000 records with kcat through each of three brokers, with each
# compression codec, reads them back through another broker and compares.
# Usage: roundtrip.sh PATH-TO-ISTER. Starts its own brokers and stops them.
set -euo pipefail
ister=$(cd "$(dirname "$1")" && pwd)/$(basename "$1")
command -v kcat >/dev/null || { echo "kcat is not installed: apt-get install kcat" >&2; exit 4; }
work=$(mktemp -d)
pids=()
cleanup() {
  for p in ${pids[@]+"${pids[@]}"}; do kill "$p" 2>/dev/null || true; done
  for p in ${pids[@]+"${pids[@]}"}; do wait "$p" 2>/dev/null || true; done
  rm -rf "$work"
}
trap cleanup EXIT

binding=$(ISTER_PRACTICE='' TMPDIR=$work "$ister" practice)
eval "$binding"
for i in 1 2 3; do
  "$ister" broker --data-dir "b$i" --broker-addr "${KAFKA[i]}" --admin-addr "${ADMIN[i]}" --raft-addr "${RAFT[i]}" \
    --seed-nodes "$RAFT1,$RAFT2,$RAFT3" >"b$i.log" 2>&1 &
  pids+=($!)
done
"$ister" health --ready --wait 60s --admin-addr "$ADMIN1,$ADMIN2,$ADMIN3" >&2

awk 'BEGIN { for (i = 1; i <= 10000; i++) printf "key-%d:value-%012d\n", i, i }' >"$work/sent"
n=0
for codec in none gzip snappy lz4 zstd; do
  "$ister" admin topics create "/default/kcat-$codec" --partitions 1 >/dev/null
  to=${KAFKA[n % 3 + 1]}
  from=${KAFKA[(n + 1) % 3 + 1]}
  n=$((n + 1))
  kcat -q -P -b "$to" -t "kcat-$codec" -p 0 -K : -z "$codec" -X acks=all -X message.timeout.ms=30000 -l "$work/sent"
  kcat -q -C -b "$from" -t "kcat-$codec" -p 0 -o beginning -e -K : >"$work/got"
  if ! cmp -s "$work/sent" "$work/got"; then
    echo "kcat $codec: what was read differs from what was sent ($(wc -l <"$work/got") of 10000 lines)" >&2
    exit 1
  fi
  echo "kcat $codec: 10000 records through $to, read back through $from, identical"
done
