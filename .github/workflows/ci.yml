# The parts of .ci/run, side by side. They run as root in Debian, which the lab needs.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: golang:1.27-bookworm
      options: --privileged --init
      env:
        GOCACHE: /root/.cache/go-build # the runner changes HOME
    strategy:
      fail-fast: false
      matrix:
        part: [lint, test, machines, fresh]
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - uses: actions/cache@v6
        with:
          path: |
            /go/pkg/mod
            /root/.cache/go-build
          key: go-${{ matrix.part }}-${{ hashFiles('go.sum') }}-${{ github.sha }}
          restore-keys: |
            go-${{ matrix.part }}-${{ hashFiles('go.sum') }}-
            go-${{ matrix.part }}-
      - run: go clean -testcache # a result from another machine proves nothing
      - run: .ci/run ${{ matrix.part }}
