# Divides .ci/nightly among jobs, for the workflows Nightly and Release.
name: Nightly groups

on:
  workflow_call:

permissions:
  contents: read

jobs:
  groups:
    name: ${{ matrix.groups }}
    strategy:
      fail-fast: false
      matrix:
        # `scripts/test --group tree` checks that these lines have each group of .ci/nightly exactly once.
        include:
          - groups: asan coverage slow-packages
          - groups: scenarios
          - groups: install demo tooling
          - groups: endurance schedules valgrind sweep fuzz
          - groups: matrix:no-tls matrix:zts matrix:valgrind matrix:arm64
          - groups: matrix:debian-13 matrix:debian-13-packages
          - groups: matrix:newest
          - groups: matrix:newest-packages
    uses: ./.github/workflows/tests.yml
    with:
      command: .ci/nightly ${{ matrix.groups }}
