# Each job runs one command of the tree, which runs on any machine as well. long.yml has the scheduled checks.
name: checks

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1" # new advisories appear without a change here

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  gate:
    name: ${{ matrix.job }}
    strategy:
      fail-fast: false
      matrix:
        job: [lint, readme, dropin, simulator, packages]
    runs-on: ubuntu-latest
    container: &debian
      image: rust:1-trixie
      options: --privileged # the tests create namespaces and mounts
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - run: git config --system --add safe.directory '*' # the checkout is another user's
      - run: rustup component add clippy rustfmt
      - run: echo core > /proc/sys/kernel/core_pattern # a test opens a core dump
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.job }}
      - run: .ci/run ${{ matrix.job }}

  glibc:
    name: glibc 2.31
    runs-on: ubuntu-latest
    container: *debian
    steps:
      - uses: actions/checkout@v7
      - run: apt-get update && apt-get install --yes debootstrap
      - run: git config --system --add safe.directory '*'
      - run: make check-glibc

  architectures:
    name: ${{ matrix.arch }}, emulated
    strategy:
      fail-fast: false
      matrix:
        arch: [arm64, ppc64el, s390x]
    runs-on: ubuntu-latest
    container: *debian
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - run: apt-get update && apt-get install --yes debootstrap
      - run: git config --system --add safe.directory '*'
      - run: make check-arch ARCH=${{ matrix.arch }}

  advisories:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - run: make advisories
