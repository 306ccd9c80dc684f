# Compiles a pull request as release.yml does for ARM64, which takes an older Swift. It gets no secret, and may only read
# the repository. It is a whole optimized build, because that compiler also crashes on code whose types it has accepted.
name: ARM64

on:
  pull_request:
    # Nothing else is an input of that build.
    paths:
      - Sources/**
      - Package.swift
      - Makefile
      - deploy/build/**
      - .github/cross-compiler.env
      - .github/workflows/arm64.yml

permissions:
  contents: read

concurrency:
  group: arm64-${{ github.ref }}
  cancel-in-progress: true

jobs:
  compile:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: swift:6.3-bookworm
      # The cross compiler runs in namespaces of its own.
      options: --privileged --init
      volumes:
        - /var/cache/swarm-build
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
        with: {persist-credentials: false}
      - name: Choose the cross compiler
        run: grep '^SID_MIRROR=' .github/cross-compiler.env >>"$GITHUB_ENV"
      - run: make build-arm64
