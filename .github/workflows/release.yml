# Publishes a release for a tag such as v1.2.3. deploy/releases.md names its secrets.
# Only `check` and `sign` get the key, and only `publish` may write. None of them runs what `build` has compiled.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

concurrency: release-${{ github.ref_name }}

env:
  RELEASE_TAG: ${{ github.ref_name }}

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - run: make release-check
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
          RELEASE_KEY_PASSPHRASE: ${{ secrets.RELEASE_KEY_PASSPHRASE }}

  build:
    needs: check
    strategy:
      # A failure of one architecture keeps the other's files for the next attempt.
      fail-fast: false
      matrix:
        architecture: [amd64, arm64]
    # The release appears without ARM64 if only that build fails.
    continue-on-error: ${{ matrix.architecture == 'arm64' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 355
    container:
      image: swift:6.3-bookworm
      # The tests and the cross compiler create namespaces, and the tests also cgroups.
      options: --privileged --cgroupns host --init
      volumes:
        # The tests' containers use overlayfs, which cannot write to the overlayfs of this one.
        - /tmp
        - /var/tmp
        - /run
        - /var/cache/swarm-build
        # The container's own /dev would lack the loop devices that are made later.
        - /dev:/dev
        - /usr/local/lib/android:/unused/android
        - /usr/share/dotnet:/unused/dotnet
    steps:
      - name: Free the disk space of the runner's unused tools
        run: find /unused -mindepth 2 -delete
      - name: Install make, and let root use the runner's checkout
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends make
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v5
        # The packages' timestamps need the history.
        with: {persist-credentials: false, fetch-depth: 0}
      - name: Choose the cross compiler
        run: grep '^SID_MIRROR=' .github/cross-compiler.env >>"$GITHUB_ENV"
      - run: make release-files ARCH=${{ matrix.architecture }}
        # The job's own timeout would cancel it, and with it the release.
        timeout-minutes: 340
      - uses: actions/upload-artifact@v6
        with:
          name: files-${{ matrix.architecture }}
          path: .build/release-files/${{ matrix.architecture }}
          include-hidden-files: true
          if-no-files-found: error
          overwrite: true
      - run: make test
        if: matrix.architecture == 'amd64'
      - run: make test-cluster
        if: matrix.architecture == 'amd64'

  # The site's generator comes from PyPI, so it runs apart from the programs' build.
  manual:
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - run: make docs
      - uses: actions/upload-artifact@v6
        with: {name: manual, path: .build/swarm-manual.zip, include-hidden-files: true, if-no-files-found: error, overwrite: true}

  sign:
    needs: [build, manual]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: actions/download-artifact@v7
        with: {name: files-amd64, path: .build/release-files/amd64}
      # A pattern may match no artifact, whereas a download that breaks fails the job.
      - uses: actions/download-artifact@v7
        with: {pattern: files-arm64, merge-multiple: true, path: .build/release-files/arm64}
      - name: Leave out ARM64 if it was not built
        run: |
          if compgen -G '.build/release-files/arm64/*.deb'; then exit; fi
          rm -rf .build/release-files/arm64
          echo "::warning::This release has no files for ARM64, because their build failed."
      - uses: actions/download-artifact@v7
        with: {name: manual, path: .build/manual}
      - run: cp .build/manual/swarm-manual.zip .build/release-files/amd64/
      - run: make release-sign
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
          RELEASE_KEY_PASSPHRASE: ${{ secrets.RELEASE_KEY_PASSPHRASE }}
      - uses: actions/upload-artifact@v6
        with: {name: release, path: .build/dist, include-hidden-files: true, if-no-files-found: error, overwrite: true}

  publish:
    needs: sign
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: actions/download-artifact@v7
        with: {name: release, path: .build/dist}
      - run: make release-publish
        env:
          GH_TOKEN: ${{ github.token }}
