# Runs .ci/run or .ci/nightly, or some of their groups, for the other workflows.
name: Tests

on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true

permissions:
  contents: read

jobs:
  test:
    name: Debian 12
    runs-on: ubuntu-24.04
    env:
      COMPOSER_CACHE_DIR: /var/cache/composer
    # Network namespaces, iptables and a root of Debian 13 are made by the tests.
    container:
      image: debian:12
      options: --privileged --init
    timeout-minutes: 120
    steps:
      - name: Install git
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0    # the compatibility tests build earlier releases
      - name: Trust the checkout
        run: git config --system --add safe.directory '*'    # --global would not reach a test with its own HOME
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/cache@v5
        with:
          path: ${{ env.COMPOSER_CACHE_DIR }}/files
          # The night takes the newest versions, so each run adds to the previous run's cache.
          key: composer-${{ inputs.command }}-${{ github.run_id }}
          restore-keys: composer-${{ inputs.command }}-
      - name: Find the version of PHP
        id: php
        run: echo "version=$(apt-cache show --no-all-versions php8.2-dev | sed -n 's/^Version. //p')" >>"$GITHUB_OUTPUT"
      - uses: actions/cache@v5
        with:
          path: ~/.cache/redislock/releases
          # A job only builds the releases that it needs, and builds them again for each new version of PHP.
          key: >-
            releases ${{ inputs.command }} ${{ steps.php.outputs.version }}
            ${{ hashFiles('tests/system/compatibility/releases*') }}
      - name: Test
        run: ${{ inputs.command }}
