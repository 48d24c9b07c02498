# Builds the extension for Windows, and packs each build as PIE wants to find it in a release.
name: Windows

on:
  workflow_call:
    inputs:
      version:
        description: The version in the names of the archives
        type: string
        default: dev

permissions:
  contents: read

jobs:
  build:
    name: PHP ${{ matrix.php }} ${{ matrix.ts }}
    runs-on: windows-2022
    strategy:
      fail-fast: false
      matrix:
        # The C compiler of older ones does not have C11's atomics.
        php: ['8.4', '8.5']
        ts: [nts, ts]
    timeout-minutes: 45
    env:
      LIBRARIES: C:\vcpkg\installed\x64-windows-static-md
    steps:
      - uses: actions/checkout@v7
      - name: Build hiredis and OpenSSL
        run: vcpkg install "hiredis[ssl]:x64-windows-static-md"
      - uses: php/setup-php-sdk@v0.12
        id: sdk
        with:
          version: ${{ matrix.php }}
          arch: x64
          ts: ${{ matrix.ts }}
      - name: Find the compiler
        # Each step starts a new shell, so each of the next three calls this batch file first.
        shell: pwsh
        run: |
          $file = vswhere -latest -find 'VC\Auxiliary\Build\vcvarsall.bat'
          if (-not $file) { throw 'Visual Studio has no C compiler' }
          Add-Content $env:GITHUB_ENV "VCVARSALL=$file"
      - name: Configure
        shell: cmd
        run: |
          call "%VCVARSALL%" x64 -vcvars_ver=${{ steps.sdk.outputs.toolset }} || exit /b 1
          call phpize
          call configure --enable-redislock --with-redislock-tls --with-php-build=%LIBRARIES% --with-prefix=${{ steps.sdk.outputs.prefix }}
      - name: Build
        shell: cmd
        run: |
          call "%VCVARSALL%" x64 -vcvars_ver=${{ steps.sdk.outputs.toolset }} || exit /b 1
          nmake
      - name: Test
        # There is no Redis: what needs one skips itself. What the extension does without one must pass.
        shell: cmd
        run: |
          call "%VCVARSALL%" x64 -vcvars_ver=${{ steps.sdk.outputs.toolset }} || exit /b 1
          nmake test TESTS="--show-diff tests/php/arguments tests/php/client tests/php/objects"
        env:
          NO_INTERACTION: '1'
          REPORT_EXIT_STATUS: '1'
      - name: Pack
        shell: pwsh
        env:
          NAME: php_redislock-${{ inputs.version }}-${{ matrix.php }}-${{ matrix.ts }}-${{ steps.sdk.outputs.vs }}-x86_64
        run: |
          New-Item -ItemType Directory pack | Out-Null
          Copy-Item (Get-ChildItem -Recurse -Filter php_redislock.dll | Select-Object -First 1) "pack/$env:NAME.dll"
          Copy-Item LICENSE, NOTICES, README.md, CHANGELOG.md, SECURITY.md pack
          # Unlike on other systems, OpenSSL is linked in too.
          Copy-Item "$env:LIBRARIES/share/openssl/copyright" pack/LICENSE.OpenSSL
          Compress-Archive pack/* "$env:NAME.zip"
      - uses: actions/upload-artifact@v7
        with:
          name: windows-${{ matrix.php }}-${{ matrix.ts }}
          path: php_redislock-*.zip
          if-no-files-found: error
