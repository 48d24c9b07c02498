# Builds the extension for machines without a compiler, for Linux and macOS, and takes a lock with each file.
name: Binaries

on:
  workflow_call:
    inputs:
      php:
        description: The versions of PHP, as JSON
        type: string
        default: '["8.2", "8.3", "8.4", "8.5", "8.6"]'

permissions:
  contents: read

env:
  TAKE_A_LOCK: '$lock = new RedisLock("hello", ttl: 5.0); exit($lock->acquire() > 0 && $lock->release() ? 0 : 1);'

jobs:
  linux:
    name: PHP ${{ matrix.php }}, ${{ matrix.runner }}
    runs-on: ${{ matrix.runner }}
    strategy:
      fail-fast: false
      matrix:
        php: ${{ fromJSON(inputs.php) }}
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    services:
      redis:
        image: redis:7
        ports: ['6379:6379']
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - name: Build with PHP's official images
        # With threads and without: what is usual has no word for it in the name of the image, and that changes with PHP 8.6.
        run: |
          for system in bookworm alpine; do
            for threads in cli nts zts; do
              image=php:$PHP-$threads-$system
              docker pull --quiet "$image" || continue
              docker run --rm --network host --env TAKE_A_LOCK --volume "$PWD:/redislock" --workdir /redislock "$image" sh -ec '
                if command -v apk; then
                  apk add --no-cache bash coreutils hiredis-dev openssl-dev zip $PHPIZE_DEPS
                  [ -f /usr/lib/libhiredis.a ] || apk add --no-cache hiredis-static
                else
                  apt-get update
                  apt-get install -y --no-install-recommends unzip
                fi
                scripts/release >/tmp/file
                unzip -q "$(cat /tmp/file)" -d /usr/local/lib/redislock
                php -n -d extension=/usr/local/lib/redislock/redislock.so -r "$TAKE_A_LOCK"'
            done
          done
          for system in glibc musl; do
            for threads in nts zts; do
              ls .build/release/*-$system-$threads.zip
            done
          done
        env:
          PHP: ${{ matrix.php }}
      - uses: actions/upload-artifact@v7
        with:
          name: linux-${{ matrix.php }}-${{ matrix.runner }}
          path: .build/release/*.zip
          if-no-files-found: error
          include-hidden-files: true

  macos:
    name: PHP ${{ matrix.php }} ${{ matrix.threads }}, macOS
    runs-on: macos-latest
    # macOS is untested, and must not hold back the Linux binaries.
    continue-on-error: true
    strategy:
      fail-fast: false
      matrix:
        php: ${{ fromJSON(inputs.php) }}
        threads: [nts, zts]
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - name: Install hiredis, OpenSSL, Redis, and the tools of GNU that the scripts use
        run: |
          brew install bash coreutils flock hiredis openssl@3 pkg-config redis
          echo "$(brew --prefix coreutils)/libexec/gnubin" >>"$GITHUB_PATH"
      - uses: shivammathur/setup-php@v2
        with:
          php-version: ${{ matrix.php }}
          coverage: none
        env:
          phpts: ${{ matrix.threads }}
      - name: Build
        run: |
          redis-server --daemonize yes
          PKG_CONFIG_PATH="$(brew --prefix openssl@3)/lib/pkgconfig:$(brew --prefix hiredis)/lib/pkgconfig" scripts/release >file
          unzip -q "$(cat file)" -d built
          php -n -d extension="$PWD/built/redislock.so" -r "$TAKE_A_LOCK"
      - uses: actions/upload-artifact@v7
        with:
          name: macos-${{ matrix.php }}-${{ matrix.threads }}
          path: .build/release/*.zip
          if-no-files-found: error
          include-hidden-files: true
