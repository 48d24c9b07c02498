# A tag makes a release: the PECL package, which is PIE's source package as well, and files for machines without a compiler.
# CONTRIBUTING.md has the steps, and the repositories and the secret that this needs.
name: Release

on:
  push:
    tags: ['[0-9]*']

permissions:
  contents: read

jobs:
  package:
    name: PECL and PIE
    runs-on: ubuntu-latest
    container:
      image: debian:12
      options: --privileged
    timeout-minutes: 30
    outputs:
      version: ${{ steps.version.outputs.version }}
    steps:
      - name: Install git
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v7
      - name: Trust the checkout
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: The tag is the version
        id: version
        run: |
          version=$(sed -n 's/^#define PHP_REDISLOCK_VERSION "\(.*\)"/\1/p' php_redislock.h)
          if [ "$version" != "$GITHUB_REF_NAME" ]; then
            echo "the tag is $GITHUB_REF_NAME, and php_redislock.h says $version" >&2
            exit 1
          fi
          scripts/package-files --check
          echo "version=$version" >>"$GITHUB_OUTPUT"
      - name: Install it from its package, and test it
        run: tests/system/package/pecl
      - name: Install it through PIE
        run: tests/system/package/pie
      - name: Make the package
        run: |
          pecl package package.xml
          cp "redislock-${{ steps.version.outputs.version }}.tgz" "php_redislock-${{ steps.version.outputs.version }}-src.tgz"
      - uses: actions/upload-artifact@v7
        with:
          name: source
          path: '*redislock-*.tgz'
          if-no-files-found: error

  composer:
    name: Composer packages
    needs: package
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
      - name: Build
        run: |
          scripts/composer-packages --commit "$GITHUB_REF" built
          tar -C built/git -cf splits.tar .
      - uses: actions/upload-artifact@v7
        with:
          name: composer
          path: built/redislock-*-${{ needs.package.outputs.version }}.zip
          if-no-files-found: error
      - uses: actions/upload-artifact@v7
        with:
          name: splits
          path: splits.tar
          if-no-files-found: error

  binaries:
    name: Linux and macOS
    needs: package
    uses: ./.github/workflows/binaries.yml

  windows:
    name: Windows
    needs: package
    uses: ./.github/workflows/windows.yml
    with:
      version: ${{ needs.package.outputs.version }}

  release:
    name: Release
    needs: [package, composer, binaries]
    runs-on: ubuntu-latest
    permissions:
      contents: write
      # For the attestations: `gh attestation verify FILE --repo REPOSITORY` shows that this workflow has built a file.
      id-token: write
      attestations: write
      artifact-metadata: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: '{source,composer,linux-*,macos-*}'
          path: assets
          merge-multiple: true
      - uses: actions/attest@v4
        with:
          subject-path: assets/*
      - name: Publish
        run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --generate-notes assets/*
        env:
          GH_TOKEN: ${{ github.token }}

  push-packages:
    name: Push the Composer packages
    needs: release
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: splits
      - name: Push
        run: |
          : "${GH_TOKEN:?set the secret PACKAGES_TOKEN, then run this job again}"
          gh auth setup-git
          tar -xf splits.tar
          for split in *.git; do
            git --git-dir="$split" push --atomic "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY-$split" +main "$GITHUB_REF"
          done
        env:
          GH_TOKEN: ${{ secrets.PACKAGES_TOKEN }}

  # Windows is untested, so the release does not wait for it.
  release-windows:
    name: Add the Windows binaries
    needs: [release, windows]
    runs-on: ubuntu-latest
    permissions:
      contents: write
      id-token: write
      attestations: write
      artifact-metadata: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: windows-*
          path: assets
          merge-multiple: true
      - uses: actions/attest@v4
        with:
          subject-path: assets/*
      - name: Publish
        run: gh release upload "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" assets/*
        env:
          GH_TOKEN: ${{ github.token }}
