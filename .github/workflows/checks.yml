# Each job runs one target of the Makefile, which runs on any machine as well.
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
  lint:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
      - run: make lint

  msrv:
    name: Rust 1.85
    runs-on: ubuntu-latest
    container: &debian
      image: rust:1-trixie
      options: --privileged # the tests create namespaces and mounts
    steps:
      - uses: actions/checkout@v5
      - run: apt-get update && apt-get install --yes debootstrap
      - run: make msrv

  glibc:
    name: glibc 2.31
    runs-on: ubuntu-latest
    container: *debian
    steps:
      - uses: actions/checkout@v5
      - run: apt-get update && apt-get install --yes debootstrap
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
      - uses: actions/checkout@v5
      - run: apt-get update && apt-get install --yes debootstrap
      - run: make check-arch ARCH=${{ matrix.arch }}

  test:
    name: all tests, as root
    runs-on: ubuntu-latest
    container: *debian
    timeout-minutes: 90
    env:
      QUORATE_REQUIRE_ALL: 1
    steps:
      - uses: actions/checkout@v5
      - run: make check

  test-instrumented:
    name: fuzz targets, loom models, sanitizers
    runs-on: ubuntu-latest
    container: *debian
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - run: make deps check-instrumented

  test-unprivileged:
    name: tests without root and packages
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - run: make test

  advisories:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
      - run: make advisories
