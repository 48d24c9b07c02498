name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  groups:
    name: .ci/nightly
    uses: ./.github/workflows/nightly-groups.yml

  docker:
    name: Docker's official images
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - name: Build every Dockerfile of the documentation
        run: tests/system/package/dockerfiles docs/operations/deploying.md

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
          . scripts/lib/common.sh
          php -n run-tests.php -q -n -d extension="$PWD/modules/redislock.so" --set-timeout "$phpt_timeout" \
            --show-diff -g FAIL,BORK,LEAK,SKIP \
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
