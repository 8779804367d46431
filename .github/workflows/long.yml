# The checks that take too long for every push.
name: long checks

on:
  schedule:
    - cron: "43 1 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  parts:
    runs-on: ubuntu-latest
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
      - id: list
        run: echo "names=$(make --silent long-parts | jq --compact-output --null-input --raw-input '[inputs]')" >> "$GITHUB_OUTPUT"

  long:
    needs: parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    runs-on: ubuntu-latest
    container:
      image: rust:1-trixie
      options: --privileged # the tests create namespaces and mounts
    timeout-minutes: 90 # 45 for the part; the rest for packages, the build and a slow runner
    env:
      QUORATE_REQUIRE_ALL: 1
      QUORATE_REQUIRE_TOOLCHAINS: 1
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # cargo and pip install from this repository
      - run: git config --system --add safe.directory '*' # the checkout is another user's
      - run: rustup component add rust-src
      - run: rustup toolchain install nightly --profile minimal --component miri,rust-src
      - run: echo core > /proc/sys/kernel/core_pattern # a test opens a core dump
      - run: make deps
      - run: make check-${{ matrix.part }}
