#!/usr/bin/env bash
# Builds the examples for Rust and Node.js, and types what their skills tell a person to.
#
#   clients/try.sh ISTER-BINARY
set -euo pipefail
ister=$(realpath "${1:?usage: clients/try.sh ISTER-BINARY}")
cd "$(dirname "$0")/.."
# shellcheck source=.ci/lib.sh
. .ci/lib.sh

need_rust_example
need_node_example
cargo build --quiet --locked --manifest-path clients/rust/Cargo.toml --target-dir clients/rust/target

examples=$(mktemp -d)
trap 'rm -r "$examples"' EXIT
ln -s "$PWD/clients/rust/target/debug/ister-rust-example" "$examples/"
ln -s "$PWD/clients/node/roundtrip.ts" "$examples/ister-node-example"
PATH=$examples:$PATH "$ister" scenario skills try --quiet --ister-bin "$ister" clients/rust clients/node
