#!/bin/bash
# add.sh COMMIT: builds a commit, runs the command lines of its directory with it, and keeps what they write.
set -eu
cd "$(dirname "$0")"
[ -n "${1:-}" ] || { echo "usage: make add-release COMMIT=commit" >&2; exit 64; }
commit=$(git rev-parse --verify --short=7 "$1^{commit}")
release=$(git show "$commit:Cargo.toml" | sed -n '/^\[workspace.package\]/,/^\[/s/^version = "\(.*\)"/\1/p')
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if [ -d "$release/written" ]; then
    echo "tests/released/$release/written exists; the files of a release do not change, so raise the version in Cargo.toml" >&2
    exit 1
fi
if [ ! -d "$release/commands" ]; then
    echo "tests/released/$release/commands is missing; write commands for what the release adds, as README.md says" >&2
    exit 1
fi

# TREE names a tree of this commit to use again, in which make has less to do.
tree=${TREE:-$work/tree}
mkdir -p "$tree" "$work/run"
[ -f "$tree/Makefile" ] || git -C ../.. archive "$commit" | tar -x -C "$tree"
unset CARGO_TARGET_DIR MAKEFLAGS
make -C "$tree" libraries command PROFILE=dev
timeout 1800 ./run.sh "$tree" "$tree/target/debug/quorate" "$release" "$work/run"
cp -r "$work/run/out" "$release/written"
grep -qxF "$release $commit" releases || echo "$release $commit" >> releases
echo "added tests/released/$release"
