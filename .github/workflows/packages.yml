name: Packages

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: golang:1.26-bookworm # the packages need the C library of this release, or a later one
    strategy:
      matrix:
        arch: [amd64, arm64]
    env:
      ARCH: ${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - if: matrix.arch == 'arm64'
        run: apt-get update && apt-get install -y gcc-aarch64-linux-gnu
      - run: make deb rpm release
      - uses: actions/upload-artifact@v4
        with:
          name: headroom-${{ github.ref_name }}-${{ matrix.arch }}
          path: dist/
          if-no-files-found: error
