#!/usr/bin/env bash
# Makes the Debian package in target/debian. Needs cargo-deb.
#
# Arguments go to cargo-deb. With BUILT_PROFILE, it packs the program that this profile has built.
set -euo pipefail
cd "$(dirname "$0")/../.."

profile=${BUILT_PROFILE:-dist}
[ -n "${BUILT_PROFILE-}" ] || cargo build --locked --package preau --profile "$profile"
program=${CARGO_TARGET_DIR:-target}/${profile/#dev/debug}/preau

# crates/preau/Cargo.toml names these files.
files=deploy/debian/made
trap 'rm -rf "$files"' EXIT
"$program" manual "$files/man"
for shell in bash zsh fish; do
    "$program" completion "$shell" >"$files/$shell"
done

read -r _ version _ < <("$program" --version)
maintainer=$(sed -n 's/^maintainer = "\(.*\)"/\1/p' crates/preau/Cargo.toml)
cat >"$files/changelog" <<END
preau ($version-1) unstable; urgency=medium

  * See /usr/share/doc/preau/CHANGELOG.md.

 -- $maintainer  $(date --utc --rfc-email --date "@${SOURCE_DATE_EPOCH:-$EPOCHSECONDS}")
END

cargo deb --package preau --variant complete --profile "$profile" --no-build "$@"
