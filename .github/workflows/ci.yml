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
    name: Debian 12 (${{ matrix.groups }})
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        # `scripts/test --group tree` checks that these lines have each group of .ci/run exactly once.
        include:
          - groups: timed docs tree ops harness polyfill
          # The coverage is that of unit and asan, and phpt leaves out the tests that asan makes redundant.
          - groups: phpt unit asan coverage
          - groups: matrix
          - groups: integrations
          - groups: releases
          - groups: install demo
          - groups: lint tooling
          - groups: simulation valgrind sweep fuzz
    env:
      COMPOSER_CACHE_DIR: /var/cache/composer
    # Network namespaces, iptables and a root of Debian 13 are made by the tests.
    container:
      image: debian:12
      options: --privileged --init
    timeout-minutes: 90
    steps:
      - name: Install git
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0    # the compatibility tests build earlier releases
      - name: Trust the checkout
        run: git config --system --add safe.directory '*'    # --global would not reach a test with its own HOME
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/cache@v5
        with:
          path: ${{ env.COMPOSER_CACHE_DIR }}/files
          # The tests take the newest versions and have no lock files, so each run adds to the previous run's cache.
          key: composer-${{ strategy.job-index }}-${{ github.run_id }}
          restore-keys: composer-${{ strategy.job-index }}-
      - name: Test
        run: .ci/run ${{ matrix.groups }}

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

  docker:
    name: Docker's official images
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - name: Build every Dockerfile of the documentation
        run: tests/system/package/dockerfiles docs/deploying.md

  macos:
    name: macOS (PHP ${{ matrix.php }})
    runs-on: macos-latest
    strategy:
      fail-fast: false
      matrix:
        php: ['8.2', '8.4']
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - name: Install hiredis, OpenSSL and Redis
        run: brew install hiredis openssl@3 pkg-config redis
      - uses: shivammathur/setup-php@v2
        with:
          php-version: ${{ matrix.php }}
          coverage: none
      - name: Build
        run: |
          phpize
          PKG_CONFIG_PATH="$(brew --prefix openssl@3)/lib/pkgconfig:$(brew --prefix hiredis)/lib/pkgconfig" \
            ./configure --enable-redislock-dev
          make -j3
      - name: Test
        run: |
          php -n -d extension="$PWD/modules/redislock.so" --ri redislock
          php -n run-tests.php -q -n -d extension="$PWD/modules/redislock.so" --set-timeout 120 --show-diff -g FAIL,BORK,LEAK,SKIP \
            tests/php/acquire tests/php/arguments tests/php/autorelease tests/php/errors tests/php/fence tests/php/inspect \
            tests/php/objects tests/php/ownership tests/php/synchronized
        env:
          NO_INTERACTION: '1'

  binaries:
    name: Files of a release
    uses: ./.github/workflows/binaries.yml
    with:
      # PHP 8.6 names its images differently. A missing one should show before a tag.
      php: '["8.4", "8.6"]'

  windows:
    name: Windows
    uses: ./.github/workflows/windows.yml
