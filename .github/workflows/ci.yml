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
  groups:
    name: ${{ matrix.groups }}
    strategy:
      fail-fast: false
      matrix:
        # `scripts/test --group tree` checks that these lines have each group of .ci/run exactly once.
        include:
          - groups: timed docs tree ops harness polyfill simulation
          - groups: phpt unit
          - groups: integrations
          - groups: releases
          - groups: lint
    uses: ./.github/workflows/tests.yml
    with:
      command: .ci/run ${{ matrix.groups }}

  linux:
    name: Linux (${{ matrix.image }})
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        # PHP 8.2, 8.3 and 8.4; hiredis 0.14 and 1.2
        image: ['debian:12', 'ubuntu:24.04', 'debian:13']
    container:
      image: ${{ matrix.image }}
      options: --privileged --init
    timeout-minutes: 45
    steps:
      - name: Install git
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - name: Trust the checkout
        run: git config --system --add safe.directory '*'    # --global would not reach a test with its own HOME
      - name: Test
        run: scripts/test --quick --group timed --group docs --group tree --group phpt --group unit --group ops --group harness --group simulation
