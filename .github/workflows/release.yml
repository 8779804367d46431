# Builds what a release consists of, and attaches it to a draft that the owner publishes. Crates are published by hand:
# `cargo publish --workspace`.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch: # without a tag: builds everything and creates no draft

permissions:
  contents: read

jobs:
  portable:
    name: tarball and RPM packages
    strategy:
      matrix:
        machine: [x86_64, aarch64, ppc64le, s390x]
    runs-on: ${{ matrix.machine == 'aarch64' && 'ubuntu-24.04-arm' || 'ubuntu-latest' }}
    steps:
      - uses: actions/checkout@v7
      - uses: docker/setup-qemu-action@v4
      # The images have glibc 2.28 of RHEL 8, the oldest supported one.
      - run: |
          docker run --rm --volume "$PWD:/source" --workdir /source quay.io/pypa/manylinux_2_28_${{ matrix.machine }} sh -ec '
            dnf install --assumeyes rpm-build
            curl --fail --silent --show-error https://sh.rustup.rs | sh -s -- -y --profile minimal
            PATH=$HOME/.cargo/bin:$PATH make dist rpm
            PATH=$HOME/.cargo/bin:$PATH pipx run maturin build --release --out build/dist'
      - if: matrix.machine == 'x86_64' || matrix.machine == 'aarch64'
        run: PATH=$PWD/build/dist/quorate-linux-${{ matrix.machine }}/bin:$PATH quorate run --nodes 3 -- quorate status
      - uses: actions/upload-artifact@v7
        with:
          name: portable-${{ matrix.machine }}
          path: |
            build/dist/*.tar.gz*
            build/dist/*.whl
            build/rpm/*/*.rpm

  debian:
    name: Debian packages
    runs-on: ubuntu-latest
    container: rust:1-bookworm
    steps:
      - uses: actions/checkout@v7
      - run: apt-get update && apt-get install --yes debhelper libcorosync-common-dev pkg-config
      - run: make deb
      - uses: actions/upload-artifact@v7
        with:
          name: debian
          path: build/deb/*.deb

  architectures:
    name: Debian packages for ${{ matrix.arch }}
    strategy:
      matrix:
        arch: [arm64, ppc64el, s390x]
    runs-on: ubuntu-latest
    container:
      image: rust:1-trixie
      options: --privileged # the build creates namespaces and mounts
    steps:
      - uses: actions/checkout@v7
      - run: apt-get update && apt-get install --yes debootstrap
      - run: git config --system --add safe.directory '*'
      - run: make packages ARCH=${{ matrix.arch }}
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.arch }}
          path: build/${{ matrix.arch }}/source/build/deb/*.deb

  draft:
    if: github.ref_type == 'tag'
    needs: [portable, debian, architectures]
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
      - run: mkdir release && find . -path ./release -prune -o -type f -exec mv --target-directory=release {} +
      - run: cd release && sha256sum -- *.deb *.rpm *.tar.gz *.whl > SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --repo "$GITHUB_REPOSITORY" release/*
        env:
          GH_TOKEN: ${{ github.token }}
