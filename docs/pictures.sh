#!/usr/bin/env bash
# Takes all screenshots of the book again. Needs npm and Chromium.
set -euo pipefail
cd "$(dirname "$0")/.."

built=${CARGO_TARGET_DIR:-target}/debug
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# With --workspace, this reuses the build of the tests.
cargo build --workspace --bin preau --example variants
"$built/examples/variants" "$work/pages"
cp tests/browser/{package.json,chromium.mjs,pictures.mjs} "$work"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix "$work"
node "$work/pictures.mjs" "$built/preau" "$work/pages" docs/src/img
